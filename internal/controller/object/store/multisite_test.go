package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/copies"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestLifecycleMasterZone(t *testing.T) {
	realm := newRealm("")
	group := newGroup("eu")
	zone := newZone("west", dedicated)
	realm.Spec.DefaultRealm = true
	store := newStore("my-store", `zone: {name: west}, hosting: {dnsNames: [s3.example.net]}`)
	second := newStore("second", `zone: {name: west}`)
	bucket := ceph.Object{Pool: "west.rgw.meta", Namespace: "root", Name: "photos"}
	acts := []kittest.Act{
		// The resources are created in reverse order, and each waits for its parent.
		childtest.Create(store),
		childtest.Expect(store, "Ready", ReasonNoZone, "spec.zone.name"),
		childtest.Create(zone),
		childtest.Expect(zone, "Ready", ReasonNoGroup, "spec.zoneGroup"),
		childtest.Create(group),
		childtest.Expect(group, "Ready", ReasonNoRealm, "spec.realm"),
		shows(inventory, "!.rgw."),
		childtest.Create(realm),
		all(isReady, realm, group, zone, store),
		shows(stored(zone), "!"+names.ConditionSynced),
		shows(localPeriod, `"epoch":1,`, "rgw-my-store.rook-ceph.svc:80"),
		shows(objectsOf(rgw.RootPool), "default.realm"),
		shows(objectsOf("west.rgw.meta"), "world-system-user", objectstore.AdminUser),
		shows(inventory, "!my-store.rgw", "!default.rgw", "rgw_zonegroup=eu"),
		shows(stored(gateways()), "--rgw-realm=world", "--rgw-zonegroup=eu", "--rgw-zone=west"),

		// A deleted Secret returns with the keys that the zone uses.
		childtest.Delete(realmKeys()),
		shows(inventory, "Secret world-keys"),
		shows(stored(zone), "!"+names.ConditionSettingsIgnored),

		// The zone's endpoints follow its stores, unless it has custom ones.
		childtest.Create(second),
		isReady(second),
		shows(localPeriod, `"epoch":2,`, "rgw-second", "rgw-my-store"),
		setStoreSpec(second, `zone: {name: west}, gateway: {disableMultisiteSyncTraffic: true}`),
		shows(localPeriod, `"epoch":3,`, "!rgw-second"),
		setZoneSpec(zone, dedicated+`, customEndpoints: ["http://localhost:1"]`),
		shows(localPeriod, `"epoch":4,`, "localhost:1", "!rgw-my-store"),
		shows(stored(gateways()), ",localhost,"),

		// A bucket blocks the deletion of the last store, and through it of everything else.
		write(bucket),
		childtest.Delete(second),
		childtest.Gone(second),
		all(childtest.Delete, realm, group, zone, store),
		childtest.Expect(realm, blocked, kit.ReasonHasDependents, "eu"),
		childtest.Expect(group, blocked, kit.ReasonHasDependents, "west"),
		childtest.Expect(zone, blocked, kit.ReasonHasDependents, "my-store", "bucket photos"),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "bucket photos"),
		shows(inventory, "Deployment"),
		changeCeph(rgw.Remove{bucket}),
		all(childtest.Gone, realm, group, zone, store),
		shows(inventory, "!.rgw.", "!west", "!world"),
	}
	if f := oneCluster(t); f.useRealCeph() {
		f.play(acts...)
		return
	}
	withCrashes(t, oneCluster, acts...)
}

