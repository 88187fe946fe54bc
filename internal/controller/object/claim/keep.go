package claim

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file keeps the bucket of a deleted claim. Nothing tells a deletion that was meant from a rename, a move or a mistake
// in Git, so every bucket with objects is kept for a time in which a person can notice. File expiry.go ends that time.

const (
	defaultRetention = 3 * 24 * time.Hour
	// minKeptBytes is the least size that a kept bucket counts as. This also limits the number of records.
	minKeptBytes = 100 << 20
)

// parseRetention parses names.KeepDeletedAnnotation of a class of buckets. With an error, it returns the default.
func parseRetention(text string) (time.Duration, error) {
	switch text {
	case "":
		return defaultRetention, nil
	case "0s":
		return 0, nil
	}

	retention, err := volumes.ParseRetention(text)
	if err != nil {
		return defaultRetention, err
	}
	return retention, nil
}

// expiryFromNow returns when the bucket expires if its retention begins now.
func (s state) expiryFromNow() time.Time {
	retention, _ := parseRetention(s.desiredOB.Spec.AdditionalState[stateRetention]) // the claim has reported an invalid value
	return s.now.Add(retention)
}

// classProblems describes what is wrong with the annotations of a class.
func classProblems(class *storagev1.StorageClass) (problems []string) {
	const format = "%s of StorageClass %s: %v, so the default applies"
	if _, err := parseRetention(class.Annotations[names.KeepDeletedAnnotation]); err != nil {
		problems = append(problems, fmt.Sprintf(format, names.KeepDeletedAnnotation, class.Name, err))
	}
	if _, err := volumes.KeptLimit(class); err != nil {
		problems = append(problems, fmt.Sprintf(format, names.KeepDeletedLimitAnnotation, class.Name, err))
	}
	return problems
}

// newRecord returns the record for the claim's bucket, which must exist.
func (s state) newRecord() keptbuckets.Record {
	record := keptbuckets.Record{ObjectBucket: &objectBucket{
		Name:       keptbuckets.Name(s.Bucket, s.bucket.Marker),
		Finalizers: []string{bucketv1alpha1.Finalizer},
		Spec:       *s.desiredOB.Spec.DeepCopy(),
	}}
	record.Spec.ClaimRef = nil
	record.KeepFor(claimOf(s.desiredOB))
	record.SetExpiry(s.expiryFromNow())

	usage := s.bucket.Usage.RgwMain
	state := record.Spec.AdditionalState
	state[stateMarker] = s.bucket.Marker
	state[stateDeletedClaim] = string(s.claim.UID)
	state[keptbuckets.StateObjects] = strconv.FormatUint(s.objectCount(), 10)
	state[keptbuckets.StateBytes] = strconv.FormatUint(max(ptr.Deref(usage.Size, 0), ptr.Deref(usage.SizeActual, 0)), 10)
	return record
}

// isKept reports whether the deletion of this claim has recorded its bucket. An earlier claim's record does not count,
// because it would expire too soon. Neither does a record that lacks a Retain which was set since.
func (s state) isKept() bool {
	if s.kept == nil || s.kept.Spec.AdditionalState[stateDeletedClaim] != string(s.claim.UID) {
		return false
	}
	return keptbuckets.Record{ObjectBucket: s.kept}.Retained() || !keptbuckets.Record{ObjectBucket: s.desiredOB}.Retained()
}

// worthKeeping reports whether the claim's bucket, which must exist, has objects, other users or the policy Retain.
func (s state) worthKeeping() bool {
	return s.objectCount() > 0 || len(s.sharers) > 0 || s.newRecord().Retained()
}

// keepBucket writes the record of the claim's bucket.
func (s state) keepBucket() objectstore.Change {
	record := s.newRecord().ObjectBucket
	s.passOnUnknownKeys(record)
	write := kit.Patch{To: record}
	if s.kept != nil {
		write = kit.Edit("", s.kept, func(ob *objectBucket) {
			ob.Labels = record.Labels
			ob.Annotations = record.Annotations
			ob.Spec = record.Spec
		})
	}

	return objectstore.Change{What: "keeping bucket " + s.Bucket, Run: func(ctx context.Context, _ *objectstore.Store) error {
		err := kit.Write(ctx, write)
		if apierrors.IsForbidden(err) || apierrors.IsMethodNotSupported(err) { // as while the CRD is being deleted
			return blockedUntil(ReasonNotKept, advice.Do("let the operator create ObjectBuckets, or empty the bucket"),
				"bucket %s and its key stay, because the bucket cannot be recorded as kept: %v", s.Bucket, err)
		}
		return err
	}}
}

// passOnUnknownKeys copies the unknown keys of the claim and its ObjectBucket to the record, where they hold the purge. The claim
// itself does not wait, because its deletion revokes a key.
func (s state) passOnUnknownKeys(record *objectBucket) {
	// A tenant has written them, so the record gets only a few, and none of their values.
	const limit = 8
	unknown := slices.Concat(names.UnknownKeys(s.storedOB), names.UnknownKeys(s.claim))
	for _, key := range unknown[:min(len(unknown), limit)] {
		if key.Type == names.Label {
			metav1.SetMetaDataLabel(&record.ObjectMeta, key.Name, "")
		} else {
			metav1.SetMetaDataAnnotation(&record.ObjectMeta, key.Name, "")
		}
	}
}

// deleteOrKeepBucket deletes a bucket that seems empty. The gateway has the last word, because the bucket's statistics
// leave out delete markers, and an object may have been written since.
func (s state) deleteOrKeepBucket() objectstore.Change {
	remove := s.deleteBucket(keepObjects)
	return objectstore.Change{What: remove.What, Run: func(ctx context.Context, store *objectstore.Store) error {
		err := remove.Run(ctx, store)
		if objectstore.HasCode(err, "BucketNotEmpty", "AccessDenied") {
			return s.keepBucket().Run(ctx, store)
		}
		return err
	}}
}

// checkKeptLimit returns a wait if the claim may not create a bucket, because its namespace keeps too much in its class.
// Nothing is purged early. So the kept buckets exceed the limit by at most what the namespace had in use at one time.
func (s state) checkKeptLimit() error {
	limit, _ := volumes.KeptLimit(s.class) // classProblems reports an invalid limit

	var total float64
	for _, record := range s.keptInNamespace {
		if record.Spec.StorageClassName == s.class.Name && !record.Retained() {
			bytes, _ := record.Size()
			total += float64(max(bytes, minKeptBytes))
		}
	}
	if total < limit {
		return nil
	}

	remedy := advice.Do("wait until they expire, or have an administrator raise "+names.KeepDeletedLimitAnnotation+" on the StorageClass").
		Then("or purge those that nobody needs; to list them").Plugin(s.claim.Namespace, "bucket ls")
	return blockedUntil(ReasonKeptLimit, remedy,
		"the buckets of this namespace's deleted claims count as %s, and StorageClass %s allows no new bucket from %s",
		kit.Bytes(total), s.class.Name, kit.Bytes(limit))
}
