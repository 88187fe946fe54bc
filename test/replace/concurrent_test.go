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
	play(t, fourHostsTwoDisks,
		step.requestReplacement(2, 3),
		step.swapDisk(2, 3),
		step.wantReplaced(2, 3),
	)
}

func TestTwoAtOnceOnTwoNodes(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.requestReplacement(1, 6),
		step.swapDisk(6),
		step.wantReplaced(6),
		step.wantPhase(1, cephv1.OSDReplacementReadyForSwap, anyText),
		step.swapDisk(1),
		step.wantReplaced(1),
	)
}

// With four single-OSD hosts and three copies, only one OSD can drain at a time. The second waits
// and names the first.
func TestQueuedByFailureDomain(t *testing.T) {
	testlevel.Slow(t)
	fourHostsOneDisk := clusterOptions{nodes: 4, disks: 1}
	play(t, fourHostsOneDisk,
		step.requestReplacement(0, 1),
		step.wantPhase(0, cephv1.OSDReplacementReadyForSwap, "pull"),
		step.wantPhase(1, cephv1.OSDReplacementAccepted, "without it only 2 are left"),
		step.swapDisk(0),
		step.wantReplaced(0),
		step.wantPhase(1, cephv1.OSDReplacementReadyForSwap, "pull"),
		step.swapDisk(1),
		step.wantReplaced(1),
	)
}

// swapAllDataDisks swaps the data disks of all tracked OSDs at once.
func (stepBuilder) swapAllDataDisks() kittest.Act {
	return step.forEachTracked("swap the data disks", func(_ context.Context, env *testEnv, id int) error {
		node, old := env.pull(id)
		env.plug(node, old.Name, slotOf(old.Name))
		return nil
	})
}

// Each Job compares the other's database volume before and after, so they must not overlap. The
// testEnv checks that after every effect.
func TestTwoSwapsOnOneMetadataDevice(t *testing.T) {
	acts := []kittest.Act{
		step.trackOSDsSharing(metadataDevice),
		step.requestReplacementOfAll(),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.swapAllDataDisks(),
		step.wantAllReplaced(),
	}

	t.Run("crashes", func(t *testing.T) {
		playWithCrashes(t, encryptedWithMetadataDevice, append([]kittest.Act{step.enforceInvariants()}, acts...)...)
	})
	for _, seed := range kittest.Seeds(t, 2) {
		t.Run(fmt.Sprint("stale caches ", seed), func(t *testing.T) {
			if _, err := playWithStaleCaches(t, encryptedWithMetadataDevice, uint64(seed+1), acts...); err != nil {
				t.Fatal(err)
			}
		})
	}
}
