package child

import (
	"cmp"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

type group = cephv1.CephFilesystemSubVolumeGroup

// outcomes is a controller whose plans name the method that made them.
type outcomes struct {
	Controller[*group, struct{}]
	standalone bool
}

func (o outcomes) Standalone(*group) bool { return o.standalone }

func (outcomes) Release(*group) kit.Plan { return kit.Plan{Phase: "released"} }

func (outcomes) Teardown(*group, access.Cluster, struct{}) kit.Plan {
	return kit.Plan{Phase: "torn down"}
}

// Each row of the table sets the fields of facts. The outcome says whether base.Teardown called the controller's Teardown
// ("torn down"), its Release ("released") or neither ("left alone").
func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		outcomes
		Cluster *cephv1.CephCluster
		Group   group
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			f.Group.Spec.FilesystemName = "fs"
			controller := base[*group, struct{}]{ctl: f.outcomes}
			observed := state[struct{}]{cluster: access.Cluster{Object: f.Cluster}}

			plan := controller.Teardown(&f.Group, observed)
			if plan.Heir != nil {
				return plan.Phase + ", the cluster inherits"
			}
			return cmp.Or(plan.Phase, "left alone")
		},
	})
}
