package osd

import (
	"cmp"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// upCondition returns the OSDsUp condition, which exists while an OSD is down, stopped, destroyed
// or purged outside a replacement.
func upCondition(cl *cephv1.CephCluster, observed DaemonObserved) kit.Condition {
	c := kit.Condition{Type: names.ConditionOSDsUp}
	var parts []string
	add := func(reason, format string, args ...any) {
		c.Status = metav1.ConditionFalse
		c.Reason = cmp.Or(c.Reason, reason)
		parts = append(parts, fmt.Sprintf(format, args...))
	}
	if _, down := osdsNotUp(observed); len(down) > 0 {
		add("OSDDown", "%s went down", osdNames(down))
		hint := fmt.Sprintf("run kubectl castellan why osd.%d if this lasts", down[0])
		if hours := cl.Spec.Storage.FlappingRestartIntervalHours; hours > 0 {
			hint += fmt.Sprintf("; spec.storage.flappingRestartIntervalHours keeps a flapping OSD down for %d hours, or until its pod is deleted", hours)
		}
		parts[0] = cephv1.WithHint(parts[0], hint)
	}
	kubectl := "kubectl -n " + observed.Cluster.Namespace
	for _, id := range observed.OSDs.IDs() {
		known := observed.OSDs[id].Ceph
		live := observed.OSDs[id].Workload
		if live.Replacing || known.Up {
			continue
		}
		switch {
		case known.Destroyed:
			add("OSDDestroyed",
				"osd.%[1]d was destroyed outside a replacement. To reprovision its wiped or new disk, "+
					"run `kubectl castellan -n %[6]s ceph osd purge %[1]d --yes-i-really-mean-it`, "+
					"`%[2]s delete deployment %[3]s` and `%[2]s annotate --overwrite cephcluster %[4]s %[5]s=$(date +%%s)`",
				id, kubectl, spec.Name(id), observed.Cluster.Name, names.RescanAnnotation, observed.Cluster.Namespace)
		case !known.Exists && live.Exists():
			add("OSDPurged", "osd.%d no longer exists in Ceph: run `%s delete deployment %s`", id, kubectl, spec.Name(id))
		case live.Stopped:
			add("OSDStopped", "osd.%d is scaled to 0: start it with `%s scale deployment %s --replicas=1`", id, kubectl, spec.Name(id))
		case !live.Exists() && known.Booted && observed.Desired[id] == nil:
			hint := "attach the disk, or see " + names.DocsURL + "operations/troubleshooting.md#an-osd-is-down"
			add("OSDDown", "%s", cephv1.WithHint(fmt.Sprintf("osd.%d is down and no node reports its disk", id), hint))
		}
	}
	for _, m := range observed.Sets.Members {
		if m.UUID != "" && m.FSID == observed.Cluster.FSID && m.Deployment == nil && observed.MapRead && observed.OSDs[m.ID].Ceph.UUID != m.UUID {
			add("OSDPurged", "PVC %s holds an osd.%d that Ceph no longer has: once all PGs are active+clean, delete the OSD's PVCs to get a new OSD",
				m.Volumes.Data, m.ID)
		}
	}
	c.Message = kit.FewOf(parts, "; ")
	return c
}
