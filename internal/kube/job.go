package kube

import (
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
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
