package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// Kind identifies a step of a replacement.
type Kind string

// The steps. Each one except Wait and None has exactly one effect.
const (
	None                        Kind = "None"                        // no replacement, nothing to do
	Wait                        Kind = "Wait"                        // something must happen first
	Refuse                      Kind = "Refuse"                      // store and report why the request is invalid
	ClearRefusal                Kind = "ClearRefusal"                // remove a stored refusal
	Accept                      Kind = "Accept"                      // write the label, annotation and saved state in one update
	Fence                       Kind = "Fence"                       // restore the do-not-reconcile label and in-progress annotation
	ClearReadyForSwap           Kind = "ClearReadyForSwap"           // remove ready-for-swap from an OSD that is not destroyed
	RecordDrainStart            Kind = "RecordDrainStart"            // save the amount of data to drain
	Out                         Kind = "Out"                         // mark the OSD out
	Stop                        Kind = "Stop"                        // scale to 0 after a live safe-to-destroy check
	Restart                     Kind = "Restart"                     // scale a stopped OSD up again, because Ceph lacks data
	StopDestroyedOSD            Kind = "StopDestroyedOSD"            // scale an already destroyed OSD to 0
	Down                        Kind = "Down"                        // mark the stopped OSD down
	StartCloseJob               Kind = "StartCloseJob"               // close the dm-crypt mappings
	DeleteCloseJob              Kind = "DeleteCloseJob"              // delete the close Job
	Destroy                     Kind = "Destroy"                     // destroy the OSD after a live safety check
	MarkReadyForSwap            Kind = "MarkReadyForSwap"            // report that the disk may be pulled
	RecordNodeDisks             Kind = "RecordNodeDisks"             // save the node's disks before the swap
	ClaimDisk                   Kind = "ClaimDisk"                   // save which disk is about to be prepared
	StartPrepareJob             Kind = "StartPrepareJob"             // prepare the claimed disk
	RecordPrepareFailure        Kind = "RecordPrepareFailure"        // save and report a failed attempt
	DeletePrepareJob            Kind = "DeletePrepareJob"            // delete the prepare Job
	RecordIDLost                Kind = "RecordIDLost"                // save and report that the id has left the OSD map
	Reclaim                     Kind = "Reclaim"                     // destroy an id that a failed attempt left claimed
	Handover                    Kind = "Handover"                    // return the Deployment to the osd controller
	Complete                    Kind = "Complete"                    // remove the saved state and report success
	DropSavedState              Kind = "DropSavedState"              // end a replacement whose new OSD was removed
	In                          Kind = "In"                          // cancel: mark in again
	Reweight                    Kind = "Reweight"                    // cancel: restore the override weight
	Release                     Kind = "Release"                     // cancel: restore replicas, annotations and labels in one update
	Purge                       Kind = "Purge"                       // abandon: purge the id
	StartZapJob                 Kind = "StartZapJob"                 // abandon: wipe leftover volumes
	DeleteZapJob                Kind = "DeleteZapJob"                // abandon: delete the zap Job
	StartVerifyJob              Kind = "StartVerifyJob"              // verify an OSD found by a device scan
	RecordVerified              Kind = "RecordVerified"              // save that the node verified the OSD
	DeleteStaleDeployment       Kind = "DeleteStaleDeployment"       // the id now belongs to another OSD
	DeleteDeployment            Kind = "DeleteDeployment"            // Ceph no longer has the id
	RecordMetadataDeviceFailure Kind = "RecordMetadataDeviceFailure" // save when all OSDs on the device were down
	ClearMetadataDeviceFailure  Kind = "ClearMetadataDeviceFailure"  // remove that timestamp
	StopFailedOSD               Kind = "StopFailedOSD"               // scale an OSD with a dead metadata device to 0
	ForceDestroy                Kind = "ForceDestroy"                // destroy without safe-to-destroy; loss was accepted
	SetCrushWeight              Kind = "SetCrushWeight"              // set the new OSD's CRUSH weight
	SetOverrideWeight           Kind = "SetOverrideWeight"           // copy the old override weight to the new OSD
	ZeroCrushWeight             Kind = "ZeroCrushWeight"             // remove: move the data to where it belongs after the purge
	RestoreCrushWeight          Kind = "RestoreCrushWeight"          // cancel: undo that
	PurgeDrained                Kind = "PurgeDrained"                // remove: purge the OSD after a live safety check
	RemoveBucket                Kind = "RemoveBucket"                // remove: delete an empty CRUSH bucket
	RemoveOption                Kind = "RemoveOption"                // remove: delete a Ceph option of the purged id
	RecordZapped                Kind = "RecordZapped"                // remove: save that the leftover volumes are wiped
	CompleteRemoval             Kind = "CompleteRemoval"             // remove: delete the Deployment
	RecordDrained               Kind = "RecordDrained"               // PVC: save that its volumes are no longer needed
	CreatePVC                   Kind = "CreatePVC"                   // PVC: create the new OSD's data PVC
	DeletePVC                   Kind = "DeletePVC"                   // PVC: delete one of the old OSD's
	ReleasePVC                  Kind = "ReleasePVC"                  // PVC: leave one of the old OSD's to the user
	StartRebuildJob             Kind = "StartRebuildJob"             // migrate: recreate the OSD on its own disk
)

// Action is the next step and the status reported for it.
type Action struct {
	Kind  Kind
	Phase cephv1.OSDReplacementPhase
	// Reason is CamelCase and from a small set, for waits and refusals.
	Reason string
	// Message describes the step, or what the replacement is waiting for.
	Message string
	// Hint is the remedy suggested to the user.
	Hint string
	// Blocked is true if progress requires user action.
	Blocked bool
	// Poll selects how soon a wait is evaluated again.
	Poll Poll
}

// Text returns the message followed by the hint.
func (a Action) Text() string {
	if a.Hint == "" {
		return a.Message
	}
	return a.Message + " (" + a.Hint + ")"
}

// Next returns the next step of a replacement. It depends only on s.
func Next(s State) Action {
	a := s.next()
	if a.startsJob() && s.Writer != "" {
		a = s.awaitJob(a.Phase, "NodeBusy", fmt.Sprintf("%s is using the disks of node %s; next: %s", s.Writer, s.Saved.Node, a.Message))
	}
	return a
}