func TestLifecyclePulledRealm(t *testing.T) {
	realm := newRealm(westURL)
	group := newGroup("eu")
	zone := newZone("east", dedicated)
	store := newStore("my-store", `zone: {name: east}`)
	withCrashes(t, twoClusters,
		// East joins. Its store creates the operator's user at the master, and waits for it to be synced.
		all(childtest.Create, realmKeys(), realm, group, zone, store),
		all(isReady, realm, group, zone),
		shows(masterPeriod, `"epoch":2,`, "rgw-my-store", `"log_data":true`, `"master_zone":"zone-west-id-remote"`),
		childtest.Expect(store, "Ready", ReasonAwaitingSync, "master zone west"),
		shows(func(_ context.Context, f *fixture) any { return f.peer.Users }, objectstore.AdminUser, "buckets"),
		adminArrives("east"),
		isReady(store),
		childtest.Expect(zone, names.ConditionSynced, ReasonCaughtUp, "metadata from zone west", "data from zone west"),

		// This cluster does not hear of the new zone, and must not drop it.
		atMaster(inZone("north").Command("zone create"), inZone("west").Command("period update", "--commit")),
		westDown(),
		setStoreSpec(store, `zone: {name: east}, gateway: {port: 81, instances: 2}`),
		childtest.Expect(zone, "Ready", ReasonNoMaster, westURL, "refused"),
		isReady(realm),
		shows(stored(gateways()), `"replicas":2`),
		westUp(),
		isReady(zone),
		shows(masterPeriod, `"epoch":4,`, "north", "svc:81"),

		// A bucket blocks the deletion until it is forced. Even then, the pools stay until the zone has left the master's
		// period.
		write(ceph.Object{Pool: "east.rgw.meta", Namespace: "root", Name: "photos"}),
		all(childtest.Delete, realm, group, zone, store),
		childtest.Gone(store),
		childtest.Expect(zone, blocked, kit.ReasonHasDependents, "bucket photos", "in all zones"),
		westDown(),
		childtest.Edit(zone, func(z *cephv1.CephObjectZone) {
			z.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"}
		}),
		childtest.Expect(zone, blocked, ReasonNoMaster),
		shows(inventory, "pool east.rgw.buckets.data"),
		westUp(),
		all(childtest.Gone, realm, group, zone),
		shows(masterPeriod, "!east", "west", "north"),
		shows(inventory, "!.rgw.", "Secret world-keys"),
	)
}

func TestZonesAndGroupsInOneCluster(t *testing.T) {
	const shared = `sharedPools: {metadataPoolName: p, dataPoolName: p, poolPlacements: [`
	zoneA := newZone("a", shared+`{name: fast, metadataPoolName: p, dataPoolName: p}]}`)
	zoneB := newZone("b", shared+`]}`)
	zoneC := newZone("c", `zoneGroup: us, `+shared+`]}`)
	store := newStore("my-store", `zone: {name: a}`)
	oneCluster(t).play(
		// Zone a becomes the master. The others can join only once a has a store.
		createPools("p"),
		all(childtest.Create, realmKeys(), newRealm(""), newGroup("eu"), newGroup("us"), newGroup("empty"), zoneA, zoneB),
		childtest.Expect(zoneB, "Ready", ReasonNoMaster, "master zone a", "no endpoints"),
		shows(objectsOf(rgw.RootPool), "!zone-b"),
		childtest.Create(store),
		childtest.Create(zoneC),
		all(isReady, zoneA, zoneB, zoneC),
		shows(localPeriod, `"epoch":4,`, "fast", `"is_master":false`),
		// The group has the target already, but the gateways must reload.
		setZoneSpec(zoneB, shared+`{name: fast, metadataPoolName: p, dataPoolName: p}]}`),
		shows(localPeriod, `"epoch":5,`),

		// A store cannot change or leave its zone, and a zone cannot change its group.
		setStoreSpec(store, `zone: {name: b}`),
		childtest.Expect(store, "Ready", kit.ReasonInvalidSpec, "spec.zone.name", "p:a.meta.root"),
		setStoreSpec(store, dedicated),
		childtest.Expect(store, "Ready", kit.ReasonInvalidSpec, "cannot leave"),
		shows(stored(gateways()), "--rgw-zone=a"),
		setStoreSpec(store, `zone: {name: a}`),
		setZoneSpec(zoneB, `zoneGroup: us, `+shared+`]}`),
		childtest.Expect(zoneB, "Ready", kit.ReasonInvalidSpec, "spec.zoneGroup"),

		// The master's last store stays until the other zones are gone.
		all(childtest.Delete, store, zoneA),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "zone b", "zone c"),
		childtest.Delete(zoneC),
		childtest.Gone(zoneC),
		shows(localPeriod, `!"us"`),
		childtest.Delete(zoneB),
		all(childtest.Gone, store, zoneA, zoneB),
		shows(objectsOf("p"), "!Name"),

		// The next zone of the empty realm becomes its master.
		childtest.Create(zoneB),
		isReady(zoneB),
		shows(localPeriod, `"master_zone":"zone-b-id"`, "!zone-a"),
	)
}

