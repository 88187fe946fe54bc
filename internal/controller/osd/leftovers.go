package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// findLeftovers adds to observed.Leftovers what remains of nodes that have no OSD any more and were deleted or taken out of
// spec.storage.nodes. A node's report would block the cluster's cleanup, so it is deleted. Its prepare Job follows in a later
// reconcile, once the report is gone.
func (c *Provisioner) findLeftovers(
	ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, jobs []batchv1.Job,
	statusMaps map[string]*corev1.ConfigMap, observed *scan.Observed,
) error {
	kept, err := c.nodesInUse(ctx, cl, cmp.Or(cluster.Settings.HostnameLabel, corev1.LabelHostname), observed)
	if err != nil {
		return err
	}

	keptMaps := sets.New[string]()
	keptJobs := sets.New[string]()
	for _, node := range kept {
		keptMaps.Insert(spec.StatusMap(node))
		keptJobs.Insert(spec.JobName(node))
	}

	for i := range jobs {
		job := &jobs[i]
		if keptJobs.Has(job.Name) {
			continue
		}

		// A Job that still runs keeps its report, because it may yet create OSDs.
		report := spec.RequestOf[wire.Provision](job).ConfigMap
		if _, _, ended := kube.JobEnd(job); !ended {
			keptMaps.Insert(report)
		} else if report != "" && statusMaps[report] == nil && job.DeletionTimestamp == nil {
			observed.Leftovers = append(observed.Leftovers, &batchv1.Job{Namespace: job.Namespace, Name: job.Name, UID: job.UID})
		}
	}

	// A reported OSD keeps its report, unless a node in use reports its disk or this cluster's OSD map shows that it is gone.
	readMap := sync.OnceValues(func() (cephosd.Map, error) { return cephosd.Recent(ctx, cluster.Recent()) })
	onKeptNodes := sync.OnceValue(func() sets.Set[string] { return reportedUUIDs(statusMaps, keptMaps) })
	mayStillExist := func(record reports.Record) bool {
		if onKeptNodes().Has(record.UUID) {
			return false // its disk is in another node now
		}

		osdMap, err := readMap()
		inCeph, _ := osdMap.Find(record.ID)
		return err != nil || osdMap.FSID != record.FSID || inCeph.UUID == record.UUID
	}

	for _, name := range sets.List(sets.KeySet(statusMaps).Difference(keptMaps)) {
		records, err := reports.Records(statusMaps[name])
		if err != nil {
			continue // an unreadable report may list OSDs
		}

		// An unfinished scan may have created OSDs that it has not reported.
		completed := scan.ReadReport(statusMaps[name]).State == "completed"
		if completed && !slices.ContainsFunc(records, mayStillExist) {
			observed.Leftovers = append(observed.Leftovers, statusMaps[name].DeepCopy())
		}
	}
	return nil
}

// nodesInUse names the nodes whose reports are kept: those that have OSD Deployments, and those that spec.storage covers, even
// if a taint or the placement excludes them for now. If such a node lost its report and were selected again, it would be
// scanned, and disks that the user has wiped would become OSDs.
func (c *Provisioner) nodesInUse(ctx context.Context, cl *cephv1.CephCluster, hostLabel string, observed *scan.Observed) ([]string, error) {
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}

	names := slices.Concat(slices.Sorted(maps.Keys(observed.OSDHosts)), slices.Sorted(maps.Keys(observed.Slots)))
	listed := sets.New[string]()
	for _, node := range cl.Spec.Storage.Nodes {
		listed.Insert(node.Name)
	}

	for i := range nodes.Items {
		node := &nodes.Items[i]
		inSpec := cl.Spec.Storage.UseAllNodes || listed.Has(node.Name) || listed.Has(node.Labels[hostLabel])
		hasOSDs := observed.OSDHosts[node.Labels[corev1.LabelHostname]]
		if inSpec || hasOSDs {
			names = append(names, node.Name)
		}
	}
	return names, nil
}

// reportedUUIDs returns the UUIDs of the OSDs in the named reports.
func reportedUUIDs(statusMaps map[string]*corev1.ConfigMap, named sets.Set[string]) sets.Set[string] {
	uuids := sets.New[string]()
	for name, cm := range statusMaps {
		if !named.Has(name) {
			continue
		}
		records, _ := reports.Records(cm) // an unreadable report shows no disk
		for _, r := range records {
			uuids.Insert(r.UUID)
		}
	}
	return uuids
}
