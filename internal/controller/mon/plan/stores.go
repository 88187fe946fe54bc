package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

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
func initJoined(s State) (Action, bool) {
	hasRun := s.Quorum || s.Ran != ""
	if s.List.Joined != nil || !hasRun {
		return Action{}, false
	}
	list := s.List.RecordJoined(s.ownIDs(), nil)
	return Action{Kind: RecordJoined, IDs: list.Joined, List: &list}, true
}

// recordJoined records mons that have reached quorum for the first time and drops removed ones. It
// precedes other changes, because an unrecorded mon could lose its store undetected.
func recordJoined(s State) (Action, bool) {
	var in, gone []string
	for _, id := range s.ownIDs() {
		if s.Mons[id].InQuorum && !s.List.HasJoined(id) {
			in = append(in, id)
		}
	}
	for _, id := range s.List.Joined {
		if m := s.Mons[id]; !m.Listed && !m.InMap && !m.Deployed {
			gone = append(gone, id)
		}
	}
	if len(in)+len(gone) == 0 {
		return Action{}, false
	}
	list := s.List.RecordJoined(in, gone)
	return Action{Kind: RecordJoined, IDs: in, List: &list}, true
}

// ownIDs returns the listed mons that the operator manages.
func (s State) ownIDs() []string {
	return slices.DeleteFunc(s.List.IDs(), func(id string) bool { return s.isExternal(id) })
}

// rebuildStore lets a mon that has lost its store create a new one and sync from the others, which
// must have quorum without it. It handles one mon at a time, since any mon that has not joined may
// also have an empty store. The pod sets a corrupt store aside.
func rebuildStore(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		m := s.Mons[id]
		if !m.StoreGone || m.InQuorum || m.Stopped || m.Leaving || m.Skipped {
			continue
		}
		if !s.List.HasJoined(id) {
			// The kubelet takes a minute or more to refresh a ConfigMap volume.
			if s.Now.Sub(m.PodCreated) >= minPodAgeForRetry {
				return Action{Kind: RestartPod, IDs: []string{id}}, true
			}
			continue
		}
		if s.allJoined() && HasMajorityWithout(s.members(), id) {
			list := s.List.RecordJoined(nil, []string{id})
			return Action{Kind: RebuildStore, IDs: []string{id}, List: &list, Message: s.describeLostStore(id)}, true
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

// describeLostStores describes all lost stores, or returns "".
func (s State) describeLostStores() string {
	var parts []string
	for _, id := range s.ownIDs() {
		if s.Mons[id].StoreGone {
			parts = append(parts, s.describeLostStore(id))
		}
	}
	return strings.Join(parts, ", ")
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

// newID returns the next mon's ID and whether it is already reserved. It exceeds every observed
// ID, because the endpoints may have been restored from an older backup.
func (s State) newID() (id string, reserved bool) {
	if id := s.List.Placing; id != "" {
		if m := s.Mons[id]; !m.Listed && !m.Deployed && !m.InMap {
			return id, true
		}
	}
	top := s.List.MaxID
	// Longer IDs are implausible, and come from objects created by others.
	maxLength := len(endpoints.ID(max(s.List.MaxID, 0))) + 1
	for id := range s.Mons {
		i, err := endpoints.Index(id)
		if err != nil {
			continue // not one of the operator's IDs
		}
		if !s.isExternal(id) && len(id) <= maxLength {
			top = max(top, i)
		}
	}
	for s.isExternal(endpoints.ID(top + 1)) {
		top++
	}
	return endpoints.ID(top + 1), false
}

// reserve allocates an ID before any of the mon's objects is created.
func (s State) reserve(id string) Action {
	list, err := s.List.Allocate(id)
	if err != nil {
		return blocked("MonIDsExhausted", "%v", err)
	}
	return Action{Kind: Reserve, IDs: []string{id}, List: &list}
}