// Rook leaves a zone with outdated endpoints and, if the realm's resource was recreated, a Secret with keys that Ceph does not
// know. The adoption reports both, and changes nothing until the spec changes.
func TestAdoptMultisite(t *testing.T) {
	f := oneCluster(t)
	west := inZone("west")
	realm := newRealm("")
	group := newGroup("eu")
	zone := newZone("west", dedicated)
	store := newStore("my-store", `zone: {name: west}`)
	key := rgw.Key{Access: ceph.NewSecret("first"), Secret: ceph.NewSecret("key")}
	f.play(changeCeph(byHand()...))
	document := must(west.Get(t.Context(), f, "zone"))
	document["system_key"] = key.Document()
	f.play(
		changeCeph(west.Set("zone", document), west.PutSystemUser(key), auth.Create(entity, spec.User(store).Caps, "")),
		adminArrives("west"),
	)
	f.runs = nil
	f.play(
		all(childtest.Create, childtest.FormerDeployment(gateways().Name, "rgw", spec.Selector(store)), realmKeys(), realm, group, zone, store),
		all(isReady, realm, group, zone, store),
		childtest.Expect(zone, names.ConditionSettingsIgnored, ReasonKept, westURL, "Secret world-keys"),
	)
	f.play(reconcileAgain()) // with a new process
	if changes := slices.DeleteFunc(f.runs, func(run string) bool { return strings.HasSuffix(run, " get") || run == "user info" }); len(changes) > 0 {
		t.Errorf("adoption ran %q, want only reads", changes)
	}
	if strings.Contains(f.template(), "castellan") {
		t.Error("adoption replaced the gateways")
	}
	f.play(
		setStoreSpec(store, `zone: {name: west}, gateway: {port: 81}`),
		shows(localPeriod, `"epoch":2,`, "svc:81", "!"+westURL),
	)
}

// The realm creates the root pool with Ceph's default CRUSH rule. The first zone may replace that rule without
// enableCrushUpdates.
func TestFirstZonePlacesTheRootPool(t *testing.T) {
	zone := newZone("west", `dataPool: `+onePool+`, metadataPool: {failureDomain: osd, replicated: {size: 3}, parameters: {pg_num: "4"}}`)
	oneCluster(t).play(
		childtest.Create(newRealm("")),
		all(childtest.Create, newGroup("eu"), zone),
		isReady(zone),
		shows(inventory, "rule .rgw.root"),
		shows(stored(zone), "!CrushUpdateNotAllowed"),
	)
}

// A realm, zone group and zone with the name of a store are refused, and can be deleted without harm. Once the store sets
// spec.zone.name, they take its realm over, with its buckets and without a restart.
func TestStoreBecomesMasterZone(t *testing.T) {
	f := oneCluster(t)
	store := newStore("my-store", dedicated)
	realm := newRealm("")
	group := newGroup(store.Name)
	zone := newZone(store.Name, dedicated+`, zoneGroup: my-store, customEndpoints: ["`+westURL+`"]`)
	realm.Name = store.Name
	group.Spec.Realm = store.Name
	f.play(
		childtest.Create(store),
		all(childtest.Create, realm, group, zone),
		childtest.Expect(zone, "Ready", child.ReasonConflict, "spec.zone.name"),
		all(childtest.Delete, realm, group, zone),
		all(childtest.Gone, realm, group, zone),
		intact(),
		shows(committedGroup, "svc:80"),
	)
	before := f.template()
	f.play(
		write(ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "photos"}),
		all(childtest.Create, realm, group, zone),
		setStoreSpec(store, `zone: {name: my-store}`),
		all(isReady, zone, store),
		shows(committedGroup, westURL),
		shows(objectsOf("my-store.rgw.meta"), "photos", "system-user"),
	)
	if f.template() != before {
		t.Error("the conversion replaced the gateways")
	}
}

// runningSecondary returns a fixture in which the zone "east" and its store have joined the master "west" in another cluster.
func runningSecondary(t *testing.T) (*fixture, *cephv1.CephObjectZone, *cephv1.CephObjectStore) {
	f := twoClusters(t)
	zone := newZone("east", dedicated+", preservePoolsOnDelete: true")
	store := newStore("my-store", `zone: {name: east}`)
	f.play(
		all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu"), zone, store),
		adminArrives("east"),
		isReady(store),
	)
	return f, zone, store
}

