package plan

import (
	"cmp"
	"fmt"
	"slices"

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

// shortZone returns a zone that has too few mons. After a repair that is every zone, and one may be lost: those with
// nodes go first, and each gets one mon before any gets two.
func (s State) shortZone() (string, bool) {
	all := []string{""}
	if s.Spec.Stretch != nil {
		all = append([]string{s.Spec.Stretch.Arbiter}, s.Spec.Stretch.Data...)
		slices.SortStableFunc(all, func(a, b string) int {
			withNodesFirst := min(s.UsableNodes[b], 1) - min(s.UsableNodes[a], 1)
			fewerMonsFirst := len(s.inZone(a)) - len(s.inZone(b))
			return cmp.Or(withNodesFirst, fewerMonsFirst)
		})
	}
	for _, zone := range all {
		if len(s.inZone(zone)) < s.quota(zone) {
			return zone, true
		}
	}
	return "", false
}

// restoreTiebreaker names a new tiebreaker if a repair has taken the old one out of the monmap.
func restoreTiebreaker(s State) (Action, bool) {
	if s.Spec.Stretch == nil || s.Tiebreaker == "" || s.Mons[s.Tiebreaker].InMap {
		return Action{}, false
	}
	for _, id := range s.inZone(s.Spec.Stretch.Arbiter) {
		if s.Mons[id].InQuorum {
			return Action{Kind: SetTiebreaker, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// ZoneFor returns the zone of the new mon id of a stretch cluster, or "" if no mon is needed.
func (s State) ZoneFor(id string) string {
	if i, err := endpoints.Index(id); err == nil && len(s.List.Mons) == 0 {
		all := s.Spec.Stretch.All()
		return all[i%len(all)]
	}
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
		if m := s.Mons[other]; m.InQuorum && !m.Leaving && !m.Stopped {
			return other
		}
	}
	return ""
}

// hasRoom reports whether the zone of mon id may have a node for its replacement. Only the scheduler
// knows for certain.
func (s State) hasRoom(id string) bool {
	monsShareNodes := s.Spec.AllowMultiplePerNode && !s.Spec.HostNetwork
	if s.Spec.Stretch == nil || monsShareNodes {
		return true
	}
	free := s.UsableNodes[s.Mons[id].Zone]
	for _, other := range s.Siblings(id) {
		if s.Mons[other].InQuorum {
			free--
		}
	}
	if s.Spec.HostNetwork && s.Mons[id].NodeFit && !s.Mons[id].NewNodeAddress.IsValid() {
		free-- // see mayVacate
	}
	return free > 0
}

// failoverHold returns why no replacement may be started for mon id, or "".
//
// When the data zones are split, a new mon in the losing zone can still enter the monmap through
// the arbiter. It could not join the quorum, and the others would no longer be a majority.
func (s State) failoverHold(id string) string {
	m := s.Mons[id]
	if s.Spec.Stretch == nil || m.InQuorum || m.Skipped || s.zoneHasSurplus(id) {
		return ""
	}
	if s.UsableNodes[m.Zone] == 0 {
		return "the zone has no ready, schedulable node, and mons never move to another zone"
	}
	// One deleted Node says nothing about the rest of the zone.
	retired := !slices.ContainsFunc(s.inZone(m.Zone), func(other string) bool { return !s.Mons[other].NodeGone })
	zoneIsReachable := s.siblingInQuorum(id) != ""
	onlyMonIsDown := !m.Ready && s.quota(m.Zone) == 1
	if retired || zoneIsReachable || onlyMonIsDown || s.majorityAfterGrowthWithout(id) {
		return ""
	}
	return "the zone may be cut off, and a new mon there could break the quorum; restore the zone, or delete the Nodes of all its mons if they will not return"
}

// awaitZone reports a failover that is held.
func awaitZone(s State) (Action, bool) {
	for _, id := range s.List.IDs() {
		m := s.Mons[id]
		lasting := s.overdue(id) || s.outForCheckInterval(m)
		if why := s.failoverHold(id); why != "" && lasting {
			return blocked("MonZoneDown", "mon %s in zone %s is out of quorum and is not replaced: %s", id, m.Zone, why), true
		}
	}
	return Action{}, false
}

// removalBlocker returns why mon id must stay in the monmap, or "". OSDs use only the mons of their
// own zone.
func (s State) removalBlocker(id string) string {
	if !s.quorumWithout(id) {
		return "the other mons would have no quorum"
	}
	m := s.Mons[id]
	servesZone := m.Zone != "" && m.Listed && m.InQuorum
	needsReplacement := id == s.Tiebreaker || servesZone
	hasReplacement := m.Zone != "" && s.siblingInQuorum(id) != ""
	if needsReplacement && !hasReplacement {
		return fmt.Sprintf("no other mon of zone %s is in quorum", m.Zone)
	}
	return ""
}
