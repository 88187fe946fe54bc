package store

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/copies"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// A commit prunes a secondary zone and its store, with the default preservePoolsOnDelete. The operator knows that the master
// lacks the last six hours of the zone's objects. A zone that has left cannot rejoin, so reverting the commit does not help.
func TestZoneWithUncopiedObjectsStaysInItsRealm(t *testing.T) {
	f, zone, store := runningSecondary(t)
	f.peer.pendingAtMaster = kittest.Epoch().Add(-6 * time.Hour)
	f.play(
		write(ceph.Object{Pool: "east.rgw.meta", Namespace: "root", Name: "photos"}),
		reconcileAgain(),
		childtest.Expect(zone, names.ConditionSynced, copies.ReasonPeerBehind, "data to zone west: lag 6h"),
		all(childtest.Delete, store, zone),
		shows(masterPeriod, `"name":"east"`),
		childtest.Expect(store, blocked, ReasonNotCopied, "master zone west", "Synced"),
		shows(inventory, "Deployment"),

		masterLacks(0),
		after(syncInterval),
		all(childtest.Gone, store, zone),
		shows(masterPeriod, "!east"),
	)
}

// masterLacks makes west lack east's objects of the last while, or none for 0.
func masterLacks(last time.Duration) kittest.Act {
	return do("set the master's lag", func(_ context.Context, f *fixture) error {
		f.peer.pendingAtMaster = time.Time{}
		if last > 0 {
			f.peer.pendingAtMaster = f.World.Env.Clock.Now().Add(-last)
		}
		return nil
	})
}

func eastHasBucket() kittest.Act {
	return write(ceph.Object{Pool: "east.rgw.meta", Namespace: "root", Name: "photos"})
}

func force(obj kit.Object) kittest.Act {
	return childtest.Edit(obj, func(obj kit.Object) { obj.SetAnnotations(map[string]string{names.ForceDeletionAnnotation: "true"}) })
}

// A lag that is normal for a running zone is too much for one that leaves.
func TestLastStoreWaitsForItsLastWrites(t *testing.T) {
	f, zone, store := runningSecondary(t)
	f.play(
		eastHasBucket(),
		masterLacks(time.Second),
		childtest.Delete(store),
		childtest.Expect(zone, names.ConditionSynced, ReasonCaughtUp),
		childtest.Expect(store, blocked, ReasonNotCopied),

		westDown(),
		masterLacks(0),
		after(syncInterval),
		childtest.Expect(store, blocked, ReasonNotCopied),

		force(zone),
		childtest.Gone(store),
	)
}

// The zone has no gateway left to ask, so it relies on what was recorded when its store went.
func TestZoneWithoutStoreRemembersTheCopy(t *testing.T) {
	f, zone, store := runningSecondary(t)
	f.play(
		eastHasBucket(),
		childtest.Delete(store),
		childtest.Gone(store),
		after(time.Hour),
		childtest.Delete(zone),
		childtest.Gone(zone),
	)
}

// An earlier answer says nothing of the writes to a later store, and forcing a store does not give up the zone.
func TestZoneWaitsAfterItsStoreWasForced(t *testing.T) {
	f, zone, first := runningSecondary(t)
	second := newStore("second", `zone: {name: east}`)
	f.play(
		eastHasBucket(),
		childtest.Delete(first),
		childtest.Gone(first),
		childtest.Create(second),
		isReady(second),

		masterLacks(time.Hour),
		force(second),
		all(childtest.Delete, second, zone),
		childtest.Gone(second),
		childtest.Expect(zone, blocked, ReasonNotCopied, "let a store of the zone run"),
		shows(masterPeriod, `"name":"east"`),

		force(zone),
		childtest.Gone(zone),
	)
}

// Users, accounts and topics belong to the whole realm, so the controllers of those that block a leaving store must not
// remove them.
func TestLeavingStoreNeedsNoCleanup(t *testing.T) {
	f, _, store := runningSecondary(t)
	user := &cephv1.CephObjectStoreUser{ObjectMeta: named("ann"), Spec: cephv1.ObjectStoreUserSpec{Store: store.Name}}
	needsNoCleanup := func(want bool) kittest.Act {
		return do("open the store", func(ctx context.Context, f *fixture) error {
			opener := &objectstore.Opener{Cache: f.Client, Live: f.Client}
			opened, err := opener.Open(ctx, kit.Key{Namespace: store.Namespace, Name: store.Name})
			if err == nil && opened.NeedsNoCleanup(user, &cephv1.CephCluster{}) != want {
				return fmt.Errorf("NeedsNoCleanup = %t, want %t", !want, want)
			}
			if err == nil && opened.AwaitIntent(user) == nil {
				return errors.New("AwaitIntent = nil, want a wait in a secondary zone")
			}
			return err
		})
	}

	f.play(
		childtest.Create(user),
		needsNoCleanup(false),
		childtest.Delete(store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "ann"),
		needsNoCleanup(true),
	)
}
