package store

import (
	"context"
	"fmt"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// A zone that has left its realm cannot rejoin, so objects that only it has become unreachable. The zone and its last store
// therefore stay until the master of the zone group has those objects. Another secondary does not count, because it may be
// leaving too. The zone's controller measures, and records the answer in zoneProgress.CopiedUntil for both deletions.

// ReasonNotCopied is the reason of the wait for that copy.
const ReasonNotCopied = "ObjectsNotCopied"

// sharesBuckets reports whether the zone's group has other zones.
func (s storage) sharesBuckets() bool { return len(s.realm.Committed().List("zones")) > 1 }

// lastStoreDeletedAt returns when the last of the zone's stores was deleted. It is zero while a store stays, and without
// stores. Stores that have never run do not count.
func (s storage) lastStoreDeletedAt() (latest time.Time) {
	for _, store := range s.memberStores() {
		switch {
		case !hasRun(store):
			continue
		case store.DeletionTimestamp.IsZero():
			return time.Time{}
		case store.DeletionTimestamp.After(latest):
			latest = store.DeletionTimestamp.UTC()
		}
	}
	return latest
}

// observeCopied updates observed.copiedUntil from the measurement of observeSync.
func (c *zoneController) observeCopied(ctx context.Context, observed *zoneState, _ ceph.Commander) error {
	// Gateways that have stopped take no more writes, so the recorded answer stands. They are read after the measurement,
	// which fails if they stop meanwhile.
	if !observed.copiedUntil.IsZero() {
		serving, err := c.servingDeployments(ctx, observed)
		if len(serving) == 0 {
			return err
		}
	}

	observed.copiedUntil = observed.lastStoreDeletedAt()
	if observed.sync.masterHasUntil.Before(observed.copiedUntil) {
		observed.copiedUntil = time.Time{}
	}
	return nil
}

// observeLastCopies lists the buckets of a zone whose objects are not known to be elsewhere. If other zones share the buckets,
// they are not named as blockers, because nobody must be told to delete them.
func (s *storage) observeLastCopies(ctx context.Context, commander ceph.Commander) error {
	buckets, err := s.listBuckets(ctx, commander, rgw.Location(s.realm.Zone.Text("domain_root")))
	if s.sharesBuckets() {
		s.contents.uncopied = len(buckets) > 0
	} else {
		s.contents.blockers.Add(kit.Blocker{Kind: "bucket", Names: buckets})
	}
	return err
}

// awaitOtherZones returns the wait of a zone or of its last store for the other zones, or nil. remedy is how to get the zone's
// objects copied.
func (s storage) awaitOtherZones(remedy advice.Remedy) *kit.Wait {
	// The followers come first: a master must hand over its role before there is anyone to copy to.
	var followers kit.Blockers
	followers.Add(kit.Blocker{Kind: "zone", Names: s.contents.followers, Empty: true})
	if len(followers) > 0 || !s.contents.uncopied {
		return followers.Wait(advice.Do("keep the other zones by making one of them the master").Guide(multisiteGuide + "#fail-over").
			Then("deleting them gives up the objects that only they have"))
	}

	group := s.realm.Committed()
	master := group.Find("zones", "id", group.Text("master_zone")).Text("name")
	return &kit.Wait{
		Reason: ReasonNotCopied, Severity: cephv1.Blocked, BlocksDeletion: true, For: 5 * time.Second,
		Message: fmt.Sprintf("zone %s may have objects that master zone %s lacks", s.site.Zone, master),
		Remedy:  remedy.Then("or annotate the CephObjectZone with " + names.ForceDeletionAnnotation + "=true to give up those objects"),
	}
}
