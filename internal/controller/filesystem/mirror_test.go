package filesystem

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const (
	mirror  = fs.Mirror("myfs")
	peerKey = "secret-key-of-the-peer"
)

type mirrorSpec = cephv1.FSMirroringSpec

// reachableMon returns the address of a stand-in for a peer's mon, which accepts connections.
func reachableMon(t *testing.T) string {
	server := httptest.NewServer(nil)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// unreachableMon returns an address that refuses connections.
func unreachableMon() string {
	server := httptest.NewServer(nil)
	server.Close()
	return server.Listener.Addr().String()
}

// token returns the token of the filesystem "backup" at a site. Ceph calls that peer backup@SITE.
func token(site, monHost string) fs.Token {
	return fs.Token{FSID: site, Site: site, Filesystem: "backup", User: "client.mirror", Key: ceph.NewSecret(peerKey), MonHost: monHost}
}

func secretOf(name string, t fs.Token) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: named(name), Data: map[string][]byte{"token": []byte(t.Encode().Reveal())}}
}

// mirrors enables the mirroring of one directory, with a snapshot interval, a retention and the names of the peers' Secrets.
func mirrors(dir, interval, retention string, peers ...string) func(*filesystem) {
	return func(f *filesystem) {
		f.Spec.Mirroring = &mirrorSpec{
			Enabled: true, Directories: []string{dir}, Peers: &cephv1.MirroringPeerSpec{SecretNames: peers},
			SnapshotSchedules: []cephv1.SnapshotScheduleSpec{{Path: dir, Interval: interval}},
			SnapshotRetention: []cephv1.SnapshotScheduleRetentionSpec{{Path: dir, Duration: retention}},
		}
	}
}

func unmirror(f *filesystem) { f.Spec.Mirroring = nil }

// mirrorHas expects all words in a summary of the mirroring in Ceph. user says whether the user for peers exists, keys counts
// the stored credentials of peers, and each schedule is directory:interval:retention.
func mirrorHas(words ...string) kittest.Act {
	return shows(func(ctx context.Context, f *fixture) string {
		current, _ := fs.New(f.Ceph).Get(ctx, "myfs")
		var dirs []string
		stored, _ := f.Ceph.Omap(ctx, ceph.Object{Pool: "myfs-metadata", Name: "cephfs_mirror"}) // not every release can list them
		for _, key := range slices.Sorted(maps.Keys(stored)) {
			if dir, ok := strings.CutPrefix(key, "dir_map_"); ok {
				dirs = append(dirs, dir)
			}
		}

		connections, _ := mirror.Connections(ctx, f.Ceph)
		_, err := auth.New(f.Ceph).Get(ctx, "client.fs-peer-myfs")

		var schedules []string
		for _, dir := range []string{"/a", "/b"} {
			list, _ := fs.Schedules(ctx, f.Ceph, "myfs", dir)
			for _, s := range list {
				schedules = append(schedules, dir+":"+s.Interval+":"+s.Retention.String())
			}
		}

		return fmt.Sprintf("enabled=%v user=%v peers=%v keys=%d dirs=%v schedules=%v %v",
			current.Mirror != nil, err == nil, current.PeerNames(), len(connections), dirs, schedules, connections)
	}, words...)
}

func mirroringIs(reason string, words ...string) kittest.Act {
	return childtest.Expect(myfs(), names.ConditionMirroringReady, reason, words...)
}

// answer makes Ceph give a fixed reply to a command.
func answer(prefix, reply string) kittest.Act {
	return inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: prefix, Answer: []byte(reply)}) })
}

// daemonRuns makes the mgr report a mirror daemon that serves myfs and a filesystem "other".
func daemonRuns() kittest.Act {
	return answer(fs.MirrorDaemons().Prefix, `[{"daemon_id":4184,"filesystems":[{"filesystem_id":1,"name":"myfs","peers":[]},{"name":"other"}]}]`)
}

// statusHas expects text in the JSON of the status of myfs.
func statusHas(text string) kittest.Act {
	return childtest.Verify(myfs(), func(f *filesystem) error {
		if raw, _ := json.Marshal(f.Status); !strings.Contains(string(raw), text) {
			return fmt.Errorf("the status is %s, want it to contain %q", raw, text)
		}
		return nil
	})
}

