package osd

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// readAdoption reads the record of a cluster that another operator has created. If the record is missing or
// lost, the current spec and nodes count as those of the adoption. selected are the nodes of the current spec.
func (c *Provisioner) readAdoption(
	ctx context.Context, cl *cephv1.CephCluster, nodes []corev1.Node, hostLabel string, selected []selection.Node,
) (scan.Adoption, error) {
	adopted, stored, err := scan.AdoptionRecord.Read(ctx, c.Cache, cl.Namespace)
	if err == nil && stored == nil {
		adopted, stored, err = scan.AdoptionRecord.Read(ctx, c.Live, cl.Namespace)
	}
	if err != nil {
		return scan.Adoption{}, err
	}
	if adopted.Nodes == nil {
		adopted = currentStorage(cl, nodes)
	}
	spec := cl.Spec
	spec.Storage = adopted.Storage
	spec.Placement = adopted.Placement
	original := selection.Resolve(&spec, nodes, hostLabel)
	selections := map[string]wire.Selection{}
	machines := map[string]bool{}
	for _, n := range adopted.Nodes {
		machines[n.Machine] = n.Machine != ""
	}
	for _, n := range selected {
		recorded := adopted.Nodes[n.Name]
		renamed := recorded.Machine == "" && machines[machineHash(n.Machine)]
		if renamed {
			adopted.Nodes[n.Name] = recorded // adds the new name, so the node counts as adopted
			selections[n.Name] = n.Selection
		}
		// An edit that only makes the spec valid selects nothing new.
		if slices.ContainsFunc(original.Problems, func(p selection.Problem) bool { return p.Node == "" || p.Node == n.Name }) {
			selections[n.Name] = n.Selection
		}
	}
	for _, n := range original.Nodes {
		selections[n.Name] = n.Selection
	}
	return scan.Adoption{Record: adopted, Stored: stored, Selections: selections}, nil
}

func currentStorage(cl *cephv1.CephCluster, nodes []corev1.Node) scan.AdoptedStorage {
	s := scan.AdoptedStorage{Storage: cl.Spec.Storage, Placement: cl.Spec.Placement, Nodes: map[string]scan.AdoptedNode{}}
	s.Storage.StorageClassDeviceSets = nil
	for _, n := range cl.Spec.Storage.Nodes { // the Node of a machine that is down may have been deleted
		s.Nodes[n.Name] = scan.AdoptedNode{}
	}
	for i := range nodes {
		s.Nodes[nodes[i].Name] = scan.AdoptedNode{Machine: machineHash(selection.MachineOf(&nodes[i]))}
	}
	return s
}

// machineHash shortens a selection.Node.Machine, because the record has one for every node.
func machineHash(machine string) string {
	if machine == "" {
		return ""
	}
	return fmt.Sprintf("%.10s", names.Hash(machine))
}
