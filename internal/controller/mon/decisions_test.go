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

func TestDecisions(t *testing.T) {
	type facts struct {
		Observed
		decisiontest.Fault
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
			"storeGone":  func() *corev1.Pod { return monPod("b", ended(monmap.ExitStoreGone), nil) },
		},
		Decide: func(f *facts) string {
			cl := &f.CephCluster
			c := &Controller{
				Reader: childtest.Reader(f.Reader(stored[0], stored[1], f.PVC, f.Pod), f.Ceph(map[string]any{"quorum_status": f.Quorum}), pods.Operator{}),
			}
			step := plan.Action{IDs: []string{"b"}}

			var p kit.Plan
			switch f.Ask {
			case "Remove":
				return decisiontest.Wait(c.Confirm(t.Context(), cl, KeepsQuorum{Mon: "b", Siblings: f.Siblings}))
			case "Rebuild":
				return decisiontest.Wait(c.Confirm(t.Context(), cl, StoreGone{Mon: "b", Pod: "rook-ceph-mon-b-1", Rebuild: true}))
			case "Empty":
				if err := c.readPVCs(t.Context(), cl, &f.Observed); err != nil {
					return decisiontest.Wait(nil, err)
				}
				return fmt.Sprint(f.EmptyPVCs["b"] != nil)
			case "Abandon":
				if err := planAbandon(cl, f.Observed, step, &p); err != nil {
					return decisiontest.Wait(nil, err)
				}
			case "Delete":
				planDeletion(cl, f.Observed, step, &p)
			}

			summary := "deletes"
			for _, o := range p.Delete {
				summary += " " + reflect.TypeOf(o).Elem().Name()
			}
			if len(p.Apply) > 0 {
				summary += ", gives up the ID"
			}
			return summary
		},
	})
}