// statusLacks is the opposite of statusHas.
func statusLacks(text string) kittest.Act {
	return childtest.Verify(myfs(), func(f *filesystem) error {
		if raw, _ := json.Marshal(f.Status); strings.Contains(string(raw), text) {
			return fmt.Errorf("the status is %s, want it not to contain %q", raw, text)
		}
		return nil
	})
}

// anyMirroring matches both "Mirroring" and "mirroring" in the status.
const anyMirroring = "irror"

func TestMirroringLifecycle(t *testing.T) {
	cephFS := myfs(singleMDS)
	firstMon, movedMon := reachableMon(t), reachableMon(t)
	peerSecret := secretOf("b", token("b", firstMon))
	withCrashes(t,
		setup(together(childtest.Create(cephFS), childtest.Create(peerSecret), childtest.Create(secretOf("c", token("c", firstMon))))),
		statusLacks("Mirror"),

		childtest.Edit(cephFS, mirrors("/a", "5m", "24h", "b")),
		mirrorHas("enabled=true user=true peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:5m:24h]"),
		ready(cephFS),
		mirroringIs(ReasonNoMirrorDaemon),

		daemonRuns(),
		mirroringIs(kit.ReasonSucceeded),
		statusHas("fs-peer-token-myfs"),
		childtest.Steady(),

		// The peer's mons move.
		childtest.Edit(peerSecret, func(s *corev1.Secret) { s.Data = secretOf("b", token("b", movedMon)).Data }),
		mirrorHas(movedMon),

		// The schedule and the retention change, and then the directory and the peer too.
		childtest.Edit(cephFS, mirrors("/a", "1h", "12h4w", "b")),
		mirrorHas("schedules=[/a:1h:12h4w]"),

		childtest.Edit(cephFS, mirrors("/b", "1d", "7d", "c")),
		mirrorHas("peers=[backup@c] keys=1 dirs=[/b] schedules=[/b:1d:7d]"),

		childtest.Edit(cephFS, unmirror),
		mirrorHas("enabled=false user=false peers=[] keys=0 dirs=[] schedules=[]"),
		statusLacks(anyMirroring),
		childtest.Gone(tokenSecret(cephFS)),
	)
}

// playOn is play on a release of Ceph.
func playOn(t *testing.T, version string, list ...kittest.Act) {
	t.Helper()
	s := scenario(list)
	s.World = func(t testing.TB) *kittest.World { return newFixtureOn(t, version).World }
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

// Ceph 19.2.3 has no `fs snapshot mirror ls`.
func TestMirroringOnSquid(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "24h", "b"))
	unreadable := inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: "rados omap", Errno: syscall.EIO}) })
	enable := acts{
		childtest.Create(secretOf("b", token("b", reachableMon(t)))),
		childtest.Create(cephFS),
		daemonRuns(),
		mirroringIs(kit.ReasonSucceeded),
		mirrorHas("enabled=true user=true peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:24h]"),
	}
	playOn(t, "19.2.3", slices.Concat(enable, acts{
		statusHas(`"directories":[{"path":"/a"`),
		childtest.Steady(),

		childtest.Edit(cephFS, mirrors("/b", "1d", "7d", "b")),
		mirrorHas("dirs=[/b] schedules=[/b:1d:7d]"),

		childtest.Edit(cephFS, unmirror),
		mirrorHas("enabled=false user=false peers=[] keys=0 dirs=[] schedules=[]"),
		statusLacks(anyMirroring),
		sent("fs snapshot mirror ls", 0),
	})...)

	// A list of directories that cannot be read is not an empty one, so mirroring stays enabled.
	playOn(t, "19.2.3", slices.Concat(enable, acts{
		unreadable,
		childtest.Edit(cephFS, unmirror),
		mirrorHas("enabled=true user=true peers=[backup@b]"),
	})...)
}

func TestMirroringAdoption(t *testing.T) {
	for _, version := range []string{"19.2.3", "20.2.4"} {
		t.Run(version, func(t *testing.T) { adoptMirror(t, version) })
	}
}

