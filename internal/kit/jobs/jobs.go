// Package jobs decides what happens next to a Job: it is created, awaited, read, or deleted so that it
// can run again. Jobs are immutable, so every retry and every change is a deletion and a creation.
//
// It does no I/O. kit ensures that only one Job writes to a node's disks; see podspec.WritesDisks.
package jobs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// State is the state of a Job with respect to what its controller wants.
type State int

// The states.
const (
	Missing     State = iota // it can be created
	Terminating              // it is being deleted, or a pod has outlived it
	Running                  // it has not finished
	Succeeded                // its result can be used
	Failed                   // it is kept until Status.RetryAt
	Due                      // it has failed and is to be deleted for a retry
	Outdated                 // it is to be deleted because the request or the pod settings have changed, or its pod will never start
)

// Access is what a Job does to disks, which decides when it may be deleted.
type Access int

// The kinds of access.
const (
	// Writes lets an outdated Job finish, unless it has no pod that could be writing.
	Writes Access = iota
	// Interruptible deletes an outdated Job at once. The next one waits for its pods to end.
	Interruptible
	// ReadOnly deletes an outdated Job at once, and ignores its pods afterwards.
	ReadOnly
)

// Policy holds what only a Job's controller knows. A request is the work that the Job was created to do, such as preparing
// certain disks, as opposed to the settings of its pod.
type Policy struct {
	Access Access
	// Retry is how long a failed Job is kept; 0 keeps it until it is outdated or the user deletes it.
	Retry time.Duration
	// OtherRequest is true if the Job was created for a request other than the current one.
	OtherRequest bool
	// OtherSettings is true if the images or the user's pod settings have changed since. That only matters to a Job
	// that has failed or cannot run.
	OtherSettings bool
	// NoResult makes a successful Job count as failed, because its result is lost or unusable.
	NoResult bool
	// AwaitPod keeps a Job Running until its pod has ended, even if only a Status.Sidecar still runs.
	AwaitPod bool
}

// Status is what is known of a Job.
type Status struct {
	State State
	// Output is the termination message of a container that succeeded. Error is that of the latest
	// one that failed, or a diagnosis if it ran out of memory.
	Output, Error string
	// Problem explains why the latest pod does not run or has failed, or is nil. Stuck is true if it has not started.
	Problem *cephv1.Problem
	Stuck   bool
	// Failure is the reason that Kubernetes gives for a failed Job.
	Failure string
	// Sidecar names an injected container that keeps the pod running after the Job's own have ended.
	Sidecar string
	// EndedAt is when the Job's work ended, or zero.
	EndedAt time.Time
	// RetryAt is when a Failed Job becomes Due, or zero for never.
	RetryAt time.Time
	// Delete is the object to delete in the states Due and Outdated, with its preconditions.
	Delete kit.Object
}

