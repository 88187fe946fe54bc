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
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/cluster/pools"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// neighbours is what other resources of the cluster ask of pools.
type neighbours struct {
	// used are the pools that they define or refer to.
	used sets.Set[string]
	// manageRoot is true if one of them determines the settings of the root pool.
	manageRoot bool
	// defineRoot is true if that is a CephBlockPool.
	defineRoot bool
	// namesake is an earlier store whose config section encloses this store's, or lies within it.
	namesake string
}

func (c *controller) observePools(ctx context.Context, s *state, cluster access.Cluster) (err error) {
	in := client.InNamespace(s.Store.Namespace)
	blockPools, err := kube.List(ctx, c.reader.Cache, &cephv1.CephBlockPoolList{}, in)
	if err != nil {
		return err
	}
	stores, err := kube.List(ctx, c.reader.Cache, &cephv1.CephObjectStoreList{}, in)
	if err != nil {
		return err
	}
	zones, err := kube.List(ctx, c.reader.Cache, &cephv1.CephObjectZoneList{}, in)
	if err != nil && !meta.IsNoMatchError(err) {
		return err
	}
	n := neighbours{used: sets.New[string]()}
	for i := range blockPools.Items {
		n.used.Insert(blockPools.Items[i].PoolName())
	}
	n.defineRoot = n.used.Has(rgw.RootPool)
	n.manageRoot = n.defineRoot || len(zones.Items) > 0
	var uses []spec.PoolUse
	for i := range zones.Items {
		uses = append(uses, spec.SharedPools(&zones.Items[i].Spec.SharedPools)...)
	}
	for i := range stores.Items {
		other := &stores.Items[i]
		if other.Name == s.Store.Name || other.Spec.IsExternal() {
			continue
		}
		uses = append(uses, spec.SharedPools(&other.Spec.SharedPools)...)
		if other.DeletionTimestamp.IsZero() {
			n.used.Insert(rgw.RootPool)
		}
		a, b := spec.User(other).Entity, spec.User(s.Store).Entity
		if (strings.HasPrefix(a, b+".") || strings.HasPrefix(b, a+".")) && !hasRun(s.Store) && child.Precedes(other, s.Store, hasRun(other), false) {
			n.namesake = other.Name
		}
		// The root pool is as safe as the safest store.
		theirs, ours := other.Spec.MetadataPool.Replicated.Size, s.Store.Spec.MetadataPool.Replicated.Size
		n.manageRoot = n.manageRoot || theirs == 0 || child.Precedes(other, s.Store, theirs > ours, ours > theirs)
	}
	for _, use := range uses {
		n.used.Insert(use.Pool)
	}
	s.neighbours = n
	s.pools, err = pools.Observe(ctx, cluster.Ceph, &cluster.Object.Spec, s.ownPools()...)
	return err
}

func hasRun(store *cephv1.CephObjectStore) bool {
	return store.Status != nil && store.Status.Selector != ""
}

func (s state) poolExists(name string) bool {
	_, exists := s.pools.Pool(name)
	return exists
}

// metadataPool returns a pool that is small unless the spec says otherwise, as with Rook.
func (s state) metadataPool(name, field string, from cephv1.PoolSpec) pools.Desired {
	d := pools.Desired{Name: name, Field: field, Application: "rgw", Spec: *from.DeepCopy()}
	if p := from.Parameters; !s.poolExists(name) && p["pg_num"]+p["pg_num_min"]+p["pg_num_max"] == "" {
		d.Spec.Parameters = map[string]string{"pg_num": "8", "pg_num_min": "8"}
		maps.Copy(d.Spec.Parameters, p)
	}
	return d
}

// ownPools returns the pools that the store's spec defines.
func (s state) ownPools() (own []pools.Desired) {
	metadata, data := cephv1.PoolNames(s.Store.Name)
	if from := s.Store.Spec.DataPool; !from.IsEmpty() {
		own = append(own, pools.Desired{Name: data, Field: "spec.dataPool", Application: "rgw", Spec: from})
	}
	if from := s.Store.Spec.MetadataPool; !from.IsEmpty() {
		for _, name := range metadata {
			own = append(own, s.metadataPool(name, "spec.metadataPool", from))
		}
	}
	return own
}

// neededPools returns all pools of the store but the root pool. The first holds metadata.
func (s state) neededPools() (uses []spec.PoolUse) {
	if _, shared := s.Store.Spec.SharedPools.DefaultPlacement(); !shared {
		metadata, data := cephv1.PoolNames(s.Store.Name)
		for _, name := range metadata {
			uses = append(uses, spec.PoolUse{Field: "spec.metadataPool", Pool: name, Omap: true})
		}
		uses = append(uses, spec.PoolUse{Field: "spec.dataPool", Pool: data})
	}
	return append(uses, spec.SharedPools(&s.Store.Spec.SharedPools)...)
}

// poolsExist must hold before a gateway or a user command runs, or these would create the pools.
func (s state) poolsExist() bool {
	return s.poolExists(rgw.RootPool) && !slices.ContainsFunc(s.neededPools(), func(u spec.PoolUse) bool { return !s.poolExists(u.Pool) })
}

// unusablePools returns a wait for the pools that the store needs, does not define, and cannot use.
func (s state) unusablePools() kit.Plan {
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
	for _, name := range []string{rgw.RootPool, s.record.DomainRoot.Pool()} {
		// An empty replacement would make the store look as if it had no buckets.
		if s.record.DomainRoot != "" && !s.poolExists(name) {
			missing = append(missing, "pool "+name+", which held the store's metadata, was deleted or renamed")
		}
	}
	if len(missing) == 0 {
		return kit.Plan{}
	}
	return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoPool, Message: kit.FewOf(missing, "; "), Blocked: true, For: 3 * time.Second}}
}

func (s state) planPools() kit.Plan {
	if p := s.unusablePools(); refused(p) {
		return p
	}
	desired := s.ownPools()
	from, field := s.Store.Spec.MetadataPool, "spec.metadataPool"
	root, exists := s.pools.Pool(rgw.RootPool)
	use := s.neededPools()[0]
	model, _ := s.pools.Pool(use.Pool)
	// The root pool holds every realm, so any store adds replicas to it and none removes them.
	switch {
	case !from.IsEmpty() && (!exists || !s.neighbours.manageRoot && int(from.Replicated.Size) >= root.Size):
		from.Quotas = cephv1.QuotaSpec{}
		desired = append(desired, s.metadataPool(rgw.RootPool, field, from))
	case !exists || root.Size < model.Size && !s.neighbours.defineRoot:
		desired = append(desired, s.metadataPool(rgw.RootPool, use.Field, s.like(model)))
	}
	p := s.pools.PlanTogether(desired...)
	if exists && !root.HasApplication("rgw") && !refused(p) {
		p.Do = append(p.Do, ceph.Change{What: "tagging pool " + rgw.RootPool, Command: ceph.Cmd("osd pool application enable", "pool", rgw.RootPool, "app", "rgw", "yes_i_really_mean_it", true)})
	}
	return p
}

// like returns the spec of a pool with the size and CRUSH rule of model.
func (s state) like(model pool.Detail) cephv1.PoolSpec {
	out := cephv1.PoolSpec{Replicated: cephv1.ReplicatedSpec{Size: uint(model.Size), RequireSafeReplicaSize: new(false)}}
	for _, rule := range s.pools.Crush.Rules {
		if rule.ID == model.CrushRule {
			out.Parameters = map[string]string{"crush_rule": rule.Name}
		}
	}
	return out
}
