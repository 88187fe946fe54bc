package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectZone is a zone of a zone group: one copy of its buckets and objects, in the pools of one Ceph cluster.
// The CephObjectStores that name it in spec.zone run its gateways.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephoz
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="ZoneGroup",type=string,JSONPath=`.spec.zoneGroup`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephObjectZone struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the zone.
	Spec ObjectZoneSpec `json:"spec"`
	// Status is the observed state of the zone.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	Status *Status `json:"status,omitempty"`
}

// CephObjectZoneList is a list of CephObjectZone.
//
// +kubebuilder:object:root=true
type CephObjectZoneList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephObjectZone `json:"items"`
}

// ObjectZoneSpec is the desired state of a zone. Its pools are specified as in a CephObjectStore.
type ObjectZoneSpec struct {
	// ZoneGroup is the CephObjectZoneGroup, in this namespace, that the zone
	// belongs to. A zone does not move to another zone group.
	ZoneGroup string `json:"zoneGroup"`
	// MetadataPool describes the pools of indexes and accounts. They must be replicated.
	//
	// +nullable
	MetadataPool PoolSpec `json:"metadataPool,omitzero"`
	// DataPool describes the pool of the objects' data.
	//
	// +nullable
	DataPool PoolSpec `json:"dataPool,omitzero"`
	// SharedPools puts the zone into existing pools.
	//
	// +nullable
	SharedPools ObjectSharedPoolsSpec `json:"sharedPools,omitzero"`
	// CustomEndpoints are the URLs by which other zones reach this one, instead of the Service. They are needed if the
	// clusters do not share a pod network.
	//
	// +nullable
	CustomEndpoints []string `json:"customEndpoints,omitempty"`
	// PreservePoolsOnDelete keeps the pools when the object is deleted.
	//
	// +kubebuilder:default=true
	PreservePoolsOnDelete *bool `json:"preservePoolsOnDelete,omitempty"`
}

// PoolsPreserved reports whether the pools outlive the object; unset means
// yes, as the default in the API says.
func (s *ObjectZoneSpec) PoolsPreserved() bool {
	return s.PreservePoolsOnDelete == nil || *s.PreservePoolsOnDelete
}

func init() {
	SchemeBuilder.Register(&CephObjectZone{}, &CephObjectZoneList{})
}
