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
func splitExternal(l endpoints.List) (own endpoints.List, external []endpoints.Mon) {
	l.Mons = maps.Clone(l.Mons)
	for _, id := range l.External {
		if m, ok := l.Mons[id]; ok {
			external = append(external, m)
			delete(l.Mons, id)
		}
	}
	l.External = nil
	return l, external
}

// learnExternal takes the external mons from the monmap.
func (s *Observed) learnExternal(q cephmon.Quorum) {
	s.External = nil
	for _, m := range q.Monmap.Mons {
		if addr := mapAddr(m.PublicAddrs); addr.IsValid() && slices.Contains(s.State.External, m.Name) && !s.State.Mons[m.Name].Listed {
			s.External = append(s.External, endpoints.Mon{ID: m.Name, Addr: addr, OutOfQuorum: !q.In(m.Name)})
		}
	}
}

// withExternalMons returns the endpoints for clients: own and the external mons.
func (s *Observed) withExternalMons(own endpoints.List) endpoints.List {
	own.Mons = maps.Clone(own.Mons)
	for _, m := range s.External {
		own.Mons[m.ID] = m
		own.External = append(own.External, m.ID)
	}
	slices.Sort(own.External)
	return own
}
