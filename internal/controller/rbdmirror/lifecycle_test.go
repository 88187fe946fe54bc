package rbdmirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/controller/csi/poolmapping"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const succeeded = kit.ReasonSucceeded

func TestPoolLifecycle(t *testing.T) {
	blockPool := pool(paired + `, snapshotSchedules: [{interval: 60m, startTime: "14:00"}]`)
	withCrashes(t,
		ct.Create(blockPool),
		expect(blockPool, ReasonSecretNotFound, peersField, "Secret west"),
		ct.Expect(blockPool, "Ready", succeeded),
		ct.Verify(secret("pool-peer-token-p"), func(s *corev1.Secret) error {
			own, err := rbd.ParseToken(s.Data["token"])
			if own.Namespace != ct.Namespace || own.MonHost != "[v2:192.0.2.1:3300]" || own.User() != "client.rbd-mirror-peer" || string(s.Data["pool"]) != "p" {
				return fmt.Errorf("the published token is %+v (%w), want this cluster's namespace, mons and peer user, for pool p", own, err)
			}
			return nil
		}),

		addSecret(),
		expect(blockPool, succeeded),
		has(`p: image to "" [{1h 14:00:00}], 0 images, 1 peers west rx-tx`),
		replicates("rook-ceph", "west-ceph"),
		ct.Expect(blockPool, names.ConditionMirroringHealthy, ReasonDaemons, "CephRBDMirror"),

		// A new schedule replaces the one from the spec, and leaves the one that was added by hand.
		ct.ByHand(rbd.AddSchedule("p", rbd.Level{WholePool: true}, rbd.Schedule{Interval: "1d"})),
		setPool(paired+", snapshotSchedules: [{interval: 5m}]"),
		has("[{5m } {1d }]"),

		// Ceph follows a change of the Secret.
		setToken("west", peerKey+"-2"),
		has("127.0.0.1:13"),

		setSecret("direction", "rx-only"),
		has("west rx-only"),

		// The peer leaves the spec.
		setPool("enabled: true, mode: pool"),
		has(`p: pool to "" [{1d }], 0 images, 0 peers`),
		expect(blockPool, ReasonNoPeer),
		ct.Gone(parse[csiv1.ClientProfileReplication]("rook-ceph-mirrored-pools", "")),

		// Disabling removes the peer, the status and the token.
		setPool(paired),
		setPool(""),
		has(`p: disabled to "" [{1d }], 0 images, 0 peers`),
		unmirrored(blockPool),
		ct.Gone(secret("pool-peer-token-p")),
	)
}

func TestNamespaceLifecycle(t *testing.T) {
	radosNS := namespace("mirroring: {mode: image, remoteNamespace: copy, snapshotSchedules: [{interval: 1h}]}")
	counterpart := images.Location{Pool: "p", Namespace: "copy"}
	withCrashes(t,

		// A namespace needs a mirrored pool, and then a counterpart that is mirrored with it.
		ct.Together(addSecret(), ct.Create(pool("")), ct.Create(radosNS)),
		expect(radosNS, kit.ReasonInvalidSpec, "spec.mirroring.enabled"),

		setPool("enabled: true, mode: init-only, peers: {secretNames: [west]}"),
		expect(radosNS, ReasonPeerDisabled, "p/copy"),
		has("p: init-only", `p/ns: image to "copy" [{1h }]`),

		atPeer(rbd.SetMirroring(counterpart, images.ModeImage, "ns")),
		expect(radosNS, succeeded),
		ct.Expect(ct.Cluster(), names.ConditionCSIPoolsMapped, poolmapping.ReasonProfile, "spec.peerClientProfile"),

		// The CSI profiles are mapped once the peer's operator has recorded its own.
		atPeer(recordOf("p", rbd.Level{Namespace: "copy"}).Save(managed{Profile: "custom"})),
		replicates("tenant", "custom"),
		ct.Gone(parse[csiv1.ClientProfileReplication]("rook-ceph-mirrored-pools", "")),

		setNamespace("mirroring: {mode: pool, remoteNamespace: <implicit>}"),
		has(`p/ns: pool to "" []`),
		expect(radosNS, ReasonPeerDisabled),

		// The pool's mirroring ends only after that of its namespace.
		setPool(""),
		expect(pool(""), ReasonInUse, "namespaces: ns"),

		setNamespace(""),
		has("p: disabled", "p/ns: disabled"),
		unmirrored(radosNS),
	)
}