// Evaluate returns the status of the Job with the given name. live is that Job or nil, and pods may include
// unrelated ones.
func Evaluate(name string, live *batchv1.Job, pods []corev1.Pod, now time.Time, policy Policy) Status {
	if live == nil {
		if policy.Access != ReadOnly && hasLeftoverPod(name, pods) {
			return Status{State: Terminating}
		}
		return Status{State: Missing}
	}
	if live.DeletionTimestamp != nil {
		return Status{State: Terminating}
	}

	status, hasActivePod, lostSandbox := summarize(live, pods)
	endedAt, succeeded, ended := kube.JobEnd(live)

	// An injected sidecar, such as a service mesh's proxy, keeps Kubernetes from ending the Job. The result of the Job's own
	// container then counts as the Job's.
	ownResult := resultBesideSidecar(live, pods)
	if !ended && ownResult.sidecar != "" {
		status.Sidecar = ownResult.sidecar
		status.Problem = cmp.Or(status.Problem, &cephv1.Problem{
			Message: "container " + status.Sidecar + " keeps Job " + name + " from ending",
			Remedy:  advice.Do("exclude the pod from sidecar injection"),
		})
		if !policy.AwaitPod {
			endedAt = ownResult.endedAt
			succeeded = ownResult.succeeded
			ended = true
		}
	}

	status.EndedAt = endedAt
	suspended := !ended && !hasActivePod && ptr.Deref(live.Spec.Suspend, false)
	if suspended {
		status.Problem = &cephv1.Problem{
			Message: "Job " + name + " is suspended",
			Remedy:  advice.Do("set its spec.suspend to false, and exclude it from any queueing system"),
		}
		status.Stuck = true
	}
	if ended && policy.Retry > 0 {
		status.RetryAt = endedAt.Add(policy.Retry)
	}

	// The Job's own counters are checked too, because a new pod may not be in the cache yet.
	podsDeniedOrFailed := !hasActivePod && live.Status.Active+live.Status.Succeeded == 0
	notWorking := status.Stuck || podsDeniedOrFailed
	mayInterrupt := policy.Access != Writes
	settingsMayFixProblem := policy.OtherSettings && status.Problem != nil

	// The order matters. The first five cases are for a Job that has ended, and the others for one that has not.
	switch {
	case ended && policy.OtherRequest:
		// Even a good result is of no use for another request.
		status.State = Outdated
	case succeeded && !policy.NoResult:
		// A good result stays valid after a change of the settings.
		status.State = Succeeded
	case ended && policy.OtherSettings:
		// The Job has failed, and the new settings may fix that, so the retry does not wait.
		status.State = Outdated
	case ended && policy.Retry > 0 && !now.Before(status.RetryAt):
		status.State = Due
	case ended:
		status.State = Failed
	case suspended && pastDeadline(live, now):
		// Nothing else would ever end this Job.
		status.State = Outdated
	case notWorking && (policy.OtherRequest || policy.OtherSettings || lostSandbox):
		// No pod is at work, so even a Job that writes to disks can be replaced. A pod that has lost its sandbox stays pending forever.
		status.State = Outdated
	case mayInterrupt && (policy.OtherRequest || settingsMayFixProblem):
		// A pod may be at work, but Policy.Access allows stopping it.
		status.State = Outdated
	default:
		status.State = Running
	}

	if status.State == Due || status.State == Outdated {
		status.Delete = Ref(live)
		unfinished := !ended || status.Sidecar != ""
		if unfinished && policy.Access == Writes {
			// A pod may have started since the Job was read. That changes the Job's status, and so fails this precondition.
			status.Delete.SetResourceVersion(live.ResourceVersion)
		}
	}
	return status
}

// pastDeadline reports whether a Job is older than its activeDeadlineSeconds. Kubernetes does not apply that deadline to a
// suspended Job.
func pastDeadline(j *batchv1.Job, now time.Time) bool {
	seconds := j.Spec.ActiveDeadlineSeconds
	return seconds != nil && now.Sub(j.CreationTimestamp.Time) >= time.Duration(*seconds)*time.Second
}

// containerResult is how a Job's own container has ended, in a pod that a sidecar keeps running.
type containerResult struct {
	sidecar   string
	endedAt   time.Time
	succeeded bool
}

// resultBesideSidecar returns the result of the Job's own container. It returns the zero value unless the Job has exactly
// one active pod, in which that container has ended for good.
func resultBesideSidecar(job *batchv1.Job, pods []corev1.Pod) containerResult {
	var active []*corev1.Pod
	for i := range pods {
		if p := &pods[i]; belongsTo(p, job) && !kube.PodEnded(p) {
			active = append(active, p)
		}
	}
	if len(active) != 1 {
		return containerResult{}
	}

	var end *corev1.ContainerStateTerminated
	var sidecar string
	for _, container := range active[0].Status.ContainerStatuses {
		if container.Name == ownContainer(job) {
			end = container.State.Terminated
		} else if container.State.Terminated == nil {
			sidecar = container.Name
		}
	}

	if end == nil {
		return containerResult{}
	}
	if end.ExitCode != 0 && active[0].Spec.RestartPolicy == corev1.RestartPolicyOnFailure {
		return containerResult{} // the kubelet starts it again
	}
	return containerResult{sidecar: sidecar, endedAt: end.FinishedAt.Time, succeeded: end.ExitCode == 0}
}