func (a Action) startsJob() bool {
	return slices.Contains([]Kind{StartCloseJob, StartPrepareJob, StartRebuildJob, StartVerifyJob, StartZapJob}, a.Kind)
}

func (s State) next() Action {
	claimed := s.Saved != nil || s.InProgress || s.Ready || s.SavedProblem != ""
	switch {
	case !claimed:
		return s.notStarted()
	case s.SavedProblem != "":
		return s.block(s.inferredPhase(), "SavedStateUnreadable", fmt.Sprintf("cannot continue replacing osd.%d: %s", s.ID, s.SavedProblem),
			fmt.Sprintf("restore the annotation %s of %s; if its value is lost, remove it to see how to continue", names.ReplacementStateAnnotation, spec.Name(s.ID)))
	case !s.Answered:
		return s.wait(s.inferredPhase(), "CephUnreachable", "paused because Ceph is unreachable: "+s.Unreachable)
	case s.Saved == nil:
		return s.stateMissing()
	case s.Saved.Replaced != "":
		return s.starting()
	case s.Exists && !s.Destroyed && s.UUID == s.Saved.UUID:
		return s.onOldDisk()
	}
	return s.sequence().retired(s)
}

// stateMissing plans for a Deployment that has the annotations of a replacement, but no saved state.
func (s State) stateMissing() Action {
	phase := s.inferredPhase()
	intact := s.Exists && !s.Destroyed
	if s.Ready && intact && !s.New {
		return s.do(ClearReadyForSwap, phase, "the OSD is not destroyed: its disk must not be pulled")
	}
	remedy := fmt.Sprintf("run ceph osd purge %d --yes-i-really-mean-it and delete the Deployment, so that a new disk becomes a new OSD", s.ID)
	if intact {
		remedy = fmt.Sprintf("remove its annotations osd.rook.io/* and its label ceph.rook.io/do-not-reconcile, scale it to 1 and run ceph osd in %d", s.ID)
	}
	if intact && s.Operation == spec.Remove {
		remedy += ", and restore its CRUSH weight if it is 0"
	}
	return s.block(phase, "SavedStateMissing",
		fmt.Sprintf("cannot continue: Deployment %s has lost the annotation %s", spec.Name(s.ID), names.ReplacementStateAnnotation),
		"restore it; or "+remedy)
}

// FencedReason refuses a request on a Deployment that the user has labeled do-not-reconcile. The
// Deployment must not be modified, so the refusal is not stored on it.
const FencedReason = "Fenced"

// notStarted plans for a Deployment with no replacement in progress.
func (s State) notStarted() Action {
	refused := cephv1.OSDReplacementRefused
	switch {
	case !s.Requested && s.RefusedText != "":
		return s.do(ClearRefusal, "", "clearing the refusal of a withdrawn request")
	case !s.Requested:
		return Action{Kind: None}
	case s.Fenced:
		return s.block(refused, FencedReason, "the Deployment has the label ceph.rook.io/do-not-reconcile, so the operator does not modify this OSD",
			"remove the label to "+s.Operation.Verb()+" the OSD")
	case !s.Answered:
		return s.wait(cephv1.OSDReplacementAccepted, "CephUnreachable", "the request cannot be checked: Ceph is unreachable: "+s.Unreachable)
	case s.Unchecked != "":
		return s.wait(cephv1.OSDReplacementAccepted, "NotChecked", "the request cannot be checked: "+s.Unchecked)
	case s.Refusal != nil && s.Refusal.Text() != s.RefusedText:
		return Action{Kind: Refuse, Phase: refused, Reason: s.Refusal.Reason, Message: s.Refusal.Message, Blocked: true}
	case s.Refusal != nil:
		return s.block(refused, s.Refusal.Reason, s.Refusal.Message, "")
	case s.FreshProblem != "":
		return s.wait(cephv1.OSDReplacementAccepted, "DiskUnknown", s.FreshProblem).poll(PollNode)
	}
	return s.do(Accept, cephv1.OSDReplacementAccepted, s.Operation.Noun()+" accepted")
}

// onOldDisk plans for an OSD that is not destroyed yet.
func (s State) onOldDisk() Action {
	draining := cephv1.OSDReplacementDraining
	switch {
	case s.Ready:
		return s.do(ClearReadyForSwap, draining, "the OSD is not destroyed: its disk must not be pulled")
	case !s.Requested:
		return s.cancel()
	case !s.InProgress || !s.Fenced:
		return s.do(Fence, draining, "restoring the replacement's label and annotation")
	case s.Saved.Dead != nil && !s.lossAllowed():
		return s.do(ClearMetadataDeviceFailure, draining, "clearing the recorded metadata device failure: "+s.whyLossNotAllowed())
	}
	if a, ok := s.sequence().prepare(s, s.inferredPhase()); ok {
		return a
	}
	// Ceph marks a failed OSD in again when it boots. Its drain then starts over, so that a cancel marks it in.
	unrecorded := s.Saved.Drain == nil || (s.In && !s.Saved.Before.In)
	switch {
	case s.In && s.Turn != "" && !s.lossAllowed():
		return s.wait(cephv1.OSDReplacementAccepted, "Queued", s.Turn).poll(PollData)
	case unrecorded && !s.Usage:
		return s.wait(draining, "CephUnreachable", "waiting for Ceph to report the OSD's usage (ceph osd df), which is recorded before it is marked out")
	case unrecorded:
		return s.do(RecordDrainStart, draining, "recording the amount of data to drain")
	case s.In:
		return s.do(Out, draining, "marking the OSD out")
	case s.Replicas > 0:
		return s.drain(draining)
	}
	return s.stopped(cephv1.OSDReplacementDestroying)
}

// whyLossNotAllowed explains why data loss is no longer allowed.
func (s State) whyLossNotAllowed() string {
	if !s.Loss {
		return "the data loss confirmation was withdrawn"
	}
	return s.whyNotDead()
}

// mayHoldLackingData reports whether Ceph needs an OSD that this operation has stopped, and whose
// device has not failed.
func (s State) mayHoldLackingData() bool {
	return s.LacksData && s.Safety != Safe && s.Saved.Before.Replicas > 0 && s.Saved.Dead == nil
}

