package v1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephFilesystemMirror runs the cephfs-mirror daemon, which sends snapshots of the filesystems
// that enable it (spec.mirroring of CephFilesystem) to other clusters. One daemon serves all
// filesystems of a cluster.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephfsm
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephFilesystemMirror struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the daemon.
	Spec FilesystemMirroringSpec `json:"spec"`

	// Status is the observed state of the daemon.
	// +optional
	Status FileMirrorStatus `json:"status,omitzero"`
}

// CephFilesystemMirrorList is a list of CephFilesystemMirror.
//
// +kubebuilder:object:root=true
type CephFilesystemMirrorList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephFilesystemMirror `json:"items"`
}

// FilesystemMirroringSpec configures the cephfs-mirror daemon. It may be empty.
type FilesystemMirroringSpec struct {
	// Placement is where the pod may run. It adds to the "all" placement of
	// the CephCluster.
	// +optional
	// +nullable
	Placement Placement `json:"placement,omitzero"`

	// Annotations are added to the pod. A change restarts it.
	// +optional
	// +nullable
	Annotations Annotations `json:"annotations,omitempty"`

	// Labels are added to the pod. A change restarts it.
	// +optional
	// +nullable
	Labels Labels `json:"labels,omitempty"`

	// Resources of the daemon's container.
	// +optional
	// +nullable
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// PriorityClassName is the priority class of the pod.
	// +optional
	PriorityClassName string `json:"priorityClassName,omitempty"`
}

// FileMirrorStatus is the observed state of the daemon.
type FileMirrorStatus struct {
	Status `json:",inline"`

	// Cephx describes the key used by the daemon.
	// +optional
	Cephx LocalCephxStatus `json:"cephx,omitzero"`
}

func init() { SchemeBuilder.Register(&CephFilesystemMirror{}, &CephFilesystemMirrorList{}) }
