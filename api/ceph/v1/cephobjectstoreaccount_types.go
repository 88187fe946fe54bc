package v1

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectStoreAccount is an account of an object store: users, roles and buckets that belong together and share
// quotas. It needs Ceph 19 or newer.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Store",type=string,JSONPath=`.spec.store`
// +kubebuilder:printcolumn:name="AccountID",type=string,JSONPath=`.status.accountID`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephObjectStoreAccount struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the account.
	Spec ObjectStoreAccountSpec `json:"spec"`
	// Status is the observed state of the account.
	Status *ObjectStoreAccountStatus `json:"status,omitempty"`
}

// CephObjectStoreAccountList is a list of CephObjectStoreAccount.
//
// +kubebuilder:object:root=true
type CephObjectStoreAccountList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephObjectStoreAccount `json:"items"`
}

// ObjectStoreAccountSpec is the desired state of an account.
type ObjectStoreAccountSpec struct {
	// Store is the CephObjectStore, in this namespace, that the account belongs
	// to. It cannot change.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="store is immutable: create a new account in the other store"
	Store string `json:"store"`
	// Name is the account's name in Ceph, and can change. Default: metadata.name.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9 ._-]+$`
	Name string `json:"name,omitempty"`
	// AccountID is the account's ID: "RGW" followed by 17 digits. By default, it is derived from the UID. It cannot
	// change, and the ID of an existing account is refused.
	//
	// +kubebuilder:validation:MinLength=20
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^RGW\d{17}$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="accountID is immutable: create a new account"
	AccountID string `json:"accountID,omitempty"`
	// RootUser is the user with full access to the account.
	RootUser *AccountRootUserSpec `json:"rootUser,omitempty"`
	// KeyOverlap is how long the root user's previous S3 keys stay valid after a rotation, such as "10m". Default: one hour.
	//
	// +optional
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(s|m|h)){1,3}$`
	KeyOverlap string `json:"keyOverlap,omitempty"`
	// Quotas limit what all users of the account may own together. maxSize is rounded up to whole KiB, and maxBuckets
	// cannot be negative. Until this field is first set, manually set limits stay.
	Quotas *ObjectUserQuotaSpec `json:"quotas,omitempty"`
}

// AccountRootUserSpec is the root user of an account. Its keys are in the
// Secret rook-ceph-object-root-user-<account>.
type AccountRootUserSpec struct {
	// SkipCreate creates no root user, and deletes an existing one. Default: false.
	SkipCreate bool `json:"skipCreate,omitempty"`
	// DisplayName of the root user.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[\w+=,.@-]+$`
	DisplayName string `json:"displayName,omitempty"`
}

// ObjectStoreAccountStatus is the observed state of an account.
type ObjectStoreAccountStatus struct {
	// Phase summarizes the state.
	Phase ConditionType `json:"phase,omitempty"`
	// AccountID is the id of the account.
	//
	// +kubebuilder:validation:MinLength=20
	// +kubebuilder:validation:MaxLength=20
	AccountID string `json:"accountID,omitempty"`
	// RootAccountSecretName is the Secret with the keys of the root user.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	RootAccountSecretName *string `json:"rootAccountSecretName,omitempty"`
	// QuotasManaged means that the limits come from spec.quotas, and are reset when it is removed.
	QuotasManaged bool `json:"quotasManaged,omitempty"`
	// ObservedGeneration is the last metadata.generation that was fully reconciled.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions provide details about the phase.
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

// EffectiveName returns the name of the account in Ceph.
func (a *CephObjectStoreAccount) EffectiveName() string {
	return cmp.Or(a.Spec.Name, a.Name)
}

// RootUserWanted reports whether the account is to have a root user.
func (a *CephObjectStoreAccount) RootUserWanted() bool {
	return a.Spec.RootUser == nil || !a.Spec.RootUser.SkipCreate
}

// RootUserSecretName returns the Secret with the keys of the root user.
func (a *CephObjectStoreAccount) RootUserSecretName() string {
	return "rook-ceph-object-root-user-" + a.Name
}

func init() {
	SchemeBuilder.Register(&CephObjectStoreAccount{}, &CephObjectStoreAccountList{})
}
