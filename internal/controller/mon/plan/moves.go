package plan

import (
	"slices"
	"time"
)

// A mon cannot change its address, its volume or its node. It therefore moves by failover:
// a replacement joins the quorum, and then the old mon is removed.

// ReasonSoaking is the reason while a replacement runs for Spec.Soak, before the old mon is removed.
const ReasonSoaking = "MonSoaking"

// vacateAgainAfter is how long to wait before stopping a healthy mon again, if stopping it did not get its
// replacement scheduled.
const vacateAgainAfter = time.Hour

func (m Mon) mustMove() bool {
	return m.WrongNetwork || m.WrongVolume || m.WrongNode || m.MoveRequested
}

// movesInPlace reports whether the spec asks for a replacement that may run on the mon's node.
func (m Mon) movesInPlace() bool {
	specChanged := m.WrongNetwork || m.WrongVolume
	return specChanged && !m.WrongNode
}

// ToMove returns the mons that need a replacement although they may be healthy.
func (s State) ToMove() []string {
	return slices.DeleteFunc(s.ownIDs(), func(id string) bool { return !s.Mons[id].mustMove() || s.Mons[id].Skipped })
}

// nextToMove returns the mon to move, or "". A move starts only from a full, settled quorum.
func (s State) nextToMove() string {
	ids := s.ToMove()
	if i := slices.IndexFunc(ids, s.vacated); i >= 0 {
		return ids[i] // finish the move in progress first
	}
	// A pause does not interrupt a move whose replacement is already listed.
	paused := s.Paused && len(s.List.Mons) == s.Spec.Count
	someOut := slices.ContainsFunc(s.List.IDs(), func(id string) bool { return !s.Mons[id].InQuorum })
	settled := !s.Restarting && len(s.List.Mons) >= s.Spec.Count && !someOut
	if len(ids) == 0 || paused || !settled {
		return ""
	}
	requested := func(id string) bool { return s.Mons[id].MoveRequested }
	return prefer(ids, s.zoneHasSurplus, requested, s.hasRoom)[0]
}

// prefer filters ids by each criterion in turn. It skips a criterion that none of the remaining ids meets.
func prefer(ids []string, criteria ...func(string) bool) []string {
	for _, meets := range criteria {
		if slices.ContainsFunc(ids, meets) {
			ids = slices.DeleteFunc(ids, func(id string) bool { return !meets(id) })
		}
	}
	return ids
}

// predecessor returns the moving mon that the new mon id replaces, or "".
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

// replacementScheduled reports whether the replacement of mon id has a node. One that waits for its volume has none.
func (s State) replacementScheduled(id string) bool {
	return s.zoneHasSurplus(id) && s.Mons[s.newestInZoneOf(id)].Scheduled
}

// soaking reports whether mon id is unready or has run for less than Spec.Soak. The wait keeps a template
// that crashes mons from reaching all of them: Ceph reports a crashed mon as in quorum for a few seconds.
func (s State) soaking(id string) bool {
	m := s.Mons[id]
	uptime := s.Now.Sub(m.Started).Abs() // the node's clock may be ahead
	return !m.Ready || uptime < s.Spec.Soak
}

// blocksAddress reports whether a replacement on the mon's node would need the mon's address.
func (s State) blocksAddress(m Mon) bool {
	return s.Spec.HostNetwork && !m.WrongNetwork && !m.NewNodeAddress.IsValid()
}

// mayVacate reports whether stopping mon id can make room for its replacement.
func (s State) mayVacate(id string) bool {
	m := s.Mons[id]
	nodeIsReusable := m.NodeFit && !m.WrongNode && !s.blocksAddress(m)
	alreadyStopped := !m.VacatedAt.IsZero()
	if !nodeIsReusable || alreadyStopped {
		return false
	}
	if !m.InQuorum {
		return true
	}
	recentlyResumed := s.Now.Sub(m.ResumedAt).Abs() < vacateAgainAfter
	return m.movesInPlace() && HasMajorityWithout(s.members(), id) && !recentlyResumed
}

// needsRemovalFirst reports whether only the removal of a crashing mon makes room for its replacement. The user decides,
// because the mon could be repairable. See replaceMon for why a stretch cluster cannot do this.
func (s State) needsRemovalFirst(id string) bool {
	m := s.Mons[id]
	broken := m.Crashed && !m.InQuorum
	return broken && m.NodeFit && !m.WrongNode && s.blocksAddress(m) && s.Spec.Stretch == nil
}
