package plan

import (
	"slices"
	"time"
)

// Without a spare node, the newest mon and an older one can need the same node. The steps in this file keep
// either from locking out the other. Returning a node needs no quorum, because the mon that is locked out may be what the quorum lacks.

const (
	// handoverTime is the least time for which a mon stays stopped, so that its pod can end and another pod can be scheduled.
	handoverTime = time.Minute
	// startTime is how long a mon may have a node without running before it has to give the node to its rival.
	startTime = 2 * time.Minute
	// attachTime is how long a mon may wait for its volume. Kubernetes takes six minutes to detach it by force.
	attachTime = 10 * time.Minute
	// electionTime is longer than any election takes, so mons that do not answer for this long have lost their quorum.
	electionTime = time.Minute
)

// runs reports whether the mon's process runs, even if it is still opening its store and is not ready yet.
func (m Mon) runs() bool { return m.Ready || (!m.Started.IsZero() && !m.Crashed) }

// holdsNode reports whether the mon's pod has a working node, and the operator could stop it.
func (m Mon) holdsNode() bool { return m.PodNode != "" && m.NodeFit && !m.Stopped && !m.Skipped }

// belongsOn reports whether the mon is pinned to a node, or has last run there.
func (m Mon) belongsOn(node string) bool { return m.Place != nil && m.Place.Name == node }

// scheduledFor returns how long the mon's pod has had its node, not counting the time before the node last became ready.
func (s State) scheduledFor(mon Mon) time.Duration { return s.Now.Sub(mon.ScheduledAt).Abs() }

// quorumIsLost reports whether the mons do not answer, and either that has lasted or their pods explain it. It is stricter
// than !s.Quorum, because an election or one lost reply is no reason to interrupt a move.
func (s State) quorumIsLost() bool {
	if s.Quorum {
		return false
	}

	// The pods alone cannot tell, because a pod is ready even if its mon cannot reach the others.
	if s.UnreachableFor >= electionTime {
		return true
	}

	members, ready := 0, 0
	for _, id := range s.List.IDs() {
		mon := s.Mons[id]
		// A mon that has never joined is not counted as a member of the monmap, unless it crashes: it may then have entered
		// the monmap unnoticed.
		if !s.List.HasJoined(id) && !mon.Crashed {
			continue
		}
		members++
		if mon.Ready {
			ready++
		}
	}
	return 2*ready <= members
}

// rival returns the mon that keeps mon id from being scheduled, or "".
func (s State) rival(id string) string {
	mon := s.Mons[id]
	if !mon.Unschedulable || mon.Scheduled || mon.Stopped || mon.Skipped {
		return ""
	}

	newest := s.newestInZoneOf(id)
	for _, other := range s.Siblings(id) {
		sibling := s.Mons[other]
		onItsNode := mon.belongsOn(sibling.PodNode)

		switch {
		case !sibling.holdsNode():
			continue
		case other == newest && s.List.HasJoined(id):
			// An older mon is locked out by a new mon. A mon on a PVC may also fit on another node than its last, but only a
			// lost quorum justifies acting on that guess.
			mayFit := !mon.Pinned && s.quorumIsLost()
			isNew := s.zoneHasSurplus(id) || !s.List.HasJoined(other)
			if isNew && (onItsNode || mayFit) {
				return other
			}
		case id == newest && s.zoneHasSurplus(id) && onItsNode:
			// A replacement is locked out by an older mon that has got the node back.
			return other
		}
	}
	return s.idleHolder(id)
}

// idleHolder returns a mon on a PVC that has long had a node without running there, or "". Its volume may still be
// attached to a dead node. Such a mon counts as a rival only while the quorum is lost, and only of a joined mon id that may
// be able to use the node. If mon id does not run there either, the two take turns.
func (s State) idleHolder(id string) string {
	if !s.List.HasJoined(id) || !s.quorumIsLost() {
		return ""
	}

	mon := s.Mons[id]
	for _, other := range s.Siblings(id) {
		sibling := s.Mons[other]
		idle := sibling.holdsNode() && !sibling.runs() && s.scheduledFor(sibling) >= attachTime
		mayUseNode := !mon.Pinned || mon.belongsOn(sibling.PodNode)

		// A pinned mon keeps its node. It has no other, and could not get this one back from a mon that runs.
		if idle && mayUseNode && !sibling.Pinned {
			return other
		}
	}
	return ""
}

// returnNode stops a mon that does not work, so that its rival can have the node. toStart starts the mon again later.
func returnNode(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		if holder := s.rival(id); holder != "" && s.mustYield(holder, id) {
			return Action{Kind: Vacate, IDs: []string{holder}, Message: "mon " + id + " needs its node"}, true
		}
	}
	return Action{}, false
}

// mustYield reports whether the mon holder has to give its node to the mon waiting.
func (s State) mustYield(holder, waiting string) bool {
	mon := s.Mons[holder]
	if mon.InQuorum || s.scheduledFor(mon) < startTime {
		return false
	}

	isNew := holder == s.newestInZoneOf(holder)
	if !s.Quorum {
		// Without a quorum, nobody can tell whether a running mon is in the monmap, so only a mon that does not run is
		// stopped. If the quorum needs both mons, they share the node (see NodeToShare).
		return !mon.runs() && (isNew || s.quorumIsLost())
	}

	// With a quorum, only a new mon that has not entered the monmap yields.
	if !isNew || mon.InMap {
		return false
	}

	// If the waiting mon has failed, the holder is its replacement, and keeps the node until it has timed out and does not
	// run. Otherwise either of the two is reason enough to yield.
	if s.overdue(waiting) {
		return s.timedOut(mon) && !mon.runs()
	}
	return s.timedOut(mon) || !mon.runs()
}

// NodeToShare returns the node to which the pod of mon id must be bound in spite of the mons' anti-affinity, or "".
//
// When a replacement takes an old mon's node, the monmap has both mons until the old mon is removed. If a third mon fails in
// that time, the quorum needs both, and they have only one node.
func (s State) NodeToShare(id string) string {
	mon := s.Mons[id]
	if mon.SharedNode != "" {
		// Sharing ends when the other mon has left the node. It also ends for a mon that does not start there, if the
		// scheduler may have another node for it.
		doesNotStart := !mon.Pinned && mon.PodNode != "" && !mon.runs() && s.scheduledFor(mon) >= startTime
		if doesNotStart || s.nodeMate(id) == "" {
			return ""
		}
		return mon.SharedNode
	}

	holder := s.Mons[s.rival(id)]
	needSamePorts := s.Spec.HostNetwork && !mon.WrongNetwork && !holder.WrongNetwork

	// The mon must have run on that node before, because without the scheduler nothing checks that a node can mount its volume.
	if !s.quorumIsLost() || !holder.Ready || needSamePorts || !mon.belongsOn(holder.PodNode) {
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

// endSharing removes a mon that shares a node only in order to restore the quorum. It is removed before the mon that has
// failed, so that each mon has a node of its own once the failed mon has returned or been replaced.
func endSharing(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		mate := s.Mons[s.nodeMate(id)]
		if mate.InQuorum && !s.Mons[id].Skipped && s.zoneHasSurplus(id) && s.removalBlocker(id) == "" {
			return Action{Kind: MarkRemoving, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// dropLockedOut removes an older mon whose node the newest mon has taken, as soon as the newest mon is in quorum and has
// soaked. The older mon cannot return, so waiting for its timeout would only leave the quorum without a margin, and delay
// the failover of another mon.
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
