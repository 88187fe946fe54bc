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

// JobEnd returns when a Job finished, whether it succeeded, and whether it has finished at all. A
// failed pod does not count, because the Job may retry. A nil Job has not finished.
func JobEnd(j *batchv1.Job) (at time.Time, ok, ended bool) {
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

// DiskWriters names, by hostname label, the Job that may be writing to a node's disks, or the pod that
// has outlived such a Job. Of several on one node it names the last in alphabetical order, for a stable message.
func DiskWriters(jobs []batchv1.Job, pods []corev1.Pod) map[string]string {
	writers := map[string]string{}
	exists := map[types.UID]bool{}
	for i := range jobs {
		job := &jobs[i]
		exists[job.UID] = true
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
		owned := slices.ContainsFunc(pod.OwnerReferences, func(r metav1.OwnerReference) bool { return exists[r.UID] })
		if !owned || pod.DeletionTimestamp != nil {
			writers[host] = max(writers[host], "pod "+pod.Name)
		}
	}
	return writers
}
