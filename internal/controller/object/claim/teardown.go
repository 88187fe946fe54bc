package claim

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/ceph/go-ceph/rgw/admin"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file plans the deletion of a claim. File wanted.go decides whether the bucket is deleted with it.

// purgeBatch is the number of objects that one reconcile deletes. An overloaded gateway takes 50 ms
// for each, and a batch must end within objectstore.RequestTimeout.
const purgeBatch = 100

// observeDeletion reads what limits a deletion: other claims of the bucket, other buckets of the user, and the grant to revoke.
func (c *controller) observeDeletion(ctx context.Context, observed *state, store *objectstore.Store) (err error) {
	if err := c.observeOthers(ctx, observed); err != nil {
		return err
	}

	if observed.user != nil && observed.userIsGenerated() {
		if observed.userBuckets, err = store.Admin.ListUsersBuckets(ctx, observed.User); err != nil {
			return err
		}
	}

	// Only a grant on the bucket of another user has a policy statement to revoke.
	if !observed.Granted || observed.bucket == nil || observed.bucketOwnedBy(observed.user) {
		return nil
	}
	observed.policy, err = readPolicy(ctx, store, observed.bucket)
	waiting, waits := errors.AsType[*kit.WaitError](err)
	noOwnerKey := waits && waiting.Wait.Reason == objectstore.ReasonNoOwnerKey
	policyInaccessible := objectstore.HasCode(err, "AccessDenied") || noOwnerKey
	if observed.userIsGenerated() && policyInaccessible {
		return nil // deleting the user revokes the grant
	}
	return err
}

// Teardown implements kit.Controller.
func (*controller) Teardown(_ *bucketClaim, observed state) kit.Plan {
	if observed.err != nil {
		return kit.Plan{Err: observed.err}
	}

	var plan kit.Plan
	if observed.desiredOB != nil {
		plan = observed.reclaim()
		if len(plan.Do) > 0 || plan.Wait != nil {
			return observed.pinToStore(plan)
		}

		plan.Do = observed.deleteObjectBucket()
		if observed.createdBucket() && observed.otherClaimant != "" && !observed.takenOver {
			plan.Events = []kit.Event{{Reason: ReasonKept, Message: "bucket " + observed.Bucket + " is kept, because " + observed.otherClaimant + " names it"}}
		}
	}

	// The claim's own finalizer goes last, so that an interrupted deletion is resumed.
	for _, obj := range observed.publishedObjects() {
		if rgwuser.MayOverwrite(obj, observed.claim, provisionerLabel) {
			plan.Do = append(plan.Do, removeFinalizer(obj)...) // garbage collection deletes it
		}
	}
	plan.Do = append(plan.Do, removeFinalizer(observed.claim)...)
	return observed.pinToStore(plan)
}

func removeFinalizer(obj kit.Object) []kit.Action {
	return edit(obj, func(obj kit.Object) { controllerutil.RemoveFinalizer(obj, bucketv1alpha1.Finalizer) })
}

func (s state) deleteObjectBucket() []kit.Action {
	return append(removeFinalizer(s.storedOB), kit.Delete{Object: &objectBucket{Name: s.storedOB.Name, UID: s.storedOB.UID}})
}

// reclaim plans the next step in releasing the claim's bucket, grant and user. It returns an empty plan if none is left.
func (s state) reclaim() kit.Plan {
	var plan kit.Plan
	deletesBucket := s.deletesBucket()
	wait := s.deletionWait()
	recordClaimant := s.recordClaimant()

	// The order matters: each case is reached only when the steps above it are done or do not apply.
	switch {
	case s.storedOB.Status.Phase == bucketv1alpha1.ObjectBucketBound:
		plan.Do = s.setPhase(bucketv1alpha1.ObjectBucketReleased)
	case s.takenOver:
		return kit.Plan{} // the bucket, its user and the key are now the other claim's
	case len(recordClaimant) > 0:
		plan.Do = recordClaimant
	// The bucket of a claim that was never bound is empty, and is deleted whatever the reclaim policy says.
	case s.createdBucket() && s.neverUsed():
		plan.Do = append(plan.Do, s.deleteBucket(keepObjects))
	case wait != nil:
		plan.Wait = wait
	case deletesBucket && s.objectCount() > purgeBatch:
		// One large bucket at a time leaves the store's other request slots free.
		plan.Do = append(plan.Do, exclusive{s.purge(), "purge"})
		plan.Wait = &kit.Wait{Reason: ReasonPurging, Message: fmt.Sprintf("bucket %s has %d objects left", s.Bucket, s.objectCount()), For: time.Millisecond}
	case deletesBucket:
		plan.Do = append(plan.Do, s.purge())
		plan.Wait = &kit.Wait{Reason: ReasonPurging, Message: "deleting bucket " + s.Bucket, For: 10 * time.Millisecond}
	// Claims with the same bucketOwner share one statement, which goes with the last of them.
	case s.policy.has(s.User) && len(s.sharers) == 0:
		plan.Do = s.revokeGrant()
	case s.user == nil || !s.userIsGenerated():
		return kit.Plan{} // the user is gone, or was not created for the claim
	case len(s.userBuckets) > 0:
		plan.Do = rgwuser.Revoke(s.user) // the user stays as the owner of its buckets, but the tenant's key stops working
	default:
		plan.Do = append(plan.Do, rgwuser.Remove(s.User))
	}
	return plan
}

