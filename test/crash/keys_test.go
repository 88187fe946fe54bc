package crash

import (
	"context"
	"errors"
	"fmt"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

func TestRotateKeys(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"}, setup(threeNodeCluster(bs)), pool(bs),
		bs.act("rotate", func(ctx context.Context, b *fixture) (err error) {
			b.sim.CheckKeys()
			b.savedPods, err = b.daemonPods(ctx)
			return errors.Join(err, b.edit(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Security.CephX.Daemon = cephv1.CephxConfig{KeyRotationPolicy: "KeyGeneration", KeyGeneration: 2}
			}))
		}),
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			now, podErr := b.daemonPods(ctx)
			cl, err := b.get(ctx)
			for name, uid := range now {
				if uid == b.savedPods[name] {
					return fmt.Errorf("%s has not restarted: %+v", name, cl.Status.Conditions)
				}
			}
			x := cl.Status.Cephx
			for i, s := range []*cephv1.CephxStatus{x.Admin, x.Mon, x.Mgr, x.OSD, x.CrashCollector, x.CephExporter} {
				if s.KeyGeneration != 2 {
					return fmt.Errorf("status %d is %+v: %+v", i, s, cl.Status.Conditions)
				}
			}
			return errors.Join(err, podErr)
		}))
}
