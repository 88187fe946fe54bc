package scan

import (
	"strconv"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// maxRestartScans limits the prepare Jobs that run at once because the operator has restarted.
const maxRestartScans = 10

// Restarts returns the nodes to scan because the operator has a new pod. Each maps to created, the pod's
// creation time, which becomes part of the node's request. Each pod thus scans each node once, as users of
// Rook expect. A restarted container keeps its pod, and causes no scan; neither does a replica whose pod
// is older than the last scan's.
func Restarts(cl *cephv1.CephCluster, observed Observed, created int64) map[string]int64 {
	restarts := map[string]int64{}
	room := maxRestartScans
	for _, job := range observed.Jobs {
		// A Job that hangs delays no other node for long.
		_, _, ended := kube.JobEnd(job)
		if !ended && observed.Now.Sub(job.CreationTimestamp.Time) < slowScanThreshold {
			room--
		}
	}

	for _, node := range observed.Resolved.Nodes {
		job := observed.Jobs[node.Name]
		report := observed.Reports[node.Name]
		_, _, ended := kube.JobEnd(job)
		running := job != nil && !ended
		if running || lastRestart(observed, node) >= created {
			continue
		}

		// A node that is scanned for another reason does not count against the limit.
		request, hash := requestFor(cl, observed, node)
		jobHasRequest := job != nil && job.Labels[names.RequestLabel] == hash
		scannedAnyway := report.Request != hash && !jobHasRequest
		if !scannedAnyway {
			if room <= 0 || !mayRescanOnRestart(observed, node, request) {
				continue
			}
			room--
		}
		restarts[node.Name] = created
	}
	return restarts
}

// mayRescanOnRestart reports whether an operator restart may repeat a node's request. Only the user repeats
// a wipe, and a replacement has its own scans.
func mayRescanOnRestart(observed Observed, node selection.Node, request wire.Provision) bool {
	replacing := osdsBeingReplaced(observed, node) != "" || observed.UnknownSlots[node.Host] != ""
	acceptsPods := observed.Resolved.Waiting[node.Name] == ""
	return len(request.Wipe) == 0 && !replacing && acceptsPods
}

// lastRestart returns the latest names.AfterRestartLabel of a node's Job and report, or 0.
func lastRestart(observed Observed, node selection.Node) int64 {
	last, _ := strconv.ParseInt(observed.Reports[node.Name].Labels[names.AfterRestartLabel], 10, 64)
	if job := observed.Jobs[node.Name]; job != nil {
		requested, _ := strconv.ParseInt(job.Labels[names.AfterRestartLabel], 10, 64)
		return max(last, requested)
	}
	return last
}
