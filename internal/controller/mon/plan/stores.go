package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// A mon whose store is lost must not simply start with an empty one: a majority of such mons would form a new, empty cluster.
// The joined list prevents that. It names the mons that have had a store, and a mon's pod refuses to create a store while the
// mon is in the list. This file maintains the list, and takes a mon out of it when a rebuild is safe.

// ReasonStoreMissing is the wait reason for a mon that has lost its store.
const ReasonStoreMissing = "MonStoreMissing"

// ReasonStoreForeign is the wait reason for a new mon that found another cluster's store.
const ReasonStoreForeign = "MonStoreForeign"

// minPodAgeForRetry is the minimum age of a pod that is deleted to refresh its joined list. A younger pod
// may already have the current list.
const minPodAgeForRetry = 30 * time.Second

// initJoined handles endpoints from another operator, which have no joined list: once the cluster
// is known to have run, all mons are recorded as joined. A mon that had not actually joined cannot
// start until rebuildStore allows it.
func initJoined(state State) (Action, bool) {
	hasRun := state.Quorum || state.Ran != ""
	if state.List.Joined != nil || !hasRun {
		return Action{}, false
	}

	list := state.List.RecordJoined(state.ownIDs(), nil)
	return Action{Kind: RecordJoined, IDs: list.Joined, List: &list}, true
}

// recordJoined records mons that have reached quorum for the first time and drops removed ones. It
// precedes other changes, because an unrecorded mon could lose its store undetected.
func recordJoined(state State) (Action, bool) {
	var joined []string
	for _, id := range state.ownIDs() {
		if state.Mons[id].InQuorum && !state.List.HasJoined(id) {
			joined = append(joined, id)
		}
	}

	// A mon stays in the joined list for as long as anything is left of it, so that it cannot start with an empty store meanwhile.
	gone := slices.DeleteFunc(slices.Clone(state.List.Joined), func(id string) bool { return state.Mons[id].Established() })

	if len(joined)+len(gone) == 0 {
		return Action{}, false
	}
	list := state.List.RecordJoined(joined, gone)
	return Action{Kind: RecordJoined, IDs: joined, List: &list}, true
}

// ownIDs returns the listed mons that the operator manages.
func (s State) ownIDs() []string {
	return slices.DeleteFunc(s.List.IDs(), func(id string) bool { return s.isExternal(id) })
}

// rebuildStore lets a mon that has lost its store create a new store and copy the data from the other mons. The permission
// consists in taking the mon out of the joined list. If the store is corrupt, the mon's pod sets it aside.
func rebuildStore(state State) (Action, bool) {
	for _, id := range state.ownIDs() {
		mon := state.Mons[id]
		if !mon.StoreGone || mon.InQuorum || mon.Stopped || mon.Leaving || mon.Skipped {
			continue
		}

		// The mon has the permission already, but its pod still sees the old list. The kubelet takes a minute or more to
		// refresh a ConfigMap volume, and a new pod gets the current list at once.
		if !state.List.HasJoined(id) {
			if state.Now.Sub(mon.PodCreated) >= minPodAgeForRetry {
				return Action{Kind: RestartPod, IDs: []string{id}}, true
			}
			continue
		}

		// Empty stores must never be able to form a quorum of their own. So the other mons must be a majority, and only one
		// mon at a time may be outside the joined list.
		if state.allJoined() && HasMajorityWithout(state.members(), id) {
			list := state.List.RecordJoined(nil, []string{id})
			return Action{Kind: RebuildStore, IDs: []string{id}, List: &list, Message: state.describeLostStore(id)}, true
		}
	}
	return Action{}, false
}

// allJoined reports whether all listed mons have joined.
func (s State) allJoined() bool {
	return !slices.ContainsFunc(s.ownIDs(), func(id string) bool { return !s.List.HasJoined(id) })
}

// HasMajorityWithout reports whether the other mons in quorum are a majority of the full monmap.
// They then hold every commit, so mon id may start with an empty store. members maps each mon in
// the monmap to whether it is in quorum. The live check before a rebuild uses it too.
func HasMajorityWithout(members map[string]bool, id string) bool {
	return 2*othersInQuorum(members, id) > len(members)
}

// MayStartEmpty reports whether mon id can safely get an empty volume: the others have a majority,
// or there has never been a quorum. Otherwise the PVC name is left free for restoring the original
// volume.
func (s State) MayStartEmpty(id string) bool {
	othersHaveMajority := s.Quorum && HasMajorityWithout(s.members(), id)
	neverHadQuorum := s.List.Joined != nil && len(s.List.Joined) == 0
	return othersHaveMajority || neverHadQuorum
}

