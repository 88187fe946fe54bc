package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// This file plans the pools of a zone. Besides its own or shared pools, every zone needs the root pool, .rgw.root. That pool
// holds the configuration of all realms in the cluster, so several resources may have a say in its settings.

// neighbors is how the other block pools, stores, zones and realms of the cluster limit what this resource may do with pools.
type neighbors struct {
	// used are the pools that this resource's deletion must keep, because other resources define or use them.
	used sets.Set[string]
	// otherDecidesRoot means that this resource must not apply its spec.metadataPool to an existing root pool.
	otherDecidesRoot bool
	// blockPools are the pools that a CephBlockPool defines. If the root pool is one, this resource does not even add replicas.
	blockPools sets.Set[string]
}

// storage is the observed state of a zone's pools and configuration. The states of all four controllers embed it.
type storage struct {
	// site has the names of the realm, the zone group and the zone.
	site rgw.Site
	// want has the desired pools: the spec of a CephObjectZone, or the impliedZone of a store with its own realm. It is empty
	// for a zone member, a zone group and a realm, which define no pools.
	want cephv1.ObjectZoneSpec
	// domainRoot is the pool and namespace in which the zone lists its buckets, or "" if the zone has not been set up yet.
	domainRoot rgw.Location
	// rootPoolUnused means that no gateway uses the root pool yet. A CephObjectRealm creates the pool with Ceph's default CRUSH
	// rule, which a zone may then replace without spec.metadataPool.enableCrushUpdates.
	rootPoolUnused bool

	// pools has the cluster's pools, CRUSH rules and config options.
	pools     pools.State
	neighbors neighbors
	// losses are the pools that were deleted or renamed in Ceph. lossWait reports them, and is nil once they are accepted.
	losses   loss.List
	lossWait *kit.Wait
	// stores, zones and realms are all resources of these kinds in the namespace, including this one. External stores are left
	// out.
	stores []cephv1.CephObjectStore
	zones  []cephv1.CephObjectZone
	realms []cephv1.CephObjectRealm
	// realm is the site's configuration in Ceph. It is nil until readRealm is called.
	realm *rgw.State
	// droppedWithObjects are the locations of placements and storage classes that the spec has dropped and that still hold
	// objects.
	droppedWithObjects []string
	// scanWait is set if the scan for droppedWithObjects has timed out.
	scanWait *kit.Wait
	// contents is what blocks a deletion, and what the deletion has yet to remove.
	contents contents
}

// impliedZone returns the pool settings of a store with its own realm, in the form of a zone's spec.
func impliedZone(store *cephv1.CephObjectStore) cephv1.ObjectZoneSpec {
	return cephv1.ObjectZoneSpec{
		MetadataPool:          store.Spec.MetadataPool,
		DataPool:              store.Spec.DataPool,
		SharedPools:           store.Spec.SharedPools,
		PreservePoolsOnDelete: &store.Spec.PreservePoolsOnDelete,
	}
}

// observePools reads the pools from Ceph, and the resources that may share them. owner is the resource that is being
// reconciled.
func (s *storage) observePools(ctx context.Context, from client.Reader, owner kit.Object, cluster access.Cluster) (err error) {
	var (
		blockPools cephv1.CephBlockPoolList
		stores     cephv1.CephObjectStoreList
		zones      cephv1.CephObjectZoneList
		realms     cephv1.CephObjectRealmList
	)
	for _, list := range []client.ObjectList{&blockPools, &stores, &zones, &realms} {
		_, err := kube.List(ctx, from, list, client.InNamespace(owner.GetNamespace()))
		if kube.IgnoreUninstalled(err) != nil {
			return err
		}
	}

	s.zones = zones.Items
	s.stores = slices.DeleteFunc(stores.Items, func(other cephv1.CephObjectStore) bool { return other.Spec.IsExternal() })
	slices.SortFunc(s.stores, func(a, b cephv1.CephObjectStore) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.zones, func(a, b cephv1.CephObjectZone) int { return strings.Compare(a.Name, b.Name) })
	s.realms = realms.Items

	s.neighbors = s.findNeighbors(owner, blockPools.Items)
	s.pools, err = pools.ObserveForPlan(ctx, cluster.Ceph, cluster.Object, cluster.Pods.CephVersion, s.ownPools()...)
	s.pools.Releasing = !owner.GetDeletionTimestamp().IsZero()
	return cmp.Or(err, s.pools.AddNodes(ctx, from, cluster.Object, cluster.Settings.HostnameLabel, s.ownPools()...))
}

