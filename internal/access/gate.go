package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file decides whether a controller may work on a cluster now.
//
// IfManaged, WhileRunning, IfBootstrapped and AwaitBootstrap are gates for kit.Options.Gate. A gate returns nil to let
// the reconcile go ahead. Otherwise it returns the plan to use instead, and an empty plan skips the cluster.

// Reasons of the waits in this package.
const (
	ReasonNoCluster = "ClusterNotFound"
	ReasonExternal  = "ExternalCluster"
	ReasonDeleting  = "ClusterDeleting"
	ReasonNoMons    = "MonsNotReady"
	ReasonUnhealthy = "CephUnhealthy"
	ReasonMonRepair = "MonRepair"
	ReasonRestoring = "RestoringVolumes"
	ReasonLockedOut = "AdminKeyRejected"
)

// Stopping reports whether a deleted cluster is being torn down. The deletion alone does not count, because it may stay
// blocked for weeks, and the cluster must keep working meanwhile. The teardown starts once nothing blocks the deletion, which
// names.TeardownAnnotation records. A deleted cluster that has never run counts at once, so that it is not started any more.
func Stopping(cl *cephv1.CephCluster) bool {
	if cl.DeletionTimestamp.IsZero() {
		return false
	}
	uid, annotated := cl.Annotations[names.TeardownAnnotation]
	teardownStarted := annotated && uid == string(cl.UID)
	return teardownStarted || NeverRan(cl)
}

// NeverRan reports whether the cluster's mons have never answered.
func NeverRan(cl *cephv1.CephCluster) bool {
	return cl.Status.CephStatus == nil || cl.Status.CephStatus.FSID == ""
}

// Serving is the kit.Options.Serving of the components of a CephCluster: they keep reconciling a deleted cluster until its
// teardown starts.
func Serving(obj kit.Object) bool {
	cl, ok := obj.(*cephv1.CephCluster)
	return ok && !Stopping(cl)
}

// IfManaged is the gate for the components of a CephCluster. It skips a cluster that is external, being torn down, or
// confirmed for destruction by spec.cleanupPolicy.confirmation. It returns nil for any other cluster.
func IfManaged(obj kit.Object) *kit.Plan {
	if cl, ok := obj.(*cephv1.CephCluster); !ok || unmanaged(cl) != nil {
		return &kit.Plan{}
	}
	return nil
}

// WhileRunning is the gate for the components that only protect a cluster. Unlike IfManaged, it lets a cluster that has run
// through even if it is confirmed for destruction, because its deletion may be blocked for weeks, or never come.
func WhileRunning(obj kit.Object) *kit.Plan {
	if cl, ok := obj.(*cephv1.CephCluster); ok && !cl.Spec.External.Enable && !Stopping(cl) && !NeverRan(cl) {
		return nil
	}
	return IfManaged(obj)
}

// IfBootstrapped is a gate that returns nil only for a cluster that passes IfManaged and has an accepted Ceph version.
func IfBootstrapped(obj kit.Object) *kit.Plan {
	if cl, ok := obj.(*cephv1.CephCluster); ok && !pods.Bootstrapped(cl) {
		return &kit.Plan{}
	}
	return IfManaged(obj)
}

// AwaitBootstrap is the gate IfBootstrapped, except that its plan has a wait if only the accepted Ceph version is missing.
func AwaitBootstrap(obj kit.Object) *kit.Plan {
	skip := IfBootstrapped(obj)
	if skip != nil && IfManaged(obj) == nil {
		skip.Await(pods.NotBootstrapped())
	}
	return skip
}

// unmanaged returns why the operator does not manage a cluster, or nil.
func unmanaged(cl *cephv1.CephCluster) *kit.Wait {
	wait := &kit.Wait{Reason: ReasonDeleting, Message: "CephCluster " + cl.Name, Severity: cephv1.Blocked, For: time.Minute}
	switch {
	case cl.Spec.External.Enable:
		wait.Reason = ReasonExternal
		wait.Message += " is external"
	case Stopping(cl):
		wait.Message += " is being deleted"
	case cl.Spec.CleanupPolicy.HasDataDirCleanPolicy():
		wait.Message += " is paused because spec.cleanupPolicy.confirmation is set"
		wait.Remedy = advice.Do("remove that field, unless the cluster is to be destroyed")
	default:
		return nil
	}
	return wait
}

