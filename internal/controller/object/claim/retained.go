package claim

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// This file lets a new claim take over an existing bucket, as after a rename of the claim, a revert, or a restore of its
// namespace. There are two ways: the bucket is kept for the claim's namespace, or an administrator has consented.

// bucketKeptForClaim returns the name of the latest bucket in the claim's store that is kept under the claim's name.
func (s state) bucketKeptForClaim() (name string, found bool) {
	for _, record := range slices.Backward(s.keptInNamespace) {
		if record.WantedBy(s.claim) && record.Store() == s.storeKey && !record.Purging() {
			return record.Bucket(), true
		}
	}
	return "", false
}

// observeNewClaim decides whether a claim without an ObjectBucket may create its bucket, or take over the existing one. It
// records a takeover in observed.desiredOB.
func (c *controller) observeNewClaim(ctx context.Context, observed *state, store *objectstore.Store) error {
	if observed.bucket == nil {
		return observed.checkKeptLimit()
	}
	if observed.bucketOwnedBy(observed.user) {
		return nil
	}

	// A stale cache is enough to go on waiting, but not to give the bucket away.
	for _, from := range []client.Reader{c.reader.Cache, c.reader.Live} {
		if err := observed.readKept(ctx, from); err != nil {
			return err
		}
		allowed, err := observed.mayTakeOver(ctx, from)
		if err != nil || !allowed {
			return err
		}
	}

	observed.takeOver()
	var err error
	observed.user, err = store.User(ctx, observed.User)
	return err
}

// mayTakeOver reports whether the claim may have the existing bucket. The error is a wait if time or consent would help.
func (s state) mayTakeOver(ctx context.Context, from client.Reader) (bool, error) {
	list, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return false, err
	}
	for i := range list.Items {
		binding := objectstore.BindingOf(&list.Items[i])
		ownsBucket := binding.Bucket == s.Bucket && binding.User == s.bucket.Owner && !binding.Granted
		if ownsBucket && !keptbuckets.Is(&list.Items[i]) {
			return false, nil // even if that claim is being deleted, because it has yet to revoke its key
		}
	}

	record := keptbuckets.Record{ObjectBucket: s.kept}
	// The consent is on the StorageClass, which tenants cannot write.
	consent := names.BucketForAnnotation + string(s.claim.UID)

	// The order matters: the reasons to refuse come first.
	switch {
	case s.kept != nil && record.Purging():
		return false, kit.Waiting(kit.Wait{
			Reason: ReasonPurging, For: 5 * time.Second,
			Message: "spec.bucketName: an earlier bucket " + s.Bucket + " is being deleted",
			Remedy:  advice.Do("choose another name"),
		})
	// The claim gets the key of the bucket's owner, so that must be a user for claims, or the one that the claim asks for.
	case !hasGeneratedName(s.bucket.Owner) && s.bucket.Owner != s.config.BucketOwner:
		return false, nil
	case s.keptWithItsUser() && record.Claim().Namespace == s.claim.Namespace, s.class.Annotations[consent] == s.Bucket:
		return true, nil
	}
	remedy := advice.Do("choose another name").
		Then("or have an administrator check that its data is this namespace's, and then consent").
		Command("kubectl annotate storageclass %s %s=%s "+names.FieldManagerFlag, s.class.Name, consent, s.Bucket)
	return false, blockedUntil(ReasonNotOwned, remedy, "spec.bucketName: bucket %s exists and belongs to user %s", s.Bucket, s.bucket.Owner)
}

// keptWithItsUser reports whether the bucket is kept, and still belongs to the user in its record. An administrator may have
// linked it to another user since.
func (s state) keptWithItsUser() bool {
	return s.kept != nil && objectstore.BindingOf(s.kept).User == s.bucket.Owner
}

// takeOver records the existing bucket and its user in the claim's new ObjectBucket.
func (s *state) takeOver() {
	record := s.desiredOB.Spec.AdditionalState
	wasKept := s.keptWithItsUser()
	if wasKept {
		// The new claim inherits the list of managed settings, so that configure removes those that its spec lacks.
		setState(s.desiredOB, stateOwner, s.kept.Spec.AdditionalState[stateOwner])
		setState(s.desiredOB, stateManaged, s.kept.Spec.AdditionalState[stateManaged])
	}
	if wasKept || hasGeneratedName(s.bucket.Owner) {
		s.User = s.bucket.Owner
	}
	record[bucketnames.StateUser] = s.User

	// A bucket of a bucketOwner is recognized by its marker. Unless it was kept, bind then finishes the hand-over to that user.
	if !hasGeneratedName(s.bucket.Owner) || record[stateOwner] != "" {
		record[stateMarker] = s.bucket.Marker
	}

	// A bucket that was retained stays so, whatever the new claim's StorageClass says.
	if !wasKept || (keptbuckets.Record{ObjectBucket: s.kept}).Retained() {
		s.desiredOB.Spec.ReclaimPolicy = new(corev1.PersistentVolumeReclaimRetain)
	}
}

// endRetention returns the next step in taking the claim's bucket from its record, if it has one. The first step changes the
// record, and so fails if a purge has begun meanwhile. The record goes only once the claim's own ObjectBucket exists.
func (s state) endRetention() []kit.Action {
	switch {
	case s.kept == nil || !s.createdBucket():
		return nil
	case s.storedOB == nil:
		return []kit.Action{kit.Edit("taking over kept bucket "+s.Bucket, s.kept, func(ob *objectBucket) { setState(ob, stateTakenBy, string(s.claim.UID)) })}
	}
	return deleteObjectBucket(s.kept)
}
