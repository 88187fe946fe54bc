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

// This file finds the OSDs on which PGs that lack copies depend. A recovery in another device class, or a
// pool that is undersized for good, then keeps only those OSDs from stopping.

// locateDegraded sets daemon.neededByDegraded for the OSDs that are up, and statsOutdated and recovered for the others.
// If it cannot tell which OSDs are needed, it leaves degradedLocated false, and every OSD counts as needed.
func (s *State) locateDegraded(ctx context.Context, stat pg.Stat) error {
	if err := s.findUnreportedStarts(ctx); err != nil {
		return err
	}
	if s.recoveryNeedsAllOSDs(stat) {
		return nil
	}
	all, err := pg.New(s.budget.Ceph).Dump(ctx)
	if err != nil {
		return err
	}
	mapped := sets.New[int]()
	needed := sets.New[int]()
	recoveringRules := sets.New[int]()
	degraded := false
	for _, p := range all {
		if !p.Has("stale") {
			mapped.Insert(p.Acting...)
		}
		if pg.Redundant(p.State) {
			continue
		}
		degraded = true
		pool, ok := s.poolOf(p.ID)
		switch {
		case !ok || p.Has("unknown"):
			return nil // the PG may be on any OSD
		case !atRest(p):
			recoveringRules.Insert(pool.CrushRule)
			needed.Insert(p.Acting...)
		case !hasSpareCopy(p, pool):
			needed.Insert(p.Acting...)
		}
	}
	if !degraded {
		return nil // the PGs have changed since stat was read
	}
	// A recovery also reads from OSDs that the PG has left.
	for rule := range recoveringRules {
		needed.Insert(s.osdsOfRule(rule)...)
	}
	for i, o := range s.osdMap.OSDs {
		d := &s.daemons[i]
		if d.up {
			d.neededByDegraded = needed.Has(o.ID)
			continue
		}
		d.statsOutdated = mapped.Has(o.ID)
		if d.out && !d.statsOutdated && len(needed) == 0 {
			d.recovered = true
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

// atRest reports whether a PG lacks an OSD, and Ceph can do nothing about it.
func atRest(p pg.PG) bool {
	lacksOSD := p.Has("undersized") || p.Has("stale")
	return lacksOSD && restingStates.HasAll(strings.Split(p.State, "+")...)
}

// noOSD stands for a missing shard in the acting set of an erasure-coded PG (CRUSH_ITEM_NONE).
const noOSD = 1<<31 - 1

// hasSpareCopy reports whether a PG at rest stays active and keeps two copies if any one of its OSDs stops.
func hasSpareCopy(p pg.PG, pool cephosd.Pool) bool {
	copies := sets.New(p.Acting...).Delete(noOSD).Len()
	active := p.Has("active") && !p.Has("stale")
	stretched := pool.PeeringBuckets != 0
	return active && !stretched && copies > max(pool.MinSize, 2)
}

// osdsOfRule returns the OSDs in the roots and device classes of a CRUSH rule, or all if it finds none.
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
		for _, o := range s.osdMap.OSDs {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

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
