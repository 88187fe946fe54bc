package mon

import (
	"maps"
	"slices"

	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// The mons in spec.mon.externalMonIDs are published to clients, but are kept out of the endpoints
// that the plan counts and changes.

// splitExternal returns the operator's own mons and the external ones.
func splitExternal(list endpoints.List) (own endpoints.List, external []endpoints.Mon) {
	list.Mons = maps.Clone(list.Mons)
	for _, id := range list.External {
		if m, ok := list.Mons[id]; ok {
			external = append(external, m)
			delete(list.Mons, id)
		}
	}
	list.External = nil
	return list, external
}

// takeExternalFromMonmap replaces s.External with the external mons that are in the monmap.
func (s *Observed) takeExternalFromMonmap(quorum cephmon.Quorum) {
	s.External = nil
	for _, mon := range quorum.Monmap.Mons {
		addr := mapAddr(mon.PublicAddrs)
		isExternal := slices.Contains(s.State.External, mon.Name) && !s.State.Mons[mon.Name].Listed
		if addr.IsValid() && isExternal {
			s.External = append(s.External, endpoints.Mon{ID: mon.Name, Addr: addr, OutOfQuorum: !quorum.In(mon.Name)})
		}
	}
}

// withExternalMons returns the endpoints for clients: the operator's own mons and the external ones.
func (s *Observed) withExternalMons(own endpoints.List) endpoints.List {
	own.Mons = maps.Clone(own.Mons)
	for _, m := range s.External {
		own.Mons[m.ID] = m
		own.External = append(own.External, m.ID)
	}
	slices.Sort(own.External)
	return own
}
