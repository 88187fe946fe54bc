package plan

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/names"
)

// awaitQuorum reports why the mons have no quorum. The causes that need the user come first, and the general wait last.
func awaitQuorum(state State) Action {
	if action, ok := reportLostStores(state); ok {
		return action
	}
	if action, ok := reportReaddressedMajority(state); ok {
		return action
	}
	if foreign := state.describeForeignStores(); foreign != "" {
		return blocked(ReasonStoreForeign, "the mons have no quorum: %s", foreign).withRemedy(advice.See(guide + "#a-mon-finds-another-clusters-store"))
	}

	// Sharing a node needs a new pod template, and a pause holds back every template. The pause is not overridden, because
	// the template would also bring the changes that the user has paused.
	for _, id := range state.ownIDs() {
		if node := state.NodeToShare(id); state.Paused && node != "" && state.Mons[id].SharedNode == "" {
			return blocked("NoQuorum", "the mons have no quorum: mon %s must share node %s with mon %s, but rollouts are paused", id, node, state.rival(id)).
				withRemedy(advice.Do("remove the annotation " + names.PauseRolloutAnnotation + " from the CephCluster"))
		}
	}

	return await("NoQuorum", "the mons %s have no quorum: %s; %s", state.List.Pairs(), state.describeNotRunning(), cmp.Or(state.Unreachable, "no answer")).
		withRemedy(advice.Do("if their pods run, open " + health.MonPorts + " to them"))
}

// describeNotRunning describes the mons that are down according to Kubernetes.
func (s State) describeNotRunning() string {
	var parts []string
	for _, id := range s.List.IDs() {
		switch mon := s.Mons[id]; {
		case !mon.Deployed:
			parts = append(parts, "mon "+id+" has no Deployment")
		case mon.Stopped:
			parts = append(parts, "mon "+id+" is stopped")
		case !mon.Scheduled:
			parts = append(parts, "mon "+id+" is not scheduled")
		case !mon.Ready:
			parts = append(parts, "mon "+id+" is not ready")
		}
	}

	return cmp.Or(strings.Join(parts, ", "), "all mon pods are ready")
}

// awaitFullQuorum defers planned changes until all mons are in quorum.
func awaitFullQuorum(state State) (Action, bool) {
	id, ok := state.awaitedMon("")
	if !ok {
		return Action{}, false
	}

	mon := state.Mons[id]
	reason := "MonOutOfQuorum"
	message := fmt.Sprintf("mon %s is not in quorum", id)
	switch {
	case mon.StoreGone:
		reason = ReasonStoreMissing
		message += ": " + state.describeLostStore(id)
		if !state.List.HasJoined(id) {
			message += " and is being rebuilt from the quorum"
		}
	case mon.StoreForeign != "":
		reason = ReasonStoreForeign
		message = mon.StoreForeign + "; it is not in quorum"
	case mon.Stopped:
		message += ": it is stopped"
	case !mon.Scheduled:
		message += ": its pod is not scheduled"
	}

	if !mon.OutSince.IsZero() {
		message += " since " + mon.OutSince.UTC().Format(time.RFC3339)
	}
	outlook, remedy := state.describeOutlook(id)
	if outlook != "" {
		message += "; " + outlook
	}
	return Action{Kind: Await, IDs: []string{id}, Reason: reason, Subject: "mon." + id, Message: message, Remedy: remedy}, true
}

// awaitedMon returns a listed mon, other than except, that is not in quorum and may still get there. An overdue mon does not
// count, because nothing should wait for a mon that is due to be replaced.
func (s State) awaitedMon(except string) (string, bool) {
	for _, id := range s.List.IDs() {
		mon := s.Mons[id]
		if id == except || mon.Leaving || mon.Skipped {
			continue
		}
		if !mon.InQuorum && !s.overdue(id) {
			return id, true
		}
	}
	return "", false
}

// describeOutlook says what happens if mon id stays out of quorum, or returns "". The first case that applies is reported.
func (s State) describeOutlook(id string) (outlook string, remedy advice.Remedy) {
	mon := s.Mons[id]

	// The operator starts a mon that the user has stopped after the check interval, unless its failover is due before that.
	replacedFirst := s.failsOver(mon) && s.timeout(id) < s.Spec.CheckInterval

	switch {
	case s.excusedByMaintenance(id) && mon.Scheduled:
		return "it is not replaced during the node maintenance",
			advice.Do("when the work is done, end the maintenance").Plugin(s.Namespace, "node maintenance stop %s", mon.PodNode)
	case s.excusedByMaintenance(id):
		return "it is not replaced during the node maintenance", nil
	case mon.OutSince.IsZero():
		return "", nil
	case mon.Stopped && mon.VacatedAt.IsZero() && !replacedFirst:
		return fmt.Sprint("the operator starts it again after ", s.Spec.CheckInterval), advice.Do("to move it").Plugin(s.Namespace, "mons move %s", id)
	case !s.failsOver(mon):
		return "failover is disabled (timeout 0)", nil
	case s.TemplateFailed:
		return "it is not replaced while the new pod template fails", nil
	}
	return fmt.Sprintf("the operator tries to replace it after %v out of quorum", s.timeout(id)), nil
}

// awaitRestart defers changes of membership while a mon restarts. Ceph reports a stopped mon as in
// quorum for a few seconds.
func awaitRestart(state State) (Action, bool) {
	_, short := state.shortZone()
	changeIsDue := short || len(state.List.Mons) != state.Spec.Count
	if !state.Restarting || !changeIsDue {
		return Action{}, false
	}
	return await(ReasonRestarting, "a mon is restarting"), true
}
