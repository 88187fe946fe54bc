package pools

import (
	"fmt"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// Without pg_num, a mon creates a pool with one PG, whatever pg_num_min says (OSDMonitor::prepare_new_pool). The
// autoscaler of Ceph 20.2.5 then changes no pool at all if the minimums, times the pools' sizes, add up to more than
// 100 for each OSD (pg_autoscaler/module.py, _get_pool_pg_targets). The chart's pools do so on three to five OSDs.
func TestNewPoolDoesNotDependOnTheAutoscaler(t *testing.T) {
	for _, osds := range []int{3, 4, 5} {
		t.Run(fmt.Sprint(osds, " OSDs"), func(t *testing.T) {
			fake := cephtest.Healthy(t, osds, 1)
			desired := poolsOfChart(t)
			state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, desired...)
			if err != nil {
				t.Fatal(err)
			}

			created := 0
			for _, action := range state.Plan(desired...).Do {
				create, ok := action.(Create)
				if !ok {
					continue
				}
				created++
				if count, _ := create.Command.Args["pg_num"].(int); count < 8 {
					t.Errorf("%s leaves the pool with one PG", create.Command)
				}
			}
			if created != len(desired) {
				t.Fatalf("the plan creates %d of %d pools", created, len(desired))
			}
		})
	}
}
