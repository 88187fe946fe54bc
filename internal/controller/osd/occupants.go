package osd

import (
	"context"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// readOccupants returns the existing OSDs of the nodes that are about to be scanned, by node name. If the user has swapped the
// disk of such an OSD, the scan must keep the new disk for that OSD, and not turn it into another one.
//
// OSDs that are up are included, because Ceph may notice a swap later than the scan does. OSDs that already wait for a
// replacement disk are left out, because the request lists them as pending.
//
// If the scans must wait for Ceph, waitForCeph is why it is unreachable.
func (c *Provisioner) readOccupants(
	ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed scan.Observed,
) (occupants map[string][]wire.Occupant, waitForCeph string, err error) {
	hasNoKnownOSD := func(node selection.Node) bool {
		_, reported := observed.Reports[node.Name]
		return !reported && !observed.OSDHosts[node.Host]
	}
	nodes := slices.DeleteFunc(scan.Starting(cl, observed), hasNoKnownOSD)
	if len(nodes) == 0 {
		return nil, "", nil
	}

	objects, err := inventory.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return nil, "", err
	}
	rows, _ := c.Inventory.Join(objects, observed.Cluster.FSID) // an unreadable report must not prevent the scan that replaces it
	osdMap, unreachable := cephosd.Recent(ctx, cluster.Recent())

	byHost := map[string][]wire.Occupant{}
	for _, id := range rows.IDs() {
		var annotations map[string]string
		if workload := rows[id].Workload; workload.Exists() {
			annotations = workload.Deployment.Annotations
		}

		// An OSD that is being removed reserves no disk. Its removal may even need the new disk as another OSD.
		requests := spec.Requests(annotations)
		if slices.Contains(requests, spec.Remove) {
			continue
		}

		inCeph, _ := osdMap.Find(id)
		for _, record := range hostDisksOf(rows[id]) {
			purged := unreachable == nil && inCeph.UUID != record.UUID
			if purged {
				continue
			}

			occupant := wire.Occupant{
				OSD:       id,
				UUID:      record.UUID,
				UpFrom:    inCeph.UpFrom,
				Data:      record.Data.Location(),
				Neighbors: record.Neighbors,
			}
			if slices.Contains(requests, spec.Replace) {
				occupant.With = annotations[names.ReplaceWithAnnotation]
			}
			if part := record.MetadataPart(); part != nil {
				occupant.Metadata = part.Location()
			}
			byHost[record.Host] = append(byHost[record.Host], occupant)
		}
	}

	occupants = map[string][]wire.Occupant{}
	for _, node := range nodes {
		pending := scan.IDs(observed.Slots[node.Name])
		occupants[node.Name] = slices.DeleteFunc(slices.Clone(byHost[node.Host]), func(occupant wire.Occupant) bool { return slices.Contains(pending, occupant.OSD) })

		// A scan replaces the node's report, which is the only record of a swapped disk until its OSD has a Deployment. Without
		// Ceph, no Deployment is created, and a purged OSD cannot be told from one that exists.
		lacksDeployment := func(occupant wire.Occupant) bool { return !rows[occupant.OSD].Workload.Exists() }
		if unreachable != nil && slices.ContainsFunc(occupants[node.Name], lacksDeployment) {
			return nil, unreachable.Error(), nil
		}
	}
	return occupants, "", nil
}

// hostDisksOf returns the records that place an OSD on the disks of a host. Usually that is the record on its Deployment.
//
// Without a Deployment, the nodes' reports count. Another controller creates the Deployment from those reports, and a scan
// can start before it has, for example when a deleted CephCluster is created again.
func hostDisksOf(osd inventory.OSD) []reports.Record {
	workload := osd.Workload
	if !workload.Exists() {
		return slices.DeleteFunc(slices.Clone(osd.Disks), func(record reports.Record) bool { return record.OnPVC() || record.NodeGone })
	}

	if !workload.Scanned() || workload.OnPVC {
		return nil
	}
	return []reports.Record{workload.Record}
}
