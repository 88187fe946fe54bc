package osd

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
)

func TestUpCondition(t *testing.T) {
	for _, c := range []struct {
		known inventory.State
		live  inventory.Workload
		want  string
	}{
		{inventory.State{Up: true}, inventory.Workload{}, ""},
		{inventory.State{Destroyed: true}, inventory.Workload{Stopped: true, Replacing: true}, ""},
		{inventory.State{Destroyed: true}, inventory.Workload{Stopped: true}, "ceph osd purge 1 "},
		{inventory.State{Booted: true}, inventory.Workload{Stopped: true}, "scale deployment rook-ceph-osd-1"},
	} {
		c.known.Exists = true
		c.live.Deployment = deployment(1, "i")
		got := upCondition(&cephv1.CephCluster{}, DaemonObserved{OSDs: inventory.Rows{1: {Ceph: c.known, Workload: c.live}}})
		if (got.Status == "") != (c.want == "") || !strings.Contains(got.Message, c.want) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestNoAdviceToDeleteAnotherClustersPVC(t *testing.T) {
	for _, fsid := range []string{"ours", "theirs"} {
		observed := DaemonObserved{MapRead: true}
		observed.Cluster.FSID = "ours"
		observed.Sets.Members = []deviceset.Member{{Record: deviceset.Record{OSD: wire.OSD{UUID: "u", FSID: fsid, Volumes: &wire.Volumes{}}}}}
		if got := upCondition(&cephv1.CephCluster{}, observed).Message; strings.Contains(got, "delete") != (fsid == "ours") {
			t.Errorf("%s: %q", fsid, got)
		}
	}
}
