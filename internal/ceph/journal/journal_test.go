package journal_test

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// uuid starts a UUID that one more digit ends.
const uuid = "b0285c97-a0ce-11eb-8c66-0242ac11000"

func TestBackingSnapshot(t *testing.T) {
	ctx := t.Context()
	c := cephtest.Healthy(t, 3, 1)
	if _, err := c.Mon(ctx, ceph.Cmd("osd pool create", "pool", "meta", "pool_type", "replicated")); err != nil {
		t.Fatal(err)
	}
	at := journal.Location{Pool: "meta", Namespace: "csi"}
	for name, keys := range map[string]map[string][]byte{
		"csi.volume." + uuid + "1": {"csi.imagename": []byte("csi-vol-" + uuid + "1")},
		"csi.snap." + uuid + "2":   {"csi.imagename": []byte("csi-snap-" + uuid + "2"), "csi.source": []byte("csi-vol-" + uuid + "1")},
		"csi.volume." + uuid + "3": {"csi.volume.backingsnapshotid": []byte("0001-0001-a-0000000000000001-" + uuid + "2")},
	} {
		if err := c.SetOmap(ctx, ceph.Object{Pool: at.Pool, Namespace: at.Namespace, Name: name}, keys); err != nil {
			t.Fatal(err)
		}
	}
	for subvolume, want := range map[string]journal.Snapshot{
		"csi-vol-" + uuid + "3": {Subvolume: "csi-vol-" + uuid + "1", Name: "csi-snap-" + uuid + "2"},
		"csi-vol-" + uuid + "1": {},
		"csi-vol-" + uuid + "4": {},
		"by-hand":               {},
	} {
		got, err := journal.BackingSnapshot(ctx, c, at, subvolume)
		if got != want || err != nil {
			t.Errorf("%s: got %+v, %v, want %+v", subvolume, got, err, want)
		}
	}
	for _, m := range []string{"a", "b", "c"} {
		c.StopMon(m)
	}
	if _, err := journal.BackingSnapshot(ctx, c, at, "csi-vol-"+uuid+"3"); !ceph.Unreachable(err) {
		t.Errorf("without a quorum: got %v, want an unreachable cluster", err)
	}
}
