package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// CephConnectionSpec specifies how to reach one Ceph cluster.
type CephConnectionSpec struct {
	// The addresses of the monitors, as "host:port" or msgr2 addresses, in the order in which drivers try them. List
	// all monitors, because a driver knows no others. A change reaches every client profile that uses this connection.
	// Mounted volumes follow the cluster's own monitor map.
	// +kubebuilder:validation:MinItems=1
	Monitors []string `json:"monitors"`

	// Lets drivers read from the replica nearest to the node. Without it every
	// read goes to the primary OSD. Takes effect for volumes that are mapped or
	// mounted after the change.
	// +optional
	ReadAffinity *ReadAffinitySpec `json:"readAffinity,omitempty"`

	// How many rbd-mirror daemons serve the cluster. The RBD driver divides the
	// mirrored images between them. Without it drivers assume one.
	// +kubebuilder:validation:Minimum=1
	// +optional
	RbdMirrorDaemonCount int `json:"rbdMirrorDaemonCount,omitempty"`

	// CephFS kernel mount options for every ClientProfile of this connection that sets none. Use an empty value for a
	// flag such as "noatime".
	// +optional
	KernelMountOptions map[string]string `json:"kernelMountOptions,omitempty"`

	// Mount options for ceph-fuse, with the same format and behavior as kernelMountOptions.
	// +optional
	FuseMountOptions map[string]string `json:"fuseMountOptions,omitempty"`
}

// ReadAffinitySpec specifies where in the CRUSH map a node is.
type ReadAffinitySpec struct {
	// The node labels whose values name CRUSH buckets, for example "topology.kubernetes.io/zone". The part after the
	// slash is the CRUSH type.
	// +kubebuilder:validation:MinItems=1
	CrushLocationLabels []string `json:"crushLocationLabels"`
}

// CephConnectionStatus is the observed state of a CephConnection.
type CephConnectionStatus struct {
	CommonStatus `json:",inline"`

	// Ready, or Failed if the connection is unusable.
	// +optional
	Phase string `json:"phase,omitempty"`

	// A human-readable explanation of the phase.
	// +optional
	Message string `json:"message,omitempty"`

	// How many client profiles use this connection.
	// +optional
	ClientProfiles int32 `json:"clientProfiles,omitempty"`
}

// CephConnection describes how to reach a Ceph cluster. Client profiles in the same namespace
// refer to it by name.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Profiles",type=integer,JSONPath=`.status.clientProfiles`
// +kubebuilder:printcolumn:name="Monitors",type=string,JSONPath=`.spec.monitors`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephConnection struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// How to reach the Ceph cluster.
	Spec CephConnectionSpec `json:"spec,omitempty"`
	// The observed state.
	Status CephConnectionStatus `json:"status,omitempty"`
}

// CephConnectionList is a list of CephConnections.
//
// +kubebuilder:object:root=true
type CephConnectionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []CephConnection `json:"items"`
}
