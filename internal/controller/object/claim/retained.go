package claim

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// ownedByPredecessor reports whether the bucket's owner may have been generated for an earlier claim of this name.
// A match does not prove that the data is this tenant's: the namespace may have a new tenant, and the users of early
// versions of Rook have random names.
func (s state) ownedByPredecessor() bool {
	uid := string(s.claim.UID)
	prefix := strings.TrimSuffix(generatedUser(s.claim), uid)
	rest, hasPrefix := strings.CutPrefix(s.bucket.Owner, prefix)
	restIsUID := strings.Count(rest, "-") == strings.Count(uid, "-") // and not the end of a longer claim name
	fromEarlyRook := strings.HasPrefix(s.bucket.Owner, "ceph-user-")
	return (hasPrefix && restIsUID) || fromEarlyRook
}

// observeRetained gives a claim without an ObjectBucket, such as a restored one, the bucket that an earlier claim has left.
// An administrator consents on the StorageClass, which tenants cannot write.
func (c *controller) observeRetained(ctx context.Context, s *state, store *objectstore.Store) error {
	if s.stored != nil || s.Granted || s.bucket == nil || s.bucketOwnedBy(s.user) {
		return nil
	}
	generated := s.ownedByPredecessor()
	if !generated && s.bucket.Owner != s.config.BucketOwner {
		return nil
	}
	consent := names.BucketForAnnotation + string(s.claim.UID)
	consented := s.class.Annotations[consent] == s.Bucket
	from := c.reader.Cache
	if consented {
		from = c.reader.Live
	}
	list, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}
	for i := range list.Items {
		if b := objectstore.BindingOf(&list.Items[i]); b.Bucket == s.Bucket && b.User == s.bucket.Owner && !b.Granted {
			return nil // the bucket belongs to another claim
		}
	}
	if !consented {
		return blocked(ReasonNotOwned, "spec.bucketName: bucket %s exists and belongs to user %s; choose another name or, if its data is this namespace's, "+
			"have an administrator run: kubectl annotate storageclass %s %s=%[1]s", s.Bucket, s.bucket.Owner, s.class.Name, consent)
	}
	s.ob.Spec.ReclaimPolicy = new(corev1.PersistentVolumeReclaimRetain) // like the earlier ObjectBucket, whatever the StorageClass says
	if !generated {
		s.ob.Spec.AdditionalState[stateMarker] = s.bucket.Marker // bind then finishes the hand-over to the bucketOwner
		return nil
	}
	s.User = s.bucket.Owner
	s.ob.Spec.AdditionalState[bucketnames.StateUser] = s.User
	s.user, err = store.User(ctx, s.User)
	return err
}
