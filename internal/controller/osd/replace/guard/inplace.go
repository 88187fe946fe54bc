package guard

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file guards the one step that destroys an OSD with data although safe-to-destroy has not passed.
// It repeats the rule of plan/inplace.go, and on purpose shares no code with view.DataElsewhere.

// inPlace checks that the saved state has the decision to replace the OSD without a drain.
func inPlace(_ context.Context, target *live) error {
	if target.Operation != spec.Replace || !savedOn(target.deployment, target.ID).InPlace {
		return unmet("the OSD is not being replaced in place")
	}
	return nil
}

// newDiskThere checks that the node has the disk that is claimed for the OSD, or that a Job has found its new PVCs blank.
func newDiskThere(ctx context.Context, target *live) error {
	saved := savedOn(target.deployment, target.ID)
	if saved.Record.Volumes != nil {
		return newPVCsChecked(ctx, target, saved.Record)
	}
	if saved.Attempt == nil {
		return unmet("no disk is claimed for osd.%d", target.ID)
	}

	if saved.OnSameDisk(target.deployment.Annotations) && saved.Attempt.Device == saved.OwnDisk() {
		return nil // No scan looks for that disk. attemptChecked shows that it is there.
	}

	report, err := currentReport(ctx, target)
	if err != nil {
		return err
	}
	found, err := reports.Swaps(report)
	if err != nil {
		return err
	}

	match := found.Matches[target.ID]
	if match.Device == "" || match.Device != saved.Attempt.Device || match.Serial != saved.Attempt.Serial {
		return unmet("node %s has no new disk for osd.%d", target.Node, target.ID)
	}
	return nil
}

// currentReport returns the node's device report, unless its disks may have changed since.
func currentReport(ctx context.Context, target *live) (*corev1.ConfigMap, error) {
	report, err := target.lookup[corev1.ConfigMap](ctx, spec.StatusMap(target.Node))
	if err != nil {
		return nil, err
	}
	watch, err := target.lookup[batchv1.Job](ctx, spec.WatchName(target.Node))
	if err != nil {
		return nil, err
	}

	// The watch Job ends as soon as the node's disks differ from the report, so only a running one vouches for the report.
	_, _, ended := kube.JobEnd(watch)
	if report == nil || watch == nil || ended {
		return nil, unmet("the disks of node %s may have changed since its last scan", target.Node)
	}
	return report, nil
}

// newPVCsChecked checks that the OSD's new PVCs exist and that their prepare Job has succeeded. Until the OSD is
// destroyed, that Job only checks that they are blank.
func newPVCsChecked(ctx context.Context, target *live, old wire.OSD) error {
	sets, err := deviceset.Read(ctx, target.access.Live, target.Namespace)
	if err != nil {
		return err
	}
	successor, ok := sets.SuccessorOf(old)
	if !ok {
		return unmet("osd.%d has no new PVC", target.ID)
	}

	job, err := target.lookup[batchv1.Job](ctx, spec.JobName(successor.Volumes.Data))
	if err != nil {
		return err
	}
	if _, succeeded, _ := kube.JobEnd(job); !succeeded {
		return unmet("PVC %s has not been found blank", successor.Volumes.Data)
	}
	return nil
}

// noNewPVC checks that a replacement in place that ends early leaves no PVC behind, which the cache may have missed.
func noNewPVC(ctx context.Context, target *live) error {
	saved := savedOn(target.deployment, target.ID)
	if !saved.InPlace || saved.Record.Volumes == nil {
		return nil
	}

	sets, err := deviceset.Read(ctx, target.access.Live, target.Namespace)
	if err != nil {
		return err
	}
	if successor, ok := sets.SuccessorOf(saved.Record); ok {
		return unmet("PVC %s is still there", successor.Volumes.Data)
	}
	return nil
}

