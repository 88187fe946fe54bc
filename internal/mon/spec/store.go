package spec

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
)

// StoreGone reports whether a mon's pod has no usable store: its init container has refused to recreate a lost store, or its
// mon has found a corrupt one.
func StoreGone(pod *corev1.Pod) bool {
	end := LastStoreInitExit(pod)
	missing := end != nil && end.ExitCode == monmap.ExitStoreGone
	return missing || StoreCorrupt(pod)
}

// StoreCorrupt reports whether the pod's mon could not open its store when it last tried.
func StoreCorrupt(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		end := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		return !c.Ready && end != nil && monmap.Corrupt(end.Message)
	})
}

// LastStoreInitExit returns the latest termination of StoreContainer, or nil.
func LastStoreInitExit(pod *corev1.Pod) *corev1.ContainerStateTerminated {
	for _, c := range pod.Status.InitContainerStatuses {
		if c.Name == StoreContainer {
			return cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		}
	}
	return nil
}
