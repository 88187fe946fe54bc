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

// listen returns the address of a stand-in for a peer's mon.
func listen(t *testing.T, open bool) string {
	server := httptest.NewServer(nil)
	if t.Cleanup(server.Close); !open {
		server.Close()
	}
	return server.Listener.Addr().String()
}

func token(site, monHost string) fs.Token {
	return fs.Token{FSID: site, Site: site, Filesystem: "backup", User: "client.mirror", Key: ceph.NewSecret(peerKey), MonHost: monHost}
}

func secretOf(name string, t fs.Token) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: named(name), Data: map[string][]byte{"token": []byte(t.Encode().Reveal())}}
}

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
			current.Mirror != nil, err == nil, peerNames(&current), len(connections), dirs, schedules, connections)
	}, words...)
}

func mirroringIs(reason string, words ...string) kittest.Act {
	return childtest.Expect(myfs(), names.ConditionMirroringReady, reason, words...)
}

func answer(prefix, reply string) kittest.Act {
	return inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: prefix, Answer: []byte(reply)}) })
}

func daemonRuns() kittest.Act {
	return answer(fs.MirrorDaemons().Prefix, `[{"daemon_id":4184,"filesystems":[{"filesystem_id":1,"name":"myfs","peers":[]},{"name":"other"}]}]`)
}

func statusHas(text string, want bool) kittest.Act {
	return childtest.Verify(myfs(), func(f *filesystem) error {
		if raw, _ := json.Marshal(f.Status); strings.Contains(string(raw), text) != want {
			return fmt.Errorf("want %q (%v) in %s", text, want, raw)
		}
		return nil
	})
}

func TestMirroringLifecycle(t *testing.T) {
	f, first, moved := myfs(servers(1, 0, false)), listen(t, true), listen(t, true)
	b := secretOf("b", token("b", first))
	withCrashes(t, setup(together(childtest.Create(f), childtest.Create(b), childtest.Create(secretOf("c", token("c", first))))), statusHas("Mirror", false),
		childtest.Edit(f, mirrors("/a", "5m", "24h", "b")), mirrorHas("enabled=true user=true peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:5m:24h]"),
		ready(f), mirroringIs(ReasonNoMirrorDaemon), daemonRuns(), mirroringIs(kit.ReasonSucceeded), statusHas("fs-peer-token-myfs", true), childtest.Steady(),
		childtest.Edit(b, func(s *corev1.Secret) { s.Data = secretOf("b", token("b", moved)).Data }), mirrorHas(moved),
		childtest.Edit(f, mirrors("/a", "1h", "12h4w", "b")), mirrorHas("schedules=[/a:1h:12h4w]"),
		childtest.Edit(f, mirrors("/b", "1d", "7d", "c")), mirrorHas("peers=[backup@c] keys=1 dirs=[/b] schedules=[/b:1d:7d]"),
		childtest.Edit(f, unmirror), mirrorHas("enabled=false user=false peers=[] keys=0 dirs=[] schedules=[]"), statusHas("irror", false), childtest.Gone(tokenSecret(f)),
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
	f := myfs(mirrors("/a", "1h", "24h", "b"))
	unreadable := inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: "rados omap", Errno: syscall.EIO}) })
	enable := acts{
		childtest.Create(secretOf("b", token("b", listen(t, true)))), childtest.Create(f), daemonRuns(), mirroringIs(kit.ReasonSucceeded),
		mirrorHas("enabled=true user=true peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:24h]"),
	}
	playOn(t, "19.2.3", slices.Concat(enable, acts{
		statusHas(`"directories":[{"path":"/a"`, true), childtest.Steady(),
		childtest.Edit(f, mirrors("/b", "1d", "7d", "b")), mirrorHas("dirs=[/b] schedules=[/b:1d:7d]"),
		childtest.Edit(f, unmirror), mirrorHas("enabled=false user=false peers=[] keys=0 dirs=[] schedules=[]"), statusHas("irror", false),
		sent("fs snapshot mirror ls", 0),
	})...)
	// A list that cannot be read is not an empty one.
	playOn(t, "19.2.3", slices.Concat(enable, acts{unreadable, childtest.Edit(f, unmirror), mirrorHas("enabled=true user=true peers=[backup@b]")})...)
}

