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
)

// ownedByPredecessor reports whether the bucket's owner may have been generated for an earlier claim of this name. That
// proves nothing: the namespace may have a new tenant, and the users of early versions of Rook have random names.
func (s state) ownedByPredecessor() bool {
	uid := string(s.claim.UID)
	earlierUID, sameName := strings.CutPrefix(s.bucket.Owner, strings.TrimSuffix(generatedUser(s.claim), uid))
	sameName = sameName && strings.Count(earlierUID, "-") == strings.Count(uid, "-")
	return sameName || strings.HasPrefix(s.bucket.Owner, "ceph-user-")
}

// observeRetained gives a claim without an ObjectBucket, such as a restored one, the bucket that an earlier claim has left.
// An administrator consents on the StorageClass, which tenants cannot write.
func (c *controller) observeRetained(ctx context.Context, s *state, store *objectstore.Store) error {
	if s.stored != nil || s.Granted || s.bucket == nil || s.ownedBy(s.user) {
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
			return nil // another claim has it
		}
	}
	if !consented {
		return blocked(ReasonNotOwned, "spec.bucketName: bucket %s exists and belongs to user %s; choose another name or, if its data is this namespace's, "+
			"have an administrator run: kubectl annotate storageclass %s %s=%[1]s", s.Bucket, s.bucket.Owner, s.class.Name, consent)
	}
	s.ob.Spec.ReclaimPolicy = new(corev1.PersistentVolumeReclaimRetain) // as the earlier one had, whatever its class says
	if !generated {
		s.ob.Spec.AdditionalState[stateMarker] = s.bucket.Marker // what remains is the end of a hand-over
		return nil
	}
	s.User = s.bucket.Owner
	s.ob.Spec.AdditionalState[objectstore.StateUser] = s.User
	s.user, err = store.User(ctx, s.User)
	return err
}
