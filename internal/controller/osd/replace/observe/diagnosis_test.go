package observe

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
		{ObjectMeta: metav1.ObjectMeta{Name: "zap", Labels: map[string]string{"app": spec.ZapApp}, OwnerReferences: []metav1.OwnerReference{{UID: "j"}}}, Status: evicted},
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
