package spec

import (
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file builds the objects that find and store an image's facts: the UID and GID of its ceph user, and whether it has ceph-exporter.

// FactsApp is the name and app label of the Job that inspects an image and of the ConfigMap that
// stores the result.
const FactsApp = "rook-ceph-image-facts"

// FactsContainer is the container whose termination message holds the result.
const FactsContainer = "facts"

// FactsJob builds the Job that inspects image. The result is the pod's termination message, so the
// pod needs no RBAC.
func FactsJob(cluster podspec.Cluster, image string, user podspec.User) *batchv1.Job {
	labels := map[string]string{"app": FactsApp, names.ClusterLabel: cluster.Namespace}
	pod := corev1.PodSpec{
		RestartPolicy:  corev1.RestartPolicyNever,
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name:            FactsContainer,
			Image:           image,
			ImagePullPolicy: cluster.PullPolicy,
			Command:         []string{podspec.Bin, "image-facts"},
			VolumeMounts:    []corev1.VolumeMount{{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true}},
			SecurityContext: podspec.RestrictedSecurityContext(cluster),
			Resources:       user.Resources,
		}},
		Volumes: []corev1.Volume{binVolume()},
	}
	podspec.Place(&pod, user.Placement)

	job := podspec.Job(cluster, FactsApp, labels, pod, user, 3, 15*time.Minute)
	job.Annotations[names.ImageAnnotation] = image
	return job
}

// FactsMap builds the ConfigMap that stores an image's facts.
func FactsMap(cluster podspec.Cluster, image string, facts wire.ImageFacts) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		Name:            FactsApp,
		Namespace:       cluster.Namespace,
		Labels:          map[string]string{"app": FactsApp, names.ClusterLabel: cluster.Namespace},
		OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Data:            map[string]string{"image": image, "facts": facts.String()},
	}
}
