package jobs

import (
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var now = time.Unix(1790000000, 0)

// job returns the Job "j" that ended with the condition end some time ago. With an empty end, it has not finished.
func job(end batchv1.JobConditionType, ago time.Duration) *batchv1.Job {
	j := &batchv1.Job{Name: "j", UID: "uid", ResourceVersion: "7"}
	if end != "" {
		j.Status.Conditions = []batchv1.JobCondition{{Type: end, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-ago))}}
	}
	return j
}

// pod returns a pod of the Job "j" with one container.
func pod(phase corev1.PodPhase, state corev1.ContainerState) corev1.Pod {
	return corev1.Pod{
		Name: "p", OwnerReferences: []metav1.OwnerReference{{Kind: "Job", Name: "j", UID: "uid"}},
		Status: corev1.PodStatus{Phase: phase, ContainerStatuses: []corev1.ContainerStatus{{State: state}}},
	}
}

// afterPowerCut returns a pod as a kubelet reported it when its node had lost power just after the init container.
func afterPowerCut(edits ...func(*corev1.Pod)) corev1.Pod {
	p := pod(corev1.PodPending, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}})
	p.Spec.RestartPolicy = corev1.RestartPolicyNever
	p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReadyToStartContainers, Status: "False"}, {Type: corev1.PodReady, Status: "False"}}
	p.Status.InitContainerStatuses = []corev1.ContainerStatus{{Ready: true, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}}

	for _, edit := range edits {
		edit(&p)
	}
	return p
}

