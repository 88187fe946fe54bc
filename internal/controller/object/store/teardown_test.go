package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/block"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// intact expects that "my-store" still has its data pool and its gateways.
func intact() kittest.Act {
	return shows(inventory, "pool my-store.rgw.buckets.data", "Deployment rook-ceph-rgw-my-store-a")
}

func TestDependentsBlockDeletion(t *testing.T) {
	f, store := running(t, "")
	user := &cephv1.CephObjectStoreUser{Namespace: "team", Name: "u", Spec: cephv1.ObjectStoreUserSpec{Store: store.Name, ClusterNamespace: store.Namespace}}
	user.Status = &cephv1.ObjectStoreUserStatus{Info: map[string]string{child.InfoSecret: user.SecretName()}}
	zone := &cephv1.CephObjectZone{ObjectMeta: named(store.Name)}
	claim := &bucketv1alpha1.ObjectBucket{ObjectMeta: named("b"), Spec: bucketv1alpha1.ObjectBucketSpec{
		ClaimRef: &corev1.ObjectReference{Namespace: "team", Name: "c"}, AdditionalState: map[string]string{"objectStoreName": store.Name, "objectStoreNamespace": store.Namespace},
	}}
	f.play(
		createWithStatus(user),
		childtest.Create(zone),
		childtest.Create(claim),
		changeCeph(rgw.Site{Realm: store.Name, Group: store.Name, Zone: "west"}.Command("zone create")),
		write(ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "photos"}),
		childtest.Delete(store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "CephObjectStoreUser team/u", "ObjectBucketClaim team/c", "bucket photos", "zone west"),
		childtest.Delete(user),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "ObjectBucketClaim team/c", "CephObjectZone"),
		childtest.Delete(claim),
		childtest.Delete(zone),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "zone west"),
		intact(),
	)
}

func createWithStatus(obj kit.Object) kittest.Act {
	return childtest.Step("create "+kit.Name(obj), func(ctx context.Context, f *childtest.Fixture) error {
		created := obj.DeepCopyObject().(kit.Object)
		withStatus := obj.DeepCopyObject().(kit.Object)
		err := f.Client.Create(ctx, created)
		withStatus.SetResourceVersion(created.GetResourceVersion())
		return errors.Join(err, f.Client.Status().Update(ctx, withStatus))
	})
}

// Any namespace can name a store in a spec. Only a user or topic whose status shows that it exists in this store blocks the
// deletion.
func TestOnlyEstablishedTenantsBlockDeletion(t *testing.T) {
	f, store := running(t, "")
	foreign := metav1.ObjectMeta{Namespace: "evil", Name: "x"}
	user := &cephv1.CephObjectStoreUser{ObjectMeta: foreign, Spec: cephv1.ObjectStoreUserSpec{Store: store.Name, ClusterNamespace: store.Namespace}}
	topic := &cephv1.CephBucketTopic{ObjectMeta: foreign, Spec: cephv1.BucketTopicSpec{ObjectStoreName: store.Name, ObjectStoreNamespace: store.Namespace}}
	redirected := topic.DeepCopy()
	ours := topic.DeepCopy()
	redirected.Name = "redirected"
	redirected.Status = &cephv1.BucketTopicStatus{ObjectStoreNamespace: "rook-ceph", ObjectStoreName: "other"}
	ours.Namespace = "team"
	ours.Status = &cephv1.BucketTopicStatus{ARN: new("arn")}
	f.play(
		childtest.Create(user),
		childtest.Create(topic),
		createWithStatus(redirected),
		createWithStatus(ours),
		childtest.Delete(store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "CephBucketTopic team/x"),
		childtest.Delete(ours),
		childtest.Gone(store),
	)
}

func TestUnreadableBucketMayBeInTheStore(t *testing.T) {
	f, store := running(t, "")
	ob := &bucketv1alpha1.ObjectBucket{ObjectMeta: named("b")}
	ob.Annotations = map[string]string{names.UnreadableAnnotation: "spec.additionalState: must be an object"}
	f.play(childtest.Create(ob))
	if _, err := (&controller{reader: f.Reader()}).otherDependents(t.Context(), store); err == nil {
		t.Error("otherDependents succeeded, want an error for the ObjectBucket that cannot be read")
	}
}

