package kube

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// NodeReadiness returns the status of a node's Ready condition, and when it last changed. Both are zero if the node is nil or
// lacks the condition.
func NodeReadiness(node *corev1.Node) (status corev1.ConditionStatus, since time.Time) {
	if node == nil {
		return "", time.Time{}
	}
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c.Status, c.LastTransitionTime.Time
		}
	}
	return "", time.Time{}
}

// NodeReady reports whether a node is ready. A nil node is not.
func NodeReady(node *corev1.Node) bool {
	status, _ := NodeReadiness(node)
	return status == corev1.ConditionTrue
}

// NodeUnreachable reports whether a node's kubelet has stopped reporting. Its pods may still run. A nil node is not unreachable.
func NodeUnreachable(node *corev1.Node) bool {
	status, _ := NodeReadiness(node)
	return status == corev1.ConditionUnknown
}

// PodCondition returns a pod's condition of a type. Its status is "" if the pod has none.
func PodCondition(pod *corev1.Pod, conditionType corev1.PodConditionType) corev1.PodCondition {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == conditionType {
			return condition
		}
	}
	return corev1.PodCondition{}
}

// IsUnschedulable reports whether the scheduler has found no node for a pod.
func IsUnschedulable(pod *corev1.Pod) bool {
	scheduled := PodCondition(pod, corev1.PodScheduled)
	return scheduled.Status == corev1.ConditionFalse && scheduled.Reason == corev1.PodReasonUnschedulable
}

// Unschedulable returns the scheduler's reason for not scheduling a pod, or "" if the pod is
// scheduled or not yet considered.
func Unschedulable(pod *corev1.Pod) string {
	if !IsUnschedulable(pod) {
		return ""
	}
	return PodCondition(pod, corev1.PodScheduled).Message
}

// RolledOut reports whether all pods of a Deployment are ready and use its latest template.
// ReadyReplicas alone counts old pods until the Deployment controller observes a change.
func RolledOut(d *appsv1.Deployment) bool {
	s := d.Status
	return s.ObservedGeneration >= d.Generation && s.UpdatedReplicas == s.Replicas && s.ReadyReplicas >= max(ptr.Deref(d.Spec.Replicas, 1), 1)
}
