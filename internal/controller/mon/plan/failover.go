package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// replaceMon adds a new mon for a mon that has failed or has to move, and removes the old mon once the new mon is in quorum.
//
// A stretch cluster depends on this order, although a split between its zones then leaves neither side a majority of the six
// mons. Removing first can crash the mons of Ceph 20.2.4: after a removal, Ceph often keeps the connection report of the mon
// that had the highest rank. If that report lists its own rank, as the reports of the initial mons do, every leader fails an
// assertion in its netsplit check. The report of a mon that has just joined does not list its own rank.
func replaceMon(state State) (Action, bool) {
	old, ok := state.nextToReplace()
	if !ok {
		return Action{}, false
	}

	// Nothing records which mon replaces which. A surplus in the zone is taken to mean that the replacement is listed.
	if state.zoneHasSurplus(old) {
		return finishReplacement(state, old), true
	}
	return startReplacement(state, old), true
}

// nextToReplace returns the mon to replace next, if there is one. Failed mons come before mons that have to move. Of several
// failed mons, the mon that has been out of quorum the longest is first.
func (s State) nextToReplace() (string, bool) {
	ids := slices.DeleteFunc(s.List.IDs(), func(id string) bool { return !s.overdue(id) || s.failoverHold(id) != "" })

	if len(ids) == 0 {
		toMove := s.nextToMove()
		return toMove, toMove != ""
	}

	// In a stretch cluster, a replacement that has begun is finished before another zone's starts, and a zone without a free
	// node does not delay the other zones.
	ids = prefer(ids, s.zoneHasSurplus, s.hasRoom)
	return slices.MinFunc(ids, func(a, b string) int { return s.Mons[a].OutSince.Compare(s.Mons[b].OutSince) }), true
}

// Replaced returns the mon that the next new mon replaces, or "" when scaling up.
func (s State) Replaced() string {
	id, _ := s.nextToReplace()
	return id
}

// startReplacement returns the next step towards a replacement for mon old. Usually that is to reserve an ID, and then to
// prepare and list the new mon with addMons. The steps between those two deal with a replacement that gets no node, or that
// needs the address of a listed mon.
func startReplacement(state State, old string) Action {
	oldMon := state.Mons[old]
	if state.TemplateFailed {
		// A replacement would get the same failing template, and could enter the monmap before it fails. Its canary is
		// deleted, because the canary may be what keeps the old mon off its node.
		if action, ok := abandonPrepared(state); ok {
			return action
		}

		// The rollout reports the remedy, because only it knows which mon has failed with that template.
		return blocked("MonOutOfQuorum", "mon %s is not replaced while the new pod template fails", old)
	}

	// A replacement copies its store from the other mons, and there are none.
	onlyMon := state.Spec.Count == 1 && len(state.List.Mons) == 1
	if onlyMon && !oldMon.InQuorum {
		return blocked("MonDown", "mon %s is the only mon and cannot be replaced while it is down", old).withRemedy(advice.Do("start it"))
	}

	id, reserved := state.newID()
	if !reserved {
		return state.reserve(id)
	}

	// If the scheduler has no node for the replacement, the old mon may have to free its own node. It is removed for that
	// only at the user's request. Otherwise it is merely stopped, which can be undone.
	newMon := state.Mons[id]
	noRoom := newMon.Canary.Refused != "" && newMon.Canary.Place == nil && !newMon.Canary.Stale
	if noRoom && oldMon.MoveRequested && state.needsRemovalFirst(old) {
		return Action{Kind: MarkRemoving, IDs: []string{old}}
	}
	if noRoom && state.mayVacate(old) {
		return vacate(state, old)
	}

	// On the host network, the canary may be unschedulable because it gets no volume from a new template. Giving up the move
	// to that template lets the failover use the same kind of storage as the running mons.
	stuck := noRoom && state.Spec.HostNetwork && state.overdue(old) && state.Now.Sub(newMon.Canary.Created) >= state.vacateTimeout()
	if stuck && oldMon.WrongVolume && !oldMon.MoveHeld && !oldMon.MoveRequested {
		return state.failedMove(old)
	}

	// Two mons cannot have one address, so a mon that is listed with the replacement's address has to leave first. That
	// happens when nodes have exchanged their addresses, or when a new node has inherited the address of a dead one.
	holder := state.holderOfOldAddress(newMon.Address)
	if holder == "" && state.addressInherited(old, newMon) {
		holder = old
	}

	// See replaceMon for why a stretch cluster cannot remove a mon first.
	if holder != "" && state.Spec.Stretch != nil {
		return blocked("MonAddressTaken", "mon %s cannot have address %s: mon %s has it, and removing that mon first can crash the mons of a stretch cluster",
			id, newMon.Address, holder).
			withRemedy(advice.Do("restore the nodes' old addresses, or give the node with that address one that no mon has"))
	}
	if holder != "" && state.removalBlocker(holder) == "" {
		return Action{Kind: MarkRemoving, IDs: []string{holder}}
	}

	action := addMons(state, []string{id})
	if action.Reason != "MonUnschedulable" {
		return action
	}

	// The replacement has no node. That is expected while the pod of the stopped mon is still terminating.
	justVacated := oldMon.Stopped && state.Now.Sub(oldMon.VacatedAt) < time.Minute
	if justVacated {
		return await("PlacingMon", "mon %s waits for mon %s to leave its node", id, old)
	}

	if !oldMon.OutSince.IsZero() {
		action.Message = fmt.Sprintf("mon %s has been out of quorum since %s, and %s", old, oldMon.OutSince.UTC().Format(time.RFC3339), action.Message)
		if state.needsRemovalFirst(old) {
			action.Message += "; mon " + old + " keeps crashing"
			action.Remedy = advice.Remedy(action.Remedy).
				Otherwise(advice.Do("give up mon %s for a new mon on its node", old).Plugin(state.Namespace, "mons move %s", old))
		}
	}
	return action
}

