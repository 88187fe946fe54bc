package view

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// Capacity reads the CRUSH tree, rules and usage from Ceph, and adds what the operations in progress have saved.
func (v *View) Capacity(ctx context.Context) (model capacity.Model, err error) {
	model.Map = v.OSDMap
	model.Held = map[int]int64{}
	model.Returning = map[int]bool{}

	osds := cephosd.New(v.Cluster.Ceph)
	model.Tree, err = osds.Tree(ctx)
	if err != nil {
		return model, err
	}
	model.Usage, err = osds.DF(ctx)
	if err != nil {
		return model, err
	}
	model.Rules, err = crush.New(v.Cluster.Ceph).Rules(ctx)
	if err != nil {
		return model, err
	}

	// Ceph reports no usage for an OSD that is out, so Held gets the amount that was saved before its drain. Returning marks
	// the OSDs that are being replaced or migrated, because they will take data again.
	for id, deployment := range v.Deployments {
		saved, accepted := plan.ReadableState(deployment, id)
		osd, exists := v.OSDMap.Find(id)
		markedOut := exists && !bool(osd.In)
		if accepted && saved.Drain != nil && markedOut && osd.UUID == saved.UUID {
			model.Held[id] = saved.Drain.Bytes / 1024
		}

		_, replaced := deployment.Annotations[names.ReplacedAnnotation]
		willReturn := accepted && saved.Before.In && saved.Operation != spec.Remove
		model.Returning[id] = replaced || willReturn
	}

	model.MissingKiB = v.missingKiB(ctx, model)
	return model, nil
}

// missingKiB estimates the size of the copies that PGs lack while OSDs are down and in, for capacity.Model.MissingKiB. It returns
// nil if no OSD is down and in, and also in doubt, which makes the estimates stricter.
func (v *View) missingKiB(ctx context.Context, model capacity.Model) *int64 {
	down := v.OSDMap.IDsWhere(func(osd cephosd.OSD) bool { return bool(osd.In && !osd.Up) })
	if len(down) == 0 || v.whyStopsUnreported(ctx, down) != "" {
		return nil
	}

	lacking, total, err := pg.New(v.Cluster.Ceph).NotRedundant(ctx)
	if err != nil || total == 0 {
		return nil
	}

	var missing int64
	for _, group := range lacking {
		if group.Has("unknown") {
			return nil // it has no size yet
		}
		missing += model.CopyKiB(group)
	}
	return &missing
}

// Overfilled returns a message that names an OSD which the drain of the OSDs with these ids would fill past the nearfull ratio,
// or "". It also returns "" if Ceph does not answer, because the drain is checked again at its next poll.
func (v *View) Overfilled(ctx context.Context, ids []int) string {
	pgs, err := pg.New(v.Cluster.Ceph).Remapped(ctx)
	if err != nil || len(pgs) == 0 {
		return ""
	}

	usage, _ := cephosd.New(v.Cluster.Ceph).DF(ctx) // without it, no OSD is named
	return capacity.Model{Map: v.OSDMap, Usage: usage}.Overfilled(ids, pgs, func(id int) []pg.PG {
		own, _ := pg.New(v.Cluster.Ceph).OnOSD(ctx, id)
		return own
	})
}

// QueueReason returns why the OSDs with the given ids must not be marked out yet, or "". mine is the saved
// state of their operation.
func (v *View) QueueReason(model capacity.Model, mine *plan.SavedState, ids []int) string {
	ahead := v.Ahead(mine.Record.ID, mine)
	if mine.Operation != spec.Migrate {
		return model.Turn(ids, ahead)
	}

	// A migration also waits for one that is past its drain: that OSD counts until it is up and in again.
	for _, id := range slices.Sorted(maps.Keys(v.Deployments)) {
		annotations := v.Deployments[id].Annotations
		other, err := plan.ParseSavedState(cmp.Or(annotations[names.ReplacementStateAnnotation], annotations[names.ReplacedAnnotation]), id)
		if err != nil || other == nil || other.Operation != spec.Migrate || id == mine.Record.ID {
			continue
		}
		_, intact := Intact(v.OSDMap, id, other.UUID)
		if !intact || slices.Contains(ahead, id) {
			return fmt.Sprintf("it waits for osd.%d: OSDs are migrated one at a time", id)
		}
	}

	return model.Turn(ids, ahead)
}

