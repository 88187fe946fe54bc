package contract

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
)

// rbdMirror checks that mirroring reads back from RADOS as it was set. A successful import needs a
// second cluster, and is left to the lab.
func (s *suite) rbdMirror(t *testing.T) {
	const name = "contract-rbd-mirror"
	ctx, objects := t.Context(), s.c.(ceph.Objects)
	top, nested := images.Location{Pool: name}, images.Location{Pool: name, Namespace: "ns"}
	s.useRBDPool(t, name)
	succeeds(t, errors.Join(rbd.New(s.c).InitPool(ctx, name), rbd.New(s.c).CreateNamespace(ctx, nested)))
	site, err := rbd.RecentSite(ctx, ceph.Recently(s.c))
	if id := s.poolDetail(t, name).ID; err != nil || site.FSID == "" || site.Name != site.FSID || site.Pools[name] != id {
		t.Fatalf("site: %+v, %v", site, err)
	}
	type change interface {
		Do(context.Context, ceph.Commander) error
	}
	do := func(want error, changes ...change) {
		t.Helper()
		for _, c := range changes {
			if err := c.Do(ctx, s.c); !errors.Is(err, want) {
				t.Errorf("%v: %v, want %v", c, err, want)
			}
		}
	}
	has := func(at images.Location, mode, remote string, peers int) images.Mirroring {
		t.Helper()
		m, err := images.New(objects).Mirroring(ctx, at)
		if err != nil || m.Mode != mode || m.RemoteNamespace != remote || len(m.Peers) != peers {
			t.Fatalf("%s: %+v, %v", at, m, err)
		}
		return m
	}
	for _, mode := range []string{images.ModeDisabled, images.ModeInitOnly, images.ModePool, images.ModeImage, images.ModeImage} {
		if (s.reef || s.squid) && mode == images.ModeInitOnly {
			do(syscall.EINVAL, rbd.SetMirroring(top, mode, ""))
			continue
		}
		do(nil, rbd.SetMirroring(top, mode, ""))
		has(top, mode, "", 0)
	}
	for _, remote := range since20(s, []string{"ns"}, []string{"", "other", "ns"}) {
		do(nil, rbd.SetMirroring(nested, images.ModeDisabled, ""), rbd.SetMirroring(nested, images.ModeImage, remote))
		do(since20(s, syscall.EOPNOTSUPP, syscall.EINVAL), rbd.SetMirroring(nested, images.ModeImage, "third"))
		has(nested, images.ModeImage, remote, 0)
	}

	hourly := rbd.Schedule{Interval: "60m", StartTime: "14:00"}
	for _, level := range []rbd.Level{{WholePool: true}, {}, {Namespace: "ns"}} {
		s.eventually(t, "the mgr adds a schedule", func() bool { return rbd.AddSchedule(name, level, hourly).Do(ctx, s.c) == nil })
		do(nil, rbd.AddSchedule(name, level, hourly))
		if got, err := rbd.Schedules(ctx, objects, name); err != nil || len(got) != 1 || fmt.Sprint(got[level]) != "[{1h 14:00:00}]" || !hourly.In(got[level]) {
			t.Errorf("schedules of %+v: %v, %v", level, got, err)
		}
		do(nil, rbd.RemoveSchedule(name, level, hourly), rbd.RemoveSchedule(name, level, hourly))
	}
	do(nil, rbd.SetMirroring(nested, images.ModeDisabled, ""))
	do(syscall.EINVAL, rbd.RemoveSchedule(name, rbd.Level{Namespace: "ns"}, hourly))

	token := rbd.Token{FSID: site.FSID, ClientID: "new", Key: ceph.NewSecret("key"), MonHost: "[v2:127.0.0.1:1]"}
	malformed := rbd.ImportPeer(name, token, images.BothWays)
	malformed.Input = ceph.NewSecret("bm8=")
	do(syscall.EINVAL, malformed)
	do(nil, rbd.Change{At: top, Args: []string{"mirror", "pool", "peer", "add", "client.old@west"}})
	peer := has(top, images.ModeImage, "", 1).Peers[0]
	do(nil, rbd.SetPeer(name, peer, "client", token.User()), rbd.SetPeer(name, peer, "direction", images.ReceiveOnly),
		rbd.SetPeerCredentials(site.Pools[name], peer, token))
	peer = has(top, images.ModeImage, "", 1).Peers[0]
	got, err := rbd.PeerCredentials(ctx, ceph.Recently(s.c), site.Pools[name], peer)
	if got.FSID = site.FSID; err != nil || !got.Encode().Equal(token.Encode()) || peer.SiteName != "west" || peer.Direction != images.ReceiveOnly {
		t.Errorf("peer %+v with %+v, %v", peer, got, err)
	}
	do(syscall.EBUSY, rbd.SetMirroring(top, images.ModeDisabled, ""))
	do(nil, rbd.RemovePeer(name, peer), rbd.RemovePeer(name, peer), rbd.SetMirroring(top, images.ModeDisabled, ""))
	if got, err := rbd.PeerCredentials(ctx, ceph.Recently(s.c), site.Pools[name], peer); err != nil || !got.Key.IsZero() {
		t.Errorf("the key of a removed peer: %+v, %v", got, err)
	}
	if got, err := rbd.MirrorServices(ctx, s.c); err != nil || len(got) > 0 {
		t.Errorf("services: %v, %v", got, err)
	}
}
