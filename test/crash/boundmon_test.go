package crash

import (
	"slices"
	"testing"
)

// To restore the quorum, the operator binds a mon to a node that another mon has, by setting nodeName. If that node then dies,
// the binding must end: Kubernetes replaces each pod that it evicts, and each new pod could only go to the dead node again.
func TestBoundMonIsReleasedFromADeadNode(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
	nodeOf := func(id string) string {
		node, err := monNode(s.ctx, s.fixture, id)
		s.must(err)
		return node
	}

	first, shared, third := nodeOf("a"), nodeOf("b"), nodeOf("c")
	boundTo := func() string { return s.deployment("mon-b").Spec.Template.Spec.NodeName }

	// The successor of mon a takes the node of mon b, as in TestRunningMonLocksNoOtherOut.
	s.putMonsOn("fast")
	s.stepUntil("mon b is stopped for its move", func() bool { return *s.deployment("mon-b").Spec.Replicas == 0 })
	s.powerOff(first)
	s.must(s.sim.EvictFromDeadNodes(s.ctx))
	s.runMinutes(3)
	s.boot(first)
	s.runMinutes(3)
	s.powerOff(third)
	s.stepUntil("mon b runs on a shared node", func() bool { return boundTo() == shared && slices.Contains(s.ceph.RunningMons(), "b") })

	// A mon on a host path is evicted after five minutes.
	s.powerOff(shared)
	s.runMinutes(7)
	s.expect("the node to which mon b is bound", boundTo(), "")

	s.boot(shared)
	s.runMinutes(15)
	s.expect("there is a quorum", 2*len(s.ceph.RunningMons()) > len(s.ceph.Mons()), true)
	s.must(s.converge())
}
