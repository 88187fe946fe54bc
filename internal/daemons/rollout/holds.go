package rollout

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

// crashSoakFactor prolongs the soak after a crash, since a daemon in a crash loop is up for a while each time.
const crashSoakFactor = 10

func (g Group) soakTime() time.Duration { return cmp.Or(g.Soak, settings.DefaultRolloutSoak) }

func (s State) crashSoakTime() time.Duration { return crashSoakFactor * s.soakTime }

// observeSoak finds the updated mons and OSDs that are back but have not run for long enough.
func (s *State) observeSoak(ctx context.Context, g Group) error {
	updated := s.where((*member).updated)
	typeSoaks := g.Type == names.Mon || g.Type == names.OSD
	if !typeSoaks || len(updated) == 0 {
		return nil
	}
	list, err := kube.List(ctx, g.Cache, &corev1.PodList{}, client.InNamespace(g.Cluster.Namespace), client.MatchingLabels{"app": "rook-ceph-" + string(g.Type)})
	if err != nil {
		return err
	}
	index := selectorsOf(updated)
	for i := range list.Items {
		p := &list.Items[i]
		for _, m := range index.selecting(p) {
			state := s.soakStateOf(p, daemonContainer(m.Live).Name)
			if !state.delaysRollout() {
				continue
			}
			m.soaking = state.justStarted || state.justExited
			// A crash counts against the update only if the rollout took the daemon down, not if it was down already.
			m.crashed = state.backFromCrash && m.stoppedByRollout
		}
	}
	return nil
}

// soakState is what a pod's status says about the soak of its daemon.
type soakState struct {
	// justStarted means that the container runs, and started or changed its readiness within soakTime.
	justStarted bool
	// backFromCrash means that the container runs again after a crash, and started or changed its readiness
	// within crashSoakTime.
	backFromCrash bool
	// justExited means that the container has exited in a pod that will restart it. The Deployment and Ceph
	// count the daemon as running for a few more seconds.
	justExited bool
}

func (s soakState) delaysRollout() bool { return s.justStarted || s.backFromCrash || s.justExited }

// soakStateOf returns the state of the daemon in the named container of a pod.
func (s State) soakStateOf(p *corev1.Pod, container string) soakState {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name != container {
			continue
		}
		if c.State.Running == nil {
			exited := c.State.Terminated != nil || c.LastTerminationState.Terminated != nil
			superseded := p.DeletionTimestamp != nil || p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
			return soakState{justExited: exited && !superseded}
		}
		since := c.State.Running.StartedAt.Time
		for _, condition := range p.Status.Conditions {
			if condition.Type == corev1.PodReady && condition.LastTransitionTime.After(since) {
				since = condition.LastTransitionTime.Time
			}
		}
		age := s.now.Sub(since).Abs() // the node's clock may be ahead
		last := c.LastTerminationState.Terminated
		hasCrashed := last != nil && last.Reason != "Unknown" // Unknown is a reboot
		return soakState{justStarted: age < s.soakTime, backFromCrash: hasCrashed && age < s.crashSoakTime()}
	}
	return soakState{}
}

// soakWait returns the wait for the canary, for every mon, and for daemons that have crashed, or nil.
func (s State) soakWait() *kit.Wait {
	if crashed := s.where(func(m *member) bool { return m.crashed && !m.excused() }); len(crashed) > 0 {
		return &kit.Wait{
			Reason: ReasonNotRecovered, Message: fmt.Sprintf("%s crashed after the update and must stay up for %v", describe(crashed), s.crashSoakTime()),
			Object: crashed[0].Name, For: pollBlocked,
		}
	}
	soaking := s.where(func(m *member) bool { return m.soaking })
	if len(soaking) == 0 {
		return nil
	}
	canaryHasSoaked := len(soaking) < len(s.where((*member).updated))
	if canaryHasSoaked && s.kind != names.Mon {
		return nil
	}
	return &kit.Wait{Reason: ReasonRestarting, Message: fmt.Sprintf("%s must stay up for %v before the next restart", describe(soaking), s.soakTime),
		Object: soaking[0].Name, For: pollRestart}
}

// observeOverride holds all restarts while daemons could not start with the user's ceph.conf.
func (s *State) observeOverride(ctx context.Context, g Group) error {
	if !s.has(func(m *member) bool { return m.outdated }) {
		return nil
	}
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, g.Live, kit.Key{Namespace: g.Cluster.Namespace, Name: podspec.ConfigOverride})
	if err != nil {
		return err
	}
	s.cannotStart = cmp.Or(s.cannotStart, pods.CheckOverride(cm))
	return nil
}
