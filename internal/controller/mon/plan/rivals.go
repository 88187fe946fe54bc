package plan

import (
	"slices"
	"time"
)

// Without a spare node, the newest mon and an older one can need the same node. The steps in this file keep
// either from locking out the other. They need no quorum, because the mon that is locked out may be what the quorum lacks.

const (
	// handoverTime is how long a mon stays stopped at least, so that its pod ends and another can be scheduled.
	handoverTime = time.Minute
	// startTime is how long a mon may have a node without running before it has to give the node to its rival.
	startTime = 2 * time.Minute
	// attachTime is how long a mon may wait for its volume. Kubernetes takes six minutes to detach it by force.
	attachTime = 10 * time.Minute
	// electionTime is longer than any election takes.
	electionTime = time.Minute
)

// runs reports whether the mon's process runs. It may still be opening its store.
func (m Mon) runs() bool { return m.Ready || (!m.Started.IsZero() && !m.Crashed) }

// holdsNode reports whether the mon's pod has a working node, and the operator could stop it.
func (m Mon) holdsNode() bool { return m.PodNode != "" && m.NodeFit && !m.Stopped && !m.Skipped }

// belongsOn reports whether the mon is pinned to a node, or has last run there.
func (m Mon) belongsOn(node string) bool { return m.Place != nil && m.Place.Name == node }

func (s State) scheduledFor(m Mon) time.Duration { return s.Now.Sub(m.ScheduledAt).Abs() }

// quorumIsLost reports whether the mons do not answer, and that has lasted or their pods explain it. An election
// or one lost reply is no reason to interrupt a move.
func (s State) quorumIsLost() bool {
	if s.Quorum {
		return false
	}
	// A pod is ready even if its mon cannot reach the others.
	if s.UnreachableFor >= electionTime {
		return true
	}

	members, ready := 0, 0
	for _, id := range s.List.IDs() {
		m := s.Mons[id]
		// A new mon is not in the monmap yet, but one that crashes may have entered it unnoticed.
		if !s.List.HasJoined(id) && !m.Crashed {
			continue
		}
		members++
		if m.Ready {
			ready++
		}
	}
	return 2*ready <= members
}

// rival returns the mon that keeps mon id from being scheduled, or "".
func (s State) rival(id string) string {
	m := s.Mons[id]
	if !m.Unschedulable || m.Scheduled || m.Stopped || m.Skipped {
		return ""
	}

	newest := s.newestInZoneOf(id)
	for _, other := range s.Siblings(id) {
		o := s.Mons[other]
		onItsNode := m.belongsOn(o.PodNode)
		switch {
		case !o.holdsNode():
			continue
		case other == newest && s.List.HasJoined(id):
			// A mon on a PVC may be able to use another node than its last. Only a lost quorum justifies that guess.
			mayFit := !m.Pinned && s.quorumIsLost()
			isNew := s.zoneHasSurplus(id) || !s.List.HasJoined(other)
			if isNew && (onItsNode || mayFit) {
				return other
			}
		case id == newest && s.zoneHasSurplus(id) && onItsNode:
			return other
		}
	}
	return s.idleHolder(id)
}

// idleHolder returns a mon on a PVC that has a node without running there, if the lost quorum needs mon id, which
// is on a PVC too. The holder may be waiting for a volume that is still attached to a dead node.
func (s State) idleHolder(id string) string {
	if s.Mons[id].Pinned || !s.List.HasJoined(id) || !s.quorumIsLost() {
		return ""
	}

	for _, other := range s.Siblings(id) {
		o := s.Mons[other]
		if o.holdsNode() && !o.Pinned && !o.runs() && s.scheduledFor(o) >= attachTime {
			return other
		}
	}
	return ""
}

// returnNode stops a mon that does not work, so that its rival can have the node. Step Start undoes that.
func returnNode(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		if holder := s.rival(id); holder != "" && s.mustYield(holder, id) {
			return Action{Kind: Vacate, IDs: []string{holder}, Message: "mon " + id + " needs its node"}, true
		}
	}
	return Action{}, false
}

// mustYield reports whether mon holder has to give its node to mon waiting.
func (s State) mustYield(holder, waiting string) bool {
	m := s.Mons[holder]
	if m.InQuorum || s.scheduledFor(m) < startTime {
		return false
	}

	isNew := holder == s.newestInZoneOf(holder)
	if !s.Quorum {
		// Nobody can tell now whether a mon that runs is in the monmap. See NodeToShare.
		return !m.runs() && (isNew || s.quorumIsLost())
	}
	if !isNew || m.InMap {
		return false
	}

	// A failover goes first for as long as its replacement makes progress.
	if s.overdue(waiting) {
		return s.timedOut(m) && !m.runs()
	}
	return s.timedOut(m) || !m.runs()
}

// NodeToShare returns the node to which the pod of mon id must be bound against the mons' anti-affinity, or "".
// Between the arrival of a replacement and the removal of the mon whose node it took, the monmap has both. If a
// third mon fails then, the quorum needs both.
func (s State) NodeToShare(id string) string {
	m := s.Mons[id]
	if m.SharedNode != "" {
		// The scheduler may have a better node for a mon that does not start on this one.
		doesNotStart := !m.Pinned && m.PodNode != "" && !m.runs() && s.scheduledFor(m) >= startTime
		if doesNotStart || s.nodeMate(id) == "" {
			return ""
		}
		return m.SharedNode
	}

	holder := s.Mons[s.rival(id)]
	needSamePorts := s.Spec.HostNetwork && !m.WrongNetwork && !holder.WrongNetwork
	// Without the scheduler, nothing checks that another node could mount the mon's volume.
	if !s.quorumIsLost() || !holder.Ready || needSamePorts || !m.belongsOn(holder.PodNode) {
		return ""
	}
	return holder.PodNode
}

// nodeMate returns the other mon on the SharedNode of mon id, or "".
func (s State) nodeMate(id string) string {
	node := s.Mons[id].SharedNode
	siblings := s.Siblings(id)
	i := slices.IndexFunc(siblings, func(other string) bool { return node != "" && s.Mons[other].PodNode == node })
	if i < 0 {
		return ""
	}
	return siblings[i]
}

// endSharing removes a mon that shares a node only to restore the quorum. It goes before the mon that has failed,
// whose replacement or return then gives each mon a node of its own.
func endSharing(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		mate := s.Mons[s.nodeMate(id)]
		if mate.InQuorum && !s.Mons[id].Skipped && s.zoneHasSurplus(id) && s.removalBlocker(id) == "" {
			return Action{Kind: MarkRemoving, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// dropLockedOut removes an older mon whose node the newest mon has taken, once that works. The older mon cannot
// return, so waiting for its timeout would only keep the quorum narrow, and delay the failover of another mon.
func dropLockedOut(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		holder := s.rival(id)
		if holder == "" || holder != s.newestInZoneOf(id) {
			continue
		}

		holderWorks := s.Mons[holder].InQuorum && !s.soaking(holder)
		if holderWorks && s.zoneHasSurplus(id) && s.removalBlocker(id) == "" {
			return Action{Kind: MarkRemoving, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}
