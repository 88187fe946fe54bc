package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file deletes a store, and has the steps that the deletion of a zone or a realm shares with it. Once nothing blocks the
// deletion, the order is: stop the gateways, delete the data, delete the zone and the realm, and remove the cephx user and the
// Secrets.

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

// dependents returns the kinds whose objects block the deletion of a store.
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

// boundClaims names the bucket claims that are bound to the store.
func boundClaims(ctx context.Context, live client.Reader, store *cephv1.CephObjectStore) (claims []string, err error) {
	// A kind whose CRD is not installed has no objects. Any other failure to list blocks the deletion.
	buckets, err := kube.List(ctx, live, &bucketv1alpha1.ObjectBucketList{})
	if kube.IgnoreUninstalled(err) != nil {
		return nil, err
	}
	for _, bucket := range buckets.Items {
		if err := kube.CheckReadable(ctx, &bucket); err != nil {
			return nil, err // it may be in this store
		}
		ref := bucket.Spec.ClaimRef
		if ref != nil && objectstore.BindingOf(&bucket).Store == client.ObjectKeyFromObject(store) {
			claims = append(claims, ref.Namespace+"/"+ref.Name)
		}
	}
	return claims, nil
}

// otherDependents names the bucket claims that are bound to the store, and the zones in its realm.
func (c *controller) otherDependents(ctx context.Context, store *cephv1.CephObjectStore) (found kit.Blockers, err error) {
	claims, err := boundClaims(ctx, c.reader.Live, store)
	if err != nil {
		return nil, err
	}

	var inRealm []string
	zones, err := kube.List(ctx, c.reader.Live, &cephv1.CephObjectZoneList{}, client.InNamespace(store.Namespace))
	if kube.IgnoreUninstalled(err) != nil {
		return nil, err
	}

	// A store's own zone and zone group are named after it. A CephObjectZone that names either depends on what the deletion
	// removes.
	hasOwnRealm := !store.Spec.IsExternal() && !store.Spec.IsMultisite()
	for _, zone := range zones.Items {
		usesStoreName := zone.Name == store.Name || zone.Spec.ZoneGroup == store.Name
		if hasOwnRealm && usesStoreName {
			inRealm = append(inRealm, zone.Namespace+"/"+zone.Name)
		}
	}

	found.Add(kit.Blocker{Kind: "ObjectBucketClaim", Names: claims, Remedy: kit.DeleteThem, Keep: kit.CopyOutOrRetain})
	found.Add(kit.Blocker{Kind: "CephObjectZone", Names: inRealm, Remedy: removeZones, Empty: true})
	return found, nil
}

// contents is what a store or zone that is being deleted still has.
type contents struct {
	// blockers are the buckets, zones and resources that must go first.
	blockers kit.Blockers
	// followers are the zones that need this one as their master.
	followers []string
	// uncopied means that the zone may have objects that the master of its zone group lacks.
	uncopied bool
	// unknownData are the locations that hold objects although the zone lists no buckets. They block the deletion too.
	unknownData []string
	// purge are the next objects to delete from the store's namespaces of shared pools.
	purge rgw.Remove
	// root is what the root pool holds of the realm.
	root rgw.Root
}

// gatewaysStopped reports whether the Deployment is gone and none of its pods can still run.
func (s state) gatewaysStopped() bool {
	return s.deployment == nil && !slices.ContainsFunc(s.pods, func(pod corev1.Pod) bool { return !kube.PodEnded(&pod) })
}

// listBuckets returns a sample of the buckets that are listed at root.
func (s storage) listBuckets(ctx context.Context, commander ceph.Commander, root rgw.Location) ([]string, error) {
	if !s.poolExists(root.Pool()) {
		return nil, nil
	}

	names, err := rgw.Buckets(ctx, commander, root, bucketSample)
	if err != nil {
		return nil, fmt.Errorf("listing the buckets: %w", err)
	}
	return names, nil
}

// addBucketBlockers adds the buckets that are listed at root to the blockers.
func (s *storage) addBucketBlockers(ctx context.Context, commander ceph.Commander, root rgw.Location) error {
	names, err := s.listBuckets(ctx, commander, root)
	s.contents.blockers.Add(kit.Blocker{Kind: "bucket", Names: names})
	return err
}

