package osd

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestUpCondition(t *testing.T) {
	for _, c := range []struct {
		known plan.Known
		live  plan.Live
		want  string
	}{
		{plan.Known{Up: true}, plan.Live{}, ""},
		{plan.Known{Destroyed: true}, plan.Live{Stopped: true, Replacing: true}, ""},
		{plan.Known{Destroyed: true}, plan.Live{Stopped: true}, "ceph osd purge 1 "},
		{plan.Known{Booted: true}, plan.Live{Stopped: true}, "scale deployment rook-ceph-osd-1"},
	} {
		got := upCondition(&cephv1.CephCluster{}, DaemonObserved{State: plan.State{Known: map[int]plan.Known{1: c.known}, Live: map[int]plan.Live{1: c.live}}})
		if (got.Status == "") != (c.want == "") || !strings.Contains(got.Message, c.want) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestNoAdviceToDeleteAnotherClustersPVC(t *testing.T) {
	for _, fsid := range []string{"ours", "theirs"} {
		observed := DaemonObserved{State: plan.State{MapRead: true}}
		observed.Cluster.FSID = "ours"
		observed.Sets.Members = []deviceset.Member{{Record: deviceset.Record{OSD: wire.OSD{UUID: "u", FSID: fsid, Volumes: &wire.Volumes{}}}}}
		if got := upCondition(&cephv1.CephCluster{}, observed).Message; strings.Contains(got, "delete") != (fsid == "ours") {
			t.Errorf("%s: %q", fsid, got)
		}
	}
}
