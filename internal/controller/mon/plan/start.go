package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// startMons starts the listed mons ids, unless the endpoints are stale.
func startMons(s State, ids []string) Action {
	if id, found := s.unlistedRunning(ids); found {
		return blocked("MonEndpointsStale",
			"mon %s is running but missing from ConfigMap %s, while listed mon %s is not running and the listed mons are unreachable; "+
				"starting it could create a second cluster: restore the endpoints of the running mons", id, endpoints.ConfigMap, ids[0])
	}
	return Action{Kind: Start, IDs: ids}
}

// unlistedRunning returns an unlisted mon that is deployed while the listed mons are unreachable
// and one of ids has no Deployment. The endpoints are then stale, and mons started from them could
// form a separate quorum.
func (s State) unlistedRunning(ids []string) (string, bool) {
	someNotDeployed := slices.ContainsFunc(ids, func(id string) bool { return !s.Mons[id].Deployed })
	if s.Quorum || !someNotDeployed {
		return "", false
	}
	for _, id := range s.ids() {
		m := s.Mons[id]
		if m.Deployed && !m.Listed && !m.Leaving && !s.isExternal(id) {
			return id, true
		}
	}
	return "", false
}

// toStart returns listed mons that need starting. Mons that are leaving, have vacated their node
// or are superseded stay stopped.
func (s State) toStart() []string {
	var ids []string
	for _, id := range s.List.IDs() {
		m := s.Mons[id]
		if m.Skipped || m.Leaving || s.isExternal(id) {
			continue
		}
		failedOver := s.overdue(id) && s.superseded(id)
		staysStopped := s.vacated(id) || s.justStopped(m) || failedOver
		needsRestart := m.Stopped && !staysStopped
		if !m.Deployed || needsRestart {
			ids = append(ids, id)
		}
	}
	return ids
}

// justStopped reports whether a user has just stopped a mon that the quorum can spare. Maintenance
// tools scale a mon down before they create the copy that fences it.
func (s State) justStopped(m Mon) bool {
	stoppedByUser := m.VacatedAt.IsZero()
	return s.Quorum && stoppedByUser && !s.outForCheckInterval(m)
}

// vacated reports whether mon id should stay stopped for its replacement.
func (s State) vacated(id string) bool {
	m := s.Mons[id]
	if m.VacatedAt.IsZero() {
		return false
	}
	stoppedFor := s.Now.Sub(m.VacatedAt)
	// A healthy mon that was stopped only to move is needed if another one fails.
	neededForQuorum := m.movesInPlace() && !s.Quorum && stoppedFor >= time.Minute
	if neededForQuorum && !s.replacementScheduled(id) {
		return false
	}
	return stoppedFor < s.vacateTimeout() || s.superseded(id)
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
	m := s.Mons[newest]
	starting := m.OutSince.IsZero() || s.outFor(m) < s.vacateTimeout()
	return m.InQuorum || starting
}

// vacateTimeout is how long a mon stays stopped until its replacement is listed. Its pod has to end
// first, however short the spec's timeout is.
func (s State) vacateTimeout() time.Duration {
	return max(cmp.Or(s.Spec.OutTimeout, 10*time.Minute), time.Minute)
}
