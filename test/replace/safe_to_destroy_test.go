package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// twoReplicas has a pool of size 2, one of whose PGs is on osd.0 and osd.4.
var twoReplicas = clusterOptions{nodes: 3, disks: 2, poolSize: 2}

// wantPGOnlyOn asserts that some PG has all its copies on these OSDs.
func (stepBuilder) wantPGOnlyOn(ids ...int) kittest.Act {
	return step.expect("they hold all copies of a PG", func(ctx context.Context, env *testEnv) error {
		pgs, err := pg.New(env.ceph).Dump(ctx)
		if !slices.ContainsFunc(pgs, func(p pg.PG) bool { return slices.Equal(slices.Sorted(slices.Values(p.Acting)), ids) }) {
			return fmt.Errorf("the PGs are %v, want one on exactly the OSDs %v: %w", pgs, ids, err)
		}
		return nil
	})
}

func (stepBuilder) wantNothingUnfound() kittest.Act {
	return step.expect("no object is unfound", func(ctx context.Context, env *testEnv) error {
		if stat, err := pg.New(env.ceph).Stat(ctx); err != nil || stat.LacksData() {
			return fmt.Errorf("the PGs are %+v, want none that lacks data: %w", stat, err)
		}
		return nil
	})
}

// Ceph calls both OSDs safe to destroy while they still hold the only copies of a PG. They must keep running until the
// data has moved.
func TestOSDsRunUntilTheirPGsHaveRecovered(t *testing.T) {
	playWithCrashes(t, twoReplicas,
		step.wantPGOnlyOn(0, 4),
		step.pauseRecovery(),
		step.requestReplacement(0, 4),
		step.wantNothingUnfound(),
		step.wantPhase(0, cephv1.OSDReplacementDraining, "not all PGs are active and clean"),
		step.wantInStatus("waiting: the replacement of osd.0, the replacement of osd.4"),
		step.resumeRecovery(),
		step.swapDisk(0, 4),
		step.wantReplaced(0, 4),
	)
}

// An earlier version of the operator could stop both OSDs of a PG too early. They must be started again.
func TestStoppedOSDsRestartForUnfoundObjects(t *testing.T) {
	scaleBothDown := step.act("both are stopped too early", func(ctx context.Context, env *testEnv) (err error) {
		for _, id := range []int{0, 4} {
			if err == nil {
				err = env.editDeployment(ctx, id, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
			}
		}
		return err
	})

	playWithCrashes(t, twoReplicas,
		step.wantPGOnlyOn(0, 4),
		step.pauseRecovery(),
		step.requestReplacement(0, 4),
		scaleBothDown,
		step.wantNothingUnfound(),
		step.resumeRecovery(),
		step.swapDisk(0, 4),
		step.wantReplaced(0, 4),
	)
}

// A single safe-to-destroy success, contradicted by the next call, destroys nothing.
func TestALyingCeph(t *testing.T) {
	lies := 0
	play(t, fourHostsTwoDisks,
		step.act("hold the recovery, and lie once", func(ctx context.Context, env *testEnv) error {
			env.injectCephFault = func(cmd ceph.Command) cephFault {
				if cmd.Prefix != "osd safe-to-destroy" || lies > 0 {
					return noFault
				}
				lies++
				return claimsSafe
			}
			return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
		}),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementDraining, anyText),
		step.act("still there", func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if o, _ := m.Find(3); err != nil || o.UUID != env.oldUUID[3] || !bool(o.Up) {
				return fmt.Errorf("osd.3 is %+v: %w", o, errors.Join(err, errors.New("want it up with its old UUID")))
			}
			return cephosd.UnsetFlag("norecover").Do(ctx, env.ceph)
		}),
		step.swapDisk(3),
		step.wantReplaced(3),
	)

	if lies == 0 {
		t.Error("no false reply was injected")
	}
}

// Each safe-to-destroy call in turn wrongly succeeds while no data can move. Nothing may be
// destroyed.
func TestSafeNowAndNotSafeNext(t *testing.T) {
	testlevel.Slow(t)
	for _, c := range []struct {
		name string
		// lies reports whether the nth call wrongly succeeds.
		lies func(n int) bool
	}{
		{name: "the first", lies: func(call int) bool { return call == 1 }},
		{name: "the second", lies: func(call int) bool { return call == 2 }},
		{name: "the fifth", lies: func(call int) bool { return call == 5 }},
		{name: "every second", lies: func(call int) bool { return call%2 == 0 }},
		{name: "every third", lies: func(call int) bool { return call%3 == 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			calls, lies := 0, 0
			play(t, fourHostsTwoDisks,
				step.act("hold the recovery", func(ctx context.Context, env *testEnv) error {
					env.injectCephFault = func(cmd ceph.Command) cephFault {
						if cmd.Prefix != "osd safe-to-destroy" {
							return noFault
						}
						calls++
						if !c.lies(calls) || lies == 40 { // the status shows Ceph's reply, so it only settles once the faults stop
							return noFault
						}
						lies++
						return claimsSafe
					}
					return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
				}),
				step.requestReplacement(3),
				step.wantPhase(3, cephv1.OSDReplacementDraining, anyText),
				step.act("still there", func(ctx context.Context, env *testEnv) error {
					m, err := cephosd.New(env.ceph).Dump(ctx)
					if err != nil {
						return err
					}
					if o, _ := m.Find(3); o.UUID != env.oldUUID[3] || o.Destroyed() {
						return fmt.Errorf("osd.3 is destroyed: %+v", o)
					}
					env.injectCephFault = nil
					return cephosd.UnsetFlag("norecover").Do(ctx, env.ceph)
				}),
				step.swapDisk(3),
				step.wantReplaced(3),
			)

			if lies == 0 {
				t.Error("no false reply was injected")
			}
		})
	}
}

// Spurious safe-to-destroy failures only cause delay.
func TestNotSafeNowAndThen(t *testing.T) {
	testlevel.Slow(t)
	want := playReplacementOfOSD3(t, threeHostsTwoDisks, func(*testEnv) {})
	for _, every := range []int{2, 3} {
		calls, lies := 0, 0
		expectSameEnd(t, want, playReplacementOfOSD3(t, threeHostsTwoDisks, func(env *testEnv) {
			env.injectCephFault = func(cmd ceph.Command) cephFault {
				if cmd.Prefix != "osd safe-to-destroy" {
					return noFault
				}
				// The faults end: every second call can be the live check before the destruction,
				// and then the operator must not proceed.
				calls++
				if calls%every != 0 || lies == 40 {
					return noFault
				}
				lies++
				return claimsUnsafe
			}
		}))
		if lies == 0 {
			t.Error("no false reply was injected")
		}
	}
}
