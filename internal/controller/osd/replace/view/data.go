package view

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file decides from PG statistics whether Ceph has all data without some OSDs. That check stands in for safe-to-destroy in
// a replacement in place. The mgr's statistics lag behind the OSD map, so much of the code detects outdated reports.

// DataElsewhere reads whether Ceph can serve all data without the OSDs, which may still run. Unless the answer is
// Safe, why names the PGs that need them, or what is not known.
func (v *View) DataElsewhere(ctx context.Context, ids []int) (answer plan.Answer, why string) {
	// Only two kinds of PGs are read: those on the OSDs, and those that lack a copy and so may need the OSDs. A list of all
	// PGs would take 200 MB in a cluster of 3,000 OSDs.
	down := slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return v.OSDs[id].Ceph.Up })
	whyOutdated := v.whyStopsUnreported(ctx, down)
	onOSDs, err := v.pgsOn(ctx, ids)
	if err != nil {
		return plan.Unknown, err.Error()
	}
	lacking, total, err := pg.New(v.Cluster.Ceph).NotRedundant(ctx)
	if err != nil {
		return plan.Unknown, err.Error()
	}

	answer, why = v.judgePGs(distinct(append(lacking, onOSDs...)), total, ids)
	if answer == plan.Safe && whyOutdated != "" {
		return plan.Unknown, whyOutdated
	}
	return answer, why
}

// whyStopsUnreported returns why the PG statistics may not show yet that these OSDs are down, or "". While the mgr still maps
// PGs to such an OSD, those PGs look as if they had all their copies.
func (v *View) whyStopsUnreported(ctx context.Context, down []int) string {
	if len(down) == 0 {
		return ""
	}

	// The mgr does not list the PGs of an OSD that is down. This reply at least says whether there are any.
	answer, err := cephosd.New(v.Cluster.Ceph).SafeToDestroy(ctx, down...)
	if err != nil {
		return err.Error()
	}
	if len(answer.Active) > 0 {
		return "PGs have not been reported since " + ceph.OSDName(answer.Active[0]) + " went down"
	}
	return ""
}

// pgsOn reads the PGs that are on the OSDs or are moving to them. It skips the OSDs that are down.
func (v *View) pgsOn(ctx context.Context, ids []int) ([]pg.PG, error) {
	var all []pg.PG
	for _, id := range ids {
		if !v.OSDs[id].Ceph.Up {
			continue
		}
		pgs, err := pg.New(v.Cluster.Ceph).OnOSD(ctx, id)
		if err != nil {
			return nil, err
		}
		all = append(all, pgs...)
	}
	return distinct(all), nil
}

