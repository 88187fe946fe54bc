package plan

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// DoNotReconcileReason refuses a request on a Deployment that the user has labeled do-not-reconcile. The Deployment
// must not be modified, so the refusal is not stored on it.
const DoNotReconcileReason = "Fenced"

// planRequest plans for a Deployment with no replacement in progress.
func (s State) planRequest() Action {
	// The removal of a whole node is refused with AwaitingRoom until another node can take its data. That wait is expected,
	// so the status shows the request as accepted.
	refusalPhase := cephv1.OSDReplacementRefused
	if s.Refusal != nil && s.Refusal.Reason == spec.AwaitingRoom && !s.DoNotReconcile {
		refusalPhase = cephv1.OSDReplacementAccepted
	}

	switch {
	case !s.Requested && s.RefusedText != "":
		return s.do(ClearRefusal, "", "clearing the refusal of a withdrawn request")
	case !s.Requested:
		return Action{Kind: None}

	// A request that cannot be accepted now is accepted automatically later, perhaps when nobody is there to swap the disk. So
	// it loses its consent to one copy fewer. This is the only write to a Deployment that the user has labeled do-not-reconcile.
	case s.Consent == spec.OneCopyFewer && s.whyNotAccepted() != "":
		return s.dropConsent(refusalPhase, s.whyNotAccepted())

	// This case must precede Refuse and Accept, which both write to the Deployment.
	case s.DoNotReconcile:
		return s.block(refusalPhase, DoNotReconcileReason,
			"the Deployment has the label "+names.DoNotReconcileLabel+", so the operator does not modify this OSD",
			advice.Do("remove the label to %s the OSD", s.Operation.Verb()).
				Kubectl(s.Namespace, "label deployment %s %s-", spec.Name(s.ID), names.DoNotReconcileLabel))

	// A nil Refusal means that the request is valid only if all the checks could be made.
	case !s.CephAnswered:
		return s.wait(cephv1.OSDReplacementAccepted, "CephUnreachable", "the request cannot be checked: Ceph is unreachable: "+s.Unreachable)
	case s.Unchecked != "":
		return s.wait(cephv1.OSDReplacementAccepted, "NotChecked", "the request cannot be checked: "+s.Unchecked)

	// A refusal is written only when its text changes, so that a refused request causes no further writes or events.
	case s.Refusal != nil && RefusalText(s.Refusal) != s.RefusedText:
		return Action{Kind: Refuse, Phase: refusalPhase, Reason: s.Refusal.Reason, Severity: cephv1.Blocked, Message: s.Refusal.Message, Remedy: s.Refusal.Remedy}
	case s.Refusal != nil:
		return s.block(refusalPhase, s.Refusal.Reason, s.Refusal.Message, s.Refusal.Remedy)
	case s.InitialProblem != "":
		return s.wait(cephv1.OSDReplacementAccepted, "DiskUnknown", s.InitialProblem).poll(PollNode)
	}

	return s.do(Accept, cephv1.OSDReplacementAccepted, s.Operation.Noun()+" accepted")
}

// whyNotAccepted returns what keeps a new request from being accepted now, or "".
func (s State) whyNotAccepted() string {
	switch {
	case s.DoNotReconcile:
		return "the Deployment has the label " + names.DoNotReconcileLabel
	case !s.CephAnswered:
		return "Ceph is unreachable: " + s.Unreachable
	case s.Unchecked != "":
		return "the request cannot be checked: " + s.Unchecked
	case s.Refusal != nil:
		return RefusalText(s.Refusal)
	}
	return s.InitialProblem
}
