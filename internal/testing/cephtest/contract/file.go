package contract

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// prints returns a function that checks the printed result of a query.
func prints(t *testing.T, want string) func(any, error) {
	return func(got any, err error) {
		t.Helper()
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("got %v, %v, want %s", got, err, want)
		}
	}
}

// useModule enables a mgr module and waits until it answers query.
func (s *suite) useModule(t *testing.T, name string, query ceph.Command) {
	s.apply(t, 0, mgr.EnableModule(name))
	s.eventually(t, name+" answers", func() bool { return ceph.Discard(s.c.Mgr(t.Context(), query)) == nil })
}

func (s *suite) usePools(t *testing.T, names ...string) {
	for _, name := range names {
		s.monOK(t, ceph.Cmd("osd pool create", "pool", name, "pg_num", 1, "pg_num_min", 1, "yes_i_really_mean_it", true))
		t.Cleanup(func() {
			s.apply(t, 0, pool.Delete(name))
		})
	}
}

func (s *suite) nfs(t *testing.T) {
	ctx, objects, g := t.Context(), ceph.ObjectsOf(s.c), ganesha.Cluster("contract")
	s.usePools(t, ganesha.Pool)
	for _, change := range []ganesha.Change{g.Write(g.Index(), nil), g.CreateGrace(), g.Remove("none")} {
		succeeds(t, change.Do(ctx, s.c))
	}
	index, err := g.Read(ctx, objects, g.Index())
	prints(t, "true")(index != nil, err)
	members, err := g.Members(ctx, objects)
	prints(t, "true")(members != nil, err)
	for _, change := range []ganesha.Change{g.AddMember("n.a"), g.AddMember("n.b"), g.RemoveMember("n.b"), g.RemoveMember("n.b")} {
		succeeds(t, change.Do(ctx, s.c))
	}
	// Two servers stop, which starts a grace period. It ends when both are removed.
	succeeds(t, g.Write("grace", []byte{0: 3, 8: 2, 15: 0}).Do(ctx, s.c))
	succeeds(t, objects.SetOmap(ctx, g.Object("grace"), map[string][]byte{"n.0": {3}, "n.1": {3}}))
	for i, recoveryEpoch := range []byte{2, 0} {
		succeeds(t, g.RemoveMember(fmt.Sprint("n.", i)).Do(ctx, s.c))
		prints(t, fmt.Sprint([]int{0: 3, 8: int(recoveryEpoch), 15: 0}))(g.Read(ctx, objects, "grace"))
	}
	if s.o.Real {
		prints(t, syscall.ERANGE.Error())(ceph.Errno(objects.RemoveOmapKey(ctx, g.Object("grace"), "n.a", func(data []byte, _ map[string][]byte) []byte {
			_ = g.AddMember("n.a").Do(ctx, s.c) // a failure shows as a missing conflict
			return data
		})), nil)
	}
	prints(t, "map[n.a:[2]]")(g.Members(ctx, objects))

	s.useModule(t, ganesha.Module, ceph.Query("nfs export ls", "cluster_id", "contract", "detailed", true))
	e := ganesha.Export{
		ID: 50000, Cluster: g, Pseudo: "/p", Path: "/", Access: "none", Squash: "root", Protocols: []int{4}, SecType: []string{"sys"},
		FSAL: ganesha.FSAL{Name: "CEPH", Filesystem: mdsFS}, Clients: []ganesha.Clients{{Addresses: []string{"127.0.0.0/8"}, Access: "RO", Squash: "all"}},
	}
	rival, missing := e, e
	rival.ID, missing.Path = 1, "/none"
	s.apply(t, 0, e.Apply())
	s.apply(t, syscall.EINVAL, rival.Apply())
	s.apply(t, s.pick(syscall.EAGAIN, syscall.ENOENT), missing.Apply()) // Ceph 18 stores it, and then fails to restart the servers
	s.apply(t, s.pick(syscall.EAGAIN, 0), e.Apply())
	listed, err := g.Exports(ctx, s.c)
	if err != nil || len(listed) != 1 || listed[0].HasOwnUser() != s.reef {
		t.Fatalf("exports: %v, %v", listed, err)
	}
	listed[0].FSAL.User = ""
	prints(t, fmt.Sprint(e))(listed[0], nil)
	prints(t, fmt.Sprint([]ganesha.Export{
		{ID: e.ID, Cluster: g, Pseudo: "/p", Path: "/", FSAL: ganesha.FSAL{Filesystem: mdsFS}},
	}))(ganesha.StoredExports(ctx, objects))
	prints(t, "[/p]")(g.PseudoPaths(ctx, s.c))
	s.apply(t, 0, e.Remove(), e.Remove())
	prints(t, "[]")(ganesha.StoredExports(ctx, objects))
}