// ownContainer names the one container that the operator gives a Job, or returns "" if it cannot tell.
func ownContainer(j *batchv1.Job) string {
	containers := j.Spec.Template.Spec.Containers
	for _, c := range containers {
		if len(containers) == 1 || slices.Contains(c.Command, podspec.Bin) {
			return c.Name
		}
	}
	return ""
}

func belongsTo(p *corev1.Pod, j *batchv1.Job) bool {
	return slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == j.UID })
}

// Plan returns the creation of want or the deletion of the live Job, whichever is next, and schedules
// the retry of a failed one.
func (s Status) Plan(want *batchv1.Job, now time.Time) (p kit.Plan) {
	switch {
	case s.State == Missing:
		p.Create = []kit.Object{want}
	case s.Delete != nil:
		p.Delete = []kit.Object{s.Delete}
	case s.State == Failed && !s.RetryAt.IsZero():
		p.Next = s.RetryAt.Sub(now)
	}
	return p
}

// Ref returns an object for Plan.Delete that matches the Job by name and UID. It has no resourceVersion, so the Job is
// deleted whatever it is doing.
func Ref(j *batchv1.Job) *batchv1.Job {
	return &batchv1.Job{Namespace: j.Namespace, Name: j.Name, UID: j.UID}
}

// Output returns the termination message of a pod's last container that succeeded with one, or "".
func Output(p *corev1.Pod) (message string) {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if t := c.State.Terminated; t != nil && t.ExitCode == 0 && t.Message != "" {
			message = t.Message[:min(len(t.Message), maxOutput)]
		}
	}
	return message
}

// summarize collects what a Job and its pods report. active is true if a pod has not ended. lostSandbox is true if a pod
// will stay pending forever; see diagnose.LostSandbox.
func summarize(job *batchv1.Job, pods []corev1.Pod) (status Status, active, lostSandbox bool) {
	var errorAt time.Time
	running := false
	for i := range pods {
		pod := &pods[i]
		if !belongsTo(pod, job) {
			continue
		}

		pending := pod.Status.Phase == "" || pod.Status.Phase == corev1.PodPending
		active = active || !kube.PodEnded(pod)
		running = running || (!pending && !kube.PodEnded(pod))
		status.Stuck = status.Stuck || (pending && diagnose.Pod(pod) != nil)
		lostSandbox = lostSandbox || diagnose.LostSandbox(pod)
		status.Output = cmp.Or(Output(pod), status.Output)

		// The error is from the newest pod that has one. The very last pod may have been killed by the deadline without a
		// message.
		if message := errorOf(pod); message != "" && !pod.CreationTimestamp.Time.Before(errorAt) {
			status.Error = message
			errorAt = pod.CreationTimestamp.Time
		}
	}

	status.Problem = diagnose.Job(job, pods).AsProblem()
	status.Stuck = status.Stuck && !running
	for _, c := range job.Status.Conditions {
		if c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue {
			status.Failure = strings.TrimSpace(c.Reason + " " + c.Message)
		}
	}
	return status, active, lostSandbox
}

// errorOf returns the termination message of a pod's first failed container. It returns a diagnosis instead if
// that container ran out of memory, or will be restarted and left no message.
func errorOf(p *corev1.Pod) string {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		end := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		if end == nil || end.ExitCode == 0 {
			continue
		}
		restartsWithoutMessage := end.Message == "" && p.Spec.RestartPolicy == corev1.RestartPolicyOnFailure
		if restartsWithoutMessage || end.Reason == "OOMKilled" {
			return ptr.Deref(diagnose.Pod(p), cephv1.Problem{}).String()
		}
		return strings.TrimSpace(end.Message)
	}
	return ""
}

// hasLeftoverPod reports whether a deleted Job of that name has a pod that has not ended.
func hasLeftoverPod(name string, pods []corev1.Pod) bool {
	for i := range pods {
		p := &pods[i]
		owned := slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.Kind == "Job" && r.Name == name })
		if (owned || p.Labels[batchv1.JobNameLabel] == name) && !kube.PodEnded(p) {
			return true
		}
	}
	return false
}

// maxOutput is the kubelet's limit for a termination message. The API server does not enforce it.
const maxOutput = 4096
