package status

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// reportConnection adds the phase, state and conditions that Rook gives an external cluster.
func reportConnection(cl *cephv1.CephCluster, st *cephv1.ClusterStatus, p *kit.Plan) {
	connected := kit.Condition{
		Type:    names.ConditionConnected,
		Status:  metav1.ConditionTrue,
		Reason:  string(cephv1.ClusterConnectedReason),
		Message: "connected to the external cluster",
	}
	connecting := kit.Condition{Type: names.ConditionConnecting}
	st.State = cephv1.ClusterStateConnected
	if w := p.Wait; w != nil {
		st.State = cephv1.ClusterStateConnecting
		connected.Status = metav1.ConditionFalse
		connected.Reason = w.Reason
		connected.Message = w.Message
		connecting.Status = metav1.ConditionTrue
		connecting.Reason = string(cephv1.ClusterConnectingReason)
		connecting.Message = kit.SeeCondition(names.ConditionConnected)
	}
	p.Phase = string(st.State)
	p.Conditions = append(p.Conditions, connected, connecting)
}
