package observe

import (
	"strings"
	"testing"
	"time"

	"k8s.io/utils/ptr"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// An evicted pod leaves no termination message. The problem must still name the eviction, and the field of the spec that sets
// the pod's resources.
func TestEvictedPodsAreDiagnosed(t *testing.T) {
	cluster := newHalfReplaced(t)
	deployment := cluster.view.Deployments[5]
	deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: deployment.Labels}
	evicted := corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted"}
	cluster.view.Pods = []corev1.Pod{
		{Name: "osd", Labels: deployment.Labels, Status: evicted},
		{
			Name: "zap", Labels: map[string]string{"app": spec.ZapApp}, OwnerReferences: []metav1.OwnerReference{{UID: "j"}},
			Status: evicted,
		},
	}

	var observed Observed
	observed.Jobs.Zap = endedJob("j", testTime, batchv1.JobFailed)
	s := cluster.observe(5)
	s.readNode(cluster.view, deployment, &observed)

	for field, got := range map[string]string{"spec.resources.osd": s.PodProblem.String(), "spec.resources.prepareosd": s.ZapProblem} {
		if !strings.Contains(got, "Evicted") || !strings.Contains(got, field) {
			t.Errorf("%q does not name the eviction and %s", got, field)
		}
	}
}

// A replacement waits for every pod of the OSD that has not ended. If that pod will not end by itself, the wait has a remedy.
func TestPodThatNothingEndsHasARemedy(t *testing.T) {
	deletedAgo := func(ago time.Duration) func(*corev1.Pod) {
		return func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{Time: testTime.Add(-ago)} }
	}
	for name, c := range map[string]struct {
		change   func(*corev1.Pod)
		wantWait bool
		wantHint string
	}{
		"its Deployment is about to delete it": {change: func(*corev1.Pod) {}, wantWait: true},
		"it is terminating":                    {change: deletedAgo(time.Second), wantWait: true},
		"it should have terminated":            {change: deletedAgo(time.Hour), wantWait: true, wantHint: "restart the node"},
		"it has another owner": {
			change:   func(p *corev1.Pod) { p.OwnerReferences[0].Name = "rook-ceph-osd-5-debug-abc" },
			wantWait: true,
			wantHint: "delete that pod",
		},
		"it was evicted":   {change: func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed }},
		"it has completed": {change: func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }},
	} {
		cluster := newHalfReplaced(t)
		pod := corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"},
			Labels:          map[string]string{names.OSDIDLabel: "5", "pod-template-hash": "abc"},
			OwnerReferences: []metav1.OwnerReference{{Name: "rook-ceph-osd-5-abc"}}}
		c.change(&pod)
		cluster.view.Pods = []corev1.Pod{pod}

		s := cluster.observe(5)
		s.readPods(cluster.view, cluster.view.Deployments[5])
		hint := ptr.Deref(s.StuckPod, cephv1.Problem{}).Hint()
		if waits := len(s.Pods) > 0; waits != c.wantWait || (hint == "") != (c.wantHint == "") || !strings.Contains(hint, c.wantHint) {
			t.Errorf("%s: waits = %t with the remedy %q, want %t and %q", name, waits, hint, c.wantWait, c.wantHint)
		}
	}
}
