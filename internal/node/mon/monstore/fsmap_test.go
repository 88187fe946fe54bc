package monstore

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The map is from Ceph 20.2.4, at epoch 21 after `fs new --recover` of the filesystems 3 and 7. TestRepairs in
// lab/e2e gives such a result to a mon.
func TestWithRanks(t *testing.T) {
	recovered, err := os.ReadFile("testdata/fsmap-20.2.4.bin")
	must(t, err)
	ranks := map[int64]wire.Ranks{3: {Active: 2, Stopped: 1}, 7: {Active: 1}}
	changed, epoch, err := withRanks(recovered, ranks, 1000)
	must(t, err)

	// Filesystem 3 must have these sets of ranks: in, inc, up, failed and stopped.
	none := rankSet(0, 0)
	want := slices.Concat(rankSet(0, 2), none, none, rankSet(0, 2), rankSet(2, 3))
	if epoch != 1000 || bytes.Count(changed, want) != 1 || int(le.Uint32(changed[lengthOffset:])) != len(changed)-headerSize {
		t.Errorf("got epoch %d, want 1000, the new ranks once, and a correct length:\n%x", epoch, changed)
	}

	// A second run changes nothing, and does not lower the epoch.
	if again, epoch, err := withRanks(changed, ranks, 5); err != nil || epoch != 1000 || !bytes.Equal(again, changed) {
		t.Errorf("a second run gives epoch %d: %v", epoch, err)
	}

	// A map that lacks a filesystem, is too new or is cut off is refused.
	if _, _, err := withRanks(recovered, map[int64]wire.Ranks{4: {Active: 2}}, 0); err == nil {
		t.Error("a missing filesystem is no error")
	}
	newer := bytes.Clone(recovered)
	newer[compatOffset]++
	if _, _, err := withRanks(newer, ranks, 0); err == nil {
		t.Error("an incompatible version is no error")
	}
	for n := range len(recovered) {
		if _, _, err := withRanks(recovered[:n], ranks, 0); err == nil {
			t.Fatalf("a map that is cut off after %d bytes is accepted, want an error", n)
		}
	}
}