func TestEvaluate(t *testing.T) {
	type pods = []corev1.Pod
	running := pod(corev1.PodRunning, corev1.ContainerState{})
	starting := pod(corev1.PodPending, corev1.ContainerState{})
	stuck := pod(corev1.PodPending, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}})
	unfinished := job("", 0)
	withUncachedPod := job("", 0)
	withUncachedPod.Status.Active = 1
	succeeded := job(batchv1.JobComplete, time.Minute)
	failed := job(batchv1.JobFailed, time.Minute)
	unfinished.Spec.Template.Spec.Containers = []corev1.Container{{Name: "own"}}
	withSidecar := func(end *corev1.ContainerStateTerminated) corev1.Pod {
		p := pod(corev1.PodRunning, corev1.ContainerState{})
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "proxy"}, {Name: "own", State: corev1.ContainerState{Terminated: end}}}
		return p
	}

	doneBesideSidecar := withSidecar(&corev1.ContainerStateTerminated{})
	crashedBesideSidecar := withSidecar(&corev1.ContainerStateTerminated{ExitCode: 1})
	restarting := crashedBesideSidecar
	restarting.Spec.RestartPolicy = corev1.RestartPolicyOnFailure

	// suspended returns a Job that is 60 seconds old. deadline is its activeDeadlineSeconds.
	suspended := func(deadline *int64) *batchv1.Job {
		j := job("", 0)
		j.CreationTimestamp = metav1.NewTime(now.Add(-time.Minute))
		j.Spec = batchv1.JobSpec{Suspend: new(true), ActiveDeadlineSeconds: deadline}
		return j
	}

	for _, c := range []struct {
		name   string
		live   *batchv1.Job
		pods   pods
		policy Policy
		want   State
	}{
		{name: "writing beside a sidecar", live: unfinished, pods: pods{withSidecar(nil)}, want: Running},
		{name: "only a sidecar is left", live: unfinished, pods: pods{doneBesideSidecar}, want: Succeeded},
		{name: "only a sidecar is left, but the pod must end", live: unfinished, pods: pods{doneBesideSidecar}, policy: Policy{AwaitPod: true}, want: Running},
		{name: "a sidecar is left, and another pod writes", live: unfinished, pods: pods{doneBesideSidecar, running}, want: Running},
		{name: "failed beside a sidecar", live: unfinished, pods: pods{crashedBesideSidecar}, policy: Policy{Retry: time.Minute}, want: Due},
		{name: "restarting beside a sidecar", live: unfinished, pods: pods{restarting}, policy: Policy{Retry: time.Minute}, want: Running},
		{name: "suspended", live: suspended(new(int64(61))), want: Running},
		{name: "suspended past its deadline", live: suspended(new(int64(60))), want: Outdated},
		{name: "suspended, and still writing", live: suspended(new(int64(60))), pods: pods{running}, want: Running},
		{name: "suspended without a deadline", live: suspended(nil), want: Running},
		{name: "no Job and no pod", want: Missing},
		{name: "a pod has outlived its Job", pods: pods{running}, want: Terminating},
		{name: "a pod that only reads has outlived its Job", pods: pods{running}, policy: Policy{Access: ReadOnly}, want: Missing},
		{
			name:   "writing for another request",
			live:   unfinished,
			pods:   pods{running},
			policy: Policy{OtherRequest: true, OtherSettings: true},
			want:   Running,
		},
		{name: "about to write for another request", live: unfinished, pods: pods{starting}, policy: Policy{OtherRequest: true}, want: Running},
		{name: "its pod is not in the cache yet", live: withUncachedPod, policy: Policy{OtherRequest: true}, want: Running},
		{name: "one pod is stuck, and one writes", live: unfinished, pods: pods{stuck, running}, policy: Policy{OtherRequest: true}, want: Running},
		{name: "stuck", live: unfinished, pods: pods{stuck}, want: Running},
		{name: "stuck for another request", live: unfinished, pods: pods{stuck}, policy: Policy{OtherRequest: true}, want: Outdated},
		{name: "its pod has lost its sandbox", live: unfinished, pods: pods{afterPowerCut()}, want: Outdated},
		{name: "one pod has lost its sandbox, and one writes", live: unfinished, pods: pods{afterPowerCut(), running}, want: Running},
		{
			name: "between two containers",
			live: unfinished,
			pods: pods{afterPowerCut(func(p *corev1.Pod) { p.Status.Conditions[0].Status = "True" })},
			want: Running,
		},
		{
			name: "no sandbox yet",
			live: unfinished,
			pods: pods{afterPowerCut(func(p *corev1.Pod) { p.Status.InitContainerStatuses[0].State.Terminated = nil })},
			want: Running,
		},
		{
			name: "a pod with restartPolicy OnFailure gets another sandbox",
			live: unfinished,
			pods: pods{afterPowerCut(func(p *corev1.Pod) { p.Spec.RestartPolicy = "OnFailure" })},
			want: Running,
		},
		{
			name: "a failed pod without a sandbox is replaced by Kubernetes",
			live: unfinished,
			pods: pods{afterPowerCut(func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed })},
			want: Running,
		},
		{name: "no pod could be created, and the settings have changed", live: unfinished, policy: Policy{OtherSettings: true}, want: Outdated},
		{
			name:   "interruptible, for another request",
			live:   unfinished,
			pods:   pods{running},
			policy: Policy{Access: Interruptible, OtherRequest: true},
			want:   Outdated,
		},
		{
			name:   "interruptible, with other settings",
			live:   unfinished,
			pods:   pods{running},
			policy: Policy{Access: Interruptible, OtherSettings: true},
			want:   Running,
		},
		{name: "succeeded with other settings", live: succeeded, policy: Policy{OtherSettings: true, Retry: time.Second}, want: Succeeded},
		{name: "succeeded for another request", live: succeeded, policy: Policy{OtherRequest: true}, want: Outdated},
		{name: "succeeded without a result", live: succeeded, policy: Policy{NoResult: true, Retry: time.Hour}, want: Failed},
		{name: "failed, just before the retry", live: failed, policy: Policy{Retry: time.Minute + 1}, want: Failed},
		{name: "failed, at the time of the retry", live: failed, policy: Policy{Retry: time.Minute}, want: Due},
		{name: "failed, without retries", live: failed, want: Failed},
		{name: "failed with other settings", live: failed, policy: Policy{OtherSettings: true}, want: Outdated},
	} {
		s := Evaluate("j", c.live, c.pods, now, c.policy)
		if s.State != c.want || (s.Delete != nil) != (c.want == Due || c.want == Outdated) {
			t.Errorf("%s: Evaluate = %+v, want state %v, with a Delete only if that is Due or Outdated", c.name, s, c.want)
		}
		if s.Delete != nil && c.live == unfinished && c.policy.Access == Writes && s.Delete.GetResourceVersion() != unfinished.ResourceVersion {
			t.Errorf("%s: the deletion would also hit a Job that has started since", c.name)
		}
	}
}

// The newest pod has no message, as when the deadline has killed it. The error then comes from the pod before.
func TestErrorIsTheLatestMessage(t *testing.T) {
	var pods []corev1.Pod
	for age, message := range []string{"", "cryptsetup hangs on /dev/sdb", "the first"} {
		p := pod(corev1.PodFailed, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: message}})
		p.CreationTimestamp = metav1.NewTime(now.Add(-time.Duration(age) * time.Minute))
		pods = append(pods, p)
	}
	if s := Evaluate("j", job(batchv1.JobFailed, 0), pods, now, Policy{}); s.Error != "cryptsetup hangs on /dev/sdb" {
		t.Errorf("Error = %q, want the message of the second newest pod", s.Error)
	}
}

func TestOutputIsBounded(t *testing.T) {
	ended := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: strings.Repeat("x", 1<<20)}}
	if n := len(Output(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: ended}}}})); n != maxOutput {
		t.Errorf("Output has %d bytes, want %d", n, maxOutput)
	}
}