// deadOrConfirmed checks that the user has agreed to give up a working copy, or that the OSD has been down for long
// enough or since the user's request, or that its disk has left the node.
func deadOrConfirmed(ctx context.Context, target *live) error {
	saved := savedOn(target.deployment, target.ID)
	confirmed := spec.ConsentOf(target.deployment.Annotations, target.ID) == spec.OneCopyFewer
	downForLong := saved.Dead != nil && kit.Now(ctx).Sub(*saved.Dead) >= view.DeadAfter
	if confirmed || downForLong {
		return nil
	}

	givenUp, err := downSinceRequest(ctx, target)
	if givenUp || err != nil {
		return err
	}

	// What remains is to show that the disk has left the node. That is possible only for a disk with a serial number.
	notKnownDead := unmet("osd.%d is not known to be dead", target.ID)
	serial := saved.PartToPull().Serial
	if serial == "" || saved.Record.Volumes != nil {
		return notKnownDead
	}

	report, err := currentReport(ctx, target)
	if err != nil {
		return err
	}
	devices, err := reports.Devices(report)
	if err != nil {
		return err
	}

	// An empty list does not show that the disk is gone, because a node always has some device.
	if len(devices) == 0 || slices.ContainsFunc(devices, func(d wire.Device) bool { return d.Serial == serial }) {
		return notKnownDead
	}
	return nil
}

// downSinceRequest reports whether the OSD was already down when the user requested its replacement, and has not started since.
// That does not count for a request which accepts a loss of data.
func downSinceRequest(ctx context.Context, target *live) (bool, error) {
	seenDown := target.deployment.Annotations[names.ReplaceSeenDownAnnotation]
	acceptsLoss := spec.ConsentOf(target.deployment.Annotations, target.ID) == spec.AcceptLoss
	if seenDown == "" || acceptsLoss || spec.Replace.Automatic(target.deployment) {
		return false, nil
	}

	if err := target.readOSDMap(ctx); err != nil {
		return false, err
	}
	osd, _ := target.osdMap.Find(target.ID)
	return seenDown == spec.SeenDown(target.ID, osd.UpFrom), nil
}

// dataElsewhereOrGivenUp checks that the OSD is intact and down, and that Ceph serves all data without it. Failing
// that, the user must have accepted the loss.
func dataElsewhereOrGivenUp(ctx context.Context, target *live) error {
	if err := target.readOSDMap(ctx); err != nil {
		return err
	}

	// A failure to list the PGs is not returned yet, because an accepted loss does not depend on them.
	pgs, listErr := pgsLackingCopies(ctx, target)

	// The OSD map is read again after the PGs, so that it shows every OSD that has failed since the PGs were reported.
	if err := osdIs(intact, down)(ctx, target); err != nil {
		return err
	}

	own, _ := target.osdMap.Find(target.ID)
	members := []cephosd.OSD{own}
	if target.Set != nil {
		members = target.intactMembers()
	}

	downAt := 0
	for _, member := range members {
		if member.Up {
			return unmet("osd.%d is up", member.ID)
		}
		downAt = max(downAt, member.DownAt)
	}

	// The first problem stops the step, unless the user has accepted the loss of data.
	problem := listErr
	if problem == nil {
		problem = allServed(target.osdMap, pgs, downAt)
	}
	if problem == nil {
		problem = actingPodsReady(ctx, target, pgs)
	}
	if problem == nil && spec.OnSameDisk(target.deployment.Annotations) {
		problem = noneInconsistent(pgs)
	}
	if problem == nil || spec.ConsentOf(target.deployment.Annotations, target.ID) != spec.AcceptLoss {
		return problem
	}
	return lossAccepted(ctx, target, members)
}

// pgsLackingCopies returns the PGs that may need the old device. It returns a wait unless all other PGs are known to have
// all their copies elsewhere.
func pgsLackingCopies(ctx context.Context, target *live) ([]pg.PG, error) {
	ids := []int{target.ID}
	if target.Set != nil {
		ids = nil
		for _, member := range target.intactMembers() {
			ids = append(ids, member.ID)
		}
	}

	// A PG that the mgr still maps to the device has not been reported since the stop, and may look clean.
	answer, err := cephosd.New(target.ceph).SafeToDestroy(ctx, ids...)
	if err != nil {
		return nil, err
	}
	if len(answer.Active) > 0 {
		return nil, notSafe("PGs were last reported on osd.%d", answer.Active[0])
	}

	pgs, known, err := pg.New(target.ceph).NotRedundant(ctx)
	if err != nil {
		return nil, err
	}
	total := 0
	for _, pool := range target.osdMap.Pools {
		total += pool.PGNum
	}
	if known < total {
		return nil, notSafe("the mgr knows only %d of the %d PGs", known, total)
	}
	return pgs, nil
}

