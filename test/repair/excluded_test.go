package repair

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
)

// addWorker adds a node without disks, and keeps all of Ceph's pods on the two storage nodes.
func (lost *lostCluster) addWorker(name string) {
	lost.add(&corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}, Status: corev1.NodeStatus{
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.1.9"}},
	}})
	lost.found[name] = &wire.Survey{}
	lost.patch(lost.cluster(), `{"spec":{"placement":{"all":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[`+
		`{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["new0","new1"]}]}]}}}}}}`)
}

// checkNoMonOn fails if a node gets a mon, and with it the keys of the admin and of the mons.
func (lost *lostCluster) checkNoMonOn(node string) {
	var mons appsv1.DeploymentList
	lost.must(lost.List(lost.t.Context(), &mons, client.MatchingLabels{"app": "rook-ceph-mon"}))
	for _, d := range mons.Items {
		if pod := d.Spec.Template.Spec; pod.NodeSelector[corev1.LabelHostname] == node && pod.Affinity.NodeAffinity == nil {
			lost.t.Errorf("%s is pinned to %s, which spec.placement excludes", d.Name, node)
		}
	}
}

// The nodes are tried in the order of their names, so only the worker "ci-runner" comes before the storage nodes.
func TestRebuiltMonKeepsToThePlacement(t *testing.T) {
	for name, worker := range map[string]string{"control last by name": "web", "first by name": "ci-runner"} {
		t.Run(name, func(t *testing.T) {
			lost := withoutBackup(t)
			lost.addWorker(worker)
			lost.loseStores()
			lost.options.Rebuild = true
			lost.options.Confirm = monrepair.ConfirmRebuild

			lost.stopAt("stage")
			lost.checkNoMonOn(worker)
		})
	}
}

// A worker that the placement excludes reports a forged store. The real stores are at OSD map 50.
func TestExcludedNodeCannotClaimTheNewestStore(t *testing.T) {
	for name, epoch := range map[string]uint64{"control an old store": 3, "a newer one": 51} {
		t.Run(name, func(t *testing.T) {
			lost := withoutBackup(t)
			lost.addWorker("web")
			lost.found["web"].Stores = []wire.FoundStore{{ID: "c", FSID: lost.id.FSID, Members: []string{"c"}, Epoch: epoch}}

			lost.plugin.Client = killedAtStep{lostCluster: lost, step: "stage"}
			_, _ = lost.restore(lost.world) // it may also refuse
			lost.checkNoMonOn("web")
		})
	}
}

// A reinstalled node may only lack a label, and its store must not seem lost.
func TestRestoreNamesTheNodesThatItDoesNotRead(t *testing.T) {
	lost := withoutBackup(t)
	lost.addWorker("web")
	var out strings.Builder
	lost.plugin.Err = &out

	lost.stopAt("stage")
	lost.contains(out.String(), "Not reading web:")
}
