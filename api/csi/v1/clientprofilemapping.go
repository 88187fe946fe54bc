package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ClientProfileMappingSpec lists pairs of client profiles.
type ClientProfileMappingSpec struct {
	// The pairs of profiles. The drivers get the pairs of all mappings in the namespace, in order, and use the first
	// that leads to an existing volume. A change reaches them within about two minutes.
	Mappings []MappingsSpec `json:"mappings"`
}

// MappingsSpec maps volumes created under one profile to another profile.
type MappingsSpec struct {
	// One of the two profiles. The pair works in both directions.
	LocalClientProfile string `json:"localClientProfile"`

	// The other profile of the pair.
	RemoteClientProfile string `json:"remoteClientProfile"`

	// Pairs of pool IDs as decimal strings, for example ["1", "4"]: a pool's ID in the local profile's cluster, and its
	// ID in the remote one's. The RBD driver needs a pair for every pool, even if both IDs are equal. Without one, it
	// never uses this mapping for that pool.
	// +optional
	BlockPoolIdMapping []BlockPoolIDPair `json:"blockPoolIdMapping,omitempty"`
}

// BlockPoolIDPair is two pool ids, local and remote.
//
// +kubebuilder:validation:MinItems=2
// +kubebuilder:validation:MaxItems=2
type BlockPoolIDPair []string

// ClientProfileMappingStatus is the observed state of a ClientProfileMapping.
type ClientProfileMappingStatus struct {
	CommonStatus `json:",inline"`

	// Ready, or Failed when the mapping could not be written or holds pairs that
	// contradict each other.
	// +optional
	Phase string `json:"phase,omitempty"`

	// A human-readable explanation of the phase.
	// +optional
	Message string `json:"message,omitempty"`
}

// ClientProfileMapping lets drivers resolve volume handles that contain the cluster ID and pool ID
// of a former cluster, for example after a failover. Keep it as long as any PersistentVolume has
// such a handle. To look up destinations before a failover, see ClientProfileReplication.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ClientProfileMapping struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// The pairs of profiles.
	Spec ClientProfileMappingSpec `json:"spec,omitempty"`
	// The observed state.
	Status ClientProfileMappingStatus `json:"status,omitempty"`
}

// ClientProfileMappingList is a list of ClientProfileMappings.
//
// +kubebuilder:object:root=true
type ClientProfileMappingList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ClientProfileMapping `json:"items"`
}
