package replace

import (
	"context"
	"errors"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// A cancel during the drain restores the OSD, wherever the operator crashes.
func TestCrashWhileCancelled(t *testing.T) {
	pauseRecovery := step.act("hold the recovery", func(ctx context.Context, env *testEnv) error {
		return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
	})

	playWithCrashes(t, threeHostsTwoDisks,
		step.enforceInvariants(),
		pauseRecovery,
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementDraining, "moved"),
		step.cancelReplacement(3),
		step.wantAsBefore(3),
	)
}

// Abandoning a replacement purges the OSD and deletes its Deployment, wherever the operator crashes.
func TestCrashWhileAbandoned(t *testing.T) {
	wantPurged := step.act("nothing is left", func(ctx context.Context, env *testEnv) error {
		m, err := cephosd.New(env.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		if _, there := m.Find(3); there {
			return fmt.Errorf("osd.3 is in phase %q, want it purged", env.replacementStatus(ctx, 3))
		}

		err = env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &appsv1.Deployment{})
		if client.IgnoreNotFound(err) != nil || err == nil {
			return fmt.Errorf("reading the Deployment of osd.3: %w, want NotFound", err)
		}
		return nil
	})

	playWithCrashes(t, threeHostsTwoDisks,
		step.enforceInvariantsExcept(exceptions{mayPurge: []int{3}}),
		step.requestReplacement(3),
		step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3),
		wantPurged,
	)
}

// Once the OSD is destroyed, a cancel has no effect and the replacement goes on.
func TestCancelTooLate(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.cancelReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, "too late to cancel"),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}

// Changing the annotation value cancels the request.
func TestAnotherValueIsACancel(t *testing.T) {
	testlevel.Slow(t)
	pauseRecovery := step.act("hold the recovery", func(ctx context.Context, env *testEnv) error {
		return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
	})
	play(t, fourHostsTwoDisks,
		pauseRecovery,
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementDraining, anyText),
		step.annotate(names.ReplaceAnnotation, "no", 3),
		step.wantAsBefore(3),
	)
}

// An OSD that was already out stays out after a cancel.
func TestCancelKeepsPreviouslyOutOSDOut(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.act("out by hand, and nothing moves", func(ctx context.Context, env *testEnv) error {
			env.requested[3] = true
			if err := cephosd.SetFlag("norecover").Do(ctx, env.ceph); err != nil {
				return err
			}
			return cephosd.Out(3).Do(ctx, env.ceph)
		}),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementDraining, anyText),
		step.cancelReplacement(3),
		step.act("still out", func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if o, _ := m.Find(3); err != nil || bool(o.In) || !bool(o.Up) {
				return fmt.Errorf("osd.3 is %+v: %w", o, errors.Join(err, errors.New("want it up and out, as before the request")))
			}
			return nil
		}),
	)
}

// Ceph marks a failed OSD out, and in again if it boots. The operator then marks it out, which a cancel must undo.
func TestCancelRestoresAnOSDThatCameBackIn(t *testing.T) {
	markOut := step.act("out before the request", func(ctx context.Context, env *testEnv) error {
		env.requested[3] = true
		return cephosd.Out(3).Do(ctx, env.ceph)
	})
	markInAtHalfWeight := step.act("in again", func(ctx context.Context, env *testEnv) error { return cephosd.Reweight(3, 0.5).Do(ctx, env.ceph) })
	wantOverrideWeight := func(want float64) kittest.Act {
		return step.act(fmt.Sprint("the override weight is ", want), func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if o, _ := m.Find(3); err == nil && o.Weight != want {
				return fmt.Errorf("it is %g, want %g", o.Weight, want)
			}
			return err
		})
	}

	play(t, fourHostsTwoDisks,
		step.pauseRecovery(),
		markOut,
		step.requestReplacement(3),
		markInAtHalfWeight,
		step.waitAMinute(),
		wantOverrideWeight(0),
		step.cancelReplacement(3),
		wantOverrideWeight(0.5),
	)
}
