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

// deleted checks what remains after the cluster is deleted.
func deleted(bs fixtures, osds int) kittest.Act {
	return asCheck(bs.act("verify", func(ctx context.Context, b *fixture) error {
		if _, err := b.get(ctx); !apierrors.IsNotFound(err) {
			return fmt.Errorf("the CephCluster is still there: %w", err)
		}
		held := 0
		for _, osd := range b.sim.OSDsByDisk() {
			if osd != "" {
				held++
			}
		}
		if held != osds || (osds == 0) != (len(b.sim.Cleaned()) > 0) {
			return fmt.Errorf("%d disks hold an OSD, %d hosts were cleaned", held, len(b.sim.Cleaned()))
		}
		return nil
	}))
}

func remove(bs fixtures) kittest.Act {
	return bs.act("delete", func(ctx context.Context, b *fixture) error {
		cl, err := b.get(ctx)
		if err != nil {
			return err
		}
		return b.c.Delete(ctx, cl)
	})
}

func confirm(bs fixtures) kittest.Act {
	return bs.act("confirm", func(ctx context.Context, b *fixture) error {
		return b.edit(ctx, func(cl *cephv1.CephCluster) {
			cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
		})
	})
}

// recreate creates the CephCluster again and checks that it adopts the same Ceph cluster.
func recreate(bs fixtures) []kittest.Act {
	fsid := func(ctx context.Context, b *fixture) (string, error) {
		var s corev1.Secret
		err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon"}, &s)
		return string(s.Data["fsid"]), err
	}
	return []kittest.Act{
		threeNodeCluster(bs),
		expectReady(bs, 3, 3, monsAre("a,b,c"), func(ctx context.Context, b *fixture) error {
			want, err := fsid(ctx, b)
			cl, errCluster := b.get(ctx)
			if err := errors.Join(err, errCluster); err != nil {
				return err
			}
			if got := cl.Status.CephStatus; got == nil || got.FSID != want || b.ceph.FSID() != want {
				return fmt.Errorf("the cluster is not %s: %+v", want, got)
			}
			return nil
		}),
	}
}

func TestDeletion(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes"}, append([]kittest.Act{setup(threeNodeCluster(bs)), remove(bs), deleted(bs, 3)}, recreate(bs)...)...)
}

// Data retained by an unconfirmed deletion is cleaned up by a CephCluster created only for that
// purpose.
func TestDeletionOfRetainedCluster(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, deleted"}, setup(threeNodeCluster(bs)), setup(remove(bs)), asCheck(setup(deleted(bs, 3))),
		threeNodeCluster(bs, func(cl *cephv1.CephCluster) {
			cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
		}), remove(bs), deleted(bs, 0))
}

func TestDeletionWithItsData(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes"}, setup(threeNodeCluster(bs)), confirm(bs), remove(bs), deleted(bs, 0))
}
