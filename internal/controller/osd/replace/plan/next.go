package plan

import (
	"fmt"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Kind identifies a step of a replacement.
type Kind string

// The steps. Each one except Wait and None has exactly one effect. Users see a step's value as the reason in the
// status, so a value stays when its constant is renamed.
const (
	None                  Kind = "None"                  // no replacement, nothing to do
	Wait                  Kind = "Wait"                  // something must happen first
	Refuse                Kind = "Refuse"                // store and report why the request is invalid
	ClearRefusal          Kind = "ClearRefusal"          // remove a stored refusal
	Accept                Kind = "Accept"                // write the label, annotation and saved state in one update
	RestoreInProgress     Kind = "Fence"                 // restore the in-progress annotation and the do-not-reconcile label
	ClearReadyForSwap     Kind = "ClearReadyForSwap"     // remove ready-for-swap from an OSD that is not destroyed
	RecordDrainStart      Kind = "RecordDrainStart"      // save the amount of data to drain
	RecordNoRoom          Kind = "RecordNoRoom"          // save that the drain would overfill another OSD; later, that the OSD is in again
	ForgetDrain           Kind = "ForgetDrain"           // drop the record of a drain that was taken back, so that it starts again
	Out                   Kind = "Out"                   // mark the OSD out
	Stop                  Kind = "Stop"                  // scale to 0 after a live safe-to-destroy check
	Restart               Kind = "Restart"               // scale a stopped OSD up again, because Ceph lacks data
	StopDestroyedOSD      Kind = "StopDestroyedOSD"      // scale an already destroyed OSD to 0
	Down                  Kind = "Down"                  // mark the stopped OSD down
	StartCloseJob         Kind = "StartCloseJob"         // close the dm-crypt mappings
	DeleteCloseJob        Kind = "DeleteCloseJob"        // delete the close Job
	Destroy               Kind = "Destroy"               // destroy the OSD after a live safety check
	MarkReadyForSwap      Kind = "MarkReadyForSwap"      // report that the disk may be pulled
	RecordNodeDisks       Kind = "RecordNodeDisks"       // save the node's disks before the swap
	ClaimDisk             Kind = "ClaimDisk"             // save which disk is about to be prepared
	DropClaim             Kind = "DropClaim"             // forget the claim on the OSD's own disk, because the user now wants a swap
	StartPrepareJob       Kind = "StartPrepareJob"       // prepare the claimed disk
	RecordPrepareFailure  Kind = "RecordPrepareFailure"  // save and report a failed attempt
	DeletePrepareJob      Kind = "DeletePrepareJob"      // delete the prepare Job
	RecordIDLost          Kind = "RecordIDLost"          // save and report that the id has left the OSD map
	Reclaim               Kind = "Reclaim"               // destroy an id that a failed attempt left claimed
	Handover              Kind = "Handover"              // return the Deployment to the osd controller
	Complete              Kind = "Complete"              // remove the saved state and report success
	DropSavedState        Kind = "DropSavedState"        // end a replacement whose new OSD was removed
	In                    Kind = "In"                    // cancel: mark in again
	Reweight              Kind = "Reweight"              // cancel: restore the override weight
	Release               Kind = "Release"               // cancel: restore replicas, annotations and labels in one update
	Purge                 Kind = "Purge"                 // abandon: purge the id
	StartZapJob           Kind = "StartZapJob"           // abandon: wipe leftover volumes
	DeleteZapJob          Kind = "DeleteZapJob"          // abandon: delete the zap Job
	StartVerifyJob        Kind = "StartVerifyJob"        // verify an OSD found by a device scan
	RecordVerified        Kind = "RecordVerified"        // save that the node verified the OSD
	DeleteStaleDeployment Kind = "DeleteStaleDeployment" // the id now belongs to another OSD
	DeleteDeployment      Kind = "DeleteDeployment"      // Ceph no longer has the id
	RecordInPlace         Kind = "RecordInPlace"         // in place: save that the OSD is not drained
	RecordConsent         Kind = "RecordConsent"         // save when the consent to one copy fewer was given
	DropConsent           Kind = "DropConsent"           // remove that consent from the request
	StopWorkingOSD        Kind = "StopWorkingOSD"        // in place: scale to 0 within the disruption budget
	StopFailedOSD         Kind = "StopFailedOSD"         // in place: scale a dead OSD to 0
	OfferSwap             Kind = "OfferSwap"             // in place: report that the disk may be pulled
	ForceDestroy          Kind = "ForceDestroy"          // in place: destroy without safe-to-destroy
	EndInPlace            Kind = "EndInPlace"            // in place: continue like any other replacement
	DiscardNewPVC         Kind = "DiscardNewPVC"         // in place, when that ends early: delete a PVC that the new OSD was to get
	SetCrushWeight        Kind = "SetCrushWeight"        // set the new OSD's CRUSH weight
	RecordWeight          Kind = "RecordWeight"          // save since when a smaller disk has had its CRUSH weight
	SetOverrideWeight     Kind = "SetOverrideWeight"     // copy the old override weight to the new OSD
	ZeroCrushWeight       Kind = "ZeroCrushWeight"       // remove: set the CRUSH weight to 0, so that the purge moves no data again
	RestoreCrushWeight    Kind = "RestoreCrushWeight"    // cancel: undo ZeroCrushWeight
	PurgeDrained          Kind = "PurgeDrained"          // remove: purge the OSD after a live safety check
	RemoveBucket          Kind = "RemoveBucket"          // remove: delete an empty CRUSH bucket
	RemoveOption          Kind = "RemoveOption"          // remove: delete a Ceph option of the purged id
	RecordZapped          Kind = "RecordZapped"          // remove: save that the leftover volumes are wiped
	CompleteRemoval       Kind = "CompleteRemoval"       // remove: delete the Deployment
	RecordDrained         Kind = "RecordDrained"         // PVC: save that its volumes are no longer needed
	CreatePVC             Kind = "CreatePVC"             // PVC: create the new OSD's data PVC
	DeletePVC             Kind = "DeletePVC"             // PVC: delete a PVC of the old OSD
	ReleasePVC            Kind = "ReleasePVC"            // PVC: leave a PVC of the old OSD to the user
	StartRebuildJob       Kind = "StartRebuildJob"       // migrate: recreate the OSD on its own disk
)

// Action is the next step and the status reported for it.
type Action struct {
	Kind  Kind
	Phase cephv1.OSDReplacementPhase
	// Problem describes the step, or what the replacement is waiting for. Its reason is from a small set.
	cephv1.Problem
	// Poll selects how soon a wait is evaluated again.
	Poll Poll
}

// Next returns the next step of a replacement. It depends only on state.
func Next(state State) Action {
	action := state.next()

	if state.Hold != nil && action.givesUpData() {
		return state.block(action.Phase, state.Hold.Reason, state.Hold.Message, state.Hold.Remedy)
	}

	// Only one Job at a time may write to a node's disks. Two replacements on one metadata device would otherwise take
	// each other's new database for damage.
	if action.startsJob() && state.DiskWriter != "" {
		message := fmt.Sprintf("%s is using the disks of node %s; next: %s", state.DiskWriter, state.Saved.Node, action.Message)
		action = state.awaitJob(action.Phase, "NodeBusy", message)
	}

	return action
}

// givesUpData reports whether a step destroys the OSD's data, or stops a working OSD for that. A drain and a cancellation do not.
func (a Action) givesUpData() bool {
	return slices.Contains([]Kind{Stop, StopWorkingOSD, OfferSwap, Destroy, ForceDestroy, PurgeDrained, Purge, StartRebuildJob, StartZapJob, DeletePVC}, a.Kind)
}

func (a Action) startsJob() bool {
	return slices.Contains([]Kind{StartCloseJob, StartPrepareJob, StartRebuildJob, StartVerifyJob, StartZapJob}, a.Kind)
}

// next selects the phase. The order of the cases matters, because each one relies on what those above have ruled out.
func (s State) next() Action {
	// Any trace of a replacement counts, so that one whose saved state was lost is not mistaken for a new request.
	accepted := s.Saved != nil || s.InProgress || s.ReadyForSwap || s.SavedProblem != ""

	switch {
	case !accepted:
		return s.planRequest()

	// No step is taken without the saved state and the OSD map. In particular, Exists is also false when Ceph did not
	// answer.
	case s.SavedProblem != "":
		return s.block(s.inferredPhase(), "SavedStateUnreadable", fmt.Sprintf("cannot continue replacing osd.%d: %s", s.ID, s.SavedProblem),
			advice.Do("restore the annotation %s of %s; if its value is lost, remove it to see how to continue",
				names.ReplacementStateAnnotation, spec.Name(s.ID)))
	case !s.CephAnswered && s.hasUntimedConsent():
		// The time limit of a consent starts even while Ceph is unreachable. Otherwise the OSD would be stopped when Ceph
		// answers again, however much later that is.
		return s.recordConsent()
	case !s.CephAnswered:
		return s.wait(s.inferredPhase(), "CephUnreachable", "paused because Ceph is unreachable: "+s.Unreachable)
	case s.Saved == nil:
		return s.planMissingState()

	// Replaced is set at the handover, so only the start of the new OSD is left.
	case s.Saved.Replaced != "":
		return s.planStart()
	case s.Exists && !s.Destroyed && s.UUID == s.Saved.UUID:
		// The uuid shows that this is still the OSD for which the request was made. The id alone may have been reused.
		return s.planIntactOSD()

	// The old OSD is gone: it has been destroyed or purged. An id that was replaced in place stays in, because Ceph would
	// otherwise move its data to OSDs that have no room for it.
	case s.Saved.InPlace:
		return s.do(EndInPlace, cephv1.OSDReplacementDestroying, "recording that the old OSD is gone")
	}

	return s.sequence().afterRetire(s)
}

// planMissingState plans for a Deployment that has the annotations of a replacement, but no saved state.
func (s State) planMissingState() Action {
	phase := s.inferredPhase()
	intact := s.Exists && !s.Destroyed

	// This is the only step that is safe without the saved state. An OSD that is marked new may be on the new disk
	// already, and then keeps the annotation.
	if s.ReadyForSwap && intact && !s.New {
		return s.do(ClearReadyForSwap, phase, "the OSD is not destroyed: its disk must not be pulled")
	}

	// The operator no longer knows what to restore or which disk to expect, so the user has to finish by hand.
	byHand := advice.Do("purge the OSD").Plugin(s.Namespace, "ceph osd purge %d --yes-i-really-mean-it", s.ID).
		Then("delete the Deployment, so that a new disk becomes a new OSD").Kubectl(s.Namespace, "delete deployment %s", spec.Name(s.ID))
	if intact {
		byHand = advice.Do("remove any annotation %s, remove its label %s and scale it to 1",
			advice.List(annotationsToReset(s.Operation), " or "), names.DoNotReconcileLabel).
			Then("mark it in").Plugin(s.Namespace, "ceph osd in %d", s.ID)
	}
	if intact && s.Operation == spec.Remove {
		byHand = byHand.Then("restore its CRUSH weight if it is 0")
	}

	return s.block(phase, "SavedStateMissing",
		fmt.Sprintf("cannot continue: Deployment %s has lost the annotation %s", spec.Name(s.ID), names.ReplacementStateAnnotation),
		advice.Do("restore it").Otherwise(byHand))
}

// annotationsToReset returns the annotations that request an operation or show its progress. A wildcard for our own prefix
// would also cover the record of the OSD's disks, which must stay.
func annotationsToReset(operation spec.Operation) []advice.Text {
	const rookAnnotations = names.ReplaceAnnotation + "*"
	if operation == spec.Replace {
		return []advice.Text{rookAnnotations, names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation, names.ReplaceAbandonAnnotation}
	}
	return []advice.Text{rookAnnotations, advice.Name(operation.Annotation()), names.ReplaceAbandonAnnotation}
}

// inferredPhase derives the phase from the Deployment alone, so that it can be reported while Ceph is unreachable. The
// cases go from the latest phase to the earliest.
func (s State) inferredPhase() cephv1.OSDReplacementPhase {
	switch {
	case s.Saved != nil && s.Saved.Replaced != "":
		return cephv1.OSDReplacementProvisioning
	case s.ReadyForSwap && s.Saved != nil:
		return cephv1.OSDReplacementReadyForSwap
	case s.Replicas == 0:
		return cephv1.OSDReplacementDestroying
	case s.Saved != nil && s.Saved.Drain != nil:
		return cephv1.OSDReplacementDraining
	}
	return cephv1.OSDReplacementAccepted
}
