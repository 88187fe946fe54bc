package ceph_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/testing/replay"
)

// These tests decode replies that were captured from a real cluster, and check a few fields of each against the capture.

// replaying returns a Commander that answers the command prefix with the file in the testdata of a subpackage.
func replaying(t *testing.T, prefix, folder, file string) *replay.Commander {
	t.Helper()
	return replay.New(t, map[string]string{prefix: filepath.Join(folder, "testdata", file)})
}

func TestCrushReplies(t *testing.T) {
	crushMap, err := crush.Recent(t.Context(), ceph.Recently(replaying(t, "osd crush dump", "crush", "osd-crush-dump.json")))
	if err != nil || len(crushMap.Devices) != 3 || crushMap.Devices[0].Class != "ssd" || len(crushMap.Types) != 12 || len(crushMap.Buckets) != 8 || crushMap.Buckets[0].Weight != 1158 {
		t.Errorf("CRUSH map = %+v, %v, want 3 devices (the first an ssd), 12 types and 8 buckets (the first of weight 1158)", crushMap, err)
	}
	rules, err := crush.New(replaying(t, "osd crush rule dump", "crush", "osd-crush-rule-dump.json")).Rules(t.Context())
	want := []crush.Rule{{Name: "replicated_rule", Type: 1, Steps: []crush.Step{{Op: "take", Item: -1, ItemName: "default"}, {Op: "chooseleaf_firstn", Type: "host"}, {Op: "emit"}}}}
	if d := cmp.Diff(want, rules); d != "" || err != nil {
		t.Error(err, d)
	}
}

func TestPGReplies(t *testing.T) {
	stat, err := pg.New(replaying(t, "pg stat", "pg", "pg-stat.json")).Stat(t.Context())
	if err != nil || stat.NumPGs != 201 || !stat.AllClean() {
		t.Errorf("Stat = %+v, %v, want 201 clean PGs", stat, err)
	}
	pgs, err := pg.New(replaying(t, "pg dump", "pg", "pg-dump-pgs_brief.json")).Dump(t.Context())
	if err != nil || len(pgs) != 201 || pgs[0].ID != "8.15" || !pgs[0].Has("clean") || pgs[0].Has("lean") || pgs[0].ActingPrimary != 2 {
		t.Errorf("Dump starts with %+v, %v, want 201 PGs, starting with the clean 8.15 on primary 2", pgs[:1], err)
	}
	for state, clean := range map[string]bool{
		"active+clean": true, "active+clean+remapped": true, "active+clean+scrubbing+deep": true, "stale+active+clean": false,
		"active+undersized+degraded": false, "unknown": false, "peering": false, "": false,
	} {
		if pg.Clean(state) != clean {
			t.Errorf("Clean(%q) = %t, want %t", state, !clean, clean)
		}
	}
}

func TestPoolReplies(t *testing.T) {
	pools, err := pool.New(replaying(t, "osd pool ls", "pool", "osd-pool-ls-detail.json")).List(t.Context())
	if err != nil || len(pools) != 8 || pools[1].Name != "rbdpool" || pools[1].ID != 2 || pools[1].Size != 3 || pools[1].AutoscaleMode != "on" {
		t.Fatalf("List = %+v, %v, want 8 pools, the second being rbdpool with ID 2, size 3 and autoscaling", pools, err)
	}
	if d := cmp.Diff(map[string]map[string]string{"rbd": {}}, pools[1].Applications); d != "" {
		t.Error(d)
	}
}

func TestMgrReplies(t *testing.T) {
	stat, err := mgr.New(replaying(t, "mgr stat", "mgr", "mgr-stat.json")).Stat(t.Context())
	if d := cmp.Diff(mgr.Stat{Epoch: 4, Available: true, Active: "x"}, stat); d != "" || err != nil {
		t.Error(err, d)
	}
	mgrMap, err := mgr.New(replaying(t, "mgr dump", "mgr", "mgr-dump.json")).Dump(t.Context())
	if err != nil || mgrMap.Active != "x" || mgrMap.ActiveGID != 4102 || !mgrMap.Available || mgrMap.ActiveAddrs.Of("v2") != "127.0.0.1:6800" {
		t.Errorf("Dump = %+v, %v, want mgr x available with GID 4102 at 127.0.0.1:6800", mgrMap, err)
	}
	modules, err := mgr.New(replaying(t, "mgr module ls", "mgr", "mgr-module-ls.json")).Modules(t.Context())
	if err != nil || !modules.On("balancer") || !modules.On("nfs") || modules.On("dashboard") || len(modules.Disabled) != 16 {
		t.Errorf("Modules = %+v, %v, want balancer and nfs on, and 16 modules off, including dashboard", modules, err)
	}
}

