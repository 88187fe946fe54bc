package filesystem

import (
	"bytes"
	"context"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func stopAllMDSs() kittest.Act {
	return inCeph(func(c *cephtest.Cluster) {
		c.StopMDS("myfs-a")
		c.StopMDS("myfs-b")
	})
}

func TestFilesystemWithoutAnMDSIsAnOutage(t *testing.T) {
	cephFS := myfs()
	play(t, childtest.Create(cephFS), ready(cephFS),
		together(childtest.Strand(), stopAllMDSs()),
		childtest.ExpectOutage(cephFS, "no MDS serves rank 0", "is unschedulable"),
	)
}

func TestDamagedRankIsOneOutageWithAWayOut(t *testing.T) {
	damage := step("damage rank 0", func(ctx context.Context, f *fixture) error {
		reply, err := f.Ceph.Mon(ctx, ceph.Query("fs dump"))
		f.Ceph.Inject(cephtest.Fault{Prefix: "fs dump", Answer: bytes.Replace(reply.Out, []byte(`"damaged":[]`), []byte(`"damaged":[0]`), 1)})
		return err
	})

	cephFS := myfs()
	play(t, childtest.Create(cephFS), ready(cephFS),
		together(childtest.Strand(), stopAllMDSs(), damage),
		childtest.ExpectOutage(cephFS, "rank 0 is damaged", "kubectl castellan -n rook-ceph ceph log last 10000 error cluster",
			"only once that object is back", "kubectl castellan -n rook-ceph ceph mds repaired myfs:0"),
	)
}
