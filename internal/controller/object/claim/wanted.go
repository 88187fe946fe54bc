package claim

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file decides whether a deleted claim may destroy its bucket and revoke its key. A deletion is not always meant to do
// that:
//   - The claim is renamed or moved in Git. A GitOps tool then deletes it and creates another that names the same bucket.
//   - Other claims use the bucket too.
//   - The claim is deleted by accident, for example together with its CRD.
//
// A claimant is another claim that names the bucket and does not have it yet.

// renameWindow is how long a deleted claim leaves a bucket with objects untouched, in case a claimant appears. To a GitOps
// tool, a rename is a creation and a deletion, and Argo CD deletes first.
const renameWindow = time.Minute

// others describes how other objects relate to the bucket of a deleted claim. Claims are named as "ObjectBucketClaim ns/name".
type others struct {
	// sharers are the bound claims that would lose access: grants on the bucket that this claim created, and claims with the
	// same user.
	sharers []string
	// heir is a claimant in the same namespace that has no ObjectBucket yet, or "". It is this claim under a new name, and
	// takes the bucket over by itself. The deletion waits for that.
	heir string
	// takenOver means that another claim now has both the bucket and its user.
	takenOver bool
	// otherClaimant is any other claimant, usually in another namespace, or "". It gets the bucket only with an administrator's
	// consent, so the deletion does not wait for it, but keeps the bucket.
	otherClaimant string
	// accidentSign is the evidence that the deletion is an accident, as the end of a message, or "". See findAccidentSign.
	accidentSign string
}

// retains reports whether a StorageClass, which may be nil, keeps the buckets of its claims.
func retains(class *storagev1.StorageClass) bool {
	return class != nil && ptr.Deref(class.ReclaimPolicy, "") == corev1.PersistentVolumeReclaimRetain
}

// observeOthers sets observed.others for a claim that is being deleted.
func (c *controller) observeOthers(ctx context.Context, observed *state) (err error) {
	if observed.bucket == nil {
		return nil
	}

	observed.others, err = observed.readOthers(ctx, c.reader.Cache)
	if err != nil {
		return err
	}
	// The cache may lack a claim that was just created. That matters only if the objects are about to be destroyed.
	if observed.destroysObjects() && observed.deletionWait() == nil {
		if observed.others, err = observed.readOthers(ctx, c.reader.Live); err != nil {
			return err
		}
	}

	observed.accidentSign, err = observed.findAccidentSign(ctx, c.reader.Live)
	return err
}

// readOthers finds the other claims that use the bucket or name it. It does not set accidentSign.
func (s state) readOthers(ctx context.Context, from client.Reader) (found others, _ error) {
	records, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return found, err
	}

	// Both maps are keyed by claim. A claim in hasBucket has another bucket or already shares this one, so it is no claimant.
	hasBucket := map[kit.Key]bool{}
	hasObjectBucket := map[kit.Key]bool{}
	for i := range records.Items {
		ob := &records.Items[i]
		binding := objectstore.BindingOf(ob)
		if binding.Bucket == "" || binding.Bucket == s.Bucket {
			if err := kube.CheckReadable(ctx, ob); err != nil {
				return found, err // an ObjectBucket that cannot be read may be a sharer's
			}
		}
		if ob.Name == s.desiredOB.Name {
			continue
		}

		claim := claimOf(ob)
		hasObjectBucket[claim] = true
		isBound := ob.Status.Phase == bucketv1alpha1.ObjectBucketBound
		sameUser := binding.User == s.User
		guestInOurBucket := binding.Granted && !s.Granted
		switch {
		// The other claim has a different bucket, even if the name is the same.
		case !s.isSameBucket(ob):
			hasBucket[claim] = true
		// Both ObjectBuckets record the bucket as their own, which is a takeover. If the other one is Released, its claim is
		// being deleted too, and keeps nothing.
		case sameUser && !s.Granted && !binding.Granted:
			found.takenOver = found.takenOver || ob.Status.Phase != bucketv1alpha1.ObjectBucketReleased
		// The other claim works only as long as this bucket, or the grant of the common user, exists.
		case isBound && (sameUser || guestInOurBucket):
			hasBucket[claim] = true
			found.sharers = append(found.sharers, "ObjectBucketClaim "+claim.String())
		}
	}
	slices.Sort(found.sharers)

	// Of the claims that name the bucket, those that have no bucket yet are the claimants.
	naming, err := s.claimsNamingBucket(ctx, from)
	for _, claim := range naming {
		switch {
		case hasBucket[claim]:
			continue
		case claim.Namespace == s.claim.Namespace && !hasObjectBucket[claim]:
			found.heir = "ObjectBucketClaim " + claim.String()
		default:
			found.otherClaimant = "ObjectBucketClaim " + claim.String()
		}
	}
	return found, err
}

// isSameBucket reports whether another ObjectBucket records the claim's bucket, which must exist.
func (s state) isSameBucket(ob *objectBucket) bool {
	binding := objectstore.BindingOf(ob)
	if binding.User == "" || binding.Bucket != s.Bucket {
		return false
	}
	// All stores of a realm serve the same buckets, so a recorded marker is better evidence than the store's name.
	if marker := ob.Spec.AdditionalState[stateMarker]; marker != "" {
		return marker == s.bucket.Marker
	}
	return binding.Store == s.Store || binding.Store.Name == "" // early versions of Rook recorded no store
}

