package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Finalizer is set on bucket claims, buckets, and a claim's ConfigMap and Secret, so that the
// bucket is released before the claim is removed.
const Finalizer = "objectbucket.io/finalizer"

// ObjectBucketClaimPhase is the lifecycle phase of a bucket claim.
type ObjectBucketClaimPhase string

// Phases of an ObjectBucketClaim.
const (
	ObjectBucketClaimPending  ObjectBucketClaimPhase = "Pending"
	ObjectBucketClaimBound    ObjectBucketClaimPhase = "Bound"
	ObjectBucketClaimReleased ObjectBucketClaimPhase = "Released"
	ObjectBucketClaimFailed   ObjectBucketClaimPhase = "Failed"
)

// ObjectBucketClaimSpec describes the requested bucket.
type ObjectBucketClaimSpec struct {
	// The StorageClass that specifies the object store and reclaim policy. It cannot change once
	// the claim is bound.
	// +optional
	StorageClassName string `json:"storageClassName,omitempty"`

	// The exact name of the bucket. Set this or generateBucketName, not both.
	// If a bucket of that name exists, the claim is refused.
	// Changing it later has no effect.
	// +optional
	BucketName string `json:"bucketName,omitempty"`

	// A prefix for the bucket name; a random suffix is appended. Changing it later has no effect.
	// +optional
	GenerateBucketName string `json:"generateBucketName,omitempty"`

	// Settings of the bucket, for example maxObjects, maxSize, bucketMaxObjects,
	// bucketMaxSize, bucketPolicy, bucketLifecycle or bucketOwner, all as strings.
	// A change is applied to the bucket.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=object
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	// +optional
	AdditionalConfig map[string]string `json:"additionalConfig,omitempty"`

	// How long the previous S3 keys stay valid after a rotation, such as "10m". Default: one hour.
	// +optional
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(s|m|h)){1,3}$`
	KeyOverlap string `json:"keyOverlap,omitempty"`

	// The ObjectBucket bound to the claim. Set by the operator.
	// +optional
	ObjectBucketName string `json:"objectBucketName,omitempty"`
}

// ObjectBucketClaimStatus is the observed state of a claim.
type ObjectBucketClaimStatus struct {
	// Pending, Bound, Released or Failed.
	// +optional
	Phase ObjectBucketClaimPhase `json:"phase,omitempty"`

	// The generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// The current conditions of the bucket claim.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []cephv1.Problem `json:"problems,omitempty"`
}

// ObjectBucketClaim requests a bucket. Once it is Bound, a ConfigMap and Secret of the same name
// provide the endpoint and credentials.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName={obc,obcs}
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Bucket",type=string,JSONPath=`.spec.bucketName`
// +kubebuilder:printcolumn:name="Storage-Class",type=string,JSONPath=`.spec.storageClassName`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ObjectBucketClaim struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// The requested bucket.
	Spec ObjectBucketClaimSpec `json:"spec,omitempty"`

	// The observed state.
	// +kubebuilder:pruning:PreserveUnknownFields
	// +optional
	Status ObjectBucketClaimStatus `json:"status,omitempty"`
}

// ObjectBucketClaimList is a list of ObjectBucketClaims.
//
// +kubebuilder:object:root=true
type ObjectBucketClaimList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ObjectBucketClaim `json:"items"`
}
