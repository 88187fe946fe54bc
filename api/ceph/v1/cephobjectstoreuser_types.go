package v1

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectStoreUser is a user of an object store. Its keys and the address of the store are
// written to the Secret rook-ceph-object-user-<store>-<name>.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=rcou;objectuser;cephosu
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Store",type=string,JSONPath=`.spec.store`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephObjectStoreUser struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the user.
	Spec ObjectStoreUserSpec `json:"spec"`
	// Status is the observed state of the user.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	Status *ObjectStoreUserStatus `json:"status,omitempty"`
}

// CephObjectStoreUserList is a list of CephObjectStoreUser.
//
// +kubebuilder:object:root=true
type CephObjectStoreUserList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephObjectStoreUser `json:"items"`
}

// ObjectStoreUserSpec is the desired state of a user.
//
// +kubebuilder:validation:XValidation:rule="!has(self.defaultStorageClass) || has(self.defaultPlacement)",message="defaultStorageClass requires defaultPlacement"
type ObjectStoreUserSpec struct {
	// Store is the CephObjectStore that the user belongs to.
	Store string `json:"store,omitempty"`
	// ClusterNamespace is the namespace of the store. Default: this object's namespace. The store
	// must allow users from other namespaces.
	ClusterNamespace string `json:"clusterNamespace,omitempty"`
	// DisplayName is the user's display name. Default: metadata.name.
	DisplayName string `json:"displayName,omitempty"`
	// Capabilities let the user manage the store through the Admin Ops API. Default: none. A capability that is removed
	// here is revoked.
	//
	// +nullable
	Capabilities *ObjectUserCapSpec `json:"capabilities,omitempty"`
	// Quotas limit what the user may own.
	//
	// +nullable
	Quotas *ObjectUserQuotaSpec `json:"quotas,omitempty"`
	// OpMask lists the operations that the user may do on data. Default: read, write and delete.
	//
	// +kubebuilder:validation:MinItems=0
	// +kubebuilder:validation:MaxItems=3
	// +kubebuilder:validation:items:Enum=read;write;delete
	// +listType=set
	OpMask []ObjectUserOpMask `json:"opMask,omitempty"`
	// DefaultPlacement is the placement of the user's new buckets, unless a bucket names its own. It must
	// exist in the store. Existing buckets stay where they are. If the field is removed, the user keeps the placement.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9._-]+$`
	DefaultPlacement string `json:"defaultPlacement,omitempty"`
	// DefaultStorageClass is the storage class of objects in the user's new buckets, unless an object names its own.
	// It must exist in defaultPlacement. If the field is removed, the user keeps the class until the placement changes.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9._-]+$`
	DefaultStorageClass string `json:"defaultStorageClass,omitempty"`
	// Keys are user-supplied access keys, read from Secrets. They replace all other keys of the
	// user. Default: one generated key pair.
	Keys []ObjectUserKey `json:"keys,omitempty"`
	// KeyOverlap is how long the previous S3 keys stay valid after a rotation, such as "10m". Default: one hour.
	//
	// +optional
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(s|m|h)){1,3}$`
	KeyOverlap string `json:"keyOverlap,omitempty"`
	// AccountRef puts the user into an account of the store. It cannot change.
	//
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="accountRef is immutable: create a new user in the other account"
	AccountRef *ObjectStoreAccountRef `json:"accountRef,omitempty"`
}

// ObjectUserOpMask is an operation on data: read, write or delete.
type ObjectUserOpMask string

// ObjectStoreAccountRef names an account.
type ObjectStoreAccountRef struct {
	// Name of the CephObjectStoreAccount, in the namespace of the store.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9 ._-]+$`
	Name string `json:"name"`
}

// ObjectUserKey is a pair of keys that the administrator chooses.
type ObjectUserKey struct {
	// AccessKeyRef references the access key in a Secret in this namespace.
	AccessKeyRef *corev1.SecretKeySelector `json:"accessKeyRef,omitempty"`
	// SecretKeyRef references the secret key in a Secret in this namespace.
	SecretKeyRef *corev1.SecretKeySelector `json:"secretKeyRef,omitempty"`
}