// stopped plans for an OSD that is scaled down but not destroyed yet.
func (s State) stopped(phase cephv1.OSDReplacementPhase) Action {
	others := s.siblingNames(func(m Sibling) bool { return !m.Gone && !m.Stopped })
	switch {
	case len(s.Pods) > 0:
		return s.waitPods(phase)
	case s.mayHoldLackingData() && s.Close != NoJob && s.Close != Terminating:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings")
	case s.mayHoldLackingData() && s.Close == NoJob:
		return s.do(Restart, cephv1.OSDReplacementDraining, "Ceph lacks data that the stopped OSD may hold: starting it again")
	case s.Up:
		return s.do(Down, phase, "marking the stopped OSD down")
	case others != "":
		return s.wait(phase, "SiblingsNotStopped", fmt.Sprintf("all OSDs on %s are destroyed together: %s has to be stopped first", s.sharedDevice(), others))
	case s.Safety != Safe && !s.forced():
		a := s.wait(phase, "NotSafeToDestroy", "the OSD is stopped, and Ceph does not report it safe to destroy yet: "+s.why()).poll(PollData)
		a.Hint = "a PG that is not active+clean elsewhere can be the cause (ceph pg dump_stuck): the " +
			s.Operation.Noun() + " continues when safe-to-destroy succeeds; cancelling starts the OSD again"
		return a
	case s.onPVCs() && !s.Saved.Drained:
		return s.do(RecordDrained, phase, "recording that the OSD's volumes are no longer needed")
	}
	return s.sequence().retire(s, phase)
}

// destroy destroys a stopped OSD, after any check on its node.
func (s State) destroy(phase cephv1.OSDReplacementPhase) Action {
	switch {
	case !s.encrypted() && !s.Forcing():
		// No check on the node is needed.
	case s.Close != NoJob && s.Close != Terminating && s.CloseLost != s.Forcing():
		return s.do(DeleteCloseJob, phase, "deleting the Job that ran a different check")
	case s.Close != Succeeded:
		return s.closing(phase)
	}
	if s.Forcing() {
		return s.do(ForceDestroy, phase, "destroying the OSD with its dead metadata device because data loss was accepted: "+s.why())
	}
	return s.do(Destroy, phase, "destroying the OSD; its id, weight and CRUSH location are kept")
}

// drain waits until no data is on the OSD any more.
func (s State) drain(phase cephv1.OSDReplacementPhase) Action {
	if s.drained() && s.StopRefused != nil {
		return s.wait(phase, s.StopRefused.Reason, "the OSD runs until all data has moved and no other daemon stops; "+s.StopRefused.Message).poll(PollData)
	}
	if s.drained() {
		return s.do(Stop, cephv1.OSDReplacementDestroying, "the OSD is drained: stopping it")
	}
	if a, ok := s.metadataDeviceFailed(phase); ok {
		return a
	}
	switch {
	case s.Safety == Safe:
		draining := s.siblingNames(func(m Sibling) bool { return !m.Gone && (m.In || m.Safe != Safe) })
		return s.wait(phase, "SiblingsDraining", fmt.Sprintf("the OSD is drained; waiting for %s on the same device to drain", draining)).poll(PollData)
	case s.Stuck && s.kind() == OnMetadata:
		return s.block(phase, "DrainStalled", "the drain has stalled with PGs still mapped to the OSD: no other failure domain can take them",
			fmt.Sprintf("add OSDs in another failure domain, or lower the size of the pools; or cancel by removing the annotation %s; "+
				"data loss can be accepted only for a dead device, but %s", s.annotation(), s.whyNotDead())).poll(PollData)
	case s.Stuck:
		return s.block(phase, "DrainStalled", "the drain has stalled with PGs still mapped to the OSD: no other failure domain can take them",
			"add OSDs in another failure domain, or lower the size of the pools; or cancel by removing the annotation "+s.annotation()).poll(PollData)
	case s.Safety == Unknown:
		return s.wait(phase, "SafetyUnknown", "Ceph cannot determine yet whether the OSD is safe to destroy: "+s.why())
	case s.dead():
		a := s.wait(phase, "MetadataDeviceSuspect",
			"its metadata device seems dead: no OSD on it runs, though node "+s.Saved.Node+" is ready; and Ceph does not report the OSD safe to destroy: "+s.why())
		a.Blocked = s.Settled
		a.Hint = fmt.Sprintf("Ceph recovers from other copies where they exist; to accept losing data stored only on this device, "+
			"run kubectl castellan osd replace %d --metadata --accept-loss, or annotate each OSD on it like this one: %s=%s",
			s.ID, names.ReplaceMetadataDeviceAnnotation, spec.LossConfirmation(s.ID))
		return a
	}
	return s.wait(phase, "Draining", "data is being moved to other OSDs: "+s.why()).poll(PollData)
}

func (s State) why() string {
	if s.SafetyWhy == "" {
		return "no answer"
	}
	return s.SafetyWhy
}

func (s State) waitPods(phase cephv1.OSDReplacementPhase) Action {
	a := s.wait(phase, "PodsTerminating", "waiting for the OSD's pods to terminate: "+strings.Join(s.Pods, ", "))
	a.Hint = s.PodsHint
	a.Blocked = s.PodsHint != ""
	return a
}

