package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// neighbors is what other resources of the cluster ask of pools.
type neighbors struct {
	// used are the pools that other resources define or, during a deletion, use.
	used sets.Set[string]
	// manageRoot is true if another resource determines the settings of the root pool.
	manageRoot bool
	// defineRoot is true if a CephBlockPool defines the root pool.
	defineRoot bool
}

// storage is the observed state of a zone's pools and configuration. It belongs to a CephObjectZone,
// or to a store that is in none. For other resources, want is empty.
type storage struct {
	site rgw.Site
	want cephv1.ObjectZoneSpec
	// domainRoot is where the zone is known to list its buckets, or "".
	domainRoot rgw.Location
	// rootPoolUnused means that no gateway uses the root pool yet. A CephObjectRealm gave it Ceph's default rule.
	rootPoolUnused bool

	pools     pools.State
	neighbors neighbors
	// stores, zones and realms are all those of the cluster, without external stores.
	stores []cephv1.CephObjectStore
	zones  []cephv1.CephObjectZone
	realms []cephv1.CephObjectRealm
	// realm is nil if it was not read.
	realm *rgw.State
	// occupied are the locations with objects that the spec no longer lists.
	occupied []string
	// scanWait is set if a scan for occupied locations has timed out.
	scanWait *kit.Wait
	contents contents
}

// impliedZone returns the zone of a store that is in no CephObjectZone.
func impliedZone(store *cephv1.CephObjectStore) cephv1.ObjectZoneSpec {
	return cephv1.ObjectZoneSpec{
		MetadataPool:          store.Spec.MetadataPool,
		DataPool:              store.Spec.DataPool,
		SharedPools:           store.Spec.SharedPools,
		PreservePoolsOnDelete: &store.Spec.PreservePoolsOnDelete,
	}
}

// observePools reads the pools, and what resources other than owner ask of them.
func (s *storage) observePools(ctx context.Context, from client.Reader, owner kit.Object, cluster access.Cluster) (err error) {
	var (
		blockPools cephv1.CephBlockPoolList
		stores     cephv1.CephObjectStoreList
		zones      cephv1.CephObjectZoneList
		realms     cephv1.CephObjectRealmList
	)
	for _, list := range []client.ObjectList{&blockPools, &stores, &zones, &realms} {
		_, err := kube.List(ctx, from, list, client.InNamespace(owner.GetNamespace()))
		if err != nil && !meta.IsNoMatchError(err) {
			return err
		}
	}

	s.zones = zones.Items
	s.stores = slices.DeleteFunc(stores.Items, func(other cephv1.CephObjectStore) bool { return other.Spec.IsExternal() })
	slices.SortFunc(s.stores, func(a, b cephv1.CephObjectStore) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.zones, func(a, b cephv1.CephObjectZone) int { return strings.Compare(a.Name, b.Name) })
	s.realms = realms.Items

	s.neighbors = s.findNeighbors(owner, blockPools.Items)
	s.pools, err = pools.Observe(ctx, cluster.Ceph, &cluster.Object.Spec, s.ownPools()...)
	return err
}

