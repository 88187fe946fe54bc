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

// This file has two things that hold a rollout: the soak, and a ceph.conf with which no daemon could start. The soak is the
// time for which an updated mon or OSD must stay up before the next restart, because a bad template may crash it only after
// a while.

// crashSoakFactor prolongs the soak after a crash, since a daemon in a crash loop is up for a while each time.
const crashSoakFactor = 10

func (g Group) soakTime() time.Duration { return cmp.Or(g.Soak, settings.DefaultRolloutSoak) }

func (s State) crashSoakTime() time.Duration { return crashSoakFactor * s.soakTime }

// observeSoak finds the updated mons and OSDs that are back but have not run for long enough.
func (s *State) observeSoak(ctx context.Context, group Group) error {
	updated := s.where((*member).updated)
	typeSoaks := group.Type == names.Mon || group.Type == names.OSD
	if !typeSoaks || len(updated) == 0 {
		return nil
	}

	list, err := kube.List(ctx, group.Cache, &corev1.PodList{}, client.InNamespace(group.Cluster.Namespace),
		client.MatchingLabels{"app": "rook-ceph-" + string(group.Type)})
	if err != nil {
		return err
	}

	index := selectorsOf(updated)
	for i := range list.Items {
		pod := &list.Items[i]
		for _, daemon := range index.selecting(pod) {
			state := s.soakStateOf(pod, daemonContainer(daemon.Live).Name)
			if !state.delaysRollout() {
				continue
			}

			daemon.soaking = state.justStarted || state.justExited
			// A crash counts against the update only if the rollout took the daemon down, not if it was down already.
			daemon.crashed = state.backFromCrash && daemon.stoppedByRollout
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
func (s State) soakStateOf(pod *corev1.Pod, container string) soakState {
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name != container {
			continue
		}

		if status.State.Running == nil {
			exited := status.State.Terminated != nil || status.LastTerminationState.Terminated != nil
			return soakState{justExited: exited && pod.DeletionTimestamp == nil}
		}

		// The soak counts from the later of the container's start and the pod's last change of readiness, because a daemon
		// can take long to become ready.
		since := readinessUnchangedSince(pod, status.State.Running.StartedAt.Time)
		age := s.now.Sub(since).Abs() // the node's clock may be ahead

		// A container that was ended by a reboot has the reason Unknown, which is no crash.
		last := status.LastTerminationState.Terminated
		hasCrashed := last != nil && last.Reason != "Unknown"
		return soakState{justStarted: age < s.soakTime, backFromCrash: hasCrashed && age < s.crashSoakTime()}
	}
	return soakState{}
}

// soakWait returns the wait for the canary, for every mon, and for daemons that have crashed, or nil.
func (s State) soakWait() *kit.Wait {
	if crashed := s.where(func(m *member) bool { return m.crashed && !m.excused() }); len(crashed) > 0 {
		return &kit.Wait{
			Reason: ReasonNotRecovered, Message: fmt.Sprintf("%s crashed after the update and must stay up for %v", describe(crashed), s.crashSoakTime()),
			Subject: crashed[0].Name, For: pollBlocked,
		}
	}

	soaking := s.where(func(m *member) bool { return m.soaking })
	if len(soaking) == 0 {
		return nil
	}

	// One OSD that has soaked proves the template for all other OSDs. Every mon must soak, so that a template that crashes
	// mons after a while does not reach a majority of them.
	canaryHasSoaked := len(soaking) < len(s.where((*member).updated))
	if canaryHasSoaked && s.kind != names.Mon {
		return nil
	}
	return &kit.Wait{Reason: ReasonRestarting, Message: fmt.Sprintf("%s must stay up for %v before the next restart", describe(soaking), s.soakTime),
		Subject: soaking[0].Name, For: pollRestart}
}

// observeOverride holds all restarts while daemons could not start with the user's ceph.conf.
func (s *State) observeOverride(ctx context.Context, group Group) error {
	if !s.has(func(m *member) bool { return m.outdated }) {
		return nil
	}

	cm, err := kube.Lookup[corev1.ConfigMap](ctx, group.Live, kit.Key{Namespace: group.Cluster.Namespace, Name: podspec.ConfigOverride})
	if err != nil {
		return err
	}
	s.cannotStart = cmp.Or(s.cannotStart, pods.CheckOverride(cm))
	return nil
}
