package rbdmirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// captured decodes a JSON file of testdata.
func captured[T any](t *testing.T, name string) (v T) {
	t.Helper()
	raw, err := os.ReadFile("testdata/" + name + ".json")
	if err = errors.Join(err, json.Unmarshal(raw, &v)); err != nil {
		t.Fatal(err)
	}
	return v
}

// The status that is computed from RADOS objects must agree with what rbd printed for them, and the metrics with that status.
// The testdata comes from Ceph 20.2.4, with images i (snapshots), jour (journal) and split (split-brain).
func TestCapturedStatus(t *testing.T) {
	f, ctx, p := newFixture(t), t.Context(), pool(paired)
	for name, kv := range captured[map[string]map[string][]byte](t, "omaps") {
		if err := f.Ceph.SetOmap(ctx, ceph.Object{Pool: "p", Name: name}, kv); err != nil {
			t.Fatal(err)
		}
	}
	f.Ceph.Inject(cephtest.Fault{Prefix: "service status", Answer: captured[json.RawMessage](t, "service-status")})

	capturedAt := time.Unix(1798172194, 0)
	s := state{At: poolP, Pool: p, Now: capturedAt}
	err := f.Client.Create(ctx, p)
	local, readErr := readSide(ctx, f.Ceph, rbd.Site{Pools: map[string]int{"p": 2}}, poolP, rbd.Level{})
	s.Local = local
	cluster := access.Cluster{Ceph: f.Ceph, Objects: f.Ceph}
	if err = errors.Join(err, readErr, observer{cluster: cluster}.observeLocal(ctx, &s)); err != nil {
		t.Fatal(err)
	}

	want := captured[cephv1.MirroringStatusSpec](t, "pool-status") // the summary that rbd printed
	want.LastSyncedSnapshot = "2026-12-25T04:16:00Z"
	want.OldestImage = "i"
	want.UnsyncedImages = 1
	want.SplitBrain = []string{"split"}
	if got, c := s.health(cephv1.MirroringStatusSpec{}); !cmp.Equal(want, got) || c.Reason != ReasonSplitBrain {
		t.Errorf("the condition is %+v, want the reason %s; status (-want +got):\n%s", c, ReasonSplitBrain, cmp.Diff(want, got))
	}

	registry := prometheus.NewPedanticRegistry()
	err = errors.Join(registry.Register(Metrics{f.Client}), f.Client.Status().Update(ctx, s.report(p, cluster).Status))
	families, gatherErr := registry.Gather()

	// Each metric is shown with its second label: the kind of the object, or the name of an image.
	var got []string
	for _, family := range families {
		m := family.GetMetric()[0]
		got = append(got, fmt.Sprintf("%s{%s}=%.0f", strings.TrimPrefix(family.GetName(), "castellan_rbd_mirror_"), m.GetLabel()[1].GetValue(), m.GetGauge().GetValue()))
	}
	if d := cmp.Diff([]string{"lag_seconds{CephBlockPool}=0", "last_synced_snapshot_timestamp_seconds{CephBlockPool}=1798172160",
		"split_brain{split}=1", "unsynced_images{CephBlockPool}=1"}, got); d != "" || errors.Join(err, gatherErr) != nil {
		t.Errorf("errors %v, %v; metrics (-want +got):\n%s", err, gatherErr, d)
	}
}

func TestImageHealth(t *testing.T) {
	now := time.Unix(1000, 0)
	primary := images.Report{State: images.Stopped, Description: "local image is primary", Time: now}
	behind := images.Report{State: images.Replaying, Description: `replaying, {"local_snapshot_timestamp":600,"remote_snapshot_timestamp":900}`, Time: now}
	dead := behind
	dead.Time = now.Add(-time.Hour)
	for name, tt := range map[string]struct {
		local, remote images.Report

		// want has the condition's reason, the summary's health, the lag in seconds and the time of the last synced snapshot.
		want string
	}{
		"behind":             {local: behind, remote: primary, want: "Replicating OK 300 1970-01-01T00:10:00Z"},
		"the daemon is down": {local: primary, remote: dead, want: "ImagesUnhealthy WARNING 300 1970-01-01T00:10:00Z"},
		"no report":          {local: primary, remote: images.Report{}, want: "ImagesUnhealthy WARNING 0 earlier"},
		"two primaries":      {local: primary, remote: primary, want: "SplitBrain ERROR 0 earlier"},
	} {
		s := state{
			Now: now, Pool: &cephv1.CephBlockPool{},
			Services: map[int]rbd.PoolService{0: {Leader: true}}, Schedules: every("5m", rbd.Level{WholePool: true}),
		}
		s.Local.PoolMirroring.Peers = []images.Peer{{Direction: images.BothWays, MirrorUUID: "m"}}
		s.Local.Mirroring.Images = []images.MirroredImage{{ID: "a", BySnapshots: true, Reports: map[string]images.Report{"": tt.local, "m": tt.remote}}}
		status, c := s.health(cephv1.MirroringStatusSpec{LastSyncedSnapshot: "earlier"})
		if got := fmt.Sprintf("%s %s %d %s", c.Reason, status.Summary.Health, status.LagSeconds, status.LastSyncedSnapshot); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}

// A hostile peer chooses long names and many entries. The status stays small, and a peer with an overlong fsid is refused.
func TestPeerCannotFillTheStatus(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	peer := images.Peer{UUID: long, Direction: images.BothWays, SiteName: long, MirrorUUID: long, ClientName: long}
	mirrored := images.Mirroring{Mode: images.ModeImage, Peers: slices.Repeat([]images.Peer{peer}, 10*maxListed)}
	s := state{Local: side{PoolMirroring: mirrored, Mirroring: mirrored}, Remote: &side{PoolID: 3, Mirroring: mirrored, Record: managed{Profile: long}}}
	info := s.info(nil)
	if raw, _ := json.Marshal(info); len(raw) > 128<<10 || info.Remote == nil || info.Remote.ClusterID != "" {
		t.Errorf("the status has %d bytes, and the peer %.200v; want at most 128 KiB, and a peer without a clusterID", len(raw), info.Remote)
	}

	west := cephtest.Healthy(t, 1, 1, cephtest.FSID(long))
	peers := &Peers{Dial: func(conn.Config) (ceph.Commander, func()) { return west, func() {} }}
	if _, site, err := peers.open(kit.WithRequest(t.Context(), kit.Request{}), linkUser{}, token("west", peerKey)); err == nil || site.Name != "" {
		t.Errorf("the peer's name of %d bytes was accepted: %v", len(site.Name), err)
	}
}
