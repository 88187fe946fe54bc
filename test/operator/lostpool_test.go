package operator_test

import (
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// A bucket claim reports BucketNotFound in the same situation, because an empty bucket would hide the loss.
func TestLostPoolIsNotReplacedByAnEmptyOne(t *testing.T) {
	w := newWorld(t)
	w.create(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-db}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: shop, name: db, uid: db}
  csi: {driver: rook-ceph.rbd.csi.ceph.com, volumeHandle: db, volumeAttributes: {clusterID: rook-ceph, pool: vms}}`)
	before, _ := w.poolInCeph("vms")

	if err := pool.Delete("vms").Do(t.Context(), w.ceph); ceph.Errno(err) != syscall.EPERM {
		t.Fatalf("deleting the managed pool by hand: %v, want Ceph to refuse", err)
	}
	w.must(pool.Set("vms", "nodelete", "false").Do(t.Context(), w.ceph))
	w.must(pool.Delete("vms").Do(t.Context(), w.ceph))
	w.settle()
	w.settle()

	var obj cephv1.CephBlockPool
	w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "vms"}, &obj))
	ready := cephv1.FindCondition(obj.Status.Conditions, "Ready")
	if after, exists := w.poolInCeph("vms"); exists || ready.Status == corev1.ConditionTrue {
		t.Errorf("pool %d is gone, and its name now has pool %d, with Ready=%s\n%s", before.ID, after.ID, ready.Status, w.statusScreen())
	}

	screen := plugintest.Unwrap(w.statusScreen())
	for _, want := range []string{"has 1 problem", "was deleted in Ceph", "PVC shop/db", "castellan.ceph.io/accept-loss=pool-"} {
		if !strings.Contains(screen, want) {
			t.Errorf("status does not say %q:\n%s", want, screen)
		}
	}
}
