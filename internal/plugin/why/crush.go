package why

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// crushMismatch returns the operator's report of OSDs that are not in the CRUSH host of their node, or nil. It is a
// warning, because all I/O is served.
func (q *inquiry) crushMismatch(namespace string) *Finding {
	cl := q.cephCluster(namespace)
	r := findReport(cl, names.ConditionCRUSHHostMismatch)
	if r == nil {
		return nil
	}
	return reportFinding(cl, *r).anyProblemAsWarning()
}

// crushMismatchOfOSD returns the result of crushMismatch if it concerns an OSD, and otherwise nil. It does if the OSD shares
// its node with OSDs of another CRUSH host.
func (q *inquiry) crushMismatchOfOSD(namespace, id string) *Finding {
	f := q.crushMismatch(namespace)
	if f == nil {
		return nil
	}

	var own appsv1.Deployment
	if _, found := q.get("Deployment", namespace, spec.App+"-"+id, &own); !found {
		return nil
	}
	var neighbors appsv1.DeploymentList
	sameNode := client.MatchingLabels{"app": spec.App, names.FailureDomainLabel: own.Labels[names.FailureDomainLabel]}
	if !q.list(f, &neighbors, client.InNamespace(namespace), sameNode) {
		return f
	}

	buckets := q.ceph(namespace).crushTree.Buckets("host")
	inOtherBucket := func(d appsv1.Deployment) bool {
		bucket := buckets["osd."+d.Labels[names.OSDIDLabel]]
		return bucket != "" && bucket != buckets["osd."+id]
	}
	if !slices.ContainsFunc(neighbors.Items, inOtherBucket) {
		return nil
	}
	return f
}
