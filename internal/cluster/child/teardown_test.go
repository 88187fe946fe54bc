package child

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// outcomes is a controller whose plans name the method that made them.
type outcomes struct {
	Controller[*cephv1.CephClient, struct{}]
	standalone bool
}

func (o outcomes) Standalone(*cephv1.CephClient) bool { return o.standalone }

func (outcomes) Release(*cephv1.CephClient) kit.Plan { return kit.Plan{Phase: "released"} }

func (outcomes) Teardown(*cephv1.CephClient, access.Cluster, struct{}) kit.Plan {
	return kit.Plan{Phase: "torn down"}
}

func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		outcomes
		Cluster *cephv1.CephCluster
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			p := base[*cephv1.CephClient, struct{}]{ctl: f.outcomes}.Teardown(&cephv1.CephClient{}, state[struct{}]{cluster: access.Cluster{Object: f.Cluster}})
			if p.Heir != nil {
				return p.Phase + ", the cluster inherits"
			}
			return p.Phase
		},
	})
}
