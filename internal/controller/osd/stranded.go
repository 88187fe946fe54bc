package osd

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// inspectPodsOfDownOSDs sets observed.DownPods, observed.Stranded and observed.KeyRejected.
//
// An OSD is stranded if it can no longer start in its current pod. A briefly disconnected disk may return under a different
// name. The init container that locates the disk does not rerun when the OSD's container restarts, so a new pod is needed.
func (c *Daemons) inspectPodsOfDownOSDs(ctx context.Context, cl *cephv1.CephCluster, observed *DaemonObserved) error {
	downByLabel := map[string]int{}
	for _, decision := range observed.Decisions {
		if volumes := decision.Record.Volumes; volumes != nil {
			if _, err := observed.Sets.Sizes(volumes.PVCs); err != nil {
				continue // a new pod could not use a deleted PVC
			}
		}

		if decision.Action == plan.Keep && observed.OSDs[decision.ID].Ceph.Down() {
			downByLabel[strconv.Itoa(decision.ID)] = decision.ID
		}
	}
	if len(downByLabel) == 0 {
		return nil
	}

	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the pods of OSDs: %w", err)
	}

	observed.KeyRejected = map[int]bool{}
	observed.DownPods = map[int][]corev1.Pod{}
	for i := range list.Items {
		pod := &list.Items[i]
		id, isDown := downByLabel[pod.Labels[names.OSDIDLabel]]
		if !isDown {
			continue
		}

		observed.DownPods[id] = append(observed.DownPods[id], *pod)
		if keyRejected(pod) {
			observed.KeyRejected[id] = true
		}

		// A cordoned node would get no new pod, while this one may still start, as when the disk returns under its old name.
		node := observed.Nodes[pod.Spec.NodeName]
		takesNewPod := kube.NodeReady(node) && !node.Spec.Unschedulable
		if takesNewPod && cannotStart(pod) {
			observed.Stranded = append(observed.Stranded, Stranded{ID: id, Pod: pod})
		}
	}
	return nil
}

// Stranded is an OSD that cannot start in its pod any more.
type Stranded struct {
	ID  int
	Pod *corev1.Pod
}

// cannotStart reports whether the OSD once ran in this pod but did not become ready after its last
// restart. It is false for a new pod, which prevents a deletion loop: that pod's init container
// retries until the disk appears.
func cannotStart(pod *corev1.Pod) bool {
	var unreadySince, initializedAt metav1.Time
	for _, condition := range pod.Status.Conditions {
		switch {
		case condition.Type == corev1.PodReady && condition.Status != corev1.ConditionTrue:
			unreadySince = condition.LastTransitionTime
		case condition.Type == corev1.PodInitialized && condition.Status == corev1.ConditionTrue:
			initializedAt = condition.LastTransitionTime
		}
	}

	// A pod that has never been ready has been unready since its creation, which is before its initialization.
	wasReady := !initializedAt.IsZero() && unreadySince.After(initializedAt.Time)
	i := slices.IndexFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == "osd" })
	if pod.DeletionTimestamp != nil || i < 0 || !wasReady {
		return false
	}

	status := pod.Status.ContainerStatuses[i]
	last := status.LastTerminationState.Terminated
	crashLooping := status.State.Waiting != nil && status.State.Waiting.Reason == "CrashLoopBackOff"
	lastRunNeverReady := last != nil && !unreadySince.After(last.StartedAt.Time)
	return crashLooping && lastRunNeverReady
}

// replaceStranded deletes stranded pods so that their Deployments recreate them.
func replaceStranded(observed DaemonObserved, result *kit.Plan) {
	for _, stranded := range observed.Stranded {
		pod := stranded.Pod

		// The resourceVersion precondition spares a pod that has changed since: the OSD may have
		// come up.
		result.Delete = append(result.Delete, &corev1.Pod{
			Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID, ResourceVersion: pod.ResourceVersion,
		})
		result.Events = append(result.Events, kit.Event{Warning: true, Reason: "OSDPodRecreated", Message: fmt.Sprintf(
			"%s no longer starts in pod %s; recreating the pod because its device name may have changed", ceph.OSDName(stranded.ID), pod.Name)})
	}
}
