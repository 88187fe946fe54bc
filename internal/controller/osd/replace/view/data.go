package view

import (
	"context"
	"fmt"
	"slices"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
)

// DataElsewhere reads whether Ceph can serve all data without the OSDs, which may still run. Unless the answer is
// Safe, why names the PGs that need them, or what is not known.
func (v *View) DataElsewhere(ctx context.Context, ids []int) (answer plan.Answer, why string) {
	pgs, err := pg.New(v.Cluster.Ceph).List(ctx)
	if err != nil {
		return plan.Unknown, err.Error()
	}
	return dataElsewhere(v.OSDMap, pgs, ids)
}

func dataElsewhere(m cephosd.Map, pgs []pg.PG, ids []int) (answer plan.Answer, why string) {
	downAt := 0
	for _, id := range ids {
		if o, _ := m.Find(id); !o.Up {
			downAt = max(downAt, o.DownAt)
		}
	}
	byPool := map[int][]pg.PG{}
	for _, p := range pgs {
		byPool[p.Pool()] = append(byPool[p.Pool()], p)
	}

	var needed, outdated []string
	for _, pool := range m.Pools {
		count := map[plan.Answer]int{}
		for _, p := range byPool[pool.ID] {
			count[servedWithout(m, pool, p, ids, downAt)]++
		}
		if n := count[plan.Unsafe]; n > 0 {
			needed = append(needed, fmt.Sprintf("%d of the %d PGs of pool %q", n, pool.PGNum, pool.Name))
		}
		if count[plan.Unknown] > 0 || len(byPool[pool.ID]) < pool.PGNum {
			outdated = append(outdated, fmt.Sprintf("%q", pool.Name))
		}
	}

	reportedSince := slices.ContainsFunc(pgs, func(p pg.PG) bool { return p.ReportedEpoch >= downAt })
	switch {
	case len(needed) > 0:
		return plan.Unsafe, kit.Few(needed)
	case len(outdated) > 0:
		return plan.Unknown, "PGs of pool " + kit.Few(outdated) + " are peering, or have not been reported since an OSD started or stopped"
	case len(pgs) > 0 && !reportedSince:
		return plan.Unknown, "no PG has been reported since the OSD went down"
	}
	return plan.Safe, ""
}

// servedWithout judges one PG. downAt is the epoch in which the last of the OSDs went down, or 0.
func servedWithout(m cephosd.Map, pool cephosd.Pool, p pg.PG, ids []int, downAt int) plan.Answer {
	// Ceph need not report a PG again that the failure has not touched, so one with all its copies may be older.
	outdated := p.Has("stale") || (!pg.Redundant(p.State) && p.ReportedEpoch < downAt)
	others := 0
	for _, id := range p.Acting {
		if id == pg.NoOSD {
			continue
		}
		o, _ := m.Find(id)
		outdated = outdated || !bool(o.Up) || p.ReportedEpoch < o.UpFrom
		if bool(o.Up) && !slices.Contains(ids, id) {
			others++
		}
	}

	// A new mgr knows no PG at first. A PG whose only OSD is down stays unknown.
	transient := hasAny(p.State, "peering", "activating", "creating", "premerge") || (p.Has("unknown") && pool.Size > 1)
	switch {
	case transient:
		return plan.Unknown
	case others < pool.MinSize:
		return plan.Unsafe
	case outdated:
		return plan.Unknown
	case !p.Has("active") || p.Objects.Unfound > 0 || hasAny(p.State, "recovery_unfound", "backfill_unfound"):
		return plan.Unsafe
	}
	return plan.Safe
}
