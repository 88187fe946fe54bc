package operator_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	nodecmd "github.com/castellan-storage/castellan/internal/plugin/node"
	osdcmd "github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// runRemove runs "kubectl castellan node remove" for the old node.
func (r *nodeRig) runRemove(removal osdcmd.Removal) error {
	removal.Host = oldNode
	return nodecmd.Remove(r.T.Context(), r.plugin, plugintest.ClusterIn(r.T, r.plugin, r.Namespace), removal)
}

func (r *nodeRig) removeDeadNode() {
	r.T.Helper()
	r.must(r.runRemove(osdcmd.Removal{Confirm: nodecmd.GoneConfirmation(oldNode)}))
}

func (r *nodeRig) removeLiveNode() {
	r.T.Helper()
	r.must(r.runRemove(osdcmd.Removal{Confirm: spec.NodeConfirmation(oldNode)}))
}

func (r *nodeRig) addSuccessor() {
	r.Sim.AddNode(successor)
	r.equip(successor)
	r.runFor(30 * time.Second)
}

// addHeir adds a successor that has the old node's address.
func (r *nodeRig) addHeir() {
	r.Sim.AddHeir(successor, oldNode)
	r.equip(successor)

	// The fence covers the new machine until the operator has noticed it.
	r.apps.SetFault(successor, apptest.NotReady)
	r.apps.SetFault(successor, apptest.None)
	r.runFor(30 * time.Second)
}

// waitForDays expects the status to name what the removal waits for, also after other requests would have expired.
func (r *nodeRig) waitForDays() {
	r.T.Helper()
	waits := []string{"Accepted AwaitingRoom: the removal waits until the cluster can lose osd.", "add a host with OSDs", "cannot schedule mon d"}
	r.awaitStatus(waits...)
	r.Operator.Advance(72 * time.Hour)
	r.runFor(20 * time.Second)
	r.awaitStatus(waits...)
}

func (r *nodeRig) putInMaintenance() {
	r.Edit(func(cl *cephv1.CephCluster) {
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.NodeMaintenanceAnnotation, oldNode)
	})
	r.runFor(10 * time.Second)
}

func (r *nodeRig) expectReplaced(writers ...string) {
	r.T.Helper()
	r.Eventually(8*time.Minute, "the successor to take over", func() error {
		return errors.Join(r.nothingOnOldNode(), r.threeMons(), r.fullRedundancy(), r.noFence(), r.writerIs(writers...), r.healthy())
	})
}

// n3 is lost and removed, and n4 joins, in the order of each case's steps. The old machine is only cut off, so its mount must stay
// refused when no fence remains.
func TestSuccessorOfALostNode(t *testing.T) {
	type steps []func(*nodeRig)
	remove := (*nodeRig).removeDeadNode
	join := (*nodeRig).addSuccessor
	deleteNode := (*nodeRig).deleteOldNode
	for name, c := range map[string]struct {
		layout threeNodes
		steps  steps
	}{
		"removed days before the successor joins": {layout: threeNodes{}, steps: steps{remove, (*nodeRig).waitForDays, join}},
		"removed after the successor has joined":  {layout: threeNodes{hostNetwork: true, automaticFencing: true}, steps: steps{join, remove}},
		"Node deleted first":                      {layout: threeNodes{disks: 2}, steps: steps{deleteNode, remove, join}},
		"Node fenced and deleted first": {
			layout: threeNodes{disks: 2, hostNetwork: true, automaticFencing: true},
			steps:  steps{deleteNode, join, remove},
		},
		"Node deleted while the removal waits": {
			layout: threeNodes{automaticFencing: true},
			steps:  steps{remove, (*nodeRig).waitForDays, deleteNode, join},
		},
		"successor inherits the address": {
			layout: threeNodes{hostNetwork: true},
			steps:  steps{remove, (*nodeRig).waitForDays, (*nodeRig).addHeir},
		},
		"databases that cannot be wiped": {layout: threeNodes{disks: 2, metadataDevice: true}, steps: steps{join, remove}},
		"node in maintenance":            {layout: threeNodes{}, steps: steps{(*nodeRig).putInMaintenance, remove, join}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newNodeRig(t, c.layout)
			r.cutOff()
			for _, step := range c.steps {
				step(r)
			}
			r.expectReplaced("n1", "n2", successor)
		})
	}
}

// Without a mount there is no fence, and so no taint that would end the OSD's pod.
func TestSuccessorOfALostNodeWithoutVolumes(t *testing.T) {
	r := newNodeRig(t, threeNodes{})
	r.moveVolumeAway()
	r.cutOff()
	r.removeDeadNode()
	r.awaitStatus("node n3 is lost: its machine is off for good, and it waits for other nodes to take over from mon.")
	r.addSuccessor()
	r.expectReplaced("n1")
}

// The removal of a working node waits for a successor, and the cluster keeps all copies and mons meanwhile.
func TestSuccessorOfAWorkingNode(t *testing.T) {
	for name, layout := range map[string]threeNodes{"pod network": {}, "host network": {disks: 2, hostNetwork: true}} {
		t.Run(name, func(t *testing.T) {
			r := newNodeRig(t, layout)
			r.removeLiveNode()
			r.waitForDays()
			r.must(errors.Join(r.fullRedundancy(), r.threeMons()))

			r.addSuccessor()
			r.expectReplaced(oldNode)
		})
	}
}

func TestALostNodeIsNotRemovedUnlessDeclaredOff(t *testing.T) {
	r := newNodeRig(t, threeNodes{})
	r.cutOff()
	r.deleteOldNode()

	revision := r.Store.Revision()
	err := r.runRemove(osdcmd.Removal{Confirm: spec.NodeConfirmation(oldNode)})
	if err == nil || !strings.Contains(err.Error(), "yes-n3-is-off-for-good") || r.Store.Revision() != revision {
		t.Errorf("error = %v after %d writes, want it to ask for the declaration, and no write", err, r.Store.Revision()-revision)
	}
}

func TestANodeThatWasDeclaredOffStaysFencedWhenItReturns(t *testing.T) {
	r := newNodeRig(t, threeNodes{})
	r.cutOff()
	r.removeDeadNode()
	r.awaitStatus("node n3 is fenced: its machine is off for good")

	r.apps.SetFault(oldNode, apptest.None)
	r.Sim.Revive(oldNode)
	r.addSuccessor()
	r.Eventually(8*time.Minute, "its daemons to leave", func() error { return errors.Join(r.nothingOnOldNode(), r.threeMons(), r.fullRedundancy()) })
	r.awaitStatus("node n3 is fenced: it has returned")

	r.apps.Reboot(oldNode)
	r.expectReplaced("n1", "n2")
}

func TestCancelledNodeRemovalKeepsTheNode(t *testing.T) {
	r := newNodeRig(t, threeNodes{})
	r.cutOff()
	r.removeDeadNode()
	r.waitForDays()
	r.must(r.runRemove(osdcmd.Removal{Cancel: true}))
	r.awaitStatus("it is unfenced when it has rebooted")

	r.apps.Reboot(oldNode)
	r.Sim.Revive(oldNode)
	r.Eventually(5*time.Minute, "the node to serve again", func() error {
		return errors.Join(r.threeMons(), r.fullRedundancy(), r.noFence(), r.healthy())
	})
}
