package v1

import (
	"cmp"
	"regexp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephClient is a cephx user for an application that the operator does not manage. Its key is
// published in a Secret.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephcl
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Secret",type=string,JSONPath=`.status.info.secretName`,priority=1
// +kubebuilder:printcolumn:name="Key-Generation",type=integer,JSONPath=`.status.cephx.keyGeneration`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephClient struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the user.
	Spec ClientSpec `json:"spec"`

	// Status is the observed state of the user.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Status CephClientStatus `json:"status,omitzero"`
}

// CephClientList is a list of CephClient.
//
// +kubebuilder:object:root=true
type CephClientList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephClient `json:"items"`
}

// ClientSpec defines a cephx user's name, capabilities and Secret.
type ClientSpec struct {
	// Name is the user name without "client.". Default: metadata.name. Names of operator-managed
	// users, such as "admin", are rejected. Changing it creates a new user and removes the old one.
	// +optional
	Name string `json:"name,omitempty"`

	// SecretName is the Secret in this namespace that the key is written to. It must not have another owner. Default:
	// "rook-ceph-client-<metadata.name>".
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="secretName cannot change after creation: create another CephClient instead"
	SecretName string `json:"secretName,omitempty"`

	// RemoveSecret deletes the Secret with the key and writes no new one. The user stays in Ceph. Set it back to false
	// to have the key written again.
	// +optional
	RemoveSecret bool `json:"removeSecret,omitempty"`

	// Caps are the user's capabilities. They map "mon", "mgr", "osd" and "mds" to strings such as "profile rbd
	// pool=volumes". A change replaces all of them and keeps the key.
	// +kubebuilder:pruning:PreserveUnknownFields
	Caps map[string]string `json:"caps"`

	// Security specifies how the key is rotated.
	// +optional
	Security ClientSecuritySpec `json:"security,omitzero"`
}

// ClientSecuritySpec specifies how the key of a client is rotated.
type ClientSecuritySpec struct {
	// CephX configures key rotation and the key type. Rotation updates the Secret and invalidates
	// the old key immediately, so applications must reread the Secret.
	// +optional
	CephX CephxConfig `json:"cephx,omitzero"`
}

// CephClientStatus is the observed state of a client.
type CephClientStatus struct {
	// Phase summarizes the state: Progressing, Ready, Failure, Deleting.
	// +optional
	Phase ConditionType `json:"phase,omitempty"`

	// Info contains additional details: "secretName" is the Secret with the key.
	// +optional
	// +nullable
	Info map[string]string `json:"info,omitempty"`

	// ObservedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Cephx describes the user's current key.
	// +optional
	Cephx CephxStatus `json:"cephx,omitzero"`

	// Conditions report progress, blockers and errors.
	// +optional
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

// clientSecretPrefix is the prefix of a client's default Secret name.
const clientSecretPrefix = "rook-ceph-client-"

// ClientName returns the user's name in Ceph without "client.": spec.name when it is set, the
// object's name otherwise.
func (c *CephClient) ClientName() string {
	return cmp.Or(c.Spec.Name, c.Name)
}

// EntityName returns the user's name in Ceph as "auth" commands accept it.
func (c *CephClient) EntityName() string {
	return "client." + c.ClientName()
}

// SecretName returns spec.secretName, or a default derived from metadata.name (spec.name may not
// be a valid Secret name).
func (c *CephClient) SecretName() string {
	return cmp.Or(c.Spec.SecretName, clientSecretPrefix+c.Name)
}

// ReservedClientName reports whether a user name (without "client.") is reserved for the operator,
// a daemon or Ceph. A CephClient with such a name would conflict over the key and caps.
//
// CSI users are not included: with csi.skipUserCreation the administrator creates them, so their
// availability depends on the cluster.
func ReservedClientName(name string) bool {
	return reservedClientName.MatchString(name)
}

// reservedClientName matches the names for which ReservedClientName is true.
var reservedClientName = regexp.MustCompile(`^(` +
	`admin|admin-rotator|operator|` + // used by the operator
	`crash|ceph-exporter|fs-mirror|rbd-mirror|` + // daemons with one user for all
	`rbd-mirror\..*|rgw\..*|nfs-ganesha\..*|nvmeof\..*|` + // daemons with a user each
	`rbd-mirror-peer|mirror-peer|` + // users inside bootstrap peer tokens
	`bootstrap-.*|osd-lockbox\..*` + // Ceph's
	`)$`)

func init() { SchemeBuilder.Register(&CephClient{}, &CephClientList{}) }