// An object for the default namespace overrides the pool's mode for as long as it asks for mirroring. A second one is refused.
func TestImplicitNamespace(t *testing.T) {
	radosNS := namespace("name: <implicit>, mirroring: {mode: image}")
	second := parse[radosNamespace]("second", "blockPoolName: p, name: <implicit>, mirroring: {mode: pool}")
	play(t,
		atPeer(recordOf("p", rbd.Level{WholePool: true}).Save(managed{Profile: "default", ImplicitProfile: "implicit"})),
		addSecret(),
		ct.Create(pool("enabled: true, mode: init-only, peers: {secretNames: [west]}")),
		ct.Create(radosNS),
		expect(radosNS, succeeded),
		replicates("tenant", "implicit"),
		replicates("rook-ceph", "default"),

		ct.Create(second),
		expect(second, child.ReasonConflict, "spec.mirroring"),
		has("p: image"),

		ct.Delete(second),
		setNamespace(""),
		has("p: init-only"),
		unmirrored(radosNS),
	)
}

// Bad input is reported, and leaves the working peer and its mapping alone.
func TestBadInput(t *testing.T) {
	const emptyJSONEncoded, emptyJSONEncodedTwice = "e30=", "ZTMwPQ==" // {} in base64
	ownToken := ct.Step("own token", func(ctx context.Context, f *ct.Fixture) error {
		return setToken(f.Ceph.FSID(), peerKey).Do(ctx, f.World)
	})
	for _, tt := range []struct {
		// act breaks the working pairing. reason and text are those expected of MirroringReady.
		act          kittest.Act
		reason, text string
	}{
		{setSecret("token", peerKey+"!"), ReasonToken, peersField + ": key token of Secret west: the token is not base64"},
		{setSecret("token", emptyJSONEncodedTwice), ReasonToken, "encoded twice"},
		{setSecret("token", emptyJSONEncoded), ReasonToken, "lacks"},
		{setSecret("direction", "up"), ReasonToken, "key direction"},
		{ownToken, ReasonToken, "own token"},
		{setToken("south", peerKey), ReasonToken, "another cluster"},
		{setToken("west", "revoked"), ReasonPeerUnreachable, "mons at "},
		{ct.Delete(secret("west")), ReasonSecretNotFound, peersField},
		{ct.Step("OSDs fail", func(_ context.Context, f *ct.Fixture) error {
			west(f).Inject(cephtest.Fault{Prefix: "rados omap", Errno: syscall.EIO})
			return nil
		}), ReasonPeerUnreachable, "OSDs: "},
		{ct.Step("no pool", func(_ context.Context, f *ct.Fixture) error {
			west(f).Inject(cephtest.Fault{Prefix: "osd pool ls", Answer: []byte("[]")})
			return nil
		}), ReasonPeerPool, "has no pool p"},
		{atPeer(rbd.SetMirroring(poolP, images.ModeDisabled, "")), ReasonPeerDisabled, "not enabled"},
		{setPool("enabled: true, mode: image, peers: {secretNames: [a, b]}"), kit.ReasonInvalidSpec, "only one peer"},
		{setPool("enabled: true, peers: {secretNames: [west]}"), kit.ReasonInvalidSpec, "spec.mirroring.mode"},
		{setPool(paired + ", snapshotSchedules: [{interval: 0m}]"), kit.ReasonInvalidSpec, "snapshotSchedules[0].interval"},
		{setPool(paired + ", snapshotSchedules: [{interval: 1h}, {interval: 30s}]"), kit.ReasonInvalidSpec, "snapshotSchedules[1].interval"},
		{setPool(paired + ", snapshotSchedules: [{interval: 1h, startTime: noon}]"), kit.ReasonInvalidSpec, "snapshotSchedules[0].startTime"},
	} {
		t.Run(tt.text, func(t *testing.T) {
			play(t,
				pair(),
				tt.act,
				expect(pool(""), tt.reason, tt.text),
				has("[], 0 images, 1 peers west rx-tx client.rbd-mirror-peer [v2:127.0.0.1:11]"),
				replicates("rook-ceph", "west-ceph"),
			)
		})
	}
}

