package crash

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Wherever the operator crashes, the disks that Rook has left blank become OSDs only after the consent.
func TestConsentToUnusedDisks(t *testing.T) {
	bs := fixtures{}
	agree := func(ctx context.Context, b *fixture) error {
		return b.edit(ctx, func(cl *cephv1.CephCluster) {
			if m := regexp.MustCompile(`use-disks=([\w-]+)`).FindStringSubmatch(fmt.Sprint(cl.Status.Conditions)); m != nil {
				cl.Annotations = map[string]string{names.UseDisksAnnotation: m[1]}
			}
		})
	}
	takeOver := func(ctx context.Context, b *fixture) error {
		b.sim.AddDisk(b.node(1), "sdc")
		return rookCluster(ctx, b)
	}
	run(t, bs, options{nodes: 3, disks: 1, ownedOnly: true},
		bs.act("take over", takeOver), expectReady(bs, 3, 3, adopted), bs.act("agree", agree), expectReady(bs, 4, 3))
}
