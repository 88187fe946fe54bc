package claim

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// This file lets a new claim take over an existing bucket, as after a rename of the claim or a restore of its namespace. The
// holder of a bucket is the ObjectBucket that records it as its own.

// takeOverIfAllowed records in observed.desiredOB the existing bucket that a new claim names, if that is safe. There are two
// ways: the bucket's claim is in the same namespace and is being deleted, or an administrator has consented.
func (c *controller) takeOverIfAllowed(ctx context.Context, observed *state, store *objectstore.Store) error {
	if observed.storedOB != nil || observed.Granted || observed.bucket == nil || observed.bucketOwnedBy(observed.user) {
		return nil
	}

	// A stale cache is enough to go on waiting, but not to give the bucket away.
	var holder *objectBucket
	for _, from := range []client.Reader{c.reader.Cache, c.reader.Live} {
		var err error
		if holder, err = observed.findHolder(ctx, from); err != nil {
			return err
		}

		allowed, err := observed.mayTakeOver(ctx, from, holder)
		if err != nil || !allowed {
			return err
		}
	}

	observed.takeOver(holder)
	var err error
	observed.user, err = store.User(ctx, observed.User)
	return err
}

// findHolder returns the ObjectBucket of the claim that owns the bucket, or nil.
func (s state) findHolder(ctx context.Context, from client.Reader) (holder *objectBucket, _ error) {
	list, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, err
	}

	for i := range list.Items {
		ob := &list.Items[i]
		binding := objectstore.BindingOf(ob)
		ownsBucket := binding.Bucket == s.Bucket && binding.User == s.bucket.Owner && !binding.Granted

		// During a takeover, the old and the new ObjectBucket both record the bucket. The one that is not Released is the
		// holder.
		if ownsBucket && (holder == nil || holder.Status.Phase == bucketv1alpha1.ObjectBucketReleased) {
			holder = ob
		}
	}
	return holder, nil
}

// mayTakeOver reports whether the claim may have the existing bucket. The error is a wait if consent would allow it.
// holder may be nil.
func (s state) mayTakeOver(ctx context.Context, from client.Reader, holder *objectBucket) (bool, error) {
	// Only a claim that still exists proves that the data is this tenant's, because a namespace can get a new tenant.
	if holder != nil {
		if claimOf(holder).Namespace != s.claim.Namespace {
			return false, nil
		}
		earlier, err := kube.Lookup[bucketClaim](ctx, from, claimOf(holder))
		return earlier != nil && earlier.UID == holder.Spec.ClaimRef.UID && earlier.DeletionTimestamp != nil, err
	}

	// The claim gets the key of the bucket's owner, so that must be a user for claims, or the one that the claim asks for.
	if !hasGeneratedName(s.bucket.Owner) && s.bucket.Owner != s.config.BucketOwner {
		return false, nil
	}

	// The consent is on the StorageClass, which tenants cannot write.
	consent := names.BucketForAnnotation + string(s.claim.UID)
	if s.class.Annotations[consent] != s.Bucket {
		return false, blockedUntil(ReasonNotOwned,
			string(advice.Format("choose another name, or have an administrator check that its data is this namespace's, and then run: "+
				"kubectl annotate storageclass %s %s=%s "+names.FieldManagerFlag, s.class.Name, consent, s.Bucket)),
			"spec.bucketName: bucket %s exists and belongs to user %s", s.Bucket, s.bucket.Owner)
	}
	return true, nil
}

// takeOver records the existing bucket and its user in the claim's new ObjectBucket. holder may be nil.
func (s *state) takeOver(holder *objectBucket) {
	record := s.desiredOB.Spec.AdditionalState
	switch {
	case holder != nil:
		// The new claim inherits the list of managed settings, so that configure removes those that its spec lacks.
		setState(s.desiredOB, stateOwner, holder.Spec.AdditionalState[stateOwner])
		setState(s.desiredOB, stateManaged, holder.Spec.AdditionalState[stateManaged])
		s.User = s.bucket.Owner
	case hasGeneratedName(s.bucket.Owner):
		s.User = s.bucket.Owner
	}
	record[bucketnames.StateUser] = s.User

	// A bucket of a bucketOwner is recognized by its marker. Without a holder, bind then finishes the hand-over to that user.
	if !hasGeneratedName(s.bucket.Owner) {
		record[stateMarker] = s.bucket.Marker
	}

	// A bucket without a claim was retained, and stays so whatever the new claim's StorageClass says.
	if holder == nil || ptr.Deref(holder.Spec.ReclaimPolicy, "") != corev1.PersistentVolumeReclaimDelete {
		s.desiredOB.Spec.ReclaimPolicy = new(corev1.PersistentVolumeReclaimRetain)
	}
}