// closing runs the Job that confirms that the OSD has no open dm-crypt mapping and, before a
// forced destroy, that its metadata device is lost.
func (s State) closing(phase cephv1.OSDReplacementPhase) Action {
	switch s.Close {
	case NoJob:
		if s.NodeProblem != "" {
			return s.block(phase, "NodeUnavailable", "the dm-crypt mappings of the OSD must be closed on its node before it is destroyed: "+
				s.NodeProblem, "bring the node back, or cancel by removing the annotation "+s.annotation())
		}
		if s.Forcing() {
			return s.do(StartCloseJob, phase, "verifying on the node that the metadata device is lost")
		}
		return s.do(StartCloseJob, phase, "closing the dm-crypt mappings on the node")
	case Failed, Retry:
		if s.Close == Failed && s.CloseLost {
			return s.block(phase, "DeviceNotLost", s.closeFailureText(),
				fmt.Sprintf("the check is retried%s, or immediately when Job %s is deleted; cancel by removing the annotation %s, which starts the OSDs again",
					when(s.CloseRetryAt), spec.CloseName(s.ID), s.annotation())).poll(PollNode)
		}
		if s.Close == Failed {
			return s.block(phase, "CloseFailed", s.closeFailureText(),
				fmt.Sprintf("it is retried%s, or immediately when Job %s is deleted; something else on the node may hold the volume open: dmsetup ls --tree",
					when(s.CloseRetryAt), spec.CloseName(s.ID))).poll(PollNode)
		}
		return s.do(DeleteCloseJob, phase, "deleting the Job that could not close dm-crypt mappings, to try again")
	case Expired, Stale:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings, to repeat the check")
	case Terminating:
		return s.awaitJob(phase, "Closing", "an earlier Job is being deleted")
	}
	if s.CloseLost {
		return s.awaitJob(phase, "Closing", fmt.Sprintf("node %s is checking whether the metadata device is lost (Job %s)", s.Saved.Node, spec.CloseName(s.ID)))
	}
	return s.awaitJob(phase, "Closing", fmt.Sprintf("the dm-crypt mappings of the OSD are being closed on node %s (Job %s)", s.Saved.Node, spec.CloseName(s.ID)))
}

func (s State) closeFailureText() string {
	if s.CloseLost {
		return fmt.Sprintf("the OSD is not destroyed: node %s has not confirmed that its metadata device is lost: %s", s.Saved.Node, s.CloseProblem)
	}
	return fmt.Sprintf("the dm-crypt mappings of the OSD could not be closed on node %s: %s", s.Saved.Node, s.CloseProblem)
}

// cancel undoes the completed steps in reverse order.
func (s State) cancel() Action {
	phase := cephv1.OSDReplacementCancelling
	switch {
	case s.Close == Terminating:
		return s.awaitJob(phase, "Cancelling", "the Job that closes dm-crypt mappings is being deleted")
	case s.Close != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings")
	case s.Operation == spec.Remove && s.CrushWeight == 0 && s.Saved.Before.CrushWeight > 0:
		return s.do(RestoreCrushWeight, phase, "restoring the OSD's CRUSH weight")
	case s.Saved.Before.In && !s.In:
		return s.do(In, phase, "marking the OSD in again")
	case s.Saved.Before.In && s.In && !sameWeight(s.Weight, s.Saved.Before.Reweight):
		return s.do(Reweight, phase, "restoring the OSD's override weight")
	}
	if s.Replicas == 0 && s.Saved.Before.Replicas > 0 && len(s.Pods) > 0 {
		return s.waitPods(phase) // another pod would run the same OSD beside it
	}
	return s.do(Release, phase, "returning the OSD to service")
}

// sameWeight compares override weights, which Ceph keeps in 1/65536.
func sameWeight(a, b float64) bool { return math.Abs(a-b) < 1.0/32768 }

// reweighted reports whether the old OSD had an override weight that the new one lacks.
func (s State) reweighted() bool {
	b := s.Saved.Before
	return b.In && b.Reweight > 0 && !sameWeight(b.Reweight, 1) && sameWeight(s.Weight, 1)
}

// destroyed plans for an OSD that is marked destroyed in the OSD map.
func (s State) destroyed() Action {
	phase := s.sequence().vacant
	switch {
	case s.Abandon == ConfirmedAbandon:
		return s.abandon(cephv1.OSDReplacementAbandoning)
	case !s.InProgress || !s.Fenced:
		return s.do(Fence, phase, "restoring the replacement's label and annotation")
	case s.Replicas > 0:
		return s.do(StopDestroyedOSD, phase, "stopping the Deployment of a destroyed OSD")
	case len(s.Pods) > 0:
		return s.waitPods(phase)
	case s.Close == Terminating:
		return s.awaitJob(cephv1.OSDReplacementDestroying, "Closing", "the Job that closed dm-crypt mappings is being deleted")
	case s.Close != NoJob:
		return s.do(DeleteCloseJob, cephv1.OSDReplacementDestroying, "deleting the Job that closed dm-crypt mappings")
	}
	return s.sequence().disk(s)
}

// markReady marks the disk ready for swap once every OSD on it is destroyed.
func (s State) markReady(phase cephv1.OSDReplacementPhase) Action {
	if a, ok := s.awaitSetDestroyed(phase); ok {
		return a
	}
	if s.NodeBusy {
		return s.awaitJob(phase, "NodeBusy", fmt.Sprintf("the disk must not be pulled yet: Job %s is scanning the disks of node %s, "+
			"and would provision the replacement disk as a new OSD", spec.JobName(s.Saved.Node), s.Saved.Node))
	}
	return s.do(MarkReadyForSwap, phase, "the disk may be pulled: "+s.Saved.Disk())
}

// awaitDisk plans for a destroyed OSD that needs a new disk, whether or not Ceph still has its id.
func (s State) awaitDisk() Action {
	phase := cephv1.OSDReplacementReadyForSwap
	making := cephv1.OSDReplacementProvisioning
	s = s.claimed()
	a := s.Saved.Attempt
	switch {
	case s.Prepare == Running:
		return s.awaitJob(making, "Preparing", s.preparing())
	case s.Prepare == Terminating:
		return s.awaitJob(making, "Preparing", "an earlier Job is being deleted")
	case s.Prepare == Stale:
		return s.do(DeletePrepareJob, making, "deleting a Job that is outdated or cannot start")
	case s.Prepare != NoJob && (a == nil || a.Failed == ""):
		return s.do(RecordPrepareFailure, making, s.FailureText()+"; "+s.leftoverText())
	case (s.Prepare == Failed || s.Prepare == Succeeded) && !s.differentDisk(a):
		return s.failed(making, a)
	case s.Prepare != NoJob:
		return s.do(DeletePrepareJob, making, "deleting the Job of the earlier attempt")
	case s.Question != "":
		return s.block(phase, "NewDiskAmbiguous", s.Question, s.namingHint())
	case s.Match == nil && len(s.Saved.Disks) == 0 && len(s.Disks) > 0:
		return s.do(RecordNodeDisks, phase, "recording the node's current disks")
	case s.Match == nil && s.NodeProblem != "":
		return s.block(phase, "NodeUnavailable", "a new disk for "+s.Saved.Disk()+" is needed, but "+s.NodeProblem, fmt.Sprintf("bring the node back; "+
			"or, if it is permanently gone, abandon the replacement: %s=%s", names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(s.ID)))
	case s.Match == nil:
		return s.awaitSwap()
	case s.Match.Size > 0 && s.Match.Size < s.MinSize:
		return s.block(phase, "DiskTooSmall", fmt.Sprintf("%s has %d bytes, and %s needs %d", s.matchedDisk(), s.Match.Size, s.needs(), s.MinSize),
			"insert a larger disk")
	case a == nil || s.differentDisk(a) || a.Failed != "":
		return s.do(ClaimDisk, making, "the disk "+s.Match.Device+" is the replacement: "+s.Match.Proof)
	case s.turn() != "":
		return s.wait(making, "SiblingsPreparing", "the new disk "+attempted(a)+" is prepared for one OSD at a time: "+s.turn())
	}
	return s.do(StartPrepareJob, making, "preparing "+s.Match.Device)
}

