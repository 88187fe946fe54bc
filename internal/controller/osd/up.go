package osd

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// upCondition returns the OSDsUp condition, which exists while an OSD is down, stopped, destroyed
// or purged outside a replacement.
func upCondition(cl *cephv1.CephCluster, observed DaemonObserved) kit.Condition {
	var problems []cephv1.Problem
	add := func(reason string, id int, message string, remedy advice.Remedy) {
		problems = append(problems, cephv1.Problem{Reason: reason, Subject: ceph.OSDName(id), Message: message, Remedy: remedy})
	}

	_, down := osdsNotUp(observed)
	for _, id := range down {
		var remedy advice.Remedy
		if hours := cl.Spec.Storage.FlappingRestartIntervalHours; hours > 0 {
			remedy = advice.Do("spec.storage.flappingRestartIntervalHours keeps a flapping OSD down for %d hours, or until its pod is deleted", hours)
		}
		add("OSDDown", id, ceph.OSDName(id)+" went down", remedy)
	}

	// An OSD that was destroyed or purged by mistake still has its data on its disk.
	keepDisk := advice.Do("keep its disk as it is until all PGs are active+clean, because it may have the only copy of some")
	for _, id := range observed.OSDs.IDs() {
		inCeph := observed.OSDs[id].Ceph
		workload := observed.OSDs[id].Workload
		if workload.Replacing || inCeph.Up {
			continue
		}

		name := ceph.OSDName(id)
		deleteDeployment := advice.Do("then delete its Deployment").Kubectl(cl.Namespace, "delete deployment %s", spec.Name(id))
		switch {
		case inCeph.Destroyed:
			add("OSDDestroyed", id, name+" was destroyed outside a replacement", keepDisk.Then("then wipe or swap the disk, and purge the OSD").
				Plugin(cl.Namespace, "ceph osd purge %d --yes-i-really-mean-it", id).And(deleteDeployment).And(scan.Rescan(cl)))
		case !inCeph.Exists && workload.Exists():
			add("OSDPurged", id, name+" no longer exists in Ceph", keepDisk.And(deleteDeployment))
		case workload.Stopped:
			add("OSDStopped", id, name+" is scaled to 0", advice.Do("start it").Kubectl(cl.Namespace, "scale deployment %s --replicas=1", spec.Name(id)))
		case !workload.Exists() && inCeph.Booted && observed.Desired[id] == nil:
			add("OSDDown", id, name+" is down and no node reports its disk", advice.Do("attach the disk").Guide("operations/troubleshooting.md#an-osd-is-down"))
		}
	}

	// A purged OSD on PVCs may have lost its Deployment too. Only its PVCs then remain.
	for _, member := range observed.Sets.Members {
		preparedForCluster := member.UUID != "" && member.FSID == observed.Cluster.FSID
		goneFromCeph := observed.MapRead && observed.OSDs[member.ID].Ceph.UUID != member.UUID
		if preparedForCluster && member.Deployment == nil && goneFromCeph {
			problem := fmt.Sprintf("PVC %s holds an osd.%d that Ceph no longer has", member.Volumes.Data, member.ID)
			add("OSDPurged", member.ID, problem, keepDisk.Then("then delete the OSD's PVCs to get a new OSD"))
		}
	}

	return kit.Reporting(names.ConditionOSDsUp, problems...)
}
