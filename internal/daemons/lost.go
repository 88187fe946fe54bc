package daemons

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
)

// ReasonNodeLost is the reason of the wait before a pod is deleted by force, and of the event afterwards.
const ReasonNodeLost = "NodeLost"

// ForceDeleteAfter is the delay of ObserveLostPods for a pod whose successor does not usually wait for it.
const ForceDeleteAfter = time.Minute

// LostPods are terminating pods whose nodes are unreachable or gone. They never finish terminating. A ReplicaSet
// replaces them at once, but they hold up three things: a successor with a required anti-affinity, a removal and, with
// the strategy Recreate, every later update.
type LostPods []lostPod

type lostPod struct {
	pod *corev1.Pod
	// node is nil if it is gone.
	node *corev1.Node
	// remaining is the time until the pod may be deleted by force.
	remaining time.Duration
	// pvc names a PVC that forbids a forced deletion, or is "". See exclusivePVC.
	pvc string
}

// ObserveLostPods finds the lost ones among pods. Each is due for deletion when delay has passed since the
// end of its grace period. Such a pod may still run, so use it only for daemons whose successor fences them,
// or that may run twice.
func ObserveLostPods(ctx context.Context, reader access.Reader, pods []corev1.Pod, delay time.Duration) (lost LostPods, err error) {
	for i := range pods {
		pod := &pods[i]
		// A pod with a grace period of 0 has been deleted by force already.
		alreadyForced := ptr.Deref(pod.DeletionGracePeriodSeconds, 1) == 0
		if pod.DeletionTimestamp == nil || pod.Spec.NodeName == "" || alreadyForced {
			continue
		}

		node, err := kube.Lookup[corev1.Node](ctx, kube.CacheFirst(reader.Cache, reader.Live), kit.Key{Name: pod.Spec.NodeName})
		if err != nil {
			return nil, fmt.Errorf("checking whether node %s is reachable: %w", pod.Spec.NodeName, err)
		}
		if node != nil && !kube.NodeUnreachable(node) {
			continue
		}

		pvc, err := exclusivePVC(ctx, reader.Live, pod)
		if err != nil {
			return nil, fmt.Errorf("checking the volumes of pod %s: %w", pod.Name, err)
		}
		if pvc != "" && node == nil {
			continue // Kubernetes removes the pod, and there is no node to taint
		}

		remaining := pod.DeletionTimestamp.Add(delay).Sub(kit.Now(ctx))
		lost = append(lost, lostPod{pod: pod, node: node, remaining: remaining, pvc: pvc})
	}
	return lost, nil
}

// exclusivePVC returns a PVC of the pod that only one node may use, or "". Six minutes after a forced deletion,
// Kubernetes would attach it to another node while the old one may still write.
func exclusivePVC(ctx context.Context, live client.Reader, cached *corev1.Pod) (string, error) {
	var pod corev1.Pod // the cache omits volumes
	if _, err := kube.Get(ctx, live, client.ObjectKeyFromObject(cached), &pod); err != nil {
		return "", err
	}

	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim == nil {
			continue
		}

		name := volume.PersistentVolumeClaim.ClaimName
		var pvc corev1.PersistentVolumeClaim
		if _, err := kube.Get(ctx, live, kit.Key{Namespace: pod.Namespace, Name: name}, &pvc); err != nil {
			return "", err
		}

		modes := pvc.Spec.AccessModes
		if !slices.Contains(modes, corev1.ReadWriteMany) && !slices.Contains(modes, corev1.ReadOnlyMany) {
			return name, nil
		}
	}
	return "", nil
}

// Remedy tells the user how to make sure that the first pod on an unreachable node has stopped. It is for a caller that cannot
// go on before that. It returns nil if no pod is on such a node.
func (lost LostPods) Remedy() advice.Remedy {
	for _, entry := range lost {
		if entry.node != nil {
			return diagnose.ReleaseVolumes(entry.node.Name)
		}
	}
	return nil
}

// PlanInBackground is Plan for pods whose successors run meanwhile: a pod that is not due yet is no reason to wait.
func (lost LostPods) PlanInBackground() kit.Plan {
	plan := lost.Plan()
	if plan.Wait != nil && !plan.Wait.NeedsPerson() {
		plan.Next = plan.Wait.For
		plan.Wait = nil
	}
	return plan
}

// Plan force-deletes the pods whose delay has passed, and waits for the others. A pod with an exclusive PVC is never deleted.
func (lost LostPods) Plan() (plan kit.Plan) {
	for _, entry := range lost {
		if entry.pvc != "" {
			plan.Await(&kit.Wait{
				Reason: ReasonNodeLost, Message: "pod " + entry.pod.Name + " keeps PVC " + entry.pvc + " on unreachable node " + entry.node.Name,
				Remedy: diagnose.ReleaseVolumes(entry.node.Name), Severity: cephv1.Blocked, For: time.Minute,
			})
			continue
		}

		what := "pod " + entry.pod.Name + " from unreachable node " + entry.pod.Spec.NodeName
		if entry.remaining > 0 {
			plan.Await(&kit.Wait{Reason: ReasonNodeLost, Message: "waiting to delete " + what, For: entry.remaining})
			continue
		}

		// The deletion is called off if the node has reported since it was read, because it is then reachable again.
		if entry.node != nil {
			plan.IfUnchanged = append(plan.IfUnchanged, entry.node)
		}
		pod := &corev1.Pod{Namespace: entry.pod.Namespace, Name: entry.pod.Name, UID: entry.pod.UID}
		plan.Do = append(plan.Do, kit.WithEvent{
			Then:  kit.Delete{Object: pod, GraceSeconds: new(int64(0)), IgnoreSkipLabel: true},
			Event: kit.Event{Warning: true, Reason: ReasonNodeLost, Message: "deleting " + what},
		})
	}
	return plan
}
