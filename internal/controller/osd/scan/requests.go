package scan

import (
	"reflect"
	"slices"

	batchv1 "k8s.io/api/batch/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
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

// RequestOf returns the request of a node's prepare Job. It is empty for any other Job.
func RequestOf(job *batchv1.Job) wire.Provision {
	for _, c := range job.Spec.Template.Spec.Containers {
		for _, e := range c.Env {
			var req wire.Provision
			if e.Name == wire.Env && wire.Decode(e.Value, &req) == nil {
				return req
			}
		}
	}
	return wire.Provision{}
}

// wipeWithdrawn reports whether a Job may wipe disks that the current request spares.
func wipeWithdrawn(job *batchv1.Job, current wire.Provision) bool {
	req := RequestOf(job)
	sameRequest := job.Labels[names.RequestLabel] == current.Labels[names.RequestLabel]
	if len(req.Wipe) == 0 || sameRequest {
		return false
	}
	return !slices.Equal(req.Wipe, current.Wipe) || !reflect.DeepEqual(req.Selection, current.Selection)
}
