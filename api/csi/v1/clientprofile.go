package v1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ClientProfileFinalizer keeps a ClientProfile until it has been removed from the drivers' configuration and no
// ClientProfileReplication refers to it. The domain ends in .com, as in ceph-csi-operator.
const ClientProfileFinalizer = "csi.ceph.com/cleanup"

// Phases of a ClientProfile.
const (
	// ClientProfilePhaseReady means that the profile is in the drivers' config.json.
	ClientProfilePhaseReady = "Ready"
	// ClientProfilePhaseFailed means that the profile is not in config.json or cannot be deleted. The message says why.
	ClientProfilePhaseFailed = "Failed"
	// ClientProfilePhasePending means that the operator has not reconciled the profile yet.
	ClientProfilePhasePending = "Pending"
)

// ClientProfileSpec specifies how drivers use one Ceph cluster.
type ClientProfileSpec struct {
	// The CephConnection to use, in the same namespace. If it changes, drivers use the new
	// connection for all new operations.
	// +kubebuilder:validation:XValidation:rule="self.name != \"\"",message="cephConnectionRef.name must not be empty: use the name of a CephConnection of this namespace"
	CephConnectionRef corev1.LocalObjectReference `json:"cephConnectionRef"`

	// Settings for CephFS volumes. Without it the drivers' own defaults apply.
	// +optional
	CephFs *CephFsConfigSpec `json:"cephFs,omitempty"`

	// Settings for RBD volumes. Without it the drivers' own defaults apply.
	// +optional
	Rbd *RbdConfigSpec `json:"rbd,omitempty"`

	// Settings for NFS exports. There are none at present.
	// +optional
	Nfs *NfsConfigSpec `json:"nfs,omitempty"`

	// Settings for volumes served over NVMe-oF. Without it the drivers' own
	// defaults apply.
	// +optional
	Nvmeof *NvmeofConfigSpec `json:"nvmeof,omitempty"`
}

// CephFsConfigSpec holds the settings of a profile for CephFS.
type CephFsConfigSpec struct {
	// The subvolume group that holds the volumes of this profile. Driver default: "csi". Change it only while there are
	// no volumes: existing ones are not moved, and the drivers would look for them in the new group.
	// +optional
	SubVolumeGroup string `json:"subVolumeGroup,omitempty"`

	// The RADOS namespace of the metadata pool in which the driver keeps its journal. Driver
	// default: "csi". It cannot be changed: the driver would no longer find its volumes.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="cephFs.radosNamespace is immutable: the driver would lose the journal of the existing volumes; create another ClientProfile"
	// +optional
	RadosNamespace *string `json:"radosNamespace,omitempty"`

	// Kernel mount options, added to those of the StorageClass. Use an empty value for a flag such as "noatime". A
	// change takes effect at the next mount.
	// +optional
	KernelMountOptions map[string]string `json:"kernelMountOptions,omitempty"`

	// Mount options for ceph-fuse, with the same format and behavior as kernelMountOptions.
	// +optional
	FuseMountOptions map[string]string `json:"fuseMountOptions,omitempty"`

	// Secrets with Ceph credentials, for operations where no StorageClass supplies them.
	// +optional
	CephCsiSecrets *CephCsiSecretsSpec `json:"cephCsiSecrets,omitempty"`
}

// RbdConfigSpec holds the settings of a profile for RBD.
type RbdConfigSpec struct {
	// The RADOS namespace, in each pool, that holds the images of this profile. If it is empty, the default namespace
	// is used. It cannot be changed: the driver would no longer find its images.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="rbd.radosNamespace is immutable: the driver would lose the existing images; create another ClientProfile"
	// +optional
	RadosNamespace *string `json:"radosNamespace,omitempty"`

	// Secrets with Ceph credentials, for operations where no StorageClass supplies them.
	// +optional
	CephCsiSecrets *CephCsiSecretsSpec `json:"cephCsiSecrets,omitempty"`
}

// NfsConfigSpec holds the settings of a profile for NFS: none at present.
type NfsConfigSpec struct{}

// NvmeofConfigSpec holds the settings of a profile for NVMe-oF.
type NvmeofConfigSpec struct {
	// The RADOS namespace, in each pool, that holds the images behind the NVMe namespaces. If it is empty, the default
	// namespace is used. It cannot be changed: the driver would no longer find its images.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="nvmeof.radosNamespace is immutable: the driver would lose the existing images; create another ClientProfile"
	// +optional
	RadosNamespace *string `json:"radosNamespace,omitempty"`

	// Secrets with Ceph credentials, for operations where no StorageClass supplies them.
	// +optional
	CephCsiSecrets *CephCsiSecretsSpec `json:"cephCsiSecrets,omitempty"`
}

// CephCsiSecretsSpec names Secrets with a Ceph user (keys userID and userKey).
type CephCsiSecretsSpec struct {
	// The user of the controller plugin for publishing volumes, which includes fencing a lost
	// node. Written to the drivers' configuration for CephFS, RBD and NVMe-oF.
	// +optional
	ControllerPublishSecret corev1.SecretReference `json:"controllerPublishSecret,omitempty"`

	// The user of the node plugin for publishing volumes. Only the RBD driver
	// reads it; for CephFS and NVMe-oF it is accepted and has no effect.
	// +optional
	NodePublishSecret corev1.SecretReference `json:"nodePublishSecret,omitempty"`
}

// ClientProfileStatus is the observed state of a ClientProfile.
type ClientProfileStatus struct {
	CommonStatus `json:",inline"`

	// Ready, Failed or Pending.
	// +optional
	Phase string `json:"phase,omitempty"`

	// A human-readable explanation of the phase.
	// +optional
	Message string `json:"message,omitempty"`

	// The ClientProfileReplication whose destination is published with this
	// profile; empty when there is none.
	// +optional
	ActiveReplication string `json:"activeReplication,omitempty"`

	// When this object was published to the driver configuration. Absent while the configuration
	// does not match it.
	// +optional
	Published *Published `json:"published,omitempty"`
}

// ClientProfile is a named client configuration for a Ceph cluster. Its name is the clusterID in
// StorageClasses and in every volume handle. It is visible to the drivers in its namespace.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Connection",type=string,JSONPath=`.spec.cephConnectionRef.name`
// +kubebuilder:printcolumn:name="Replication",type=string,JSONPath=`.status.activeReplication`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ClientProfile struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// How drivers use the Ceph cluster.
	Spec ClientProfileSpec `json:"spec,omitempty"`
	// The observed state.
	Status ClientProfileStatus `json:"status,omitempty"`
}

// ClientProfileList is a list of ClientProfiles.
//
// +kubebuilder:object:root=true
type ClientProfileList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ClientProfile `json:"items"`
}
