package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectZoneGroup is a zone group of a realm: zones that hold the same
// buckets and objects.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephozg
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Realm",type=string,JSONPath=`.spec.realm`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephObjectZoneGroup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the zone group.
	Spec ObjectZoneGroupSpec `json:"spec"`
	// Status is the observed state of the zone group.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	Status *Status `json:"status,omitempty"`
}

// CephObjectZoneGroupList is a list of CephObjectZoneGroup.
//
// +kubebuilder:object:root=true
type CephObjectZoneGroupList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephObjectZoneGroup `json:"items"`
}

// ObjectZoneGroupSpec is the desired state of a zone group.
type ObjectZoneGroupSpec struct {
	// Realm is the CephObjectRealm, in this namespace, that the zone group
	// belongs to. A zone group does not move to another realm.
	Realm string `json:"realm"`
}

func init() {
	SchemeBuilder.Register(&CephObjectZoneGroup{}, &CephObjectZoneGroupList{})
}