// Each edit that would stop the mirroring of images is refused. In mode pool, Ceph itself would accept it, and delete the
// copies.
func TestImagesKeepMirroringOn(t *testing.T) {
	blockPool := pool("enabled: true, mode: pool, peers: {secretNames: [west]}")
	radosNS := namespace("mirroring: {mode: pool}")
	play(t,
		addSecret(),
		ct.Create(blockPool),
		ct.Create(radosNS),
		ct.ByHand(image{}),
		ct.ByHand(image{namespace: "ns"}),
		setNamespace("mirroring: {mode: pool, remoteNamespace: other}"),
		expect(radosNS, ReasonInUse, "spec.mirroring.remoteNamespace", "vol"),

		setNamespace(""),
		expect(radosNS, ReasonInUse, "vol"),

		setPool("enabled: true, mode: init-only, peers: {secretNames: [west]}"),
		expect(blockPool, ReasonInUse, "spec.mirroring.mode", "vol"),

		setPool(""),
		expect(blockPool, ReasonInUse, "spec.mirroring.enabled", "vol"),
		has(`p: pool to "" [], 1 images, 1 peers`, `p/ns: pool to "ns" [], 1 images`),
		replicates("rook-ceph", "west-ceph"),
	)
}

// rbd-mirror deletes a copy whose primary image is missing at the other site. The operator must not pair the sites, or turn
// mirroring on again, while such a copy exists or cannot be ruled out.
func TestTheLastCopyIsNeverExposed(t *testing.T) {
	blockPool := pool("")
	enable := ct.ByHand(rbd.SetMirroring(poolP, images.ModeImage, ""))
	t.Run("pairing with a rebuilt primary", func(t *testing.T) {
		play(t,
			enable,
			ct.ByHand(image{copy: true}),
			pair(),
			expect(blockPool, ReasonOrphans, "p/vol at this site"),
			has(`p: image to "" [], 1 images, 0 peers`),
		)
	})
	t.Run("promoted images do not block", func(t *testing.T) {
		play(t, enable, ct.ByHand(image{}), atPeer(image{}), pair(), expect(blockPool, succeeded))
	})
	t.Run("a recreated pool", func(t *testing.T) {
		play(t,
			atPeer(rbd.Change{At: images.Location{Pool: "p", Namespace: "ns"}, Args: []string{"namespace", "create"}}, image{namespace: "ns", copy: true}),
			ct.Create(pool(paired)),
			has("p: disabled"),
			addSecret(),
			expect(blockPool, ReasonOrphans, "p/ns/vol at the peer"),
			has("p: disabled"),
		)
	})
	t.Run("a copy with a journal", func(t *testing.T) {
		play(t,
			atPeer(journaled{"", "east"}),
			pair(),
			expect(blockPool, ReasonOrphans, "p/vol at the peer"),
			has("p: disabled"),
		)
		play(t, atPeer(journaled{"east", ""}), pair(), expect(blockPool, succeeded))
	})
	t.Run("a recreated pool whose status names no peer", func(t *testing.T) {
		const on = "enabled: true, mode: image"
		radosNS := namespace("mirroring: {mode: image}")
		wipe := ct.Step("lose the pool", func(ctx context.Context, f *ct.Fixture) error {
			return errors.Join(f.Ceph.RemoveObject(ctx, ceph.Object{Pool: "p", Name: "rbd_mirroring"}), f.Ceph.RemoveObject(ctx, ceph.Object{Pool: "p", Name: images.MirroringRecord}),
				f.Ceph.RemoveObject(ctx, ceph.Object{Pool: "p", Namespace: "ns", Name: "rbd_mirroring"}))
		})
		lost := []kittest.Act{
			ct.Create(pool(on)),
			ct.Create(radosNS),
			ct.ByHand(image{}),
			ct.ByHand(image{namespace: "ns"}),
			wipe,
			expect(blockPool, ReasonOrphans, "lost its mirroring"),
			has("p: disabled"),
		}
		play(t, append(lost,
			addSecret(),
			setPool(paired),
			has("p: image", "p/ns: image"),
			ct.Sent("config-key rm key=castellan/mirrored-pools/", 2),
		)...)
		play(t, append(lost,
			setPool(""),
			setPool(on),
			has("p: image", "p/ns: disabled"),
			expect(radosNS, ReasonOrphans),
		)...)
	})
	t.Run("a recreated pool without a token", func(t *testing.T) {
		wipe := ct.Step("lose the pool", func(ctx context.Context, f *ct.Fixture) error {
			return f.Ceph.RemoveObject(ctx, ceph.Object{Pool: "p", Name: "rbd_mirroring"})
		})
		play(t,
			ct.Create(pool("enabled: true, mode: image")),
			ct.ByHand(rbd.ImportPeer("p", token("west", peerKey), images.BothWays)),
			wipe,
			expect(blockPool, ReasonOrphans, "lost its mirroring"),
			has("p: disabled"),

			setPool(""),
			setPool("enabled: true, mode: image"),
			has("p: image"),
		)
	})
}

