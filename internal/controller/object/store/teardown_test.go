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
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func intact() kittest.Act {
	return shows(inventory, "pool my-store.rgw.buckets.data", "Deployment rook-ceph-rgw-my-store-a")
}

func TestDependentsBlockDeletion(t *testing.T) {
	f, s := running(t, "")
	user := &cephv1.CephObjectStoreUser{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "u"}, Spec: cephv1.ObjectStoreUserSpec{Store: s.Name, ClusterNamespace: s.Namespace}}
	user.Status = &cephv1.ObjectStoreUserStatus{Info: map[string]string{child.InfoSecret: user.SecretName()}}
	zone := &cephv1.CephObjectZone{ObjectMeta: named(s.Name)}
	claim := &bucketv1alpha1.ObjectBucket{ObjectMeta: named("b"), Spec: bucketv1alpha1.ObjectBucketSpec{
		ClaimRef: &corev1.ObjectReference{Namespace: "team", Name: "c"}, AdditionalState: map[string]string{"objectStoreName": s.Name, "objectStoreNamespace": s.Namespace},
	}}
	f.play(createWithStatus(user), childtest.Create(zone), childtest.Create(claim), change(rgw.Site{Realm: s.Name, Group: s.Name, Zone: "west"}.Command("zone create")),
		write(ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "photos"}), childtest.Delete(s),
		childtest.Expect(s, blocked, kit.ReasonHasDependents, "CephObjectStoreUser team/u; ObjectBucketClaim team/c", "bucket photos; zone west"),
		childtest.Delete(user), childtest.Expect(s, blocked, kit.ReasonHasDependents, "ObjectBucketClaim team/c", "CephObjectZone"),
		childtest.Delete(claim), childtest.Delete(zone), childtest.Expect(s, blocked, kit.ReasonHasDependents, "zone west"), intact())
}

func createWithStatus(obj kit.Object) kittest.Act {
	return childtest.Step("create "+kit.Name(obj), func(ctx context.Context, f *childtest.Fixture) error {
		created, withStatus := obj.DeepCopyObject().(kit.Object), obj.DeepCopyObject().(kit.Object)
		err := f.Client.Create(ctx, created)
		withStatus.SetResourceVersion(created.GetResourceVersion())
		return errors.Join(err, f.Client.Status().Update(ctx, withStatus))
	})
}

func TestOnlyEstablishedTenantsBlockDeletion(t *testing.T) {
	f, s := running(t, "")
	foreign := metav1.ObjectMeta{Namespace: "evil", Name: "x"}
	user := &cephv1.CephObjectStoreUser{ObjectMeta: foreign, Spec: cephv1.ObjectStoreUserSpec{Store: s.Name, ClusterNamespace: s.Namespace}}
	topic := &cephv1.CephBucketTopic{ObjectMeta: foreign, Spec: cephv1.BucketTopicSpec{ObjectStoreName: s.Name, ObjectStoreNamespace: s.Namespace}}
	redirected, ours := topic.DeepCopy(), topic.DeepCopy()
	redirected.Name, redirected.Status = "redirected", &cephv1.BucketTopicStatus{ObjectStoreNamespace: "rook-ceph", ObjectStoreName: "other"}
	ours.Namespace, ours.Status = "team", &cephv1.BucketTopicStatus{ARN: new("arn")}
	f.play(childtest.Create(user), childtest.Create(topic), createWithStatus(redirected), createWithStatus(ours), childtest.Delete(s),
		childtest.Expect(s, blocked, kit.ReasonHasDependents, "CephBucketTopic team/x"), childtest.Delete(ours), childtest.Gone(s))
}

func TestUnreadableBucketMayBeInTheStore(t *testing.T) {
	f, s := running(t, "")
	ob := &bucketv1alpha1.ObjectBucket{ObjectMeta: named("b")}
	ob.Annotations = map[string]string{names.UnreadableAnnotation: "spec.additionalState: must be an object"}
	f.play(childtest.Create(ob))
	if _, err := (&controller{reader: f.Reader()}).otherDependents(t.Context(), s); err == nil {
		t.Error("the ObjectBucket counts as one of another store")
	}
}

// A store that has not run yet is unknown to Ceph.
func TestPoolThatAnotherStoreNamesIsKept(t *testing.T) {
	f, s := running(t, "")
	guest := newStore("guest", `sharedPools: {metadataPoolName: missing, dataPoolName: my-store.rgw.buckets.data}`)
	f.play(childtest.Create(guest), childtest.Delete(s), childtest.Gone(s),
		shows(inventory, "!pool my-store.rgw.meta", "pool my-store.rgw.buckets.data"))
}

func withBlockPools(r access.Reader, _ *objectstore.Opener) kit.Definition {
	return block.DefinePool(r)
}

func blockPool(name, inCeph string) *cephv1.CephBlockPool {
	p := &cephv1.CephBlockPool{ObjectMeta: named(name)}
	p.Spec.Name, p.Spec.Application, p.Spec.Replicated.Size = inCeph, "rgw", 3
	return p
}

func TestRefusedEditDoesNotReleaseASharedPool(t *testing.T) {
	layout := func(data string) string {
		return `sharedPools: {preserveRadosNamespaceDataOnDelete: true,
			poolPlacements: [{name: main, default: true, metadataPoolName: meta, dataPoolName: ` + data + `}]}`
	}
	s, meta, data := newStore("my-store", layout("data")), blockPool("meta", ""), blockPool("data", "")
	data.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"}
	newFixture(t, withBlockPools).play(all(childtest.Create, meta, data), childtest.Create(s), childtest.Expect(s, "Ready", ready),
		respec(s, layout("meta")), childtest.Expect(s, "Ready", kit.ReasonInvalidSpec),
		childtest.Delete(data), childtest.Expect(data, blocked, block.ReasonInUse, "zone in Ceph"), shows(inventory, "pool data"),
		all(childtest.Delete, s, meta), all(childtest.Gone, s, data), childtest.Expect(meta, blocked, "PoolNotEmpty", "a deleted object store left"))
}

