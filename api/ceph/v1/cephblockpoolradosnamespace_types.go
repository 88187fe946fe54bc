package v1

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ImplicitRadosNamespace is the spec.name of a CephBlockPoolRadosNamespace that selects the pool's
// default (unnamed) namespace.
const ImplicitRadosNamespace = "<implicit>"

// CephBlockPoolRadosNamespace is a RADOS namespace in a block pool. It gives a tenant separate
// images and cephx caps without additional PGs.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephrns;cephbprns
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="BlockPool",type=string,JSONPath=`.spec.blockPoolName`
// +kubebuilder:printcolumn:name="ClusterID",type=string,JSONPath=`.status.info.clusterID`,priority=1
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephBlockPoolRadosNamespace struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the namespace.
	Spec CephBlockPoolRadosNamespaceSpec `json:"spec"`

	// Status is the observed state of the namespace.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Status CephBlockPoolRadosNamespaceStatus `json:"status,omitzero"`
}

// CephBlockPoolRadosNamespaceList is a list of CephBlockPoolRadosNamespace.
//
// +kubebuilder:object:root=true
type CephBlockPoolRadosNamespaceList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephBlockPoolRadosNamespace `json:"items"`
}

// CephBlockPoolRadosNamespaceSpec is the desired state of a RADOS namespace.
type CephBlockPoolRadosNamespaceSpec struct {
	// Name is the namespace name in Ceph. Default: metadata.name. "<implicit>" selects the pool's
	// default (unnamed) namespace: nothing is created or deleted in Ceph, and only the CSI client
	// profile is created. Several objects may refer to one namespace; its data is affected only
	// when the last of them is deleted.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="name cannot change after creation: create another CephBlockPoolRadosNamespace instead"
	Name string `json:"name,omitempty"`

	// BlockPoolName is the pool: the metadata.name of a CephBlockPool in the same Kubernetes
	// namespace. The RADOS namespace is created once that pool is Ready.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="blockPoolName cannot change after creation: create another CephBlockPoolRadosNamespace instead"
	BlockPoolName string `json:"blockPoolName"`

	// Mirroring mirrors this namespace. The pool must have mirroring enabled; with the pool's mode
	// "init-only", only the namespaces that enable it are mirrored. Removing the block turns
	// mirroring of the namespace off.
	// +optional
	Mirroring *RadosNamespaceMirroring `json:"mirroring,omitempty"`

	// ClusterID is the "clusterID" for StorageClasses that use this namespace. It defaults to a
	// hash of the Kubernetes namespace, pool and RADOS namespace, shown in status.info. Volumes
	// keep the value for their lifetime.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=36
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9_-]+$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterID cannot change after creation: volumes hold it in their handles"
	ClusterID string `json:"clusterID,omitempty"`
	// PeerClientProfile is the clusterID that the peer cluster uses for its copy of this namespace. Default: the one
	// that the peer reports.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9._-]+$`
	PeerClientProfile string `json:"peerClientProfile,omitempty"`
}

// RadosNamespaceMirroring specifies how the images of a RADOS namespace are mirrored.
type RadosNamespaceMirroring struct {
	// Mode "image" mirrors the images for which mirroring was enabled one by one; "pool" mirrors
	// every image that has journaling. An empty value means "image".
	// +kubebuilder:validation:Enum="";pool;image
	Mode RadosNamespaceMirroringMode `json:"mode"`

	// RemoteNamespace is the namespace in the other cluster. It defaults to the local name. Turn mirroring off before
	// you change it.
	// +optional
	RemoteNamespace *string `json:"remoteNamespace,omitempty"`

	// SnapshotSchedules say when mirror snapshots of the namespace's images are taken, for mode "image". A schedule
	// that is removed here is removed from Ceph.
	// +optional
	SnapshotSchedules []SnapshotScheduleSpec `json:"snapshotSchedules,omitempty"`
}

// RadosNamespaceMirroringMode selects per-pool or per-image mirroring.
type RadosNamespaceMirroringMode string

const (
	// RadosNamespaceMirroringModePool mirrors every image with journaling.
	RadosNamespaceMirroringModePool RadosNamespaceMirroringMode = "pool"
	// RadosNamespaceMirroringModeImage mirrors the images that enable it.
	RadosNamespaceMirroringModeImage RadosNamespaceMirroringMode = "image"
)

// CephBlockPoolRadosNamespaceStatus is the observed state of a namespace.
type CephBlockPoolRadosNamespaceStatus struct {
	// Phase summarizes the state: Progressing, Ready, Failure, Deleting.
	// +optional
	Phase ConditionType `json:"phase,omitempty"`

	// Info contains additional details; "clusterID" is the value for StorageClasses.
	// +optional
	// +nullable
	Info map[string]string `json:"info,omitempty"`

	// MirroringStatus is the mirroring health of the namespace's images.
	// +optional
	MirroringStatus *MirroringStatusSpec `json:"mirroringStatus,omitempty"`

	// MirroringInfo lists the clusters the namespace is mirrored with.
	// +optional
	MirroringInfo *MirroringInfoSpec `json:"mirroringInfo,omitempty"`

	// SnapshotScheduleStatus is the list of mirror snapshot schedules that
	// Ceph runs in the namespace.
	// +optional
	SnapshotScheduleStatus *SnapshotScheduleStatusSpec `json:"snapshotScheduleStatus,omitempty"`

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

// NameOrImplicit returns spec.name, or metadata.name if that is unset. Unlike RadosNamespace, it returns
// ImplicitRadosNamespace for the default namespace.
func (n *CephBlockPoolRadosNamespace) NameOrImplicit() string {
	return cmp.Or(n.Spec.Name, n.Name)
}

// RadosNamespace returns the name of the namespace in Ceph. It is empty for the default (unnamed)
// namespace.
func (n *CephBlockPoolRadosNamespace) RadosNamespace() string {
	if n.IsImplicit() {
		return ""
	}
	return n.NameOrImplicit()
}

// IsImplicit reports whether the object represents the default (unnamed) namespace, which Ceph
// neither creates nor deletes.
func (n *CephBlockPoolRadosNamespace) IsImplicit() bool {
	return n.Spec.Name == ImplicitRadosNamespace
}

// ClusterID returns the CSI cluster ID in this namespace: spec.clusterID, or the hash of
// "<kubernetes namespace>-<pool>-block-<RADOS namespace>". Handles of existing volumes contain it,
// so the derivation must never change.
func (n *CephBlockPoolRadosNamespace) ClusterID() string {
	if n.Spec.ClusterID != "" {
		return n.Spec.ClusterID
	}
	return clusterIDHash(n.Namespace + "-" + n.Spec.BlockPoolName + "-block-" + n.RadosNamespace())
}

func init() {
	SchemeBuilder.Register(&CephBlockPoolRadosNamespace{}, &CephBlockPoolRadosNamespaceList{})
}
