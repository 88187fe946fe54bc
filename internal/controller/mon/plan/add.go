package plan

import (
	"fmt"
	"net/netip"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// bootstrap creates the initial mons together. All addresses are known before any starts, so they
// share one monmap and form quorum immediately.
//
// It refuses if there is evidence of earlier mons, because new mons would form a second, empty
// cluster with the same fsid.
func bootstrap(state State) Action {
	if evidence := state.evidenceOfEarlierMons(); evidence != "" {
		return blocked("MonEndpointsLost", "ConfigMap %s lists no mons, but %s; refusing to bootstrap new mons", endpoints.ConfigMap, evidence).
			withRemedy(advice.See(guide + "#the-secret-or-configmap-was-deleted"))
	}

	// A node may still have the store of an earlier cluster. EarlierStores waits for that search, or reports what it has found.
	if state.EarlierStores != nil {
		return *state.EarlierStores
	}

	ids := make([]string, state.Spec.Count)
	for i := range ids {
		ids[i] = endpoints.ID(state.FirstID + i)
		if state.isExternal(ids[i]) {
			return blocked("InvalidSpec", "spec.mon.externalMonIDs: %s is the name of one of the operator's own mons; use a name such as ext-1", ids[i])
		}
	}

	// If the count was lowered during the bootstrap, the canaries of the dropped mons would keep the others off their nodes.
	surplus := slices.DeleteFunc(state.prepared(), func(id string) bool { return slices.Contains(ids, id) })
	if len(surplus) > 0 {
		return Action{Kind: Abandon, IDs: surplus}
	}
	return addMons(state, ids)
}

// evidenceOfEarlierMons returns evidence that the cluster has had mons, or "".
func (s State) evidenceOfEarlierMons() string {
	for _, id := range s.ids() {
		if s.Mons[id].Deployed {
			return "mon " + id + " has a Deployment"
		}
	}
	if s.List.MaxID >= 0 {
		return "it has allocated IDs up to " + endpoints.ID(s.List.MaxID)
	}
	return s.Ran
}

// grow adds a mon if a zone has too few. It adds one at a time, because a mon that enters the monmap counts towards the size
// of the quorum before it can vote.
func grow(state State) (Action, bool) {
	if _, short := state.shortZone(); !short {
		return Action{}, false
	}

	id, reserved := state.newID()
	if !reserved {
		return state.reserve(id), true
	}
	return addMons(state, []string{id}), true
}

// addMons returns the next step that prepares the unlisted mons ids: Place gets them nodes, Expose gets them addresses, and
// Record lists them. Ceph is unaffected until they are listed.
func addMons(state State, ids []string) Action {
	// A canary that was made for an earlier spec may have chosen a node that the current spec excludes, so it starts over.
	stale := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !state.Mons[id].Canary.Stale })
	if len(stale) > 0 {
		return Action{Kind: Abandon, IDs: stale}
	}

	var toPlace, toExpose []string
	for _, id := range ids {
		mon := state.Mons[id]
		switch {
		case !mon.Canary.Exists:
			toPlace = append(toPlace, id)
		case mon.Canary.Place == nil && mon.Canary.Refused != "":
			return Action{Kind: Await, IDs: []string{id}, Reason: "MonUnschedulable", Severity: cephv1.Blocked,
				Message: fmt.Sprintf("cannot schedule mon %s: %s", id, mon.Canary.Refused), Remedy: mon.Canary.Remedy}
		case mon.Canary.Place == nil:
			continue // the scheduler has not decided yet
		case !state.Spec.HostNetwork && !mon.Address.IsValid():
			// On the host network a mon has its node's address, and needs no Service.
			toExpose = append(toExpose, id)
		}
	}

	switch {
	case len(toPlace) > 0:
		return Action{Kind: Place, IDs: toPlace}
	case len(toExpose) > 0:
		return Action{Kind: Expose, IDs: toExpose}
	}
	return recordMons(state, ids)
}

// recordMons lists the given mons in one write, once each of them has a node and an address.
func recordMons(state State, ids []string) Action {
	list := state.List
	for _, id := range ids {
		mon := state.Mons[id]
		if mon.Canary.Place == nil || !mon.Address.IsValid() {
			return await("PlacingMon", "waiting for a node and an address for mon %s", id)
		}

		var err error
		list, err = list.With(endpoints.Mon{ID: id, Addr: netip.AddrPortFrom(mon.Address, state.Spec.Port), Place: mon.Canary.Place})
		if err != nil {
			return blocked("MonAddressTaken", "%v", err)
		}
	}
	return Action{Kind: Record, IDs: ids, List: &list}
}

// abandonPrepared deletes the objects that were prepared for a mon which is no longer needed, because the failed mon has
// recovered or the count was lowered.
func abandonPrepared(state State) (Action, bool) {
	// The mon that grow is about to add is spared, but only while all mons run. If a mon is out of quorum or restarting, the
	// new mon's canary may have taken its node, so the growth starts over.
	next, _ := state.newID()
	_, short := state.shortZone()
	_, someMonIsOut := state.awaitedMon("")
	growing := short && !someMonIsOut && !state.Restarting

	ids := slices.DeleteFunc(state.prepared(), func(id string) bool { return growing && id == next })
	return Action{Kind: Abandon, IDs: ids}, len(ids) > 0
}

// prepared returns the mons that have a canary or a Service and nothing else.
func (s State) prepared() []string {
	return slices.DeleteFunc(s.ids(), func(id string) bool {
		mon := s.Mons[id]
		inUse := mon.Established() || s.isExternal(id)
		hasCanaryOrService := mon.Canary.Exists || mon.Address.IsValid()
		return inUse || !hasCanaryOrService
	})
}

// leftoverCanaries returns the listed or abandoned mons whose canary still exists. The anti-affinity keeps every mon off a
// canary's node until the canary is deleted.
func (s State) leftoverCanaries() []string {
	return slices.DeleteFunc(s.ids(), func(id string) bool {
		unneeded := s.Mons[id].Listed || s.canaryAbandoned(id)
		return !s.Mons[id].Canary.Exists || !unneeded
	})
}

// canaryAbandoned reports whether the unlisted mon id will not be started on the node that its canary selects.
func (s State) canaryAbandoned(id string) bool {
	mon := s.Mons[id]
	if mon.InMap || mon.Deployed {
		return false
	}

	// With a quorum, only the canary of the reserved ID belongs to a mon that is about to be added.
	if s.Quorum {
		return id != s.List.Placing
	}

	// No mon is added without a quorum, and a scheduled canary may have taken the node of a mon that the quorum needs.
	return mon.Canary.Place != nil
}