func TestMirroringAdoption(t *testing.T) {
	for _, version := range []string{"19.2.3", "20.2.4"} {
		t.Run(version, func(t *testing.T) { adoptMirror(t, version) })
	}
}

func adoptMirror(t *testing.T, version string) {
	f, b := myfs(), token("b", listen(t, true))
	c := token("c", b.MonHost)
	publish := step("publish", func(ctx context.Context, f *fixture) error {
		user, err := cephtest.NewUser(ctx, f.Ceph, "client.mirror", auth.Caps{"mon": "allow r fsname=myfs"})
		cluster, readErr := f.Reader().Read(ctx, ns)
		own := token(cluster.Identity.FSID, b.MonHost)
		own.Key = user.Key
		return errors.Join(err, readErr, f.Client.Create(ctx, secretOf("fs-peer-token-myfs", own)))
	})
	former := acts{publish, childtest.Create(secretOf("b", b)), daemonRuns()}
	for _, change := range []ceph.Change{
		mgr.EnableModule(fs.MirrorModule, false), mgr.EnableModule(fs.ScheduleModule, false), mirror.Enable(), mirror.AddPeer(b), mirror.AddPeer(c),
		mirror.AddDirectory("/a"), mirror.AddDirectory("/b"), fs.Schedule{FS: "myfs", Path: "/a", Interval: "1h"}.Add(),
		fs.Schedule{FS: "myfs", Path: "/a", Interval: "1w"}.Add(), fs.Retention{"d": 30}.Add("myfs", "/a"),
	} {
		former = append(former, byHand(change))
	}
	unchanged := mirrorHas("user=false peers=[backup@b backup@c] keys=2 dirs=[/a /b] schedules=[/a:1h:30d /a:1w:30d]")
	playOn(t, version, childtest.Create(f), together(former...), unchanged,
		childtest.Edit(f, mirrors("/a", "1h", "24h", "b")), mirroringIs(child.ReasonConflict, "spec.mirroring.snapshotRetention", "30d"),
		unchanged, sent("fs snapshot mirror peer", 2), statusHas(`{"path":"/b","peer"`, true),
		childtest.Edit(f, unmirror), mirroringIs(ReasonManualPeers, "spec.mirroring.enabled", "backup@c"), mirrorHas("peers=[backup@c] keys=1 dirs=[/b] schedules=[/a:1w:30d]"),
	)
}

// Ceph never accepted this spelling from Rook, so applying it would prune existing snapshots.
func TestMirroringLeavesRooksRetentionUnapplied(t *testing.T) {
	f := myfs(mirrors("/a", "1h", "h 24", "b"))
	play(t, childtest.Create(secretOf("b", token("b", listen(t, true)))), childtest.Create(f), daemonRuns(),
		childtest.Expect(f, "SettingsIgnored", "NoEffect", "snapshotRetention[0].duration"), ready(f),
		mirrorHas("peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:]"),
		childtest.Edit(f, mirrors("/a", "1h", "24h", "b")), mirrorHas("schedules=[/a:1h:24h]"),
	)
}