// adoptMirror starts from mirroring that Rook and an administrator set up. The spec takes over only what it names, and
// disabling removes only that.
func adoptMirror(t *testing.T, version string) {
	cephFS := myfs()
	peerB := token("b", reachableMon(t))
	peerC := token("c", peerB.MonHost)

	// Rook has published a token of its shared user.
	publish := step("publish", func(ctx context.Context, f *fixture) error {
		user, err := cephtest.NewUser(ctx, f.Ceph, "client.mirror", auth.Caps{"mon": "allow r fsname=myfs"})
		cluster, readErr := f.Reader().Read(ctx, ns)
		own := token(cluster.Identity.FSID, peerB.MonHost)
		own.Key = user.Key
		return errors.Join(err, readErr, f.Client.Create(ctx, secretOf("fs-peer-token-myfs", own)))
	})
	former := acts{publish, childtest.Create(secretOf("b", peerB)), daemonRuns()}
	for _, change := range []ceph.Change{
		mgr.EnableModule(fs.MirrorModule), mgr.EnableModule(fs.ScheduleModule), mirror.Enable(), mirror.AddPeer(peerB), mirror.AddPeer(peerC),
		mirror.AddDirectory("/a"), mirror.AddDirectory("/b"), fs.Schedule{FS: "myfs", Path: "/a", Interval: "1h"}.Add(),
		fs.Schedule{FS: "myfs", Path: "/a", Interval: "1w"}.Add(), fs.Retention{"d": 30}.Add("myfs", "/a"),
	} {
		former = append(former, byHand(change))
	}

	unchanged := mirrorHas("user=false peers=[backup@b backup@c] keys=2 dirs=[/a /b] schedules=[/a:1h:30d /a:1w:30d]")
	playOn(t, version,
		childtest.Create(cephFS),
		together(former...),
		unchanged,

		childtest.Edit(cephFS, mirrors("/a", "1h", "24h", "b")),
		mirroringIs(child.ReasonConflict, "spec.mirroring.snapshotRetention", "30d"),
		unchanged,
		sent("fs snapshot mirror peer", 2),
		statusHas(`{"path":"/b","peer"`),

		childtest.Edit(cephFS, unmirror),
		mirroringIs(ReasonManualPeers, "spec.mirroring.enabled", "backup@c"),
		mirrorHas("peers=[backup@c] keys=1 dirs=[/b] schedules=[/a:1w:30d]"),
	)
}

// Ceph never accepted the spelling "h 24" from Rook, so that retention was never in force. Applying it now would prune
// existing snapshots.
func TestMirroringLeavesRooksRetentionUnapplied(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "h 24", "b"))
	play(t,
		childtest.Create(secretOf("b", token("b", reachableMon(t)))),
		childtest.Create(cephFS),
		daemonRuns(),
		childtest.Expect(cephFS, "SettingsIgnored", "NoEffect", "snapshotRetention[0].duration"),
		ready(cephFS),
		mirrorHas("peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:]"),

		childtest.Edit(cephFS, mirrors("/a", "1h", "24h", "b")),
		mirrorHas("schedules=[/a:1h:24h]"),
	)
}

// Rook accepts all of these edits, so none is refused, and none changes what Ceph has. The key is the expected warning;
// duplicate entries get none.
func TestMirroringInputWithoutEffect(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "24h", "b"))
	list := acts{
		childtest.Create(secretOf("b", token("b", reachableMon(t)))),
		childtest.Create(cephFS),
		daemonRuns(),
	}
	for warning, edit := range map[string]func(*mirrorSpec){
		`snapshotRetention[0].duration: "24h4x"`: func(m *mirrorSpec) { m.SnapshotRetention[0].Duration = "24h4x" },
		`snapshotRetention[0].duration: "0h"`:    func(m *mirrorSpec) { m.SnapshotRetention[0].Duration = "0h" },
		"snapshotRetention[0].path":              func(m *mirrorSpec) { m.SnapshotRetention[0].Path = "/b" },
		"": func(m *mirrorSpec) {
			m.Peers.SecretNames, m.SnapshotSchedules = []string{"b", "b"}, append(m.SnapshotSchedules, m.SnapshotSchedules[0])
		},
	} {
		list = append(list,
			childtest.Edit(cephFS, func(f *filesystem) { mirrors("/a", "1h", "24h", "b")(f); edit(f.Spec.Mirroring) }),
			statusLacks(kit.ReasonInvalidSpec),
			mirrorHas("peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:24h]"),
		)
		if warning != "" {
			list = append(list, childtest.Expect(cephFS, "SettingsIgnored", "NoEffect", warning))
		}
	}
	play(t, list...)
}

