package plan

import (
	"cmp"
	"slices"
)

// A mon cannot change its address, its volume or its node. It therefore moves by failover:
// a replacement joins the quorum, and then the old mon is removed. Unlike a failover, a move is tried only once.

// ReasonSoaking is the reason while a replacement runs for Spec.Soak, before the old mon is removed.
const ReasonSoaking = "MonSoaking"

// Misfit reports whether the spec asks for a replacement of the mon.
func (m Mon) Misfit() bool { return m.WrongNetwork || m.WrongVolume || m.WrongNode }

func (m Mon) mustMove() bool { return m.MoveRequested || (m.Misfit() && !m.MoveHeld) }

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
	return prefer(ids, s.zoneHasSurplus, s.moveRequested, s.hasRoom)[0]
}

func (s State) moveRequested(id string) bool { return s.Mons[id].MoveRequested }

// giveUpMove ends the moves once a replacement has not reached the quorum in time. That includes the replacement of
// a failed mon, because it was made from the same spec. The other steps then remove the replacement.
func giveUpMove(s State) (Action, bool) {
	isStopped := func(id string) bool { return s.Mons[id].Stopped }
	for _, id := range prefer(s.ToMove(), s.zoneHasSurplus, isStopped, s.moveRequested) {
		newest := s.newestInZoneOf(id)
		m := s.Mons[newest]
		// A replacement that must move itself was made for an earlier spec, and says nothing about this one.
		if !s.zoneHasSurplus(id) || m.InQuorum || m.Skipped || m.mustMove() {
			continue
		}
		// The request for a mon that is down asks for a repair.
		if old := s.Mons[id]; !old.InQuorum && !old.Misfit() {
			continue
		}
		if s.timedOut(m) || s.overdue(newest) {
			return s.failedMove(id), true
		}
	}
	return Action{}, false
}

// failedMove returns the step that gives up the move of mon id, with the cause.
func (s State) failedMove(id string) Action {
	newest := s.newestInZoneOf(id)
	var cause string
	switch {
	case s.quorumIsLost():
		cause = "the mons lost their quorum while mon " + id + " was stopped for its successor"
	case s.zoneHasSurplus(id) && newest != id:
		cause = "the successor of mon " + id + " did not join the quorum: " + cmp.Or(s.Mons[newest].Problem, "mon "+newest+" timed out")
	default:
		cause = "the successor of mon " + id + " got no node: " + cmp.Or(s.Mons[s.List.Placing].Canary.Refused, "its canary timed out")
	}
	return Action{Kind: GiveUpMove, IDs: []string{id}, Message: cause}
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
		// A mon that is just getting its node back from an earlier replacement may still recover.
		return m.Stopped || (m.Scheduled && s.scheduledFor(m) >= min(startTime, s.timeout(m)))
	}
	return m.movesInPlace() && HasMajorityWithout(s.members(), id)
}

// needsRemovalFirst reports whether only the removal of a crashing mon makes room for its replacement. The user decides,
// because the mon could be repairable. See replaceMon for why a stretch cluster cannot do this.
func (s State) needsRemovalFirst(id string) bool {
	m := s.Mons[id]
	broken := m.Crashed && !m.InQuorum
	return broken && m.NodeFit && !m.WrongNode && s.blocksAddress(m) && s.Spec.Stretch == nil
}
