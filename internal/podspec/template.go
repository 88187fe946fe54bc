package podspec

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
)

// Template completes a pod with the user's labels, annotations and priority class and with the
// defaults of all pods. Every pod must come from it. Callers apply the placement (see Place) and
// the main container's resources, because pods that are tied to a node take only part of them.
func Template(labels map[string]string, pod corev1.PodSpec, user User) corev1.PodTemplateSpec {
	pod = *pod.DeepCopy()
	pod.ServiceAccountName = cmp.Or(pod.ServiceAccountName, "rook-ceph-default")
	pod.PriorityClassName = user.PriorityClass
	if pod.HostNetwork {
		pod.DNSPolicy = corev1.DNSClusterFirstWithHostNet
	}

	// Pods that use the Kubernetes API must opt in to a token.
	pod.AutomountServiceAccountToken = cmp.Or(pod.AutomountServiceAccountToken, new(false))
	// Nothing reads the variables for Services, and they depend on when the pod started.
	pod.EnableServiceLinks = new(false)

	for i := range pod.InitContainers {
		// A ResourceQuota and the Guaranteed QoS class need resources on every container. Init
		// containers other than sidecars run alone, so this reserves nothing extra.
		container := &pod.InitContainers[i]
		hasResources := len(container.Resources.Requests)+len(container.Resources.Limits) > 0
		if !hasResources && container.RestartPolicy == nil {
			container.Resources = *user.Resources.DeepCopy()
		}
		completeContainer(container)
	}
	for i := range pod.Containers {
		completeContainer(&pod.Containers[i])
	}

	meta := metav1.ObjectMeta{Labels: map[string]string{}, Annotations: map[string]string{}}
	maps.Copy(meta.Labels, user.Labels)
	maps.Copy(meta.Labels, labels) // a user's label cannot override one of the operator
	maps.Copy(meta.Annotations, user.Annotations)
	delete(meta.Annotations, KeyAnnotation) // only the operator may set it
	return corev1.PodTemplateSpec{ObjectMeta: meta, Spec: pod}
}

// completeContainer applies the settings that every container has.
func completeContainer(c *corev1.Container) {
	// Package diagnose finds the cause of a crash in the termination message.
	c.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
	if c.Resources.Limits.Memory().IsZero() {
		// Without a limit Kubernetes substitutes the node's memory, and each OSD would size its
		// cache to 80% of that.
		c.Env = slices.DeleteFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "POD_MEMORY_LIMIT" })
	}
}

// Job wraps a pod in a Job. retries is its backoff limit; a zero deadline means none.
func Job(c Cluster, name string, labels map[string]string, pod corev1.PodSpec, u User, retries int32, deadline time.Duration) *batchv1.Job {
	template := Template(labels, pod, u)
	job := &batchv1.Job{
		APIVersion: "batch/v1", Kind: "Job",
		Name: name, Namespace: c.Namespace, Labels: maps.Clone(template.Labels), Annotations: maps.Clone(template.Annotations), OwnerReferences: owners(c),
		Spec: batchv1.JobSpec{BackoffLimit: &retries, Template: template},
	}
	job.Annotations[names.PodSettingsAnnotation] = u.hash(c)
	if deadline > 0 {
		job.Spec.ActiveDeadlineSeconds = new(int64(deadline.Seconds()))
	}
	return job
}

// WritesDisks labels a Job as writing to the disks of the node that it is pinned to, so that it never
// runs beside another such Job.
func WritesDisks(job *batchv1.Job) *batchv1.Job {
	if host := job.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]; host != "" {
		job.Labels[names.WritesDisksLabel] = host
		job.Spec.Template.Labels[names.WritesDisksLabel] = host
	}
	return job
}

// SettingsChanged reports whether the images or the user's pod settings differ between two Jobs. Jobs are
// immutable, so one that cannot run must be recreated for a correction to take effect.
func SettingsChanged(live, want *batchv1.Job) bool {
	was := live.Annotations[names.PodSettingsAnnotation]
	return was != "" && was != want.Annotations[names.PodSettingsAnnotation]
}

// ChangedSince is SettingsChanged for callers that have not built the new Job yet.
func (u User) ChangedSince(c Cluster, live *batchv1.Job) bool {
	was := live.Annotations[names.PodSettingsAnnotation]
	return was != "" && was != u.hash(c)
}

// hash returns the value of names.PodSettingsAnnotation: a hash of the user's pod settings and the images.
func (u User) hash(c Cluster) string {
	settings, _ := json.Marshal([]any{u, c.CephImage, c.NodeImage}) // plain values always encode
	return names.Hash(string(settings))
}