// Rook accepts all of these. None changes what Ceph has.
func TestMirroringInputWithoutEffect(t *testing.T) {
	f := myfs(mirrors("/a", "1h", "24h", "b"))
	list := acts{childtest.Create(secretOf("b", token("b", listen(t, true)))), childtest.Create(f), daemonRuns()}
	for warning, edit := range map[string]func(*mirrorSpec){
		`snapshotRetention[0].duration: "24h4x"`: func(m *mirrorSpec) { m.SnapshotRetention[0].Duration = "24h4x" },
		`snapshotRetention[0].duration: "0h"`:    func(m *mirrorSpec) { m.SnapshotRetention[0].Duration = "0h" },
		"snapshotRetention[0].path":              func(m *mirrorSpec) { m.SnapshotRetention[0].Path = "/b" },
		"": func(m *mirrorSpec) {
			m.Peers.SecretNames, m.SnapshotSchedules = []string{"b", "b"}, append(m.SnapshotSchedules, m.SnapshotSchedules[0])
		},
	} {
		list = append(list, childtest.Edit(f, func(f *filesystem) { mirrors("/a", "1h", "24h", "b")(f); edit(f.Spec.Mirroring) }),
			statusHas(kit.ReasonInvalidSpec, false), mirrorHas("peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:24h]"))
		if warning != "" {
			list = append(list, childtest.Expect(f, "SettingsIgnored", "NoEffect", warning))
		}
	}
	play(t, list...)
}

func TestMirroringBadInput(t *testing.T) {
	f := myfs(mirrors("/a", "1h", "24h", "b"))
	b := secretOf("b", token("b", listen(t, true)))
	list := acts{childtest.Create(b), childtest.Create(secretOf("malformed", token("", ""))), childtest.Create(f), daemonRuns()}
	peers := func(names ...string) func(*mirrorSpec) { return func(m *mirrorSpec) { m.Peers.SecretNames = names } }
	for message, edit := range map[string]func(*mirrorSpec){
		"not a CephFS bootstrap token":    peers("malformed"),
		"secretNames[0]: is not the name": peers(string(b.Data["token"])),
		"directories[0]":                  func(m *mirrorSpec) { m.Directories[0] = "a" },
		"directories[1]":                  func(m *mirrorSpec) { m.Directories = []string{"/a", "/"} },
		"snapshotSchedules[0].interval":   func(m *mirrorSpec) { m.SnapshotSchedules[0].Interval = "1h30m" },
		"snapshotSchedules[0].startTime":  func(m *mirrorSpec) { m.SnapshotSchedules[0].StartTime = "noon" },
		"a token of this cluster":         peers("fs-peer-token-myfs"),
	} {
		list = append(list, childtest.Edit(f, func(f *filesystem) { mirrors("/a", "1h", "24h", "b")(f); edit(f.Spec.Mirroring) }),
			mirroringIs(kit.ReasonInvalidSpec, "spec.mirroring.", message), refused(f, message), statusHas(peerKey, false), statusHas(string(b.Data["token"][:12]), false),
			mirrorHas("peers=[backup@b] keys=1 dirs=[/a] schedules=[/a:1h:24h]"))
	}
	play(t, append(list, childtest.Edit(f, mirrors("/a", "1h", "24h", "none")), mirroringIs(child.ReasonNotFound, "secretNames[0]: Secret none does not exist"),
		mirrorHas("peers=[backup@b]"))...)
}

func TestMirroringUnreachablePeer(t *testing.T) {
	f, b := myfs(mirrors("/a", "1h", "24h", "b")), token("b", listen(t, false))
	withCrashes(t, childtest.Create(secretOf("b", b)), childtest.Create(f), ready(f),
		mirroringIs(ReasonPeerUnreachable, "secretNames[0]"), mirrorHas("peers=[] keys=0 dirs=[/a]"),
		setup(byHand(mirror.AddPeer(b))), childtest.Delete(f), held(f, "mirroring peer backup@b"),
		childtest.Edit(f, mirrors("/a", "1h", "24h")), childtest.Gone(f), sent("fs snapshot mirror peer_remove", 0),
		mirrorHas("user=false peers=[] keys=0"), childtest.Gone(tokenSecret(f)),
	)
}

