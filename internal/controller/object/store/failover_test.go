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

// eastJoins creates the local zone as a secondary.
func eastJoins() (*cephv1.CephObjectZone, *cephv1.CephObjectStore, []kittest.Act) {
	zone, s := newZone("east", dedicated), newStore("my-store", `zone: {name: east}`)
	return zone, s, []kittest.Act{all(childtest.Create, realmKeys(), newRealm(westURL), newGroup("eu"), zone, s), adminArrives("east")}
}

func TestMasterStepsDown(t *testing.T) {
	zone, s, acts := eastJoins()
	stepDown := func(period string) kittest.Act {
		return childtest.Edit(zone, func(z *cephv1.CephObjectZone) { z.Annotations = map[string]string{names.StepDownAnnotation: period} })
	}
	running := shows(stored(gateways()), `"spec":{"replicas":1`)
	withCrashes(t, twoClusters, append(acts,
		stepDown("period-2"), running, // only a master stops
		promoteEast(), running, shows(localPeriod, `"epoch":1,`, `"master_zone":"zone-east-id"`),
		stepDown("period-3"), childtest.Expect(s, "Ready", ReasonSteppingDown, "run it again"), shows(stored(gateways()), `"spec":{"replicas":0`),
		promoteWest(), running, all(isReady, zone, s), shows(localPeriod, `"id":"period-4"`, `"epoch":1,`, `!"master_zone":"zone-east-id"`),
	)...)
}

func TestFormerMasterReturns(t *testing.T) {
	zone, s, acts := eastJoins()
	stuck := func(stuck bool) kittest.Act {
		return do("the Deployment controller hangs", func(_ context.Context, f *fixture) error {
			f.stuck = stuck
			return nil
		})
	}
	withCrashes(t, twoClusters, append(acts, promoteEast(), masterDown(true), promoteWest(),
		// It cannot know, and so commits in its own period.
		respec(s, `zone: {name: east}, gateway: {port: 81}`), shows(localPeriod, `"id":"period-3"`, "svc:81"),
		stuck(true), masterDown(false), childtest.Expect(zone, "Ready", ReasonSteppingDown, gateways().Name), shows(localPeriod, `"id":"period-3"`),
		masterDown(true), stuck(false), shows(stored(gateways()), `"spec":{"replicas":0`),
		masterDown(false), all(isReady, zone, s), shows(localPeriod, `"id":"period-4"`), shows(stored(gateways()), `"spec":{"replicas":1`),
		shows(masterPeriod, `"id":"period-4"`, `"epoch":2,`, "svc:81", `!"master_zone":"zone-east-id"`),
	)...)
}

func annotateZone(zone *cephv1.CephObjectZone, annotations map[string]string) kittest.Act {
	return childtest.Edit(zone, func(z *cephv1.CephObjectZone) { z.Annotations = annotations })
}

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
			f, zone, s := runningSecondary(t)
			running := shows(stored(gateways()), `"spec":{"replicas":1`)
			f.play(promoteEast(), weaken, promoteWest(), running, shows(localPeriod, `"id":"period-3"`),
				childtest.Expect(zone, "Ready", ReasonUnverifiedFailover, names.StepDownAnnotation+"=period-3"),
				annotateZone(zone, map[string]string{names.StepDownAnnotation: "period-3"}),
				shows(localPeriod, `"id":"period-4"`), running, all(isReady, zone, s))
		})
	}
}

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
	f.play(promoteEast(), masterDown(true), planned(time.Hour, ""), stopped,
		planned(0, ""), running,
		planned(0, "west"), stopped, // west may have been promoted
		masterDown(false), running, shows(localPeriod, `"id":"period-3"`),
		planned(time.Hour, "west"), promoteWest(), running, shows(stored(zone), `!"`+names.StepDownUntilAnnotation))
}

func rotatedKeys(access, secret, previous string) *corev1.Secret {
	return newSecret("world-keys", "access-key", access, "secret-key", secret, "previous-access-key", previous)
}

func s3Key(access, secret string) rgw.Key {
	return rgw.Key{Access: ceph.NewSecret(access), Secret: ceph.NewSecret(secret)}
}

