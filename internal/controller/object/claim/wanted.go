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

// renameWindow is how long a deleted claim keeps a bucket with objects for a claim that has not appeared yet. To a GitOps
// tool, a rename is a creation and a deletion, and Argo CD deletes first.
const renameWindow = time.Minute

// others is what the other objects want of the bucket of a deleted claim.
type others struct {
	// sharers are the bound claims that depend on the bucket, or on the grant that this claim removes.
	sharers []string
	// heir is a claim of the same namespace that waits to take the bucket over, or "".
	heir string
	// takenOver means that another claim now has both the bucket and its user.
	takenOver bool
	// keptFor is any other claim that names the bucket, or "". It gets the bucket only with an administrator's consent.
	keptFor string
	// accident says what shows that nobody has asked for the deletion of this claim in particular, or is "".
	accident string
}

// retains reports whether a StorageClass, which may be nil, keeps the buckets of its claims.
func retains(class *storagev1.StorageClass) bool {
	return class != nil && ptr.Deref(class.ReclaimPolicy, "") == corev1.PersistentVolumeReclaimRetain
}

// observeOthers sets observed.others. It reads the cache, and reads everything again live if the result would destroy objects.
func (c *controller) observeOthers(ctx context.Context, observed *state) (err error) {
	if observed.bucket == nil {
		return nil
	}

	observed.others, err = observed.readOthers(ctx, c.reader.Cache)
	if err != nil {
		return err
	}
	if observed.destroysObjects() && observed.awaitOthers() == nil {
		if observed.others, err = observed.readOthers(ctx, c.reader.Live); err != nil {
			return err
		}
	}

	observed.accident, err = observed.findAccident(ctx, c.reader.Live)
	return err
}

// readOthers finds the other claims that have the bucket or ask for it.
func (s state) readOthers(ctx context.Context, from client.Reader) (found others, _ error) {
	records, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return found, err
	}

	// A claim is served once it has a bucket of its own, or shares this one.
	served := map[kit.Key]bool{}
	recorded := map[kit.Key]bool{}
	for i := range records.Items {
		ob := &records.Items[i]
		binding := objectstore.BindingOf(ob)
		if binding.Bucket == "" || binding.Bucket == s.Bucket {
			if err := kube.CheckReadable(ctx, ob); err != nil {
				return found, err // it may share the bucket
			}
		}
		if ob.Name == s.ob.Name {
			continue
		}

		claim := claimOf(ob)
		recorded[claim] = true
		isBound := ob.Status.Phase == bucketv1alpha1.ObjectBucketBound
		sameUser := binding.User == s.User
		grantOnOwnBucket := binding.Granted && !s.Granted
		switch {
		case !s.isSameBucket(ob):
			served[claim] = true
		case sameUser && !s.Granted && !binding.Granted:
			found.takenOver = found.takenOver || ob.Status.Phase != bucketv1alpha1.ObjectBucketReleased
		case isBound && (sameUser || grantOnOwnBucket):
			served[claim] = true
			found.sharers = append(found.sharers, "ObjectBucketClaim "+claim.String())
		}
	}
	slices.Sort(found.sharers)

	naming, err := s.claimsNamingBucket(ctx, from)
	for _, claim := range naming {
		switch {
		case served[claim]:
			continue
		case claim.Namespace == s.claim.Namespace && !recorded[claim]:
			found.heir = "ObjectBucketClaim " + claim.String()
		default:
			found.keptFor = "ObjectBucketClaim " + claim.String()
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
	if marker := ob.Spec.AdditionalState[stateMarker]; marker != "" {
		return marker == s.bucket.Marker // all stores of a realm serve the bucket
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

// findAccident returns the value of others.accident.
func (s state) findAccident(ctx context.Context, live client.Reader) (string, error) {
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
	case s.stored.DeletionTimestamp != nil && s.objectCount() > 0:
		return kit.Name(s.stored) + " is being deleted too", nil
	case s.wasAskedFor() && s.destroysObjects():
		// The revert of a rename prunes the new claim, and cannot bring back this one.
		return "another claim has asked for it, and is gone again", nil
	}
	return "", nil
}

// wasAskedFor reports whether another claim has named the bucket since this claim was deleted. A claim whose deletion
// is undone has a new UID, which ends that.
func (s state) wasAskedFor() bool {
	return s.stored.Spec.AdditionalState[stateAskedFor] == string(s.claim.UID)
}

// recordRequest returns the action that makes wasAskedFor true, if it should be and is not.
func (s state) recordRequest() []kit.Action {
	requested := s.heir != "" || s.keptFor != ""
	if s.wasAskedFor() || s.takenOver || !s.createdBucket() || !requested {
		return nil
	}
	return edit(s.stored, func(ob *objectBucket) { setState(ob, stateAskedFor, string(s.claim.UID)) })
}

// deletesBucket reports whether the bucket goes with the claim, once nothing holds the deletion up.
func (s state) deletesBucket() bool {
	policy := ptr.Deref(s.ob.Spec.ReclaimPolicy, "")
	return s.createdBucket() && policy == corev1.PersistentVolumeReclaimDelete && s.keptFor == "" && !s.takenOver
}

func (s state) destroysObjects() bool { return s.deletesBucket() && s.objectCount() > 0 }

// awaitOthers returns why the claim must keep its bucket and its key for now, or nil.
func (s state) awaitOthers() *kit.Wait {
	wait := &kit.Wait{Reason: kit.ReasonHasDependents, Blocked: true, For: 10 * time.Second}
	keep := "to keep the bucket, set spec.reclaimPolicy of " + kit.Name(s.ob) + " to Retain"
	force := "set the claim's annotation " + names.ForceDeletionAnnotation + "=true"
	forced := child.Forced(s.claim)
	windowLeft := s.claim.DeletionTimestamp.Add(renameWindow).Sub(s.now)

	// The reasons that can last come first, so that they are reported at once.
	switch {
	case s.takenOver:
		return nil
	case s.heir != "" && s.createdBucket():
		wait.Message = fmt.Sprintf("bucket %s is kept for %s, which has not taken it over yet", s.Bucket, s.heir)
		wait.Hint = "correct what that claim reports"
		wait.For = 2 * time.Second
	case s.deletesBucket() && len(s.sharers) > 0:
		wait.Message = "bucket " + s.Bucket + " is also used by " + kit.Few(s.sharers)
		wait.Hint = keep + "; to destroy it, delete them"
	case s.accident != "" && !forced:
		wait.Message = fmt.Sprintf("bucket %s and its key stay, because %s", s.Bucket, s.accident)
		wait.Hint = "to revoke the key, " + force
		if s.destroysObjects() {
			wait.Hint = fmt.Sprintf("%s; to destroy its %d objects, %s", keep, s.objectCount(), force)
		}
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
