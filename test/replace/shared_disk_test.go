package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Two OSDs on one disk: the first annotation alone is refused and names the other; both
// together are replaced as one, each on its share of the new disk.
func TestTwoOSDsOnADisk(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	b, _ := bs.play(t, shared,
		bs.trackSet(isBlock),
		bs.act("ask for one", func(ctx context.Context, b *fixture) error {
			return b.change(ctx, 0, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceAnnotation] = spec.Confirmation(0) })
		}),
		bs.is(0, cephv1.OSDReplacementRefused, "osd.rook.io/replace=yes-really-replace-osd-"),
		bs.askAll(),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.swapShared(isBlock),
		bs.allDone(),
		bs.act("they share the new disk", func(ctx context.Context, b *fixture) error {
			ids, d, _ := b.sharing(ctx, 0, isBlock)
			if !slices.Equal(ids, b.set()) || len(d.Volumes) != 2 {
				return fmt.Errorf("the OSDs %v are on disk %s, want %v on two volumes", ids, d.Serial, b.set())
			}
			return nil
		}),
	)

	if n := b.countEvents(spec.Name(0), "OSDReplaceRefused", "its own annotation"); n != 1 {
		t.Errorf("the refusal was reported %d times, want once: %v", n, b.events)
	}
}

func TestCrashTwoOSDsOnADisk(t *testing.T) {
	testlevel.Slow(t)
	for name, o := range map[string]options{"plain": shared, "encrypted": sealedShared} {
		t.Run(name, func(t *testing.T) {
			bs := fixtures{}
			bs.crash(t, o,
				bs.guard(true),
				bs.trackSet(isBlock),
				bs.askAll(),
				bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
				bs.swapShared(isBlock),
				bs.allDone(),
			)
		})
	}
}

// Cancelling one of two OSDs during the drain stops neither, and repeating the request resumes the
// replacement.
func TestCancelOneOfTwo(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	hold := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error { return cephosd.SetFlag("norecover").Do(ctx, b.ceph) })
	back := bs.act("take back the other", func(ctx context.Context, b *fixture) error {
		if err := b.change(ctx, b.set()[1], func(d *appsv1.Deployment) { delete(d.Annotations, names.ReplaceAnnotation) }); err != nil {
			return err
		}
		return cephosd.UnsetFlag("norecover").Do(ctx, b.ceph)
	})

	bs.play(t, shared,
		bs.trackSet(isBlock),
		hold,
		bs.askAll(),
		bs.allAre(cephv1.OSDReplacementDraining, ""),
		back,
		bs.act("nothing is stopped", func(ctx context.Context, b *fixture) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			requested, _ := m.Find(b.set()[0])
			withdrawn, _ := m.Find(b.set()[1])
			status := b.phase(ctx, 0)

			runsOut := bool(requested.Up) && !bool(requested.In)
			runsIn := bool(withdrawn.Up) && bool(withdrawn.In)
			if err != nil || !runsOut || !runsIn || !strings.Contains(status, "cannot join the replacement") {
				return fmt.Errorf("want the first OSD up and out, the second up and in, and a status that it cannot join; got %+v, %+v, %q: %w",
					requested, withdrawn, status, err)
			}
			return nil
		}),
		bs.askAll(),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.swapShared(isBlock),
		bs.allDone(),
	)
}
