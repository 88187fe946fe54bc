package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// startMons starts the listed mons ids, unless the endpoints are stale.
func startMons(state State, ids []string) Action {
	if id, found := state.unlistedRunning(ids); found {
		return blocked("MonEndpointsStale",
			"mon %s is running but missing from ConfigMap %s, while listed mon %s is not running and the listed mons are unreachable; "+
				"starting it could create a second cluster", id, endpoints.ConfigMap, ids[0]).
			withRemedy(advice.Do("restore the endpoints of the running mons in ConfigMap " + endpoints.ConfigMap))
	}

	// If a mon was stopped for a move and has to start again, the move has failed. That is recorded first, or the mon would
	// be stopped for the same move again.
	for _, id := range ids {
		if mon := state.Mons[id]; mon.mustMove() && !mon.VacatedAt.IsZero() {
			return state.failedMove(id)
		}
	}
	return Action{Kind: Start, IDs: ids}
}

// unlistedRunning detects stale endpoints, such as those from an old backup, and returns the mon that gives them away. The signs
// are that the listed mons are unreachable, that one of ids has no Deployment, and that an unlisted mon has one. Mons that are
// started from stale endpoints could form a separate quorum.
func (s State) unlistedRunning(ids []string) (string, bool) {
	someNotDeployed := slices.ContainsFunc(ids, func(id string) bool { return !s.Mons[id].Deployed })
	if s.Quorum || !someNotDeployed {
		return "", false
	}

	for _, id := range s.ids() {
		mon := s.Mons[id]
		if mon.Deployed && !mon.Listed && !mon.Leaving && !s.isExternal(id) {
			return id, true
		}
	}
	return "", false
}

// toStart returns the listed mons that have no Deployment, or are stopped and should run.
func (s State) toStart() []string {
	var ids []string
	for _, id := range s.List.IDs() {
		mon := s.Mons[id]
		// A leaving mon is not started, unless the quorum is lost: the mon may still be in the monmap, and its vote may be needed.
		dispensable := mon.Leaving && !s.quorumIsLost()
		if dispensable || s.LeftAlone(id) {
			continue
		}

		// A mon stays stopped while it makes room for another mon, briefly after a user has stopped it, and once its
		// failover has produced a replacement.
		failedOver := s.overdue(id) && s.superseded(id)
		staysStopped := s.vacated(id) || s.justStopped(mon) || failedOver
		needsRestart := mon.Stopped && !staysStopped
		if !mon.Deployed || needsRestart {
			ids = append(ids, id)
		}
	}
	return ids
}

// justStopped reports whether a user has just stopped a mon that the quorum can spare. Such a mon is not started again at
// once, because maintenance tools scale a mon down before they create the copy of its Deployment that tells the operator to
// leave it alone.
func (s State) justStopped(mon Mon) bool {
	stoppedByUser := mon.VacatedAt.IsZero()
	return s.Quorum && stoppedByUser && !s.outForCheckInterval(mon)
}

// vacated reports whether mon id was stopped to free its node for another mon, and should stay stopped.
func (s State) vacated(id string) bool {
	mon := s.Mons[id]
	if mon.VacatedAt.IsZero() {
		return false
	}

	stoppedFor := s.Now.Sub(mon.VacatedAt)
	moveHasEnded := mon.stoppedWhileHealthy() && !mon.mustMove()

	// The order matters. The handover gets its time even without a quorum, or the node would never become free. After that,
	// a lost quorum outweighs every reason to keep the mon stopped.
	switch {
	case stoppedFor < handoverTime:
		return true
	case s.quorumIsLost():
		return false
	case moveHasEnded:
		// The move was given up or withdrawn, so the healthy mon returns unless its replacement is in quorum already.
		return s.superseded(id) && s.Mons[s.newestInZoneOf(id)].InQuorum
	}

	// The mon gets its node back after the timeout, unless its replacement is starting or in quorum.
	return stoppedFor < s.vacateTimeout() || s.superseded(id)
}

// stoppedWhileHealthy reports whether the mon has freed its node for a move, and not for a failover. In a move, the mon
// leaves the quorum only after it was stopped.
func (m Mon) stoppedWhileHealthy() bool {
	return !m.VacatedAt.IsZero() && (m.OutSince.IsZero() || !m.OutSince.Before(m.VacatedAt))
}

// superseded reports whether the replacement of mon id is listed, and is starting or in quorum.
func (s State) superseded(id string) bool {
	if !s.Quorum || !s.zoneHasSurplus(id) {
		return false
	}
	newest := s.newestInZoneOf(id)
	if newest == id {
		return false
	}

	// The replacement of a failed mon may have a large store to copy, so it gets its whole joinTimeout as long as it runs. A
	// healthy mon is not kept stopped for that long.
	replacement := s.Mons[newest]
	copying := replacement.runs() && !s.Mons[id].stoppedWhileHealthy() && s.outFor(replacement) < s.joinTimeout(newest)
	return replacement.InQuorum || !s.missedVacateTimeout(replacement) || copying
}

// missedVacateTimeout reports whether a new mon has been out of quorum for vacateTimeout, which is how long an old mon stays
// stopped for it.
func (s State) missedVacateTimeout(mon Mon) bool {
	return !mon.OutSince.IsZero() && s.outFor(mon) >= s.vacateTimeout()
}

// vacateTimeout is how long a mon stays stopped while it waits for its replacement. It is the failover timeout, or ten
// minutes if failover is disabled. It is never shorter than handoverTime, because the mon's pod has to end first.
func (s State) vacateTimeout() time.Duration {
	return max(cmp.Or(s.Spec.OutTimeout, 10*time.Minute), handoverTime)
}
