package osd

import (
	"cmp"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// upCondition returns the OSDsUp condition, which exists while an OSD is down, stopped, destroyed
// or purged outside a replacement.
func upCondition(cl *cephv1.CephCluster, observed DaemonObserved) kit.Condition {
	condition := kit.Condition{Type: names.ConditionOSDsUp}
	var parts []string
	add := func(reason, problem, hint string) {
		condition.Status = metav1.ConditionFalse
		condition.Reason = cmp.Or(condition.Reason, reason)
		parts = append(parts, cephv1.WithHint(problem, hint))
	}

	if _, down := osdsNotUp(observed); len(down) > 0 {
		hint := fmt.Sprintf("run kubectl castellan why osd.%d if this lasts", down[0])
		if hours := cl.Spec.Storage.FlappingRestartIntervalHours; hours > 0 {
			hint += fmt.Sprintf("; spec.storage.flappingRestartIntervalHours keeps a flapping OSD down for %d hours, or until its pod is deleted", hours)
		}
		add("OSDDown", osdNames(down)+" went down", hint)
	}

	// An OSD that was destroyed or purged by mistake still has its data on its disk.
	const keepDisk = "keep its disk as it is until all PGs are active+clean, because it may have the only copy of some; then "
	kubectl := "kubectl -n " + observed.Cluster.Namespace
	for _, id := range observed.OSDs.IDs() {
		inCeph := observed.OSDs[id].Ceph
		workload := observed.OSDs[id].Workload
		if workload.Replacing || inCeph.Up {
			continue
		}

		name := ceph.OSDName(id)
		deleteDeployment := kubectl + " delete deployment " + spec.Name(id)
		switch {
		case inCeph.Destroyed:
			add("OSDDestroyed", name+" was destroyed outside a replacement", keepDisk+fmt.Sprintf("wipe or swap the disk, and run "+
				"`kubectl castellan -n %s ceph osd purge %d --yes-i-really-mean-it`, `%s` and `%s annotate --overwrite cephcluster %s %s=$(date +%%s)`",
				observed.Cluster.Namespace, id, deleteDeployment, kubectl, observed.Cluster.Name, names.RescanAnnotation))
		case !inCeph.Exists && workload.Exists():
			add("OSDPurged", name+" no longer exists in Ceph", keepDisk+"run `"+deleteDeployment+"`")
		case workload.Stopped:
			add("OSDStopped", name+" is scaled to 0", "start it with `"+kubectl+" scale deployment "+spec.Name(id)+" --replicas=1`")
		case !workload.Exists() && inCeph.Booted && observed.Desired[id] == nil:
			add("OSDDown", name+" is down and no node reports its disk", "attach the disk, or see "+names.DocsURL+"operations/troubleshooting.md#an-osd-is-down")
		}
	}

	// A purged OSD on PVCs may have lost its Deployment too. Only its PVCs then remain.
	for _, member := range observed.Sets.Members {
		preparedForCluster := member.UUID != "" && member.FSID == observed.Cluster.FSID
		goneFromCeph := observed.MapRead && observed.OSDs[member.ID].Ceph.UUID != member.UUID
		if preparedForCluster && member.Deployment == nil && goneFromCeph {
			problem := fmt.Sprintf("PVC %s holds an osd.%d that Ceph no longer has", member.Volumes.Data, member.ID)
			add("OSDPurged", problem, keepDisk+"delete the OSD's PVCs to get a new OSD")
		}
	}

	condition.Message = kit.FewOf(parts, "; ")
	condition.Hint = cephv1.HintOf(condition.Message)
	return condition
}
