package store

import (
	"context"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// leaving reports whether the zone is being deleted and has no stores left.
func (s zoneState) leaving() bool { return s.deleting() && len(s.memberStores()) == 0 }

// hasNothingInCeph reports whether the CephObjectZone has neither a record nor a zone in Ceph.
func (s zoneState) hasNothingInCeph() bool { return !s.recorded && s.realm.Zone == nil }

// observeZoneBuckets finds the zones and the buckets that block the deletion. Buckets block if their pools or namespaces would
// be deleted, even in a replica, because a sync policy or a failed transfer may have left objects out. Preserved buckets block
// unless the master has their objects, because they are of no use outside their zone group.
func observeZoneBuckets(ctx context.Context, observed *zoneState, commander ceph.Commander) error {
	observed.contents.blockers = nil // drop the buckets that observeJoin has listed
	observed.contents.followers = observed.realm.Followers()

	destroysData := len(observed.poolsToDelete())+len(observed.namespacesToDelete()) > 0
	copied := observed.sharesBuckets() && !observed.copiedUntil.IsZero()
	switch {
	case observed.hasNothingInCeph() || child.Forced(observed.zone):
		return nil
	case destroysData:
		return observed.addBucketBlockers(ctx, commander, rgw.Location(observed.realm.Zone.Text("domain_root")))
	case copied || observed.realm.Committed() == nil:
		return nil
	}
	return observed.observeLastCopies(ctx, commander)
}

// observeZoneContents looks for unlisted data and for the objects to delete next, once nothing else blocks the deletion.
func observeZoneContents(ctx context.Context, observed *zoneState, commander ceph.Commander) error {
	if observed.hasNothingInCeph() || observed.deletionBlocker() != nil {
		return nil
	}

	if err := observed.observeUnlisted(ctx, commander); err != nil {
		return err
	}
	return observed.observeRemains(ctx, commander)
}

// Teardown implements child.Controller. The zone leaves the period before its data is deleted.
func (*zoneController) Teardown(zone *cephv1.CephObjectZone, _ access.Cluster, observed zoneState) kit.Plan {
	released := kit.Plan{Delete: []kit.Object{observed.recordObject(zoneProgress{})}}

	// A zone that is not this resource's, or was never created, is left alone in Ceph. The resource still waits for its
	// stores.
	if refused(observed.refuseForeignZone()) || observed.hasNothingInCeph() {
		if wait := observed.awaitStores(); wait != nil {
			return kit.Plan{Wait: wait}
		}
		return released
	}

	if wait := observed.deletionBlocker(); wait != nil {
		return kit.Plan{Wait: wait}
	}

	// The record says that the zone is leaving before Ceph changes, so that no store starts to serve it from then on.
	plan := kit.Plan{
		Do:   []kit.Action{observed.save(zoneLeaving)},
		Wait: &kit.Wait{Reason: ReasonDeleting, Message: "removing the zone from realm " + observed.site.Realm, For: time.Second},
	}

	// A secondary zone must leave the period through the master, or the other zones would go on syncing with it.
	if observed.needsCommit() {
		if first, ready := observed.prepareCommit(); !ready {
			return first
		}

		group := observed.realm.Committed().Clone()
		setZones(group, slices.DeleteFunc(group.List("zones"), func(z rgw.Document) bool { return z.Text("name") == zone.Name }))
		plan.Do = append(plan.Do, observed.commit(group))
		return plan
	}

	step := observed.nextDeletion()
	if len(step) == 0 {
		return released
	}

	plan.Do = append(plan.Do, deleteIfStillPlanned(step))
	return plan
}

// awaitStores returns the wait for the stores that serve the zone, or nil.
func (s zoneState) awaitStores() *kit.Wait {
	var names []string
	for _, store := range s.memberStores() {
		names = append(names, store.Namespace+"/"+store.Name)
	}

	var stores kit.Blockers
	stores.Add(kit.Blocker{Kind: "CephObjectStore", Names: names, Empty: true})
	return stores.Wait(advice.Do("remove the stores, which keeps the zone's data"))
}

// deletionBlocker returns why the zone cannot be deleted yet, or nil.
func (s zoneState) deletionBlocker() *kit.Wait {
	const force = "annotate the zone with " + names.ForceDeletionAnnotation + "=true to give up the data in this zone"
	const lastCopy = ", because no other zone has these buckets"

	report := kit.Plan{Wait: s.awaitStores()}
	report.Await(s.awaitOtherZones(advice.Do("let a store of the zone run until the condition Synced is true, and then remove it")))

	// The cases choose only the remedy. Peers come first, because there the usual advice to delete the buckets would destroy
	// the data of every zone.
	buckets := s.contents.blockers
	switch {
	case len(s.realm.Peers(s.site.Zone)) > 0:
		remedy := advice.Do("otherwise wait until the zone has no store left and then " + force).
			Then("do not delete the buckets, which would delete them in all zones")
		report.Await(buckets.KeptBy("keep this zone's copy with spec.preservePoolsOnDelete").Wait(remedy))
	case s.leaving():
		report.Await(buckets.KeptBy("create a store to copy them out" + lastCopy).Wait(advice.Do("delete them, or " + force)))
	default:
		report.Await(buckets.KeptBy("copy out what you need" + lastCopy).Wait(advice.Do("delete them, or " + force)))
	}

	if len(s.contents.unknownData) > 0 && !child.Forced(s.zone) {
		report.Await(&kit.Wait{Reason: ReasonUnknownData, Severity: cephv1.Blocked, BlocksDeletion: true, For: 10 * time.Second,
			Message: "the zone lists no buckets, but there are objects in " + kit.Few(s.contents.unknownData),
			Remedy:  advice.Do("set spec.preservePoolsOnDelete, or " + force)})
	}
	return report.Wait
}
