package claim

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/ceph/go-ceph/rgw/admin"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// This file plans the deletion of a claim. That deletes no objects: the purge at the end of this file is for expiry.go.

// purgeBatch is the number of objects that one reconcile deletes. An overloaded gateway takes 50 ms
// for each, and a batch must end within objectstore.RequestTimeout.
const purgeBatch = 100

// observeDeletion reads what limits a deletion: other claims of the bucket, other buckets of the user, and the grant to revoke.
func (c *controller) observeDeletion(ctx context.Context, observed *state, store *objectstore.Store) (err error) {
	if err := observed.readKept(ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live)); err != nil {
		return err
	}
	if err := observed.readSharers(ctx, c.reader.Cache); err != nil {
		return err
	}
	if err := observed.readUserBuckets(ctx, store); err != nil {
		return err
	}

	// Only a grant on the bucket of another user has a policy statement to revoke.
	if !observed.Granted || observed.bucket == nil || observed.bucketOwnedBy(observed.user) {
		return nil
	}
	observed.policy, err = readPolicy(ctx, store, observed.bucket)
	policyInaccessible := objectstore.HasCode(err, "AccessDenied") || kit.WaitsFor(err, objectstore.ReasonNoOwnerKey)
	if observed.userIsGenerated() && policyInaccessible {
		return nil // deleting the user revokes the grant
	}
	return err
}

// readSharers sets s.sharers.
func (s *state) readSharers(ctx context.Context, from client.Reader) error {
	if s.bucket == nil {
		return nil
	}
	list, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}

	sharers, err := s.newRecord().Sharers(ctx, list.Items)
	for _, ob := range sharers {
		if ob.Name != s.desiredOB.Name && ob.Status.Phase != bucketv1alpha1.ObjectBucketReleased {
			s.sharers = append(s.sharers, objectstore.BindingOf(ob))
		}
	}
	return err
}

// readUserBuckets sets s.userBuckets.
func (s *state) readUserBuckets(ctx context.Context, store *objectstore.Store) (err error) {
	if s.hasGeneratedUser() {
		s.userBuckets, err = store.Admin.ListUsersBuckets(ctx, s.User)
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
		if plan.Pending() {
			return observed.pinToStore(plan)
		}

		plan.Do = deleteObjectBucket(observed.storedOB)
		if observed.isKept() {
			expiresAt, _ := keptbuckets.Record{ObjectBucket: observed.kept}.Expiry() // the record reports an invalid time
			plan.Events = []kit.Event{{Reason: ReasonKept, Message: fmt.Sprintf("bucket %s is kept as %s; until %s, creating this claim again gets it back",
				observed.Bucket, observed.kept.Name, expiresAt.Format(time.RFC3339))}}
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

// deleteObjectBucket removes an ObjectBucket, unless it has changed since it was read.
func deleteObjectBucket(ob *objectBucket) []kit.Action {
	release := kit.Edit("", ob, func(ob *objectBucket) { controllerutil.RemoveFinalizer(ob, bucketv1alpha1.Finalizer) })
	release.IfExists = true
	return []kit.Action{release, kit.Delete{Object: &objectBucket{Name: ob.Name, UID: ob.UID}}}
}

// reclaim plans the next step in releasing the claim's bucket, grant and user. It returns an empty plan if none is left.
func (s state) reclaim() kit.Plan {
	var plan kit.Plan
	sharesUser := slices.ContainsFunc(s.sharers, func(other objectstore.Binding) bool { return other.User == s.User })
	sharesOwnership := slices.ContainsFunc(s.sharers, func(other objectstore.Binding) bool { return other.User == s.User && !other.Granted })
	mustDecide := s.createdBucket() && !s.isKept()

	// The order matters: each case is reached only when the steps above it are done or do not apply. The bucket is recorded
	// before the key is revoked, so that a claim whose bucket cannot be recorded keeps serving.
	switch {
	case s.storedOB.Status.Phase == bucketv1alpha1.ObjectBucketBound:
		plan.Do = s.setPhase(bucketv1alpha1.ObjectBucketReleased)
	case sharesOwnership:
		return kit.Plan{} // the bucket, its user and the key are the other claim's
	// The bucket of a claim that was never bound is empty, and is deleted whatever the reclaim policy says.
	case mustDecide && !s.neverUsed() && s.worthKeeping():
		plan.Do = append(plan.Do, s.keepBucket())
	case mustDecide:
		plan.Do = append(plan.Do, s.deleteOrKeepBucket())
	// Claims with the same bucketOwner share one statement, which goes with the last of them.
	case s.policy.has(s.User) && !sharesUser:
		plan.Do = s.revokeGrant()
	case !s.hasGeneratedUser():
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
	return append(do, deleteObjectBucket(s.storedOB)...)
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
