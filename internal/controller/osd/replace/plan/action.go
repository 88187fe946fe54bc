package plan

import (
	"cmp"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file has the constructors of an Action, and the texts that several phases share.

// do returns the action that takes a step. The step's Kind is also the reason that the status shows.
func (s State) do(kind Kind, phase cephv1.OSDReplacementPhase, message string) Action {
	return Action{Kind: kind, Phase: phase, Reason: string(kind), Message: message}
}

// wait returns a wait that is expected to end without the user's help.
func (s State) wait(phase cephv1.OSDReplacementPhase, reason, message string) Action {
	action := Action{Kind: Wait, Phase: phase, Reason: reason, Severity: cephv1.Waiting, Message: message}

	// A user who sets the abandon annotation during the drain would otherwise get no sign that it has no effect yet.
	if s.Abandon != NoAbandon && phase == cephv1.OSDReplacementDraining {
		action.Message += "; there is nothing to abandon before the OSD is destroyed"
		action.Remedy = s.remedies().Cancel()
	}

	return action
}

// awaitJob waits for a Job, and reports node problems that keep it from finishing.
func (s State) awaitJob(phase cephv1.OSDReplacementPhase, reason, message string) Action {
	action := s.wait(phase, reason, message).poll(PollNode)

	// The problems add up in the message. A Job that cannot start, or a pod that cannot end, needs the user's help.
	if s.NodeProblem != "" {
		action.Message += "; " + s.NodeProblem
		action.Remedy = bringNodeBack
		action.Severity = cephv1.Blocked
	} else if s.JobObstacle != nil {
		action.Message += "; " + s.JobObstacle.Message
		action.Remedy = s.JobObstacle.Remedy
		action.Severity = cephv1.Blocked
	}
	if s.JobTrouble != "" {
		action.Message += "; " + s.JobTrouble
		action.Remedy = spec.StalledRemedy
	}
	if s.HungPod != "" {
		action.Message += "; " + s.HungPod
		action.Remedy = spec.StalledRemedy
		action.Severity = cephv1.Blocked
	}

	return action
}

// awaitPodsGone waits for the OSD's pods to terminate. A pod on an unreachable node does not terminate by itself, so
// the wait is then blocked.
func (s State) awaitPodsGone(phase cephv1.OSDReplacementPhase) Action {
	action := s.wait(phase, "PodsTerminating", "waiting for the OSD's pods to terminate: "+strings.Join(s.Pods, ", "))
	if s.StuckPod != nil {
		action.Problem = action.Because(s.StuckPod)
		action.Severity = cephv1.Blocked
	}
	return action
}

// stopOldOSD scales down the Deployment of an OSD that is destroyed or purged, and then waits for its pods. message describes
// the first step.
func (s State) stopOldOSD(phase cephv1.OSDReplacementPhase, message string) Action {
	if s.Replicas > 0 {
		return s.do(StopDestroyedOSD, phase, message)
	}
	return s.awaitPodsGone(phase)
}

// awaitBudget waits until the disruption budget lets the OSD stop. The budget knows the remedy, if there is one.
func (s State) awaitBudget(phase cephv1.OSDReplacementPhase, message string) Action {
	action := s.wait(phase, s.StopRefused.Reason, message+"; "+s.StopRefused.Message).poll(PollData)
	action.Remedy = s.StopRefused.Remedy
	return action
}

// block returns a wait that the user has to end.
func (s State) block(phase cephv1.OSDReplacementPhase, reason, message string, remedy advice.Remedy) Action {
	return Action{Kind: Wait, Phase: phase, Reason: reason, Severity: cephv1.Blocked, Message: message, Remedy: remedy, Poll: PollUser}
}

// safetyReason returns Ceph's explanation of its answer to safe-to-destroy.
func (s State) safetyReason() string { return cmp.Or(s.SafetyWhy, "no answer") }

// retriedAt returns the end of a message that says when a failed Job runs again. It returns "" for the zero time.
func retriedAt(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return "; it is retried at " + timeOfDay(at)
}

func timeOfDay(t time.Time) string { return t.UTC().Format("15:04:05") + " UTC" }
