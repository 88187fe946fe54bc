// Package inventory joins what is known of a cluster's OSDs into one row per ID: the disks that carry the ID,
// its entry in Ceph's OSD map, and its Deployment with the state of a request.
//
// Rows are built from the objects that the caller has read, and are exactly as fresh as those. They choose
// nothing: which disk an OSD starts from is left to internal/controller/osd/plan.
package inventory

import (
	"cmp"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// OSD is the row of one OSD ID. Its records are shared between controllers, and must not be modified.
type OSD struct {
	// Disks holds the records with this ID that nodes report and PVCs hold, sorted by UUID and node.
	// They include those of old disks, and a node's report is untrusted.
	Disks    []reports.Record
	Ceph     State
	Workload Workload
}

// CurrentDisk returns the record of the disk that the OSD's Deployment was made for. It prefers the node's report to the copy
// on the Deployment, because the disk's name can have changed since.
func (o OSD) CurrentDisk() reports.Record {
	own := o.Workload.Record
	for _, disk := range o.Disks {
		sameHost := own.Host == "" || disk.Host == own.Host
		if disk.UUID == own.UUID && sameHost {
			return disk
		}
	}
	return own
}

// State is an OSD's entry in the OSD map. It is zero if there is none, and also if the map was not read.
type State struct {
	Exists    bool
	UUID      string
	Up, In    bool
	Destroyed bool
	// Booted is true if the OSD has been up at least once.
	Booted bool
}

// Down reports whether the OSD exists, is not destroyed, and is not up.
func (s State) Down() bool { return s.Exists && !s.Destroyed && !s.Up }

// Workload is an OSD's Deployment. It is zero if there is none.
type Workload struct {
	// Deployment is shared with the informer cache.
	Deployment *appsv1.Deployment
	// Record is the disk that the Deployment was made for. Its UUID is "" if that is unknown.
	Record reports.Record
	// Host is the hostname label that it is pinned to, or "".
	Host string
	// Replacing is true while an accepted replacement, removal or migration owns the Deployment.
	Replacing bool
	// Skipped means that it has the label ceph.rook.io/do-not-reconcile, Stopped that it is scaled to 0, and OnPVC that it runs on a PVC.
	Skipped, Stopped, OnPVC bool
}

// Exists reports whether the OSD has a Deployment.
func (w Workload) Exists() bool { return w.Deployment != nil }

// Scanned reports whether Record is one that this operator has written. Otherwise there is none, or it is Rook's, which names
// no disk.
func (w Workload) Scanned() bool { return w.Record.UUID != "" && !w.Record.Unscanned }

// Rows holds the OSDs by ID. An ID of which nothing is known has the zero row.
type Rows map[int]OSD

// IDs returns the sorted IDs.
func (rows Rows) IDs() []int { return slices.Sorted(maps.Keys(rows)) }

// DisksOn returns the disk records of a node, sorted by ID and UUID.
func (rows Rows) DisksOn(node string) []reports.Record {
	var disks []reports.Record
	for _, row := range rows {
		for _, record := range row.Disks {
			if record.Node == node {
				disks = append(disks, record)
			}
		}
	}
	slices.SortStableFunc(disks, compareDisks)
	return disks
}

func compareDisks(a, b reports.Record) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.UUID, b.UUID), cmp.Compare(a.Node, b.Node))
}

// AddDisks adds records to their rows, which must have their workloads already.
func (rows Rows) AddDisks(disks ...reports.Record) {
	for _, record := range disks {
		row := rows[record.ID]
		row.Disks = append(row.Disks, keepParts(record, row.Workload.Record))
		rows[record.ID] = row
	}

	for _, row := range rows {
		slices.SortStableFunc(row.Disks, compareDisks)
	}
}

// keepParts returns record with a missing DB or WAL filled in from the same OSD's previous record. The
// node stops reporting them when their device fails, and nothing else records what was on it.
func keepParts(record, before reports.Record) reports.Record {
	if record.UUID == "" || record.UUID != before.UUID {
		return record
	}

	// Neighbors lists the unused disks that were there already, and so are no replacement. The earlier list is kept when a part
	// is lost, because a disk that has been added since then may be the replacement of the failed device.
	lostDB := record.DB == nil && before.DB != nil
	lostWAL := record.WAL == nil && before.WAL != nil
	if lostDB || lostWAL {
		record.Neighbors = before.Neighbors
	}

	record.DB = cmp.Or(record.DB, before.DB)
	record.WAL = cmp.Or(record.WAL, before.WAL)
	return record
}

// AddCeph adds the entries of an OSD map.
func (rows Rows) AddCeph(osdMap cephosd.Map) {
	for _, entry := range osdMap.OSDs {
		row := rows[entry.ID]
		row.Ceph = State{Exists: true, UUID: entry.UUID, Up: bool(entry.Up), In: bool(entry.In), Destroyed: entry.Destroyed(), Booted: entry.UpFrom > 0}
		rows[entry.ID] = row
	}
}

// Join returns the rows of the cluster fsid, without Ceph's state. unreadable has an error for each
// report that is left out.
func (p *Parser) Join(objects Objects, fsid string) (rows Rows, unreadable []error) {
	var disks []reports.Record
	for _, name := range slices.Sorted(maps.Keys(objects.Reports)) {
		records, err := p.report(objects.Reports[name])
		if err != nil {
			unreadable = append(unreadable, err)
			continue
		}
		for _, record := range records {
			if record.FSID == fsid {
				disks = append(disks, withHost(record, objects.Nodes[record.Node]))
			}
		}
	}

	rows = p.Workloads(objects.Deployments)
	rows.AddDisks(objects.Sets.Records(fsid, disks)...)
	return rows, unreadable
}

// withHost completes a reported record from its node, which is nil if it does not exist.
func withHost(record reports.Record, node *corev1.Node) reports.Record {
	if node == nil {
		record.NodeGone = true
		return record
	}
	record.Host = node.Labels[corev1.LabelHostname]
	return record
}

// Workloads returns rows that have only their workloads.
func (p *Parser) Workloads(deployments map[int]*appsv1.Deployment) Rows {
	rows := make(Rows, len(deployments))
	for id, deployment := range deployments {
		rows[id] = OSD{Workload: Workload{
			Deployment: deployment,
			Record:     p.recordOf(deployment),
			Host:       spec.HostOf(deployment),
			Replacing:  spec.Replacing(deployment.Annotations),
			Skipped:    kube.Skipped(deployment),
			Stopped:    ptr.Deref(deployment.Spec.Replicas, 1) == 0,
			OnPVC:      deployment.Labels[names.PVCLabel] != "",
		}}
	}
	return rows
}

// recordOf returns the operator's record on a Deployment, or else Rook's, or else the zero value.
func (p *Parser) recordOf(deployment *appsv1.Deployment) reports.Record {
	host := spec.HostOf(deployment)
	if own := p.annotation(deployment); own.UUID != "" {
		return reports.OnHost(own, host)
	}

	rook, ok := spec.RookRecord(deployment)
	canBePlaced := host != "" || rook.Volumes != nil
	if !ok || !canBePlaced {
		return reports.Record{}
	}

	// Its node may be cordoned or no longer in spec.storage, so adoption cannot wait for a scan.
	return reports.Record{OSD: rook, Node: host, Host: host, Unscanned: true}
}
