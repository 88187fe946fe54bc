package kube

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// PodEnded reports whether a pod is in a terminal phase.
func PodEnded(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// BelongsTo reports whether a pod is one of a Deployment's. It goes by the name of the pod's ReplicaSet.
func BelongsTo(p *corev1.Pod, d *appsv1.Deployment) bool {
	return slices.ContainsFunc(p.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.Name == d.Name || owner.Name == d.Name+"-"+p.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
	})
}

// WithEndedPods is the option of a list that includes the pods that have ended. It is for callers that read
// a pod's result, such as that of a Job, or that delete such pods.
type WithEndedPods struct{}

// ApplyToList implements client.ListOption. The option changes nothing in the request.
func (WithEndedPods) ApplyToList(*client.ListOptions) {}

// FilterPods removes two kinds of pods from a list that was read with opts, and leaves other lists alone:
//
//   - Pods that have ended, unless opts has WithEndedPods. After an eviction or a graceful node shutdown, Kubernetes
//     keeps the old pod beside its successor, usually for good. That pod runs nothing and says nothing about its daemon.
//   - Mirror pods. Every kubelet may create such a pod in any namespace, with any labels and status, so it must
//     never be taken for a daemon or the operator.
func FilterPods(list client.ObjectList, opts ...client.ListOption) {
	if pods, ok := list.(*corev1.PodList); ok {
		pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return isFiltered(&p, opts) })
	}
}

// isFiltered reports whether FilterPods removes a pod.
func isFiltered(p *corev1.Pod, opts []client.ListOption) bool {
	// Kubernetes requires this annotation of a kubelet's pods, and does not let it change.
	if _, isMirror := p.Annotations[corev1.MirrorPodAnnotationKey]; isMirror {
		return true
	}

	return PodEnded(p) && !slices.ContainsFunc(opts, func(o client.ListOption) bool {
		_, withEnded := o.(WithEndedPods)
		return withEnded
	})
}