// The store "guest" cannot run, so no zone in Ceph names its pools. Its spec alone must protect the pool that it names.
func TestPoolThatAnotherStoreNamesIsKept(t *testing.T) {
	f, store := running(t, "")
	guest := newStore("guest", `sharedPools: {metadataPoolName: missing, dataPoolName: my-store.rgw.buckets.data}`)
	f.play(
		childtest.Create(guest),
		childtest.Delete(store),
		childtest.Gone(store),
		shows(inventory, "!pool my-store.rgw.meta", "pool my-store.rgw.buckets.data"),
	)
}

func withBlockPools(r access.Reader, _ *objectstore.Opener) kit.Definition {
	return block.DefinePool(r)
}

// blockPool returns a CephBlockPool for RGW. inCeph is spec.name, or "" for a pool that is named after the resource.
func blockPool(name, inCeph string) *cephv1.CephBlockPool {
	p := &cephv1.CephBlockPool{ObjectMeta: named(name)}
	p.Spec.Name = inCeph
	p.Spec.Application = "rgw"
	p.Spec.Replicated.Size = 3
	return p
}

// The spec no longer names the pool "data", but the edit is refused, so the zone still uses it. Even a forced deletion of the
// pool must wait for the store.
func TestRefusedEditDoesNotReleaseASharedPool(t *testing.T) {
	layout := func(data string) string {
		return `sharedPools: {preserveRadosNamespaceDataOnDelete: true,
			poolPlacements: [{name: main, default: true, metadataPoolName: meta, dataPoolName: ` + data + `}]}`
	}
	store := newStore("my-store", layout("data"))
	meta := blockPool("meta", "")
	data := blockPool("data", "")
	data.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"}
	newFixture(t, withBlockPools).play(
		all(childtest.Create, meta, data),
		childtest.Create(store),
		childtest.Expect(store, "Ready", ready),
		setStoreSpec(store, layout("meta")),
		childtest.Expect(store, "Ready", kit.ReasonInvalidSpec),
		childtest.Delete(data),
		childtest.Expect(data, blocked, block.ReasonInUse, "zone in Ceph"),
		shows(inventory, "pool data"),
		all(childtest.Delete, store, meta),
		all(childtest.Gone, store, data),
		childtest.Expect(meta, blocked, "PoolNotEmpty", "a deleted object store left"),
	)
}

// A store and its CephBlockPools are deleted together. The pools wait for the store, and the store for its bucket.
func TestDeletingAStoreWithItsSharedPools(t *testing.T) {
	f := newFixture(t, withBlockPools)
	store := newStore("my-store", `sharedPools: {metadataPoolName: meta, dataPoolName: data}`)
	root := blockPool("root", rgw.RootPool)
	meta := blockPool("meta", "")
	data := blockPool("data", "")
	bucket := ceph.Object{Pool: "meta", Namespace: "my-store.meta.root", Name: "photos"}
	f.play(
		all(childtest.Create, root, meta, data),
		childtest.Create(store),
		childtest.Expect(store, "Ready", ready),
		write(bucket),
		all(childtest.Delete, root, meta, data, store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "bucket photos"),
		childtest.Expect(root, blocked, kit.ReasonHasDependents, "my-store"),
		childtest.Expect(data, blocked, kit.ReasonHasDependents, "my-store"),
		changeCeph(rgw.Remove{bucket}),
		all(childtest.Gone, store, root, meta, data),
		shows(inventory, "!pool meta", "!pool data"),
	)
}

func TestFailedListingBlocksDeletion(t *testing.T) {
	f, store := running(t, "")
	f.listError = &ceph.UnreachableError{Err: context.DeadlineExceeded}
	f.play(
		childtest.Delete(store),
		childtest.Expect(store, blocked, child.ReasonUnreachable, "listing the buckets"),
		intact(),
	)
}

