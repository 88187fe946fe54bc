package crash

import (
	"context"
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// expectDeleted checks that the CephCluster is gone, and how many disks still hold an OSD. Hosts must have been
// cleaned if, and only if, none does.
func expectDeleted(keptOSDs int) kittest.Act {
	return asCheck(act("verify", func(ctx context.Context, f *fixture) error {
		if _, err := f.getCluster(ctx); !apierrors.IsNotFound(err) {
			return fmt.Errorf("the CephCluster is still there: %w", err)
		}
		held := 0
		for _, osd := range f.sim.OSDsByDisk() {
			if osd != "" {
				held++
			}
		}
		if held != keptOSDs || (keptOSDs == 0) != (len(f.sim.Cleaned()) > 0) {
			return fmt.Errorf("%d disks hold an OSD, want %d; %d hosts were cleaned", held, keptOSDs, len(f.sim.Cleaned()))
		}
		return nil
	}))
}

// deleteCluster deletes the CephCluster.
func deleteCluster() kittest.Act {
	return act("delete", func(ctx context.Context, f *fixture) error {
		cl, err := f.getCluster(ctx)
		if err != nil {
			return err
		}
		return f.client.Delete(ctx, cl)
	})
}

// confirmCleanup allows a deletion to destroy the data.
func confirmCleanup() kittest.Act {
	return act("confirm", func(ctx context.Context, f *fixture) error {
		return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
			cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
		})
	})
}

// recreate creates the CephCluster again and checks that it adopts the same Ceph cluster.
func recreate() []kittest.Act {
	fsid := func(ctx context.Context, f *fixture) (string, error) {
		var s corev1.Secret
		err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon"}, &s)
		return string(s.Data["fsid"]), err
	}
	return []kittest.Act{
		threeNodeCluster(),
		expectReady(counts{osds: 3, mons: 3}, monsAre("a,b,c"), func(ctx context.Context, f *fixture) error {
			want, err := fsid(ctx, f)
			cl, errCluster := f.getCluster(ctx)
			if err := errors.Join(err, errCluster); err != nil {
				return err
			}
			if got := cl.Status.CephStatus; got == nil || got.FSID != want || f.ceph.FSID() != want {
				return fmt.Errorf("the cluster is not %s: %+v", want, got)
			}
			return nil
		}),
	}
}

// A deletion without a confirmation keeps the disks, so that a new CephCluster gets the same Ceph cluster back.
func TestDeletion(t *testing.T) {
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes"}, append([]kittest.Act{setup(threeNodeCluster()), deleteCluster(), expectDeleted(3)}, recreate()...)...)
}

// Data retained by an unconfirmed deletion is cleaned up by a CephCluster created only for that
// purpose.
func TestDeletionOfRetainedCluster(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, deleted"},
		setup(threeNodeCluster()),
		setup(deleteCluster()),
		asCheck(setup(expectDeleted(3))),
		threeNodeCluster(func(cl *cephv1.CephCluster) {
			cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
		}),
		deleteCluster(),
		expectDeleted(0),
	)
}

// A deletion with a confirmation wipes the disks and cleans the hosts.
func TestDeletionWithItsData(t *testing.T) {
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes"},
		setup(threeNodeCluster()),
		confirmCleanup(),
		deleteCluster(),
		expectDeleted(0),
	)
}
