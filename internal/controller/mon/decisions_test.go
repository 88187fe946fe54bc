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
		// Ask is the question of the row. The cases of the switch below describe each.
		Ask         string
		CephCluster cephv1.CephCluster
		// PVC and Pod are mon b's live objects, or nil.
		PVC *corev1.PersistentVolumeClaim
		Pod *corev1.Pod
		// Quorum is Ceph's answer to quorum_status.
		Quorum cephmon.Quorum
		// Siblings are the other mons in the zone of mon b.
		Siblings []string
	}

	bootstrapped := childtest.Bootstrapped(t, "ns")
	identitySecret, endpointsConfigMap := bootstrapped[0], bootstrapped[1]

	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"dataVolume": podspec.VolumeData,
			"storeGone":  func() *corev1.Pod { return monPodWithInit("b", initStates{current: exited(monmap.ExitStoreGone)}) },
		},
		Decide: func(given *facts) string {
			cl := &given.CephCluster
			kubernetes := given.Reader(identitySecret, endpointsConfigMap, given.PVC, given.Pod)
			commander := given.Ceph(map[string]any{"quorum_status": given.Quorum})
			controller := &Controller{Reader: childtest.Reader(kubernetes, commander, pods.Operator{})}
			step := plan.Action{IDs: []string{"b"}}

			var result kit.Plan
			switch given.Ask {
			case "Remove": // Does the live check allow the removal of mon b from the monmap?
				return decisiontest.Wait(controller.Confirm(t.Context(), cl, KeepsQuorum{Mon: "b", Siblings: given.Siblings}))
			case "Rebuild": // Does the live check allow a new store for mon b?
				return decisiontest.Wait(controller.Confirm(t.Context(), cl, StoreGone{Mon: "b", Pod: "rook-ceph-mon-b-1", Rebuild: true}))
			case "Empty": // Is its PVC known to hold no store?
				if err := controller.readPVCs(t.Context(), cl, &given.Observed); err != nil {
					return decisiontest.Wait(nil, err)
				}
				return fmt.Sprint(given.EmptyPVCs["b"] != nil)
			case "Abandon": // What is deleted if mon b is given up before it has joined?
				if err := planAbandon(cl, given.Observed, step, &result); err != nil {
					return decisiontest.Wait(nil, err)
				}
			case "Delete": // What is deleted with mon b?
				planDeletion(cl, given.Observed, step, &result)
			default:
				t.Errorf("a row has Ask=%q, want Remove, Rebuild, Empty, Abandon or Delete", given.Ask)
			}

			// The result reads like "deletes Service Pod". The only object that these plans apply is the mon list, to give up the ID.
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