// findNeighbors returns which pools the resources other than owner need, and whether one of them decides the root pool's
// settings.
func (s storage) findNeighbors(owner kit.Object, blockPools []cephv1.CephBlockPool) neighbors {
	found := neighbors{blockPools: sets.New[string]()}
	for i := range blockPools {
		found.blockPools.Insert(blockPools[i].PoolName())
	}
	found.used = found.blockPools.Clone()
	found.otherDecidesRoot = found.blockPools.Has(rgw.RootPool)

	addZone := func(other kit.Object, zone cephv1.ObjectZoneSpec) {
		if other.GetUID() == owner.GetUID() {
			return
		}
		if other.GetDeletionTimestamp().IsZero() {
			found.used.Insert(rgw.RootPool)
		}

		// The zone with the most metadata replicas decides the settings of the root pool, and the older one if they are equal.
		// A zone without spec.metadataPool, such as one in shared pools, has no size to compare, and always counts as deciding.
		// planPools then only adds replicas to the root pool.
		theirs := zone.MetadataPool.Replicated.Size
		ours := s.want.MetadataPool.Replicated.Size
		sizeUnknown := theirs == 0
		found.otherDecidesRoot = found.otherDecidesRoot || sizeUnknown || child.Precedes(other, owner, theirs > ours, ours > theirs)
	}

	for i := range s.zones {
		addZone(&s.zones[i], s.zones[i].Spec)
	}
	for i := range s.stores {
		if other := &s.stores[i]; !other.Spec.IsMultisite() {
			addZone(other, impliedZone(other))
		}
	}

	if slices.ContainsFunc(s.realms, func(r cephv1.CephObjectRealm) bool { return r.DeletionTimestamp.IsZero() }) {
		found.used.Insert(rgw.RootPool)
	}
	return found
}

// observeSharers finds the pools that owner's deletion must keep, because something else uses them. The
// deletion does not wait for those consumers: two zones may each use a pool of the other.
func (s *storage) observeSharers(ctx context.Context, resolver consumers.Resolver, owner kit.Object) error {
	toDelete := s.poolsToDelete()
	found, err := resolver.Find(ctx, consumers.Pools(toDelete...)...)
	others := found.Without(owner)
	for _, name := range toDelete {
		if others.Use(consumers.Pool(name)) {
			s.neighbors.used.Insert(name)
		}
	}
	return err
}

func (s storage) poolExists(name string) bool {
	_, exists := s.pools.Pool(name)
	return exists
}

// metadataPool returns the desired state of a metadata pool. As with Rook, a new one gets only 8 PGs, unless the spec sets a
// number. field is the field to name in messages.
func (s storage) metadataPool(name, field string, from cephv1.PoolSpec) pools.Desired {
	desired := pools.Desired{Name: name, Field: field, Application: "rgw", FixedApplication: true, Spec: *from.DeepCopy()}

	parameters := from.Parameters
	setsPGs := parameters["pg_num"] != "" || parameters["pg_num_min"] != "" || parameters["pg_num_max"] != ""
	if !s.poolExists(name) && !setsPGs {
		desired.Spec.Parameters = map[string]string{"pg_num": "8", "pg_num_min": "8"}
		maps.Copy(desired.Spec.Parameters, parameters)
	}
	return desired
}

// ownPools returns the pools that the spec defines.
func (s storage) ownPools() (own []pools.Desired) {
	metadata, data := cephv1.PoolNames(s.site.Zone)
	if from := s.want.DataPool; !from.IsEmpty() {
		own = append(own, pools.Desired{Name: data, Field: "spec.dataPool", Application: "rgw", FixedApplication: true, Spec: from})
	}
	if from := s.want.MetadataPool; !from.IsEmpty() {
		for _, name := range metadata {
			own = append(own, s.metadataPool(name, "spec.metadataPool", from))
		}
	}
	return own
}

// neededPools returns the pools that the zone needs, whether the spec defines them or only names them, except the root pool.
// The first one holds metadata.
func (s storage) neededPools() (uses []pools.Use) {
	if _, shared := s.want.SharedPools.DefaultPlacement(); !shared {
		metadata, data := cephv1.PoolNames(s.site.Zone)
		for _, name := range metadata {
			uses = append(uses, pools.Use{Field: "spec.metadataPool", Pool: name, Omap: true})
		}
		uses = append(uses, pools.Use{Field: "spec.dataPool", Pool: data})
	}

	return append(uses, pools.Shared(&s.want.SharedPools)...)
}

// poolsExist reports whether all pools of the zone exist. No gateway or user command may run before, because RGW would
// create the missing pools itself.
func (s storage) poolsExist() bool {
	return s.poolExists(rgw.RootPool) && !slices.ContainsFunc(s.neededPools(), func(u pools.Use) bool { return !s.poolExists(u.Pool) })
}

