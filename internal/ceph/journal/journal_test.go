package journal_test

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The UUIDs of a volume, its snapshot, a read-only volume that is served from the snapshot, and a volume without an entry.
const (
	sourceUUID   = "b0285c97-a0ce-11eb-8c66-0242ac110001"
	snapshotUUID = "b0285c97-a0ce-11eb-8c66-0242ac110002"
	readOnlyUUID = "b0285c97-a0ce-11eb-8c66-0242ac110003"
	unknownUUID  = "b0285c97-a0ce-11eb-8c66-0242ac110004"
)

func TestBackingSnapshot(t *testing.T) {
	ctx := t.Context()
	cluster := cephtest.Healthy(t, 3, 1)
	if _, err := cluster.Mon(ctx, ceph.Cmd("osd pool create", "pool", "meta", "pool_type", "replicated")); err != nil {
		t.Fatal(err)
	}
	at := journal.Location{Pool: "meta", Namespace: "csi"}
	for name, keys := range map[string]map[string][]byte{
		"csi.volume." + sourceUUID:   {"csi.imagename": []byte("csi-vol-" + sourceUUID)},
		"csi.snap." + snapshotUUID:   {"csi.imagename": []byte("csi-snap-" + snapshotUUID), "csi.source": []byte("csi-vol-" + sourceUUID)},
		"csi.volume." + readOnlyUUID: {"csi.volume.backingsnapshotid": []byte("0001-0001-a-0000000000000001-" + snapshotUUID)},
	} {
		if err := cluster.SetOmap(ctx, ceph.Object{Pool: at.Pool, Namespace: at.Namespace, Name: name}, keys); err != nil {
			t.Fatal(err)
		}
	}

	for subvolume, want := range map[string]journal.Snapshot{
		"csi-vol-" + readOnlyUUID: {Subvolume: "csi-vol-" + sourceUUID, Name: "csi-snap-" + snapshotUUID},
		"csi-vol-" + sourceUUID:   {},
		"csi-vol-" + unknownUUID:  {},
		"by-hand":                 {},
	} {
		got, err := journal.BackingSnapshot(ctx, cluster, at, subvolume)
		if got != want || err != nil {
			t.Errorf("%s: got %+v, %v, want %+v", subvolume, got, err, want)
		}
	}

	for _, mon := range []string{"a", "b", "c"} {
		cluster.StopMon(mon)
	}
	if _, err := journal.BackingSnapshot(ctx, cluster, at, "csi-vol-"+readOnlyUUID); !ceph.Unreachable(err) {
		t.Errorf("without a quorum: got %v, want an unreachable cluster", err)
	}
}
