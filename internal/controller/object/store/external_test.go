package store

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestDeletionInAnExternalClusterKeepsPoolsAndRealm(t *testing.T) {
	store := newStore("my-store", dedicated+`, gateway: {port: 80}`)

	newFixture(t).play(
		childtest.External(),
		childtest.Create(store),
		childtest.Expect(store, "Ready", ready),
		shows(inventory, entity),
		childtest.Delete(store),
		childtest.Gone(store),
		childtest.Gone(gateways()),
		shows(inventory, "pool my-store.rgw.meta", "pool my-store.rgw.buckets.data", "!"+entity),
		shows(zoneOf, "my-store.rgw.meta"),
	)
}

// The provider of an external cluster has a cephx user with the gateways' name. The store is refused, and neither changes nor
// deletes that user and its options.
func TestGatewaysDoNotTakeTheProvidersUser(t *testing.T) {
	store := newStore("my-store", dedicated+`, gateway: {port: 80}`)
	f := newFixture(t)
	f.Ceph.SetOption(entity, "rgw_zone", "theirs")

	f.play(
		childtest.External(),
		changeCeph(auth.Create(entity, auth.Caps{"mon": "allow r"}, "")),
		childtest.Create(store),
		childtest.Expect(store, "Ready", child.ReasonConflict, entity),
		childtest.Sent("auth caps", 0),
		childtest.Delete(store),
		childtest.Gone(store),
		childtest.Sent("auth rm", 0),
		shows(inventory, entity+" rgw_zone=theirs", "!pool my-store"),
	)
}
