package survival

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// service is the pools of one layout, or one Daemons. In this file, a daemon counts as a copy.
type service struct {
	name string
	kind names.DaemonType
	// pool is the name of one of the pools, or "".
	pool  string
	parts []part
	// total is the full number of copies. I/O stops below needed, and data is lost below readable.
	total, needed, readable int
	// The spec asks that a loss up to the extent askedKind takes at most askedLoss copies.
	askedKind Kind
	askedLoss int
}

// part is a set of members that hold some of a service's copies. Only a rule with several take steps has more than one.
type part struct {
	// copies is the number that the members hold of a PG, and perDomain the most that one failure domain holds.
	copies, perDomain int
	members           []member
	// missing is the most copies that the members which are down hold of one PG.
	missing copies
}

// member is an OSD or another daemon.
type member struct {
	// osd is the ID of an OSD, and id that of another daemon.
	osd  int
	id   string
	slot capacity.Slot
	down bool
	// domains names what the member fails with, by Kind. An entry is "" if there is none, or if it is not known.
	domains [Zone + 1]string
}

func (s service) outcome(left int) Outcome {
	switch {
	case left < s.readable:
		return DataLost
	case left < s.needed:
		return IOStops
	}
	return Degraded
}

// placed returns the number of copies that have a place. It is below total if a pool lacks failure domains.
func (s service) placed() (placed int) {
	for _, p := range s.parts {
		placed += p.copies
	}
	return placed
}

// allRunning returns the service without members that are down.
func (s service) allRunning() service {
	s.parts = slices.Clone(s.parts)
	for i := range s.parts {
		s.parts[i].missing = nil
	}
	return s
}

// losses returns a Loss for each disk, host and zone that has a member, in the order of the members. Losing any other does nothing.
func (s service) losses() []Loss {
	available := s.placed()
	for _, p := range s.parts {
		available -= len(p.missing)
	}

	// The worst PG has copies both on the members that are down and in the domain that fails. So each domain's members
	// are added to the missing copies of their part.
	var losses []Loss
	indexByDomain := map[string]int{}
	for _, p := range s.parts {
		gone := map[int]copies{}
		for _, m := range p.members {
			for kind, domain := range m.domains {
				if domain == "" {
					continue
				}
				i, exists := indexByDomain[domain]
				if !exists {
					i = len(losses)
					indexByDomain[domain] = i
					losses = append(losses, Loss{Domain: domain, Kind: Kind(kind), Service: s.name, Type: s.kind, Left: available, Total: s.total})
				}

				before, seen := gone[i]
				if !seen {
					before = p.missing
				}
				gone[i] = p.add(before, m)
				losses[i].Left -= len(gone[i]) - len(before)
				losses[i].Outcome = s.outcome(losses[i].Left)
				losses[i].Member = m.id
			}
		}
	}
	return losses
}

// copies are some copies of one PG, each given by its slot.
type copies []capacity.Slot

// add returns held together with a copy on m. If the rule allows no such copy beside them, it returns held.
func (p part) add(held copies, m member) copies {
	inDomain := 0
	for _, slot := range held {
		if slot.Domain == m.slot.Domain {
			inDomain++
		}
	}

	if len(held) >= p.copies || inDomain >= p.perDomain || slices.Contains(held, m.slot) {
		return held
	}
	return append(slices.Clip(held), m.slot) // held may be shared
}

// withMembers returns the part with its members. It lowers copies to the number that they have a place for.
func (p part) withMembers(members []member) part {
	var placed copies
	for _, m := range members {
		placed = p.add(placed, m)
		if m.down {
			p.missing = p.add(p.missing, m)
		}
	}

	p.members = members
	p.copies = len(placed)
	return p
}
