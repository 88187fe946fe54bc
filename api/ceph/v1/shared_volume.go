package v1

import (
	corev1 "k8s.io/api/core/v1"
)

// ConfigFileVolumeSource is the subset of volume sources that can supply configuration files. Set
// exactly one member.
type ConfigFileVolumeSource struct {
	// HostPath is a file or directory of the node. It must exist on every node
	// that the pod can run on.
	HostPath *corev1.HostPathVolumeSource `json:"hostPath,omitempty"`
	// EmptyDir is an empty directory that lives as long as the pod.
	EmptyDir *corev1.EmptyDirVolumeSource `json:"emptyDir,omitempty"`
	// Secret takes files from a Secret in the same namespace.
	Secret *corev1.SecretVolumeSource `json:"secret,omitempty"`
	// PersistentVolumeClaim mounts a PVC in the same namespace.
	PersistentVolumeClaim *corev1.PersistentVolumeClaimVolumeSource `json:"persistentVolumeClaim,omitempty"`
	// ConfigMap takes files from a ConfigMap in the same namespace.
	ConfigMap *corev1.ConfigMapVolumeSource `json:"configMap,omitempty"`
	// Projected joins several sources in one directory.
	Projected *corev1.ProjectedVolumeSource `json:"projected,omitempty"`
}

// ToVolumeSource returns the pod volume source with the same member set.
func (c ConfigFileVolumeSource) ToVolumeSource() corev1.VolumeSource {
	copied := c.DeepCopy()
	return corev1.VolumeSource{
		HostPath:              copied.HostPath,
		EmptyDir:              copied.EmptyDir,
		Secret:                copied.Secret,
		PersistentVolumeClaim: copied.PersistentVolumeClaim,
		ConfigMap:             copied.ConfigMap,
		Projected:             copied.Projected,
	}
}

// IsEmpty reports whether no source is given.
func (c ConfigFileVolumeSource) IsEmpty() bool {
	return c == ConfigFileVolumeSource{}
}

// AdditionalVolumeMount mounts user-supplied files into a daemon's container.
type AdditionalVolumeMount struct {
	// SubPath is the directory in which the files appear: /var/rgw/<subPath> in a gateway, and
	// /etc/sssd/rook-additional/<subPath> in an SSSD sidecar. It must be unique.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:Pattern=`^[^:]+$`
	SubPath string `json:"subPath"`
	// VolumeSource is where the files come from.
	VolumeSource *ConfigFileVolumeSource `json:"volumeSource"`
}

// AdditionalVolumeMounts is a list of mounts, unique by subPath.
type AdditionalVolumeMounts []AdditionalVolumeMount
