package operator_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	osdcmd "github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// loseDisks leaves blank disks in all slots of the old node: its own if putBack is set, and otherwise new ones.
func (r *nodeRig) loseDisks(putBack bool) {
	for slot, d := range slices.Clone(r.Sim.Disks(oldNode)) {
		r.Sim.Pull(oldNode, d.Name)
		if d.OSD != nil {
			r.Ceph.WipeOSD(d.OSD.ID)
		}
		for _, v := range d.Volumes {
			r.Ceph.WipeOSD(v.OSD.ID)
		}

		if putBack {
			d.OSD = nil
			d.Volumes = nil
			r.Sim.Put(oldNode, d)
		} else {
			r.plug(oldNode, slot)
		}
	}
}

func (r *nodeRig) swapDisks() { r.loseDisks(false) }
func (r *nodeRig) wipeDisks() { r.loseDisks(true) }

// stayAway lasts until the volume has moved, and the operator has tried to replace the mon.
func (r *nodeRig) stayAway() {
	r.Eventually(8*time.Minute, "the volume to move", func() error { return r.writerIs("n1", "n2") })
	r.Operator.Advance(time.Hour)
	r.awaitStatus("cannot schedule mon d")
}

func (r *nodeRig) reinstall() {
	r.T.Helper()
	r.apps.Reinstall(oldNode)
	r.must(r.Sim.Reinstall(r.T.Context(), oldNode))
}

func (r *nodeRig) expectRebuilt() {
	r.T.Helper()
	r.Eventually(8*time.Minute, "the node to serve again", func() error {
		return errors.Join(r.threeMons(), r.fullRedundancy(), r.noFence(), r.writerIs("n1", "n2", oldNode), r.healthy())
	})
	if r.Sim.SecondCluster() {
		r.T.Error("mons with empty stores have formed a quorum, want the store to be copied")
	}
}

func replaceSwappedDisks(cl *cephv1.CephCluster) { cl.Spec.Storage.ReplaceSwappedDisks = true }

// n3 is cut off, goes through the steps of a case, and comes back under its name with a new operating system. The operator must
// rebuild its mon and OSDs without a command.
func TestReinstalledNode(t *testing.T) {
	type steps []func(*nodeRig)
	swap := (*nodeRig).swapDisks
	wipe := (*nodeRig).wipeDisks
	deleteNode := (*nodeRig).deleteOldNode
	stayAway := (*nodeRig).stayAway
	for name, c := range map[string]struct {
		layout threeNodes
		steps  steps
	}{
		"intact disks":                  {layout: threeNodes{automaticFencing: true}},
		"new disk":                      {layout: threeNodes{}, steps: steps{swap}},
		"wiped disk, after the timeout": {layout: threeNodes{hostNetwork: true, automaticFencing: true}, steps: steps{stayAway, wipe}},
		"new Node and new disks":        {layout: threeNodes{disks: 2, automaticFencing: true}, steps: steps{deleteNode, stayAway, swap}},
		"new Node and wiped disks": {
			layout: threeNodes{disks: 2, hostNetwork: true, automaticFencing: true},
			steps:  steps{deleteNode, stayAway, wipe},
		},
		"new metadata device too":   {layout: threeNodes{disks: 2, metadataDevice: true}, steps: steps{swap}},
		"wiped metadata device too": {layout: threeNodes{disks: 2, metadataDevice: true}, steps: steps{wipe}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newNodeRig(t, c.layout, replaceSwappedDisks)
			r.cutOff()
			for _, step := range c.steps {
				step(r)
			}
			r.reinstall()
			r.expectRebuilt()
		})
	}
}

// A spec in doubt creates no further OSD, but a running cluster must still be able to replace one.
func TestDiskIsSwappedWhileTheSpecIsInDoubt(t *testing.T) {
	r := newNodeRig(t, threeNodes{}, replaceSwappedDisks)
	r.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Storage.Nodes = []cephv1.Node{{Name: "n1"}} })
	r.cutOff()
	r.swapDisks()
	r.reinstall()
	r.expectRebuilt()
}

// Without replaceSwappedDisks, the status names the command with which the user confirms the new disk.
func TestReinstalledNodeNeedsOneCommandWithoutTheSetting(t *testing.T) {
	r := newNodeRig(t, threeNodes{})
	id := r.Sim.Disks(oldNode)[0].OSD.ID
	r.cutOff()
	r.swapDisks()
	r.reinstall()
	r.awaitStatus(fmt.Sprintf("kubectl castellan -n %s osd replace %d", r.Namespace, id))

	confirmed := osdcmd.ReplaceOptions{Confirm: spec.Confirmation(id)}
	r.must(osdcmd.Replace(t.Context(), r.plugin, plugintest.ClusterIn(t, r.plugin, r.Namespace), []int{id}, confirmed))
	r.expectRebuilt()
}
