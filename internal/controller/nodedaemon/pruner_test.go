package nodedaemon

import (
	"math"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func TestRetentionOutOfRangePrunesNothing(t *testing.T) {
	var cl cephv1.CephCluster
	cl.Spec.CrashCollector.DaysToRetain = math.MaxInt32 // as a negative value is decoded
	if p := planPruner(&cl, Observed{}, true); len(p.Delete) != 1 || len(p.Apply) > 0 {
		t.Errorf("plan = %+v, want only the deletion of the CronJob", p)
	}
}