// observeContents fills observed.contents for a store that is being deleted. It looks for objects to delete only once nothing
// blocks the deletion and the gateways have stopped.
func observeContents(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	if !observed.deleting() {
		return nil
	}

	commander := cluster.Ceph
	found := &observed.contents

	// The pools and the realm of a zone member belong to its CephObjectZone, so only the loss of the gateways matters.
	if observed.isZoneMember() {
		return observed.observeLastGateways(ctx, commander)
	}

	// The pools and the realm stay in an external cluster, so their contents block nothing.
	if cluster.External() {
		return nil
	}

	// The recorded location finds the buckets even if the zone has been lost from the root pool.
	if err := observed.addBucketBlockers(ctx, commander, observed.record.DomainRoot); err != nil {
		return err
	}

	if err := observed.readRealm(ctx, commander); err != nil {
		return err
	}
	if observed.realm.Foreign() || observed.nameTaken() {
		return nil // the realm is not the store's, so nothing in it is deleted
	}

	// The record may be lost or outdated, so only the zone itself can prove that there are no buckets.
	if root := rgw.Location(observed.realm.Zone.Text("domain_root")); root != observed.record.DomainRoot {
		if err := observed.addBucketBlockers(ctx, commander, root); err != nil {
			return err
		}
	}

	// The store's realm is deleted with it, so other zones in that realm block the deletion.
	found.blockers.Add(kit.Blocker{Kind: "zone", Names: observed.realm.Peers(observed.Store.Name), Remedy: removeZones, Empty: true})
	if len(found.blockers) > 0 {
		return nil
	}

	// An empty list of buckets is not proof enough, because the metadata that lists them may have been lost.
	if err := observed.observeUnlisted(ctx, commander); err != nil {
		return err
	}
	if len(found.unknownData) > 0 || !observed.gatewaysStopped() {
		return nil // nothing is deleted yet
	}

	return observed.observeRemains(ctx, commander)
}

// observeUnlisted looks in the pools to delete for data that is not in a bucket of this zone. It spares the pools that
// other zones use, and reports other data in s.contents.unknownData.
func (s *storage) observeUnlisted(ctx context.Context, commander ceph.Commander) (err error) {
	if s.poolExists(rgw.RootPool) {
		used, err := rgw.UsedByOtherZones(ctx, commander, s.realm.Zone.Text("id"), s.poolsToDelete())
		if err != nil {
			return err
		}
		s.neighbors.used.Insert(used...)
	}

	// The pools of other zones are excluded first, so that their objects do not block this deletion.
	s.contents.unknownData, err = s.nonEmptyLocations(ctx, commander, s.locationsThatMustBeEmpty())
	return err
}

// observeRemains lists the objects to delete next.
func (s *storage) observeRemains(ctx context.Context, commander ceph.Commander) (err error) {
	found := &s.contents
	for _, at := range s.namespacesToDelete() {
		objects, err := scan(ctx, commander, at, purgeBatch-len(found.purge))
		if err != nil {
			return err
		}
		found.purge = append(found.purge, objects...)
	}

	if s.poolExists(rgw.RootPool) {
		found.root, err = rgw.ReadRoot(ctx, commander, s.realm.Realm.Text("id"))
	}
	return err
}

// poolsToDelete returns the pools that go with the zone. The .rgw.meta pool, which lists the buckets, is last.
func (s storage) poolsToDelete() (names []string) {
	if s.want.PoolsPreserved() {
		return nil
	}

	for _, d := range s.ownPools() {
		names = append(names, d.Name)
	}

	// While the list of buckets exists, an interrupted deletion can still check it. The dedup pool is not one of ownPools, but
	// the zone's configuration names it.
	metaPool := s.site.Zone + ".rgw.meta"
	if i := slices.Index(names, metaPool); i >= 0 {
		names = slices.Delete(names, i, i+1)
		names = append(names, s.site.Zone+".rgw.dedup", metaPool)
	}

	return slices.DeleteFunc(names, s.neighbors.used.Has)
}

