// Package rollout is the only writer of daemon pod templates. It restarts daemons one failure
// domain at a time, starting with a single canary, and stops while a restarted daemon is not back.
//
// One rule decides about daemons that fail: a daemon that has failed for StuckAfter gets the desired
// template first, and waits for no canary. A correct spec therefore always reaches it. So does a bad
// spec, whose revert then ends that outage. See repair.go.
//
// A controller describes its daemons as a Group, calls Observe at the end of its own Observe, and
// adds the result of State.Plan, which is pure, to its plan. A daemon type supplies two answers:
// Group.MayStop and Group.Up. The state of a rollout is kept on the Deployments.
//
// The package uses these terms:
//
//   - The accepted image is the one in the CephCluster's status.cephVersion. The image in the spec is copied there once it
//     has passed the version checks. Desired templates are built with the accepted image.
//   - A batch is a set of daemons that restart together. The canary is the first daemon that gets a new template.
//   - A daemon is back when its pod is ready and Ceph has it in service. It is awaited from its restart until it is back.
//   - A mon or OSD soaks while it has to stay up for a set time to show that its new template works. See holds.go.
//   - A repair is the update of a daemon that was down already.
//   - A restart record is the annotation and the label on a Deployment that say when, and in which batch, it was updated.
//   - A former operator is the one that ran the cluster before, such as Rook. See adopt.go.
package rollout

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Paused reports whether a cluster has names.PauseRolloutAnnotation.
func Paused(cl *cephv1.CephCluster) bool {
	return cl.Annotations[names.PauseRolloutAnnotation] == "true"
}

// Resume returns the remedy that ends the pause.
func Resume(cl *cephv1.CephCluster) advice.Remedy {
	return advice.Do("remove the annotation that pauses rollouts, also from Git if it is there").
		Kubectl(cl.Namespace, "annotate cephcluster %s %s-", cl.Name, names.PauseRolloutAnnotation)
}

// Holder names a rollout in the disruption budget.
const Holder = "the rollout"

// Wait reasons, in addition to those of Group.MayStop.
const (
	ReasonRestarting   = "RollingOut"
	ReasonNotRecovered = "DaemonNotRecovered"
	ReasonDown         = "DaemonDown"
	ReasonCordoned     = "NodeCordoned"
	ReasonPaused       = "RolloutPaused"
	ReasonOrder        = "UpgradeOrder"
	ReasonHealth       = "UpgradeWaitsForHealth"
	ReasonUnmanaged    = "DaemonsNotUpgraded"
)

// StuckAfter is how long a restarted daemon may take to come back before the wait is reported as
// blocked, and how long a failing daemon is left to recover by itself. An OSD that replays a long log
// takes minutes.
const StuckAfter = 10 * time.Minute

// The mons' option that controller/cephcluster/config lowers while OSDs restart, and its value in seconds.
const (
	ProposeInterval     = "paxos_propose_interval"
	FastProposeInterval = "0.1"
)

// Daemon is one Deployment of a Group.
type Daemon struct {
	// Name is the daemon's name in messages and callbacks: "osd.3".
	Name string
	// Live is the existing Deployment, or nil to create it. Confirm a cache miss with a live read.
	// Desired is nil for a daemon that must be left alone; its first container is the daemon.
	// Neither is modified. A change of replicas is applied at once, without a new template.
	Live, Desired *appsv1.Deployment
	// Recipe replaces Desired in groups that grow with the cluster.
	Recipe *Recipe
	// Version is the Ceph version that a daemon without Desired runs. It defaults to the
	// ceph-version label of Live.
	Version release.Version
	// Retiring means that the daemon is being replaced or removed. Live then has the do-not-reconcile label from the operator,
	// and not from the user.
	Retiring bool
}

// Recipe is a desired Deployment that is built only when it must be compared or written.
type Recipe struct {
	// Inputs holds everything that Build depends on, other than Daemon.Live. See kit.Memo.
	Inputs any
	// Build is pure and returns a new object.
	Build func() *appsv1.Deployment
}

// Group is a set of daemons that roll together: the mons, or the MDSs of one filesystem. The
// callbacks run only during a rollout and must query live state.
type Group struct {
	// Type determines the group's turn in an upgrade: mon, mgr, OSD, then all others.
	Type    names.DaemonType
	Cluster *cephv1.CephCluster
	// NodeImage is the image of castellan-node. A change of it alone restarts nothing.
	NodeImage string
	// Daemons are in the preferred restart order.
	Daemons []Daemon

	// Cache serves Deployments, pods and nodes; Live is the API server.
	Cache, Live client.Reader
	// Ceph answers the version and health checks of an upgrade. Nil skips them.
	Ceph ceph.Commander
	// NoQuorum means that Ceph cannot be asked. Only broken daemons are then updated.
	NoQuorum bool
	// CannotStart, if set, says why no daemon could start with the desired template. It holds every
	// restart, also that of a failing daemon.
	CannotStart *kit.Wait

	// Up returns the daemons that Ceph considers in service. A daemon is back when it is up and
	// its new pod is ready. Nil relies on pod readiness alone.
	Up func(ctx context.Context) (map[string]bool, error)
	// MayStop asks the disruption budget about the named daemons. After a refusal it may be asked
	// about others. Nil allows every restart.
	MayStop func(ctx context.Context, r budget.Request) (budget.Answer, error)
	// Domains returns each daemon's failure domain. After the canary, up to Limit daemons of one
	// domain restart together. A daemon without a domain restarts alone.
	Domains func(ctx context.Context) (map[string]string, error)
	Limit   int
	// Soak is the operator setting RolloutSoak, which applies to mons and OSDs. Zero means its default.
	Soak time.Duration
	// FailureRecord optionally names the ConfigMap that remembers a failed template: see failure.go.
	FailureRecord string
	// Note returns a sentence for Forecast.Note, on what the controller does besides the restarts. It may be nil.
	Note func() string
}

// Result is the next step of a rollout.
type Result struct {
	// Apply holds the Deployments to write: new ones, restarts, and changes that restart nothing. A
	// restart comes with its budget.Answer.Claim. Add it to Plan.Apply. It is empty in steady state.
	Apply []kit.Object
	// Delete holds an obsolete Group.FailureRecord.
	Delete []kit.Object
	// Restart names the daemons that Apply restarts.
	Restart []string
	// Wait gives the progress and the blocker. It is nil when the rollout is complete.
	Wait *kit.Wait
	// Total counts the managed daemons. Done counts those that have the desired template, unless the rollout has stopped them
	// and still awaits them.
	Done, Total int
	// Upgrading means that daemons need another image and that it is the group's turn. A type that
	// must prepare for an upgrade does so now, and refuses in MayStop until it is prepared.
	Upgrading bool
	// InFlight means that a daemon is restarting or is not back.
	InFlight bool
	// CanaryFailed means that a daemon fails with the desired template and none is up with it.
	CanaryFailed bool
}
