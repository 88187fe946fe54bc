package plan

import (
	"slices"
	"time"
)

// registerTime is how long a machine whose Node was deleted has to register again.
const registerTime = 5 * time.Minute

// trackQuorum maintains the out-since annotations. An excused mon has none, so that its timeout begins
// when the maintenance ends.
func trackQuorum(s State) (Action, bool) {
	var out, in []string
	for _, id := range s.List.IDs() {
		m := s.Mons[id]
		annotated := !m.OutSince.IsZero() || !m.VacatedAt.IsZero()
		hadTimeToStart := s.Now.Sub(m.Created) >= s.Spec.CheckInterval
		switch {
		case m.Skipped || m.Leaving || s.isExternal(id):
			continue // never failed over
		case !m.InQuorum && s.excusedByMaintenance(id):
			if !m.OutSince.IsZero() {
				in = append(in, id)
			}
		case !m.InQuorum && m.OutSince.IsZero() && hadTimeToStart:
			out = append(out, id)
		case m.InQuorum && !m.Stopped && annotated:
			in = append(in, id)
		}
	}
	switch {
	case len(in) > 0:
		return Action{Kind: MarkIn, IDs: in}, true
	case len(out) > 0:
		return Action{Kind: MarkOut, IDs: out}, true
	}
	return Action{}, false
}

// excusedByMaintenance reports whether mon id may be out of quorum for any time. A failover that has begun is finished.
func (s State) excusedByMaintenance(id string) bool {
	return s.Mons[id].Maintenance && !s.zoneHasSurplus(id)
}

// overdue reports whether mon id has exceeded its out-of-quorum timeout. See timeout.
func (s State) overdue(id string) bool {
	m := s.Mons[id]
	if m.Skipped || m.Leaving || s.isExternal(id) {
		return false
	}
	if m.InQuorum || m.OutSince.IsZero() || !s.failsOver(m) {
		return false
	}
	if m.Zone != "" && !s.zoneHasSurplus(id) {
		// When a zone returns, its second mon gets the full timeout to follow the first.
		siblingStarted := s.Mons[s.siblingInQuorum(id)].Started
		if siblingStarted.After(m.OutSince) && !siblingStarted.After(s.Now) {
			m.OutSince = siblingStarted
		}
	}
	return s.outFor(m) >= s.timeout(m)
}

// failsOver reports whether a mon is replaced if it stays out of quorum.
func (s State) failsOver(m Mon) bool { return s.Spec.OutTimeout > 0 || m.MoveRequested }

// timeout returns how long a mon may be out of quorum. One that is not scheduled may be waiting
// for the end of a drain.
func (s State) timeout(m Mon) time.Duration {
	switch {
	case m.MoveRequested:
		return s.Spec.CheckInterval
	case m.NodeGone:
		return min(s.Spec.OutTimeout, registerTime)
	case m.NewNodeAddress.IsValid() && m.NodeFit: // a drain or reboot is no evidence that the address is gone
		return min(s.Spec.OutTimeout, s.Spec.CheckInterval)
	case !m.Scheduled && !m.Stopped:
		return 2 * s.Spec.OutTimeout
	}
	return s.Spec.OutTimeout
}

// outFor returns how long a mon has been missing from a quorum. A quorum is no older than a
// majority of its processes, so the time that the cluster was powered off does not count.
func (s State) outFor(m Mon) time.Duration {
	var started []time.Time
	members := 0
	for _, other := range s.Mons {
		if !other.InMap || other.Created.After(m.OutSince) { // a replacement's start says nothing about the quorum's age
			continue
		}
		members++
		if other.InQuorum {
			started = append(started, other.Started)
		}
	}
	slices.SortFunc(started, time.Time.Compare)
	if majority := members/2 + 1; len(started) >= majority {
		quorumSince := started[majority-1]
		clockIsAhead := quorumSince.After(s.Now.Add(time.Minute))
		if quorumSince.After(m.OutSince) && !clockIsAhead {
			return max(s.Now.Sub(quorumSince), 0)
		}
	}
	return s.Now.Sub(m.OutSince)
}

// outForCheckInterval reports whether a mon has been annotated as out of quorum for at least Spec.CheckInterval.
func (s State) outForCheckInterval(m Mon) bool {
	return !m.OutSince.IsZero() && s.Now.Sub(m.OutSince) >= s.Spec.CheckInterval
}
