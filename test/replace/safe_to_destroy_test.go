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
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// pairs has a pool of size 2, one of whose PGs is on osd.0 and osd.4.
var pairs = options{nodes: 3, disks: 2, size: 2}

func (bs fixtures) sharePG(ids ...int) kittest.Act {
	return bs.expect("they hold all copies of a PG", func(ctx context.Context, b *fixture) error {
		pgs, err := pg.New(b.ceph).Dump(ctx)
		if !slices.ContainsFunc(pgs, func(p pg.PG) bool { return slices.Equal(slices.Sorted(slices.Values(p.Acting)), ids) }) {
			return fmt.Errorf("the PGs are %v, want one on exactly the OSDs %v: %w", pgs, ids, err)
		}
		return nil
	})
}

func (bs fixtures) nothingUnfound() kittest.Act {
	return bs.expect("no object is unfound", func(ctx context.Context, b *fixture) error {
		if stat, err := pg.New(b.ceph).Stat(ctx); err != nil || stat.LacksData() {
			return fmt.Errorf("the PGs are %+v, want none that lacks data: %w", stat, err)
		}
		return nil
	})
}

// Ceph calls both OSDs safe to destroy while they still hold the only copies.
func TestOSDsRunUntilTheirPGsHaveRecovered(t *testing.T) {
	bs := fixtures{}
	bs.crash(t, pairs,
		bs.sharePG(0, 4),
		bs.holdData(),
		bs.replace(0, 4),
		bs.nothingUnfound(),
		bs.is(0, cephv1.OSDReplacementDraining, "not all PGs are active and clean"),
		bs.reports("waiting: the replacement of osd.0, the replacement of osd.4"),
		bs.moveData(),
		bs.swap(0, 4),
		bs.done(0, 4),
	)
}

// The state that an earlier version of the operator could leave.
func TestStoppedOSDsRestartForUnfoundObjects(t *testing.T) {
	bs := fixtures{}
	stop := bs.act("both are stopped too early", func(ctx context.Context, b *fixture) (err error) {
		for _, id := range []int{0, 4} {
			if err == nil {
				err = b.change(ctx, id, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
			}
		}
		return err
	})

	bs.crash(t, pairs,
		bs.sharePG(0, 4),
		bs.holdData(),
		bs.replace(0, 4),
		stop,
		bs.nothingUnfound(),
		bs.moveData(),
		bs.swap(0, 4),
		bs.done(0, 4),
	)
}

// A single safe-to-destroy success, contradicted by the next call, destroys nothing.
func TestALyingCeph(t *testing.T) {
	bs := fixtures{}
	lies := 0
	bs.play(t, two,
		bs.act("hold the recovery, and lie twice", func(ctx context.Context, b *fixture) error {
			b.ceph.Inject(cephtestLie(3))
			lies++
			return cephosd.SetFlag("norecover").Do(ctx, b.ceph)
		}),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementDraining, ""),
		bs.act("still there", func(ctx context.Context, b *fixture) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			if o, _ := m.Find(3); err != nil || o.UUID != b.uuid[3] || !bool(o.Up) {
				return fmt.Errorf("osd.3 is %+v: %w", o, errors.Join(err, errors.New("want it up with its old UUID")))
			}
			return cephosd.UnsetFlag("norecover").Do(ctx, b.ceph)
		}),
		bs.swap(3),
		bs.done(3),
	)

	if lies == 0 {
		t.Error("no false reply was injected")
	}
}

// cephtestLie injects a one-off reply that an OSD is safe to destroy, regardless of its data.
func cephtestLie(id int) cephtest.Fault {
	return cephtest.Fault{
		Prefix: "osd safe-to-destroy",
		Times:  1,
		Answer: []byte(fmt.Sprintf(`{"safe_to_destroy":[%d],"active":[],"missing_stats":[],"stored_pgs":[]}`, id)),
	}
}

// Each safe-to-destroy call in turn wrongly succeeds while no data can move. Nothing may be
// destroyed.
func TestSafeNowAndNotSafeNext(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for _, c := range []struct {
		name string
		// lies reports whether the nth call wrongly succeeds.
		lies func(n int) bool
	}{
		{name: "the first", lies: func(n int) bool { return n == 1 }},
		{name: "the second", lies: func(n int) bool { return n == 2 }},
		{name: "the fifth", lies: func(n int) bool { return n == 5 }},
		{name: "every second", lies: func(n int) bool { return n%2 == 0 }},
		{name: "every third", lies: func(n int) bool { return n%3 == 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {

			n, lies := 0, 0
			bs.play(t, two,
				bs.act("hold the recovery", func(ctx context.Context, b *fixture) error {
					b.lie = func(cmd ceph.Command) cephFault {
						if cmd.Prefix != "osd safe-to-destroy" {
							return noFault
						}
						n++
						if !c.lies(n) || lies == 40 { // the status shows Ceph's reply, so it only settles once the faults stop
							return noFault
						}
						lies++
						return safe
					}
					return cephosd.SetFlag("norecover").Do(ctx, b.ceph)
				}),
				bs.replace(3),
				bs.is(3, cephv1.OSDReplacementDraining, ""),
				bs.act("still there", func(ctx context.Context, b *fixture) error {
					m, err := cephosd.New(b.ceph).Dump(ctx)
					if err != nil {
						return err
					}
					if o, _ := m.Find(3); o.UUID != b.uuid[3] || o.Destroyed() {
						return fmt.Errorf("osd.3 is destroyed: %+v", o)
					}
					b.lie = nil
					return cephosd.UnsetFlag("norecover").Do(ctx, b.ceph)
				}),
				bs.swap(3),
				bs.done(3),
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
	bs := fixtures{}
	want := bs.replaced(t, small, func(*fixture) {})
	for _, every := range []int{2, 3} {
		n, lies := 0, 0
		same(t, want, bs.replaced(t, small, func(b *fixture) {
			b.lie = func(cmd ceph.Command) cephFault {
				if cmd.Prefix != "osd safe-to-destroy" {
					return noFault
				}
				// The faults end: every second call can be the live check before the destruction,
				// and then the operator must not proceed.
				n++
				if n%every != 0 || lies == 40 {
					return noFault
				}
				lies++
				return unsafe
			}
		}))
		if lies == 0 {
			t.Error("no false reply was injected")
		}
	}
}
