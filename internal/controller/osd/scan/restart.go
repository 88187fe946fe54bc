package scan

import (
	"strconv"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// maxRestartScans limits the prepare Jobs that run at once because the operator has restarted.
const maxRestartScans = 10

// Restarts returns the nodes whose next request is to name the operator's pod, with the time at which
// that was created. Such a request is new, so each pod scans each node once, as users of Rook expect.
// A container that crashes keeps its pod, and a replica's older pod asks for nothing.
func Restarts(cl *cephv1.CephCluster, observed Observed, created int64) map[string]int64 {
	restarts := map[string]int64{}
	room := maxRestartScans
	for _, job := range observed.Jobs {
		// A Job that hangs delays no other node for long.
		if _, _, ended := kube.JobEnd(job); !ended && observed.Now.Sub(job.CreationTimestamp.Time) < slowScanThreshold {
			room--
		}
	}
	for _, n := range observed.Resolved.Nodes {
		job := observed.Jobs[n.Name]
		report := observed.Reports[n.Name]
		if _, _, ended := kube.JobEnd(job); lastRestart(observed, n) >= created || (job != nil && !ended) {
			continue
		}
		switch req, hash := requestFor(cl, observed, n); {
		case report.Request != hash && (job == nil || job.Labels[names.RequestLabel] != hash): // it is scanned anyway
		case len(req.Wipe) > 0, osdsBeingReplaced(observed, n) != "", observed.UnknownSlots[n.Host] != "", observed.Resolved.Waiting[n.Name] != "", room <= 0:
			continue // only the user repeats a wipe, and a replacement has its own scans
		default:
			room--
		}
		restarts[n.Name] = created
	}
	return restarts
}

// lastRestart returns the latest names.AfterRestartLabel of a node's Job and report, or 0.
func lastRestart(observed Observed, n selection.Node) int64 {
	last, _ := strconv.ParseInt(observed.Reports[n.Name].Labels[names.AfterRestartLabel], 10, 64)
	if job := observed.Jobs[n.Name]; job != nil {
		requested, _ := strconv.ParseInt(job.Labels[names.AfterRestartLabel], 10, 64)
		return max(last, requested)
	}
	return last
}
