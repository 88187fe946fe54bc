package observe

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Evicted pods leave no termination message.
func TestEvictedPodsAreDiagnosed(t *testing.T) {
	h := newHalf(t)
	d := h.v.Deployments[5]
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: d.Labels}
	evicted := corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted"}
	h.v.Pods = []corev1.Pod{
		{ObjectMeta: metav1.ObjectMeta{Name: "osd", Labels: d.Labels}, Status: evicted},
		{
			ObjectMeta: metav1.ObjectMeta{Name: "zap", Labels: map[string]string{"app": spec.ZapApp}, OwnerReferences: []metav1.OwnerReference{{UID: "j"}}},
			Status:     evicted,
		},
	}

	var observed Observed
	observed.Jobs.Zap = endedJob("j", begun, false)
	s := h.state(5)
	s.readNode(h.v, d, &observed)

	for field, got := range map[string]string{"spec.resources.osd": s.PodProblem, "spec.resources.prepareosd": s.ZapProblem} {
		if !strings.Contains(got, "Evicted") || !strings.Contains(got, field) {
			t.Errorf("%q does not name the eviction and %s", got, field)
		}
	}
}

func TestPodThatNothingEndsHasARemedy(t *testing.T) {
	deletedAgo := func(d time.Duration) func(*corev1.Pod) {
		return func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{Time: begun.Add(-d)} }
	}
	for name, c := range map[string]struct {
		change func(*corev1.Pod)
		waits  bool
		hint   string
	}{
		"its Deployment is about to delete it": {change: func(*corev1.Pod) {}, waits: true},
		"it is terminating":                    {change: deletedAgo(time.Second), waits: true},
		"it should have terminated":            {change: deletedAgo(time.Hour), waits: true, hint: "restart the node"},
		"it has another owner": {
			change: func(p *corev1.Pod) { p.OwnerReferences[0].Name = "rook-ceph-osd-5-debug-abc" },
			waits:  true,
			hint:   "delete that pod",
		},
		"it was evicted":   {change: func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed }},
		"it has completed": {change: func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }},
	} {
		h := newHalf(t)
		pod := corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}}
		pod.Labels = map[string]string{names.OSDIDLabel: "5", "pod-template-hash": "abc"}
		pod.OwnerReferences = []metav1.OwnerReference{{Name: "rook-ceph-osd-5-abc"}}
		c.change(&pod)
		h.v.Pods = []corev1.Pod{pod}

		s := h.state(5)
		s.readPods(h.v, h.v.Deployments[5])
		if waits := len(s.Pods) > 0; waits != c.waits || (s.PodsHint == "") != (c.hint == "") || !strings.Contains(s.PodsHint, c.hint) {
			t.Errorf("%s: waits = %t with the remedy %q, want %t and %q", name, waits, s.PodsHint, c.waits, c.hint)
		}
	}
}