func TestSyncStatus(t *testing.T) {
	f, zone, store := runningSecondary(t)

	// A lag of 20 seconds is normal, and causes no write and no subprocess.
	f.peer.pending = kittest.Epoch().Add(-20 * time.Second)
	f.World.Check = func(_ context.Context, e kit.Effect) error { return fmt.Errorf("effect in steady state: %v", e) }
	f.play(
		reconcileAgain(),
		do("forget the first reads", func(context.Context, *fixture) error {
			f.runs = nil
			return nil
		}),
		shows(func(context.Context, *fixture) any { return f.runs }, "null"),
	)

	// A lag of 5 minutes is reported, and the zone stays Ready.
	f.World.Check = nil
	f.peer.pending = kittest.Epoch().Add(-5 * time.Minute)
	f.play(
		reconcileAgain(),
		childtest.Expect(zone, names.ConditionSynced, ReasonBehind, "data from zone west: lag 5m on 1 "),
		isReady(zone),
	)
	f.peer.pending = time.Time{}

	// This zone has everything, but its own objects are not protected.
	f.peer.pendingAtMaster = kittest.Epoch().Add(-5 * time.Minute)
	f.play(
		reconcileAgain(),
		childtest.Expect(zone, names.ConditionSynced, copies.ReasonPeerBehind, "data to zone west: lag 5m on 1 "),
		isReady(zone),
	)

	// A bucket shard is waiting for a retry.
	failed := ceph.Object{Pool: "east.rgw.log", Name: "datalog.sync-status.shard.zone-west-id-remote.0.retry"}
	must(0, f.SetOmap(t.Context(), failed, map[string][]byte{"photos:1": nil}))
	f.play(
		reconcileAgain(),
		childtest.Expect(zone, names.ConditionSynced, ReasonSyncErrors, "1 bucket shards"),
	)

	// The sync cannot be measured without the master, or without a local gateway that syncs.
	f.peer.down = true
	f.play(
		reconcileAgain(),
		childtest.Expect(zone, names.ConditionSynced, copies.ReasonMasterUnreachable, "master zone west does not answer", "refused"),
		isReady(zone),
		setStoreSpec(store, `zone: {name: east}, gateway: {disableMultisiteSyncTraffic: true}`),
		childtest.Expect(zone, names.ConditionSynced, ReasonSyncUnknown, "sync traffic"),
	)
}

// The usual hint is "kubectl rollout restart deployment" with the Deployments that sync. Here there are none, and without a
// name that command would restart every Deployment of the namespace.
func TestZoneWithoutSyncTrafficIsNotToldToRestart(t *testing.T) {
	store := newStore("my-store", `zone: {name: east}, gateway: {disableMultisiteSyncTraffic: true}`)
	twoClusters(t).play(
		all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu"), newZone("east", dedicated), store),
		childtest.Expect(store, "Ready", ReasonAwaitingSync, "without spec.gateway.disableMultisiteSyncTraffic"),
	)
}

// A zone is deleted with its pools preserved, and created again. It must not join, and deleting it again must not destroy those
// pools.
func TestZoneDoesNotRejoinWithOldData(t *testing.T) {
	f, zone, store := runningSecondary(t)
	f.play(
		all(childtest.Delete, store, zone),
		childtest.Gone(zone),
		childtest.Create(zone),
		childtest.Expect(zone, "Ready", ReasonStalePools, "east.rgw.meta"),
		setZoneSpec(zone, dedicated),
		childtest.Delete(zone),
		childtest.Gone(zone),
		shows(masterPeriod, "!east"),
		shows(inventory, "pool east.rgw.buckets.data"),
	)
}

// An administrator promotes east with radosgw-admin. The operator's next commit keeps it as the master.
func TestManualFailoverIsKept(t *testing.T) {
	f, zone, store := runningSecondary(t)
	east := inZone("east")
	group := must(east.Get(t.Context(), f, "zonegroup"))
	group["master_zone"] = "zone-east-id"
	f.play(
		westDown(),
		changeCeph(east.Set("zonegroup", group)),
		changeCeph(east.Command("period update", "--commit", "--yes-i-really-mean-it")),
		setStoreSpec(store, `zone: {name: east}, gateway: {port: 81}`),
		all(isReady, newRealm(""), zone, store),
		shows(localPeriod, `"master_zone":"zone-east-id"`, "svc:81"),
		childtest.Delete(store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "zone west"),
	)
}

