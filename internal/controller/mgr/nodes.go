package mgr

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// forceDeleteAfter is how long past its deletion timestamp a stuck pod is force-deleted.
const forceDeleteAfter = time.Minute

// ForceDelete force-deletes a mgr pod on an unreachable node. Until then, a Deployment whose
// template has changed creates no replacement. This is safe: mgrs keep no local state, and Ceph
// uses the newer of two mgrs with the same name.
type ForceDelete struct {
	Pod  types.NamespacedName
	UID  types.UID
	Node string
}

// String implements kit.Action.
func (g ForceDelete) String() string {
	return "deleting pod " + g.Pod.Name + ", which is stuck on unreachable node " + g.Node
}

// findStuckPods finds the pods to force-delete.
func (c *Controller) findStuckPods(ctx context.Context, observed *Observed) error {
	for _, p := range observed.Pods {
		if p.DeletionTimestamp == nil || p.Spec.NodeName == "" || observed.Now.Sub(p.DeletionTimestamp.Time) < forceDeleteAfter {
			continue
		}
		reachable, err := nodeReachable(ctx, c.Cache, p.Spec.NodeName)
		if err != nil {
			return err
		}
		if !reachable {
			observed.StuckPods = append(observed.StuckPods, ForceDelete{Pod: client.ObjectKeyFromObject(&p), UID: p.UID, Node: p.Spec.NodeName})
		}
	}
	return nil
}

// nodeReachable reports whether a node exists and its kubelet is reporting.
func nodeReachable(ctx context.Context, from client.Reader, name string) (bool, error) {
	var n corev1.Node
	found, err := kube.Get(ctx, from, types.NamespacedName{Name: name}, &n)
	if err != nil {
		return false, fmt.Errorf("checking whether node %s is reachable: %w", name, err)
	}
	for _, c := range n.Status.Conditions {
		if found && c.Type == corev1.NodeReady {
			// Ready is Unknown when the kubelet stops reporting.
			return c.Status != corev1.ConditionUnknown, nil
		}
	}
	return found, nil
}

// forceDelete deletes the pod if its node is still unreachable.
func (c *Controller) forceDelete(ctx context.Context, g ForceDelete) error {
	reachable, err := nodeReachable(ctx, c.Live, g.Node)
	if err != nil || reachable {
		return err
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: g.Pod.Namespace, Name: g.Pod.Name}}
	err = c.Write.Delete(ctx, pod, client.GracePeriodSeconds(0), client.Preconditions{UID: ptr.To(g.UID)})
	return client.IgnoreNotFound(err)
}

// unschedulableReason returns why a mgr's pod cannot be scheduled, or "".
func unschedulableReason(observed Observed, id string) string {
	for _, p := range observed.Pods {
		if p.DeletionTimestamp != nil || p.Labels["mgr"] != id {
			continue
		}
		if why := kube.Unschedulable(&p); why != "" {
			return why
		}
	}
	return ""
}

// unschedulableCondition returns an informational condition, present only while a mgr is
// unschedulable.
func unschedulableCondition(observed Observed, count int) kit.Condition {
	c := kit.Condition{Type: names.ConditionMgrUnschedulable}
	var parts []string
	for i := range count {
		if why := unschedulableReason(observed, spec.ID(i)); why != "" {
			parts = append(parts, "cannot schedule mgr "+spec.ID(i)+": "+why)
		}
	}
	if len(parts) > 0 {
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, corev1.PodReasonUnschedulable, strings.Join(parts, "; ")
	}
	return c
}