// claimsNamingBucket returns the claims that are not being deleted, and that name the bucket themselves or through their
// StorageClass. It does not compare stores, because a claim's class may not exist yet.
func (s state) claimsNamingBucket(ctx context.Context, from client.Reader) (naming []kit.Key, _ error) {
	classes, err := kube.List(ctx, from, &storagev1.StorageClassList{})
	if err != nil {
		return nil, err
	}
	bucketOfClass := map[string]string{}
	for _, class := range classes.Items {
		bucketOfClass[class.Name] = class.Parameters["bucketName"]
	}

	claims, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketClaimList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, err
	}
	for i := range claims.Items {
		other := &claims.Items[i]
		namesBucket := other.Spec.BucketName == s.Bucket || bucketOfClass[other.Spec.StorageClassName] == s.Bucket
		if namesBucket && other.UID != s.claim.UID && other.DeletionTimestamp == nil {
			naming = append(naming, client.ObjectKeyFromObject(other))
		}
	}
	return naming, nil
}

// findAccidentSign returns the evidence that nobody meant to delete this claim in particular, or "" if there is none.
func (s state) findAccidentSign(ctx context.Context, live client.Reader) (string, error) {
	// Kubernetes deletes every object of a deleted CRD.
	crd := &unstructured.Unstructured{}
	crd.SetAPIVersion("apiextensions.k8s.io/v1")
	crd.SetKind("CustomResourceDefinition")
	found, err := kube.Get(ctx, live, kit.Key{Name: "objectbucketclaims." + claimKind().Group}, crd)
	if err != nil && !meta.IsNoMatchError(err) {
		return "", fmt.Errorf("checking whether the CRD of bucket claims is being deleted: %w", err)
	}

	switch {
	case found && crd.GetDeletionTimestamp() != nil:
		return kit.Name(crd) + " is being deleted", nil
	// Normally only the operator deletes an ObjectBucket, as the last step. Here something is deleting both kinds.
	case s.storedOB.DeletionTimestamp != nil && s.objectCount() > 0:
		return kit.Name(s.storedOB) + " is being deleted too", nil
	case s.hadClaimant() && s.destroysObjects():
		// The claim was renamed in Git, and the commit was reverted. The revert prunes the new claim, but cannot bring back
		// this one, which is still being deleted.
		return "another claim has asked for it, and is gone again", nil
	}
	return "", nil
}

// hadClaimant reports whether the bucket has had a claimant at any time since this claim was deleted. The record holds the
// claim's UID, so it expires when the deletion is undone, which gives the claim a new UID.
func (s state) hadClaimant() bool {
	return s.storedOB.Spec.AdditionalState[stateHadClaimant] == string(s.claim.UID)
}

// recordClaimant returns the action, if any is needed, that records in the ObjectBucket that there is a claimant. The record
// protects the bucket if the claimant disappears again.
func (s state) recordClaimant() []kit.Action {
	hasClaimant := s.heir != "" || s.otherClaimant != ""
	if s.hadClaimant() || s.takenOver || !s.createdBucket() || !hasClaimant {
		return nil
	}
	return edit(s.storedOB, func(ob *objectBucket) { setState(ob, stateHadClaimant, string(s.claim.UID)) })
}

// deletesBucket reports whether the bucket is deleted with the claim, once deletionWait returns nil.
func (s state) deletesBucket() bool {
	policy := ptr.Deref(s.desiredOB.Spec.ReclaimPolicy, "")
	return s.createdBucket() && policy == corev1.PersistentVolumeReclaimDelete && s.otherClaimant == "" && !s.takenOver
}

// destroysObjects reports whether the deletion would destroy data.
func (s state) destroysObjects() bool { return s.deletesBucket() && s.objectCount() > 0 }

// deletionWait returns why the claim must keep its bucket and its key for now, or nil.
func (s state) deletionWait() *kit.Wait {
	wait := &kit.Wait{Reason: kit.ReasonHasDependents, Blocked: true, For: 10 * time.Second}
	keep := "to keep the bucket, set spec.reclaimPolicy of " + kit.Name(s.desiredOB) + " to Retain"
	force := "set the claim's annotation " + names.ForceDeletionAnnotation + "=true"
	forced := child.Forced(s.claim)
	windowLeft := s.claim.DeletionTimestamp.Add(renameWindow).Sub(s.now)

	// The rename window is the last case, so that a wait that needs someone to act is reported at once, and not a minute later.
	switch {
	case s.takenOver:
		return nil
	// The claim was renamed. The heir can take the bucket over only while this claim exists.
	case s.heir != "" && s.createdBucket():
		wait.Message = fmt.Sprintf("bucket %s is kept for %s, which has not taken it over yet", s.Bucket, s.heir)
		wait.Hint = "correct what that claim reports"
		wait.For = 2 * time.Second
	case s.deletesBucket() && len(s.sharers) > 0:
		wait.Message = "bucket " + s.Bucket + " is also used by " + kit.Few(s.sharers)
		wait.Hint = keep + "; to destroy it, delete them"
	case s.accidentSign != "" && !forced:
		wait.Message = fmt.Sprintf("bucket %s and its key stay, because %s", s.Bucket, s.accidentSign)
		wait.Hint = "to revoke the key, " + force
		if s.destroysObjects() {
			wait.Hint = fmt.Sprintf("%s; to destroy its %d objects, %s", keep, s.objectCount(), force)
		}
	// The claim may have been renamed by a tool that deletes before it creates.
	case s.createdBucket() && s.objectCount() > 0 && windowLeft > 0 && !forced:
		return &kit.Wait{
			Reason: ReasonRenameWindow, For: min(windowLeft, 10*time.Second),
			Message: "bucket " + s.Bucket + " is left as it is for one minute, in case a renamed claim asks for it",
			Hint:    kit.UndoDeletion(s.claim, claimKind(), ""),
		}
	default:
		return nil
	}
	return wait
}
