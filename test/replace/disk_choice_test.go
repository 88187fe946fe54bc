package replace

import (
	"context"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// A spare inserted meanwhile becomes a new OSD, not the replacement.
func TestASpareDiskIsNotTaken(t *testing.T) {
	bs := fixtures{}
	b, _ := bs.play(t, two,
		bs.replace(3),
		bs.act("a spare", func(_ context.Context, b *fixture) error {
			node, _ := b.sim.DiskOfOSD(b.uuid[3])
			b.protected[b.plug(node, "sdx", 7).Serial] = true
			return nil
		}),
		bs.act("still waiting", func(ctx context.Context, b *fixture) error {
			if p := b.phase(ctx, 3); !strings.HasPrefix(p, string(cephv1.OSDReplacementReadyForSwap)) {
				return fmt.Errorf("osd.3 is in %q, want ReadyForSwap", p)
			}
			return nil
		}),
		bs.swap(3),
		bs.done(3),
	)

	if err := b.check(t.Context(), kitEffect()); err != nil {
		t.Error(err)
	}
}

// The old disk, wiped and never pulled, is not the new one.
func TestTheOldDiskWipedIsNotTaken(t *testing.T) {
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(3),
		bs.act("wipe it in place", func(_ context.Context, b *fixture) error {
			node, old := b.pull(3)
			b.sim.Replacing(func(*sim.Replacements) { old.OSD = nil })
			b.protected[old.Serial] = true
			b.sim.Put(node, old)
			return nil
		}),
		bs.act("still waiting", func(ctx context.Context, b *fixture) error {
			if p := b.phase(ctx, 3); !strings.HasPrefix(p, string(cephv1.OSDReplacementReadyForSwap)) {
				return fmt.Errorf("osd.3 is in %q, want ReadyForSwap", p)
			}

			var made int
			b.sim.Replacing(func(r *sim.Replacements) { made = len(r.Made) })
			if made > 0 {
				return fmt.Errorf("%d OSDs were made, want none", made)
			}
			return nil
		}),
	)
}

// A disk in another slot that the user has named.
func TestANamedDisk(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(3),
		bs.act("another slot", func(ctx context.Context, b *fixture) error {
			node, _ := b.pull(3)
			d := b.plug(node, "sdy", 9)
			return b.change(ctx, 3, func(dep *appsv1.Deployment) {
				dep.Annotations[names.ReplaceWithAnnotation] = "/dev/disk/by-id/ata-SIM_" + d.Serial
			})
		}),
		bs.done(3),
	)
}

func kitEffect() kit.Effect { return kit.Effect{} }

// The new disk is good, so no status may ask for it to be pulled: neither during a slow scan nor
// around a failed attempt.
func TestNewDiskIsNeverToBePulled(t *testing.T) {
	bs := fixtures{}
	noPull := func(ctx context.Context, b *fixture) {
		if status := b.phase(ctx, 3); strings.Contains(status, "pull ") || strings.Contains(status, "swap it") {
			b.violation("the slot holds a good disk, and the status is %q", status)
		}
	}
	holdScans := func(b *fixture, hold bool) {
		for i := range small.nodes {
			b.sim.Hold(b.node(i+1), hold)
		}
	}

	bs.play(t, small,
		bs.replace(3),
		swapAnd(bs, func(_ context.Context, b *fixture) error {
			holdScans(b, true)
			return nil
		}),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "being scanned"),
		bs.act("the scan ends, and the first attempt fails", func(_ context.Context, b *fixture) error {
			b.tamper = func(ctx context.Context) { noPull(ctx, b) }
			b.sim.Replacing(func(r *sim.Replacements) {
				r.FailMake = []sim.Failure{{Message: "the mons do not answer", Claimed: true}}
			})
			holdScans(b, false)
			return nil
		}),
		bs.deleteJob(spec.MakeName(3)),
		bs.done(3),
	)
}