// Each edit is refused with the message in its key. The refusal reveals no token, and leaves the working mirroring alone.
func TestMirroringBadInput(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "24h", "b"))
	peerSecret := secretOf("b", token("b", reachableMon(t)))
	list := acts{
		childtest.Create(peerSecret),
		childtest.Create(secretOf("malformed", token("", ""))),
		childtest.Create(cephFS),
		daemonRuns(),
	}
	peers := func(names ...string) func(*mirrorSpec) { return func(m *mirrorSpec) { m.Peers.SecretNames = names } }
	for message, edit := range map[string]func(*mirrorSpec){
		"not a CephFS bootstrap token":    peers("malformed"),
		"secretNames[0]: is not the name": peers(string(peerSecret.Data["token"])),
		"directories[0]":                  func(m *mirrorSpec) { m.Directories[0] = "a" },
		"directories[1]":                  func(m *mirrorSpec) { m.Directories = []string{"/a", "/"} },
		"snapshotSchedules[0].interval":   func(m *mirrorSpec) { m.SnapshotSchedules[0].Interval = "1h30m" },
		"snapshotSchedules[0].startTime":  func(m *mirrorSpec) { m.SnapshotSchedules[0].StartTime = "noon" },
		"a token of this cluster":         peers("fs-peer-token-myfs"),
	} {
		list = append(list,
			childtest.Edit(cephFS, func(f *filesystem) { mirrors("/a", "1h", "24h", "b")(f); edit(f.Spec.Mirroring) }),
			mirroringIs(kit.ReasonInvalidSpec, "spec.mirroring.", message),
			refused(cephFS, message),
			statusLacks(peerKey),
			statusLacks(string(peerSecret.Data["token"][:12])),
			mirrorHas("peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:24h]"),
		)
	}
	play(t, append(list,
		childtest.Edit(cephFS, mirrors("/a", "1h", "24h", "none")),
		mirroringIs(child.ReasonNotFound, "secretNames[0]: Secret none does not exist"),
		mirrorHas("peers=[backup@b]"),
	)...)
}

// An unreachable peer is not added. One that Ceph has blocks the deletion until it leaves the spec, and is then removed
// without being contacted.
func TestMirroringUnreachablePeer(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "24h", "b"))
	peer := token("b", unreachableMon())
	withCrashes(t,
		childtest.Create(secretOf("b", peer)),
		childtest.Create(cephFS),
		ready(cephFS),
		mirroringIs(ReasonPeerUnreachable, "secretNames[0]"),
		mirrorHas("peers=[] keys=0 dirs=[/a]"),

		setup(byHand(mirror.AddPeer(peer))),
		childtest.Delete(cephFS),
		deletionBlocked(cephFS, "mirroring peer backup@b"),

		childtest.Edit(cephFS, mirrors("/a", "1h", "24h")),
		childtest.Gone(cephFS),
		sent("fs snapshot mirror peer_remove", 0),
		mirrorHas("user=false peers=[] keys=0"),
		childtest.Gone(tokenSecret(cephFS)),
	)
}

