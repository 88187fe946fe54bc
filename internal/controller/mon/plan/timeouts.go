package plan

import (
	"slices"
	"time"
)

// registerTime is how long a machine whose Node was deleted has to register again.
const registerTime = 5 * time.Minute

// trackQuorum maintains the out-since annotations, from which the failover timeout counts. A mon that is excused by a node
// maintenance has no annotation, so that its timeout begins when the maintenance ends.
func trackQuorum(state State) (Action, bool) {
	var markOut, markIn []string
	for _, id := range state.List.IDs() {
		mon := state.Mons[id]
		annotated := !mon.OutSince.IsZero() || !mon.VacatedAt.IsZero()
		hadTimeToStart := state.Now.Sub(mon.Created) >= state.Spec.CheckInterval

		switch {
		case mon.Leaving || state.LeftAlone(id):
			continue // never failed over
		case !mon.InQuorum && state.excusedByMaintenance(id):
			// The timeout does not run during the maintenance, so an annotation from before is removed.
			if !mon.OutSince.IsZero() {
				markIn = append(markIn, id)
			}
		case !mon.InQuorum && mon.OutSince.IsZero() && hadTimeToStart:
			markOut = append(markOut, id)
		case mon.InQuorum && !mon.Stopped && annotated:
			// A stopped mon keeps its annotations, because Ceph reports it as in quorum for a few more seconds.
			markIn = append(markIn, id)
		}
	}

	switch {
	case len(markIn) > 0:
		return Action{Kind: MarkIn, IDs: markIn}, true
	case len(markOut) > 0:
		return Action{Kind: MarkOut, IDs: markOut}, true
	}
	return Action{}, false
}

// excusedByMaintenance reports whether mon id is not replaced, however long it is out of quorum, because its node is in
// maintenance. There are two exceptions. A failover whose replacement is listed is finished. A mon that is scaled to 0 is not
// down because of its node, and needs its out-since annotation to be started again.
func (s State) excusedByMaintenance(id string) bool {
	mon := s.Mons[id]
	return mon.Maintenance && !mon.Stopped && !s.zoneHasSurplus(id)
}

// overdue reports whether mon id is due for a failover, because it has been out of quorum for longer than its timeout.
func (s State) overdue(id string) bool {
	mon := s.Mons[id]
	if mon.Leaving || s.LeftAlone(id) {
		return false
	}
	if mon.InQuorum || mon.OutSince.IsZero() || !s.failsOver(mon) {
		return false
	}

	if mon.Zone != "" && !s.zoneHasSurplus(id) {
		// When a lost zone returns, its second mon gets the full timeout to follow the first. mon is a copy, so the
		// annotation stays as it is. A start time in the future comes from a wrong clock, and is ignored.
		siblingStarted := s.Mons[s.siblingInQuorum(id)].Started
		if siblingStarted.After(mon.OutSince) && !siblingStarted.After(s.Now) {
			mon.OutSince = siblingStarted
		}
	}
	return s.outFor(mon) >= s.timeout(id)
}

// failsOver reports whether a mon is replaced if it stays out of quorum.
func (s State) failsOver(mon Mon) bool { return s.Spec.OutTimeout > 0 || mon.MoveRequested }

// timeout returns how long mon id may be out of quorum before it is replaced. The shortened timeouts come before the doubled
// one, because a mon whose Node is gone, for example, is not scheduled either.
func (s State) timeout(id string) time.Duration {
	mon := s.Mons[id]
	switch {
	case mon.MoveRequested:
		// The user has asked for the replacement, so only a restart is waited out.
		return s.Spec.CheckInterval
	case mon.NodeGone:
		// The machine may register again under the same name, but only soon.
		return min(s.Spec.OutTimeout, registerTime)
	case mon.NewNodeAddress.IsValid() && mon.NodeFit:
		// The node must be ready and schedulable, because a drain or a reboot is no evidence that the old address is gone.
		return min(s.Spec.OutTimeout, s.Spec.CheckInterval)
	case !mon.Scheduled && !mon.Stopped && s.rival(id) == "":
		// The pod may only be waiting for the end of a drain, unless another mon has its node.
		return 2 * s.Spec.OutTimeout
	}
	return s.Spec.OutTimeout
}

// outFor returns how long a mon has been missing from a working quorum. The time for which the whole cluster was powered off
// does not count, or a mon that boots a little later than the others would be replaced at once.
func (s State) outFor(mon Mon) time.Duration {
	// Collect the start times of the mons in quorum.
	var started []time.Time
	members := 0
	for _, other := range s.Mons {
		// A mon that was created after this mon had left says nothing about the age of the quorum.
		if !other.InMap || other.Created.After(mon.OutSince) {
			continue
		}
		members++
		if other.InQuorum {
			started = append(started, other.Started)
		}
	}

	// The quorum cannot be older than the start of the mon that completed its majority.
	slices.SortFunc(started, time.Time.Compare)
	if majority := members/2 + 1; len(started) >= majority {
		quorumSince := started[majority-1]
		clockIsAhead := quorumSince.After(s.Now.Add(time.Minute))
		if quorumSince.After(mon.OutSince) && !clockIsAhead {
			return max(s.Now.Sub(quorumSince), 0)
		}
	}
	return s.Now.Sub(mon.OutSince)
}

// outForCheckInterval reports whether a mon has been annotated as out of quorum for at least Spec.CheckInterval.
func (s State) outForCheckInterval(mon Mon) bool {
	return !mon.OutSince.IsZero() && s.Now.Sub(mon.OutSince) >= s.Spec.CheckInterval
}
