package node

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func TestNodeMaintenance(t *testing.T) {
	w := plugintest.NewWorld(t)
	const key = names.NodeMaintenanceAnnotation
	a, b := w.Namespace+"-a", w.Namespace+"-b"
	w.ExpectRequest(key, "", "not found")(StartMaintenance(w.UntilWaiting(), w.Plugin, w.Target(), a))
	w.Cluster.Status.Conditions = []cephv1.Condition{{Type: names.ConditionNodeMaintenance, Status: corev1.ConditionTrue, Message: "of another node"}}
	if err := w.Status().Update(t.Context(), w.Cluster); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{a, b} {
		w.Add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	w.ExpectRequest(key, a, "the operator to notice")(StartMaintenance(w.UntilWaiting(), w.Plugin, w.Target(), a))
	w.ExpectRequest(key, a+","+b, "managePodBudgets is not set")(StartMaintenance(w.UntilWaiting(), w.Plugin, w.Target(), b))
	w.ExpectRequest(key, b, "no longer")(StopMaintenance(t.Context(), w.Plugin, w.Target(), a))
	w.ExpectRequest(key, b, "nodes that are: "+b)(StopMaintenance(t.Context(), w.Plugin, w.Target(), a))
}
