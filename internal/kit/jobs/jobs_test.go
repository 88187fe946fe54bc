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

func job(end batchv1.JobConditionType, ago time.Duration) *batchv1.Job {
	j := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: "j", UID: "uid", ResourceVersion: "7"}}
	if end != "" {
		j.Status.Conditions = []batchv1.JobCondition{{Type: end, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-ago))}}
	}
	return j
}

func pod(phase corev1.PodPhase, state corev1.ContainerState) corev1.Pod {
	return corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "p", OwnerReferences: []metav1.OwnerReference{{Kind: "Job", Name: "j", UID: "uid"}}},
		Status:     corev1.PodStatus{Phase: phase, ContainerStatuses: []corev1.ContainerStatus{{State: state}}},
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
	running, starting := pod(corev1.PodRunning, corev1.ContainerState{}), pod(corev1.PodPending, corev1.ContainerState{})
	stuck := pod(corev1.PodPending, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}})
	unfinished, uncached := job("", 0), job("", 0)
	uncached.Status.Active = 1
	succeeded, failed := job(batchv1.JobComplete, time.Minute), job(batchv1.JobFailed, time.Minute)
	unfinished.Spec.Template.Spec.Containers = []corev1.Container{{Name: "own"}}
	withSidecar := func(end *corev1.ContainerStateTerminated) corev1.Pod {
		p := pod(corev1.PodRunning, corev1.ContainerState{})
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "proxy"}, {Name: "own", State: corev1.ContainerState{Terminated: end}}}
		return p
	}
	done := withSidecar(&corev1.ContainerStateTerminated{})
	crashed := withSidecar(&corev1.ContainerStateTerminated{ExitCode: 1})
	restarting := crashed
	restarting.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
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
		{"writing beside a sidecar", unfinished, pods{withSidecar(nil)}, Policy{}, Running},
		{"only a sidecar is left", unfinished, pods{done}, Policy{}, Succeeded},
		{"only a sidecar is left, but the pod must end", unfinished, pods{done}, Policy{AwaitPod: true}, Running},
		{"a sidecar is left, and another pod writes", unfinished, pods{done, running}, Policy{}, Running},
		{"failed beside a sidecar", unfinished, pods{crashed}, Policy{Retry: time.Minute}, Due},
		{"restarting beside a sidecar", unfinished, pods{restarting}, Policy{Retry: time.Minute}, Running},
		{"suspended", suspended(new(int64(61))), nil, Policy{}, Running},
		{"suspended past its deadline", suspended(new(int64(60))), nil, Policy{}, Outdated},
		{"suspended, and still writing", suspended(new(int64(60))), pods{running}, Policy{}, Running},
		{"suspended without a deadline", suspended(nil), nil, Policy{}, Running},
		{"none", nil, nil, Policy{}, Missing},
		{"a pod has outlived it", nil, pods{running}, Policy{}, Terminating},
		{"a pod that only reads has outlived it", nil, pods{running}, Policy{Access: ReadOnly}, Missing},
		{"writing for another request", unfinished, pods{running}, Policy{OtherRequest: true, OtherSettings: true}, Running},
		{"about to write for another request", unfinished, pods{starting}, Policy{OtherRequest: true}, Running},
		{"its pod is not in the cache yet", uncached, nil, Policy{OtherRequest: true}, Running},
		{"one pod is stuck, and one writes", unfinished, pods{stuck, running}, Policy{OtherRequest: true}, Running},
		{"stuck", unfinished, pods{stuck}, Policy{}, Running},
		{"stuck for another request", unfinished, pods{stuck}, Policy{OtherRequest: true}, Outdated},
		{"its pod has lost its sandbox", unfinished, pods{afterPowerCut()}, Policy{}, Outdated},
		{"one pod has lost its sandbox, and one writes", unfinished, pods{afterPowerCut(), running}, Policy{}, Running},
		{"between two containers", unfinished, pods{afterPowerCut(func(p *corev1.Pod) { p.Status.Conditions[0].Status = "True" })}, Policy{}, Running},
		{"no sandbox yet", unfinished, pods{afterPowerCut(func(p *corev1.Pod) { p.Status.InitContainerStatuses[0].State.Terminated = nil })}, Policy{}, Running},
		{"gets another sandbox", unfinished, pods{afterPowerCut(func(p *corev1.Pod) { p.Spec.RestartPolicy = "OnFailure" })}, Policy{}, Running},
		{"gets another pod", unfinished, pods{afterPowerCut(func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed })}, Policy{}, Running},
		{"denied, with other settings", unfinished, nil, Policy{OtherSettings: true}, Outdated},
		{"interruptible, for another request", unfinished, pods{running}, Policy{Access: Interruptible, OtherRequest: true}, Outdated},
		{"interruptible, with other settings", unfinished, pods{running}, Policy{Access: Interruptible, OtherSettings: true}, Running},
		{"succeeded with other settings", succeeded, nil, Policy{OtherSettings: true, Retry: time.Second}, Succeeded},
		{"succeeded for another request", succeeded, nil, Policy{OtherRequest: true}, Outdated},
		{"succeeded without a result", succeeded, nil, Policy{NoResult: true, Retry: time.Hour}, Failed},
		{"failed", failed, nil, Policy{Retry: time.Minute + 1}, Failed},
		{"failed long ago", failed, nil, Policy{Retry: time.Minute}, Due},
		{"failed for good", failed, nil, Policy{}, Failed},
		{"failed with other settings", failed, nil, Policy{OtherSettings: true}, Outdated},
	} {
		s := Evaluate("j", c.live, c.pods, now, c.policy)
		if s.State != c.want || (s.Delete != nil) != (c.want == Due || c.want == Outdated) {
			t.Errorf("%s: %+v, want state %v", c.name, s, c.want)
		}
		if s.Delete != nil && c.live == unfinished && c.policy.Access == Writes && s.Delete.GetResourceVersion() != "7" {
			t.Errorf("%s: the deletion would also hit a Job that has started since", c.name)
		}
	}
}

// The deadline may have killed the last pod.
func TestErrorIsTheLatestMessage(t *testing.T) {
	var pods []corev1.Pod
	for age, message := range []string{"", "cryptsetup hangs on /dev/sdb", "the first"} {
		p := pod(corev1.PodFailed, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: message}})
		p.CreationTimestamp = metav1.NewTime(now.Add(-time.Duration(age) * time.Minute))
		pods = append(pods, p)
	}
	if s := Evaluate("j", job(batchv1.JobFailed, 0), pods, now, Policy{}); s.Error != "cryptsetup hangs on /dev/sdb" {
		t.Errorf("%q", s.Error)
	}
}

func TestOutputIsBounded(t *testing.T) {
	ended := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: strings.Repeat("x", 1<<20)}}
	if n := len(Output(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: ended}}}})); n != maxOutput {
		t.Errorf("%d bytes", n)
	}
}