// awaitSwap asks for the old disk to be pulled only if it is certain that no new one has taken its place.
func (s State) awaitSwap() Action {
	phase := cephv1.OSDReplacementReadyForSwap
	last := s.Saved.Attempt
	a := s.block(phase, "AwaitingSwap", "pull the disk "+s.Saved.Disk()+" and insert a new one", "")
	switch {
	case s.ScanPending && last != nil:
		a = s.awaitJob(cephv1.OSDReplacementProvisioning, "Scanning", "node "+s.Saved.Node+" is being scanned before the new disk "+attempted(last)+" is prepared")
	case s.ScanPending:
		a = s.awaitJob(phase, "Scanning", "the old disk "+s.Saved.Disk()+" is no longer needed; the node is being scanned for a new one")
	case last != nil:
		a.Message = "node " + s.Saved.Node + " no longer has the new disk " + attempted(last) + ": insert a blank one"
	}
	if s.ScanPending && a.Hint == "" {
		a.Hint = "if this lasts, see status.components.provisioning"
	}
	if !s.Requested {
		a.Hint = fmt.Sprintf("the OSD is destroyed, so it is too late to cancel; to give it up, set %s=%s",
			names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(s.ID))
	}
	if s.Abandon == WrongAbandon {
		a.Hint = fmt.Sprintf("%s only accepts the value %s", names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(s.ID))
	}
	return a
}

// MaxSavedText limits a text in SavedState, in bytes, because all annotations of an object share
// one size limit.
const MaxSavedText = 512

// Truncate returns text cut to at most the given number of bytes.
func Truncate(text string, bytes int) string { return text[:min(len(text), bytes)] }

// namingHint returns the command that selects the new disk.
func (s State) namingHint() string {
	return fmt.Sprintf("name the disk: kubectl annotate deployment %s %s=/dev/disk/by-id/...", spec.Name(s.ID), names.ReplaceWithAnnotation)
}

func (s State) needs() string {
	if s.kind() == OnMetadata {
		return "the content of the old metadata device"
	}
	return "the content of the old disk"
}

// preparing describes the running prepare Job.
func (s State) preparing() string {
	return fmt.Sprintf("the new disk %s is being prepared on node %s (Job %s)", attempted(s.Saved.Attempt), s.Saved.Node, spec.MakeName(s.ID))
}

// annotation names the annotation that requests this replacement.
func (s State) annotation() string {
	if s.kind() == OnMetadata {
		return names.ReplaceMetadataDeviceAnnotation + " of each OSD on the device"
	}
	return s.Operation.Annotation()
}

// differentDisk reports whether the matched disk differs from the disk of attempt a.
func (s State) differentDisk(a *Attempt) bool {
	return s.Match != nil && (a == nil || s.Match.Device != a.Device || s.Match.Serial != a.Serial)
}

func attempted(a *Attempt) string {
	if a == nil {
		return "disk"
	}
	if a.Serial == "" {
		return a.Device
	}
	return a.Device + " (serial " + a.Serial + ")"
}

func (s State) problem() string {
	if s.PrepareProblem != "" {
		return s.PrepareProblem
	}
	if s.Prepare == Succeeded || s.Prepare == Expired {
		return "the Job succeeded, but Ceph has no new OSD"
	}
	if s.Prepare == NoJob {
		return "its Job was deleted before it finished"
	}
	return "its Job has failed without a report"
}

// FailureText describes the failure of the last attempt, for the saved state and events.
func (s State) FailureText() string {
	return "preparing the new disk " + attempted(s.Saved.Attempt) + " failed: " + s.problem()
}

// leftoverText describes the state of the OSD id, and of the volumes the next attempt needs, after
// a failed attempt.
func (s State) leftoverText() string {
	slot := fmt.Sprintf("osd.%d is unchanged: destroyed, with its id, weight and CRUSH location", s.ID)
	switch {
	case !s.Exists:
		slot = fmt.Sprintf("ceph-volume removed osd.%d from the OSD and CRUSH maps; it will be recreated with the same id", s.ID)
	case !s.Destroyed:
		slot = fmt.Sprintf("osd.%d is claimed by the failed attempt (uuid %s) and has never run; "+
			"it keeps its id, weight and CRUSH location, and is destroyed again before the next attempt", s.ID, s.UUID)
	}
	if s.Volumes == "" {
		return slot
	}
	return slot + "; " + s.Volumes
}

// failed waits for the next attempt or for another disk. It never advises pulling the new disk: the
// cause may be elsewhere.
func (s State) failed(phase cephv1.OSDReplacementPhase, a *Attempt) Action {
	problem := a.Failed
	hint := s.retryHint()
	if s.Final {
		problem = s.FailureText() // the report may have arrived after the failure was saved
	}
	switch {
	case s.Operation == spec.Migrate:
		hint += "; to give up the OSD, set " + names.ReplaceAbandonAnnotation + "=" + spec.AbandonConfirmation(s.ID)
	case s.RetryAt.IsZero():
		hint += "; another blank disk in its place would be used automatically"
	}
	problem += "; " + s.leftoverText()
	if s.Question != "" {
		problem += "; no other disk is used: " + s.Question
	}
	return s.block(phase, "PrepareFailed", problem, hint).poll(PollNode)
}

