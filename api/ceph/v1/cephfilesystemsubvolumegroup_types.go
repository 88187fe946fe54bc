package v1

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephFilesystemSubVolumeGroup is a directory of a CephFS that holds subvolumes (CSI volumes, for
// example) and gives them a common quota, data pool and MDS pinning.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephfssvg;cephsvg
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Filesystem",type=string,JSONPath=`.spec.filesystemName`
// +kubebuilder:printcolumn:name="Quota",type=string,JSONPath=`.spec.quota`
// +kubebuilder:printcolumn:name="BytesUsed",type=string,JSONPath=`.status.info.bytesUsed`,priority=1
// +kubebuilder:printcolumn:name="Pinning",type=string,JSONPath=`.status.info.pinning`,priority=1
// +kubebuilder:printcolumn:name="ClusterID",type=string,JSONPath=`.status.info.clusterID`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephFilesystemSubVolumeGroup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the group.
	Spec CephFilesystemSubVolumeGroupSpec `json:"spec"`

	// Status is the observed state of the group.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Status CephFilesystemSubVolumeGroupStatus `json:"status,omitzero"`
}

// CephFilesystemSubVolumeGroupList is a list of CephFilesystemSubVolumeGroup.
//
// +kubebuilder:object:root=true
type CephFilesystemSubVolumeGroupList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephFilesystemSubVolumeGroup `json:"items"`
}

// CephFilesystemSubVolumeGroupSpec is the desired state of a subvolume group.
type CephFilesystemSubVolumeGroupSpec struct {
	// Name is the name of the group in Ceph; metadata.name when unset. Two
	// objects must not name the same group of a filesystem.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="name cannot change after creation: create another CephFilesystemSubVolumeGroup instead"
	Name string `json:"name,omitempty"`

	// FilesystemName is the filesystem: the metadata.name of a CephFilesystem
	// in the same Kubernetes namespace, or the name of a filesystem of an
	// external cluster.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="filesystemName cannot change after creation: create another CephFilesystemSubVolumeGroup instead"
	FilesystemName string `json:"filesystemName"`

	// Pinning spreads the group over the active MDS ranks. At most one of its
	// fields may be set; with none, the group is pinned "distributed: 1".
	// +optional
	Pinning CephFilesystemSubVolumeGroupSpecPinning `json:"pinning,omitzero"`

	// Quota limits the bytes of the whole group, as a Kubernetes quantity ("100Gi"). Without it
	// there is no limit. A new value below the current usage is refused. Removing the field
	// removes the limit.
	// +optional
	// +kubebuilder:validation:XIntOrString
	Quota *resource.Quantity `json:"quota,omitempty"`

	// DataPoolName is the data pool for new files of the group. Use the full name in Ceph ("myfs-data1"), not the short
	// name in the CephFilesystem. Default: the filesystem's first data pool. A change moves no data: it applies to
	// files written later.
	// +optional
	DataPoolName string `json:"dataPoolName,omitempty"`

	// ClusterID is the "clusterID" for StorageClasses that use this group. It defaults to a hash
	// of the Kubernetes namespace, filesystem and group, shown in status.info. Volumes keep the
	// value for their lifetime.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=36
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9_-]+$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterID cannot change after creation: volumes hold it in their handles"
	ClusterID string `json:"clusterID,omitempty"`

	// CSIMetadataRadosNamespace is the RADOS namespace of the metadata pool
	// in which ceph-csi keeps its journal for this group; "csi" when unset.
	// Groups that share a filesystem and belong to different Kubernetes
	// clusters need different ones.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="csiMetadataRadosNamespace cannot change after creation: the CSI journal is kept there"
	CSIMetadataRadosNamespace string `json:"csiMetadataRadosNamespace,omitempty"`
}

// CephFilesystemSubVolumeGroupSpecPinning configures how a group's directories are pinned to MDS
// ranks.
//
// +kubebuilder:validation:XValidation:rule="(has(self.export) && !has(self.distributed) && !has(self.random)) || (!has(self.export) && has(self.distributed) && !has(self.random)) || (!has(self.export) && !has(self.distributed) && has(self.random)) || (!has(self.export) && !has(self.distributed) && !has(self.random))",message="set at most one of export, distributed and random"
type CephFilesystemSubVolumeGroupSpecPinning struct {
	// Export pins the whole group to this rank; -1 removes the pin. It has no effect until the
	// rank is active (see the filesystem's activeCount).
	// +optional
	// +nullable
	// +kubebuilder:validation:Minimum=-1
	// +kubebuilder:validation:Maximum=256
	Export *int `json:"export,omitempty"`

	// Distributed, when 1, spreads the group's direct children over all
	// ranks by a hash of their name; 0 turns it off.
	// +optional
	// +nullable
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1
	Distributed *int `json:"distributed,omitempty"`

	// Random is the probability, from 0.0 to 1.0, that a directory loaded from disk is pinned to a random rank. Ceph
	// recommends values up to 0.01.
	// +optional
	// +nullable
	// +kubebuilder:validation:Minimum=0.0
	// +kubebuilder:validation:Maximum=1.0
	Random *float64 `json:"random,omitempty"`
}

// CephFilesystemSubVolumeGroupStatus is the observed state of a group.
type CephFilesystemSubVolumeGroupStatus struct {
	// Phase summarizes the state: Progressing, Ready, Failure, Deleting.
	// +optional
	Phase ConditionType `json:"phase,omitempty"`

	// Info contains additional details: "clusterID" is the value for StorageClasses, "pinning" the
	// pin in force, "bytesUsed" the usage, "quota" and "dataPoolName" the applied settings.
	// +optional
	// +nullable
	Info map[string]string `json:"info,omitempty"`

	// ObservedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Conditions report progress, blockers and errors.
	// +optional
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

// GroupName returns the name of the group in Ceph: spec.name when it is set, the object's name
// otherwise.
func (g *CephFilesystemSubVolumeGroup) GroupName() string {
	return cmp.Or(g.Spec.Name, g.Name)
}

// ClusterID returns the CSI cluster ID of this group: spec.clusterID, or the hash of "<kubernetes
// namespace>-<filesystem>-file-<group>". Handles of existing volumes contain it, so the derivation
// must never change.
func (g *CephFilesystemSubVolumeGroup) ClusterID() string {
	if g.Spec.ClusterID != "" {
		return g.Spec.ClusterID
	}
	return clusterIDHash(g.Namespace + "-" + g.Spec.FilesystemName + "-file-" + g.GroupName())
}

func init() {
	SchemeBuilder.Register(&CephFilesystemSubVolumeGroup{}, &CephFilesystemSubVolumeGroupList{})
}