// Leaving returns the sorted ids of the OSDs that the cluster must be able to lose if OSD id is removed:
//
//   - the OSD itself;
//   - the other OSDs of its node, if the whole node is removed;
//   - the other surplus OSDs of its device set, if the count of that set was lowered;
//   - the OSDs of earlier removals. Of two requests that are not validated yet, the lower id is the earlier.
func (v *View) Leaving(cl *cephv1.CephCluster, id int) []int {
	host := spec.HostOf(v.Deployments[id])
	wholeNode := spec.LeavesWithNode(v.Deployments[id])

	var ids []int
	for other, deployment := range v.Deployments {
		validatedFirst := other < id && deployment.Annotations[names.ReplaceRefusedAnnotation] == "" && !kube.Skipped(deployment)
		earlier := spec.Replacing(deployment.Annotations) || validatedFirst
		earlierRemoval := earlier && spec.Remove.Requested(deployment, other, &cl.Spec)
		leavesWithNode := wholeNode && spec.HostOf(deployment) == host
		if other == id || leavesWithNode || earlierRemoval {
			ids = append(ids, other)
		}
	}

	if deployment := v.Deployments[id]; spec.Shrinking(deployment) {
		for _, member := range v.Sets.Surplus(cl, deployment.Labels[names.DeviceSetLabel]) {
			if member.Deployment != nil {
				ids = append(ids, member.ID)
			}
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// Ahead returns the ids of the OSDs whose operation comes before that of OSD id, in the order of their acceptance. mine is the
// saved state of OSD id. An operation comes first if it was accepted earlier, or if its OSD is out already. The OSDs of mine's
// own set are left out.
//
// A request that is neither accepted nor refused yet counts as accepted now, because it may date from the same second as mine.
func (v *View) Ahead(id int, mine *plan.SavedState) []int {
	type queued struct {
		id         int
		acceptedAt time.Time
	}
	var ahead []queued

	for otherID, deployment := range v.Deployments {
		saved, err := plan.ParseSavedState(deployment.Annotations[names.ReplacementStateAnnotation], otherID)
		if otherID == id || err != nil || mine.Set.Same(setOf(saved)) {
			continue
		}
		osd, ok := v.OSDMap.Find(otherID)
		if !ok || osd.Destroyed() {
			continue // it has nothing left to move
		}

		var acceptedAt time.Time
		switch {
		case saved == nil && awaitsAcceptance(deployment, otherID):
			acceptedAt = v.Now.UTC().Truncate(time.Second)
		case saved != nil && osd.UUID == saved.UUID:
			acceptedAt = saved.Accepted
		default:
			continue // it has no valid request, or is recreated already
		}

		// An OSD that is out is ahead no matter when it was requested, because its data is already moving.
		winsTie := acceptedAt.Equal(mine.Accepted) && otherID < id
		earlier := acceptedAt.Before(mine.Accepted) || winsTie
		if earlier || !bool(osd.In) {
			ahead = append(ahead, queued{id: otherID, acceptedAt: acceptedAt})
		}
	}

	slices.SortFunc(ahead, func(a, b queued) int {
		return cmp.Or(a.acceptedAt.Compare(b.acceptedAt), a.id-b.id)
	})

	ids := make([]int, len(ahead))
	for i, o := range ahead {
		ids[i] = o.id
	}
	return ids
}

// awaitsAcceptance reports whether deployment has a confirmed request for a replacement that can still be accepted.
func awaitsAcceptance(deployment *appsv1.Deployment, id int) bool {
	confirmed := spec.DiskRequested(deployment.Annotations, id)
	refused := deployment.Annotations[names.ReplaceRefusedAnnotation] != ""
	return confirmed && !refused && !kube.Skipped(deployment) && !spec.Replacing(deployment.Annotations)
}

func setOf(saved *plan.SavedState) *plan.Set {
	if saved == nil {
		return nil
	}
	return saved.Set
}