// retryHint says what starts the next prepare Job.
func (s State) retryHint() string {
	if s.RetryAt.IsZero() {
		return "correct the cause, then delete Job " + spec.MakeName(s.ID) + " to try again"
	}
	return "it is retried" + when(s.RetryAt)
}

// when formats a retry time for a message; it returns "" for the zero time.
func when(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return " at " + clock(at)
}

// attempt describes the disk of the next attempt.
func (s State) attempt(a *Attempt) string {
	if !s.differentDisk(a) {
		return "the next attempt on " + attempted(a)
	}
	return s.matchedDisk()
}

// matchedDisk names the disk of s.Match, which must not be nil.
func (s State) matchedDisk() string {
	return attempted(&Attempt{Device: s.Match.Device, Serial: s.Match.Serial})
}

// recreated plans for an id whose uuid differs from that of the destroyed OSD.
func (s State) recreated() Action {
	phase := cephv1.OSDReplacementProvisioning
	a := s.Saved.Attempt
	neverStarted := s.New && !s.Up
	attemptFailed := s.Prepare == Failed || s.Prepare == Retry || (s.Prepare == NoJob && neverStarted)
	switch {
	case s.Prepare == Running && (!s.Found || !s.Verified):
		// The node releases the disk before it reports. Kubernetes takes seconds more to end the Job.
		return s.awaitJob(phase, "Preparing", s.preparing())
	case s.Replicas > 0:
		return s.do(StopDestroyedOSD, phase, "stopping the Deployment of the old disk")
	case len(s.Pods) > 0:
		return s.waitPods(phase)
	case s.Prepare == Stale:
		return s.do(DeletePrepareJob, phase, "deleting a Job that is outdated or cannot start")
	case s.Elsewhere != "":
		return s.idReused(phase)
	case s.Found && s.Verified && s.unprepared() != "" && a != nil && a.Verified != s.UUID:
		return s.do(RecordVerified, phase, "recording that the node verified the OSD")
	case s.Found && s.Verified && s.unprepared() != "":
		return s.wait(phase, "SiblingsPreparing", "the OSD is prepared and starts once all OSDs on the disk are: "+s.unprepared()+" is not prepared yet")
	case s.Found && s.Verified:
		return s.do(Handover, phase, "the new disk carries the OSD: rebuilding its Deployment")
	case s.Prepare == Terminating:
		return s.awaitJob(phase, "Preparing", "an earlier Job is being deleted")
	case s.Found:
		return s.verify(phase)
	case attemptFailed && a != nil && (a.Failed == "" || s.Incomplete):
		return s.do(RecordPrepareFailure, phase, s.FailureText()+"; "+s.leftoverText())
	case a != nil && !s.New && a.Incomplete == s.UUID && s.Abandon != ConfirmedAbandon:
		return s.block(phase, "NotVerified", fmt.Sprintf("osd.%d (uuid %s) is not started: %s", s.ID, s.UUID, a.Failed),
			fmt.Sprintf("it has already run, so it is not destroyed automatically: run ceph osd destroy %d to have it recreated on a matched or named disk",
				s.ID)).poll(PollNode)
	case neverStarted && s.Foreign:
		return s.block(phase, "OSDIDTaken", fmt.Sprintf("osd.%d has the uuid %s in Ceph's map, which no attempt of this replacement has claimed: it is left alone",
			s.ID, s.UUID),
			fmt.Sprintf("an OSD with that uuid on a disk of another node gets the id when that node's disks are scanned (annotation "+
				names.RescanAnnotation+" of the CephCluster); if no such OSD exists, run ceph osd destroy %d to continue the replacement", s.ID))
	case neverStarted && a != nil && s.retryDue(a):
		return s.reclaim(phase, "for "+s.attempt(a))
	case neverStarted && a != nil && a.Failed != "" && s.Abandon == ConfirmedAbandon:
		return s.reclaim(phase, "to abandon it")
	case s.Prepare == Failed && a != nil:
		return s.failed(phase, a)
	}
	return s.block(phase, "NewDiskNotFound", fmt.Sprintf("Ceph has the new uuid %s for osd.%d, and node %s has not reported a disk that carries it",
		s.UUID, s.ID, s.Saved.Node),
		"its disks are scanned again when they change, or when the annotation "+names.RescanAnnotation+" of the CephCluster gets another value").poll(PollNode)
}

// retryDue reports whether the failed attempt a is to be followed by another one.
func (s State) retryDue(a *Attempt) bool {
	jobDeleted := s.Prepare == NoJob && a.Failed != ""
	diskChanged := s.Prepare == Failed && s.Question == "" && s.differentDisk(a)
	return s.Prepare == Retry || jobDeleted || diskChanged
}

// idReused ends a replacement whose id now belongs to another OSD. This follows a manual purge,
// because Ceph assigns the lowest free id to the next OSD on any node. The stale Deployment blocks
// that OSD's Deployment.
func (s State) idReused(phase cephv1.OSDReplacementPhase) Action {
	switch {
	case s.Prepare == Terminating || s.Close == Terminating:
		return s.awaitJob(phase, "Cleaning", "an earlier Job is being deleted")
	case s.Prepare != NoJob:
		return s.do(DeletePrepareJob, phase, "deleting the Job of an attempt")
	case s.Close != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	}
	return s.do(DeleteStaleDeployment, phase, fmt.Sprintf("osd.%d (uuid %s) is now a different OSD, on node %s: "+
		"ending the replacement and deleting the stale Deployment", s.ID, s.UUID, s.Elsewhere))
}

