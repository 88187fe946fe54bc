package plan

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
)

// A mon on the host network has its node's address, and cannot start once the node has another one, as after a new DHCP lease.
// This file detects such mons. They are replaced by a failover as long as the other mons have a quorum.

// ReasonAddressChanged is the wait reason while a mon's node has another address than the mon.
const ReasonAddressChanged = "MonAddressChanged"

// readdressed returns the mons that are out of quorum on a node whose address has changed.
func (s State) readdressed() []string {
	return slices.DeleteFunc(s.ownIDs(), func(id string) bool { return !s.Mons[id].NewNodeAddress.IsValid() || s.Mons[id].InQuorum })
}

// holderOfOldAddress returns the readdressed mon that is still listed with addr, or "". No new mon can have addr until that mon is removed.
func (s State) holderOfOldAddress(addr netip.Addr) string {
	for _, id := range s.readdressed() {
		if m := s.Mons[id]; addr.IsValid() && m.Addr.Addr() == addr && !m.Skipped {
			return id
		}
	}
	return ""
}

// addressInherited reports whether the replacement of the failed mon old is placed on another node that has taken over
// the address of old. The monmap cannot hold both mons, and old cannot return.
func (s State) addressInherited(old string, replacement Mon) bool {
	oldMon := s.Mons[old]
	place := replacement.Canary.Place
	onOtherNode := place != nil && !replacement.Canary.Stale && !oldMon.belongsOn(place.Name)
	sameAddress := replacement.Address.IsValid() && replacement.Address == oldMon.Addr.Addr()
	return s.Spec.HostNetwork && onOtherNode && sameAddress && !oldMon.InQuorum && !oldMon.NodeFit
}

// Moves describes the nodes of mons whose addresses have changed, or returns "". It is unrelated to the moves of mons in moves.go.
func (s State) Moves() string {
	var parts []string
	for _, id := range s.readdressed() {
		m := s.Mons[id]
		parts = append(parts, fmt.Sprintf("node %s of mon %s has changed its address from %s to %s", m.Place.Name, id, m.Addr.Addr(), m.NewNodeAddress))
	}
	return kit.FewOf(parts, ", ")
}

// reportReaddressedMajority reports that the mons which still have their addresses are too few for a quorum. The
// repair discards mons, so it is left to the user.
func reportReaddressedMajority(state State) (Action, bool) {
	readdressed := len(state.readdressed())
	if readdressed == 0 || state.isMajorityWithout(readdressed) {
		return Action{}, false
	}

	remedy := advice.Do("restore the old addresses")
	if id := state.survivor(); id != "" && state.Spec.Stretch == nil {
		remedy = remedy.Otherwise(state.restoreQuorum(id))
	}
	return blocked(ReasonAddressChanged, "%s, so the mons have no quorum", state.Moves()).withRemedy(remedy), true
}

// isMajorityWithout reports whether the mons could form a quorum if count of them never return.
func (s State) isMajorityWithout(count int) bool {
	total := len(s.List.Mons) + len(s.External)
	return 2*(total-count) > total
}

// restoreQuorum is the remedy that makes mon id the only mon.
func (s State) restoreQuorum(id string) advice.Remedy {
	return advice.Do("keep only mon %s, which removes the other mons for good", id).Plugin(s.Namespace, "mons restore-quorum %s", id)
}

// upToDate returns the mons that the quorum could be restored from. Such a mon must have been in quorum until the end, or its
// store would lack the last changes.
func (s State) upToDate() []string {
	return slices.DeleteFunc(s.ownIDs(), func(id string) bool {
		mon := s.Mons[id]
		leftQuorum := !mon.OutSince.IsZero() || s.List.Mons[id].OutOfQuorum
		return mon.StoreGone || leftQuorum || !s.List.HasJoined(id)
	})
}

// survivor returns the mon to restore the quorum from after a change of addresses, or "". A mon that has kept its address is
// preferred, because running clients still find it.
func (s State) survivor() string {
	ids := slices.DeleteFunc(s.upToDate(), func(id string) bool { return !s.Mons[id].NodeFit })
	if len(ids) == 0 {
		return ""
	}

	keptAddress := func(id string) bool { return !s.Mons[id].NewNodeAddress.IsValid() }
	return prefer(ids, keptAddress)[0]
}