// distinct keeps the first entry of each PG.
func distinct(pgs []pg.PG) []pg.PG {
	slices.SortStableFunc(pgs, func(a, b pg.PG) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(pgs, func(a, b pg.PG) bool { return a.ID == b.ID })
}

// judgePGs decides whether the given PGs can do without the OSDs with these ids. total is the number of PGs that the mgr knows.
//
// It counts any other OSD as down once its pod is not ready, because the OSD map can be late: the mons mark an OSD down after
// reports from two other hosts, or after 15 minutes. With one of three hosts down, they get only one report.
func (v *View) judgePGs(pgs []pg.PG, total int, ids []int) (answer plan.Answer, why string) {
	osdMap := v.OSDMap
	osdMap.OSDs = slices.Clone(osdMap.OSDs)
	var unready []string
	for i, osd := range osdMap.OSDs {
		deployment := v.Deployments[osd.ID]
		podUnready := deployment != nil && deployment.Status.ReadyReplicas == 0
		if podUnready && bool(osd.Up) && !slices.Contains(ids, osd.ID) {
			osdMap.OSDs[i].Up = false
			unready = append(unready, ceph.OSDName(osd.ID))
		}
	}

	erased := v.AnyDeployment(ids, func(d *appsv1.Deployment) bool { return spec.OnSameDisk(d.Annotations) })
	answer, why = dataElsewhere(osdMap, pgs, total, ids, erased)
	if answer != plan.Safe && len(unready) > 0 {
		why += ", counting " + kit.Few(unready) + " as down for lack of a ready pod"
	}
	return answer, why
}

// dataElsewhere judges every PG, and returns the worst answer. erased is true if the OSDs' disk is to be erased, not pulled.
func dataElsewhere(osdMap cephosd.Map, pgs []pg.PG, total int, ids []int, erased bool) (answer plan.Answer, why string) {
	// downAt is the epoch in which the last of these OSDs went down, and lastFailure the same for all OSDs.
	var downAt, lastFailure, downCount int
	osds := map[int]cephosd.OSD{}
	for _, osd := range osdMap.OSDs {
		osds[osd.ID] = osd
		if osd.Up {
			continue
		}
		if !osd.Destroyed() {
			downCount++
		}
		lastFailure = max(lastFailure, osd.DownAt)
		if slices.Contains(ids, osd.ID) {
			downAt = max(downAt, osd.DownAt)
		}
	}

	byPool := map[int][]pg.PG{}
	for _, group := range pgs {
		byPool[group.Pool()] = append(byPool[group.Pool()], group)
	}

	var needed, outdated []string
	// unknownToMgr ends up as the number of PGs that the pools have, less the number that the mgr knows.
	unknownToMgr := -total
	for _, pool := range osdMap.Pools {
		unknownToMgr += pool.PGNum
		byAnswer := map[plan.Answer][]pg.PG{}
		for _, group := range byPool[pool.ID] {
			verdict := servedWithout(osds, pool, group, ids, lastFailure, downCount)

			// A disk that is pulled can still give the only good copy of a damaged object, and one that is erased cannot.
			if erased && group.Has("inconsistent") {
				verdict = plan.Unsafe
			}
			byAnswer[verdict] = append(byAnswer[verdict], group)
		}
		if atRisk := byAnswer[plan.Unsafe]; len(atRisk) > 0 {
			needed = append(needed, describePGs(pool, atRisk))
		}
		if len(byAnswer[plan.Unknown]) > 0 {
			outdated = append(outdated, fmt.Sprintf("%q", pool.Name))
		}
	}

	// A single PG may have an old report. But if none is as new as the OSD's stop, the mgr has not yet seen its effects.
	reportedSince := slices.ContainsFunc(pgs, func(p pg.PG) bool { return p.ReportedEpoch >= downAt })
	switch {
	case len(needed) > 0:
		return plan.Unsafe, kit.Few(needed)
	case len(outdated) > 0:
		return plan.Unknown, "PGs of pool " + kit.Few(outdated) + " are not active yet, or have not been reported since an OSD started or stopped"
	case unknownToMgr > 0:
		return plan.Unknown, fmt.Sprintf("the mgr lacks %d PGs", unknownToMgr)
	case len(pgs) > 0 && !reportedSince:
		return plan.Unknown, "no PG has been reported since the OSD went down"
	}
	return plan.Safe, ""
}

// describePGs says how much of a pool is at stake. The size leaves out PGs that take writes, so that the text is stable.
func describePGs(pool cephosd.Pool, pgs []pg.PG) string {
	var bytes int64
	for _, group := range pgs {
		if !group.Has("active") || group.Has("stale") {
			bytes += group.Objects.Bytes
		}
	}

	text := fmt.Sprintf("%d of the %d PGs of pool %q", len(pgs), pool.PGNum, pool.Name)
	if bytes > 0 {
		text += " (" + kit.Bytes(float64(bytes)) + ")"
	}
	return text
}

// servedWithout judges whether one PG stays active, with all its data, without the OSDs with these ids. lastFailure is the latest
// epoch in which an OSD that is down now went down, and downCount is the number of those OSDs that are not destroyed.
func servedWithout(osds map[int]cephosd.OSD, pool cephosd.Pool, group pg.PG, ids []int, lastFailure, downCount int) plan.Answer {
	// Ceph need not report an idle PG again, so an old report holds while its OSDs stay up. The exception is a PG
	// that recovers objects, because it may fetch them from an OSD outside its acting set.
	recovers := hasAny(group.State, "recovering", "recovery_wait", "recovery_toofull")
	outdated := group.Has("stale") || (recovers && group.ReportedEpoch < lastFailure)

	// One OSD of a laggy PG does not answer, and the report does not say which.
	outdated = outdated || group.Has("laggy")

	// Only OSDs that are up count as copies. The report is outdated if one of its OSDs is down or has restarted since.
	var leavingCopies, otherCopies int
	for _, id := range group.Acting {
		if id == pg.NoOSD {
			continue
		}
		osd := osds[id]
		outdated = outdated || !bool(osd.Up) || group.ReportedEpoch < osd.UpFrom
		switch {
		case !bool(osd.Up): // It counts for neither.
		case slices.Contains(ids, id):
			leavingCopies++
		default:
			otherCopies++
		}
	}

	// A PG is "unknown" for a short time after a mgr has started. But it stays unknown, or stale in its last state, if all its
	// OSDs are down. So "unknown" counts as transient only if fewer OSDs are down than the pool has copies.
	mayHaveNoOSD := pool.Size <= max(downCount, 1)
	unreported := group.Has("unknown") && !mayHaveNoOSD
	peering := hasAny(group.State, "peering", "activating", "creating", "premerge") && !group.Has("stale")
	transient := unreported || peering
	lacksData := group.Objects.Unfound > 0 || hasAny(group.State, "down", "incomplete", "peered", "recovery_unfound", "backfill_unfound")

	// A running OSD may have the only good copy of a damaged object. Once it is down, the PG cannot be repaired
	// until the new disk is filled, so waiting would not help.
	mayHoldGoodCopy := leavingCopies > 0 && group.Has("inconsistent")

	// The order matters: a PG with too few running OSDs needs the old disk, however old its report is.
	switch {
	case transient:
		return plan.Unknown
	case otherCopies < pool.MinSize:
		return plan.Unsafe
	case outdated:
		return plan.Unknown
	case lacksData || mayHoldGoodCopy:
		return plan.Unsafe
	case !group.Has("active"):
		return plan.Unknown
	}
	return plan.Safe
}
