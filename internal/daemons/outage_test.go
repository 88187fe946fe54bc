package daemons

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

func TestOutage(t *testing.T) {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) metav1.Time { return metav1.NewTime(now.Add(-d)) }

	type world struct {
		owner      *cephv1.CephNFS
		deployment *appsv1.Deployment
		pod        *corev1.Pod
	}
	restarted := func(since time.Duration) func(world) {
		return func(w world) {
			w.owner.Generation++
			w.deployment.Annotations = map[string]string{names.RolloutStoppedAnnotation: ago(since).Format(time.RFC3339)}
		}
	}
	unschedulable := func(w world) {
		w.pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable}}
	}
	newPod := func(w world) { w.pod.CreationTimestamp = ago(5 * time.Second) }
	neverReady := func(w world) { w.owner.Status.ObservedGeneration = 0 }
	addedByAnEdit := func(w world) {
		w.owner.Generation++
		w.deployment.CreationTimestamp = w.owner.Status.Conditions[0].LastTransitionTime
	}
	scaledDown := func(w world) { w.deployment.Spec.Replicas = new(int32(0)) }

	for name, c := range map[string]struct {
		changes []func(world)
		// want begins the message, and is empty if there is no outage.
		want string
	}{
		"the daemon is down":         {want: "down"},
		"its pod has a diagnosis":    {changes: []func(world){newPod, unschedulable}, want: "down: pod p is unschedulable"},
		"its pod is starting":        {changes: []func(world){newPod}},
		"a rollout restarts it":      {changes: []func(world){restarted(5 * time.Minute)}},
		"the restart is overdue":     {changes: []func(world){restarted(11 * time.Minute)}, want: "down"},
		"the restart has failed":     {changes: []func(world){restarted(time.Second), unschedulable}, want: "down: pod p"},
		"it has never been ready":    {changes: []func(world){neverReady, unschedulable}},
		"an edit has added it":       {changes: []func(world){addedByAnEdit, unschedulable}},
		"it is meant to have no pod": {changes: []func(world){scaledDown}},
	} {
		w := world{
			owner:      &cephv1.CephNFS{Generation: 1},
			deployment: &appsv1.Deployment{CreationTimestamp: ago(time.Hour)},
			pod:        &corev1.Pod{Name: "p", CreationTimestamp: ago(time.Hour)},
		}
		w.owner.Status.ObservedGeneration = 1
		w.owner.Status.Conditions = []cephv1.Condition{{Type: names.ConditionReady, Status: corev1.ConditionFalse, LastTransitionTime: ago(20 * time.Minute)}}
		w.deployment.Spec.Selector = &metav1.LabelSelector{}
		for _, change := range c.changes {
			change(w)
		}

		got := Service{Owner: w.owner, Deployments: []*appsv1.Deployment{w.deployment}, Pods: []corev1.Pod{*w.pod}}.Outage(now, "Down", "down")
		switch {
		case c.want == "" && got != nil:
			t.Errorf("%s: got %v, want no outage", name, got)
		case c.want != "" && (got == nil || got.Severity != cephv1.Outage || !strings.HasPrefix(got.Message, c.want)):
			t.Errorf("%s: got %v, want an outage that begins with %q", name, got, c.want)
		}
	}
}
