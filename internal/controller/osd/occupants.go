package osd

import (
	"context"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// readOccupants returns the existing OSDs of the nodes that are about to be scanned, by node name. If the user has swapped the
// disk of such an OSD, the scan must keep the new disk for that OSD, and not turn it into another one.
//
// OSDs that are up are included, because Ceph may notice a swap later than the scan does. OSDs that already wait for a
// replacement disk are left out, because the request lists them as pending.
func (c *Provisioner) readOccupants(
	ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed scan.Observed,
) (map[string][]wire.Occupant, error) {
	nodes := slices.DeleteFunc(scan.Starting(cl, observed), func(node selection.Node) bool { return !observed.OSDHosts[node.Host] })
	if len(nodes) == 0 {
		return nil, nil
	}

	deployments, err := inventory.Deployments(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return nil, err
	}
	osdMap, unreachable := readOSDMap(ctx, cluster)

	byHost := map[string][]wire.Occupant{}
	rows := c.Inventory.Workloads(deployments)
	for _, id := range rows.IDs() {
		workload := rows[id].Workload
		inCeph, _ := osdMap.Find(id)
		purged := unreachable == "" && inCeph.UUID != workload.Record.UUID

		// An OSD that is being removed reserves no disk. Its removal may even need the new disk as another OSD.
		requests := spec.Requests(workload.Deployment.Annotations)
		removed := slices.Contains(requests, spec.Remove)
		if !workload.Scanned() || workload.OnPVC || purged || removed {
			continue
		}

		occupant := wire.Occupant{
			OSD:       id,
			UUID:      workload.Record.UUID,
			UpFrom:    inCeph.UpFrom,
			Data:      workload.Record.Data.Location(),
			Neighbors: workload.Record.Neighbors,
		}
		if slices.Contains(requests, spec.Replace) {
			occupant.With = workload.Deployment.Annotations[names.ReplaceWithAnnotation]
		}
		if part := workload.Record.MetadataPart(); part != nil {
			occupant.Metadata = part.Location()
		}
		byHost[workload.Host] = append(byHost[workload.Host], occupant)
	}

	occupants := map[string][]wire.Occupant{}
	for _, node := range nodes {
		pending := scan.IDs(observed.Slots[node.Name])
		occupants[node.Name] = slices.DeleteFunc(slices.Clone(byHost[node.Host]), func(occupant wire.Occupant) bool { return slices.Contains(pending, occupant.OSD) })
	}
	return occupants, nil
}
