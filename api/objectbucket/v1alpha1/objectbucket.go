package v1alpha1

import (
	"bytes"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// ObjectBucketPhase is the lifecycle phase of a bucket.
type ObjectBucketPhase string

// Phases of an ObjectBucket.
const (
	ObjectBucketBound    ObjectBucketPhase = "Bound"
	ObjectBucketReleased ObjectBucketPhase = "Released"
	ObjectBucketFailed   ObjectBucketPhase = "Failed"
)

// ObjectBucketSpec describes a bucket that was created for a claim.
type ObjectBucketSpec struct {
	// The StorageClass of the claim.
	// +optional
	StorageClassName string `json:"storageClassName,omitempty"`

	// What happens to the bucket when its claim is deleted: Delete or Retain. Copied from the
	// StorageClass at creation.
	// +optional
	ReclaimPolicy *corev1.PersistentVolumeReclaimPolicy `json:"reclaimPolicy,omitempty"`

	// The ObjectBucketClaim that this bucket is bound to.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=object
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	// +optional
	ClaimRef *corev1.ObjectReference `json:"claimRef,omitempty"`

	// Where the bucket is.
	// +nullable
	// +optional
	Endpoint *Endpoint `json:"endpoint,omitempty"`

	// This field is always empty, because the keys are only in the claim's Secret. It exists because older manifests
	// have it.
	// +kubebuilder:validation:Type=object
	// +nullable
	// +optional
	Authentication Authentication `json:"authentication,omitempty"`

	// What the operator must know to delete the bucket later, for example the user that was
	// created for it.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=object
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	// +optional
	AdditionalState map[string]string `json:"additionalState,omitempty"`
}

// Endpoint specifies where a bucket is.
type Endpoint struct {
	// Host name or address of the object store.
	// +optional
	BucketHost string `json:"bucketHost,omitempty"`

	// TCP port of the object store.
	// +optional
	BucketPort int32 `json:"bucketPort,omitempty"`

	// Name of the bucket.
	// +optional
	BucketName string `json:"bucketName,omitempty"`

	// The S3 region.
	// +optional
	Region string `json:"region,omitempty"`

	// Part of a region; not used by Ceph.
	// +optional
	SubRegion string `json:"subRegion,omitempty"`

	// Settings of the bucket, as the claim gave them.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=object
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	// +optional
	AdditionalConfig map[string]string `json:"additionalConfig,omitempty"`
}

// Authentication discards its content when it is decoded, as the API server does by pruning, so an ObjectBucket
// never contains credentials. In JSON it is an object. The Go type is a slice only to reproduce the upstream
// schema, which declares items on that object.
//
// +kubebuilder:validation:Type=object
type Authentication []AuthenticationItem

// AuthenticationItem has no fields. It exists only for the schema: see Authentication.
//
// +kubebuilder:pruning:PreserveUnknownFields
type AuthenticationItem struct{}

// UnmarshalJSON accepts an object or null, and always sets a to nil.
func (a *Authentication) UnmarshalJSON(raw []byte) error {
	*a = nil
	raw = bytes.TrimSpace(raw)
	isObject := len(raw) > 0 && raw[0] == '{'
	if isObject || string(raw) == "null" {
		return nil
	}
	return fmt.Errorf("reading spec.authentication: want an object, got %.20q", raw)
}

// ObjectBucketStatus is the observed state of a bucket.
type ObjectBucketStatus struct {
	// Bound, Released or Failed.
	// +optional
	Phase ObjectBucketPhase `json:"phase,omitempty"`

	// The generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// The current conditions of the bucket.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []cephv1.Problem `json:"problems,omitempty"`
}

// ObjectBucket is a bucket that was created for a claim. The operator creates and removes it.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName={ob,obs}
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Bucket",type=string,JSONPath=`.spec.endpoint.bucketName`
// +kubebuilder:printcolumn:name="Claim-Namespace",type=string,JSONPath=`.spec.claimRef.namespace`
// +kubebuilder:printcolumn:name="Claim",type=string,JSONPath=`.spec.claimRef.name`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ObjectBucket struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// The bucket.
	Spec ObjectBucketSpec `json:"spec,omitempty"`

	// The observed state.
	// +kubebuilder:pruning:PreserveUnknownFields
	// +optional
	Status ObjectBucketStatus `json:"status,omitempty"`
}

// ObjectBucketList is a list of ObjectBuckets.
//
// +kubebuilder:object:root=true
type ObjectBucketList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ObjectBucket `json:"items"`
}