func TestLostPoolsAreNotReplaced(t *testing.T) {
	f, zone, store := runningSecondary(t)
	f.play(
		childtest.LosePool("east.rgw.meta"),
		childtest.Expect(zone, "Ready", loss.Reason),
		childtest.Expect(store, "Ready", ReasonZoneNotReady),
		childtest.LosePool(rgw.RootPool),
		childtest.Expect(newRealm(""), "Ready", ReasonNoRealm, "east"),
		shows(inventory, "!pool .rgw.root", "!pool east.rgw.meta"),
	)
}

func TestCommitKeepsZoneThatJoinedMeanwhile(t *testing.T) {
	f := oneCluster(t)
	zone := newZone("west", dedicated)
	f.play(all(childtest.Create, realmKeys(), newRealm(""), newGroup("eu"), zone))
	read := must(inZone("west").Read(t.Context(), f))
	f.play(changeCeph(inZone("north").Command("zone create"), inZone("west").Command("period update", "--commit")))
	if err := (rgw.Commit{Site: inZone("west"), Base: read.Period, Group: read.Committed()}).Run(t.Context(), rgw.Tool(f)); !errors.Is(err, rgw.ErrStalePeriod) {
		t.Errorf("a commit from an old period returned %v, want %v", err, rgw.ErrStalePeriod)
	}
	f.play(
		setZoneSpec(zone, dedicated+`, customEndpoints: ["`+westURL+`"]`),
		shows(localPeriod, "north", westURL),
	)
}

// A store without spec.zone is named like an existing realm, zone group or zone. It is refused, and neither its creation nor
// its deletion changes the root pool.
func TestStoreLeavesRealmOfItsNameAlone(t *testing.T) {
	refuse := func(f *fixture, name string) {
		t.Helper()
		store := newStore(name, dedicated)
		before := must(rgw.Version(t.Context(), f))
		f.play(
			childtest.Create(store),
			childtest.Expect(store, "Ready", child.ReasonConflict, "spec.zone.name"),
			childtest.Delete(store),
			childtest.Gone(store),
		)
		if must(rgw.Version(t.Context(), f)) != before {
			t.Errorf("store %s changed the realm", name)
		}
	}
	f, _, _ := runningSecondary(t)
	for _, name := range []string{"world", "eu", "east"} {
		refuse(f, name)
	}
	for _, create := range []kittest.Act{changeCeph(byHand()...), childtest.Create(newRealm(""))} {
		f = oneCluster(t)
		f.play(create)
		refuse(f, "world")
	}
}

// A refused edit of spec.zone.name neither adds a store to a zone nor removes it from one.
func TestRefusedZoneChangeKeepsMembership(t *testing.T) {
	f, zone, store := runningSecondary(t)
	other := newStore("other", dedicated)
	f.play(
		childtest.Create(other),
		setStoreSpec(other, `zone: {name: east}`),
		childtest.Expect(other, "Ready", kit.ReasonInvalidSpec, "spec.zone.name"),
		shows(masterPeriod, "!rgw-other"),
		setStoreSpec(other, dedicated),
		setStoreSpec(store, `zone: {name: typo}`),
		shows(masterPeriod, `"epoch":2,`, "rgw-my-store"),
		childtest.Delete(zone),
		childtest.Expect(zone, blocked, kit.ReasonHasDependents, "my-store"),
		shows(masterPeriod, "east"),
	)
}

// editWest changes the configuration of the zone "west" in the fixture's own cluster.
func editWest(edit func(rgw.Document)) kittest.Act {
	return do("edit the zone", func(ctx context.Context, f *fixture) error {
		zone := must(inZone("west").Get(ctx, f, "zone"))
		edit(zone)
		return inZone("west").Set("zone", zone).Do(ctx, f)
	})
}