// vacate stops mon old to free its node. A healthy mon keeps running until the newest mon has soaked, so that a series of
// moves does not stop the next mon while the last replacement may still crash.
func vacate(state State, old string) Action {
	ids := state.List.IDs()
	newest := ids[len(ids)-1]
	if state.Mons[old].InQuorum && state.soaking(newest) {
		return await(ReasonSoaking, "mon %s must stay up for %v before mon %s is stopped", newest, state.Spec.Soak, old)
	}
	return Action{Kind: Vacate, IDs: []string{old}, Message: "no other node can take its replacement"}
}

// finishReplacement removes one mon from a zone that has both mon old and a replacement. Usually it removes old, once the
// replacement is in quorum. A replacement that never joins is removed instead, because old still has a store and may come back.
func finishReplacement(state State, old string) Action {
	// The replacement is the newest mon of the zone. The IDs are in creation order, so the last match wins.
	newest := old
	for _, id := range state.ownIDs() {
		if state.Mons[id].Zone == state.Mons[old].Zone {
			newest = id
		}
	}

	// The failed mon may itself be a replacement that has never joined, for a mon that has to move. The mon that has to move is
	// then the old mon, and the next block treats the failed mon as a failed attempt.
	newestHasJoined := state.List.HasJoined(newest)
	if old == newest && !newestHasJoined {
		old = cmp.Or(state.predecessor(newest), old)
	}

	// If the replacement has failed too, it is removed instead of the old mon, provided that it has never joined. The same
	// goes for any failed replacement of the tiebreaker, because the tiebreaker can only hand its role to a mon in quorum.
	toRemove := old
	mayDropReplacement := !newestHasJoined || old == state.Tiebreaker
	if newest != old && mayDropReplacement && state.overdue(newest) {
		replacement := state.Mons[newest]
		limit := state.joinTimeout(newest)

		// The longer timeout is for copying a store. It does not help a mon that crashes on the storage of a move that was given
		// up, whereas the next attempt gets the kind of storage that the other mons run on.
		onFailedStorage := state.List.FailedMove != "" && state.Mons[old].WrongVolume && !replacement.WrongVolume
		hopeless := replacement.NodeGone || (replacement.Crashed && onFailedStorage)
		if state.outFor(replacement) < limit && !hopeless {
			return blocked("MonJoining", "mon %s replaces mon %s but has not joined the quorum; another mon is tried after %v", newest, old, limit)
		}
		toRemove = newest
	}

	// If both mons of the arbiter zone have failed, only the mon that is not the tiebreaker can be removed.
	oldest := state.inZone(state.Mons[toRemove].Zone)[0]
	if toRemove == state.Tiebreaker && state.overdue(oldest) {
		toRemove = oldest
	}

	// The removal waits while another mon may still join the quorum. A failed attempt has never been in quorum, and need not wait.
	removesFailedAttempt := toRemove == newest && !newestHasJoined
	if id, joining := state.awaitedMon(toRemove); joining && !removesFailedAttempt {
		return await("MonJoining", "mon %s replaces mon %s and is joining the quorum", id, toRemove)
	}

	// A working mon is given up only for a replacement that has proved to stay up.
	if state.Mons[toRemove].InQuorum && state.soaking(newest) {
		return await(ReasonSoaking, "mon %s must stay up for %v before mon %s is removed", newest, state.Spec.Soak, toRemove)
	}
	return startRemoval(state, toRemove)
}

// joinTimeout returns how long the replacement id may take to join the quorum. Each attempt gets twice as long as the
// attempt before, up to eight times the timeout, because a large store takes long to copy.
//
// The attempts are not stored. Every attempt uses up an ID, so the gap between id and the previous mon's ID counts them.
func (s State) joinTimeout(id string) time.Duration {
	ids := s.ownIDs()
	last, _ := endpoints.Index(id)
	previous, _ := endpoints.Index(ids[max(len(ids)-2, 0)])
	failedAttempts := max(last-previous-1, 0)
	return s.Spec.OutTimeout << min(failedAttempts, 3)
}
