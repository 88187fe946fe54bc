package crash

import (
	"context"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func TestCreate(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1}, threeNodeCluster(bs), expectReady(bs, 3, 3))
}

func TestAddANode(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"}, setup(threeNodeCluster(bs)), pool(bs), bs.act("add a node", func(ctx context.Context, b *fixture) error {
		b.addNode(4, options{disks: 2})
		return b.edit(ctx, func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: b.node(4)})
		})
	}), expectReady(bs, 5, 3))
}
