package jobs

import (
	"strconv"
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

var testTime = time.Unix(1790000000, 0).UTC()

// generation is that of the Deployment for which endedJob was started.
const generation = 3

// endedJob returns a close Job for osd.5, whose uuid is u5, that has ended with the given result.
func endedJob(uid string, at time.Time, result batchv1.JobConditionType) *batchv1.Job {
	return &batchv1.Job{
		Name:        spec.CloseName(5),
		UID:         types.UID(uid),
		Labels:      map[string]string{names.OSDUUIDLabel: "u5"},
		Annotations: map[string]string{names.DeploymentGenerationAnnotation: strconv.Itoa(generation)},
		Status:      batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: result, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(at)}}},
	}
}

func TestFailedCloseJobIsRetried(t *testing.T) {
	for age, want := range map[time.Duration]plan.JobState{retryFailed - time.Second: plan.Failed, retryFailed: plan.Retry} {
		if got := CloseStatus(5, endedJob("x", testTime, batchv1.JobFailed), nil, "u5", generation, testTime.Add(age)).State; got != want {
			t.Errorf("%v after the failure, the state is %v, want %v", age, got, want)
		}
	}
}

// Job results expire correctly with hours of clock skew.
func TestClocksThatDiffer(t *testing.T) {
	for _, ahead := range []time.Duration{0, 2 * time.Second, time.Hour, -time.Hour} {
		for age, want := range map[time.Duration]plan.JobState{10 * time.Second: plan.Succeeded, 2 * time.Minute: plan.Expired} {
			job := endedJob("x", testTime.Add(30*time.Second+ahead), batchv1.JobComplete)
			job.CreationTimestamp = metav1.NewTime(testTime.Add(ahead))
			job.Annotations[names.RequestedAtAnnotation] = testTime.Format(time.RFC3339)
			if got := CloseStatus(5, job, nil, "u5", generation, testTime.Add(30*time.Second+age)).State; got != want {
				t.Errorf("Kubernetes is %v ahead, and the result is %v old: the state is %v, want %v", ahead, age, got, want)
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
		{name: "deleted two minutes ago", change: func(*corev1.Pod) {}, wantHung: true},
		{name: "just deleted", change: func(pod *corev1.Pod) { pod.DeletionTimestamp = &metav1.Time{Time: testTime.Add(-10 * time.Second)} }},
		{name: "not deleted", change: func(pod *corev1.Pod) { pod.DeletionTimestamp = nil }},
		{name: "it has ended", change: func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodFailed }},
		{name: "of another OSD", change: func(pod *corev1.Pod) { pod.Labels[names.OSDUUIDLabel] = "u6" }, wantHung: true},
		{name: "of another host", change: func(pod *corev1.Pod) { pod.Labels[names.WritesDisksLabel] = "h2" }},
		{name: "the pod of an OSD, which is no Job", change: func(pod *corev1.Pod) { pod.Labels = map[string]string{"app": spec.App} }},
	} {
		pod := corev1.Pod{
			Name:              "close-x",
			Labels:            map[string]string{names.WritesDisksLabel: "h1", names.OSDUUIDLabel: "u5"},
			DeletionTimestamp: &metav1.Time{Time: testTime.Add(-2 * time.Minute)},
		}
		pod.Spec.NodeName = "n1"
		c.change(&pod)

		got := HungPod([]corev1.Pod{pod}, testTime, "h1")
		if (got != "") != c.wantHung || c.wantHung && !strings.Contains(got, "close-x on node n1") {
			t.Errorf("%s: HungPod = %q, want it to name close-x on node n1: %t", c.name, got, c.wantHung)
		}
	}
}

// After the user has changed the pod settings, a failed Job is retried and a Job that cannot start is stale. Other Jobs are unaffected.
func TestOtherSettings(t *testing.T) {
	running := endedJob("x", testTime, batchv1.JobFailed)
	running.Status = batchv1.JobStatus{}
	suspended := running.DeepCopy()
	suspended.Spec.Suspend = new(true)

	const failureIsFinal = true
	for want, job := range map[plan.JobState]*batchv1.Job{
		plan.Retry:     endedJob("x", testTime, batchv1.JobFailed),
		plan.Succeeded: endedJob("x", testTime, batchv1.JobComplete),
		plan.Running:   running,
		plan.Stale:     suspended,
	} {
		got := PrepareStatus(5, job, nil, "u5", failureIsFinal, testTime).WithOtherSettings()
		if got.State != want || (got.Obstacle != nil) != (job == suspended) {
			t.Errorf("status = %+v, want the state %v, and an obstacle only if it is suspended", got, want)
		}
	}
}
