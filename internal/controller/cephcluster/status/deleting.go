package status

import (
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Teardown implements kit.Controller. It copies deletion progress from the lifecycle controller's
// reports. The Ceph status keeps its last known values because the daemons are being stopped.
func (*Controller) Teardown(cl *cephv1.CephCluster, _ Observed) kit.Plan {
	next := cl.DeepCopy()
	next.Status.BlockedBy = nil
	reportDeletion(cl, &next.Status)
	return kit.Plan{Status: next, Conditions: []kit.Condition{{Type: names.ConditionDegraded}}}
}

// planBeforeTeardown reports on a cluster that is being deleted, but still serves because its teardown has not started.
// The deletion comes first in the message and the blockers. The lifecycle component reports that deletion, so it is left
// out of the readiness: a blocked deletion does not make the cluster unready.
func planBeforeTeardown(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	reported := reportsOf(cl)
	reported.components = slices.DeleteFunc(reported.components, func(c component) bool { return c.name == names.ComponentLifecycle })
	plan := planRunning(cl, reported, observed)
	reportDeletion(cl, &plan.Status.(*cephv1.CephCluster).Status)
	return plan
}

// reportDeletion sets the status message to the progress of the deletion, and lists a blocked deletion as the first blocker.
func reportDeletion(cl *cephv1.CephCluster, status *cephv1.ClusterStatus) {
	status.Message = "the cluster is being deleted"

	stored := storedProblems(cl)
	lifecycle := stored[names.ComponentLifecycle]
	if len(lifecycle) == 0 {
		return
	}
	status.Message = kit.Describe(lifecycle...)

	if blocked := stored[names.ConditionDeletionIsBlocked]; len(blocked) > 0 {
		status.Message = kit.Describe(blocked...)
		status.BlockedBy = slices.Insert(status.BlockedBy, 0,
			cephv1.BlockedBy{Subject: "deletion", Reason: blocked[0].Reason, Message: status.Message, Since: blocked[0].Since})
	}
}
