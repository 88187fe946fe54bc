// Package jobs builds the Jobs of a replacement and interprets their status. The close Job closes
// the old disk's dm-crypt mappings and checks the new disk, the prepare Job prepares that disk, and the zap Job wipes
// an abandoned OSD's volumes.
//
// It does no I/O. Package plan decides when each Job runs.
package jobs

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	runner "github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Job timeouts and retries.
const (
	// closeResultTTL is how long a close Job's result is valid. A mapping can be opened again, so the destroy has to follow
	// the check closely.
	closeResultTTL = time.Minute
	// closeDeadline limits the close and zap Jobs; ceph-volume can hang on a dead disk.
	closeDeadline = 2 * time.Minute
	// prepareDeadline bounds the preparation of a disk: LUKS formatting of data and
	// database takes a minute on a slow machine.
	prepareDeadline = 30 * time.Minute
	// retryFailed is the delay before a failed close or zap Job is repeated.
	retryFailed = 2 * time.Minute
	// retryInterrupted is the delay before a prepare Job that left no report is repeated.
	retryInterrupted = time.Minute
	// ReportWait is how long to wait for a successful Job's report. The report is written first,
	// so this only covers cache lag.
	ReportWait = 5 * time.Second
	// toleratedSkew is the difference of clocks, plus API latency, that clockSkew ignores.
	toleratedSkew = 5 * time.Second
	// hungAfter is how long past its deletion time a pod counts as hung.
	hungAfter = time.Minute
)

// ChecksDeviceLost reports whether the success of a close Job confirms that the old device is lost.
func ChecksDeviceLost(job *batchv1.Job) bool {
	return job != nil && job.Annotations[names.DeviceLostAnnotation] == "true"
}

// ChecksAttempt reports whether the success of a close Job confirms that the disk of an attempt is usable. attempt may be nil.
func ChecksAttempt(job *batchv1.Job, attempt *plan.Attempt) bool {
	return attempt != nil && job.Annotations[names.CheckedAttemptAnnotation] == strconv.Itoa(attempt.Number)
}

// Found holds the Jobs of one replacement; missing Jobs are nil.
type Found struct {
	Close, Prepare, Zap *batchv1.Job
}

// Of selects one OSD's Jobs from a namespace's Jobs, keyed by name.
func Of(all map[string]*batchv1.Job, id int) Found {
	return Found{Close: all[spec.CloseName(id)], Prepare: all[spec.MakeName(id)], Zap: all[spec.ZapName(id)]}
}

// Status is the state of one Job of a replacement.
type Status struct {
	State plan.JobState
	// Problem is why it failed, and RetryAt when it is repeated; zero means never.
	Problem string
	RetryAt time.Time
	// Obstacle is what keeps a Job that has not finished from starting or ending, or nil.
	Obstacle *cephv1.Problem
	// Age is the time since it finished.
	Age time.Duration

	// stuck is true if the Job's pod cannot start.
	stuck bool
}

// WithOtherSettings returns the status to use if the user has changed the images or pod settings since the Job was created.
// The change may be the fix, so a Job that has failed is repeated at once, and a Job that cannot start is replaced.
func (s Status) WithOtherSettings() Status {
	switch {
	case s.State == plan.Failed:
		s.State = plan.Retry
	case s.State == plan.Running && s.stuck:
		s.State = plan.Stale
	}
	return s
}

// CloseStatus evaluates the close Job of OSD id with the given uuid and Deployment generation. A Job for another
// generation is stale, because the OSD may have been scaled up and have opened its mappings since.
func CloseStatus(id int, job *batchv1.Job, pods []corev1.Pod, uuid string, generation int64, now time.Time) Status {
	outdated := job != nil && (spec.JobUUID(job) != uuid || job.Annotations[names.DeploymentGenerationAnnotation] != strconv.FormatInt(generation, 10))
	status := evaluate(spec.CloseName(id), job, pods, now, runner.Policy{Access: runner.Interruptible, Retry: retryFailed, OtherRequest: outdated})
	if status.State == plan.Succeeded && status.Age > closeResultTTL {
		status.State = plan.Expired
	}
	return status
}

