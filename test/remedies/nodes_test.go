package remedies

import (
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var nodeSituations = map[string]situation{
	"a node loses power": {reasons: []string{"Unreachable"}, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		return hands{"Unreachable": by(func() { w.Sim.Revive(w.Node(1)) })}
	}},
	"a node never returns": {reasons: []string{"Unreachable"}, spec: onAllNodes, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		w.pass(30 * time.Minute)
		return hands{"Unreachable": follow.FirstCommand}
	}},
	"a removed node has no successor": {reasons: []string{"Removing"}, nodes: 3, spec: onAllNodes, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(3))
		w.pass(10 * time.Minute)
		w.plugin("node remove %s", w.Node(3))
		addNode := func() {
			w.Sim.AddNode(w.Node(4))
			w.Sim.AddDisk(w.Node(4), "sdb")
		}
		return hands{"Removing": byAnd(addNode, follow.FirstCommand)}
	}},
	"a cordon holds up an update": {reasons: []string{"NodeCordoned"}, cause: func(w *world) hands {
		node := w.osd(1).node
		w.run("kubectl cordon %s", node)
		w.Edit(annotateOSDs("edited"))
		w.pass(30 * time.Minute)
		return hands{"NodeCordoned": by(func() { w.run("kubectl uncordon %s", node) })}
	}},
	"a node is deleted": {spec: onAllNodes, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		w.must(w.Sim.ForgetNode(w.T.Context(), w.Node(1)))
		w.pass(30 * time.Minute)
		return hands{follow.Diagnosed: follow.FirstCommand}
	}},
	"a lost node holds the volumes of daemons": {reasons: []string{"PodNotRunning"}, nodes: 5, spec: onPVCs, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		w.pass(15 * time.Minute)
		return nil
	}},
	"a drained node stays cordoned": {spec: withBudgets, cause: func(w *world) hands {
		w.run("kubectl cordon %s", w.osd(1).node)
		w.kubectl("delete pod -l ceph-osd-id=1")
		return nil
	}},
	"a maintenance is not ended": {reasons: []string{"InMaintenance"}, cause: func(w *world) hands {
		w.plugin("node maintenance start %s", w.Node(1))
		return nil
	}},
}

func onAllNodes(cl *cephv1.CephCluster) {
	cl.Spec.Storage.Nodes = nil
	cl.Spec.Storage.UseAllNodes = true
}

func withBudgets(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = new(true) }
