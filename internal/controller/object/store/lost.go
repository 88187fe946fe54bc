package store

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// This file finds the pools of a zone that were deleted or renamed in Ceph, and releases those of a deleted zone.

// observeOwnLosses finds the lost pools of a store with its own realm. Those of a zone member are reported by its CephObjectZone.
func (c *controller) observeOwnLosses(ctx context.Context, observed *state) error {
	if observed.isZoneMember() {
		return nil
	}

	// A store that is being adopted has no record yet. Its buckets are listed where its spec says.
	if observed.record.Realm == "" && hasRun(observed.Store) {
		observed.domainRoot = observed.layout().Metadata("root")
	}
	return observed.observeLosses(ctx, c.reader.Live, observed.Store, observed.Store)
}

// observeLosses sets s.losses and s.lossWait. owner is the resource that defines the pools, and stores are those that serve them.
// A lost shared pool is reported by its CephBlockPool.
func (s *storage) observeLosses(ctx context.Context, live client.Reader, owner kit.Object, stores ...*cephv1.CephObjectStore) error {
	// A zone that has been set up proves that its main pools have existed, also if Ceph has no record of them.
	existed := sets.New[string]()
	if s.domainRoot != "" {
		existed.Insert(rgw.RootPool, s.domainRoot.Pool())
	}
	metadata, data := cephv1.PoolNames(s.site.Zone)
	_, dataIsShared := s.want.SharedPools.DefaultPlacement()
	if slices.Contains(metadata, s.domainRoot.Pool()) && !dataIsShared {
		existed.Insert(data)
	}

	all := existed.Clone().Insert(rgw.RootPool)
	for _, desired := range s.ownPools() {
		all.Insert(desired.Name)
	}
	for _, name := range sets.List(all) {
		s.losses = append(s.losses, s.pools.Lost(name, pools.Evidence{Existed: existed.Has(name)})...)
	}
	if len(s.losses) == 0 {
		return nil
	}

	var claims []string
	for _, store := range stores {
		bound, err := boundClaims(ctx, live, store)
		if err != nil {
			return err
		}
		claims = append(claims, bound...)
	}

	var affected kit.Blockers
	affected.Add(kit.Blocker{Kind: "ObjectBucketClaim", Names: claims})
	s.lossWait = s.losses.Wait(owner, affected)
	return nil
}

// releaseOwnPools releases the pools that the spec defines, whether they are then deleted or preserved. A pool that a
// CephBlockPool defines too is still managed.
func (s storage) releaseOwnPools() (step []kit.Action) {
	for _, desired := range s.ownPools() {
		if !s.neighbors.blockPools.Has(desired.Name) {
			step = append(step, s.pools.ReleasePool(desired.Name)...)
		}
	}
	return step
}

// releaseRootPool releases the root pool, unless another resource needs it.
func (s storage) releaseRootPool() []kit.Action {
	if s.neighbors.used.Has(rgw.RootPool) {
		return nil
	}
	return s.pools.ReleasePool(rgw.RootPool)
}
