package plan

import (
	"cmp"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file has the constructors of an Action, and the texts that several phases share.

// do returns the action that takes a step. The step's Kind is also the reason that the status shows.
func (s State) do(kind Kind, phase cephv1.OSDReplacementPhase, message string) Action {
	return Action{Kind: kind, Phase: phase, Reason: string(kind), Message: message}
}

// wait returns a wait that is expected to end without the user's help.
func (s State) wait(phase cephv1.OSDReplacementPhase, reason, message string) Action {
	action := Action{Kind: Wait, Phase: phase, Reason: reason, Message: message}

	// A user who sets the abandon annotation during the drain would otherwise get no sign that it has no effect yet.
	if s.Abandon != NoAbandon && phase == cephv1.OSDReplacementDraining {
		action.Hint = "there is nothing to abandon before the OSD is destroyed: " + s.cancelHint()
	}

	return action
}

// awaitJob waits for a Job, and reports node problems that keep it from finishing.
func (s State) awaitJob(phase cephv1.OSDReplacementPhase, reason, message string) Action {
	action := s.wait(phase, reason, message).poll(PollNode)

	// The problems add up in the message. A Job that cannot start, or a pod that cannot end, needs the user's help.
	if problem := cmp.Or(s.NodeProblem, s.JobObstacle); problem != "" {
		action.Message += "; " + problem
		action.Hint = cephv1.HintOf(s.JobObstacle)
		action.Blocked = true
	}
	if s.JobTrouble != "" {
		action.Message += "; " + s.JobTrouble
		action.Hint = spec.StalledRemedy
	}
	if s.HungPod != "" {
		action.Message += "; " + s.HungPod
		action.Hint = spec.StalledRemedy
		action.Blocked = true
	}

	return action
}

// awaitPodsGone waits for the OSD's pods to terminate. A pod on an unreachable node does not terminate by itself, so
// the wait is then blocked.
func (s State) awaitPodsGone(phase cephv1.OSDReplacementPhase) Action {
	action := s.wait(phase, "PodsTerminating", "waiting for the OSD's pods to terminate: "+strings.Join(s.Pods, ", "))
	action.Hint = s.PodsHint
	action.Blocked = s.PodsHint != ""
	return action
}

// block returns a wait that the user has to end.
func (s State) block(phase cephv1.OSDReplacementPhase, reason, message, hint string) Action {
	return Action{Kind: Wait, Phase: phase, Reason: reason, Message: message, Hint: hint, Blocked: true, Poll: PollUser}
}

// safetyReason returns Ceph's explanation of its answer to safe-to-destroy.
func (s State) safetyReason() string {
	if s.SafetyWhy == "" {
		return "no answer"
	}
	return s.SafetyWhy
}

// cancelHint says how to cancel the operation. If the operator has made the request because of the spec, the user must change
// the spec, or the request would be made again.
func (s State) cancelHint() string {
	const cancel = "cancel by removing the annotation "

	switch {
	case s.setKind() == OnMetadata:
		return cancel + names.ReplaceMetadataDeviceAnnotation + " of each OSD on the device"
	case s.Operation == spec.Migrate:
		return "cancel by unsetting spec.storage.migration.confirmation and removing the annotation " + names.MigrateAnnotation
	case s.Operation == spec.Remove:
		return cancel + names.RemoveAnnotation + " or, if the operator has set it, by reverting its cause in the spec"
	}
	return cancel + s.Operation.Annotation()
}

// atTime formats a retry time for a message; it returns "" for the zero time.
func atTime(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return " at " + timeOfDay(at)
}

func timeOfDay(t time.Time) string { return t.UTC().Format("15:04:05") + " UTC" }
