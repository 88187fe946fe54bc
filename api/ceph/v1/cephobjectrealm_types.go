package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectRealm is a realm: the namespace of users and buckets that all its
// zone groups share. The keys of its system user are in the Secret
// <name>-keys.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephor
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephObjectRealm struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the realm. An empty spec creates a new realm in this cluster.
	//
	// +nullable
	Spec ObjectRealmSpec `json:"spec,omitzero"`
	// Status is the observed state of the realm.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	Status *Status `json:"status,omitempty"`
}

// CephObjectRealmList is a list of CephObjectRealm.
//
// +kubebuilder:object:root=true
type CephObjectRealmList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephObjectRealm `json:"items"`
}

// ObjectRealmSpec is the desired state of a realm.
type ObjectRealmSpec struct {
	// Pull pulls the realm from another cluster instead of creating it. The Secret <name>-keys
	// must contain that cluster's access-key and secret-key.
	Pull PullSpec `json:"pull,omitzero"`
	// DefaultRealm makes this the default realm of Ceph's tools. If several realms set it, the
	// last one wins.
	DefaultRealm bool `json:"defaultRealm,omitempty"`
}

// PullSpec specifies where a realm comes from.
type PullSpec struct {
	// Endpoint is the URL of a gateway of the other cluster's master zone.
	//
	// +kubebuilder:validation:Pattern=`^https*://`
	Endpoint string `json:"endpoint,omitempty"`
}

// IsPullRealm reports whether the realm comes from another cluster.
func (s *ObjectRealmSpec) IsPullRealm() bool {
	return s.Pull.Endpoint != ""
}

// KeysSecretName returns the Secret with the keys of the realm's system user.
func (r *CephObjectRealm) KeysSecretName() string {
	return r.Name + "-keys"
}

func init() {
	SchemeBuilder.Register(&CephObjectRealm{}, &CephObjectRealmList{})
}
