// Package jobs builds the Jobs of a replacement and interprets their status. The close Job closes
// the old disk's dm-crypt mappings, the prepare Job prepares the new disk, and the zap Job wipes
// an abandoned OSD's volumes.
//
// It does no I/O. Package plan decides when each Job runs.
package jobs

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/diagnose"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Job timeouts and backoff.
const (
	// closeFresh is how long a close Job's result is valid. Invariant D2 allows at most 60 s
	// before a destroy.
	closeFresh = time.Minute
	// closeDeadline limits the close Job; ceph-volume can hang on a dead disk.
	closeDeadline = 2 * time.Minute
	// makeDeadline bounds the preparation of a disk: LUKS formatting of data and
	// database takes a minute on a slow machine.
	makeDeadline = 30 * time.Minute
	// Retry is the delay before a failed close or zap Job is repeated.
	Retry = 2 * time.Minute
	// RetryInterrupted is the delay before a prepare Job that left no report is repeated.
	RetryInterrupted = time.Minute
	// ReportWait is how long to wait for a successful Job's report. The report is written first,
	// so this only covers cache lag.
	ReportWait = 5 * time.Second
	// slack is the tolerated clock skew plus API latency.
	slack = 5 * time.Second
	// hungAfter is how long past its deletion time a pod counts as hung.
	hungAfter = time.Minute
)

// generationAnnotation on a close Job is the Deployment's generation. A later change of replicas
// may have reopened the mappings.
const generationAnnotation = "castellan.ceph.io/deployment-generation"

// askedAnnotation is a Job's creation time by the operator's clock.
const askedAnnotation = "castellan.ceph.io/asked-at"

// lostAnnotation identifies a close Job that succeeds only if the metadata device is lost.
const lostAnnotation = "castellan.ceph.io/device-lost"

// ChecksDeviceLost reports whether the success of close Job j confirms that the metadata device is
// lost.
func ChecksDeviceLost(j *batchv1.Job) bool {
	return j != nil && j.Annotations[lostAnnotation] == "true"
}

// Found holds the Jobs of one replacement; missing Jobs are nil.
type Found struct {
	Close, Prepare, Zap *batchv1.Job
	// Busy is true while the node's regular prepare Job, which writes the same report, is running.
	Busy bool
}

// Of selects one OSD's Jobs from a namespace's Jobs, keyed by name. node is the OSD's node, or ""
// if unknown.
func Of(all map[string]*batchv1.Job, id int, node string) Found {
	f := Found{Close: all[spec.CloseName(id)], Prepare: all[spec.MakeName(id)], Zap: all[spec.ZapName(id)]}
	if job := all[spec.JobName(node)]; job != nil && node != "" {
		_, _, ended := kube.JobEnd(job)
		f.Busy = !ended
	}
	return f
}

// End returns when a Job finished by the operator's clock and whether it succeeded; ended is false
// while it runs. Clock skew against Kubernetes could make a result expire immediately or too late,
// so it is corrected using the Job's creation time on both clocks.
func End(j *batchv1.Job) (at time.Time, ok, ended bool) {
	at, ok, ended = kube.JobEnd(j)
	if !ended {
		return at, ok, ended
	}
	asked, err := time.Parse(time.RFC3339, j.Annotations[askedAnnotation])
	if ahead := j.CreationTimestamp.Sub(asked); err == nil && !j.CreationTimestamp.IsZero() && ahead.Abs() > slack {
		at = at.Add(-ahead)
	}
	return at, ok, ended
}

