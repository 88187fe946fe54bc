package plan

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// shrink removes one surplus mon. It picks the newest, since clients are more likely to know the
// oldest.
func shrink(state State) (Action, bool) {
	if len(state.List.Mons) <= state.Spec.Count {
		return Action{}, false
	}

	for _, id := range slices.Backward(state.List.IDs()) {
		if state.LeftAlone(id) || !state.zoneHasSurplus(id) {
			continue
		}
		return startRemoval(state, id), true
	}
	return Action{}, false
}

// dropUnneeded removes a new mon that has not reached the monmap, if it was made for an earlier spec or if enough other mons
// are in quorum without it, as they are when the count was lowered again. Such a mon may never start, so its timeout is not
// awaited.
func dropUnneeded(state State) (Action, bool) {
	for _, id := range slices.Backward(state.ownIDs()) {
		mon := state.Mons[id]
		// Only a deployed mon that has never entered the monmap is a candidate.
		if mon.InMap || mon.Skipped || !mon.Deployed || state.List.HasJoined(id) {
			continue
		}

		// A mon that has a node may enter the monmap just before it is stopped, which raises the majority. So it is dropped
		// only if it is stuck, or if the other mons would still be a majority of the larger monmap.
		outdated := mon.OutdatedPVC || mon.mustMove()
		stuck := outdated && !mon.runs()
		if mon.Scheduled && !stuck && !state.majorityAfterGrowthWithout(id) {
			continue
		}

		// A sibling that is stopped or has to move does not count, because the new mon may be its replacement.
		staying := slices.DeleteFunc(state.Siblings(id), func(other string) bool {
			sibling := state.Mons[other]
			return !sibling.InQuorum || sibling.Stopped || sibling.mustMove()
		})
		if outdated || len(staying) >= state.quota(mon.Zone) {
			return Action{Kind: MarkRemoving, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// startRemoval marks mon id as leaving, unless it could not be removed from the monmap. The annotation lets continueRemoval
// finish the removal, whatever has caused it.
func startRemoval(state State, id string) Action {
	if action := removeFromMonmap(state, id); action.Kind == Await {
		return action
	}
	return Action{Kind: MarkRemoving, IDs: []string{id}}
}

// continueRemoval removes a leaving mon from the monmap, then from the endpoints, then deletes its
// objects. It can resume after a crash at any step.
func continueRemoval(state State) (Action, bool) {
	for _, id := range state.ids() {
		mon := state.Mons[id]
		if !mon.Leaving || state.LeftAlone(id) {
			continue
		}

		// Each case is one stage of the removal, so the order matters. The Deployment goes last, because it carries the annotation
		// that marks the mon as leaving.
		switch {
		case mon.InMap && mon.Listed && state.removalBlocker(id) != "":
			// The mon has become necessary for quorum since it was marked.
			return Action{Kind: CancelRemoval, IDs: []string{id}}, true
		case mon.InMap:
			return removeFromMonmap(state, id), true
		case mon.Listed:
			list, err := state.List.Without(id)
			if err != nil {
				return blocked("MonRemovalBlocked", "%v", err), true
			}
			return Action{Kind: Record, IDs: nil, List: &list}, true
		case mon.Deployed:
			return Action{Kind: Delete, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// removeFromMonmap returns the step that removes mon id from the monmap, or a wait if the cluster cannot spare the mon.
func removeFromMonmap(state State, id string) Action {
	if why := state.removalBlocker(id); why != "" {
		return blocked("MonRemovalBlocked", "mon %s cannot be removed: %s", id, why).withRemedy(advice.Do("start the mons that are out of quorum"))
	}

	// The tiebreaker first hands its role over. removalBlocker has made sure that a mon of its zone can take the role.
	if id == state.Tiebreaker {
		return Action{Kind: SetTiebreaker, IDs: []string{state.siblingInQuorum(id)}}
	}
	return Action{Kind: RemoveFromMonmap, IDs: []string{id}}
}

// resolveUnlisted handles the operator's own mons that are in the monmap but not listed. A mon with a Deployment was
// unlisted by hand, and is listed again because clients may need it. A mon without a Deployment is left over from an
// interrupted removal, and is removed from the monmap.
func resolveUnlisted(state State) (Action, bool) {
	for _, id := range state.ids() {
		mon := state.Mons[id]
		if mon.Listed || !mon.InMap || mon.Leaving || state.LeftAlone(id) {
			continue
		}

		if mon.Deployed && mon.MapAddr.IsValid() {
			list, err := state.List.With(endpoints.Mon{ID: id, Addr: mon.MapAddr, Place: mon.Place})
			if err != nil {
				return blocked("MonNotInEndpoints", "mon %s is missing in %s and cannot be put back: %v", id, endpoints.ConfigMap, err), true
			}
			return Action{Kind: Record, IDs: []string{id}, List: &list}, true
		}
		return removeFromMonmap(state, id), true
	}
	return Action{}, false
}

// reportUnknownMon reports a deployed mon that is not in the monmap, listed or leaving. It is never
// deleted: older endpoints may have been restored, and its store may hold the only copy of some
// data.
func reportUnknownMon(state State) (Action, bool) {
	for _, id := range state.ids() {
		mon := state.Mons[id]
		known := mon.Listed || mon.InMap || mon.Leaving
		if mon.Deployed && !known && !state.LeftAlone(id) {
			return blocked("MonUnknown", "mon %s has a Deployment, but neither the monmap nor ConfigMap %s names it", id, endpoints.ConfigMap).
				withRemedy(advice.Do("if an older ConfigMap was restored, restore the current one").
					Then("otherwise keep the mon's store, and delete its Deployment").Kubectl(state.Namespace, "delete deployment rook-ceph-mon-%s", id)), true
		}
	}
	return Action{}, false
}