// A zone that is older than its realm may lack the realm's ID. Deleting the CephObjectRealm must still leave the realm to that
// zone.
func TestRealmStaysForZoneWithoutRealmID(t *testing.T) {
	realm := newRealm("")
	oneCluster(t).play(
		changeCeph(byHand()...),
		editWest(func(zone rgw.Document) { zone["realm_id"] = "" }),
		childtest.Create(realm),
		childtest.Delete(realm),
		childtest.Gone(realm),
		shows(localPeriod, "west"),
	)
}

// A zone that was renamed still uses the data pool of its old name, so spec.dataPool has no effect on its objects.
func TestRenamedZoneReportsUnusedPool(t *testing.T) {
	zone := newZone("west", dedicated)
	oneCluster(t).play(
		changeCeph(byHand()...),
		editWest(func(zone rgw.Document) {
			zone.List("placement_pools")[0].Child("val").Child("storage_classes").Child("STANDARD")["data_pool"] = "old.rgw.buckets.data"
		}),
		all(childtest.Create, newRealm(""), newGroup("eu"), zone),
		childtest.Expect(zone, names.ConditionSettingsIgnored, ReasonKept, "spec.dataPool"),
	)
}

func TestBadRealm(t *testing.T) {
	realm := newRealm(westURL)
	other := newRealm(westURL)
	other.Name = "moon"
	pull := func(endpoint string) kittest.Act {
		return childtest.Edit(realm, func(r *cephv1.CephObjectRealm) { r.Spec.Pull.Endpoint = endpoint })
	}
	keys := func(access string) *corev1.Secret {
		return newSecret("world-keys", "access-key", access, "secret-key", "x")
	}
	twoClusters(t).play(
		// The keys are missing, malformed or wrong, and then the endpoint is invalid.
		childtest.Create(realm),
		childtest.Expect(realm, "Ready", child.ReasonNotFound, "spec.pull", "world-keys does not exist"),
		childtest.Create(keys("a/b")),
		childtest.Expect(realm, "Ready", kit.ReasonInvalidSpec, "slash"),
		replace(keys("wrong")),
		childtest.Expect(realm, "Ready", ReasonNoMaster, "spec.pull.endpoint", "InvalidAccessKeyId"),
		pull("httpss://127.0.0.1:1"),
		childtest.Expect(realm, "Ready", kit.ReasonInvalidSpec, "spec.pull.endpoint"),

		// The endpoint does not have the realm.
		all(childtest.Create, other, &corev1.Secret{ObjectMeta: named("moon-keys"), Data: realmKeys().Data}),
		childtest.Expect(other, "Ready", ReasonNoMaster, "has no realm moon"),
		shows(inventory, "!.rgw."),

		// The realm's zone group has the name of a store's own zone group.
		childtest.Create(newStore("eu", dedicated)),
		replace(realmKeys()),
		pull(westURL),
		childtest.Expect(realm, "Ready", child.ReasonConflict, "zone group eu"),

		// A realm that was created here cannot be pulled from another realm of the same name.
		pull(""),
		isReady(realm),
		childtest.Create(newGroup("eu")),
		childtest.Expect(newGroup("eu"), "Ready", child.ReasonConflict, "spec.realm"),
		pull(westURL),
		childtest.Expect(realm, "Ready", ReasonNoMaster, "not the one in this cluster"),
	)
}

// The table maps a word that the status must have to a zone that must be refused.
func TestBadZoneCreatesNothing(t *testing.T) {
	f := twoClusters(t)
	f.play(all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu")))
	for field, zone := range map[string]*cephv1.CephObjectZone{
		"already has a zone west":    newZone("west", dedicated),
		"spec.customEndpoints[0]":    newZone("z", dedicated+`, customEndpoints: [rgw.example.net]`),
		"spec.dataPool: pool z.rgw":  newZone("z", `metadataPool: `+onePool),
		"spec.dataPool.erasureCoded": newZone("z", `metadataPool: `+onePool+`, dataPool: {erasureCoded: {dataChunks: 8, codingChunks: 3}}`),
		"spec.sharedPools":           newZone("z", `sharedPools: {dataPoolName: p}`),
	} {
		f.play(
			childtest.Create(zone),
			shows(stored(zone), field, `!"phase":"Ready"`),
			shows(inventory, "!.rgw.meta", "!-record"),
			childtest.Delete(zone),
			childtest.Gone(zone),
			shows(masterPeriod, `"epoch":1,`),
			shows(localPeriod, "west"),
		)
	}
}