func TestDeletingAStoreWithItsSharedPools(t *testing.T) {
	f, s := newFixture(t, withBlockPools), newStore("my-store", `sharedPools: {metadataPoolName: meta, dataPoolName: data}`)
	root, meta, data := blockPool("root", rgw.RootPool), blockPool("meta", ""), blockPool("data", "")
	bucket := ceph.Object{Pool: "meta", Namespace: "my-store.meta.root", Name: "photos"}
	f.play(all(childtest.Create, root, meta, data), childtest.Create(s), childtest.Expect(s, "Ready", ready), write(bucket),
		all(childtest.Delete, root, meta, data, s), childtest.Expect(s, blocked, kit.ReasonHasDependents, "bucket photos"),
		childtest.Expect(root, blocked, kit.ReasonHasDependents, "my-store"), childtest.Expect(data, blocked, kit.ReasonHasDependents, "my-store"),
		change(rgw.Remove{bucket}), all(childtest.Gone, s, root, meta, data), shows(inventory, "!pool meta", "!pool data"))
}

func TestFailedListingBlocksDeletion(t *testing.T) {
	f, s := running(t, "")
	f.listError = &ceph.UnreachableError{Err: context.DeadlineExceeded}
	f.play(childtest.Delete(s), childtest.Expect(s, blocked, child.ReasonUnreachable, "listing the buckets"), intact())
}

func TestLostMetadataBlocksDeletion(t *testing.T) {
	for _, lost := range []string{"my-store.rgw.meta", rgw.RootPool} {
		f, s := running(t, "")
		f.play(write(ceph.Object{Pool: "my-store.rgw.buckets.data", Name: "photo"}), deletePool(lost),
			childtest.Expect(s, "Ready", ReasonNoPool, lost), childtest.Delete(s), childtest.Expect(s, blocked, ReasonUnknownData), intact(),
			respec(s, dedicated+", preservePoolsOnDelete: true"), childtest.Gone(s), shows(objectsOf("my-store.rgw.buckets.data"), "photo"))
	}
}

func TestBucketCreatedDuringDeletion(t *testing.T) {
	for _, after := range []string{"deleting Deployment", "-record"} {
		f, s := running(t, "")
		f.World.Check = func(ctx context.Context, e kit.Effect) error {
			if !strings.Contains(fmt.Sprint(e), after) {
				return nil
			}
			return f.WriteObject(ctx, ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "late"}, nil)
		}
		f.play(childtest.Delete(s), childtest.Expect(s, blocked, kit.ReasonHasDependents, "bucket late"), intact())
	}
}

func TestDataOutlivesTheLastPod(t *testing.T) {
	f, s := running(t, "")
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "rgw", Labels: spec.Selector(s)}}
	guest := newStore("guest", `sharedPools: {metadataPoolName: my-store.rgw.log, dataPoolName: my-store.rgw.buckets.data}`)
	f.play(childtest.Create(pod), childtest.Create(guest),
		childtest.Edit(guest, func(g *cephv1.CephObjectStore) {
			g.Finalizers, g.Labels = nil, map[string]string{names.DoNotReconcileLabel: ""}
		}),
		childtest.Delete(guest), childtest.Gone(guest), // only its zone still names the pools
		childtest.Delete(s), childtest.Expect(s, blocked, ReasonStopping), shows(inventory, "pool my-store.rgw.meta"),
		childtest.Delete(pod), childtest.Gone(s), shows(inventory, "!pool my-store.rgw.meta", "pool my-store.rgw.log", "pool my-store.rgw.buckets.data"))
}

func TestZoneOfAnotherRealmIsLeftAlone(t *testing.T) {
	s, theirs := newStore("my-store", dedicated), rgw.Site{Realm: "r", Group: "g", Zone: "my-store"}
	newFixture(t).play(createPools(rgw.RootPool, "my-store.rgw.buckets.data"),
		change(theirs.Command("realm create"), theirs.Command("zonegroup create"), theirs.Command("zone create")),
		childtest.Create(s), childtest.Expect(s, "Ready", child.ReasonConflict), childtest.Delete(s), childtest.Gone(s),
		shows(zoneOf, "domain_root"), shows(inventory, "pool my-store.rgw.buckets.data", "!my-store.rgw.meta"))
}

func TestDedicatedStoreCannotMoveToSharedPools(t *testing.T) {
	f, s := running(t, "", createPools("shared"))
	f.play(respec(s, `sharedPools: {metadataPoolName: shared, dataPoolName: shared}, gateway: {instances: 3}`), shows(stored(gateways()), `"replicas":3`),
		childtest.Expect(s, "Ready", kit.ReasonInvalidSpec, "spec.sharedPools"), shows(zoneOf, "!shared"))
}

func TestUnlistedBucketIndexBlocksDeletion(t *testing.T) {
	f, s := running(t, "")
	f.play(write(ceph.Object{Pool: "my-store.rgw.buckets.index", Name: ".dir.1"}), childtest.Delete(s), childtest.Expect(s, blocked, ReasonUnknownData), intact())
}