// ZapStatus evaluates the zap Job of OSD id with the given uuid.
func ZapStatus(id int, job *batchv1.Job, pods []corev1.Pod, uuid string, now time.Time) Status {
	return evaluate(spec.ZapName(id), job, pods, now, runner.Policy{Retry: retryFailed, OtherRequest: job != nil && spec.JobUUID(job) != uuid})
}

// PrepareStatus evaluates the prepare Job of OSD id with the given uuid. If final is true, a failed Job is not retried; see
// plan.State.FailureIsFinal.
func PrepareStatus(id int, job *batchv1.Job, pods []corev1.Pod, uuid string, final bool, now time.Time) Status {
	policy := runner.Policy{Retry: retryInterrupted, OtherRequest: job != nil && spec.JobUUID(job) != uuid}
	if final {
		policy.Retry = 0
	}

	// A Job that succeeded a while ago is retried too: if it had produced a usable OSD, that OSD would have been handed over by now.
	status := evaluate(spec.MakeName(id), job, pods, now, policy)
	if status.State == plan.Succeeded && status.Age >= retryInterrupted {
		status.State = plan.Retry
	}
	return status
}

// planStates translates the states of kit's Job runner into those of package plan.
var planStates = map[runner.State]plan.JobState{
	runner.Missing: plan.NoJob, runner.Terminating: plan.Terminating, runner.Running: plan.Running, runner.Succeeded: plan.Succeeded,
	runner.Failed: plan.Failed, runner.Due: plan.Retry, runner.Outdated: plan.Stale,
}

// evaluate returns the status of the Job with a name. job is nil if it does not exist.
func evaluate(name string, job *batchv1.Job, pods []corev1.Pod, now time.Time, policy runner.Policy) Status {
	now = now.Add(clockSkew(job))

	// The guards accept only the Job's own status, so a pod that has ended is not enough.
	policy.AwaitPod = true
	run := runner.Evaluate(name, job, pods, now, policy)

	status := Status{State: planStates[run.State], stuck: run.Stuck}
	obstructed := run.Stuck || run.Sidecar != ""
	if status.State == plan.Running && obstructed {
		status.Obstacle = run.Problem
	}

	if at, _, ended := kube.JobEnd(job); ended {
		status.Age = now.Sub(at)
	}
	if status.State == plan.Failed || status.State == plan.Retry {
		diagnosis := ptr.Deref(run.Problem, cephv1.Problem{})
		status.Problem = plan.Truncate(cmp.Or(run.Error, diagnosis.String(), strings.TrimSpace(run.Failure+" (Job "+name+")")), 400)
		status.RetryAt = run.RetryAt
	}

	return status
}

// clockSkew returns how far Kubernetes' clock is ahead of the operator's. It compares the times that both have
// recorded for the Job's creation. Uncorrected, the skew could make a result expire immediately or too late.
func clockSkew(job *batchv1.Job) time.Duration {
	if job == nil || job.CreationTimestamp.IsZero() {
		return 0
	}

	requestedAt, err := time.Parse(time.RFC3339, job.Annotations[names.RequestedAtAnnotation])
	if err != nil {
		return 0
	}

	if ahead := job.CreationTimestamp.Sub(requestedAt); ahead.Abs() > toleratedSkew {
		return ahead
	}
	return 0
}

// HungPod describes a pod that writes to a host's disks and is stuck terminating, or returns "". Such a pod is
// blocked in the kernel and keeps all of the host's Jobs from finishing or starting.
func HungPod(pods []corev1.Pod, now time.Time, host string) string {
	for i := range pods {
		pod := &pods[i]
		overdue := pod.DeletionTimestamp != nil && now.Sub(pod.DeletionTimestamp.Time) >= hungAfter && !kube.PodEnded(pod)
		if overdue && host != "" && pod.Labels[names.WritesDisksLabel] == host {
			return fmt.Sprintf("the pod %s on node %s should have terminated at %s but is still running",
				pod.Name, pod.Spec.NodeName, pod.DeletionTimestamp.UTC().Format("15:04:05 UTC"))
		}
	}
	return ""
}
