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

// Restarts returns the nodes to scan because the operator has a new pod, as users of Rook expect. created is the creation time
// of that pod. It is the value of every entry and becomes part of the node's request, so each pod scans each node once.
//
// A restarted container keeps its pod, and causes no scan. Neither does a replica whose pod is older than the one that
// caused the last scan.
func Restarts(cl *cephv1.CephCluster, observed Observed, created int64) map[string]int64 {
	restarts := map[string]int64{}
	scansLeft := maxRestartScans
	for _, job := range observed.Jobs {
		// Running Jobs count against the limit, but a slow one does not, so that a hung node cannot delay the others for long.
		_, _, ended := kube.JobEnd(job)
		if !ended && observed.Now.Sub(job.CreationTimestamp.Time) < slowScanThreshold {
			scansLeft--
		}
	}

	for _, node := range observed.Resolved.Nodes {
		job := observed.Jobs[node.Name]
		report := observed.Reports[node.Name]
		if kube.JobUnfinished(job) || lastRestart(observed, node) >= created {
			continue
		}

		// A node that is scanned for another reason does not count against the limit.
		request, hash := requestFor(cl, observed, node)
		jobHasRequest := job != nil && job.Labels[names.RequestLabel] == hash
		scannedAnyway := report.Request != hash && !jobHasRequest
		if !scannedAnyway {
			if scansLeft <= 0 || !mayRescanOnRestart(observed, node, request) {
				continue
			}
			scansLeft--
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

// lastRestart returns the creation time of the newest operator pod for which the node has been or is being scanned, or 0.
func lastRestart(observed Observed, node selection.Node) int64 {
	last, _ := strconv.ParseInt(observed.Reports[node.Name].Labels[names.AfterRestartLabel], 10, 64)
	if job := observed.Jobs[node.Name]; job != nil {
		requested, _ := strconv.ParseInt(job.Labels[names.AfterRestartLabel], 10, 64)
		return max(last, requested)
	}
	return last
}
