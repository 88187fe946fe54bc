package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	// bucketSample limits the buckets that are counted for a message.
	bucketSample = 1000
	// purgeBatch limits the objects that one reconcile deletes from shared pools.
	purgeBatch = 2000
)

// dependent declares a kind that names its parent in the same namespace.
func dependent[T kit.Object](kind T, parent func(T) string) kit.Dependent {
	return kit.Dependent{Object: kind, Parents: func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
		return []kit.Key{{Namespace: obj.GetNamespace(), Name: parent(obj.(T))}}
	}}
}

func dependents() []kit.Dependent {
	ofTenant := func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
		if store, blocks := child.Blocks(obj); blocks {
			return []kit.Key{store}
		}
		return nil
	}
	return []kit.Dependent{
		{Object: &cephv1.CephObjectStoreUser{}, Parents: ofTenant, AnyNamespace: true},
		dependent(&cephv1.CephObjectStoreAccount{}, func(a *cephv1.CephObjectStoreAccount) string { return a.Spec.Store }),
		{Object: &cephv1.CephBucketTopic{}, Parents: ofTenant, AnyNamespace: true},
	}
}

// otherDependents names the bucket claims that are bound to the store, and the zones in its realm.
func (c *controller) otherDependents(ctx context.Context, store *cephv1.CephObjectStore) (found kit.Blockers, err error) {
	var claims, inRealm []string
	buckets, err := kube.List(ctx, c.reader.Live, &bucketv1alpha1.ObjectBucketList{})
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, err
	}
	for _, b := range buckets.Items {
		if err := kube.CheckReadable(ctx, &b); err != nil {
			return nil, err // it may be in this store
		}
		at := b.Spec.AdditionalState
		ref := b.Spec.ClaimRef
		if ref != nil && at["objectStoreName"] == store.Name && at["objectStoreNamespace"] == store.Namespace {
			claims = append(claims, ref.Namespace+"/"+ref.Name)
		}
	}
	zones, err := kube.List(ctx, c.reader.Live, &cephv1.CephObjectZoneList{}, client.InNamespace(store.Namespace))
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, err
	}
	hasOwnRealm := !store.Spec.IsExternal() && !store.Spec.IsMultisite()
	for _, z := range zones.Items {
		usesStoreName := z.Name == store.Name || z.Spec.ZoneGroup == store.Name
		if hasOwnRealm && usesStoreName {
			inRealm = append(inRealm, z.Namespace+"/"+z.Name)
		}
	}
	found.Add("ObjectBucketClaim", claims...)
	found.Add("CephObjectZone", inRealm...)
	return found, nil
}

// contents is what a store or zone that is being deleted still has.
type contents struct {
	blockers kit.Blockers
	// unknown are the locations with objects whose buckets cannot be listed.
	unknown []string
	// purge are objects in the store's namespaces of shared pools.
	purge rgw.Remove
	root  rgw.Root
}

func (s state) stopped() bool {
	return s.deployment == nil && !slices.ContainsFunc(s.pods, func(p corev1.Pod) bool {
		return p.Status.Phase != corev1.PodFailed && p.Status.Phase != corev1.PodSucceeded
	})
}

func (s *storage) listBuckets(ctx context.Context, c ceph.Commander, root rgw.Location) error {
	if !s.poolExists(root.Pool()) {
		return nil
	}
	names, err := rgw.Buckets(ctx, c, root, bucketSample)
	if err != nil {
		return fmt.Errorf("listing the buckets: %w", err)
	}
	s.contents.blockers.Add("bucket", names...)
	return nil
}