// CloseState returns the state of a close Job for the given OSD uuid and Deployment generation.
// tries is the number of failures so far; why is the failure message.
func CloseState(j *batchv1.Job, uuid string, generation int64, now time.Time) (state plan.JobState, why string) {
	if j == nil {
		return plan.NoJob, ""
	}
	if j.DeletionTimestamp != nil {
		return plan.Terminating, ""
	}
	at, ok, ended := End(j)
	switch {
	case spec.JobUUID(j) != uuid || j.Annotations[generationAnnotation] != strconv.FormatInt(generation, 10):
		return plan.Stale, ""
	case !ended:
		return plan.Running, ""
	case ok && now.Sub(at) <= closeFresh:
		return plan.Succeeded, ""
	case ok:
		return plan.Expired, ""
	case now.Sub(at) < Retry:
		return plan.Failed, jobMessage(j)
	}
	return plan.Retry, jobMessage(j)
}

// RetryAt returns when a finished Job is repeated.
func RetryAt(j *batchv1.Job, after time.Duration) time.Time {
	at, _, _ := End(j)
	return at.Add(after)
}

// State returns the state of a prepare or zap Job for the given OSD uuid. tries is the number of
// attempts so far; why is the failure message.
func State(j *batchv1.Job, uuid string, retry time.Duration, now time.Time) (state plan.JobState, why string) {
	if j == nil {
		return plan.NoJob, ""
	}
	if j.DeletionTimestamp != nil {
		return plan.Terminating, ""
	}
	at, ok, ended := End(j)
	due := now.Sub(at) >= retry
	switch {
	case spec.JobUUID(j) != uuid:
		return plan.Stale, ""
	case !ended:
		return plan.Running, ""
	case ok && !due:
		return plan.Succeeded, ""
	case !ok && !due:
		return plan.Failed, jobMessage(j)
	}
	return plan.Retry, jobMessage(j)
}

func jobMessage(j *batchv1.Job) string {
	for _, c := range j.Status.Conditions {
		if c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue {
			return strings.TrimSpace(c.Reason + " " + c.Message + " (Job " + j.Name + ")")
		}
	}
	return ""
}

// Lingers reports whether pods of a deleted Job, with the given app label and OSD uuid, are still
// running. They must stop using the disk before the next step.
func Lingers(pods []corev1.Pod, app, uuid string) bool {
	return slices.ContainsFunc(pods, func(p corev1.Pod) bool {
		return p.Labels["app"] == app && p.Labels[spec.UUIDLabel] == uuid && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed
	})
}

// Hung describes a Job pod of the OSD that is stuck terminating, with a remedy. Such a pod is
// blocked in the kernel and keeps its Job from finishing.
func Hung(pods []corev1.Pod, now time.Time, uuid string) (what, hint string) {
	for _, p := range pods {
		if p.Labels[spec.UUIDLabel] != uuid || !slices.Contains([]string{spec.CloseApp, spec.MakeApp, spec.ZapApp}, p.Labels["app"]) {
			continue
		}
		if p.DeletionTimestamp == nil || now.Sub(p.DeletionTimestamp.Time) < hungAfter || p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			continue
		}
		return fmt.Sprintf("the pod %s on node %s should have terminated at %s but is still running", p.Name, p.Spec.NodeName, p.DeletionTimestamp.UTC().Format("15:04:05 UTC")),
			"one of its processes is blocked in the kernel on an unresponsive disk: dmesg on that node names it; pull that disk, or restart the node"
	}
	return "", ""
}

// TerminationMessage returns the latest non-empty termination message of a Job's pods. The last
// pod may have been killed by the deadline without one.
func TerminationMessage(pods []corev1.Pod, j *batchv1.Job) string {
	if j == nil {
		return ""
	}
	var at metav1.Time
	message := ""
	for i := range pods {
		p := &pods[i]
		if !slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == j.UID }) || p.CreationTimestamp.Before(&at) {
			continue
		}
		for _, s := range p.Status.ContainerStatuses {
			if t := s.State.Terminated; t != nil && t.Reason == "OOMKilled" {
				at, message = p.CreationTimestamp, diagnose.Pod(p)
			} else if t != nil && t.ExitCode != 0 && t.Message != "" {
				at, message = p.CreationTimestamp, plan.Truncate(strings.TrimSpace(t.Message), 400)
			}
		}
	}
	return message
}
