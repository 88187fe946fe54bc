package scan

import (
	"reflect"
	"slices"

	batchv1 "k8s.io/api/batch/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Outstanding returns the requests that nodes have yet to complete. It is for dry runs: Plan may first
// have to delete a node's earlier Job.
func Outstanding(cl *cephv1.CephCluster, observed Observed) (requests []wire.Provision) {
	for _, node := range observed.Resolved.Nodes {
		request, hash := requestFor(cl, observed, node)
		if !observed.Reports[node.Name].completes(hash) {
			requests = append(requests, request)
		}
	}
	return requests
}

// wipeWithdrawn reports whether a Job may wipe disks that the current request would spare, because the user has turned the wipe
// off or changed the selection since the Job was created.
func wipeWithdrawn(job *batchv1.Job, current wire.Provision) bool {
	request := spec.RequestOf[wire.Provision](job)
	sameRequest := job.Labels[names.RequestLabel] == current.Labels[names.RequestLabel]
	if len(request.Wipe) == 0 || sameRequest {
		return false
	}
	return !slices.Equal(request.Wipe, current.Wipe) || !reflect.DeepEqual(request.Selection, current.Selection)
}
