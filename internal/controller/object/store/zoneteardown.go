package store

import (
	"context"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/kit"
)

// leaving reports whether the zone is being deleted and has no stores left.
func (s zoneState) leaving() bool { return s.deleting() && len(s.members()) == 0 }

// untouched reports whether the resource has nothing in Ceph, now or any longer.
func (s zoneState) untouched() bool { return !s.recorded && s.realm.Zone == nil }

func observeZoneContents(ctx context.Context, s *zoneState, c ceph.Commander) error {
	if s.blockBy("zone", s.realm.Followers()); len(s.contents.blockers) > 0 || s.untouched() {
		return nil
	}
	// Nothing proves that the peers have every object, so a replica's buckets block too if they would
	// be destroyed. Preserved buckets are of no use without their zone group.
	destroys, last := len(s.doomedPools())+len(s.doomedNamespaces()) > 0, len(s.realm.Committed().List("zones")) == 1
	if (destroys || last) && !child.Forced(s.zone) {
		if err := s.listBuckets(ctx, c, rgw.Location(s.realm.Zone.Text("domain_root"))); err != nil || len(s.contents.blockers) > 0 {
			return err
		}
	}
	if err := s.observeUnlisted(ctx, c); err != nil {
		return err
	}
	return s.observeRemains(ctx, c)
}

// Teardown implements child.Controller. The zone leaves the period before its data is deleted.
func (*zoneController) Teardown(zone *cephv1.CephObjectZone, _ access.Cluster, s zoneState) kit.Plan {
	released := kit.Plan{Delete: []kit.Object{s.recordObject(zoneRecord{})}}
	if refused(s.foreign()) || s.untouched() {
		return released
	}
	if wait := s.blocked(); wait != nil {
		return kit.Plan{Wait: wait}
	}
	p := kit.Plan{Do: []kit.Action{s.save(zoneLeaving)}, Wait: &kit.Wait{Reason: ReasonDeleting, Message: "removing the zone from realm " + s.site.Realm, For: time.Second}}
	if s.needsCommit() {
		if first, ready := s.prepareCommit(); !ready {
			return first
		}
		group := s.realm.Committed().Clone()
		setZones(group, slices.DeleteFunc(group.List("zones"), func(z rgw.Document) bool { return z.Text("name") == zone.Name }))
		p.Do = append(p.Do, s.commit(group))
		return p
	}
	step := s.nextDeletion()
	if len(step) == 0 {
		return released
	}
	p.Do = append(p.Do, child.IfStillPlanned(step))
	return p
}

func (s zoneState) blocked() *kit.Wait {
	const force = "annotate the zone with " + child.ForceAnnotation + "=true to give up the data in this zone"
	wait := &kit.Wait{Reason: kit.ReasonHasDependents, Message: "deletion waits for " + kit.Few(s.contents.blockers), Blocked: true, For: 10 * time.Second}
	switch {
	case !s.leaving():
		wait.Message = "deletion waits for " + kit.Name(s.members()[0])
	case len(s.realm.Followers()) > 0:
		wait.Hint = "delete them, or make one of them the master"
	case len(s.contents.blockers) > 0 && len(s.realm.Peers(s.site.Zone)) > 0:
		wait.Hint = force + "; do not delete the buckets, which would delete them in all zones"
	case len(s.contents.blockers) > 0:
		wait.Hint = "create a store to delete them, or " + force
	case len(s.contents.unknown) > 0 && !child.Forced(s.zone):
		wait.Reason, wait.Message = ReasonUnknownData, "the zone lists no buckets, but there are objects in "+kit.Few(s.contents.unknown)
		wait.Hint = "set spec.preservePoolsOnDelete, or " + force
	default:
		return nil
	}
	return wait
}
