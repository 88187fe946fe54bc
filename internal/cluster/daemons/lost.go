package daemons

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// ReasonNodeLost is the reason of the wait before a pod is deleted by force, and of the event afterwards.
const ReasonNodeLost = "NodeLost"

// LostPods are terminating pods whose nodes are unreachable or gone. They never finish terminating, and
// keep a Deployment from starting their successors.
type LostPods []lostPod

type lostPod struct {
	pod *corev1.Pod
	// node is nil if it is gone.
	node *corev1.Node
	// remaining is the time until the pod may be deleted by force.
	remaining time.Duration
}

// ObserveLostPods finds the lost ones among pods. Each is due for deletion when delay has passed since the
// end of its grace period. Such a pod may still run, so use it only for daemons whose successor fences them.
func ObserveLostPods(ctx context.Context, r access.Reader, pods []corev1.Pod, delay time.Duration) (lost LostPods, err error) {
	for i := range pods {
		pod := &pods[i]
		forced := ptr.Deref(pod.DeletionGracePeriodSeconds, 1) == 0
		if pod.DeletionTimestamp == nil || pod.Spec.NodeName == "" || forced {
			continue
		}
		node, err := kube.Lookup[corev1.Node](ctx, kube.CacheFirst(r.Cache, r.Live), kit.Key{Name: pod.Spec.NodeName})
		if err != nil {
			return nil, fmt.Errorf("checking whether node %s is reachable: %w", pod.Spec.NodeName, err)
		}
		if node == nil || slices.ContainsFunc(node.Status.Conditions, unreachable) {
			lost = append(lost, lostPod{pod, node, pod.DeletionTimestamp.Add(delay).Sub(kit.Now(ctx))})
		}
	}
	return lost, nil
}

// unreachable reports whether c says that the kubelet has stopped reporting.
func unreachable(c corev1.NodeCondition) bool {
	return c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown
}

// Plan deletes the pods that are due by force, unless their node has reported since, and waits for the others.
func (lost LostPods) Plan() (p kit.Plan) {
	for _, l := range lost {
		what := "pod " + l.pod.Name + " from unreachable node " + l.pod.Spec.NodeName
		if l.remaining > 0 {
			p.Await(&kit.Wait{Reason: ReasonNodeLost, Message: "waiting to delete " + what, For: l.remaining})
			continue
		}
		if l.node != nil {
			p.IfUnchanged = append(p.IfUnchanged, l.node)
		}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: l.pod.Namespace, Name: l.pod.Name, UID: l.pod.UID}}
		p.Do = append(p.Do, kit.WithEvent{
			Then:  kit.Delete{Object: pod, Force: true, IgnoreSkipLabel: true},
			Event: kit.Event{Warning: true, Reason: ReasonNodeLost, Message: "deleting " + what},
		})
	}
	return p
}