// namespacesToDelete returns the zone's RADOS namespaces in shared pools, unless the spec preserves them.
func (s storage) namespacesToDelete() []rgw.Location {
	keep := s.want.PoolsPreserved() || s.want.SharedPools.PreserveRadosNamespaceDataOnDelete
	return slices.DeleteFunc(rgw.Locations(s.realm.Zone), func(at rgw.Location) bool {
		return keep || !s.layout().Owns(at) || !s.poolExists(at.Pool())
	})
}

// locationsThatMustBeEmpty returns the locations to delete in which any object is evidence of a bucket that the zone does not list.
// While the zone's metadata pool exists, the zone's own locations are exempt, because the data of deleted buckets waits
// there for garbage collection. Index pools are never exempt: an index is removed with its bucket.
func (s storage) locationsThatMustBeEmpty() []rgw.Location {
	all := s.namespacesToDelete()
	for _, name := range s.poolsToDelete() {
		if strings.Contains(name, ".rgw.buckets.") {
			all = append(all, rgw.Location(name))
		}
	}

	if !s.poolExists(rgw.Location(s.realm.Zone.Text("domain_root")).Pool()) {
		return all
	}

	exempt := sets.New(rgw.Locations(s.realm.Zone)...)
	for _, placement := range s.realm.Zone.List("placement_pools") {
		exempt.Delete(rgw.Location(placement.Child("val").Text("index_pool")))
	}
	return slices.DeleteFunc(all, exempt.Has)
}

// TeardownSparesProvider implements child.SparesProvider.
func (*controller) TeardownSparesProvider() {}

// Teardown implements child.Controller. The gateways stop first, so that no bucket can appear between
// the last check and the deletion of data.
func (*controller) Teardown(store *cephv1.CephObjectStore, cluster access.Cluster, observed state) kit.Plan {
	// Ceph is not observed for a refused store, so nothing can be deleted safely. The store is released only if it has no
	// gateways and no Secrets.
	if err := observed.refusal(); err != nil {
		if observed.deployment == nil && len(observed.secrets) == 0 {
			return kit.Plan{}
		}
		return kit.Plan{Err: fmt.Errorf("%w; remove metadata.finalizers to delete the store and keep its data", err)}
	}

	// A store whose name is taken deletes nothing in Ceph, and what was found under that name belongs to someone else.
	if wait := observed.deletionBlocker(); wait != nil && !observed.nameTaken() {
		return kit.Plan{Wait: wait}
	}

	if !observed.gatewaysStopped() {
		plan := kit.Plan{Wait: &kit.Wait{Reason: ReasonStopping, Message: "waiting for the pods of Deployment " + spec.DeploymentName(store) + " to stop"}}
		plan.Wait.Remedy = observed.lostPods.Remedy()
		if observed.deployment != nil {
			plan.Delete = []kit.Object{observed.deployment}
		}
		return plan
	}

	var plan kit.Plan
	ownsRealm := !store.Spec.IsExternal() && !cluster.External() && !observed.isZoneMember() && !observed.nameTaken()
	if ownsRealm {
		// The record is changed first. If the deletion is undone or becomes blocked, the realm then does not count as applied,
		// and is read again.
		if step := observed.nextDeletion(); len(step) > 0 {
			return kit.Plan{
				Do:   []kit.Action{observed.save(applied{Realm: realmChanging, Options: observed.record.Options}), deleteIfStillPlanned(step)},
				Wait: &kit.Wait{Reason: ReasonDeleting, Message: "deleting the store's pools and realm", For: time.Second},
			}
		}
		plan.Do = observed.setDashboardKey(rgw.Key{})
	}

	// The Secrets, among them the record, go only now that the realm and the pools need no further step.
	if !store.Spec.IsExternal() && !observed.providersUser {
		plan.Do = append(plan.Do, observed.removeCephxUser()...)
		if len(plan.Do) > 0 && cluster.External() {
			return plan // the Secret must outlive the user, because it shows that the user is not the provider's
		}
		plan.Delete = []kit.Object{observed.Service(), observed.Keyring()}
	}
	if observed.ownsBudget() {
		plan.Delete = append(plan.Delete, observed.budget)
	}
	for i := range observed.secrets {
		plan.Delete = append(plan.Delete, &observed.secrets[i])
	}
	return plan
}

