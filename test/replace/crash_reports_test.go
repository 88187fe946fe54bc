package replace

import (
	"context"
	"errors"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// osd.1 and osd.2 have crash reports. When osd.2 is removed or replaced, only its reports are archived.
func TestCrashReportsOfAnOldDiskAreArchived(t *testing.T) {
	postCrashReports := step.act("two OSDs crash", func(ctx context.Context, env *testEnv) error {
		return errors.Join(cephtest.PostCrash(ctx, env.ceph, "osd.1", env.sim.Clock()), cephtest.PostCrash(ctx, env.ceph, "osd.2", env.sim.Clock()))
	})

	for name, s := range map[string]story{
		"removed": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				postCrashReports,
				step.enforceInvariantsExcept(exceptions{mayPurge: []int{2}}),
				step.requestRemoval(2),
				step.wantRemoved(2),
			),
		},
		"replaced": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				postCrashReports,
				step.requestReplacement(2),
				step.swapDisk(2),
				step.wantReplaced(2),
			),
		},
		"replaced in place": {
			cluster: threeHostsOneDisk,
			acts: steps(
				postCrashReports,
				step.pullDisk(2),
				step.requestReplacement(2),
				step.insertNewDisk("n3"),
				step.wantReplaced(2),
			),
		},
	} {
		t.Run(name, func(t *testing.T) {
			env, _ := play(t, s.cluster, s.acts...)

			left, err := ceph.MgrJSON[[]map[string]any](t.Context(), env.ceph, ceph.Query("crash ls-new"))
			if err != nil || len(left) != 1 || left[0]["entity_name"] != "osd.1" {
				t.Errorf("new crash reports: %v, %v; want only that of osd.1", left, err)
			}
		})
	}
}
