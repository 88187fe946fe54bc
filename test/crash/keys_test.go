package crash

import (
	"context"
	"errors"
	"fmt"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// A new key generation restarts every daemon, and the status then has that generation for every key.
func TestRotateKeys(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster()),
		createPool(),
		act("rotate", func(ctx context.Context, f *fixture) (err error) {
			f.sim.CheckKeys()
			f.savedPods, err = f.daemonPods(ctx)
			return errors.Join(err, f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Security.CephX.Daemon = cephv1.CephxConfig{KeyRotationPolicy: "KeyGeneration", KeyGeneration: 2}
			}))
		}),
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			now, podErr := f.daemonPods(ctx)
			cl, err := f.getCluster(ctx)
			for name, uid := range now {
				if uid == f.savedPods[name] {
					return fmt.Errorf("%s has not restarted: %+v", name, cl.Status.Conditions)
				}
			}
			keys := cl.Status.Cephx
			for i, s := range []*cephv1.CephxStatus{keys.Admin, keys.Mon, keys.Mgr, keys.OSD, keys.CrashCollector, keys.CephExporter} {
				if s.KeyGeneration != 2 {
					return fmt.Errorf("status %d is %+v, want generation 2: %+v", i, s, cl.Status.Conditions)
				}
			}
			return errors.Join(err, podErr)
		}),
	)
}
