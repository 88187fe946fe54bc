package crash

import (
	"context"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// A new cluster on three nodes with one disk each becomes ready.
func TestCreate(t *testing.T) {
	run(t, options{nodes: 3, disks: 1},
		threeNodeCluster(),
		expectReady(counts{osds: 3, mons: 3}),
	)
}

// A fourth node with two disks is added to the spec, and gets two OSDs.
func TestAddANode(t *testing.T) {
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster()),
		createPool(),
		act("add a node", func(ctx context.Context, f *fixture) error {
			f.addNode(4, options{disks: 2})
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: f.node(4)})
			})
		}),
		expectReady(counts{osds: 5, mons: 3}),
	)
}
