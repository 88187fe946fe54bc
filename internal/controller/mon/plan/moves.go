package plan

import (
	"slices"
	"time"
)

// A mon cannot change its address, its volume or the node that has them. It moves as a failed one is
// replaced: a successor joins the quorum, and then the mon is removed.

// ReasonSoaking is the reason for the short wait between these two steps.
const ReasonSoaking = "MonSoaking"

// vacateAgainAfter is how long a healthy mon stays in service after it has freed its node to no effect.
const vacateAgainAfter = time.Hour

func (m Mon) mustMove() bool {
	return m.WrongNetwork || m.WrongVolume || m.WrongNode || m.MoveRequested
}

// movesInPlace reports whether the spec asks for a successor that may have the mon's node.
func (m Mon) movesInPlace() bool {
	specChanged := m.WrongNetwork || m.WrongVolume
	return specChanged && !m.WrongNode
}

// ToMove returns the mons that need a successor although they may be healthy.
func (s State) ToMove() []string {
	return slices.DeleteFunc(s.ownIDs(), func(id string) bool { return !s.Mons[id].mustMove() || s.Mons[id].Skipped })
}

// nextToMove returns the mon to move, or "". A move starts only from a full, settled quorum.
func (s State) nextToMove() string {
	ids := s.ToMove()
	if i := slices.IndexFunc(ids, s.vacated); i >= 0 {
		return ids[i]
	}
	paused := s.Paused && len(s.List.Mons) == s.Spec.Count
	someOut := slices.ContainsFunc(s.List.IDs(), func(id string) bool { return !s.Mons[id].InQuorum })
	settled := !s.Restarting && len(s.List.Mons) >= s.Spec.Count && !someOut
	if len(ids) == 0 || paused || !settled {
		return ""
	}
	requested := func(id string) bool { return s.Mons[id].MoveRequested }
	return prefer(ids, s.surplus, requested, s.hasRoom)[0]
}

// prefer narrows ids by each criterion in turn that some of them meet.
func prefer(ids []string, criteria ...func(string) bool) []string {
	for _, meets := range criteria {
		if slices.ContainsFunc(ids, meets) {
			ids = slices.DeleteFunc(ids, func(id string) bool { return !meets(id) })
		}
	}
	return ids
}

// predecessor returns a mon that waits for the new mon id in order to move, or "".
func (s State) predecessor(id string) string {
	for _, other := range s.ToMove() {
		if s.Mons[other].Zone == s.Mons[id].Zone {
			return other
		}
	}
	return ""
}

// newestInZoneOf returns the newest mon in the zone of the listed mon id.
func (s State) newestInZoneOf(id string) string {
	ids := s.inZone(s.Mons[id].Zone)
	return ids[len(ids)-1]
}

// successorScheduled reports whether the replacement of mon id has a node. One that waits for its volume has none.
func (s State) successorScheduled(id string) bool {
	return s.surplus(id) && s.Mons[s.newestInZoneOf(id)].Scheduled
}

// soaking reports whether mon id has yet to prove its template, which must not reach all mons if it crashes them.
// Ceph reports a crashed mon as in quorum for a few seconds. The node's clock may be ahead.
func (s State) soaking(id string) bool {
	m := s.Mons[id]
	return !m.Ready || s.Now.Sub(m.Started).Abs() < s.Spec.Soak
}

// blocksAddress reports whether a successor on the mon's node would need the mon's address.
func (s State) blocksAddress(m Mon) bool {
	return s.Spec.HostNetwork && !m.WrongNetwork && !m.MovedTo.IsValid()
}

// mayVacate reports whether stopping mon id can make room for its replacement.
func (s State) mayVacate(id string) bool {
	m := s.Mons[id]
	if !m.NodeFit || m.WrongNode || !m.VacatedAt.IsZero() || s.blocksAddress(m) {
		return false
	}
	if !m.InQuorum {
		return true
	}
	recentlyResumed := s.Now.Sub(m.ResumedAt).Abs() < vacateAgainAfter
	return m.movesInPlace() && HasMajorityWithout(s.members(), id) && !recentlyResumed
}

// mayGiveUp reports whether only the removal of a crashing mon makes room for its replacement. The user decides,
// because the mon could be repairable. See replaceMon for why a stretch cluster cannot do this.
func (s State) mayGiveUp(id string) bool {
	m := s.Mons[id]
	broken := m.Crashed && !m.InQuorum
	return broken && m.NodeFit && !m.WrongNode && s.blocksAddress(m) && s.Spec.Stretch == nil
}
