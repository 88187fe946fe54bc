package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Phases of a ClientProfileReplication.
const (
	// ClientProfileReplicationPhaseReady means that this object's destination is published for its local profile.
	ClientProfileReplicationPhaseReady = "Ready"
	// ClientProfileReplicationPhaseRejected means that this object's destination is not published. The message says
	// why.
	ClientProfileReplicationPhaseRejected = "Rejected"
	// ClientProfileReplicationPhasePending means that the destination is not in config.json yet.
	ClientProfileReplicationPhasePending = "Pending"
)

// ClientProfileReplicationSpec specifies where the volumes of one profile are replicated to.
type ClientProfileReplicationSpec struct {
	// The ClientProfile in this namespace whose volumes are replicated. Only the oldest ClientProfileReplication of a
	// profile is in effect. Others are rejected until it is deleted.
	LocalClientProfile string `json:"localClientProfile"`

	// The name of the client profile in the destination cluster. It becomes part of the destination's volume handles,
	// which have room for 64 bytes. It may equal localClientProfile. A change applies to requests created after the
	// drivers have seen it. Handles that an orchestrator fetched earlier are not corrected.
	RemoteClientProfile string `json:"remoteClientProfile"`

	// RBD settings for the destination. If unset, pool IDs are assumed to be equal in both
	// clusters.
	// +optional
	RBD *RBDReplicationSpec `json:"rbd,omitempty"`
}

// RBDReplicationSpec holds the RBD settings for the destination cluster.
type RBDReplicationSpec struct {
	// The ID of each mirrored pool in the destination cluster. Mirrored pools have the same name in both clusters, but
	// their IDs may differ. A pool that is not listed is assumed to have the same ID, so list every mirrored pool,
	// once.
	// +optional
	PoolMapping []PoolMappingSpec `json:"poolMapping,omitempty"`
}

// PoolMappingSpec specifies the destination of one pool.
type PoolMappingSpec struct {
	// The name of the pool, the same in both clusters.
	Name string `json:"name"`

	// The id of the pool in the destination cluster: a decimal number from 1 to
	// 9223372036854775807, as a string, for example "5". `ceph osd pool ls detail`
	// prints it.
	RemoteID string `json:"remoteID"`
}

// ClientProfileReplicationStatus is the observed state of a ClientProfileReplication.
type ClientProfileReplicationStatus struct {
	CommonStatus `json:",inline"`

	// Ready when this object's destination is published, Rejected when it is not,
	// Pending while the operator has not decided.
	// +optional
	Phase string `json:"phase,omitempty"`

	// A human-readable explanation of the phase: "accepted", or why the object was rejected.
	// +optional
	Message string `json:"message,omitempty"`

	// When this object was published to the driver configuration. Absent while the configuration
	// does not match it.
	// +optional
	Published *Published `json:"published,omitempty"`
}

// ClientProfileReplication maps a client profile's volumes to the cluster they are replicated to.
// Drivers use it to look up a volume's destination before or during a failover. Each cluster has
// an object for its own direction.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Local",type=string,JSONPath=`.spec.localClientProfile`
// +kubebuilder:printcolumn:name="Remote",type=string,JSONPath=`.spec.remoteClientProfile`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ClientProfileReplication struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Where the volumes of the profile are replicated to.
	// +kubebuilder:validation:Required
	Spec ClientProfileReplicationSpec `json:"spec"`
	// The observed state.
	Status ClientProfileReplicationStatus `json:"status,omitempty"`
}

// ClientProfileReplicationList is a list of ClientProfileReplications.
//
// +kubebuilder:object:root=true
type ClientProfileReplicationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ClientProfileReplication `json:"items"`
}
