package scan

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Outstanding returns the requests that nodes have yet to complete. It is for dry runs: Plan may first
// have to delete a node's earlier Job.
func Outstanding(cl *cephv1.CephCluster, observed Observed) (requests []wire.Provision) {
	for _, n := range observed.Resolved.Nodes {
		req, hash := requestFor(cl, observed, n)
		if report := observed.Reports[n.Name]; report.Request != hash || report.State != "completed" {
			requests = append(requests, req)
		}
	}
	return requests
}
