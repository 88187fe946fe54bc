package rollout

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
)

// member is the observed state of a Daemon.
type member struct {
	Daemon
	// nodeImage is Group.NodeImage.
	nodeImage string
	// domain is the daemon's failure domain, or its name if it has none.
	domain string
	// managed is false if the daemon is left alone: it has no desired Deployment, or has the do-not-reconcile label.
	managed bool

	// How Live differs from the desired Deployment. compareWithDesired sets these.

	// outdated means that applying the desired Deployment restarts the daemon.
	outdated bool
	// unchecked means that outdated is not known yet, because this reconcile has used up its dry runs.
	unchecked bool
	// newImage means that the restart changes the image, and newerCeph that it also raises the Ceph version.
	newImage, newerCeph bool
	// interim is the image that the daemon gets for now, because it may not run the accepted image yet. If it is set,
	// newImage and newerCeph are false. See observeInterimImages.
	interim cephImage
	// rescale means that the number of replicas differs.
	rescale bool
	// formerMissedEdit means that Live is still a former operator's, and that the user has edited the spec of the daemon's
	// resource since that operator last reconciled it. The running pods may then lack the edit.
	formerMissedEdit bool
	// inPlaceUpdate is the desired Deployment in a form that is meant to keep the running pods. It is nil if Live
	// needs no such update.
	inPlaceUpdate *appsv1.Deployment
	// applyInPlace means that inPlaceUpdate must be applied. A dry run has shown that it keeps the pods.
	applyInPlace bool

	// Whether the daemon runs.

	// ready means that Kubernetes reports the Deployment as rolled out, and up that Ceph has the daemon in service.
	ready, up bool
	// scaledDown means that Live has no replicas.
	scaledDown bool
	// problem is why the pod does not run, or nil if it runs or is just starting.
	problem *cephv1.Problem
	// away means that the daemon is not ready, and that its node is cordoned, not ready or gone.
	away bool
	// justFailed means that a pod of the daemon was ready or created, or that its node came back, less than StuckAfter ago. The
	// daemon may then recover by itself.
	justFailed bool
	// moved means that the daemon is not ready, and that its template ties it to a node on which it cannot run: an OSD's disk
	// is now in another node, or a mon is bound to a node that has failed.
	moved bool
	// failedNode names the node of a daemon that is away, unless the node is cordoned.
	failedNode string
	// cordoned means that the daemon runs, but that a cordon would keep its next pod from being scheduled.
	cordoned bool

	// What the rollout has done to the daemon, and with what result.

	// step is the number of the batch that last restarted the daemon, or 0.
	step int
	// stoppedByRollout mirrors names.RolloutStoppedAnnotation: the rollout took the daemon down. It stays true
	// after the daemon is back.
	stoppedByRollout bool
	// repaired mirrors names.RolloutRepairedAnnotation: the daemon was down already when it got its template.
	repaired bool
	// untried means that a repaired daemon fails, and that no daemon works with the template which it has got.
	untried bool
	// overdue means that StuckAfter has passed since the restart. It means nothing unless the daemon was restarted.
	overdue bool
	// starting means that the new pod has yet to pass its startup probe: see StartupDuration. After StuckAfter,
	// such a daemon is slow instead of overdue.
	starting, slow bool
	// soaking means that the updated daemon has yet to stay up for soakTime.
	soaking bool
	// crashed means that the daemon has crashed since its update, and has not run for crashSoakTime since.
	crashed bool
	// templateProven mirrors names.RolloutProvenAnnotation: this OSD or another has soaked with the new template.
	templateProven bool
	// isolated means that the daemon's failure says nothing about the template: see isolated.go.
	isolated bool
}

// missing reports whether the daemon has no Deployment, and is to get one.
func (m *member) missing() bool { return m.Live == nil && m.managed }

// hasDesiredTemplate reports whether the daemon is known to need no restart.
func (m *member) hasDesiredTemplate() bool {
	return m.managed && m.Live != nil && !m.outdated && !m.unchecked
}

// restarted reports whether a rollout has given the daemon a template, and has not removed its record of that yet.
func (m *member) restarted() bool { return m.stoppedByRollout || m.repaired }

// back reports whether both Kubernetes and Ceph consider the daemon to be working.
func (m *member) back() bool { return m.ready && m.up }

// running reports whether Kubernetes or Ceph considers the daemon to be working, so that a restart may cause downtime.
func (m *member) running() bool { return m.ready || m.up }

// failing reports whether the daemon is down because its pod has a problem, and not because it is starting or its node is away.
func (m *member) failing() bool { return !m.running() && m.problem != nil && !m.away }

// updated reports whether the daemon was given the desired template and is back.
func (m *member) updated() bool { return m.restarted() && m.hasDesiredTemplate() && m.back() }

// awaited reports whether the rollout has updated the daemon and waits for it to be back. It does not wait for a daemon that
// is scaled down, or that is excused (see isolated.go).
func (m *member) awaited() bool {
	return m.restarted() && !m.outdated && !m.back() && !m.scaledDown && !m.excused()
}

// stoppedAndAwaited reports whether an awaited daemon was running before its restart.
func (m *member) stoppedAndAwaited() bool { return m.stoppedByRollout && m.awaited() }

// downSinceRestart reports whether a rollout stopped the daemon, and it is down although its node is available.
// It may have come back in between.
func (m *member) downSinceRestart() bool {
	return m.stoppedByRollout && !m.up && !m.away && !m.scaledDown
}

// upButUnready reports whether Ceph still counts on a daemon whose pod is not ready. Ceph's answers to ok-to-stop are then
// too optimistic.
func (m *member) upButUnready() bool { return m.Live != nil && m.up && !m.ready }

func (s State) has(f func(*member) bool) bool        { return slices.ContainsFunc(s.members, f) }
func (s State) where(f func(*member) bool) []*member { return filter(s.members, f) }

func filter(list []*member, keep func(*member) bool) []*member {
	return slices.DeleteFunc(slices.Clone(list), func(m *member) bool { return !keep(m) })
}

func namesOf(list []*member) []string {
	var out []string
	for _, m := range list {
		out = append(out, m.Name)
	}
	return out
}

// remedy returns the remedy of the daemon's problem, if it has one.
func (m *member) remedy() advice.Remedy { return ptr.Deref(m.problem, cephv1.Problem{}).Remedy }

// describe names daemons for a message, with the problem of the first. The list must not be empty.
func describe(list []*member) string {
	daemons := namesOf(list)
	if problem := list[0].problem; problem != nil {
		daemons[0] += " (" + problem.Message + ")"
	}
	return kit.Few(daemons)
}
