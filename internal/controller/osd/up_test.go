package osd

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
)

// Each case gives osd.1 a state. want is a part of the condition's message, or "" if there must be no condition.
func TestUpCondition(t *testing.T) {
	for _, c := range []struct {
		inCeph   inventory.State
		workload inventory.Workload
		want     string
	}{
		{inCeph: inventory.State{Up: true}, workload: inventory.Workload{}, want: ""},
		{inCeph: inventory.State{Destroyed: true}, workload: inventory.Workload{Stopped: true, Replacing: true}, want: ""},
		{inCeph: inventory.State{Destroyed: true}, workload: inventory.Workload{Stopped: true}, want: "ceph osd purge 1 "},
		{inCeph: inventory.State{Booted: true}, workload: inventory.Workload{Stopped: true}, want: "scale deployment rook-ceph-osd-1"},
	} {
		c.inCeph.Exists = true
		c.workload.Deployment = deployment(1, "i")
		got := upCondition(&cephv1.CephCluster{}, DaemonObserved{OSDs: inventory.Rows{1: {Ceph: c.inCeph, Workload: c.workload}}})
		if (got.Status == "") != (c.want == "") || !strings.Contains(got.Message, c.want) {
			t.Errorf("OSD %+v: condition = %+v, want %q in its message", c.inCeph, got, c.want)
		}
	}
}

// A PVC holds an OSD that this cluster's Ceph does not have. The user is told to delete it only if it was this cluster's OSD.
func TestNoAdviceToDeleteAnotherClustersPVC(t *testing.T) {
	for _, fsid := range []string{"ours", "theirs"} {
		observed := DaemonObserved{}
		observed.Cluster.FSID = "ours"
		observed.Sets.Members = []deviceset.Member{{UUID: "u", FSID: fsid, Volumes: &wire.Volumes{}}}
		if got := upCondition(&cephv1.CephCluster{}, observed).Message; strings.Contains(got, "delete") != (fsid == "ours") {
			t.Errorf("fsid %s: message = %q, want the advice to delete only for ours", fsid, got)
		}
	}
}
