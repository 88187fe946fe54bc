package objectstore

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Keys of an ObjectBucket's spec.additionalState. All but StateAccess and StateEndpoint are Rook's.
const (
	StateStoreName      = "objectStoreName"
	StateStoreNamespace = "objectStoreNamespace"
	StateUser           = "cephUser"
	// StateAccess is AccessOwner or AccessGrant.
	StateAccess = "access"
	// StateEndpoint is the parameter endpoint of the StorageClass, if it had one.
	StateEndpoint = "endpoint"
)

// Values of StateAccess.
const (
	// AccessOwner means that the claim created the bucket.
	AccessOwner = "owner"
	// AccessGrant means that the claim's StorageClass names the bucket.
	AccessGrant = "grant"
)

// Binding is what an ObjectBucket records about its claim. Unlike the claim's spec, a tenant cannot
// change it. The bucket is the claim's only once the ObjectBucket is Bound.
type Binding struct {
	Store        kit.Key
	Bucket, User string
	// Endpoint is "" or an argument of OpenAt. With it, Store need not exist or have a name.
	Endpoint string
	// Granted means that the claim may use the bucket's objects, but not configure it.
	Granted bool
}

// BindingOf reads an ObjectBucket. Fields may be empty until one from Rook has been adopted.
func BindingOf(ob *bucketv1alpha1.ObjectBucket) Binding {
	state := ob.Spec.AdditionalState
	return Binding{
		Store:  kit.Key{Namespace: state[StateStoreNamespace], Name: state[StateStoreName]},
		Bucket: ptr.Deref(ob.Spec.Endpoint, bucketv1alpha1.Endpoint{}).BucketName,
		User:   state[StateUser], Granted: state[StateAccess] != AccessOwner, Endpoint: state[StateEndpoint],
	}
}

// BucketNames returns the names that a claim's ObjectBucket can have, best first. Rook's name is the
// same for the claims a-b/c and a/b-c, and can be too long.
func BucketNames(claim kit.Key) []string {
	names := []string{"obc-" + claim.Namespace + "-" + claim.Name, "obc-" + names.Hash(claim.String())}
	return slices.DeleteFunc(names, func(name string) bool { return len(name) > validation.DNS1123SubdomainMaxLength })
}

// FindBucket returns the ObjectBucket that is bound to a claim, or nil if there is none yet.
func FindBucket(ctx context.Context, from client.Reader, claim *bucketv1alpha1.ObjectBucketClaim) (*bucketv1alpha1.ObjectBucket, error) {
	for _, name := range BucketNames(client.ObjectKeyFromObject(claim)) {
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
