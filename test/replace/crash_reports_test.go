package replace

import (
	"context"
	"errors"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func TestRemovalArchivesCrashReports(t *testing.T) {
	bs := fixtures{}
	crash := bs.act("two OSDs crash", func(ctx context.Context, b *fixture) error {
		return errors.Join(cephtest.PostCrash(ctx, b.ceph, "osd.2", b.sim.Clock()), cephtest.PostCrash(ctx, b.ceph, "osd.3", b.sim.Clock()))
	})
	b, _ := bs.play(t, small, crash, bs.guard(true, 3), bs.remove(3), bs.removed(3))
	left, err := ceph.MgrJSON[[]map[string]string](t.Context(), b.ceph, ceph.Query("crash ls-new"))
	if err != nil || len(left) != 1 || left[0]["entity_name"] != "osd.2" {
		t.Errorf("new crash reports: %v, %v; want only that of osd.2", left, err)
	}
}
