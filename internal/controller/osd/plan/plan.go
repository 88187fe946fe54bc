// Package plan decides which OSD Deployments to create, keep or leave alone. Each OSD has a
// single writer, which acts on these decisions.
//
// The package is pure. An OSD starts only from a record whose UUID matches the OSD map; any other
// disk with that ID is stale. A missing response from Ceph never causes a change.
package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Action is what to do with an OSD.
type Action string

// Possible actions.
const (
	Create   Action = "Create"  // create the Deployment
	Keep     Action = "Keep"    // keep the Deployment, updating it if needed
	Rebuild  Action = "Rebuild" // point the Deployment at the OSD's new disk
	Leave    Action = "Leave"   // managed by the user or a replacement
	Ignore   Action = "Ignore"  // a record from which nothing is started
	Conflict Action = "Ask"     // needs manual intervention
)

// Decision is the action chosen for one OSD ID.
type Decision struct {
	ID     int
	Action Action
	// Record is the disk that the OSD runs from. It is zero for Leave and Ignore, and if the disk is not known.
	Record reports.Record
	// Why is the user-facing explanation for actions other than Create and Keep.
	Why string
}

// Decide returns one decision for each ID that has a disk or a Deployment, in the order of IDs.
// Rows without Ceph's state start no OSD and change no Deployment's disk.
func Decide(osds inventory.Rows) []Decision {
	var decisions []Decision
	for _, id := range osds.IDs() {
		if osd := osds[id]; len(osd.Disks) > 0 || osd.Workload.Exists() {
			decisions = append(decisions, decide(id, osd))
		}
	}
	return decisions
}

// decide chooses the action for one OSD. It first handles the OSDs that must not be touched, and then compares the disks with Ceph.
func decide(id int, osd inventory.OSD) Decision {
	workload := osd.Workload
	hasDeployment := workload.Exists()
	records := osd.Disks
	decision := Decision{ID: id}

	if workload.Replacing {
		decision.Action = Leave
		decision.Why = "its disk is being replaced"
		return decision
	}
	if workload.Skipped {
		decision.Action = Leave
		decision.Why = "its Deployment has the label " + names.DoNotReconcileLabel
		return decision
	}

	if workload.OnPVC {
		// A node's device scan also reports the PVCs that are attached to the node, as if they were its own disks. Those records are dropped.
		records = slices.DeleteFunc(slices.Clone(records), func(r reports.Record) bool { return !r.OnPVC() && r.UUID == workload.Record.UUID })
		adopted := workload.Record.OnPVC() && !workload.Record.Unscanned
		reportedOnPVCs := slices.ContainsFunc(records, reports.Record.OnPVC)
		if !adopted && !reportedOnPVCs {
			decision.Action = Leave
			decision.Why = "its PVCs have not been adopted, and a host OSD's template would detach the volume"
			return decision
		}
	}

	// A disk is current if it has the UUID that Ceph knows for this ID. The order of the cases matters: the first three handle
	// several current disks and none, so the others can rely on exactly one.
	current, why := currentDisks(id, osd.Ceph, records)
	switch {
	case len(current) > 1:
		decision.Action = Conflict
		decision.Why = fmt.Sprintf("osd.%d (%s) is reported by %s; it will not be started on a new node; "+
			"if its disk was moved, set the annotation %s of the CephCluster to a new value to rescan all nodes",
			id, current[0].UUID, nodesOf(current), names.RescanAnnotation)
		if i := slices.IndexFunc(current, func(r reports.Record) bool { return r.Host == workload.Host }); i >= 0 {
			decision.Why += fmt.Sprintf("; if node %s is down or cordoned and so cannot be scanned, delete its outdated report, ConfigMap %s",
				current[i].Node, spec.StatusMap(current[i].Node))
		}
		decision.Record = workload.Record
	case len(current) == 0 && hasDeployment:
		// The disk may be missing or merely unreported. Neither is a reason to change the Deployment.
		decision.Action = Keep
		decision.Record = workload.Record
		decision.Why = why
	case len(current) == 0:
		decision.Action = Ignore
		decision.Why = why
	case !hasDeployment && current[0].NodeGone:
		decision.Action = Ignore
		decision.Why = fmt.Sprintf("osd.%d was on node %s, which does not exist any more", id, current[0].Node)
	case !hasDeployment:
		decision.Action = Create
		decision.Record = current[0]
	case osd.Ceph.Up && movedToOtherHost(workload, current[0]):
		// The report is not trusted: any node can learn the UUID, and would get the OSD's keys with its pod.
		decision.Action = Conflict
		decision.Record = workload.Record
		decision.Why = fmt.Sprintf("osd.%d is reported by node %s but is up on host %s; it moves only when it is down", id, current[0].Node, workload.Host)
	case workload.Record.UUID == current[0].UUID || workload.Record.UUID == "":
		// The Deployment is for this disk, or does not record its disk yet.
		decision.Action = Keep
		decision.Record = current[0]
	default:
		decision.Action = Rebuild
		decision.Record = current[0]
		decision.Why = fmt.Sprintf("osd.%d has a new disk: uuid %s instead of %s", id, current[0].UUID, workload.Record.UUID)
	}

	return decision
}

// movedToOtherHost reports whether record places the Deployment's OSD on another host.
func movedToOtherHost(workload inventory.Workload, record reports.Record) bool {
	return workload.Record.UUID == record.UUID && workload.Host != "" && !record.NodeGone && record.Host != workload.Host
}

// currentDisks returns the records whose UUID matches the OSD map, and why the others were rejected.
func currentDisks(id int, inCeph inventory.State, records []reports.Record) (current []reports.Record, why string) {
	switch {
	case !inCeph.Exists:
		return nil, fmt.Sprintf("Ceph has no osd.%d", id)
	case inCeph.Destroyed:
		return nil, fmt.Sprintf("osd.%d is destroyed and waits for a new disk", id)
	}

	for _, record := range records {
		if record.UUID == inCeph.UUID {
			current = append(current, record)
			continue
		}
		if record.NodeGone {
			continue
		}
		why = fmt.Sprintf("the disk %s on %s carries osd.%d with uuid %s, but Ceph knows %s: it is an old disk",
			record.Data.Path, record.Node, id, record.UUID, inCeph.UUID)
	}

	// A moved disk is reported by its new node. A deleted node's report is used only if no other
	// node reports the disk.
	onExistingNodes := slices.DeleteFunc(slices.Clone(current), func(record reports.Record) bool { return record.NodeGone })
	if len(onExistingNodes) > 0 {
		current = onExistingNodes
	}
	return current, why
}

func nodesOf(records []reports.Record) string {
	var nodes []string
	for _, r := range records {
		nodes = append(nodes, r.Node)
	}
	slices.Sort(nodes)
	return "nodes " + strings.Join(nodes, " and ")
}
