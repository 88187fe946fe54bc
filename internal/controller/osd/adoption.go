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

// readAdoption reads the adoption record of a cluster that another operator has created, and computes which disks the spec
// selected on each node at the time of the adoption. Such disks need the user's consent if the other operator left them unused.
//
// If the record is missing or lost, the current spec and nodes count as the adopted ones.
// selected are the nodes that the current spec selects.
func (c *Provisioner) readAdoption(
	ctx context.Context, cl *cephv1.CephCluster, nodes []corev1.Node, hostLabel string, selected []selection.Node,
) (scan.Adoption, error) {
	// The cache may be stale, so only a live read shows that there is no record.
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

	adoptedSpec := cl.Spec
	adoptedSpec.Storage = adopted.Storage
	adoptedSpec.Placement = adopted.Placement
	atAdoption := selection.Resolve(&adoptedSpec, nodes, hostLabel)

	selections := map[string]wire.Selection{}
	adoptedMachines := map[string]bool{}
	for _, node := range adopted.Nodes {
		adoptedMachines[node.Machine] = node.Machine != ""
	}

	// A node that has a new name is recognized by its machine.
	for _, node := range selected {
		recorded := adopted.Nodes[node.Name]
		renamed := recorded.Machine == "" && adoptedMachines[machineHash(node.Machine)]
		if renamed {
			adopted.Nodes[node.Name] = recorded // adds the new name, so the node counts as adopted
			selections[node.Name] = node.Selection
		}

		// If the spec was invalid at the adoption, it selected nothing. The edit that repairs it is no consent to use more disks,
		// so the current selection counts as the adopted one.
		wasInvalid := slices.ContainsFunc(atAdoption.Problems, func(p selection.Problem) bool { return p.Node == "" || p.Node == node.Name })
		if wasInvalid {
			selections[node.Name] = node.Selection
		}
	}

	for _, node := range atAdoption.Nodes {
		selections[node.Name] = node.Selection
	}

	return scan.Adoption{Record: adopted, Stored: stored, Selections: selections}, nil
}

// currentStorage returns a new adoption record with the current spec and nodes.
func currentStorage(cl *cephv1.CephCluster, nodes []corev1.Node) scan.AdoptedStorage {
	storage := scan.AdoptedStorage{Storage: cl.Spec.Storage, Placement: cl.Spec.Placement, Nodes: map[string]scan.AdoptedNode{}}
	storage.Storage.StorageClassDeviceSets = nil

	for _, n := range cl.Spec.Storage.Nodes { // the Node of a machine that is down may have been deleted
		storage.Nodes[n.Name] = scan.AdoptedNode{}
	}
	for i := range nodes {
		storage.Nodes[nodes[i].Name] = scan.AdoptedNode{Machine: machineHash(selection.MachineOf(&nodes[i]))}
	}

	return storage
}

// machineHash shortens a selection.Node.Machine, because the record has one for every node.
func machineHash(machine string) string {
	if machine == "" {
		return ""
	}
	return fmt.Sprintf("%.10s", names.Hash(machine))
}