func TestStatusReplies(t *testing.T) {
	read := func(file string) status.Status {
		t.Helper()
		got, err := status.New(replaying(t, "status", "status", file)).Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	got := read("status.json")
	if got.Health.Status != status.HealthOK || !got.PGMap.AllClean() || got.OSDMap.NumUp != 3 || got.Monmap.NumMons != 3 || got.FSMap.Standby != 1 {
		t.Errorf("healthy cluster = %+v, want HEALTH_OK, clean PGs, 3 OSDs up, 3 mons and a standby MDS", got)
	}
	if got = read("repl-1-out-draining-status.json"); got.PGMap.AllClean() || got.PGMap.DegradedObjects != 330 || got.Health.Checks["PG_DEGRADED"].Summary.Count != 27 {
		t.Errorf("while an OSD drains = %+v, want 330 degraded objects in 27 PGs", got)
	}
	if got = read("repl-3osd-status-after-out.json"); !got.PGMap.AllClean() || got.PGMap.MisplacedObjects != 1100 || got.OSDMap.NumRemapped != 201 {
		t.Errorf("with one of 3 OSDs out = %+v, want 201 clean but remapped PGs and 1100 misplaced objects", got)
	}
	if got = read("fail-osd-down-status.json"); got.PGMap.AllClean() || got.OSDMap.NumUp != 3 || got.MgrMap.Services["prometheus"] == "" {
		t.Errorf("with an OSD down = %+v, want unclean PGs, 3 OSDs up and the URL of prometheus", got)
	}
	health, err := status.New(replaying(t, "health", "status", "fail-osd-down-health-detail.json")).HealthDetail(t.Context())
	if err != nil || health.Checks["OSD_DOWN"].Detail[0].Message != "osd.3 (root=default,host=node4) is down" {
		t.Errorf("HealthDetail = %+v, %v, want OSD_DOWN to name osd.3", health, err)
	}
	versions, err := status.New(replaying(t, "versions", "status", "versions.json")).Versions(t.Context())
	if err != nil || len(versions["mon"]) != 1 {
		t.Errorf("Versions = %v, %v, want one version of mons", versions, err)
	}
	for line, n := range versions["overall"] {
		if !strings.HasPrefix(line, "ceph version 20.2.4 ") || n != 10 {
			t.Errorf("%d daemons run %s, want 10 with 20.2.4", n, line)
		}
	}
	df, err := status.New(replaying(t, "df", "status", "df-detail.json")).DF(t.Context())
	if err != nil || df.Stats.Total != 19327352832 || df.ByClass["ssd"].Total != df.Stats.Total || df.Pools[0].Name != ".mgr" || df.Pools[0].Stats.MaxAvail != 6072519168 {
		t.Errorf("DF = %+v, %v, want 18 GiB, all ssd, and 6072519168 bytes available to the first pool, .mgr", df, err)
	}
}

func TestFSReplies(t *testing.T) {
	list, err := fs.New(replaying(t, "fs ls", "fs", "fs-ls.json")).List(t.Context())
	want := []fs.FS{{Name: "myfs", MetadataPool: "myfs-metadata", MetadataPoolID: 3, DataPools: []string{"myfs-data0"}, DataPoolIDs: []int{4}}}
	if d := cmp.Diff(want, list); d != "" || err != nil {
		t.Error(err, d)
	}
	myfs, err := fs.New(replaying(t, "fs get", "fs", "fs-get-myfs.json")).Get(t.Context(), "myfs")
	if m, ok := myfs.MDSMap.Rank(0); err != nil || !ok || m.Name != "fsa" || m.State != "up:active" || m.JoinFSCID != 1 || myfs.MDSMap.MaxMDS != 1 {
		t.Errorf("Get = %+v, %v, want one rank, held by the active fsa, which prefers filesystem 1", myfs, err)
	}
	if _, ok := myfs.MDSMap.Rank(1); ok {
		t.Error("rank 1 has a daemon")
	}
	m, err := fs.New(replaying(t, "fs dump", "fs", "fs-dump.json")).Dump(t.Context())
	if err != nil || len(m.Standbys) != 1 || m.Standbys[0].Name != "fsb" || m.Standbys[0].Rank != -1 || len(m.Filesystems) != 1 {
		t.Errorf("Dump = %+v, %v, want one filesystem and the standby fsb without a rank", m, err)
	}
}
