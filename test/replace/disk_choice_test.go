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
	env, _ := play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.act("a spare", func(_ context.Context, env *testEnv) error {
			node, _ := env.sim.DiskOfOSD(env.oldUUID[3])
			env.protected[env.plug(node, "sdx", 7).Serial] = true
			return nil
		}),
		step.act("still waiting", func(ctx context.Context, env *testEnv) error {
			if p := env.replacementStatus(ctx, 3); !strings.HasPrefix(p, string(cephv1.OSDReplacementReadyForSwap)) {
				return fmt.Errorf("osd.3 is in %q, want ReadyForSwap", p)
			}
			return nil
		}),
		step.swapDisk(3),
		step.wantReplaced(3),
	)

	if err := env.check(t.Context(), kit.Effect{}); err != nil {
		t.Error(err)
	}
}

// The old disk, wiped and never pulled, is not the new one.
func TestTheOldDiskWipedIsNotTaken(t *testing.T) {
	play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.act("wipe it in place", func(_ context.Context, env *testEnv) error {
			node, old := env.pull(3)
			env.sim.Replacing(func(*sim.Replacements) { old.OSD = nil })
			env.protected[old.Serial] = true
			env.sim.Put(node, old)
			return nil
		}),
		step.act("still waiting", func(ctx context.Context, env *testEnv) error {
			if p := env.replacementStatus(ctx, 3); !strings.HasPrefix(p, string(cephv1.OSDReplacementReadyForSwap)) {
				return fmt.Errorf("osd.3 is in %q, want ReadyForSwap", p)
			}

			var made int
			env.sim.Replacing(func(r *sim.Replacements) { made = len(r.Made) })
			if made > 0 {
				return fmt.Errorf("%d OSDs were made, want none", made)
			}
			return nil
		}),
	)
}

// A disk in another slot is used if the user names it.
func TestANamedDisk(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.act("another slot", func(ctx context.Context, env *testEnv) error {
			node, _ := env.pull(3)
			d := env.plug(node, "sdy", 9)
			return env.editDeployment(ctx, 3, func(dep *appsv1.Deployment) {
				dep.Annotations[names.ReplaceWithAnnotation] = "/dev/disk/by-id/ata-SIM_" + d.Serial
			})
		}),
		step.wantReplaced(3),
	)
}

// The new disk is good, so no status may ask for it to be pulled: neither during a slow scan nor
// around a failed attempt.
func TestNewDiskIsNeverToBePulled(t *testing.T) {
	forbidAdviceToPull := func(ctx context.Context, env *testEnv) {
		if status := env.replacementStatus(ctx, 3); strings.Contains(status, "pull ") || strings.Contains(status, "swap it") {
			env.violation("the slot holds a good disk, and the status is %q", status)
		}
	}
	holdScans := func(env *testEnv, hold bool) {
		for i := range threeHostsTwoDisks.nodes {
			env.sim.Hold(env.node(i+1), hold)
		}
	}

	play(t, threeHostsTwoDisks,
		step.requestReplacement(3),
		swapOSD3And(func(_ context.Context, env *testEnv) error {
			holdScans(env, true)
			return nil
		}),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, "being scanned"),
		step.act("the scan ends, and the first attempt fails", func(_ context.Context, env *testEnv) error {
			env.tamper = func(ctx context.Context) { forbidAdviceToPull(ctx, env) }
			env.sim.Replacing(func(r *sim.Replacements) {
				r.FailMake = []sim.Failure{{Message: "the mons do not answer", Claimed: true}}
			})
			holdScans(env, false)
			return nil
		}),
		step.deleteJob(spec.MakeName(3)),
		step.wantReplaced(3),
	)
}
