package plan

import (
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
)

// The anti-affinity lets each node run one mon. Without a spare node, a mon can therefore find its node taken by another
// mon, its rival. For example, a replacement gets the node of a mon whose pod is being recreated. One rule keeps that from
// costing the quorum:
//
// Without a quorum, a mon whose last node works and has another mon's pod is bound to that node: its pod gets a nodeName, which
// bypasses the scheduler and the anti-affinity. The mon is released, that is, left to the scheduler again, once the other mons
// are a majority, and a node is free.
//
// TestEveryHistory checks the rule. Run it with three events after any change of this file.

const (
	// handoverTime is the least time for which a mon stays stopped, so that its pod can end and another pod can be scheduled.
	handoverTime = time.Minute
	// startTime is how long a mon may have a node without running before it counts as unable to start there.
	startTime = 2 * time.Minute
	// attachTime is how long a mon may wait for its volume. Kubernetes takes six minutes to detach it by force.
	attachTime = 10 * time.Minute
	// electionTime is longer than any election takes, so mons that do not answer for this long have lost their quorum.
	electionTime = time.Minute
)

// runs reports whether the mon's process runs, even if it is still opening its store and is not ready yet.
func (m Mon) runs() bool { return m.Ready || (!m.Started.IsZero() && !m.Crashed) }

// lacksNode reports whether the mon should run, and the scheduler has no node for it. A pod that is still terminating on a
// dead node keeps the mon's volume, so another node would not help such a mon.
func (m Mon) lacksNode() bool { return m.Unschedulable && !m.Scheduled && !m.Stopped && !m.Skipped }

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

	var members, ready int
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

// rival returns the mon, listed or not, whose pod is on the node that mon id needs, or "". Mon id needs its last node if it
// is bound there, or if that node is ready and schedulable and the scheduler has no other.
func (s State) rival(id string) string {
	mon := s.Mons[id]
	node := mon.SharedNode
	if node == "" && mon.lacksNode() && mon.NodeFit && mon.Place != nil {
		node = mon.Place.Name
	}
	if node == "" {
		return ""
	}

	for _, other := range s.ids() {
		if other != id && s.Mons[other].PodNode == node {
			return other
		}
	}
	return ""
}

// NodeToShare returns the node to which the pod of mon id must be bound in spite of the mons' anti-affinity, or "".
//
// That is always the mon's last node, because without the scheduler nothing checks that a node can mount the mon's volume.
func (s State) NodeToShare(id string) string {
	mon := s.Mons[id]
	// A mon that is bound already stays bound until it must be released.
	if mon.SharedNode != "" {
		if s.mustRelease(id) {
			return ""
		}
		return mon.SharedNode
	}

	// A mon is bound only to bring back a lost quorum.
	rival := s.rival(id)
	if rival == "" || !s.quorumIsLost() {
		return ""
	}

	// Two mons on the host network cannot share a node, because they listen on the same ports.
	if s.Spec.HostNetwork && !mon.WrongNetwork && !s.Mons[rival].WrongNetwork {
		return ""
	}
	return s.Mons[rival].PodNode
}

// mustRelease reports whether the bound mon id is to be left to the scheduler again.
func (s State) mustRelease(id string) bool {
	// While every node has a mon, a released mon would only be pending, so the release would stop it for nothing.
	hasNowhereToGo := s.rival(id) != "" && s.allNodesAreTaken(s.Mons[id].Zone)
	if s.Quorum && HasMajorityWithout(s.members(), id) && !hasNowhereToGo {
		return true
	}

	// A mon that does not run is released in two more cases. If it has had time to start on the shared node, it gains nothing
	// from that node, and the scheduler may have another node by now. If the node is down, it would only collect pods, because
	// Kubernetes replaces each pod that it evicts from there.
	mon := s.Mons[id]
	hadTimeToStart := mon.PodNode != "" && s.scheduledFor(mon) >= startTime
	mayStartElsewhere := !mon.Pinned && hadTimeToStart
	return !mon.runs() && (mayStartElsewhere || !mon.NodeFit)
}

// allNodesAreTaken reports whether every ready, schedulable node of a zone has a mon.
func (s State) allNodesAreTaken(zone string) bool {
	usable := 0
	for name, count := range s.UsableNodes {
		if s.Spec.Stretch == nil || name == zone {
			usable += count
		}
	}

	taken := map[string]bool{}
	for _, id := range s.inZone(zone) {
		if mon := s.Mons[id]; mon.PodNode != "" && mon.NodeFit {
			taken[mon.PodNode] = true
		}
	}
	return len(taken) == usable
}

// reportSharing reports two mons that stay on one node, because the loss of that node would end the quorum.
func reportSharing(state State) (Action, bool) {
	for _, id := range state.ownIDs() {
		node := state.NodeToShare(id)
		rival := state.rival(id)
		if node != "" && rival != "" {
			return blocked("MonUnschedulable", "mon %s shares node %s with mon %s, because no other node is free", id, node, rival).
				withRemedy(advice.Do("start or uncordon a node, or add one")), true
		}
	}
	return Action{}, false
}

// freeIdleNode stops a mon that keeps a node without running there, while the quorum lacks a mon that has no node at all.
// The idle mon's volume may still be attached to a dead node. toStart starts it again later, so the two take turns if
// neither runs.
//
// Both mons must be free to move. A pinned mon has no other node, and is bound to its own if it needs that.
func freeIdleNode(state State) (Action, bool) {
	if !state.quorumIsLost() {
		return Action{}, false
	}

	for _, id := range state.ownIDs() {
		if mon := state.Mons[id]; !mon.lacksNode() || mon.Pinned || !state.List.HasJoined(id) {
			continue
		}
		for _, other := range state.Siblings(id) {
			if state.isIdle(state.Mons[other]) {
				return Action{Kind: Vacate, IDs: []string{other}, Message: "mon " + id + " needs its node"}, true
			}
		}
	}
	return Action{}, false
}

// isIdle reports whether a mon that is free to move, and that the operator may stop, has long had a working node without
// running there.
func (s State) isIdle(mon Mon) bool {
	hasWorkingNode := mon.PodNode != "" && mon.NodeFit
	mayStop := !mon.Pinned && !mon.Stopped && !mon.Skipped
	return hasWorkingNode && mayStop && !mon.runs() && s.scheduledFor(mon) >= attachTime
}

// dropRival removes one of two mons that need the same node, if one of them is a replacement. The two can never both keep
// running, so the surplus must not be resolved by removing a third mon that has failed meanwhile.
func dropRival(state State) (Action, bool) {
	for _, id := range state.ownIDs() {
		rival := state.rival(id)
		replacement := state.newestInZoneOf(id)
		involvesReplacement := state.zoneHasSurplus(id) && (id == replacement || rival == replacement)
		if rival == "" || !involvesReplacement {
			continue
		}

		// The rival keeps the node if it is in quorum and has soaked. If the rival is a replacement that has failed to join, it
		// gives the node back to mon id, which has a store. In any other case it is too early to decide.
		var loser string
		switch {
		case state.Mons[rival].InQuorum && !state.soaking(rival):
			loser = id
		case rival == replacement && !state.Mons[rival].InMap && !state.superseded(id):
			loser = rival
		default:
			continue
		}

		if !state.Mons[loser].Skipped && state.removalBlocker(loser) == "" {
			return Action{Kind: MarkRemoving, IDs: []string{loser}}, true
		}
	}
	return Action{}, false
}
