package kube

import (
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/names"
)

// JobUnfinished reports whether a Job exists and has not finished.
func JobUnfinished(j *batchv1.Job) bool {
	_, _, ended := JobEnd(j)
	return j != nil && !ended
}

// JobEnd returns when a Job finished, whether it succeeded, and whether it has finished at all. A
// failed pod does not count, because the Job may retry. A nil Job has not finished.
func JobEnd(j *batchv1.Job) (at time.Time, succeeded, ended bool) {
	if j == nil {
		return time.Time{}, false, false
	}
	for _, c := range j.Status.Conditions {
		if c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) {
			return c.LastTransitionTime.Time, c.Type == batchv1.JobComplete, true
		}
	}
	return time.Time{}, false, false
}

// DiskWriters returns what may be writing to the disks of each node, such as "Job x" or "pod y", by the node's hostname
// label. A writer is an unfinished Job with names.WritesDisksLabel, or a pod that has outlived such a Job.
// If a node has several, the last in alphabetical order is named, so that a message stays the same.
func DiskWriters(jobs []batchv1.Job, pods []corev1.Pod) map[string]string {
	writers := map[string]string{}
	jobExists := map[types.UID]bool{}
	for i := range jobs {
		job := &jobs[i]
		jobExists[job.UID] = true
		host := job.Labels[names.WritesDisksLabel]
		_, _, ended := JobEnd(job)
		if host != "" && !ended {
			writers[host] = max(writers[host], "Job "+job.Name)
		}
	}

	for i := range pods {
		pod := &pods[i]
		host := pod.Labels[names.WritesDisksLabel]
		if host == "" || PodEnded(pod) {
			continue
		}

		hasJob := slices.ContainsFunc(pod.OwnerReferences, func(r metav1.OwnerReference) bool { return jobExists[r.UID] })
		if !hasJob || pod.DeletionTimestamp != nil {
			writers[host] = max(writers[host], "pod "+pod.Name)
		}
	}
	return writers
}
