package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// In a stretch cluster mons are counted per zone, so that none ever moves to another zone. Any
// other cluster is one zone, named "".

// inZone returns the listed mons of a zone, oldest first.
func (s State) inZone(zone string) []string {
	return slices.DeleteFunc(s.List.IDs(), func(id string) bool { return s.Mons[id].Zone != zone })
}

// quota returns the number of mons that a zone should have.
func (s State) quota(zone string) int {
	switch {
	case s.Spec.Stretch == nil:
		return s.Spec.Count
	case zone == s.Spec.Stretch.Arbiter:
		return 1
	}
	return max(s.Spec.Count/2, 1)
}

// zoneHasSurplus reports whether the zone of mon id has too many mons.
func (s State) zoneHasSurplus(id string) bool {
	zone := s.Mons[id].Zone
	return len(s.inZone(zone)) > s.quota(zone)
}

// shortZone returns a zone that has too few mons. After a repair of the quorum, every zone may be short, and one zone may be
// lost. So zones with usable nodes come first, and each zone gets one mon before any zone gets two.
func (s State) shortZone() (string, bool) {
	zones := []string{""}
	if s.Spec.Stretch != nil {
		zones = append([]string{s.Spec.Stretch.Arbiter}, s.Spec.Stretch.Data...)
		slices.SortStableFunc(zones, func(a, b string) int {
			withNodesFirst := min(s.UsableNodes[b], 1) - min(s.UsableNodes[a], 1)
			fewerMonsFirst := len(s.inZone(a)) - len(s.inZone(b))
			return cmp.Or(withNodesFirst, fewerMonsFirst)
		})
	}

	for _, zone := range zones {
		if len(s.inZone(zone)) < s.quota(zone) {
			return zone, true
		}
	}
	return "", false
}

// restoreTiebreaker names a new tiebreaker if a repair has taken the old one out of the monmap.
func restoreTiebreaker(state State) (Action, bool) {
	if state.Spec.Stretch == nil || state.Tiebreaker == "" || state.Mons[state.Tiebreaker].InMap {
		return Action{}, false
	}

	for _, id := range state.inZone(state.Spec.Stretch.Arbiter) {
		if state.Mons[id].InQuorum {
			return Action{Kind: SetTiebreaker, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// ZoneFor returns the zone of the new mon id of a stretch cluster, or "" if no mon is needed.
func (s State) ZoneFor(id string) string {
	// The initial mons are dealt out to the zones in turn.
	if i, err := endpoints.Index(id); err == nil && len(s.List.Mons) == 0 {
		all := s.Spec.Stretch.All()
		return all[i%len(all)]
	}

	// A replacement comes before growth, as it does in Next.
	if old, ok := s.nextToReplace(); ok {
		return s.Mons[old].Zone
	}
	zone, _ := s.shortZone()
	return zone
}

// Siblings returns the other listed mons in the zone of mon id.
func (s State) Siblings(id string) []string {
	return slices.DeleteFunc(s.inZone(s.Mons[id].Zone), func(other string) bool { return other == id })
}

// siblingInQuorum returns another mon of the same zone that is in quorum and stays, or "".
func (s State) siblingInQuorum(id string) string {
	for _, other := range s.Siblings(id) {
		if mon := s.Mons[other]; mon.InQuorum && !mon.Leaving && !mon.Stopped {
			return other
		}
	}
	return ""
}

// hasRoom reports whether the zone of mon id may have a node for its replacement. It is an estimate that only orders the
// replacements of a stretch cluster; the scheduler has the last word.
func (s State) hasRoom(id string) bool {
	if s.Spec.Stretch == nil || s.Spec.MonsMayShareNodes() {
		return true
	}

	// Each sibling in quorum occupies one of the zone's usable nodes.
	free := s.UsableNodes[s.Mons[id].Zone]
	for _, other := range s.Siblings(id) {
		if s.Mons[other].InQuorum {
			free--
		}
	}

	// On the host network the mon's own node is not free, because the replacement would need the mon's address (see blocksAddress).
	if s.Spec.HostNetwork && s.Mons[id].NodeFit && !s.Mons[id].NewNodeAddress.IsValid() {
		free--
	}
	return free > 0
}

// failoverHold returns why no replacement may be started for the failed mon id of a stretch cluster, or "".
//
// When the data zones are split, a new mon in the losing zone can still enter the monmap through
// the arbiter. It could not join the quorum, and the others would no longer be a majority.
func (s State) failoverHold(id string) string {
	mon := s.Mons[id]
	if s.Spec.Stretch == nil || mon.InQuorum || mon.Skipped || s.zoneHasSurplus(id) {
		return ""
	}
	if s.UsableNodes[mon.Zone] == 0 {
		return "the zone has no ready, schedulable node, and mons never move to another zone"
	}

	// A replacement is safe if the zone is not merely cut off. That is known if the Nodes of all its mons are deleted (one
	// deleted Node says nothing about the rest), if another mon of the zone is in quorum, or if the pod of its only mon is down.
	// A replacement is also safe if the quorum would survive a new mon that cannot vote.
	retired := !slices.ContainsFunc(s.inZone(mon.Zone), func(other string) bool { return !s.Mons[other].NodeGone })
	zoneIsReachable := s.siblingInQuorum(id) != ""
	onlyMonIsDown := !mon.Ready && s.quota(mon.Zone) == 1
	if retired || zoneIsReachable || onlyMonIsDown || s.majorityAfterGrowthWithout(id) {
		return ""
	}
	return "the zone may be cut off, and a new mon there could break the quorum"
}

// awaitZone reports a failover that failoverHold prevents. It ignores a mon that has only just left the quorum, as in a restart.
func awaitZone(state State) (Action, bool) {
	for _, id := range state.List.IDs() {
		mon := state.Mons[id]
		lasting := state.overdue(id) || state.outForCheckInterval(mon)
		if why := state.failoverHold(id); why != "" && lasting {
			return blocked("MonZoneDown", "mon %s in zone %s is out of quorum and is not replaced: %s", id, mon.Zone, why).
				withRemedy(advice.Do("restore the zone, or delete the Nodes of all its mons if they will not return")), true
		}
	}
	return Action{}, false
}

// removalBlocker returns why mon id must stay in the monmap, or "".
func (s State) removalBlocker(id string) string {
	if !s.quorumWithout(id) {
		return "the other mons would have no quorum"
	}

	// In a stretch cluster, OSDs use only the mons of their own zone, so a zone must keep a mon in quorum. The tiebreaker
	// needs a mon to hand its role to.
	mon := s.Mons[id]
	servesZone := mon.Zone != "" && mon.Listed && mon.InQuorum
	needsReplacement := id == s.Tiebreaker || servesZone
	hasReplacement := mon.Zone != "" && s.siblingInQuorum(id) != ""
	if needsReplacement && !hasReplacement {
		return fmt.Sprintf("no other mon of zone %s is in quorum", mon.Zone)
	}
	return ""
}