func observeContents(ctx context.Context, s *state, cluster access.Cluster) (err error) {
	if !s.deleting() {
		return nil
	}
	c := cluster.Ceph
	found := &s.contents
	if s.member() {
		return s.observeLastGateways(ctx, c)
	}
	if err := s.listBuckets(ctx, c, s.record.DomainRoot); err != nil {
		return err
	}
	if err := s.readRealm(ctx, c); err != nil {
		return err
	}
	if s.realm.Foreign() || s.nameTaken() {
		return nil // the realm is not the store's, so nothing in it is deleted
	}
	// The record may be lost or outdated, so only the zone itself can prove that there are no buckets.
	if root := rgw.Location(s.realm.Zone.Text("domain_root")); root != s.record.DomainRoot {
		if err := s.listBuckets(ctx, c, root); err != nil {
			return err
		}
	}
	found.blockers.Add("zone", s.realm.Peers(s.Store.Name)...)
	if len(found.blockers) > 0 {
		return nil
	}
	if err := s.observeUnlisted(ctx, c); err != nil {
		return err
	}
	if len(found.unknown) > 0 || !s.stopped() {
		return nil // nothing is deleted yet
	}
	return s.observeRemains(ctx, c)
}

// observeUnlisted looks for data in the doomed pools that is not in a bucket of this zone.
func (s *storage) observeUnlisted(ctx context.Context, c ceph.Commander) (err error) {
	if s.poolExists(rgw.RootPool) {
		used, err := rgw.UsedByOtherZones(ctx, c, s.realm.Zone.Text("id"), s.doomedPools())
		if err != nil {
			return err
		}
		s.neighbours.used.Insert(used...)
	}
	s.contents.unknown, err = s.nonEmpty(ctx, c, s.mustBeEmpty())
	return err
}

// observeRemains lists the objects to delete next.
func (s *storage) observeRemains(ctx context.Context, c ceph.Commander) (err error) {
	found := &s.contents
	for _, at := range s.doomedNamespaces() {
		objects, err := scan(ctx, c, at, purgeBatch-len(found.purge))
		if err != nil {
			return err
		}
		found.purge = append(found.purge, objects...)
	}
	if s.poolExists(rgw.RootPool) {
		found.root, err = rgw.ReadRoot(ctx, c, s.realm.Realm.Text("id"))
	}
	return err
}

// doomedPools returns the pools to delete. The one that lists the buckets is last.
func (s storage) doomedPools() (names []string) {
	if s.want.PoolsPreserved() {
		return nil
	}
	for _, d := range s.ownPools() {
		names = append(names, d.Name)
	}
	if i := slices.Index(names, s.site.Zone+".rgw.meta"); i >= 0 {
		names = append(slices.Delete(names, i, i+1), s.site.Zone+".rgw.dedup", s.site.Zone+".rgw.meta")
	}
	return slices.DeleteFunc(names, s.neighbours.used.Has)
}

func (s storage) doomedNamespaces() []rgw.Location {
	keep := s.want.PoolsPreserved() || s.want.SharedPools.PreserveRadosNamespaceDataOnDelete
	return slices.DeleteFunc(rgw.Locations(s.realm.Zone), func(at rgw.Location) bool {
		return keep || !s.layout().Owns(at) || !s.poolExists(at.Pool())
	})
}

// mustBeEmpty returns the locations to delete in which an object means a bucket that the zone does
// not list. An intact zone leaves data to garbage collection, but never an index.
func (s storage) mustBeEmpty() []rgw.Location {
	all := s.doomedNamespaces()
	for _, name := range s.doomedPools() {
		if strings.Contains(name, ".rgw.buckets.") {
			all = append(all, rgw.Location(name))
		}
	}
	if !s.poolExists(rgw.Location(s.realm.Zone.Text("domain_root")).Pool()) {
		return all
	}
	known := sets.New(rgw.Locations(s.realm.Zone)...)
	for _, placement := range s.realm.Zone.List("placement_pools") {
		known.Delete(rgw.Location(placement.Child("val").Text("index_pool")))
	}
	return slices.DeleteFunc(all, known.Has)
}