func (s *suite) fsMirror(t *testing.T) {
	ctx, m := t.Context(), fs.Mirror(mdsFS)
	s.useModule(t, fs.MirrorModule, fs.MirrorDaemons())
	s.apply(t, syscall.EINVAL, m.AddDirectory("/a"))
	s.apply(t, 0, m.Enable(), m.Enable())
	lists := func(want string) {
		s.eventually(t, "the directories are "+want, func() bool {
			dirs, err := m.Directories(ctx, s.c)
			return s.squid && ceph.Errno(err) == syscall.EINVAL || err == nil && fmt.Sprint(dirs) == want
		})
		s.eventually(t, "the stored directories are "+want, func() bool {
			dirs, err := fs.StoredDirectories(ctx, ceph.ObjectsOf(s.c), mdsFS+"-meta")
			return err == nil && fmt.Sprint(dirs) == want
		})
	}
	lists("[]")
	s.apply(t, 0, m.AddDirectory("/a"))
	s.apply(t, syscall.EEXIST, m.AddDirectory("/a"))
	s.apply(t, syscall.EINVAL, m.AddDirectory("/a/b"))
	s.apply(t, syscall.ENOENT, m.RemoveDirectory("/b"))
	lists("[/a]")
	s.apply(t, 0, m.RemoveDirectory("/a"))
	lists("[]")
	t.Run("peers", s.fsPeers)
	s.apply(t, 0, m.Disable(), m.Disable())
	f, err := fs.New(s.c).Get(ctx, mdsFS)
	prints(t, "<nil>")(f.Mirror, err)
}

// fsPeers uses another filesystem of the same cluster as the peer.
func (s *suite) fsPeers(t *testing.T) {
	const target = "contractpeer"
	ctx, m := t.Context(), fs.Mirror(mdsFS)
	s.usePools(t, target+"-meta", target+"-data")
	s.apply(t, 0, fs.Create(target, target+"-meta", target+"-data"))
	defer s.apply(t, 0, fs.Fail(target), fs.Remove(target), auth.Remove("client."+target))
	s.o.StartMDS(t, target+"-a", target)
	s.eventually(t, "the peer serves", func() bool {
		f, err := fs.New(s.c).Get(ctx, target)
		return err == nil && f.MDSMap.Serving()
	})
	user, err := cephtest.NewUser(ctx, s.c, "client."+target, auth.Caps{"mon": "allow r", "mds": "allow rwps", "osd": "allow rw"})
	succeeds(t, err)
	fsid := fmt.Sprint(s.read(t, ceph.ToMon, ceph.Query("fsid")).at("fsid"))
	token := fs.Token{FSID: fsid, Filesystem: target, User: user.Name, Key: user.Key, MonHost: cmp.Or(s.o.MonHost, "127.0.0.1")}
	state := func() (uuid, text string) {
		f, err := fs.New(s.c).Get(ctx, mdsFS)
		stored, storedErr := m.Connections(ctx, s.c)
		succeeds(t, errors.Join(err, storedErr))
		for id, p := range f.Mirror.Peers {
			uuid, text = id, text+fmt.Sprintln(p.Remote == token.Peer(), stored[id].Key.Equal(user.Key), stored[id].MonHost == token.MonHost)
		}
		return uuid, text + fmt.Sprint(len(stored))
	}
	for _, token.Site = range []string{"removed", "forgotten"} {
		s.apply(t, 0, m.AddPeer(token))
		uuid, text := state()
		prints(t, "true true true\n1")(text, nil)
		if s.apply(t, 0, m.SetConnection(uuid, token)); token.Site == "removed" {
			s.apply(t, 0, m.RemovePeer(uuid))
		} else {
			s.apply(t, 0, m.ForgetPeer(uuid), m.ForgetPeer(uuid), m.RemoveConnection(uuid))
		}
		_, text = state()
		prints(t, "0")(text, nil)
	}
}

func (s *suite) fsSchedules(t *testing.T) {
	s.useModule(t, fs.ScheduleModule, ceph.Query("fs snap-schedule status", "fs", mdsFS, "path", "/a"))
	want, r := fs.Schedule{FS: mdsFS, Path: "/a", Interval: "1w"}, fs.Retention{"h": 24, "w": 4}
	s.apply(t, syscall.ENOENT, r.Add(mdsFS, "/a"), fs.Schedule{FS: mdsFS, Path: "/a", Interval: "5m"}.Add())
	s.apply(t, 0, want.Add(), r.Add(mdsFS, "/a"))
	s.apply(t, syscall.EEXIST, want.Add())
	s.apply(t, s.pick(syscall.ENOENT, syscall.EIO), r.Add(mdsFS, "/a"))
	s.apply(t, syscall.ENOENT, fs.Retention{"h": 1}.Remove(mdsFS, "/a"))
	have, err := fs.Schedules(t.Context(), s.c, mdsFS, "/a")
	if err != nil || len(have) != 1 || !want.Matches(have[0].Schedule) || !have[0].Active || !maps.Equal(have[0].Retention, r) {
		t.Fatalf("got %+v, %v", have, err)
	}
	s.send(t, ceph.ToMgr, 0, ceph.Cmd("fs snap-schedule activate", "fs", mdsFS, "path", "/a"))
	s.apply(t, 0, r.Remove(mdsFS, "/a"), have[0].Remove())
	s.apply(t, syscall.ENOENT, have[0].Remove())
	prints(t, "[]")(fs.Schedules(t.Context(), s.c, mdsFS, "/a"))
}
