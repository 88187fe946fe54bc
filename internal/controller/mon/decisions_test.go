package mon

import (
	"fmt"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// TestDecisions runs the table in testdata/decisions.txt. A row changes the facts, and states what must happen to mon b.
func TestDecisions(t *testing.T) {
	type facts struct {
		Observed
		decisiontest.Fault
		// Ask names what the row tests: one of the two live checks, readPVCs, planAbandon or planDeletion.
		Ask         string
		CephCluster cephv1.CephCluster
		PVC         *corev1.PersistentVolumeClaim
		Pod         *corev1.Pod
		Quorum      cephmon.Quorum
		Siblings    []string
	}
	stored := childtest.Bootstrapped(t, "ns")
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"dataVolume": podspec.VolumeData,
			"storeGone":  func() *corev1.Pod { return monPodWithInit("b", initStates{current: exited(monmap.ExitStoreGone)}) },
		},
		Decide: func(given *facts) string {
			cl := &given.CephCluster
			controller := &Controller{
				Reader: childtest.Reader(given.Reader(stored[0], stored[1], given.PVC, given.Pod), given.Ceph(map[string]any{"quorum_status": given.Quorum}), pods.Operator{}),
			}
			step := plan.Action{IDs: []string{"b"}}

			var result kit.Plan
			switch given.Ask {
			case "Remove":
				return decisiontest.Wait(controller.Confirm(t.Context(), cl, KeepsQuorum{Mon: "b", Siblings: given.Siblings}))
			case "Rebuild":
				return decisiontest.Wait(controller.Confirm(t.Context(), cl, StoreGone{Mon: "b", Pod: "rook-ceph-mon-b-1", Rebuild: true}))
			case "Empty":
				if err := controller.readPVCs(t.Context(), cl, &given.Observed); err != nil {
					return decisiontest.Wait(nil, err)
				}
				return fmt.Sprint(given.EmptyPVCs["b"] != nil)
			case "Abandon":
				if err := planAbandon(cl, given.Observed, step, &result); err != nil {
					return decisiontest.Wait(nil, err)
				}
			case "Delete":
				planDeletion(cl, given.Observed, step, &result)
			default:
				t.Errorf("a row has Ask=%q, want Remove, Rebuild, Empty, Abandon or Delete", given.Ask)
			}

			summary := "deletes"
			for _, o := range result.Delete {
				summary += " " + reflect.TypeOf(o).Elem().Name()
			}
			if len(result.Apply) > 0 {
				summary += ", gives up the ID"
			}
			return summary
		},
	})
}
