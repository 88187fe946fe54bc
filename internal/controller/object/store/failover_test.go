package store

import (
	"context"
	"testing"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// promote makes a zone the master in the cluster c, which starts a new period. West is the master of period-2, so the first
// promotion starts period-3.
func promote(ctx context.Context, c ceph.Commander, zone string) error {
	have := must(inZone(zone).Read(ctx, rgw.Tool(c)))
	return rgw.Commit{Site: inZone(zone), Base: have.Period, Group: have.Promoted(), Force: true}.Run(ctx, rgw.Tool(c))
}

func promoteEast() kittest.Act {
	return do("promote east", func(ctx context.Context, f *fixture) error { return promote(ctx, f, "east") })
}

// promoteWest makes west the master again, and does not tell the local cluster.
func promoteWest() kittest.Act {
	return do("promote west", func(ctx context.Context, f *fixture) error {
		period := func(context.Context, string, string, []byte) ([]byte, error) {
			return []byte(localPeriod(ctx, f).(rgw.Document).JSON()), nil
		}
		must(0, inZone("west").Pull(period).Do(ctx, f.peer.cluster))
		return promote(ctx, f.peer.cluster, "west")
	})
}

// eastJoins returns the local zone "east", its store, and the acts with which they join the realm as a secondary.
func eastJoins() (*cephv1.CephObjectZone, *cephv1.CephObjectStore, []kittest.Act) {
	zone := newZone("east", dedicated)
	store := newStore("my-store", `zone: {name: east}`)
	return zone, store, []kittest.Act{
		all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu"), zone, store),
		adminArrives("east"),
	}
}

func TestMasterStepsDown(t *testing.T) {
	zone, store, acts := eastJoins()
	stepDown := func(period string) kittest.Act {
		return childtest.Edit(zone, func(z *cephv1.CephObjectZone) { z.Annotations = map[string]string{names.StepDownAnnotation: period} })
	}
	running := shows(stored(gateways()), `"spec":{"replicas":1`)
	withCrashes(t, twoClusters, append(acts,
		stepDown("period-2"),
		running, // only a master stops
		promoteEast(),
		running,
		shows(localPeriod, `"epoch":1,`, `"master_zone":"zone-east-id"`),

		// As the master of the period that the annotation names, east stops its gateways.
		stepDown("period-3"),
		childtest.Expect(store, "Ready", ReasonSteppingDown, "run it again"),
		shows(stored(gateways()), `"spec":{"replicas":0`),

		// Once west is promoted, east pulls the new period and starts them again.
		promoteWest(),
		running,
		all(isReady, zone, store),
		shows(localPeriod, `"id":"period-4"`, `"epoch":1,`, `!"master_zone":"zone-east-id"`),
	)...)
}

func TestFormerMasterReturns(t *testing.T) {
	zone, store, acts := eastJoins()
	rolloutStuck := func(stuck bool) kittest.Act {
		return do("the Deployment controller hangs", func(_ context.Context, f *fixture) error {
			f.stuck = stuck
			return nil
		})
	}
	withCrashes(t, twoClusters, append(acts,
		// West is promoted while the two clusters cannot reach each other.
		promoteEast(),
		westDown(),
		promoteWest(),

		// East cannot know that it has been replaced, and so commits in its own period.
		setStoreSpec(store, `zone: {name: east}, gateway: {port: 81}`),
		shows(localPeriod, `"id":"period-3"`, "svc:81"),

		// East hears of the failover, but keeps its period until its gateways have stopped.
		rolloutStuck(true),
		westUp(),
		childtest.Expect(zone, "Ready", ReasonSteppingDown, gateways().Name),
		shows(localPeriod, `"id":"period-3"`),

		// They stay stopped while west is unreachable again.
		westDown(),
		rolloutStuck(false),
		shows(stored(gateways()), `"spec":{"replicas":0`),

		// East becomes a secondary, and commits its new port through west.
		westUp(),
		all(isReady, zone, store),
		shows(localPeriod, `"id":"period-4"`),
		shows(stored(gateways()), `"spec":{"replicas":1`),
		shows(masterPeriod, `"id":"period-4"`, `"epoch":2,`, "svc:81", `!"master_zone":"zone-east-id"`),
	)...)
}

func annotateZone(zone *cephv1.CephObjectZone, annotations map[string]string) kittest.Act {
	return childtest.Edit(zone, func(z *cephv1.CephObjectZone) { z.Annotations = annotations })
}

// West reports a failover over a connection that does not prove who it is. East keeps serving until an administrator sets the
// annotation.
func TestUnauthenticatedReplyStopsNoGateway(t *testing.T) {
	unverified := realmKeys()
	unverified.Data["insecureSkipVerify"] = []byte("true")
	overHTTP := do("reach west over HTTP", func(ctx context.Context, f *fixture) error {
		have := must(inZone("east").Read(ctx, rgw.Tool(f)))
		group := have.Committed().Clone()
		group.Find("zones", "name", "west")["endpoints"] = []any{"http://127.0.0.1:1"}
		return rgw.Commit{Site: inZone("east"), Base: have.Period, Group: group}.Run(ctx, rgw.Tool(f))
	})
	for name, weaken := range map[string]kittest.Act{"HTTP": overHTTP, "unverified HTTPS": replace(unverified)} {
		t.Run(name, func(t *testing.T) {
			f, zone, store := runningSecondary(t)
			running := shows(stored(gateways()), `"spec":{"replicas":1`)
			f.play(
				promoteEast(),
				weaken,
				promoteWest(),
				running,
				shows(localPeriod, `"id":"period-3"`),
				childtest.Expect(zone, "Ready", ReasonUnverifiedFailover, names.StepDownAnnotation+"=period-3"),
				annotateZone(zone, map[string]string{names.StepDownAnnotation: "period-3"}),
				shows(localPeriod, `"id":"period-4"`),
				running,
				all(isReady, zone, store),
			)
		})
	}
}

// planned sets the annotations of a planned failover, with the time until its deadline. After the deadline the gateways start
// again, unless the successor may have been promoted.
func TestAbandonedFailoverStartsTheGateways(t *testing.T) {
	f, zone, _ := runningSecondary(t)
	planned := func(left time.Duration, successor string) kittest.Act {
		return annotateZone(zone, map[string]string{
			names.StepDownAnnotation: "period-3", names.SuccessorAnnotation: successor,
			names.StepDownUntilAnnotation: kittest.Epoch().Add(left).Format(time.RFC3339),
		})
	}
	running := shows(stored(gateways()), `"spec":{"replicas":1`)
	stopped := shows(stored(gateways()), `"spec":{"replicas":0`)
	f.play(
		promoteEast(),
		westDown(),
		planned(time.Hour, ""),
		stopped,
		planned(0, ""),
		running,
		planned(0, "west"),
		stopped, // west may have been promoted
		westUp(),
		running,
		shows(localPeriod, `"id":"period-3"`),
		planned(time.Hour, "west"),
		promoteWest(),
		running,
		shows(stored(zone), `!"`+names.StepDownUntilAnnotation),
	)
}

// rotatedKeys returns the realm's Secret with a new key, and the access key that it replaces.
func rotatedKeys(access, secret, previous string) *corev1.Secret {
	return newSecret("world-keys", "access-key", access, "secret-key", secret, "previous-access-key", previous)
}

func s3Key(access, secret string) rgw.Key {
	return rgw.Key{Access: ceph.NewSecret(access), Secret: ceph.NewSecret(secret)}
}

// peerAcceptsNewKey gives the system user in west the new key, as the metadata sync would.
func peerAcceptsNewKey() kittest.Act {
	return do("sync the key to west", func(_ context.Context, f *fixture) error {
		user := f.peer.Users["world-system-user"]
		user.Keys = append(user.Keys, admin.UserKeySpec{User: user.ID, AccessKey: "canary-new", SecretKey: "canary-fresh"})
		return nil
	})
}

// peerLoads makes the gateway of west report the given zone ID and system key.
func peerLoads(id string, key rgw.Key) kittest.Act {
	return atMaster(inZone("west").Set("zone", rgw.Document{
		"id": id, "name": "west", "control_pool": "west.rgw.control", "system_key": key.Document(),
	}))
}

func systemUser(ctx context.Context, f *fixture) any {
	return must(inZone("east").ReadSystemUser(ctx, f))
}
func eastZone(ctx context.Context, f *fixture) any { return must(inZone("east").Get(ctx, f, "zone")) }

func rotationAwaits(zone kit.Object, words ...string) kittest.Act {
	return childtest.Expect(zone, names.ConditionRotatingKeys, ReasonRotating, words...)
}

func TestMasterRotatesKeys(t *testing.T) {
	zone, _, acts := eastJoins()
	const west = "zone-west-id-remote"
	key := s3Key("canary-new", "canary-fresh")
	bothValid := shows(systemUser, "canary-access", "canary-new")
	// A crash between the commit and its record repeats the commit: a missed one would leave gateways with the old key.
	committed := shows(localPeriod, `"id":"period-3"`, `!"epoch":1,`)
	rotation := scenario(func(t testing.TB) *kittest.World { return twoClusters(t).World }, append(acts,
		promoteEast(),

		// The master adds the new key to the system user, and uses the old one until west accepts the new one.
		replace(rotatedKeys("canary-new", "canary-fresh", "canary-access")),
		rotationAwaits(zone, "zone west to accept", "InvalidAccessKeyId"),
		bothValid,
		shows(eastZone, "canary-access"),
		isReady(zone),
		shows(stored(zone), "!canary", "!"+names.ConditionSettingsIgnored),
		peerAcceptsNewKey(),
		rotationAwaits(zone, "zone west to use the new key"),
		shows(eastZone, "canary-new"),
		committed,

		// The old key stays valid until a gateway of west itself confirms that it uses the new one.
		peerLoads("another", key),
		rotationAwaits(zone, "leads to another zone"),
		westDown(),
		peerLoads(west, key),
		rotationAwaits(zone, "zone west", "refused"),
		bothValid,
		westUp(),
		shows(systemUser, "canary-new", "!canary-access", `"system":true`),
		shows(stored(zone), "!"+names.ConditionRotatingKeys),
	))
	// A process that starts while west is down reports that until its next measurement of the sync.
	rotation.Settle = syncInterval + time.Second
	kittest.Run(t, rotation)
}

// A secondary switches to the new key once it has arrived from the master, and never changes the system user itself. sync runs
// a command in place of the metadata sync.
func TestSecondaryRotatesKeys(t *testing.T) {
	f, zone, _ := runningSecondary(t)
	east := inZone("east")
	old := s3Key("canary-access", "canary-secret")
	sync := func(c rgw.Command) kittest.Act {
		c.Flags = append(c.Flags, "--yes-i-really-mean-it")
		return changeCeph(c)
	}
	user := func() rgw.Document { return systemUser(t.Context(), f).(rgw.Document) }
	f.play(
		sync(east.PutSystemUser(old)),
		peerAcceptsNewKey(),
		replace(rotatedKeys("canary-new", "canary-fresh", "canary-access")),
		rotationAwaits(zone, "to arrive from master zone west"),
		shows(eastZone, "canary-access"),
	)
	f.play(
		peerLoads("zone-west-id-remote", s3Key("canary-new", "canary-fresh")),
		sync(east.AddSystemKey(user(), s3Key("canary-new", "canary-fresh"))),
		rotationAwaits(zone, "master zone west to remove"),
		shows(eastZone, "canary-new"),
		shows(masterPeriod, `"epoch":3,`),
		shows(systemUser, "canary-access"),
	)
	f.play(
		sync(east.RemoveSystemKey(user(), old.Access)),
		shows(stored(zone), "!"+names.ConditionRotatingKeys, "!"+names.ConditionSettingsIgnored),
	)
}

// The table maps a word that the zone's status must have, or lack, to a faulty Secret. With none of them may the operator write
// a user or a zone.
func TestBadRotationChangesNoKey(t *testing.T) {
	f, zone, _ := runningSecondary(t)
	f.play(
		promoteEast(),
		write(ceph.Object{Pool: "east.rgw.meta", Namespace: "users.keys", Name: "of-a-tenant"}),
		peerAcceptsNewKey(),
	)
	f.play(changeCeph(inZone("east").AddSystemKey(systemUser(t.Context(), f).(rgw.Document), s3Key("canary-new", "canary-fresh"))))
	f.runs = nil
	for want, secret := range map[string]*corev1.Secret{
		"previous-access-key is not one of user": rotatedKeys("canary-new", "canary-fresh", "of-a-tenant"),
		"exists with another secret-key":         rotatedKeys("canary-new", "mistyped", "canary-access"),
		"keeps its system key":                   rotatedKeys("canary-new", "canary-fresh", "long-gone"),
		"!RotatingKeys":                          rotatedKeys("canary-access", "canary-secret", "canary-access"),
		"!PreviousKeyValid":                      rotatedKeys("a/b", "canary-fresh", "canary-access"),
	} {
		f.play(
			replace(secret),
			shows(stored(zone), want),
			shows(func(context.Context, *fixture) any { return f.runs }, "!put", "!set"),
		)
	}
}

// The endpoints of an adopted zone may be the only ones that its peers can reach.
func TestRotationKeepsAdoptedEndpoints(t *testing.T) {
	f := oneCluster(t)
	west := inZone("west")
	old := s3Key("canary-access", "canary-secret")
	zone := newZone("west", dedicated)
	store := newStore("my-store", `zone: {name: west}`)
	f.play(changeCeph(byHand()...))
	document := must(west.Get(t.Context(), f, "zone"))
	document["system_key"] = old.Document()
	f.play(
		changeCeph(west.Set("zone", document), west.PutSystemUser(old)),
		all(childtest.Create, realmKeys(), newRealm(""), newGroup("eu"), zone, store),
		shows(localPeriod, `"epoch":1,`),
		replace(rotatedKeys("canary-new", "canary-fresh", "canary-access")),
		shows(localPeriod, `"epoch":2,`, westURL, "!rgw-my-store"),
		childtest.Expect(zone, names.ConditionSettingsIgnored, ReasonKept, westURL),
	)
}
