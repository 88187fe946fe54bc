package store

import (
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// The zone east has caught up with west, and is removed as the guide says. One bucket has its claim in east's cluster.
// Deleting that claim purges the bucket in west too, so the store's remedy must say that, and how to keep the bucket.
func TestRemovedZoneAdvisesNoDeletionInAllZones(t *testing.T) {
	realm := newRealm(westURL)
	group := newGroup("eu")
	zone := newZone("east", dedicated+", preservePoolsOnDelete: true")
	store := newStore("my-store", `zone: {name: east}`)
	claim := &bucketv1alpha1.ObjectBucket{ObjectMeta: named("obc-shop-photos"), Spec: bucketv1alpha1.ObjectBucketSpec{
		ClaimRef:        &corev1.ObjectReference{Namespace: "shop", Name: "photos"},
		ReclaimPolicy:   new(corev1.PersistentVolumeReclaimDelete),
		AdditionalState: map[string]string{"objectStoreName": store.Name, "objectStoreNamespace": store.Namespace},
	}}

	twoClusters(t).play(
		all(childtest.Create, realmKeys(), realm, group, zone, store),
		adminArrives("east"),
		isReady(store),
		childtest.Create(claim),
		write(ceph.Object{Pool: "east.rgw.meta", Namespace: "root", Name: "photos"}),

		all(childtest.Delete, realm, group, zone, store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "ObjectBucketClaim shop/photos"),
		do("read the remedy", func(ctx context.Context, f *fixture) error {
			var live cephv1.CephObjectStore
			if err := f.Client.Get(ctx, kit.Key{Namespace: store.Namespace, Name: store.Name}, &live); err != nil {
				return err
			}
			message := cephv1.FindCondition(live.Status.Conditions, blocked).Message
			if strings.Contains(message, "delete those claims") && !strings.Contains(message, "Retain") {
				return fmt.Errorf("the remedy deletes the bucket in west too, and does not say how to keep it: %s", message)
			}
			return nil
		}),
		shows(stored(store), "first set spec.reclaimPolicy to Retain", "or the other site loses their data too", "!copy out"),
	)
}