// Teardown implements child.Controller. The gateways stop first, so that no bucket can appear between
// the last check and the deletion of data.
func (*controller) Teardown(store *cephv1.CephObjectStore, _ access.Cluster, s state) kit.Plan {
	if err := s.refusal(); err != nil {
		if s.deployment == nil && len(s.secrets) == 0 {
			return kit.Plan{}
		}
		return kit.Plan{Err: fmt.Errorf("%w; remove metadata.finalizers to delete the store and keep its data", err)}
	}
	if wait := s.blocked(); wait != nil && !s.nameTaken() {
		return kit.Plan{Wait: wait}
	}
	if !s.stopped() {
		p := kit.Plan{Wait: &kit.Wait{Reason: ReasonStopping, Message: "waiting for the pods of Deployment " + spec.DeploymentName(store) + " to stop"}}
		p.Wait.Hint = s.lost.Hint()
		if s.deployment != nil {
			p.Delete = []kit.Object{s.deployment}
		}
		return p
	}
	var p kit.Plan
	if !store.Spec.IsExternal() && !s.member() && !s.nameTaken() {
		if step := s.nextDeletion(); len(step) > 0 {
			return kit.Plan{
				Do:   []kit.Action{s.save(applied{Realm: realmChanging, Options: s.record.Options}), deletion(step)},
				Wait: &kit.Wait{Reason: ReasonDeleting, Message: "deleting the store's pools and realm", For: time.Second},
			}
		}
		p.Do = s.setDashboardKey(rgw.Key{})
	}
	if !store.Spec.IsExternal() {
		p.Do = append(p.Do, s.removeIdentity()...)
		p.Delete = []kit.Object{s.Service(), s.Keyring()}
	}
	if s.ownsBudget() {
		p.Delete = append(p.Delete, s.budget)
	}
	for i := range s.secrets {
		p.Delete = append(p.Delete, &s.secrets[i])
	}
	return p
}

func (s state) blocked() *kit.Wait {
	switch found := s.contents; {
	case len(found.blockers) > 0:
		return found.blockers.Wait("delete them; the store keeps serving")
	case len(found.unknown) > 0:
		return &kit.Wait{Reason: ReasonUnknownData, Blocked: true, BlocksDeletion: true, For: time.Minute,
			Message: "the store's metadata may be lost: it lists no buckets, but there are objects in " + kit.Few(found.unknown),
			Hint:    "set spec.preservePoolsOnDelete to delete the store and keep them"}
	}
	return nil
}

// nextDeletion returns the next destructive step. The zone outlives the data, because it says where
// the data is.
func (s storage) nextDeletion() (step []kit.Action) {
	if s.realm.Foreign() {
		return nil
	}
	if len(s.contents.purge) > 0 {
		return []kit.Action{s.contents.purge}
	}
	for _, name := range s.doomedPools() {
		step = append(step, s.pools.Delete(name)...)
	}
	if len(step) > 0 {
		return step
	}
	if s.realm.Zone != nil {
		step = append(step, s.site.Command("zone delete"))
	}
	last := len(s.realm.Peers(s.site.Zone)) == 0
	abandoned := s.periodGroup() == nil && len(rgw.State{Group: s.realm.Group}.Peers(s.site.Zone)) == 0
	groupUnused := last || abandoned
	if s.realm.Group != nil && groupUnused {
		step = append(step, s.site.Command("zonegroup delete"))
	}
	if !last {
		return step
	}
	// A period cannot lose its last zone, so the realm goes with it.
	return append(step, s.removeRealm(s.want.PoolsPreserved())...)
}

// removeRealm removes a realm without zone groups, and after that the root pool if it is unused.
func (s storage) removeRealm(preservePool bool) []kit.Action {
	root := s.contents.root
	if s.realm.Realm != nil {
		return []kit.Action{root.Pointers, root.Periods, s.site.Command("realm rm")}
	}
	if root.InUse || preservePool || s.neighbours.used.Has(rgw.RootPool) {
		return nil
	}
	return s.pools.Delete(rgw.RootPool)
}

// removeIdentity removes the gateways' user with all its options.
func (s state) removeIdentity() (do []kit.Action) {
	entity := spec.User(s.Store).Entity
	for _, o := range s.pools.Config {
		if o.Section == entity {
			do = append(do, config.Remove(o.Who(), o.Name))
		}
	}
	if len(s.entities) > 0 {
		do = append(do, auth.Remove(entity))
	}
	return do
}

// deletion returns the action that runs destructive steps in order, after one live check.
func deletion(steps []kit.Action) kit.Action {
	return kit.IfStillPlanned(kit.Sequence{What: "deleting pools and configuration", Steps: steps})
}