// deletionBlocker returns why the store cannot be deleted yet, or nil.
func (s state) deletionBlocker() *kit.Wait {
	found := s.contents

	// A deletion here is repeated in the other zones, so their copies keep nothing.
	blockers := found.blockers
	if s.realm != nil && s.sharesBuckets() {
		blockers = blockers.KeptBy(s.detachStep() + ", or the other site loses their data too")
	}

	report := kit.Plan{Wait: blockers.Wait(kit.DeleteThem.And(s.keptRemedy))}
	report.Await(s.awaitOtherZones(advice.Do("stop writing to the zone, and fix what the condition Synced of the CephObjectZone reports")))

	if len(found.unknownData) > 0 {
		report.Await(&kit.Wait{Reason: ReasonUnknownData, Severity: cephv1.Blocked, BlocksDeletion: true, For: time.Minute,
			Message: "the store's metadata may be lost: it lists no buckets, but there are objects in " + kit.Few(found.unknownData),
			Remedy:  advice.Do("set spec.preservePoolsOnDelete to delete the store and keep them")})
	}
	return report.Wait
}

// detachStep returns the step after which deleting the store's blockers leaves the buckets of other zones alone.
func (s state) detachStep() advice.Text {
	if s.isZoneMember() {
		return "set spec.reclaimPolicy to Retain in the ObjectBucket of each claim" // only claims are listed
	}
	return "remove the other zones from the store's realm"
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

	if release := s.releaseOwnPools(); len(release) > 0 {
		return release
	}

	for _, name := range s.poolsToDelete() {
		step = append(step, s.pools.Delete(name)...)
	}
	if len(step) > 0 {
		return step
	}

	if s.realm.Zone != nil {
		step = append(step, s.site.Command("zone delete"))
	}

	// A zone group goes with the realm's last zone. Before that, it goes only if no period and no other zone refers to it.
	lastZone := len(s.realm.Peers(s.site.Zone)) == 0
	aloneInUncommittedGroup := s.periodGroup() == nil && len(rgw.State{Group: s.realm.Group}.Peers(s.site.Zone)) == 0
	groupUnused := lastZone || aloneInUncommittedGroup
	if s.realm.Group != nil && groupUnused {
		step = append(step, s.site.Command("zonegroup delete"))
	}
	if !lastZone {
		return step
	}

	// A period cannot lose its last zone, so the realm goes with it.
	return append(step, s.removeRealm(s.want.PoolsPreserved())...)
}

// removeRealm removes a realm without zone groups, and after that the root pool if it is unused.
func (s storage) removeRealm(preservePool bool) []kit.Action {
	root := s.contents.root

	// `realm rm` leaves the pointers and periods behind. They go first, because they are found by the ID of the realm.
	if s.realm.Realm != nil {
		return []kit.Action{root.Pointers, root.Periods, s.site.Command("realm rm")}
	}

	// The root pool holds every realm of the cluster, so it stays while anything else is in it or needs it.
	if root.InUse || preservePool || s.neighbors.used.Has(rgw.RootPool) {
		return s.releaseRootPool()
	}
	return s.pools.Delete(rgw.RootPool)
}

// removeCephxUser removes the gateways' user with all its options.
func (s state) removeCephxUser() (do []kit.Action) {
	entity := spec.User(s.Store).Entity
	for _, option := range s.pools.Config {
		if option.Section == entity {
			do = append(do, config.Remove(option.Who(), option.Name))
		}
	}

	if len(s.entities) > 0 {
		do = append(do, auth.Remove(entity))
	}
	return do
}

// deleteIfStillPlanned returns the action that runs destructive steps in order, after one live check.
func deleteIfStillPlanned(steps []kit.Action) kit.Action {
	return kit.IfStillPlanned(kit.Sequence{What: "deleting pools and configuration", Steps: steps})
}
