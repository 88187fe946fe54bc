package controller

import (
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// SlimPod drops the template fields of a cached pod; controllers read only its placement and status.
func SlimPod(obj client.Object) {
	p, ok := obj.(*corev1.Pod)
	if !ok {
		return
	}
	p.Spec.Volumes = nil
	for _, list := range [][]corev1.Container{p.Spec.InitContainers, p.Spec.Containers} {
		for i := range list {
			list[i] = corev1.Container{Name: list[i].Name, Image: list[i].Image, Resources: list[i].Resources}
		}
	}
}