// The pool has a peer in Ceph that did not come from the current Secret.
func TestExistingPeers(t *testing.T) {
	blockPool := pool("")
	enable := ct.ByHand(rbd.SetMirroring(poolP, images.ModeImage, ""))
	add := func(site string) kittest.Act {
		return ct.Together(enable, ct.ByHand(rbd.Change{At: poolP, Args: []string{"mirror", "pool", "peer", "add", "client.x@" + site}}))
	}
	t.Run("one added by hand stays", func(t *testing.T) {
		play(t,
			add("south"),
			ct.Create(blockPool),
			unmirrored(blockPool),

			setPool("enabled: true, mode: image"),
			expect(blockPool, succeeded),

			addSecret(),
			setPool(paired),
			expect(blockPool, ReasonPeerConflict, "south"),
			has("1 peers south"),

			setPool(""),
			expect(blockPool, ReasonPeerConflict, "spec.mirroring.enabled", "south"),
			has("1 peers south"),

			ct.ByHand(rbd.SetPeer("p", images.Peer{UUID: "south"}, "direction", images.SendOnly)),
			has("p: disabled"),
			unmirrored(blockPool),
		)
	})
	t.Run("one from an earlier Secret is replaced", func(t *testing.T) {
		withCrashes(t,
			add("south"),
			ct.ByHand(recordOf("p", rbd.Level{WholePool: true}).Save(managed{Peer: "south"})),
			pair(),
			has("1 peers west"),
		)
	})
	t.Run("one-way becomes two-way", func(t *testing.T) {
		play(t,
			add("west"),
			ct.ByHand(rbd.SetPeer("p", images.Peer{UUID: "west"}, "direction", images.SendOnly)),
			pair(),
			has("1 peers west rx-tx client.rbd-mirror-peer [v2"),
		)
	})
	t.Run("one added by the peer's import is mapped", func(t *testing.T) {
		play(t,
			atPeer(recordOf("p", rbd.Level{WholePool: true}).Save(managed{Profile: "recorded"})),
			ct.Create(pool("enabled: true, mode: image")),
			ct.ByHand(rbd.ImportPeer("p", token("west", peerKey), images.BothWays)),
			replicates("rook-ceph", "recorded"),
		)
	})
}

// A pool that is already mirrored as its spec says is adopted without a change: the only commands are those of the setup. Its
// peer and its schedule then count as the spec's, and leave with it.
func TestAdoptPool(t *testing.T) {
	blockPool := pool(paired + ", snapshotSchedules: [{interval: 1h}]")
	play(t,
		ct.Together(
			ct.ByHand(rbd.SetMirroring(poolP, images.ModeImage, "")),
			ct.ByHand(rbd.ImportPeer("p", token("west", peerKey), images.BothWays)),
			ct.ByHand(rbd.AddSchedule("p", rbd.Level{WholePool: true}, rbd.Schedule{Interval: "1h"})),
			ct.ByHand(image{copy: true}),
			ct.ByHand(auth.Create("client.rbd-mirror-peer", auth.Caps{"mon": "profile rbd-mirror-peer", "osd": "profile rbd"}, "")),
			addSecret(),
		),
		ct.Create(blockPool),
		expect(blockPool, succeeded),
		ct.Sent("rbd ", 3),
		ct.Sent("auth get-or-create", 1),
		ct.Sent("auth caps", 0),
		ct.Sent("config-key set key=rbd/", 0),

		setPool("enabled: true, mode: image"),
		has(`p: image to "" [], 1 images, 0 peers`),
	)
}