// revokeGrant returns the action, if any is needed, that removes the statement of the claim's user from the bucket's policy.
func (s state) revokeGrant() []kit.Action {
	return s.writePolicy(sets.New(statement{sid: s.User}.item()), policy{})
}

// neverUsed reports whether nobody can have used what was created for the claim: it is new, no credentials
// were published, and the bucket is empty or not the claim's.
func (s state) neverUsed() bool {
	// The user's name has another UID if the claim was restored or has taken a bucket over. Its data may be older than the
	// claim.
	restored := s.User != generatedUser(s.claim)
	if s.wasBound() || restored {
		return false
	}
	return !s.createdBucket() || s.objectCount() == 0
}

// rollBack removes what was created for a claim that cannot be bound.
func (s state) rollBack() []kit.Action {
	do := s.revokeGrant()
	if s.createdBucket() {
		do = append(do, s.deleteBucket(keepObjects))
	}
	if s.user != nil {
		do = append(do, rgwuser.Remove(s.User))
	}
	return append(do, s.deleteObjectBucket()...)
}

// confirmBucket checks that the name still means the observed bucket, with the same owner.
func (s state) confirmBucket(ctx context.Context, store *objectstore.Store) error {
	live, err := store.Bucket(ctx, s.Bucket)
	if err != nil {
		return err
	}
	if live == nil || live.Marker != s.bucket.Marker || live.Owner != s.bucket.Owner {
		return kit.Waiting(kit.Wait{Reason: kit.ReasonInProgress, Message: "bucket " + s.Bucket + " changed during the reconcile", For: time.Second})
	}
	return nil
}

// Arguments of deleteBucket.
const (
	keepObjects  = false
	purgeObjects = true
)

// deleteBucket deletes an empty bucket, and its unfinished multipart uploads. If the bucket's policy denies that,
// it falls back to Admin Ops, which also deletes any remaining objects if withObjects is true.
// A multisite store has no such fallback.
func (s state) deleteBucket(withObjects bool) objectstore.Change {
	return objectstore.Change{What: "deleting bucket " + s.Bucket, Run: func(ctx context.Context, store *objectstore.Store) error {
		api, err := asOwner(ctx, store, s.bucket)
		if err != nil {
			return err
		}
		if err := s.confirmBucket(ctx, store); err != nil {
			return err
		}

		// A secondary zone forwards only S3 requests to the master. After Admin Ops, the master would keep the bucket.
		_, err = api.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &s.Bucket})
		deniedByPolicy := objectstore.HasCode(err, "AccessDenied")
		if deniedByPolicy && !store.Object.Spec.IsMultisite() {
			err = store.Admin.RemoveBucket(ctx, admin.Bucket{Bucket: s.Bucket, PurgeObject: &withObjects})
		}
		return objectstore.Ignore(err, "NoSuchBucket", "NoSuchKey")
	}}
}

// purge deletes one batch of object versions, and after the last one the bucket. Unlike a purge
// through Admin Ops, S3 takes a bounded time and respects object locks and policies.
func (s state) purge() objectstore.Change {
	return objectstore.Change{What: "deleting the objects of bucket " + s.Bucket, Run: func(ctx context.Context, store *objectstore.Store) error {
		api, err := asOwner(ctx, store, s.bucket)
		if err != nil {
			return err
		}

		page, err := api.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{
			Bucket: &s.Bucket, MaxKeys: aws.Int32(purgeBatch), EncodingType: s3types.EncodingTypeUrl,
		})
		if err != nil {
			return err
		}

		// The check follows the listing, so that the listed objects are those of the claim's bucket.
		if err := s.confirmBucket(ctx, store); err != nil {
			return err
		}
		if err := deleteVersions(ctx, api, s.Bucket, page); err != nil {
			return err
		}

		if aws.ToBool(page.IsTruncated) {
			return nil // the next reconcile deletes the next batch
		}
		last := s.deleteBucket(purgeObjects)
		return kit.Step(ctx, "deleting", last.What, func(ctx context.Context) error { return last.Run(ctx, store) })
	}}
}

// deleteVersions deletes the object versions and delete markers of one page of a listing, whose keys are URL-encoded.
func deleteVersions(ctx context.Context, api *s3.Client, bucket string, page *s3.ListObjectVersionsOutput) error {
	versions := page.Versions
	for _, marker := range page.DeleteMarkers {
		versions = append(versions, s3types.ObjectVersion{Key: marker.Key, VersionId: marker.VersionId})
	}

	var batch []s3types.ObjectIdentifier
	for _, version := range versions {
		key, err := url.PathUnescape(aws.ToString(version.Key))
		if err != nil {
			return err
		}
		printable := !strings.ContainsFunc(key, func(r rune) bool { return !unicode.IsPrint(r) })
		if printable {
			batch = append(batch, s3types.ObjectIdentifier{Key: &key, VersionId: version.VersionId})
			continue
		}

		// The batch request is XML, which cannot hold every character.
		if _, err := api.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key, VersionId: version.VersionId}); err != nil {
			return err
		}
	}
	if len(batch) == 0 {
		return nil
	}

	out, err := api.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &bucket, Delete: &s3types.Delete{Objects: batch}}, withContentMD5)
	if err != nil {
		return err
	}
	if len(out.Errors) > 0 {
		return fmt.Errorf("the gateway answers %s; an object lock or the bucket's policy may protect them", aws.ToString(out.Errors[0].Code))
	}
	if len(out.Deleted) < len(batch) {
		return fmt.Errorf("the gateway confirms only %d of %d deletions", len(out.Deleted), len(batch))
	}
	return nil
}
