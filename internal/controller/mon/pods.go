package mon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
)

// readPods reads canaries and the mons' own pods. A canary that has ended still has to be deleted.
func (c *Controller) readPods(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App}, kube.WithEndedPods{})
	if err != nil {
		return fmt.Errorf("listing the mons' pods: %w", err)
	}

	for i := range list.Items {
		pod := &list.Items[i]
		if pod.Labels[names.MonCanaryLabel] == "true" {
			observed.addCanaryPod(pod)
		} else {
			observed.addMonPod(cl, pod)
		}
	}
	return nil
}

// addCanaryPod records where a canary was scheduled, or why it was not.
func (s *Observed) addCanaryPod(pod *corev1.Pod) {
	id := pod.Labels["mon"]
	if pod.Name != spec.CanaryName(id) || pod.DeletionTimestamp != nil {
		return
	}

	s.Canaries[id] = pod.Annotations[names.TemplateHashAnnotation]
	s.updateMon(id, func(mon *plan.Mon) {
		mon.Canary.Exists = true
		mon.Canary.Created = pod.CreationTimestamp.Time
		if pod.Spec.NodeName != "" {
			mon.Canary.Place = &endpoints.Place{Name: pod.Spec.NodeName, Hostname: pod.Spec.NodeName}
		}
		if kube.Unschedulable(pod) != "" {
			diagnosis := diagnose.Inspect(pod)
			mon.Canary.Refused = "its canary " + diagnosis.Problem
			mon.Canary.Remedy = diagnosis.Remedy
		}
	})
}

// addMonPod merges one pod into the state of its mon, which may have several.
func (s *Observed) addMonPod(cl *cephv1.CephCluster, pod *corev1.Pod) {
	id := pod.Labels["mon"]
	// A graceful node shutdown or an eviction leaves a pod behind that holds no node, and says nothing about the next pod.
	if kube.PodEnded(pod) {
		return
	}

	// Count terminating pods: on a dead node the old pod lingers and the new one stays
	// pending, but the mon was scheduled.
	s.updateMon(id, func(mon *plan.Mon) {
		mon.Scheduled = mon.Scheduled || pod.Spec.NodeName != ""
		mon.Maintenance = mon.Maintenance || slices.Contains(downtime.Nodes(cl), pod.Spec.NodeName)
		isFirstOrCurrent := mon.PodNode == "" || pod.DeletionTimestamp == nil
		if pod.Spec.NodeName != "" && isFirstOrCurrent {
			mon.PodNode = pod.Spec.NodeName
			mon.ScheduledAt = scheduledAt(pod)
		}
	})
	if pod.DeletionTimestamp != nil {
		return
	}

	diagnosis := diagnose.Inspect(pod)
	s.updateMon(id, func(mon *plan.Mon) {
		if kube.Unschedulable(pod) != "" {
			mon.Unschedulable = true
			mon.PendingSince = pod.CreationTimestamp.Time
		}
		mon.Problem = cmp.Or(mon.Problem, ptr.Deref(diagnosis.AsProblem(), cephv1.Problem{}).Message)
		mon.Ready = mon.Ready || podReady(pod)
		mon.Started = cmp.Or(monStartTime(pod), mon.Started)
		mon.StoreForeign = cmp.Or(mon.StoreForeign, storeForeign(pod))
		mon.Crashed = mon.Crashed || diagnosis.Crashed != ""
		if spec.StoreGone(pod) {
			s.LostStorePods[id] = pod
			mon.StoreGone = true
			mon.StoreCorrupt = spec.StoreCorrupt(pod)
			mon.Node = pod.Spec.NodeName
			mon.PodCreated = pod.CreationTimestamp.Time
		}
	})
}

// storeForeign returns the message of a new mon's pod that found another cluster's store, or "".
func storeForeign(pod *corev1.Pod) string {
	end := spec.LastStoreInitExit(pod)
	if end == nil || end.ExitCode != monmap.ExitStoreForeign {
		return ""
	}
	return cmp.Or(strings.TrimSpace(end.Message), "a new mon has found the store of another cluster")
}

// monStartTime returns when the pod's running mon container started, or zero.
func monStartTime(pod *corev1.Pod) time.Time {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == "mon" && c.State.Running != nil {
			return c.State.Running.StartedAt.Time
		}
	}
	return time.Time{}
}

// scheduledAt returns when a pod got its node.
func scheduledAt(pod *corev1.Pod) time.Time {
	if scheduled := kube.PodCondition(pod, corev1.PodScheduled).LastTransitionTime; !scheduled.IsZero() {
		return scheduled.Time
	}
	return pod.CreationTimestamp.Time
}

func podReady(pod *corev1.Pod) bool {
	return kube.PodCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}

// podChanged matches changes to a mon or canary pod's scheduling, readiness, store errors, labels,
// annotations and deletion. It filters out other startup progress.
func podChanged() predicate.Predicate {
	return predicate.Or(kube.SpecChanged(), kube.Updated(func(before, after *corev1.Pod) bool {
		schedulingChanged := before.Spec.NodeName != after.Spec.NodeName || kube.Unschedulable(before) != kube.Unschedulable(after)
		storeChanged := spec.StoreGone(before) != spec.StoreGone(after) || storeForeign(before) != storeForeign(after)
		return schedulingChanged || podReady(before) != podReady(after) || storeChanged
	}))
}
