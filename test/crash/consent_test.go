package crash

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Rook has left a disk blank although the spec selects it. Wherever the operator crashes, that disk becomes an OSD only
// after the user has set the annotation that the status asks for.
func TestConsentToUnusedDisks(t *testing.T) {
	agree := func(ctx context.Context, f *fixture) error {
		return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
			if m := regexp.MustCompile(`use-disks=([\w-]+)`).FindStringSubmatch(fmt.Sprint(cl.Status.Conditions)); m != nil {
				cl.Annotations = map[string]string{names.UseDisksAnnotation: m[1]}
			}
		})
	}

	takeOver := func(ctx context.Context, f *fixture) error {
		f.sim.AddDisk(f.node(1), "sdc")
		return rookCluster(ctx, f)
	}
	run(t, options{nodes: 3, disks: 1, ownedOnly: true},
		act("take over", takeOver),
		expectReady(counts{osds: 3, mons: 3}, onlyMgrsRestarted),
		act("agree", agree),
		expectReady(counts{osds: 4, mons: 3}),
	)
}