// unusablePools returns a plan with a wait if the zone's pools are defined inconsistently, are lost, are missing and will not be
// created, or are erasure coded where they must hold metadata. Otherwise the plan is empty.
func (s storage) unusablePools() kit.Plan {
	want := &s.want
	metadataPoolTwice := !want.MetadataPool.IsEmpty() && want.SharedPools.MetadataPoolName != ""
	dataPoolTwice := !want.DataPool.IsEmpty() && want.SharedPools.DataPoolName != ""
	switch {
	case want.MetadataPool.IsErasureCoded():
		return invalidSpec("spec.metadataPool: an erasure coded pool cannot hold metadata; use replicated.size")
	case metadataPoolTwice || dataPoolTwice:
		return invalidSpec("spec.sharedPools: it names pools that spec.metadataPool or spec.dataPool also define; remove one or the other")
	case s.lossWait != nil:
		return kit.Plan{Wait: s.lossWait}
	}

	var missing []string
	own := s.ownPools()
	for _, use := range s.neededPools() {
		have, exists := s.pools.Pool(use.Pool)
		if !exists && !slices.ContainsFunc(own, func(d pools.Desired) bool { return d.Name == use.Pool }) {
			missing = append(missing, fmt.Sprintf("%s: pool %s does not exist", use.Field, use.Pool))
		} else if use.Omap && have.Type == pool.TypeErasure {
			return invalidSpec(fmt.Sprintf("%s: pool %s is erasure coded and cannot hold metadata", use.Field, use.Pool))
		}
	}

	if len(missing) == 0 {
		return kit.Plan{}
	}

	wait := &kit.Wait{Reason: ReasonNoPool, Message: kit.FewOf(missing, "; "), Severity: cephv1.Blocked, For: 3 * time.Second}
	wait.Remedy = advice.Do("create a CephBlockPool of that name, or correct the field")

	// Without a default placement, the zone falls back to dedicated pools. If the spec has only placements, those pools are
	// reported missing, but the user's mistake is the missing default.
	_, hasDefault := s.want.SharedPools.DefaultPlacement()
	onlyPlacements := len(own) == 0 && len(s.want.SharedPools.PoolPlacements) > 0
	if onlyPlacements && !hasDefault {
		wait.Remedy = advice.Do("set default: true on one of spec.sharedPools.poolPlacements; the name default is not enough")
	}
	return kit.Plan{Wait: wait}
}

// planPools creates and updates the pools that the spec defines, and the root pool.
func (s storage) planPools() kit.Plan {
	if unusable := s.unusablePools(); refused(unusable) {
		return unusable
	}

	desired := s.ownPools()
	rootSpec := s.want.MetadataPool
	root, rootExists := s.pools.Pool(rgw.RootPool)
	metadataUse := s.neededPools()[0]
	metadataInCeph, _ := s.pools.Pool(metadataUse.Pool)

	// The root pool holds every realm, so any zone may add replicas to it, and none may remove them.
	mayApplySpec := !s.neighbors.otherDecidesRoot && int(rootSpec.Replicated.Size) >= root.Size
	needsReplicas := root.Size < metadataInCeph.Size && !s.neighbors.blockPools.Has(rgw.RootPool)
	var protectRoot []kit.Action
	switch {
	case !rootSpec.IsEmpty() && (!rootExists || mayApplySpec):
		// The root pool follows spec.metadataPool, except for the quotas, which would limit the other zones too.
		rootSpec.Quotas = cephv1.QuotaSpec{}
		if s.rootPoolUnused {
			rootSpec.EnableCrushUpdates = new(true)
		}
		desired = append(desired, s.metadataPool(rgw.RootPool, "spec.metadataPool", rootSpec))
	case !rootExists || needsReplicas:
		// There is no spec.metadataPool, or it may not be applied. The root pool gets only the size and the CRUSH rule of the
		// pool that holds this zone's metadata.
		desired = append(desired, s.metadataPool(rgw.RootPool, metadataUse.Field, s.poolSpecLike(metadataInCeph)))
	default:
		protectRoot = s.pools.ProtectShared(rgw.RootPool)
	}

	plan := s.pools.PlanTogether(desired...)
	if refused(plan) {
		return plan
	}

	plan.Do = append(plan.Do, protectRoot...)
	if rootExists && !root.HasApplication("rgw") {
		plan.Do = append(plan.Do, tagRootPool())
	}
	return plan
}

// tagRootPool returns the action that enables the application "rgw" on the root pool.
func tagRootPool() kit.Action { return pool.EnableApplication(rgw.RootPool, "rgw", true) }

// poolSpecLike returns the spec of a pool with the size and CRUSH rule of model.
func (s storage) poolSpecLike(model pool.Detail) cephv1.PoolSpec {
	like := cephv1.PoolSpec{Replicated: cephv1.ReplicatedSpec{Size: uint(model.Size), RequireSafeReplicaSize: new(false)}}
	for _, rule := range s.pools.Crush.Rules {
		if rule.ID == model.CrushRule {
			like.Parameters = map[string]string{"crush_rule": rule.Name}
		}
	}
	return like
}