// verify has the node verify an OSD that a device scan found but whose Job report is missing or
// overwritten. The scan is not enough: tags are written before mkfs and do not show that the
// database key works. Rerunning the prepare Job leaves an existing OSD unchanged, and either
// verifies it or reports the problem.
func (s State) verify(phase cephv1.OSDReplacementPhase) Action {
	a := s.Saved.Attempt
	found := fmt.Sprintf("osd.%d (uuid %s) was found on a disk of node %s, but the node has not verified that it is complete", s.ID, s.UUID, s.Saved.Node)
	switch {
	case a == nil:
		return s.block(phase, "OSDIDTaken", fmt.Sprintf("osd.%d (uuid %s) is on a disk of node %s that this replacement has not prepared",
			s.ID, s.UUID, s.Saved.Node),
			fmt.Sprintf("to run it, delete Deployment %s, which ends the replacement; to discard it, run ceph osd destroy %d", spec.Name(s.ID), s.ID))
	case s.Abandon == ConfirmedAbandon && s.New && !s.Up && !s.Foreign:
		return s.reclaim(phase, "to abandon it")
	case s.Prepare == Failed:
		return s.block(phase, "NotVerified", found+": "+s.problem(), s.retryHint()).poll(PollNode)
	case s.Prepare == Succeeded:
		return s.wait(phase, "Verifying", found+": waiting for its report").poll(PollNode)
	case s.Prepare != NoJob:
		return s.do(DeletePrepareJob, phase, "deleting the Job that did not verify the OSD")
	case s.NodeProblem != "":
		return s.block(phase, "NotVerified", found+": "+s.NodeProblem, fmt.Sprintf("bring the node back; "+
			"or, if it is permanently gone, abandon the replacement: %s=%s", names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(s.ID))).poll(PollNode)
	}
	return s.do(StartVerifyJob, phase, "verifying the discovered OSD on its node")
}

// reclaim destroys an id that was claimed but never ran. safe-to-destroy passes for a down OSD
// only when all PGs are clean. That is too strict for an OSD that was never in, because the PGs
// may be waiting for this OSD.
func (s State) reclaim(phase cephv1.OSDReplacementPhase, purpose string) Action {
	message := "reclaiming the id from the failed preparation, " + purpose
	switch {
	case s.Safety == Safe:
		return s.do(Reclaim, phase, message)
	case s.NoData:
		return s.do(Reclaim, phase, message+"; Ceph cannot confirm that it is safe ("+s.why()+"), but the OSD map shows that the OSD has never run with data, "+
			"so none can be lost")
	}
	a := s.wait(phase, "NotSafeToDestroy", fmt.Sprintf("%s; Ceph refuses to destroy it again: %s", s.leftoverText(), s.why())).poll(PollData)
	a.Hint = fmt.Sprintf("the replacement continues when osd.%d is down and out in `ceph osd dump`, "+
		"and `ceph osd safe-to-destroy %d` objects only that the OSD has not reported stats", s.ID, s.ID)
	return a
}

// absent plans for an id that is not in the OSD map.
func (s State) absent() Action {
	phase := s.sequence().vacant
	switch {
	case s.Abandon == ConfirmedAbandon:
		return s.abandon(cephv1.OSDReplacementAbandoning)
	case s.Replicas > 0:
		return s.do(StopDestroyedOSD, phase, "stopping the Deployment of an OSD that Ceph does not have")
	case len(s.Pods) > 0:
		return s.waitPods(phase)
	case s.Close == Terminating || s.Prepare == Terminating:
		return s.awaitJob(phase, "Cleaning", "an earlier Job is being deleted")
	case s.Close != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	case s.Prepare == Stale:
		return s.do(DeletePrepareJob, phase, "deleting a Job that is outdated or cannot start")
	case s.Saved.Attempt == nil && s.Prepare == NoJob:
		return s.do(DeleteDeployment, phase, "the OSD was purged externally: removing its Deployment")
	case s.Prepare == Running:
		return s.awaitDisk()
	case s.Saved.Plain() && s.Prepare != NoJob:
		return s.do(DeletePrepareJob, phase, "the OSD was purged externally: deleting the Job of an attempt")
	case s.Saved.Plain():
		// A failed attempt never removes the id of a plain OSD, so it was purged externally.
		return s.do(DeleteDeployment, phase, "the OSD was purged externally: removing its Deployment")
	case !s.Saved.SlotLost:
		return s.do(RecordIDLost, phase, s.leftoverText())
	case !s.InProgress || !s.Fenced:
		return s.do(Fence, phase, "restoring the replacement's label and annotation")
	}
	return s.sequence().disk(s)
}

// abandon purges a destroyed OSD at the user's request.
func (s State) abandon(phase cephv1.OSDReplacementPhase) Action {
	switch {
	case s.Prepare == Running || s.Prepare == Terminating || s.Close == Terminating:
		return s.awaitJob(phase, "Abandoning", "a Job on the node has not ended yet")
	case s.Prepare != NoJob:
		return s.do(DeletePrepareJob, phase, "deleting the Job of an attempt")
	case s.Close != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	case s.Replicas > 0:
		return s.do(StopDestroyedOSD, phase, "stopping the Deployment of a destroyed OSD")
	case len(s.Pods) > 0:
		return s.waitPods(phase)
	case s.Exists && s.Safety != Safe && !s.NoData:
		a := s.wait(phase, "NotSafeToDestroy", "Ceph refuses to purge the destroyed OSD: "+s.why()).poll(PollData)
		a.Hint = fmt.Sprintf("the replacement continues when osd.%d is down and out in `ceph osd dump`, "+
			"and `ceph osd safe-to-destroy %d` objects only that the OSD has not reported stats", s.ID, s.ID)
		return a
	case s.Exists && s.Safety != Safe:
		return s.do(Purge, phase, "purging the OSD; Ceph cannot confirm that it is safe ("+s.why()+"), but it is destroyed, so no data can be lost")
	case s.Exists:
		return s.do(Purge, phase, "purging the OSD")
	case !s.leavesVolumes() || s.Zap == Succeeded || s.Zap == Expired:
		return s.do(DeleteDeployment, phase, "removing the Deployment")
	case s.NodeGone && s.Zap != NoJob && s.Zap != Terminating:
		return s.do(DeleteZapJob, phase, "deleting the Job that was to wipe volumes of a node that is gone")
	case s.NodeGone:
		return s.do(DeleteDeployment, phase, fmt.Sprintf("removing the Deployment; "+
			"node %s does not exist any more, so the volumes that the OSD has left there are not wiped", s.Saved.Node))
	}
	return s.zapping(phase)
}

