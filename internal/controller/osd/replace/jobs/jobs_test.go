package jobs

import (
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

var begun = time.Unix(1790000000, 0).UTC()

func endedJob(uid string, at time.Time, ok bool) *batchv1.Job {
	kind := batchv1.JobFailed
	if ok {
		kind = batchv1.JobComplete
	}
	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Name:        spec.CloseName(5),
			UID:         types.UID(uid),
			Labels:      map[string]string{names.OSDUUIDLabel: "u5"},
			Annotations: map[string]string{names.DeploymentGenerationAnnotation: "3"},
		},
		Status: batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(at)}}},
	}
}

func TestFailedCloseJobIsRetried(t *testing.T) {
	for age, want := range map[time.Duration]plan.JobState{retry - time.Second: plan.Failed, retry: plan.Retry} {
		if got := CloseStatus(5, endedJob("x", begun, false), nil, "u5", 3, begun.Add(age)).State; got != want {
			t.Errorf("after %v: %v, want %v", age, got, want)
		}
	}
}

// Job results expire correctly with hours of clock skew.
func TestClocksThatDiffer(t *testing.T) {
	for _, ahead := range []time.Duration{0, 2 * time.Second, time.Hour, -time.Hour} {
		for age, want := range map[time.Duration]plan.JobState{10 * time.Second: plan.Succeeded, 2 * time.Minute: plan.Expired} {
			job := endedJob("x", begun.Add(30*time.Second+ahead), true)
			job.CreationTimestamp = metav1.NewTime(begun.Add(ahead))
			job.Annotations[names.RequestedAtAnnotation] = begun.Format(time.RFC3339)
			if got := CloseStatus(5, job, nil, "u5", 3, begun.Add(30*time.Second+age)).State; got != want {
				t.Errorf("Kubernetes is %v ahead, the proof %v old: %v, want %v", ahead, age, got, want)
			}
		}
	}
}

// A pod stuck terminating is named in the status.
func TestAPodThatHangs(t *testing.T) {
	for _, c := range []struct {
		name     string
		change   func(*corev1.Pod)
		wantHung bool
	}{
		{name: "long over", change: func(*corev1.Pod) {}, wantHung: true},
		{name: "just deleted", change: func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{Time: begun.Add(-10 * time.Second)} }},
		{name: "not deleted", change: func(p *corev1.Pod) { p.DeletionTimestamp = nil }},
		{name: "it has ended", change: func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed }},
		{name: "of another OSD", change: func(p *corev1.Pod) { p.Labels[names.OSDUUIDLabel] = "u6" }, wantHung: true},
		{name: "of another host", change: func(p *corev1.Pod) { p.Labels[names.WritesDisksLabel] = "h2" }},
		{name: "the OSD's own", change: func(p *corev1.Pod) { p.Labels = map[string]string{"app": spec.App} }},
	} {
		p := corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Name:              "close-x",
				Labels:            map[string]string{names.WritesDisksLabel: "h1", names.OSDUUIDLabel: "u5"},
				DeletionTimestamp: &metav1.Time{Time: begun.Add(-2 * time.Minute)},
			},
		}
		p.Spec.NodeName = "n1"
		c.change(&p)

		what := HungPod([]corev1.Pod{p}, begun, "h1")
		if (what != "") != c.wantHung || c.wantHung && !strings.Contains(what, "close-x on node n1") {
			t.Errorf("%s: HungPod = %q, want it to name close-x on node n1: %t", c.name, what, c.wantHung)
		}
	}
}

func TestOtherSettings(t *testing.T) {
	running := endedJob("x", begun, false)
	running.Status = batchv1.JobStatus{}
	suspended := running.DeepCopy()
	suspended.Spec.Suspend = new(true)

	for want, job := range map[plan.JobState]*batchv1.Job{
		plan.Retry:     endedJob("x", begun, false),
		plan.Succeeded: endedJob("x", begun, true),
		plan.Running:   running,
		plan.Stale:     suspended,
	} {
		got := PrepareStatus(5, job, nil, "u5", true, begun).WithOtherSettings()
		if got.State != want || (got.Obstacle != "") != (job == suspended) {
			t.Errorf("status = %+v, want the state %v, and an obstacle only if it is suspended", got, want)
		}
	}
}