// describeLostStore describes a mon's lost store.
func (s State) describeLostStore(id string) string {
	if s.Mons[id].StoreCorrupt {
		return fmt.Sprintf("the store of mon %s on node %s is corrupt", id, s.Mons[id].Node)
	}
	return fmt.Sprintf("the store of mon %s on node %s is gone", id, s.Mons[id].Node)
}

// reportLostStores reports the lost stores of mons that have no quorum.
func reportLostStores(state State) (Action, bool) {
	var parts []string
	for _, id := range state.ownIDs() {
		if state.Mons[id].StoreGone {
			parts = append(parts, state.describeLostStore(id))
		}
	}
	if len(parts) == 0 {
		return Action{}, false
	}

	const section = guide + "#a-mon-has-lost-its-store"
	lost := strings.Join(parts, ", ")
	switch {
	case state.Inherited:
		return blocked(ReasonStoreMissing, "%s, and this CephCluster has adopted the identity of an earlier one", lost).
			withRemedy(advice.Do("keep that cluster's data").Guide(section).
				Then("to lose all of that cluster's data instead, destroy it, and apply the CephCluster again").Plugin(state.Namespace, "destroy-cluster")), true
	case state.isMajorityWithout(len(parts)):
		// The other mons need no repair to form a quorum, from which the operator then rebuilds the lost stores.
		return blocked(ReasonStoreMissing, "%s, and the other mons have no quorum: %s", lost, state.describeNotRunning()).
			withRemedy(advice.Do("start the other mons").Guide(section)), true
	}

	outage := blocked(ReasonStoreMissing, "%s, so the mons have no quorum", lost)
	outage.Severity = cephv1.Outage
	left, remedy := state.remainingStores()
	outage.Message += "; " + left
	return outage.withRemedy(remedy.Guide(section)), true
}

// remainingStores says which store is left after most are lost, and how to regain the quorum.
func (s State) remainingStores() (string, advice.Remedy) {
	upToDate := s.upToDate()
	if len(upToDate) == 0 {
		return "no mon has an up-to-date store", advice.Do("if you can, restore the stores' directories or PVCs").
			Then("otherwise rebuild a store from the OSDs, which loses Ceph's users and settings that were made by hand").Plugin(s.Namespace, "mons rebuild")
	}

	// Only a mon that runs has shown that its store is there, and the repair needs its node.
	isUsable := func(id string) bool { return s.Mons[id].runs() && s.Mons[id].NodeFit }
	id := prefer(upToDate, isUsable)[0]
	switch {
	case !isUsable(id):
		return "mon " + id + " may still have its store", advice.Do("start mon %s, on a ready and schedulable node", id)
	case s.Spec.Stretch != nil:
		return "mon " + id + " still has its store", advice.See("guides/stretch-cluster.md#when-the-mons-have-no-quorum")
	}
	return "mon " + id + " still has its store", s.restoreQuorum(id)
}

// describeForeignStores joins the messages of mons that found another cluster's store.
func (s State) describeForeignStores() string {
	var parts []string
	for _, id := range s.ownIDs() {
		if problem := s.Mons[id].StoreForeign; problem != "" {
			parts = append(parts, problem)
		}
	}
	return strings.Join(parts, "; ")
}

// newID returns the next mon's ID, and whether that ID is already reserved. A new ID exceeds every observed ID and not only
// List.MaxID, because the endpoints may have been restored from an older backup.
func (s State) newID() (id string, reserved bool) {
	if id := s.List.Placing; id != "" {
		if !s.Mons[id].Established() {
			return id, true
		}
	}

	highest := s.List.MaxID
	// An ID that is much longer than the last one comes from an object that someone else has created, and is ignored.
	maxLength := len(endpoints.ID(max(s.List.MaxID, 0))) + 1
	for id := range s.Mons {
		index, err := endpoints.Index(id)
		if err != nil {
			continue // not one of the operator's IDs
		}
		if !s.isExternal(id) && len(id) <= maxLength {
			highest = max(highest, index)
		}
	}

	for s.isExternal(endpoints.ID(highest + 1)) {
		highest++
	}
	return endpoints.ID(highest + 1), false
}

// reserve allocates an ID before any of the mon's objects is created.
func (s State) reserve(id string) Action {
	list, err := s.List.Allocate(id)
	if err != nil {
		return blocked("MonIDsExhausted", "%v", err)
	}
	return Action{Kind: Reserve, IDs: []string{id}, List: &list}
}
