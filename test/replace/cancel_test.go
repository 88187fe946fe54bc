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

func TestCrashWhileCancelled(t *testing.T) {
	bs := fixtures{}
	slow := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error {
		return cephosd.SetFlag("norecover").Do(ctx, b.ceph)
	})

	bs.crash(t, small,
		bs.guard(true),
		slow,
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementDraining, "moved"),
		bs.withdraw(3),
		bs.asBefore(3),
	)
}

func TestCrashWhileAbandoned(t *testing.T) {
	bs := fixtures{}
	gone := bs.act("nothing is left", func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		if _, there := m.Find(3); there {
			return fmt.Errorf("osd.3 is in phase %q, want it purged", b.phase(ctx, 3))
		}

		err = b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &appsv1.Deployment{})
		if client.IgnoreNotFound(err) != nil || err == nil {
			return fmt.Errorf("reading the Deployment of osd.3: %w, want NotFound", err)
		}
		return nil
	})

	bs.crash(t, small,
		bs.guard(true, 3),
		bs.replace(3),
		bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3),
		gone,
	)
}

func TestCancelTooLate(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(3),
		bs.withdraw(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "too late to cancel"),
		bs.swap(3),
		bs.done(3),
	)
}

// Changing the annotation value cancels the request.
func TestAnotherValueIsACancel(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	hold := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error { return cephosd.SetFlag("norecover").Do(ctx, b.ceph) })
	bs.play(t, two,
		hold,
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementDraining, ""),
		bs.annotate(names.ReplaceAnnotation, "no", 3),
		bs.asBefore(3),
	)
}

// An OSD that was already out stays out after a cancel.
func TestCancelKeepsPreviouslyOutOSDOut(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.act("out by hand, and nothing moves", func(ctx context.Context, b *fixture) error {
			b.asked[3] = true
			if err := cephosd.SetFlag("norecover").Do(ctx, b.ceph); err != nil {
				return err
			}
			return cephosd.Out(3).Do(ctx, b.ceph)
		}),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementDraining, ""),
		bs.withdraw(3),
		bs.act("still out", func(ctx context.Context, b *fixture) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			if o, _ := m.Find(3); err != nil || bool(o.In) || !bool(o.Up) {
				return fmt.Errorf("osd.3 is %+v: %w", o, errors.Join(err, errors.New("want it up and out, as before the request")))
			}
			return nil
		}),
	)
}

// Ceph marks a failed OSD out, and in again if it boots. The operator then marks it out, which a cancel must undo.
func TestCancelRestoresAnOSDThatCameBackIn(t *testing.T) {
	bs := fixtures{}
	out := bs.act("out before the request", func(ctx context.Context, b *fixture) error {
		b.asked[3] = true
		return cephosd.Out(3).Do(ctx, b.ceph)
	})
	in := bs.act("in again", func(ctx context.Context, b *fixture) error { return cephosd.Reweight(3, 0.5).Do(ctx, b.ceph) })
	hasWeight := func(want float64) kittest.Act {
		return bs.act(fmt.Sprint("the override weight is ", want), func(ctx context.Context, b *fixture) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			if o, _ := m.Find(3); err == nil && o.Weight != want {
				return fmt.Errorf("it is %g, want %g", o.Weight, want)
			}
			return err
		})
	}

	bs.play(t, two,
		bs.holdData(),
		out,
		bs.replace(3),
		in,
		bs.minute(),
		hasWeight(0),
		bs.withdraw(3),
		hasWeight(0.5),
	)
}
