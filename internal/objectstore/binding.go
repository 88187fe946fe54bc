package objectstore

import (
	"context"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// Binding is what an ObjectBucket records about its claim. Unlike the claim's spec, a tenant cannot
// change it. The bucket is the claim's only once the ObjectBucket is Bound.
type Binding struct {
	Store        kit.Key
	Bucket, User string
	// Endpoint is the host:port of the StorageClass parameter "endpoint", or "". If it is set, Store may be unnamed or not
	// exist. See OpenAt.
	Endpoint string
	// Granted means that the claim may use the bucket's objects, but not configure it.
	Granted bool
}

// BindingOf reads an ObjectBucket. Fields may be empty until one from Rook has been adopted.
func BindingOf(ob *bucketv1alpha1.ObjectBucket) Binding {
	state := ob.Spec.AdditionalState
	return Binding{
		Store:    kit.Key{Namespace: state[bucketnames.StateStoreNamespace], Name: state[bucketnames.StateStoreName]},
		Bucket:   ptr.Deref(ob.Spec.Endpoint, bucketv1alpha1.Endpoint{}).BucketName,
		User:     state[bucketnames.StateUser],
		Granted:  state[bucketnames.StateAccess] != bucketnames.AccessOwner,
		Endpoint: state[bucketnames.StateEndpoint],
	}
}

// FindBucket returns the ObjectBucket that is bound to a claim, or nil if there is none yet.
func FindBucket(ctx context.Context, from client.Reader, claim *bucketv1alpha1.ObjectBucketClaim) (*bucketv1alpha1.ObjectBucket, error) {
	for _, name := range bucketnames.ObjectBuckets(client.ObjectKeyFromObject(claim)) {
		ob, err := kube.Lookup[bucketv1alpha1.ObjectBucket](ctx, from, kit.Key{Name: name})
		if err != nil {
			return nil, err
		}

		ofClaim := ob != nil && ob.Spec.ClaimRef != nil && ob.Spec.ClaimRef.UID == claim.UID
		if ofClaim && ob.Status.Phase == bucketv1alpha1.ObjectBucketBound {
			return ob, nil
		}
	}
	return nil, nil
}
