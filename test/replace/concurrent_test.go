package replace

import (
	"context"
	"fmt"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

func TestTwoAtOnceOnOneNode(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(2, 3),
		bs.swap(2, 3),
		bs.done(2, 3),
	)
}

func TestTwoAtOnceOnTwoNodes(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(1, 6),
		bs.swap(6),
		bs.done(6),
		bs.is(1, cephv1.OSDReplacementReadyForSwap, ""),
		bs.swap(1),
		bs.done(1),
	)
}

// With four single-OSD hosts and three copies, only one OSD can drain at a time. The second waits
// and names the first.
func TestQueuedByFailureDomain(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	one := options{nodes: 4, disks: 1}
	bs.play(t, one,
		bs.replace(0, 1),
		bs.is(0, cephv1.OSDReplacementReadyForSwap, "pull"),
		bs.is(1, cephv1.OSDReplacementAccepted, "without it only 2 are left"),
		bs.swap(0),
		bs.done(0),
		bs.is(1, cephv1.OSDReplacementReadyForSwap, "pull"),
		bs.swap(1),
		bs.done(1),
	)
}

// swapBoth swaps the data disks of all tracked OSDs at once.
func (bs fixtures) swapBoth() kittest.Act {
	return bs.each("swap the data disks", func(_ context.Context, b *fixture, id int) error {
		node, old := b.pull(id)
		b.plug(node, old.Name, int(old.Name[2]-'b'))
		return nil
	})
}

// Each Job compares the other's database volume before and after, so they must not overlap. The
// fixture checks that after every effect.
func TestTwoSwapsOnOneMetadataDevice(t *testing.T) {
	bs := fixtures{}
	acts := []kittest.Act{
		bs.trackSet(isDB),
		bs.askAll(),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.swapBoth(),
		bs.allDone(),
	}

	t.Run("crashes", func(t *testing.T) { bs.crash(t, sealed, append([]kittest.Act{bs.guard(true)}, acts...)...) })
	for _, seed := range kittest.Seeds(t, 2) {
		t.Run(fmt.Sprint("stale caches ", seed), func(t *testing.T) {
			if _, err := bs.behind(t, sealed, uint64(seed+1), acts...); err != nil {
				t.Fatal(err)
			}
		})
	}
}