func TestMirroringLag(t *testing.T) {
	progress := func(state string) kittest.Act {
		return putObject(fs.ProgressObject("myfs-metadata"), `{"uuid-b":{"/a":{"state":"`+state+`","last_synced_snap":{"name":"scheduled-2026-12-25-04_00_00_UTC"}}}}`)
	}
	play(t, childtest.Create(secretOf("b", token("b", listen(t, true)))), childtest.Create(myfs(mirrors("/a", "1h", "24h", "b"))),
		answer("fs snap-schedule status", `[{"fs":"myfs","path":"/a","schedule":"1h","retention":{"h":24},"start":"2026-12-25T00:00:00","last":"2026-12-25T06:00:00","active":true}]`),
		progress("syncing"), statusHas(`"state":"unknown"`, true), statusHas(`"lagSeconds":7200`, true),
		daemonRuns(), statusHas(`"state":"syncing"`, true), statusHas("other", false), progress("failed"), mirroringIs(ReasonSyncFailed, "/a"),
	)
}

func TestMirrorDaemon(t *testing.T) {
	first, second := &cephv1.CephFilesystemMirror{ObjectMeta: named("first")}, &cephv1.CephFilesystemMirror{ObjectMeta: named("second")}
	former := childtest.FormerDeployment(mirrorApp, "fs-mirror", map[string]string{"app": mirrorApp, "ceph_daemon_id": "fs-mirror", "team": "storage"})
	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return childtest.New(t, DefineMirrorDaemon).RunDeployments().World }, Settle: settle,
		Acts: acts{
			childtest.Create(former), byHand(auth.Create("client.fs-mirror", mirrorUser(mirrorID).Caps, "")),
			childtest.Create(first), ready(first), childtest.Runs(mirrorApp, "former"), childtest.Steady(),
			childtest.Create(second), childtest.Expect(second, "Ready", child.ReasonConflict, "first"), childtest.Delete(second), childtest.Runs(mirrorApp, "former"),
			childtest.Edit(first, func(m *cephv1.CephFilesystemMirror) { m.Spec.PriorityClassName = "high" }), ready(first), childtest.Runs(mirrorApp, "high", "cephfs-mirror", "mirror-progress"),
			childtest.Create(second), childtest.Delete(first), childtest.Gone(first), ready(second),
			childtest.Delete(second), childtest.Gone(second), childtest.Gone(former), childtest.Gone(&corev1.Secret{ObjectMeta: named(mirrorApp + "-keyring")}), sent("auth rm", 2),
		},
	})
}

func TestMirroringNeedsTodaysScheduleUnits(t *testing.T) {
	var cluster access.Cluster
	cluster.Pods.CephVersion = "18.2.4-0"
	if p := new(mirroring).Plan(myfs(mirrors("/a", "1h", "6M", "b")), cluster, mirrorState{}); p.Wait == nil || p.Wait.Reason != kit.ReasonCephTooOld {
		t.Errorf("got %s", p)
	}
	plain := myfs(mirrors("/a", "1h", "6M", "b"))
	plain.Spec.Mirroring.SnapshotSchedules, plain.Spec.Mirroring.SnapshotRetention = nil, nil
	if p := new(mirroring).Plan(plain, cluster, mirrorState{}); p.Wait.Reason == kit.ReasonCephTooOld {
		t.Errorf("without schedules: %s", p)
	}
	cluster.Object, cluster.Pods.CephVersion = &cephv1.CephCluster{}, "20.2.4-0"
	cluster.Object.Status.CephStatus = &cephv1.CephStatus{Versions: &cephv1.CephDaemonsVersions{Mgr: map[string]int{"ceph version 18.2.4": 1}}}
	if p := new(mirroring).Plan(myfs(mirrors("/a", "1h", "6M", "b")), cluster, mirrorState{}); p.Wait.Reason != kit.ReasonCephTooOld {
		t.Errorf("before the mgrs are upgraded: %s", p)
	}
}
