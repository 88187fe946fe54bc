package store

import (
	"context"
	"net/http"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

const restartGateways = "kubectl -n rook-ceph rollout restart deployment rook-ceph-rgw-my-store-a"

// after lets time pass. Each call of play starts a new operator, so these tests also show that it remembers nothing itself.
func after(d time.Duration) kittest.Act {
	return do("wait", func(_ context.Context, f *fixture) error {
		f.World.Env.Clock.(*clocktesting.FakeClock).Step(d)
		return nil
	})
}

// restartedAt returns the restart annotation in the pod template of a store's gateways.
func (f *fixture) restartedAt(store string) string {
	d := &appsv1.Deployment{ObjectMeta: named("rook-ceph-rgw-" + store + "-a")}
	return stored(d)(f.t.Context(), f).(*appsv1.Deployment).Spec.Template.Annotations[names.SyncRestartAnnotation]
}

// Arguments of expectRestart.
const (
	noRestart  = false
	oneRestart = true
)

// expectRestart plays acts, and checks whether they restart the gateways of my-store.
func (f *fixture) expectRestart(want bool, when string, acts ...kittest.Act) {
	f.t.Helper()
	before := f.template()
	f.play(acts...)
	f.play(reconcileAgain()) // a store reads the zone's record at its next reconcile
	if got := f.template() != before; got != want {
		f.t.Errorf("%s: the gateways restarted = %v, want %v", when, got, want)
	}
}

func TestStalledMetadataSyncGetsOneRestart(t *testing.T) {
	f, zone, _ := runningSecondary(t)
	f.play(childtest.Create(newStore("clients-only", `zone: {name: east}, gateway: {disableMultisiteSyncTraffic: true}`)))
	fiveMinutesAgo := kittest.Epoch().Add(-5 * time.Minute)

	f.peer.pending = fiveMinutesAgo
	f.expectRestart(noRestart, "only objects lag", reconcileAgain(), after(time.Hour), shows(stored(zone), ReasonBehind, "!restart"))

	f.peer.pendingMetadata = fiveMinutesAgo
	f.expectRestart(noRestart, "metadata lags for 8 minutes", reconcileAgain(), after(8*time.Minute),
		childtest.Expect(zone, names.ConditionSynced, ReasonBehind, "metadata from zone west: lag", "restarts the gateways once"))
	f.expectRestart(noRestart, "the master is down", westDown(), after(time.Hour))
	f.expectRestart(noRestart, "the master has just returned", westUp(), after(time.Minute))
	f.expectRestart(oneRestart, "metadata lags for 10 minutes", after(restartLaggingAfter))
	f.play(childtest.Expect(zone, names.ConditionSynced, ReasonSyncStalled, restartGateways))
	if at := f.restartedAt("clients-only"); at != "" {
		t.Errorf("gateways without sync traffic were restarted at %s, want them left alone", at)
	}

	f.expectRestart(noRestart, "the stall lasts", after(time.Hour), after(24*time.Hour))
	f.expectRestart(noRestart, "the master comes and goes", westDown(), after(time.Hour), westUp(), after(time.Hour), after(time.Hour))

	f.peer.pending = time.Time{}
	f.peer.pendingMetadata = time.Time{}
	f.expectRestart(noRestart, "the zone has caught up", after(time.Minute), childtest.Expect(zone, names.ConditionSynced, ReasonCaughtUp))
	f.peer.pendingMetadata = fiveMinutesAgo
	f.expectRestart(oneRestart, "it stalls again", after(time.Minute), after(restartLaggingAfter))

	f.peer.pendingMetadata = time.Time{}
	f.expectRestart(noRestart, "the record is lost", childtest.Delete(&corev1.ConfigMap{ObjectMeta: named("rook-ceph-zone-east-record")}))
}

func TestEachFormOfStallIsRecognized(t *testing.T) {
	for name, status := range map[string]*rgwtest.Response{
		"the sync has not started":          {Status: http.StatusNotFound, Body: `{"Code":"NoSuchKey"}`},
		"the first copy does not end":       rgwtest.OK(`{"info":{"status":"building-full-sync-maps"}}`),
		"the zone stays in a former period": rgwtest.OK(`{"info":{"status":"sync","period":"period-1"},"markers":[{"key":0,"val":{"state":1}}]}`),
	} {
		t.Run(name, func(t *testing.T) {
			f, zone, _ := runningSecondary(t)
			f.peer.metadataStatus = status
			f.expectRestart(oneRestart, name, reconcileAgain(), after(restartLaggingAfter))
			f.play(childtest.Expect(zone, names.ConditionSynced, ReasonSyncStalled, restartGateways))
		})
	}
}

func TestNewZoneWithoutUsersIsRestartedSoon(t *testing.T) {
	f := twoClusters(t)
	zone := newZone("east", dedicated)
	store := newStore("my-store", `zone: {name: east}`)
	f.stuck = true
	f.play(
		all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu"), zone, store),
		isReady(zone),
	)
	f.expectRestart(noRestart, "no gateway runs", after(time.Hour), after(time.Hour))

	f.stuck = false
	f.peer.down = true
	f.expectRestart(noRestart, "the master is down", after(time.Hour), after(time.Hour), childtest.Expect(store, "Ready", ReasonNoMaster, "refused"))
	f.expectRestart(oneRestart, "the master answers", westUp(), after(restartEmptyAfter), after(restartEmptyAfter))
	f.expectRestart(noRestart, "the stall lasts", after(time.Hour), childtest.Expect(store, "Ready", ReasonAwaitingSync, restartGateways),
		childtest.Expect(zone, names.ConditionSynced, ReasonSyncStalled))
	f.expectRestart(noRestart, "the users arrive", adminArrives("east"), isReady(store), childtest.Expect(zone, names.ConditionSynced, ReasonCaughtUp))
}

// The operator can never connect to a store without the admin API. That looks like a zone without users, although it may be in
// sync.
func TestZoneWithoutAdminAPIIsNotRestarted(t *testing.T) {
	f := twoClusters(t)
	store := newStore("my-store", `zone: {name: east}, protocols: {enableAPIs: [s3]}`)
	f.play(all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu"), newZone("east", dedicated), store))
	f.expectRestart(noRestart, "the sync cannot be measured", after(time.Hour), after(time.Hour))
}
