package daemons

import (
	"encoding/json"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
)

// startTime is how long a new pod may take to serve, as after a drain or the start of a stopped cluster.
const startTime = 2 * time.Minute

// PollDown is the requeue delay while a service is down. No event marks the end of the time that a pod has to start.
const PollDown = 15 * time.Second

// Service is the daemons on which applications depend for one thing: the gateways of a store, the MDSs of a filesystem, or
// a single NFS server or NVMe-oF gateway.
type Service struct {
	// Owner is the resource that defines the daemons.
	Owner       kit.Object
	Deployments []*appsv1.Deployment
	Pods        []corev1.Pod
}

// Outage returns the wait for a service that serves nobody, with the diagnosis of a pod as its cause. It returns nil if that is
// no outage, because the service has never served, or is starting and nothing is known to be wrong.
func (s Service) Outage(now time.Time, reason, message string) *kit.Wait {
	if !s.hasServed() {
		return nil
	}

	wait := &kit.Wait{Reason: reason, Severity: cephv1.Outage, Message: message, For: PollDown}
	for _, deployment := range s.Deployments {
		if cause := diagnose.Deployment(deployment, s.Pods); cause != nil {
			wait.Problem = wait.Because(cause)
			return wait
		}
	}

	if s.isStarting(now) {
		return nil
	}
	return wait
}

// hasServed reports whether one of the daemons was there when the owner was last ready, and is still meant to run.
func (s Service) hasServed() bool {
	var owner struct {
		Status struct {
			// ObservedGeneration is the last generation that has been ready.
			ObservedGeneration int64
			Conditions         []metav1.Condition
		}
	}
	data, _ := json.Marshal(s.Owner) // an API object always has an encoding
	if json.Unmarshal(data, &owner) != nil || owner.Status.ObservedGeneration == 0 {
		return false
	}

	// An edit may have added the daemon. Then the owner has ceased to be ready no later than the Deployment was created.
	isEdited := owner.Status.ObservedGeneration != s.Owner.GetGeneration()
	ready := ptr.Deref(meta.FindStatusCondition(owner.Status.Conditions, names.ConditionReady), metav1.Condition{})
	return slices.ContainsFunc(s.Deployments, func(d *appsv1.Deployment) bool {
		isNew := isEdited && !d.CreationTimestamp.Before(&ready.LastTransitionTime)
		return !isNew && ptr.Deref(d.Spec.Replicas, 1) > 0
	})
}

// isStarting reports whether a rollout has restarted a daemon within its deadline, or a pod is new.
func (s Service) isStarting(now time.Time) bool {
	isRestarting := func(d *appsv1.Deployment) bool {
		stoppedAt, _ := time.Parse(time.RFC3339, d.Annotations[names.RolloutStoppedAnnotation]) // the zero time is long ago
		return now.Sub(stoppedAt).Abs() < rollout.StuckAfter
	}
	isNew := func(pod corev1.Pod) bool { return now.Sub(pod.CreationTimestamp.Time).Abs() < startTime }
	return slices.ContainsFunc(s.Deployments, isRestarting) || slices.ContainsFunc(s.Pods, isNew)
}