// findNeighbors returns what the block pools, the realms, and the zones and stores other than owner ask of pools.
func (s storage) findNeighbors(owner kit.Object, blockPools []cephv1.CephBlockPool) neighbors {
	found := neighbors{used: sets.New[string]()}
	for i := range blockPools {
		found.used.Insert(blockPools[i].PoolName())
	}
	found.defineRoot = found.used.Has(rgw.RootPool)
	found.manageRoot = found.defineRoot

	add := func(other kit.Object, zone cephv1.ObjectZoneSpec) {
		if other.GetUID() == owner.GetUID() {
			return
		}
		if other.GetDeletionTimestamp().IsZero() {
			found.used.Insert(rgw.RootPool)
		}

		// The zone with the most metadata replicas determines the settings of the root pool.
		theirs := zone.MetadataPool.Replicated.Size
		ours := s.want.MetadataPool.Replicated.Size
		found.manageRoot = found.manageRoot || theirs == 0 || child.Precedes(other, owner, theirs > ours, ours > theirs)
	}

	for i := range s.zones {
		add(&s.zones[i], s.zones[i].Spec)
	}
	for i := range s.stores {
		if other := &s.stores[i]; !other.Spec.IsMultisite() {
			add(other, impliedZone(other))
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

// metadataPool returns a pool that is small unless the spec says otherwise, as with Rook.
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

// neededPools returns all pools of the zone but the root pool. The first holds metadata.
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

// unusablePools returns a wait for the pools that the zone needs, does not define, and cannot use.
func (s storage) unusablePools() kit.Plan {
	want := &s.want
	metadataPoolTwice := !want.MetadataPool.IsEmpty() && want.SharedPools.MetadataPoolName != ""
	dataPoolTwice := !want.DataPool.IsEmpty() && want.SharedPools.DataPoolName != ""
	switch {
	case want.MetadataPool.IsErasureCoded():
		return invalidSpec("spec.metadataPool: an erasure coded pool cannot hold metadata; use replicated.size")
	case metadataPoolTwice || dataPoolTwice:
		return invalidSpec("spec.sharedPools: it names pools that spec.metadataPool or spec.dataPool also define; remove one or the other")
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

	missingInSpec := len(missing)
	for _, name := range []string{rgw.RootPool, s.domainRoot.Pool()} {
		// An empty replacement would make the store look as if it had no buckets.
		if s.domainRoot != "" && !s.poolExists(name) {
			missing = append(missing, "pool "+name+", which held the zone's metadata, was deleted or renamed")
		}
	}
	if len(missing) == 0 {
		return kit.Plan{}
	}

	wait := &kit.Wait{Reason: ReasonNoPool, Message: kit.FewOf(missing, "; "), Blocked: true, For: 3 * time.Second}

	// A new, empty pool is no remedy for one that held the zone's metadata.
	wait.Hint = "create a CephBlockPool of that name, or correct the field"
	if len(missing) > missingInSpec {
		wait.Hint = "restore the pool, or its name if it was renamed"
	}

	_, hasDefault := s.want.SharedPools.DefaultPlacement()
	onlyPlacements := len(own) == 0 && len(s.want.SharedPools.PoolPlacements) > 0
	if onlyPlacements && !hasDefault {
		wait.Hint = "set default: true on one of spec.sharedPools.poolPlacements; the name default is not enough"
	}
	return kit.Plan{Wait: wait}
}

func (s storage) planPools() kit.Plan {
	if unusable := s.unusablePools(); refused(unusable) {
		return unusable
	}

	desired := s.ownPools()
	from := s.want.MetadataPool
	field := "spec.metadataPool"
	root, exists := s.pools.Pool(rgw.RootPool)
	// Without a metadataPool in the spec, the root pool takes after the pool that holds the zone's metadata.
	use := s.neededPools()[0]
	model, _ := s.pools.Pool(use.Pool)

	// The root pool holds every realm, so any zone adds replicas to it and none removes them.
	mayApplySpec := !s.neighbors.manageRoot && int(from.Replicated.Size) >= root.Size
	needsReplicas := root.Size < model.Size && !s.neighbors.defineRoot
	switch {
	case !from.IsEmpty() && (!exists || mayApplySpec):
		from.Quotas = cephv1.QuotaSpec{}
		if s.rootPoolUnused {
			from.EnableCrushUpdates = new(true)
		}
		desired = append(desired, s.metadataPool(rgw.RootPool, field, from))
	case !exists || needsReplicas:
		desired = append(desired, s.metadataPool(rgw.RootPool, use.Field, s.poolSpecLike(model)))
	}

	plan := s.pools.PlanTogether(desired...)
	if exists && !root.HasApplication("rgw") && !refused(plan) {
		plan.Do = append(plan.Do, tagRootPool())
	}
	return plan
}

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
