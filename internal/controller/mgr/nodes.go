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
)

// goneAfter is how long after its time a pod is given up that a node does not let go.
const goneAfter = time.Minute

// GiveUp deletes a mgr's pod at once whose node does not answer. Its Deployment makes no new
// one before, if its specification has changed. A mgr keeps nothing on its node, and Ceph
// takes the newest of two with one name.
type GiveUp struct {
	Pod  types.NamespacedName
	UID  types.UID
	Node string
}

// String implements kit.Action.
func (g GiveUp) String() string {
	return "deleting pod " + g.Pod.Name + ", which node " + g.Node + " does not let go"
}

// lost are the pods that are to be given up.
func (c *Controller) lost(ctx context.Context, seen *Seen) error {
	for _, p := range seen.Pods {
		if p.DeletionTimestamp == nil || p.Spec.NodeName == "" || seen.Now.Sub(p.DeletionTimestamp.Time) < goneAfter {
			continue
		}
		answers, err := nodeAnswers(ctx, c.Cache, p.Spec.NodeName)
		if err != nil {
			return err
		}
		if !answers {
			seen.Lost = append(seen.Lost, GiveUp{Pod: client.ObjectKeyFromObject(&p), UID: p.UID, Node: p.Spec.NodeName})
		}
	}
	return nil
}

// nodeAnswers reports whether a node is there and its kubelet answers.
func nodeAnswers(ctx context.Context, from client.Reader, name string) (bool, error) {
	var n corev1.Node
	found, err := kube.Get(ctx, from, types.NamespacedName{Name: name}, &n)
	if err != nil {
		return false, fmt.Errorf("asking whether node %s answers: %w", name, err)
	}
	for _, c := range n.Status.Conditions {
		if found && c.Type == corev1.NodeReady {
			// Unknown is what Kubernetes makes of a kubelet that is silent.
			return c.Status != corev1.ConditionUnknown, nil
		}
	}
	return found, nil
}

// giveUp deletes the pod if its node is silent still.
func (c *Controller) giveUp(ctx context.Context, g GiveUp) error {
	answers, err := nodeAnswers(ctx, c.Access.Live, g.Node)
	if err != nil || answers {
		return err
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: g.Pod.Namespace, Name: g.Pod.Name}}
	err = c.Write.Delete(ctx, pod, client.GracePeriodSeconds(0), client.Preconditions{UID: ptr.To(g.UID)})
	return client.IgnoreNotFound(err)
}

// homeless says why a mgr's pod has no node, "" if it has one.
func homeless(seen Seen, id string) string {
	for _, p := range seen.Pods {
		if p.DeletionTimestamp != nil || p.Labels["mgr"] != id {
			continue
		}
		if why := kube.Unschedulable(&p); why != "" {
			return why
		}
	}
	return ""
}

// placed is a condition that is there only while a mgr has no node. Nothing waits for that.
func placed(seen Seen, count int) kit.Condition {
	c := kit.Condition{Type: "MgrUnschedulable"}
	var parts []string
	for i := range count {
		if why := homeless(seen, spec.ID(i)); why != "" {
			parts = append(parts, "no node can take mgr "+spec.ID(i)+": "+why)
		}
	}
	if len(parts) > 0 {
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, corev1.PodReasonUnschedulable, strings.Join(parts, "; ")
	}
	return c
}
