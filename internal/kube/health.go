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

// NodeUnreachable reports whether a node's kubelet has stopped reporting. Its pods may still run.
func NodeUnreachable(node *corev1.Node) bool {
	status, _ := NodeReadiness(node)
	return status == corev1.ConditionUnknown
}

// Unschedulable returns the scheduler's reason for not scheduling a pod, or "" if the pod is
// scheduled or not yet considered.
func Unschedulable(p *corev1.Pod) string {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Reason == corev1.PodReasonUnschedulable {
			return c.Message
		}
	}
	return ""
}

// RolledOut reports whether all pods of a Deployment are ready and use its latest template.
// ReadyReplicas alone counts old pods until the Deployment controller observes a change.
func RolledOut(d *appsv1.Deployment) bool {
	s := d.Status
	return s.ObservedGeneration >= d.Generation && s.UpdatedReplicas == s.Replicas && s.ReadyReplicas >= max(ptr.Deref(d.Spec.Replicas, 1), 1)
}
