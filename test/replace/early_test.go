package replace

import (
	"context"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// pairs has a pool of size 2, one of whose PGs is on osd.0 and osd.4.
var pairs = options{nodes: 3, disks: 2, size: 2}

func (bs fixtures) sharePG(ids ...int) kittest.Act {
	return bs.expect("they hold all copies of a PG", func(ctx context.Context, b *fixture) error {
		pgs, err := pg.New(b.ceph).Dump(ctx)
		if !slices.ContainsFunc(pgs, func(p pg.PG) bool { return slices.Equal(slices.Sorted(slices.Values(p.Acting)), ids) }) {
			return fmt.Errorf("%v: %w", pgs, err)
		}
		return nil
	})
}

func (bs fixtures) nothingUnfound() kittest.Act {
	return bs.expect("no object is unfound", func(ctx context.Context, b *fixture) error {
		if stat, err := pg.New(b.ceph).Stat(ctx); err != nil || stat.LacksData() {
			return fmt.Errorf("%+v: %w", stat, err)
		}
		return nil
	})
}

// Ceph calls both OSDs safe to destroy while they still hold the only copies.
func TestOSDsRunUntilTheirPGsHaveRecovered(t *testing.T) {
	bs := fixtures{}
	bs.crash(t, pairs, bs.sharePG(0, 4), bs.holdData(), bs.replace(0, 4), bs.nothingUnfound(),
		bs.is(0, cephv1.OSDReplacementDraining, "not all PGs are active and clean"), bs.reports("waiting: the replacement of osd.0, the replacement of osd.4"),
		bs.moveData(), bs.swap(0, 4), bs.done(0, 4))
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
	bs.crash(t, pairs, bs.sharePG(0, 4), bs.holdData(), bs.replace(0, 4), stop, bs.nothingUnfound(), bs.moveData(), bs.swap(0, 4), bs.done(0, 4))
}
