package rollout

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/kit"
)

// member is the observed state of a Daemon.
type member struct {
	Daemon
	nodeImage string
	// managed is false if the daemon is left alone. rescale means that its replicas differ.
	managed, rescale bool
	// edited means that Live is a former operator's, which has not reconciled the latest spec.
	edited bool
	// steady is the desired Deployment that keeps the pods, or nil if Live already matches it. write
	// means that it must be applied.
	steady *appsv1.Deployment
	write  bool
	// outdated: applying the desired state restarts the daemon. unchecked: that is not known yet.
	// newImage: the restart changes the image. newer: it raises the Ceph version.
	outdated, unchecked, newImage, newer bool
	// ready is Kubernetes' view and up is Ceph's. away means that the node is unavailable.
	ready, up, scaledDown, away bool
	// stopped and repaired mirror the annotations; overdue means that StuckAfter has passed since.
	stopped, repaired, overdue bool
	// starting is the result of Starting. Such a daemon is slow instead of overdue.
	starting, slow bool
	// templateProven mirrors the annotation. isolated is set by observeIsolated.
	templateProven, isolated bool
	// young and crashed are set by observeSoak, and cordoned by observeCordons.
	young, crashed, cordoned bool
	// problem is why the pod does not run, or "" if it runs or is just starting.
	problem, domain string
	// failedNode names the node if the daemon is away, and no cordon explains that.
	failedNode string
	// step is the number of the batch that last restarted the daemon, or 0.
	step int
}

func (m *member) missing() bool   { return m.Live == nil && m.managed }
func (m *member) current() bool   { return m.managed && m.Live != nil && !m.outdated && !m.unchecked }
func (m *member) restarted() bool { return m.stopped || m.repaired }
func (m *member) back() bool      { return m.ready && m.up }
func (m *member) running() bool   { return m.ready || m.up }
func (m *member) failing() bool   { return !m.running() && m.problem != "" && !m.away }

// updated reports whether the daemon was given the desired template and is back.
func (m *member) updated() bool { return m.restarted() && m.current() && m.back() }

// awaited reports whether the daemon was given the desired template and is not back.
func (m *member) awaited() bool {
	return m.restarted() && !m.outdated && !m.back() && !m.scaledDown && !m.excused()
}

// stoppedAndAwaited reports whether an awaited daemon was running before its restart.
func (m *member) stoppedAndAwaited() bool { return m.stopped && m.awaited() }

// casualty reports whether an earlier template took the daemon down.
func (m *member) casualty() bool { return m.stopped && !m.up && !m.away && !m.scaledDown }

// unsettled reports whether Ceph still counts on a daemon whose pod is not ready. Its ok-to-stop
// answers are then too optimistic.
func (m *member) unsettled() bool { return m.Live != nil && m.up && !m.ready }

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

// describe names daemons, with the problem of the first.
func describe(list []*member) string {
	out := namesOf(list)
	if p := list[0].problem; p != "" {
		out[0] += " (" + p + ")"
	}
	return kit.Few(out)
}