// Polling 100 mirrored pools changes nothing at either site. It also runs no rbd program, which the fake counts as a change.
func TestSteadyStateWith100Pools(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	var pools []string
	for i := range 100 {
		pools = append(pools, "p"+strconv.Itoa(i))
	}
	f.Ceph.AddRBDPools(pools...)
	west(f).AddRBDPools(pools...)

	err := addSecret().Do(ctx, f.World)
	for _, name := range pools {
		p, enable := pool(paired+", snapshotSchedules: [{interval: 1h}]"), rbd.SetMirroring(images.Location{Pool: name}, images.ModeImage, "")
		p.Name = name
		err = errors.Join(err, enable.Do(ctx, f.Ceph), enable.Do(ctx, west(f)), f.Client.Create(ctx, p))
		p.Status.Phase, p.Status.PoolID = cephv1.ConditionReady, f.Ceph.PoolID(name)
		err = errors.Join(err, f.Client.Status().Update(ctx, p))
	}

	f.World.Drivers = f.World.Drivers[2:] // without the two controllers of package block, which has its own test
	err = errors.Join(err, ct.Together(ct.ReconcileFor(5), ct.Expect(ct.Cluster(), names.ConditionCSIPoolsMapped, poolmapping.ReasonMapped, "100 ")).Do(ctx, f.World))

	west(f).Reset()
	f.World.Env.Clock = clocktesting.NewFakePassiveClock(time.Now().Add(time.Hour))
	if err = errors.Join(err, ct.Steady().Do(ctx, f.World)); err != nil || west(f).Counters().Mutations > 0 {
		t.Errorf("got the error %v and %+v at the peer, want no error and no mutations", err, west(f).Counters())
	}
}

func TestSupersededConnectionCloses(t *testing.T) {
	peer := cephtest.Healthy(t, 1, 1)
	var open []string
	peers := &Peers{Dial: func(cfg conn.Config) (ceph.Commander, func()) {
		open = append(open, cfg.MonHost)
		return peer, func() {
			open = slices.DeleteFunc(open, func(mons string) bool { return mons == cfg.MonHost })
		}
	}}

	pool := linkUser{cluster: "a", at: images.Location{Pool: "p"}}
	namespace := linkUser{cluster: "a", at: images.Location{Pool: "p", Namespace: "n"}}
	for _, step := range []struct {
		name string
		user linkUser

		// mons is the address in the user's token, and want lists the addresses that are connected afterwards.
		mons string
		want []string
	}{
		{"the pool connects", pool, "old", []string{"old"}},
		{"its namespace shares the connection", namespace, "old", []string{"old"}},
		{"the pool's token changes", pool, "new", []string{"old", "new"}},
		{"the namespace follows", namespace, "new", []string{"new"}},
		{"the pool's token changes back", pool, "old", []string{"new", "old"}},
	} {
		credentials := token("west", peerKey)
		credentials.MonHost = step.mons
		if _, _, err := peers.open(kit.WithRequest(t.Context(), kit.Request{}), step.user, credentials); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(open, step.want) {
			t.Fatalf("%s: connections to %v are open, want %v", step.name, open, step.want)
		}
	}
}

func TestOneReconcileWaitsForAnUnreachablePeer(t *testing.T) {
	peer := cephtest.New(t) // it has no mons yet
	var dials, open int
	peers := &Peers{Dial: func(conn.Config) (ceph.Commander, func()) {
		dials++
		open++
		return peer, func() { open-- }
	}}

	// try opens the peer 100 times at one moment, and returns the last error.
	try := func(at time.Duration) (err error) {
		for range 100 {
			_, _, err = peers.open(kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch().Add(at)}), linkUser{}, token("west", peerKey))
		}
		return err
	}

	if err := try(0); err == nil || dials != 1 || open != 0 {
		t.Errorf("unreachable: %v, %d dials, %d open; want an error, 1 dial, 0 open", err, dials, open)
	}

	peer = cephtest.Healthy(t, 1, 1)
	if err := try(peerRetry); err != nil || dials != 2 || open != 1 {
		t.Errorf("back: %v, %d dials, %d open; want no error, 2 dials, 1 open", err, dials, open)
	}
}

