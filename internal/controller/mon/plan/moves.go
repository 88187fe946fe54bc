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

// mustMove reports whether the mon needs a replacement even if it is healthy: the user has requested a move, or the mon does
// not fit the spec and may move unasked (see MoveHeld).
func (m Mon) mustMove() bool { return m.MoveRequested || (m.Misfit() && !m.MoveHeld) }

// movesInPlace reports whether the spec asks for a replacement that may run on the mon's node.
func (m Mon) movesInPlace() bool {
	specChanged := m.WrongNetwork || m.WrongVolume
	return specChanged && !m.WrongNode
}

// OutlivedNode reports whether mon id stays in quorum although its Node was deleted and has not registered again. That
// happens if only the kubelet has died. Such a mon never times out, but can never be restarted or updated either.
func (s State) OutlivedNode(id string) bool {
	mon := s.Mons[id]
	return mon.InQuorum && mon.NodeGone && mon.Unschedulable && s.Now.Sub(mon.PendingSince) >= registerTime
}

// ToMove returns the mons that need a replacement although they may be healthy.
func (s State) ToMove() []string {
	return slices.DeleteFunc(s.ownIDs(), func(id string) bool { return !s.Mons[id].mustMove() || s.Mons[id].Skipped })
}

// nextToMove returns the mon to move, or "". A move starts only from a full, settled quorum.
func (s State) nextToMove() string {
	// A mon that was stopped to free its node has a move in progress, which is finished first.
	ids := s.ToMove()
	if i := slices.IndexFunc(ids, s.vacated); i >= 0 {
		return ids[i]
	}

	// A pause does not interrupt a move whose replacement is already listed.
	paused := s.Paused && len(s.List.Mons) == s.Spec.Count
	someOut := slices.ContainsFunc(s.List.IDs(), func(id string) bool { return !s.Mons[id].InQuorum })
	settled := !s.Restarting && len(s.List.Mons) >= s.Spec.Count && !someOut
	if len(ids) == 0 || paused || !settled {
		return ""
	}

	// A move whose replacement is listed is finished first. Then the user's requests come before the moves that the spec asks for.
	return prefer(ids, s.zoneHasSurplus, s.moveRequested, s.hasRoom)[0]
}

func (s State) moveRequested(id string) bool { return s.Mons[id].MoveRequested }

// giveUpMove ends the moves once a replacement has not reached the quorum in time. That includes the replacement of
// a failed mon, because it was made from the same spec. The other steps then remove the replacement.
func giveUpMove(state State) (Action, bool) {
	// Several mons may have to move. The preferences pick those whose move is most likely to be the one under way.
	isStopped := func(id string) bool { return state.Mons[id].Stopped }
	for _, id := range prefer(state.ToMove(), state.zoneHasSurplus, isStopped, state.moveRequested) {
		newest := state.newestInZoneOf(id)
		replacement := state.Mons[newest]

		// Only a listed replacement that is out of quorum can have failed. A replacement that must move itself was made for an
		// earlier spec, and says nothing about the current spec.
		if !state.zoneHasSurplus(id) || replacement.InQuorum || replacement.Skipped || replacement.mustMove() {
			continue
		}

		// A request to move a mon that is down asks for a repair, which is retried like any failover.
		if old := state.Mons[id]; !old.InQuorum && !old.Misfit() {
			continue
		}

		if state.missedVacateTimeout(replacement) || state.overdue(newest) {
			return state.failedMove(id), true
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
		cause = "the mons had no quorum while mon " + id + " was stopped"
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

// predecessor returns the mon that has to move and is taken to be replaced by the new mon id, or "".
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
	mon := s.Mons[id]
	uptime := s.Now.Sub(mon.Started).Abs() // the node's clock may be ahead
	return !mon.Ready || uptime < s.Spec.Soak
}

// blocksAddress reports whether a replacement on the mon's node would need the mon's address. That is so if both mons are on the
// host network, and the node has kept its address. Stopping the mon does not help then, because its address stays in the monmap.
func (s State) blocksAddress(mon Mon) bool {
	return s.Spec.HostNetwork && !mon.WrongNetwork && !mon.NewNodeAddress.IsValid()
}

// mayVacate reports whether stopping mon id can make room for its replacement.
func (s State) mayVacate(id string) bool {
	mon := s.Mons[id]
	nodeIsReusable := mon.NodeFit && !mon.WrongNode && !s.blocksAddress(mon)
	alreadyStopped := !mon.VacatedAt.IsZero()
	if !nodeIsReusable || alreadyStopped {
		return false
	}

	if !mon.InQuorum {
		// A mon that is just getting its node back from an earlier replacement may still recover.
		return mon.Stopped || (mon.Scheduled && s.scheduledFor(mon) >= min(startTime, s.timeout(id)))
	}

	// A healthy mon is stopped only if the spec wants a different mon on the same node, and the others are a majority without it.
	return mon.movesInPlace() && HasMajorityWithout(s.members(), id)
}

// needsRemovalFirst reports whether only the removal of a crashing mon can make room for its replacement. That step is left
// to the user, because the mon might be repairable. See replaceMon for why a stretch cluster cannot take it.
func (s State) needsRemovalFirst(id string) bool {
	mon := s.Mons[id]
	broken := mon.Crashed && !mon.InQuorum
	return broken && mon.NodeFit && !mon.WrongNode && s.blocksAddress(mon) && s.Spec.Stretch == nil
}