func peerAcceptsNewKey() kittest.Act {
	return do("sync the key to west", func(_ context.Context, f *fixture) error {
		user := f.peer.Users["world-system-user"]
		user.Keys = append(user.Keys, admin.UserKeySpec{User: user.ID, AccessKey: "canary-new", SecretKey: "canary-fresh"})
		return nil
	})
}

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
	key, bothValid := s3Key("canary-new", "canary-fresh"), shows(systemUser, "canary-access", "canary-new")
	// A crash between the commit and its record repeats the commit: a missed one would leave gateways with the old key.
	committed := shows(localPeriod, `"id":"period-3"`, `!"epoch":1,`)
	s := scenario(func(t testing.TB) *kittest.World { return twoClusters(t).World }, append(acts, promoteEast(),
		replace(rotatedKeys("canary-new", "canary-fresh", "canary-access")), rotationAwaits(zone, "zone west to accept", "InvalidAccessKeyId"),
		bothValid, shows(eastZone, "canary-access"), isReady(zone), shows(stored(zone), "!canary", "!"+names.ConditionSettingsIgnored),
		peerAcceptsNewKey(), rotationAwaits(zone, "zone west to use the new key"), shows(eastZone, "canary-new"), committed,
		peerLoads("another", key), rotationAwaits(zone, "leads to another zone"),
		masterDown(true), peerLoads(west, key), rotationAwaits(zone, "zone west", "refused"), bothValid,
		masterDown(false), shows(systemUser, "canary-new", "!canary-access", `"system":true`), shows(stored(zone), "!"+names.ConditionRotatingKeys),
	))
	// A process that starts while west is down reports that until its next measurement of the sync.
	s.Settle = syncInterval + time.Second
	kittest.Run(t, s)
}

func TestSecondaryRotatesKeys(t *testing.T) {
	f, zone, _ := runningSecondary(t)
	east, old := inZone("east"), s3Key("canary-access", "canary-secret")
	sync := func(c rgw.Command) kittest.Act {
		c.Flags = append(c.Flags, "--yes-i-really-mean-it")
		return change(c)
	}
	user := func() rgw.Document { return systemUser(t.Context(), f).(rgw.Document) }
	f.play(sync(east.PutSystemUser(old)), peerAcceptsNewKey(), replace(rotatedKeys("canary-new", "canary-fresh", "canary-access")),
		rotationAwaits(zone, "to arrive from master zone west"), shows(eastZone, "canary-access"))
	f.play(peerLoads("zone-west-id-remote", s3Key("canary-new", "canary-fresh")), sync(east.AddSystemKey(user(), s3Key("canary-new", "canary-fresh"))),
		rotationAwaits(zone, "master zone west to remove"), shows(eastZone, "canary-new"), shows(masterPeriod, `"epoch":3,`), shows(systemUser, "canary-access"))
	f.play(sync(east.RemoveSystemKey(user(), old.Access)), shows(stored(zone), "!"+names.ConditionRotatingKeys, "!"+names.ConditionSettingsIgnored))
}

func TestBadRotationChangesNoKey(t *testing.T) {
	f, zone, _ := runningSecondary(t)
	f.play(promoteEast(), write(ceph.Object{Pool: "east.rgw.meta", Namespace: "users.keys", Name: "of-a-tenant"}), peerAcceptsNewKey())
	f.play(change(inZone("east").AddSystemKey(systemUser(t.Context(), f).(rgw.Document), s3Key("canary-new", "canary-fresh"))))
	f.runs = nil
	for want, secret := range map[string]*corev1.Secret{
		"previous-access-key is not one of user": rotatedKeys("canary-new", "canary-fresh", "of-a-tenant"),
		"exists with another secret-key":         rotatedKeys("canary-new", "mistyped", "canary-access"),
		"keeps its system key":                   rotatedKeys("canary-new", "canary-fresh", "long-gone"),
		"!RotatingKeys":                          rotatedKeys("canary-access", "canary-secret", "canary-access"),
		"!PreviousKeyValid":                      rotatedKeys("a/b", "canary-fresh", "canary-access"),
	} {
		f.play(replace(secret), shows(stored(zone), want), shows(func(context.Context, *fixture) any { return f.runs }, "!put", "!set"))
	}
}

// The endpoints of an adopted zone may be the only ones that its peers can reach.
func TestRotationKeepsAdoptedEndpoints(t *testing.T) {
	f, west, old := oneCluster(t), inZone("west"), s3Key("canary-access", "canary-secret")
	zone, s := newZone("west", dedicated), newStore("my-store", `zone: {name: west}`)
	f.play(change(byHand()...))
	document := must(west.Get(t.Context(), f, "zone"))
	document["system_key"] = old.Document()
	f.play(change(west.Set("zone", document), west.PutSystemUser(old)), all(childtest.Create, realmKeys(), newRealm(""), newGroup("eu"), zone, s),
		shows(localPeriod, `"epoch":1,`), replace(rotatedKeys("canary-new", "canary-fresh", "canary-access")),
		shows(localPeriod, `"epoch":2,`, westURL, "!rgw-my-store"), childtest.Expect(zone, names.ConditionSettingsIgnored, ReasonKept, westURL))
}
