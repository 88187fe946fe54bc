package status

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// reportConnection adds the phase, state and conditions that Rook gives an external cluster.
func reportConnection(cl *cephv1.CephCluster, status *cephv1.ClusterStatus, plan *kit.Plan) {
	connected := kit.Condition{
		Type:    names.ConditionConnected,
		Status:  metav1.ConditionTrue,
		Reason:  string(cephv1.ClusterConnectedReason),
		Message: "connected to the external cluster",
	}
	connecting := kit.Condition{Type: names.ConditionConnecting}
	status.State = cephv1.ClusterStateConnected

	if wait := plan.Wait; wait != nil {
		status.State = cephv1.ClusterStateConnecting
		connected = kit.Reporting(names.ConditionConnected, wait.Problems()...)
		connecting.Status = metav1.ConditionTrue
		connecting.Reason = string(cephv1.ClusterConnectingReason)
		connecting.Message = kit.SeeCondition(names.ConditionConnected)
	}

	plan.Phase = string(status.State)
	plan.Conditions = append(plan.Conditions, connected, connecting)
}
