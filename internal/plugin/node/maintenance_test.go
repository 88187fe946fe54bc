package node

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// The commands add nodes to the annotation and remove them. No operator runs, so a start is interrupted when it begins to wait.
func TestNodeMaintenance(t *testing.T) {
	const key = names.NodeMaintenanceAnnotation
	w := plugintest.NewWorld(t)
	nodeA := w.Namespace + "-a"
	nodeB := w.Namespace + "-b"

	// A node that does not exist is refused.
	w.ExpectRequest(key, "", "not found")(StartMaintenance(w.UntilWaiting(), w.Plugin, w.LatestCluster(), nodeA))

	// A condition that is already True for another node must not pass for the operator's answer.
	w.Cluster.Status.Conditions = []cephv1.Condition{
		{Type: names.ConditionNodeMaintenance, Status: corev1.ConditionTrue, Message: "of another node"},
		{Type: names.ConditionDrainsUnguarded, Status: corev1.ConditionTrue},
	}
	if err := w.Status().Update(t.Context(), w.Cluster); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{nodeA, nodeB} {
		w.Add(&corev1.Node{Name: name})
	}
	w.ExpectRequest(key, nodeA, "the operator to notice")(StartMaintenance(w.UntilWaiting(), w.Plugin, w.LatestCluster(), nodeA))
	w.ExpectRequest(key, nodeA+","+nodeB, "managePodBudgets is not set")(StartMaintenance(w.UntilWaiting(), w.Plugin, w.LatestCluster(), nodeB))

	// Stopping removes only the named node. A second stop names those that remain.
	w.ExpectRequest(key, nodeB, "no longer")(StopMaintenance(t.Context(), w.Plugin, w.LatestCluster(), nodeA))
	w.ExpectRequest(key, nodeB, "nodes that are: "+nodeB)(StopMaintenance(t.Context(), w.Plugin, w.LatestCluster(), nodeA))
}
