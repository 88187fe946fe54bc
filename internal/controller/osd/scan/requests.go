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
	for _, node := range observed.Resolved.Nodes {
		request, hash := requestFor(cl, observed, node)
		report := observed.Reports[node.Name]
		if report.Request != hash || report.State != "completed" {
			requests = append(requests, request)
		}
	}
	return requests
}

// RequestOf returns the request of a node's prepare Job. It is empty for any other Job.
func RequestOf(job *batchv1.Job) wire.Provision {
	for _, container := range job.Spec.Template.Spec.Containers {
		for _, env := range container.Env {
			var request wire.Provision
			if env.Name == wire.Env && wire.Decode(env.Value, &request) == nil {
				return request
			}
		}
	}
	return wire.Provision{}
}

// wipeWithdrawn reports whether a Job may wipe disks that the current request would spare, because the user has turned the wipe
// off or changed the selection since the Job was created.
func wipeWithdrawn(job *batchv1.Job, current wire.Provision) bool {
	request := RequestOf(job)
	sameRequest := job.Labels[names.RequestLabel] == current.Labels[names.RequestLabel]
	if len(request.Wipe) == 0 || sameRequest {
		return false
	}
	return !slices.Equal(request.Wipe, current.Wipe) || !reflect.DeepEqual(request.Selection, current.Selection)
}
