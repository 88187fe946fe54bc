package store

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// boundBucket returns the ObjectBucket of the claim shop/photos.
func boundBucket(store *cephv1.CephObjectStore) *bucketv1alpha1.ObjectBucket {
	bucket := &bucketv1alpha1.ObjectBucket{Name: "obc-shop-photos"}
	bucket.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "photos"}
	bucket.Spec.AdditionalState = map[string]string{"objectStoreName": store.Name, "objectStoreNamespace": store.Namespace}
	return bucket
}

func TestLostPoolOfAStoreWaitsForAcceptance(t *testing.T) {
	const data, index = "my-store.rgw.buckets.data", "my-store.rgw.buckets.index"
	for name, c := range map[string]struct {
		lose kittest.Act
		want string
	}{
		"the data pool":  {childtest.LosePool(data), data},
		"the index pool": {childtest.LosePool(index), index},
		"a gateway has created the pool again": {
			childtest.Together(childtest.LosePool(data), createPools(data)), "has its name",
		},
		"the record is lost too": {
			childtest.Together(childtest.LosePool(data), changeCeph(config.RemoveKey("castellan/protected-pools/"+data))), data,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, store := running(t, "")
			f.play(
				childtest.Create(boundBucket(store)),
				c.lose,
				childtest.Expect(store, "Ready", loss.Reason, c.want, "ObjectBucketClaim shop/photos"),
				childtest.AcceptLoss(store),
				isReady(store),
			)
		})
	}
}

func TestLostPoolOfAZoneNamesTheClaimsOfItsStores(t *testing.T) {
	f, zone, store := runningSecondary(t)
	f.play(
		childtest.Create(boundBucket(store)),
		childtest.LosePool("east.rgw.buckets.data"),
		childtest.Expect(zone, "Ready", loss.Reason, "ObjectBucketClaim shop/photos"),
		shows(inventory, "!pool east.rgw.buckets.data"),
	)
}

// The root pool stays protected until the last store is gone.
func TestPreservedPoolsAreReleased(t *testing.T) {
	f, store := running(t, ", preservePoolsOnDelete: true")
	other := newStore("other", dedicated+", preservePoolsOnDelete: true")
	metadata, data := cephv1.PoolNames(other.Name)
	f.play(
		childtest.Create(other),
		childtest.Delete(store),
		childtest.Gone(store),
		childtest.Undeletable(append(metadata, data, rgw.RootPool)...),

		childtest.Delete(other),
		childtest.Gone(other),
		childtest.Undeletable(),
		shows(inventory, "pool "+data),
	)
}