// A pool with the store's metadata is lost, so it seems to have no buckets. The object in its data pool must still block the
// deletion.
func TestLostMetadataBlocksDeletion(t *testing.T) {
	for _, lost := range []string{"my-store.rgw.meta", rgw.RootPool} {
		f, store := running(t, "")
		f.play(
			write(ceph.Object{Pool: "my-store.rgw.buckets.data", Name: "photo"}),
			childtest.LosePool(lost),
			childtest.Expect(store, "Ready", loss.Reason, lost),
			childtest.Delete(store),
			childtest.Expect(store, blocked, ReasonUnknownData),
			intact(),
			setStoreSpec(store, dedicated+", preservePoolsOnDelete: true"),
			childtest.Gone(store),
			shows(objectsOf("my-store.rgw.buckets.data"), "photo"),
		)
	}
}

// A bucket appears after the deletion has begun: when the gateways are stopped, or when the record is written just before the
// pools are deleted.
func TestBucketCreatedDuringDeletion(t *testing.T) {
	for _, after := range []string{"deleting Deployment", "-record"} {
		f, store := running(t, "")
		f.World.Check = func(ctx context.Context, e kit.Effect) error {
			if !strings.Contains(fmt.Sprint(e), after) {
				return nil
			}
			return f.WriteObject(ctx, ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "late"}, nil)
		}
		f.play(
			childtest.Delete(store),
			childtest.Expect(store, blocked, kit.ReasonHasDependents, "bucket late"),
			intact(),
		)
	}
}

// No pool is deleted while a gateway pod exists. The pools that another zone uses in Ceph stay even after that, although no
// resource names them.
func TestDataOutlivesTheLastPod(t *testing.T) {
	f, store := running(t, "")
	pod := &corev1.Pod{Name: "rgw", Labels: spec.Selector(store)}
	guest := newStore("guest", `sharedPools: {metadataPoolName: my-store.rgw.log, dataPoolName: my-store.rgw.buckets.data}`)
	f.play(
		childtest.Create(pod),
		childtest.Create(guest),
		childtest.Edit(guest, func(g *cephv1.CephObjectStore) {
			g.Finalizers = nil
			g.Labels = map[string]string{names.DoNotReconcileLabel: ""}
		}),
		childtest.Delete(guest),
		childtest.Gone(guest), // only its zone still names the pools
		childtest.Delete(store),
		childtest.Expect(store, blocked, ReasonStopping),
		shows(inventory, "pool my-store.rgw.meta"),
		childtest.Delete(pod),
		childtest.Gone(store),
		shows(inventory, "!pool my-store.rgw.meta", "pool my-store.rgw.log", "pool my-store.rgw.buckets.data"),
	)
}

func TestZoneOfAnotherRealmIsLeftAlone(t *testing.T) {
	store := newStore("my-store", dedicated)
	theirs := rgw.Site{Realm: "r", Group: "g", Zone: "my-store"}
	newFixture(t).play(
		createPools(rgw.RootPool, "my-store.rgw.buckets.data"),
		changeCeph(theirs.Command("realm create"), theirs.Command("zonegroup create"), theirs.Command("zone create")),
		childtest.Create(store),
		childtest.Expect(store, "Ready", child.ReasonConflict),
		childtest.Delete(store),
		childtest.Gone(store),
		shows(zoneOf, "domain_root"),
		shows(inventory, "pool my-store.rgw.buckets.data", "!my-store.rgw.meta"),
	)
}

func TestDedicatedStoreCannotMoveToSharedPools(t *testing.T) {
	f, store := running(t, "", createPools("shared"))
	f.play(
		setStoreSpec(store, `sharedPools: {metadataPoolName: shared, dataPoolName: shared}, gateway: {instances: 3}`),
		shows(stored(gateways()), `"replicas":3`),
		childtest.Expect(store, "Ready", kit.ReasonInvalidSpec, "spec.sharedPools"),
		shows(zoneOf, "!shared"),
	)
}

func TestUnlistedBucketIndexBlocksDeletion(t *testing.T) {
	f, store := running(t, "")
	f.play(
		write(ceph.Object{Pool: "my-store.rgw.buckets.index", Name: ".dir.1"}),
		childtest.Delete(store),
		childtest.Expect(store, blocked, ReasonUnknownData),
		intact(),
	)
}
