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

func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		outcomes
		Cluster *cephv1.CephCluster
		Group   group
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			f.Group.Spec.FilesystemName = "fs"
			p := base[*group, struct{}]{ctl: f.outcomes}.Teardown(&f.Group, state[struct{}]{cluster: access.Cluster{Object: f.Cluster}})
			if p.Heir != nil {
				return p.Phase + ", the cluster inherits"
			}
			return cmp.Or(p.Phase, "left alone")
		},
	})
}