func (s State) zapping(phase cephv1.OSDReplacementPhase) Action {
	switch s.Zap {
	case NoJob:
		if s.NodeProblem != "" {
			return s.block(phase, "NodeUnavailable", fmt.Sprintf("osd.%d is purged, but its leftover volumes cannot be wiped: %s",
				s.ID, s.NodeProblem), "bring the node back")
		}
		return s.do(StartZapJob, phase, "wiping the volumes that the OSD had on a shared device")
	case Failed, Retry:
		failed := fmt.Sprintf("osd.%d is purged, but its leftover volumes on node %s could not be wiped: %s", s.ID, s.Saved.Node, s.ZapProblem)
		if s.Zap == Failed {
			return s.block(phase, "ZapFailed", failed,
				fmt.Sprintf("it is retried%s, or immediately when Job %s is deleted", when(s.ZapRetryAt), spec.ZapName(s.ID))).poll(PollNode)
		}
		return s.do(DeleteZapJob, phase, "deleting the Job that could not wipe the volumes")
	case Stale:
		return s.do(DeleteZapJob, phase, "deleting a Job that is outdated or cannot start")
	}
	return s.awaitJob(phase, "Abandoning", fmt.Sprintf("the volumes that the OSD had on a shared device are being wiped on node %s (Job %s)",
		s.Saved.Node, spec.ZapName(s.ID)))
}

// starting plans for an OSD whose Deployment has been handed back to the osd controller.
func (s State) starting() Action {
	phase := cephv1.OSDReplacementProvisioning
	switch {
	case s.Prepare != NoJob && s.Prepare != Running && s.Prepare != Terminating:
		return s.do(DeletePrepareJob, phase, "deleting the Job that prepared the new disk")
	case !s.Exists && s.Replicas == 0 && len(s.Pods) == 0:
		return s.do(DeleteDeployment, phase, "the new OSD was purged externally before it was started: removing its Deployment")
	case !s.Exists || s.Destroyed:
		return s.do(DropSavedState, phase, "the new OSD was removed externally: the replacement ends")
	case s.Up && s.EmptyBucket != "":
		return s.do(RemoveBucket, phase, "removing the empty CRUSH bucket "+s.EmptyBucket)
	case s.Up && s.In && s.WeightProblem != "":
		return s.wait(phase, "WeightUnknown", "the OSD is up and in; its CRUSH weight cannot be determined yet: "+s.WeightProblem)
	case s.Up && s.In && s.DesiredWeight > 0:
		return s.do(SetCrushWeight, phase, fmt.Sprintf("setting the OSD's CRUSH weight to %.5f", s.DesiredWeight))
	case s.Up && s.In && s.reweighted():
		return s.do(SetOverrideWeight, phase, fmt.Sprintf("restoring the OSD's override weight %g", s.Saved.Before.Reweight))
	case s.Up && s.In && s.Prepare == Running:
		return s.wait(phase, "Starting", "the OSD is up and in; the Job that prepared its disk has not ended yet")
	case s.Up && s.In:
		return s.do(Complete, phase, "the OSD is up and in")
	case s.Up:
		a := s.wait(phase, "NotIn", "the OSD is up on its new disk and is not in")
		a.Hint = fmt.Sprintf("the noin flag is set, or it was marked out manually: run ceph osd in %d", s.ID)
		return a
	}
	a := s.wait(phase, "Starting", "the OSD is starting on its new disk, and is not up yet")
	if s.PodProblem != "" {
		a.Message += ": " + s.PodProblem
	}
	a.Hint = fmt.Sprintf("if the new disk has failed, request its replacement again: %s", s.ask())
	return a
}

// ask returns the annotation and value that request this OSD's replacement.
func (s State) ask() string {
	if s.kind() == OnMetadata {
		return fmt.Sprintf("%s=%s, or %s=%s", names.ReplaceAnnotation, spec.Confirmation(s.ID),
			names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(s.ID))
	}
	return names.ReplaceAnnotation + "=" + spec.Confirmation(s.ID)
}

// inferredPhase derives the phase from the Deployment alone.
func (s State) inferredPhase() cephv1.OSDReplacementPhase {
	switch {
	case s.Saved != nil && s.Saved.Replaced != "":
		return cephv1.OSDReplacementProvisioning
	case s.Ready && s.Saved != nil:
		return cephv1.OSDReplacementReadyForSwap
	case s.Replicas == 0:
		return cephv1.OSDReplacementDestroying
	case s.Saved != nil && s.Saved.Drain != nil:
		return cephv1.OSDReplacementDraining
	}
	return cephv1.OSDReplacementAccepted
}

func (s State) do(k Kind, phase cephv1.OSDReplacementPhase, message string) Action {
	return Action{Kind: k, Phase: phase, Reason: string(k), Message: message}
}

func (s State) wait(phase cephv1.OSDReplacementPhase, reason, message string) Action {
	a := Action{Kind: Wait, Phase: phase, Reason: reason, Message: message}
	if s.Abandon != NoAbandon && phase == cephv1.OSDReplacementDraining {
		a.Hint = "there is nothing to abandon before the OSD is destroyed: cancel by removing the annotation " + s.annotation()
	}
	return a
}

// awaitJob waits for a Job, and reports node problems that keep it from finishing.
func (s State) awaitJob(phase cephv1.OSDReplacementPhase, reason, message string) Action {
	a := s.wait(phase, reason, message).poll(PollNode)
	if problem := cmp.Or(s.NodeProblem, s.JobObstacle); problem != "" {
		a.Message += "; " + problem
		a.Blocked = true
	}
	if s.Lingering != "" {
		a.Message = a.Message + "; " + s.Lingering
		a.Hint = spec.StalledRemedy
	}
	if s.Hung != "" {
		a.Message = a.Message + "; " + s.Hung
		a.Hint = spec.StalledRemedy
		a.Blocked = true
	}
	return a
}

func (s State) block(phase cephv1.OSDReplacementPhase, reason, message, hint string) Action {
	return Action{Kind: Wait, Phase: phase, Reason: reason, Message: message, Hint: hint, Blocked: true, Poll: PollUser}
}
