package operator_test

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

func (w *world) poolInCeph(name string) (found pool.Detail, exists bool) {
	w.Helper()
	list, err := pool.New(w.ceph).List(w.Context())
	w.must(err)
	for _, p := range list {
		if p.Name == name {
			return p, true
		}
	}
	return found, false
}

// With one coding chunk, Ceph acknowledges writes without redundancy during every drain and upgrade. A replicated pool of size 2
// does the same, and gets RedundancyReduced. Earlier charts gave the object store's data pool this layout.
func TestOneCodingChunkIsReportedLikeTwoCopies(t *testing.T) {
	w := newWorld(t)
	for name, spec := range map[string]string{"two": "replicated: {size: 2}", "coded": "erasureCoded: {dataChunks: 2, codingChunks: 1}"} {
		w.create("{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: " + name + ", namespace: rook-ceph}, spec: {" + spec + "}}")
		w.settle()

		var obj cephv1.CephBlockPool
		w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: name}, &obj))
		if cephv1.FindCondition(obj.Status.Conditions, "RedundancyReduced") == nil {
			p, _ := w.poolInCeph(name)
			t.Errorf("pool %s has size %d and min_size %d, and no condition RedundancyReduced", name, p.Size, p.MinSize)
		}
	}
}
