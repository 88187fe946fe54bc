package status

import (
	"cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

// lifecycleSubject is the subject of the controller that deletes the cluster.
const lifecycleSubject = "Lifecycle"

// Teardown implements kit.Controller. It copies deletion progress from the lifecycle controller's
// conditions. The Ceph status keeps its last known values because the daemons are being stopped.
func (*Controller) Teardown(cl *cephv1.CephCluster, _ Observed) kit.Plan {
	next := cl.DeepCopy()
	st := &next.Status
	st.Message, st.BlockedBy = "the cluster is being deleted", nil
	for _, s := range subjects(cl) {
		if s.Name != lifecycleSubject || s.Ready || s.Reason == notReported {
			continue
		}
		st.Message = s.Message
		blocked := cephv1.FindCondition(cl.Status.Conditions, "DeletionIsBlocked")
		if blocked != nil && blocked.Status == "True" {
			st.Message = cmp.Or(blocked.Message, s.Message)
			st.BlockedBy = []cephv1.BlockedBy{{Subject: "deletion", Reason: string(blocked.Reason), Message: st.Message, Since: blocked.LastTransitionTime}}
		}
	}
	return kit.Plan{Status: next, Conditions: []kit.Condition{{Type: "Degraded"}}}
}
