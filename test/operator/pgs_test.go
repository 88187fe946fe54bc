package operator_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// With Ceph's own target, the six OSDs have room for 600 PG replicas. Four pools need 675 once one of them has grown.
func TestFullPoolGrowsOnFewOSDs(t *testing.T) {
	w := newWorld(t)
	for i := range 3 {
		w.create(fmt.Sprintf(`
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: more-%d, namespace: rook-ceph}
spec: {replicated: {size: 3}}`, i))
	}
	w.settle()
	w.run.Start = w.run.Start.Add(time.Minute) // the settings are reconciled once a minute
	w.settle()

	w.ceph.PutData("vms", 3000, 12<<30)
	w.ceph.Autoscale()

	all, err := pool.New(w.ceph).Dump(t.Context())
	w.must(err)
	if got := all.Pools["vms"].PGNum; got != 128 {
		t.Errorf("the pool with 60%% of the capacity has %d PGs, want 128", got)
	}
}