// UnderRepair returns the wait that pauses a cluster while the plugin repairs its mons, or nil. Until the repair is done, Ceph
// may deny the existence of users and filesystems, and a controller must not act on that.
func UnderRepair(cl *cephv1.CephCluster) *kit.Wait {
	command := downtime.RepairCommand(cl)
	if command == "" {
		return nil
	}

	wait := &kit.Wait{
		Reason: ReasonMonRepair, Severity: cephv1.Blocked, For: 15 * time.Second,
		Message: "paused while the mons are being repaired",
		Remedy:  advice.Do("if the repair was interrupted, run it again").Plugin(cl.Namespace, "%s", advice.List(strings.Fields(command), " ")),
	}
	if strings.HasPrefix(command, downtime.RestoreFromDisksCommand) {
		wait.Severity = cephv1.Waiting // either kind of restore is work in progress, in a cluster that has not served yet
	}
	if command == downtime.RestoreCommand {
		// Only the user knows where the backup is.
		wait.Remedy = advice.Do("if the restore was interrupted, run it again with the same backup file")
	}
	return wait
}

// RestoringVolumes returns a wait while a restore is giving the old volumes and buckets back to their claims, or nil.
// Whatever creates a volume or bucket must wait, or a claim could get empty storage instead of its old data.
func (c Cluster) RestoringVolumes() *kit.Wait {
	if !c.Restore.Volumes {
		return nil
	}
	return &kit.Wait{Reason: ReasonRestoring, For: 5 * time.Second,
		Message: "no volume is mounted, and no volume or bucket is created, until the restore has given the old ones back to their claims",
		Remedy:  advice.Do("unless the restore is running, continue it").Plugin(c.Pods.Namespace, downtime.RestoreFromDisksCommand)}
}

// LockedOut returns the wait for a request that failed because the mons reject the operator's key, or
// nil. For an external cluster, see ProviderFailed.
func (c Cluster) LockedOut(err error) *kit.Wait {
	unreachable, ok := errors.AsType[*ceph.UnreachableError](err)
	if !ok || !errors.Is(unreachable.Err, conn.ErrKeyRejected) || c.External() {
		return nil
	}
	return &kit.Wait{Reason: ReasonLockedOut, Severity: cephv1.Blocked, For: 5 * time.Second,
		Message: fmt.Sprintf("the mons reject the key of %s in Secret %s", c.Identity.User, identity.Secret),
		Remedy:  advice.Do("if it was restored from before a key rotation, recover the keys").Plugin(c.Pods.Namespace, "mons recover-keys")}
}

// Blocked returns why nothing can be created in the cluster, or nil. It does not query Ceph.
func (c Cluster) Blocked() *kit.Wait {
	if c.Object == nil {
		return &kit.Wait{Reason: ReasonNoCluster, Message: "there is no CephCluster in namespace " + c.Pods.Namespace, For: time.Minute,
			Severity: cephv1.Blocked, Remedy: advice.Do("create this object in the namespace of the CephCluster")}
	}
	if c.External() {
		return c.ProviderChangeBlocker()
	}
	return cmp.Or(unmanaged(c.Object), c.StartupWait())
}

// StartupWait returns a wait until the cluster has its identity, an accepted Ceph version and a mon, and then nil.
// c.Object must not be nil.
func (c Cluster) StartupWait() *kit.Wait {
	switch {
	case c.Import.Problem != nil:
		w := *c.Import.Problem
		w.For = time.Minute // only the CephCluster polls for the import
		return &w
	case !c.Bootstrapped || !pods.Bootstrapped(c.Object):
		return pods.NotBootstrapped()
	case !c.HasMons():
		return &kit.Wait{Reason: ReasonNoMons, Message: errNoMons.Error(), For: time.Second}
	}
	return nil
}

// NoHealthCodes is the check that Ceph raises none of these health codes. List only codes that make
// the guarded step fail or dangerous. A muted code does not block.
type NoHealthCodes []string

// String implements kit.Check.
func (n NoHealthCodes) String() string { return "Ceph does not report " + strings.Join(n, " or ") }

// Confirm queries Ceph and returns a wait that names the raised codes, or nil.
func (n NoHealthCodes) Confirm(ctx context.Context, c ceph.Commander) (*kit.Wait, error) {
	health, err := status.New(c).Health(ctx)
	if err != nil {
		return nil, err
	}

	var raised []string
	for _, code := range n {
		if check, ok := health.Checks[code]; ok && !check.Muted {
			raised = append(raised, code+" ("+check.Summary.Message+")")
		}
	}

	if len(raised) == 0 {
		return nil, nil
	}
	return &kit.Wait{
		Reason:   ReasonUnhealthy,
		Message:  "Ceph reports " + kit.Few(raised),
		Severity: cephv1.Blocked,
		For:      10 * time.Second,
	}, nil
}

// Check is a check that needs only a Ceph connection, such as NoHealthCodes.
type Check interface {
	kit.Check
	Confirm(ctx context.Context, c ceph.Commander) (*kit.Wait, error)
}

// Confirm implements kit.Confirmer for every Check.
func (r Reader) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	cephCheck, ok := check.(Check)
	if !ok {
		return nil, fmt.Errorf("unknown check %T", check)
	}

	cluster, err := r.Read(ctx, cl.Namespace)
	if err != nil {
		return nil, err
	}
	return cephCheck.Confirm(ctx, cluster.Ceph)
}