// allServed returns a wait unless each of the PGs is shown to be active, with all its objects, on OSDs that are up. downAt
// is the epoch in which the last OSD on the old device went down.
func allServed(osdMap cephosd.Map, pgs []pg.PG, downAt int) error {
	upFrom := map[int]int{}
	lastFailure := 0
	for _, osd := range osdMap.OSDs {
		if osd.Up {
			upFrom[osd.ID] = osd.UpFrom
		} else {
			lastFailure = max(lastFailure, osd.DownAt)
		}
	}

	newest := 0
	for _, group := range pgs {
		if why := whyNotServed(group, upFrom, lastFailure); why != "" {
			return notSafe("PG %s %s", group.ID, why)
		}
		newest = max(newest, group.ReportedEpoch)
	}

	// A single PG may have an old report. But if none is as new as the OSD's stop, the mgr has not yet seen its effects.
	if len(pgs) > 0 && newest < downAt {
		return notSafe("the PG statistics are older than the OSD's stop")
	}
	return nil
}

// noneInconsistent checks that no PG is inconsistent. It runs before the OSD's own disk is erased, because that disk may have the
// only good copy of a damaged object.
func noneInconsistent(pgs []pg.PG) error {
	for _, group := range pgs {
		if group.Has("inconsistent") {
			return notSafe("PG %s is inconsistent, and the OSD may have its only good copy", group.ID)
		}
	}
	return nil
}

// actingPodsReady checks that Kubernetes agrees that the OSDs of the PGs run. Ceph keeps the OSDs of a lost host up for
// 15 minutes if only one other host is left to report them.
func actingPodsReady(ctx context.Context, target *live, pgs []pg.PG) error {
	deployments, err := inventory.Deployments(ctx, target.access.Live, target.Namespace)
	if err != nil {
		return err
	}

	for _, group := range pgs {
		for _, id := range group.Acting {
			if deployment := deployments[id]; deployment != nil && deployment.Status.ReadyReplicas == 0 {
				return notSafe("PG %s is on osd.%d, whose pod is not ready", group.ID, id)
			}
		}
	}
	return nil
}

// whyNotServed returns why a PG's report does not prove that OSDs which are up have all its data, or "". upFrom
// holds the epoch in which each of those started.
//
// The age of the report alone is no reason, because Ceph need not report an idle PG again.
func whyNotServed(group pg.PG, upFrom map[int]int, lastFailure int) string {
	// Only a recovery reads from OSDs outside the acting set, which the report does not name.
	recovers := group.Has("recovering") || group.Has("recovery_wait") || group.Has("recovery_toofull")
	switch {
	case !group.Has("active") || group.Has("stale") || group.Has("laggy"):
		return "is " + group.State
	case group.Objects.Unfound > 0 || group.Has("recovery_unfound") || group.Has("backfill_unfound"):
		return "has unfound objects"
	case recovers && group.ReportedEpoch < lastFailure:
		return "recovers objects, and has not been reported since an OSD went down"
	}

	for _, id := range group.Acting {
		since, up := upFrom[id]
		upSinceReport := up && since <= group.ReportedEpoch
		if id != pg.NoOSD && !upSinceReport {
			return fmt.Sprintf("was last reported on osd.%d, which has been down since", id)
		}
	}
	return ""
}

// lossAccepted checks that the user has accepted the loss for every member, and that the node has just found the device lost.
// An OSD on PVCs needs no such finding, because its old PVCs are kept.
func lossAccepted(ctx context.Context, target *live, members []cephosd.OSD) error {
	for _, member := range members {
		deployment, err := target.lookup[appsv1.Deployment](ctx, spec.Name(member.ID))
		if err != nil {
			return err
		}
		if deployment == nil || spec.ConsentOf(deployment.Annotations, member.ID) != spec.AcceptLoss {
			return unmet("the loss of data is not accepted for osd.%d", member.ID)
		}
	}

	if savedOn(target.deployment, target.ID).Record.Volumes != nil {
		return nil
	}
	return deviceLost(ctx, target)
}