// The last copied snapshot is of 04:00, and the newest of 06:00. The state of a directory is unknown until a daemon runs.
func TestMirroringLag(t *testing.T) {
	progress := func(state string) kittest.Act {
		return putObject(fs.ProgressObject("myfs-metadata"), `{"uuid-b":{"/a":{"state":"`+state+`","last_synced_snap":{"name":"scheduled-2026-12-25-04_00_00_UTC"}}}}`)
	}
	play(t,
		childtest.Create(secretOf("b", token("b", reachableMon(t)))),
		childtest.Create(myfs(mirrors("/a", "1h", "24h", "b"))),
		answer("fs snap-schedule status", `[{"fs":"myfs","path":"/a","schedule":"1h","retention":{"h":24},"start":"2026-12-25T00:00:00","last":"2026-12-25T06:00:00","active":true}]`),
		progress("syncing"),
		statusHas(`"state":"unknown"`),
		statusHas(`"lagSeconds":7200`),

		daemonRuns(),
		statusHas(`"state":"syncing"`),
		statusLacks("other"),

		progress("failed"),
		mirroringIs(ReasonSyncFailed, "/a"),
	)
}

// The oldest CephFilesystemMirror adopts Rook's daemon. A second one is refused until the first is deleted.
func TestMirrorDaemon(t *testing.T) {
	first, second := &cephv1.CephFilesystemMirror{ObjectMeta: named("first")}, &cephv1.CephFilesystemMirror{ObjectMeta: named("second")}
	former := childtest.FormerDeployment(mirrorApp, "fs-mirror", map[string]string{"app": mirrorApp, "ceph_daemon_id": "fs-mirror", "team": "storage"})
	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return childtest.New(t, DefineMirrorDaemon).RunDeployments().World }, Settle: settle,
		Acts: acts{
			childtest.Create(former),
			byHand(auth.Create("client.fs-mirror", mirrorUser(mirrorID).Caps, "")),
			childtest.Create(first),
			ready(first),
			childtest.Runs(mirrorApp, "former"),
			childtest.Steady(),

			childtest.Create(second),
			childtest.Expect(second, "Ready", child.ReasonConflict, "first"),

			childtest.Delete(second),
			childtest.Runs(mirrorApp, "former"),

			childtest.Edit(first, func(m *cephv1.CephFilesystemMirror) { m.Spec.PriorityClassName = "high" }),
			ready(first),
			childtest.Runs(mirrorApp, "high", "cephfs-mirror", "mirror-progress"),

			childtest.Create(second),
			childtest.Delete(first),
			childtest.Gone(first),
			ready(second),

			childtest.Delete(second),
			childtest.Gone(second),
			childtest.Gone(former),
			childtest.Gone(&corev1.Secret{ObjectMeta: named(mirrorApp + "-keyring")}),
			sent("auth rm", 2),
		},
	})
}

// Snapshot schedules and retention are refused before Ceph 18.2.5, including while an older mgr still runs.
func TestMirroringNeedsTodaysScheduleUnits(t *testing.T) {
	var cluster access.Cluster
	cluster.Pods.CephVersion = "18.2.4-0"
	if p := new(mirroring).Plan(myfs(mirrors("/a", "1h", "6M", "b")), cluster, mirrorState{}); p.Wait == nil || p.Wait.Reason != kit.ReasonCephTooOld {
		t.Errorf("with schedules: got %s, want the reason %s", p, kit.ReasonCephTooOld)
	}

	plain := myfs(mirrors("/a", "1h", "6M", "b"))
	plain.Spec.Mirroring.SnapshotSchedules = nil
	plain.Spec.Mirroring.SnapshotRetention = nil
	if p := new(mirroring).Plan(plain, cluster, mirrorState{}); p.Wait.Reason == kit.ReasonCephTooOld {
		t.Errorf("without schedules: got %s, want the version to be accepted", p)
	}

	cluster.Pods.CephVersion = "20.2.4-0"
	cluster.Object = &cephv1.CephCluster{}
	cluster.Object.Status.CephStatus = &cephv1.CephStatus{Versions: &cephv1.CephDaemonsVersions{Mgr: map[string]int{"ceph version 18.2.4": 1}}}
	if p := new(mirroring).Plan(myfs(mirrors("/a", "1h", "6M", "b")), cluster, mirrorState{}); p.Wait.Reason != kit.ReasonCephTooOld {
		t.Errorf("before the mgrs are upgraded: got %s, want the reason %s", p, kit.ReasonCephTooOld)
	}
}
