// Package cached defines which objects and fields the operator's cache holds. Tests use the same
// definition, so that they fail if a controller reads anything else from it.
package cached

import (
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Options limits the cache of common kinds to the operator's objects. Pods lack the owned label, so
// they are selected by their cluster label. No namespaces means all.
func Options(namespaces ...string) cache.Options {
	hasClusterLabel, err := labels.Parse(names.ClusterLabel)
	if err != nil {
		panic("selecting pods: " + err.Error()) // the selector is a constant
	}
	return kube.CacheOptions(kube.CacheConfig{
		Namespaces: namespaces,
		OwnedOnly: []client.Object{
			&corev1.Secret{}, &corev1.ConfigMap{}, &corev1.Service{}, &corev1.PersistentVolumeClaim{},
			&appsv1.Deployment{}, &appsv1.DaemonSet{}, &batchv1.Job{}, &batchv1.CronJob{},
			&policyv1.PodDisruptionBudget{}, &discoveryv1.EndpointSlice{}, &networkingv1.NetworkPolicy{},
		},
		Selected: []kube.Selected{{Object: &corev1.Pod{}, Label: hasClusterLabel}},
		Strip:    Strip,
	})
}

// Strip removes the fields that the cache omits: managedFields, a node's long lists, and a pod's volumes
// and most of its containers' fields. obj may be a shallow copy.
func Strip(obj client.Object) {
	obj.SetManagedFields(nil)
	switch o := obj.(type) {
	case *corev1.Node:
		o.Status.Images = nil
		o.Status.VolumesInUse = nil
		o.Status.VolumesAttached = nil
	case *corev1.Pod:
		o.Spec.Volumes = nil
		// Ports matter only on the host network, where package diagnose names them if they are taken.
		o.Spec.InitContainers = stripped(o.Spec.InitContainers, false)
		o.Spec.Containers = stripped(o.Spec.Containers, o.Spec.HostNetwork)
	}
}

// stripped returns containers with only their names, images, resources and, if keepPorts, ports. If there is nothing to
// remove it returns the same slice, so that pods which share that slice go on sharing it.
func stripped(containers []corev1.Container, keepPorts bool) []corev1.Container {
	out := slices.Clone(containers)
	for i, c := range containers {
		out[i] = corev1.Container{Name: c.Name, Image: c.Image, Resources: c.Resources}
		if keepPorts {
			out[i].Ports = c.Ports
		}
	}
	if reflect.DeepEqual(out, containers) {
		return containers
	}
	return out
}
