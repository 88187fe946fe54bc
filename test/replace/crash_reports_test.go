package replace

import (
	"context"
	"errors"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func TestCrashReportsOfAnOldDiskAreArchived(t *testing.T) {
	bs := fixtures{}
	crash := bs.act("two OSDs crash", func(ctx context.Context, b *fixture) error {
		return errors.Join(cephtest.PostCrash(ctx, b.ceph, "osd.1", b.sim.Clock()), cephtest.PostCrash(ctx, b.ceph, "osd.2", b.sim.Clock()))
	})

	for name, s := range map[string]story{
		"removed": {
			cluster: small,
			acts: steps(
				crash,
				bs.guard(true, 2),
				bs.remove(2),
				bs.removed(2),
			),
		},
		"replaced": {
			cluster: small,
			acts: steps(
				crash,
				bs.replace(2),
				bs.swap(2),
				bs.done(2),
			),
		},
		"replaced in place": {
			cluster: single,
			acts: steps(
				crash,
				bs.unplug(2),
				bs.replace(2),
				bs.insert("n3"),
				bs.done(2),
			),
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, _ := bs.play(t, s.cluster, s.acts...)

			left, err := ceph.MgrJSON[[]map[string]any](t.Context(), b.ceph, ceph.Query("crash ls-new"))
			if err != nil || len(left) != 1 || left[0]["entity_name"] != "osd.1" {
				t.Errorf("new crash reports: %v, %v; want only that of osd.1", left, err)
			}
		})
	}
}
