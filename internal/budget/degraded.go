package budget

import (
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// This file finds the OSDs that degraded PGs depend on, so that only those OSDs are kept from stopping. Otherwise a
// recovery on the HDDs would block a restart of the SSDs, and a pool that is undersized for good would block every OSD.

// locateDegraded sets daemon.neededByDegraded for the OSDs that are up, and statsOutdated and recovered for the others.
// If it cannot tell which OSDs are needed, it leaves degradedLocated false, and every OSD counts as needed.
func (s *State) locateDegraded(ctx context.Context, stat pg.Stat) error {
	if err := s.findUnreportedStarts(ctx); err != nil {
		return err
	}
	if s.recoveryNeedsAllOSDs(stat) {
		return nil
	}

	allPGs, err := pg.New(s.budget.Ceph).Dump(ctx)
	if err != nil {
		return err
	}

	mapped := sets.New[int]()          // the OSDs in the acting set of a PG that is not stale
	needed := sets.New[int]()          // the OSDs that a PG which lacks copies depends on
	recoveringRules := sets.New[int]() // the CRUSH rules of the pools that peer or recover
	degraded := false
	for _, placementGroup := range allPGs {
		if !placementGroup.Has("stale") {
			mapped.Insert(placementGroup.Acting...)
		}
		if pg.Redundant(placementGroup.State) {
			continue
		}

		degraded = true
		pool, ok := s.poolOf(placementGroup.ID)
		switch {
		case !ok || placementGroup.Has("unknown"):
			return nil // the PG may be on any OSD
		case !atRest(placementGroup):
			// The PG peers or recovers, which may involve more OSDs than its acting set.
			recoveringRules.Insert(pool.CrushRule)
			needed.Insert(placementGroup.Acting...)
		case !hasSpareCopy(placementGroup, pool):
			// The PG stays undersized, and cannot afford to lose another copy.
			needed.Insert(placementGroup.Acting...)
		}
	}
	if !degraded {
		return nil // the PGs have changed since stat was read
	}

	// A recovery also reads from OSDs that the PG has left, so every OSD that the pool's rule can use is needed.
	for rule := range recoveringRules {
		needed.Insert(s.osdsOfRule(rule)...)
	}

	for i, osd := range s.osdMap.OSDs {
		osdDaemon := &s.daemons[i]
		if osdDaemon.up {
			osdDaemon.neededByDegraded = needed.Has(osd.ID)
			continue
		}

		// A PG that still maps to a down OSD has not been reported since that OSD stopped. An OSD that is out counts as
		// recovered if no PG maps to it, and no PG that lacks a copy needs any OSD.
		osdDaemon.statsOutdated = mapped.Has(osd.ID)
		if osdDaemon.out && !osdDaemon.statsOutdated && len(needed) == 0 {
			osdDaemon.recovered = true
		}
	}

	s.degradedLocated = true
	return nil
}

// recoveryNeedsAllOSDs reports whether a pool recovers, and every pool can use every OSD. The list of all PGs, which
// has megabytes in a large cluster, would then add nothing.
func (s *State) recoveryNeedsAllOSDs(stat pg.Stat) bool {
	recovers := func(c pg.Count) bool { return !pg.Redundant(c.Name) && !atRest(pg.PG{State: c.Name}) }
	if !slices.ContainsFunc(stat.ByState, recovers) {
		return false
	}

	for _, pool := range s.osdMap.Pools {
		used := sets.New(s.osdsOfRule(pool.CrushRule)...)
		if slices.ContainsFunc(s.osdMap.OSDs, func(o cephosd.OSD) bool { return bool(o.Up) && !used.Has(o.ID) }) {
			return false
		}
	}
	return true
}

// restingStates are the parts of a PG's state that do not indicate peering, a recovery or a search for data.
var restingStates = sets.New("active", "clean", "peered", "stale", "undersized", "degraded", "remapped", "backfill_toofull",
	"scrubbing", "deep", "snaptrim", "snaptrim_wait")

// atRest reports whether a PG lacks an OSD and is not recovering, because Ceph has nowhere to put the missing copy.
func atRest(p pg.PG) bool {
	lacksOSD := p.Has("undersized") || p.Has("stale")
	return lacksOSD && restingStates.HasAll(strings.Split(p.State, "+")...)
}

// hasSpareCopy reports whether a PG at rest stays active and keeps two copies if any one of its OSDs stops. That is never
// assumed for a stretched pool, whose PGs also need a copy in each zone.
func hasSpareCopy(p pg.PG, pool cephosd.Pool) bool {
	copies := sets.New(p.Acting...).Delete(pg.NoOSD).Len()
	active := p.Has("active") && !p.Has("stale")
	stretched := pool.PeeringBuckets != 0
	return active && !stretched && copies > max(pool.MinSize, 2)
}

// osdsOfRule returns the OSDs in the roots and device classes of a CRUSH rule. If it finds none, it returns all OSDs, so
// that a rule that it cannot interpret frees no OSD.
func (s *State) osdsOfRule(id int) []int {
	var ids []int
	for _, rule := range s.rules {
		if rule.ID != id {
			continue
		}
		for _, step := range rule.Steps {
			ids = append(ids, s.osdsTakenBy(step)...)
		}
	}

	if len(ids) == 0 {
		return s.osdMap.IDsWhere(func(cephosd.OSD) bool { return true })
	}
	return ids
}

// osdsTakenBy returns the OSDs below the bucket that a step of a rule takes. Ceph names the part of a bucket that has one
// device class "bucket~class".
func (s *State) osdsTakenBy(step crush.Step) []int {
	root, class, _ := strings.Cut(step.ItemName, "~")
	i := slices.IndexFunc(s.tree.Nodes, func(n cephosd.Node) bool { return n.Name == root })
	if i < 0 {
		return nil
	}

	bucketOf := s.tree.Buckets(s.tree.Nodes[i].Type)
	var ids []int
	for _, n := range s.tree.Nodes {
		ofClass := class == "" || n.DeviceClass == class
		if bucketOf[n.Name] == root && ofClass {
			ids = append(ids, n.ID)
		}
	}
	return ids
}