// ObjectUserCapSpec are admin capabilities for the store. Each is `read`, `write`, `read, write`
// or `*`.
type ObjectUserCapSpec struct {
	// User is the capability for users.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	User string `json:"user,omitempty"`
	// Users is the capability for users.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Users string `json:"users,omitempty"`
	// UserInfoWithoutKeys is the capability for users, without access to their keys.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	UserInfoWithoutKeys string `json:"userInfoWithoutKeys,omitempty"`
	// Accounts is the capability for accounts.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Accounts string `json:"accounts,omitempty"`
	// Bucket is the capability for buckets.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Bucket string `json:"bucket,omitempty"`
	// Buckets is the capability for buckets.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Buckets string `json:"buckets,omitempty"`
	// MetaData is the capability for the metadata of the store.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	MetaData string `json:"metadata,omitempty"`
	// Usage is the capability for usage statistics.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Usage string `json:"usage,omitempty"`
	// Zone is the capability for zones.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Zone string `json:"zone,omitempty"`
	// Roles is the capability for roles.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Roles string `json:"roles,omitempty"`
	// Info is the capability for information about the store.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	Info string `json:"info,omitempty"`
	// AMZCache is the capability for the cache of AWS requests.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	AMZCache string `json:"amz-cache,omitempty"`
	// BiLog is the capability for the logs of bucket indexes.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	BiLog string `json:"bilog,omitempty"`
	// MdLog is the capability for the log of metadata.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	MdLog string `json:"mdlog,omitempty"`
	// DataLog is the capability for the log of data.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	DataLog string `json:"datalog,omitempty"`
	// UserPolicy is the capability for policies of users.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	UserPolicy string `json:"user-policy,omitempty"`
	// OidcProvider is the capability for OpenID Connect providers.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	OidcProvider string `json:"oidc-provider,omitempty"`
	// RateLimit is the capability for rate limits.
	//
	// +kubebuilder:validation:Enum="*";read;write;"read, write"
	RateLimit string `json:"ratelimit,omitempty"`
}

// ObjectUserQuotaSpec limits what a user or an account may own.
type ObjectUserQuotaSpec struct {
	// MaxBuckets is the maximum number of buckets. 0 means no limit, and a negative value forbids creating buckets.
	// Default: the store's limit, 1000.
	//
	// +nullable
	MaxBuckets *int `json:"maxBuckets,omitempty"`
	// MaxSize is the maximum amount of data in all buckets, a quantity such as 10Gi.
	//
	// +nullable
	MaxSize *resource.Quantity `json:"maxSize,omitempty"`
	// MaxObjects is the maximum number of objects in all buckets. A negative value means no limit.
	//
	// +nullable
	MaxObjects *int64 `json:"maxObjects,omitempty"`
}

// ObjectStoreUserStatus is the observed state of a user.
type ObjectStoreUserStatus struct {
	// Phase summarizes the state.
	Phase ConditionType `json:"phase,omitempty"`
	// Info holds `secretName`, the Secret with the user's keys.
	//
	// +nullable
	Info map[string]string `json:"info,omitempty"`
	// Keys are the versions of the Secrets last read for spec.keys.
	//
	// +nullable
	Keys []SecretReference `json:"keys,omitempty"`
	// ObservedGeneration is the last metadata.generation that was fully reconciled.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions provide details about the phase.
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

// SecretReference identifies a specific version of a Secret.
//
// +structType=atomic
type SecretReference struct {
	corev1.SecretReference `json:",inline"`
	// UID of the Secret.
	UID string `json:"uid,omitempty"`
	// ResourceVersion of the Secret when it was read.
	ResourceVersion string `json:"resourceVersion,omitempty"`
}

// StoreNamespace returns the namespace of the user's store.
func (u *CephObjectStoreUser) StoreNamespace() string {
	return cmp.Or(u.Spec.ClusterNamespace, u.Namespace)
}

// EffectiveDisplayName returns the display name or its default.
func (u *CephObjectStoreUser) EffectiveDisplayName() string {
	return cmp.Or(u.Spec.DisplayName, u.Name)
}

// SecretName returns the Secret with the user's keys.
func (u *CephObjectStoreUser) SecretName() string {
	return "rook-ceph-object-user-" + u.Spec.Store + "-" + u.Name
}

func init() {
	SchemeBuilder.Register(&CephObjectStoreUser{}, &CephObjectStoreUserList{})
}