func TestStalledPoolsShareOneWorker(t *testing.T) {
	peers := &Peers{}
	read := func(pool string, result error) error {
		return peers.readPool("west", pool, func() error { return result })
	}

	// Pools a and b of west and pool a of east stall. Another pool of west stalls and recovers.
	_ = errors.Join(read("a", syscall.ETIMEDOUT), read("b", syscall.ETIMEDOUT), read("recovered", syscall.ETIMEDOUT), read("recovered", nil))
	east := func(result error) error { return peers.readPool("east", "a", func() error { return result }) }
	_ = east(syscall.ETIMEDOUT)

	// While pool a of west is retried, only pool b of west is turned away.
	var stalled error
	others := peers.readPool("west", "a", func() error {
		stalled = read("b", nil)
		return errors.Join(read("healthy", nil), read("recovered", nil), east(nil))
	})
	if !errors.Is(stalled, syscall.ETIMEDOUT) || others != nil {
		t.Errorf("during a retry, a stalled pool got %v and the others %v, want its last timeout and no error", stalled, others)
	}
}

// replicas expects the number of replicas of the daemons' Deployment.
func replicas(want int32) kittest.Act {
	return ct.Verify(parse[appsv1.Deployment](app+"-a", ""), func(d *appsv1.Deployment) error {
		if *d.Spec.Replicas != want {
			return fmt.Errorf("%d replicas, want %d", *d.Spec.Replicas, want)
		}
		return nil
	})
}

func TestDaemonLifecycle(t *testing.T) {
	const name = "rook-ceph-rbd-mirror-a"
	rbdMirror, second := parse[cephv1.CephRBDMirror]("m", "count: 2"), parse[cephv1.CephRBDMirror]("z", "count: 5")
	d := parse[appsv1.Deployment](name, "")
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return ct.New(t, DefineDaemons).RunDeployments().World }, Acts: []kittest.Act{
		ct.Create(rbdMirror),
		ct.Expect(rbdMirror, "Ready", succeeded),
		ct.Runs(name, "--name=client.rbd-mirror.a"),

		ct.Create(second),
		ct.Expect(second, "Ready", child.ReasonConflict, "CephRBDMirror m", "spec.count"),

		ct.Delete(second),
		ct.Gone(second),
		replicas(2),

		ct.Edit(rbdMirror, func(m *cephv1.CephRBDMirror) {
			m.Spec = parse[cephv1.CephRBDMirror]("", "count: 3, priorityClassName: high, peers: {secretNames: [west]}").Spec
		}),
		replicas(3),
		ct.Runs(name, "high"),
		ct.Expect(rbdMirror, names.ConditionSettingsIgnored, "NoEffect", "spec.peers"),

		ct.Delete(rbdMirror),
		ct.Gone(rbdMirror),
		ct.Gone(d),
		ct.Gone(secret(name + "-keyring")),
	}})
}

// Rook's Deployment and Ceph user are adopted unchanged, and follow the spec from then on.
func TestAdoptDaemons(t *testing.T) {
	rbdMirror, user := parse[cephv1.CephRBDMirror]("m", "count: 1"), daemonUser("a")
	former := ct.FormerDeployment("rook-ceph-rbd-mirror-a", "rbd-mirror", map[string]string{"app": app, "rbd-mirror": "a", "ceph_daemon_id": "a", "rook_cluster": ct.Namespace})
	ct.New(t, DefineDaemons).RunDeployments().Play(t,
		ct.ByHand(auth.Create(user.Entity, user.Caps, "")),
		ct.Create(former),
		ct.Create(rbdMirror),
		ct.Expect(rbdMirror, "Ready", succeeded),
		ct.Runs(former.Name, "former"),
		ct.Sent("auth get-or-create", 1),
		ct.Sent("auth caps", 0),
		ct.Steady(),

		ct.Edit(rbdMirror, func(m *cephv1.CephRBDMirror) { m.Spec.Count = 2 }),
		replicas(2),
	)
}
