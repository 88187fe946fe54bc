package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file plans the steps between the destroy and the creation of the new OSD: it tells the user to swap the disk, waits until
// the node has matched a new disk, and starts the prepare Job on that disk.

// planDestroyedOSD plans for an OSD that is marked destroyed in the OSD map. It does not look at Requested, because it
// is too late to cancel.
func (s State) planDestroyedOSD() Action {
	phase := s.sequence().phaseWithoutOSD

	switch {
	case s.Abandon == ConfirmedAbandon:
		return s.planAbandon(cephv1.OSDReplacementAbandoning)

	// Nothing may use the old disk any more when it is offered for the swap or overwritten.
	case !s.ownsDeployment():
		return s.do(RestoreInProgress, phase, "restoring the replacement's label and annotation")
	case s.mayRun():
		return s.stopOldOSD(phase, "stopping the Deployment of a destroyed OSD")
	case s.CloseJob == Terminating:
		return s.awaitJob(cephv1.OSDReplacementDestroying, "Closing", "the Job that closed dm-crypt mappings is being deleted")
	case s.CloseJob != NoJob:
		return s.do(DeleteCloseJob, cephv1.OSDReplacementDestroying, "deleting the Job that closed dm-crypt mappings")
	}

	return s.sequence().findDisk(s)
}

// planAbsentOSD plans for an id that is not in the OSD map. There are two causes. If somebody has purged the OSD, the
// replacement ends. If ceph-volume's rollback has removed the id after a failed attempt, the replacement goes on and
// creates the id again. The order of the cases matters.
func (s State) planAbsentOSD() Action {
	phase := s.sequence().phaseWithoutOSD

	switch {
	case s.Abandon == ConfirmedAbandon:
		return s.planAbandon(cephv1.OSDReplacementAbandoning)

	// Whatever the cause, the old OSD's pods and Jobs go first.
	case s.mayRun():
		return s.stopOldOSD(phase, "stopping the Deployment of an OSD that Ceph does not have")
	case s.CloseJob == Terminating || s.PrepareJob == Terminating:
		return s.awaitJob(phase, "Cleaning", "an earlier Job is being deleted")
	case s.CloseJob != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	case s.PrepareJob == Stale:
		return s.do(DeletePrepareJob, phase, "deleting a Job that is outdated or cannot start")

	// No attempt has been made, so ceph-volume cannot have removed the id.
	case s.Saved.Attempt == nil && s.PrepareJob == NoJob:
		return s.do(DeleteDeployment, phase, "the OSD was purged externally: removing its Deployment")

	// A Job that still runs may yet create the id, so the cause is not decided until it has ended.
	case s.PrepareJob == Running:
		return s.planNewDisk()

	// A raw, unencrypted OSD is created without ceph-volume, and a failed attempt never removes its id.
	case s.Saved.IsRawUnencrypted() && s.PrepareJob != NoJob:
		return s.do(DeletePrepareJob, phase, "the OSD was purged externally: deleting the Job of an attempt")
	case s.Saved.IsRawUnencrypted():
		return s.do(DeleteDeployment, phase, "the OSD was purged externally: removing its Deployment")

	// Only the rollback remains. The loss is saved, so that the new OSD gets the old CRUSH weight back.
	case !s.Saved.SlotLost:
		return s.do(RecordIDLost, phase, s.leftoverText())
	case !s.ownsDeployment():
		return s.do(RestoreInProgress, phase, "restoring the replacement's label and annotation")
	}

	return s.sequence().findDisk(s)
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

	return s.do(MarkReadyForSwap, phase, "the disk may be pulled: "+s.Saved.DescribeDisk())
}

// planNewDisk plans for a destroyed OSD that needs a new disk, whether or not Ceph still has its id.
func (s State) planNewDisk() Action {
	provisioning := cephv1.OSDReplacementProvisioning
	s = s.withAssignedDisk()

	lastAttempt := s.Saved.Attempt
	failureSaved := lastAttempt != nil && lastAttempt.Failed != ""

	// The id has no new OSD, so even a Job that succeeded is a failed attempt.
	awaitsRetry := s.PrepareJob == Failed || s.PrepareJob == Succeeded

	switch {
	// The Job of the last attempt has to be gone before the next attempt. Its failure is saved before the Job is deleted,
	// or the same attempt would look as if it had not been started.
	case s.PrepareJob == Running:
		return s.awaitJob(provisioning, "Preparing", s.preparingText())
	case s.PrepareJob == Terminating:
		return s.awaitJob(provisioning, "Preparing", "an earlier Job is being deleted")
	case s.PrepareJob == Stale:
		return s.do(DeletePrepareJob, provisioning, "deleting a Job that is outdated or cannot start")
	case s.PrepareJob != NoJob && !failureSaved:
		return s.do(RecordPrepareFailure, provisioning, s.FailureText()+"; "+s.leftoverText())
	case awaitsRetry && !s.differentDisk(lastAttempt):
		return s.awaitRetry(provisioning, lastAttempt)
	case s.PrepareJob != NoJob:
		return s.do(DeletePrepareJob, provisioning, "deleting the Job of the earlier attempt")
	}

	if a, ok := s.awaitMatch(); ok {
		return a
	}

	switch {
	// The next attempt uses s.Match. The disk is saved before the Job starts, so that the Job and its report can be tied
	// to the attempt after a restart of the operator.
	case lastAttempt == nil || s.differentDisk(lastAttempt) || failureSaved:
		return s.claimMatchedDisk(provisioning)
	case s.siblingToAwait() != "":
		return s.wait(provisioning, "SiblingsPreparing", "the new disk "+attemptedDisk(lastAttempt)+" is prepared for one OSD at a time: "+s.siblingToAwait())
	}

	return s.do(StartPrepareJob, provisioning, "preparing "+s.Match.Device)
}

// claimMatchedDisk begins an attempt on the matched disk.
func (s State) claimMatchedDisk(phase cephv1.OSDReplacementPhase) Action {
	return s.do(ClaimDisk, phase, "the disk "+s.Match.Device+" is the replacement: "+s.Match.Proof)
}

// awaitMatch waits until a new disk is identified that is large enough.
func (s State) awaitMatch() (Action, bool) {
	phase := cephv1.OSDReplacementReadyForSwap

	switch {
	// Another OSD of the cluster is in the old disk's slot. The node raises a DiskQuestion about that disk too, but cannot name
	// the remedy, so this case precedes the next.
	case s.Match == nil && s.SlotTakenBy != "":
		return s.block(phase, "SlotInUse", fmt.Sprintf("the disk in the slot of osd.%d already serves this cluster as %s", s.ID, s.SlotTakenBy),
			s.removeInstead().Then("or put a blank disk into another slot").And(nameNewDisk)), true
	case s.DiskQuestion != "":
		remedy := s.wipeOr(advice.Do("correct that, or insert another blank disk"))
		return s.block(phase, "NewDiskAmbiguous", s.DiskQuestion, remedy.And(nameNewDisk)), true

	// The disks that the node has now are saved, so that a spare which was there all along is not taken for the new disk.
	case s.Match == nil && len(s.Saved.Disks) == 0 && len(s.Disks) > 0:
		return s.do(RecordNodeDisks, phase, "recording the node's current disks"), true
	case s.Match == nil && s.NodeProblem != "":
		return s.block(phase, "NodeUnavailable", "a new disk for "+s.Saved.DescribeDisk()+" is needed, but "+s.NodeProblem, s.awaitOrAbandonNode()), true
	case s.Match == nil:
		return s.awaitSwap(), true
	}

	return s.awaitSize(phase)
}

// awaitSize waits while the matched disk is too small for its share of the data.
func (s State) awaitSize(phase cephv1.OSDReplacementPhase) (Action, bool) {
	if s.Match == nil || s.Match.Size == 0 || s.Match.Size >= s.MinSize {
		return Action{}, false
	}
	if s.Unchecked != "" {
		return s.wait(phase, "NotChecked", s.matchedDisk()+" is smaller than the old one, and it is not known yet whether the data fits: "+s.Unchecked), true
	}

	purpose := "for its share of the data to fit below the nearfull ratio"
	var step advice.Text = "insert a larger disk in its place, or delete data"
	switch {
	case s.setKind() == OnMetadata:
		purpose = "for the content of the old metadata device"
		step = "insert a larger disk in its place"
	case s.onPVCs() && s.PVCs.New != "":
		step = "delete data; or cancel, raise the request of the data PVC in the device set's volumeClaimTemplates, and start again"
	case s.onPVCs():
		step = "raise the request of the data PVC in the device set's volumeClaimTemplates, or delete data"
	}
	return s.block(phase, "DiskTooSmall", fmt.Sprintf("%s has %d bytes, and needs %d %s", s.matchedDisk(), s.Match.Size, s.MinSize, purpose),
		advice.Do(step)), true
}

// cancelOrAbandon returns the step that stops a replacement: cancel while the id has the old uuid, and abandon after that.
func (s State) cancelOrAbandon() advice.Remedy {
	if s.UUID == s.Saved.UUID {
		return s.remedies().Cancel()
	}
	return s.abandon("abandon the replacement")
}

// removeInstead returns the steps that end a replacement and remove the OSD from the cluster.
func (s State) removeInstead() advice.Remedy {
	if s.Saved.InPlace {
		return advice.Do("to keep it that way, cancel the replacement").Plugin(s.Namespace, "osd replace cancel %d", s.ID).
			Then("then remove the OSD").Plugin(s.Namespace, "osd remove %d", s.ID)
	}
	return s.abandon("to keep it that way, abandon the replacement")
}

// awaitSwap returns the wait for a new disk, and chooses its wording. It asks for the old disk to be pulled only if it is certain
// that no new disk has taken its place.
func (s State) awaitSwap() Action {
	phase := cephv1.OSDReplacementReadyForSwap
	lastAttempt := s.Saved.Attempt
	if lastAttempt != nil && lastAttempt.Serial != "" && lastAttempt.Device == s.Saved.OwnDisk() {
		lastAttempt = nil // The OSD was to be rebuilt on its own disk, which is now the one to pull.
	}

	// This is the usual wait. The cases below adapt it while a scan is pending, after the disk of an attempt has disappeared,
	// and while the old OSD is not destroyed yet.
	wait := s.wait(phase, spec.AwaitingSwap, "pull the disk "+s.Saved.DescribeDisk()+" and insert a new one").poll(PollUser)
	wait.Remedy = advice.Do("put a blank disk into node %s, in place of that one", s.Saved.Node)
	switch {
	case s.ScanPending && lastAttempt != nil:
		wait = s.awaitJob(cephv1.OSDReplacementProvisioning, "Scanning",
			"node "+s.Saved.Node+" is being scanned before the new disk "+attemptedDisk(lastAttempt)+" is prepared")
	case s.ScanPending:
		wait = s.awaitJob(phase, "Scanning", "the old disk "+s.Saved.DescribeDisk()+" is no longer needed; the node is being scanned for a new one")
	case lastAttempt != nil:
		wait.Message = "node " + s.Saved.Node + " no longer has the new disk " + attemptedDisk(lastAttempt) + ": insert a blank one"
	case s.Saved.InPlace:
		wait.Remedy = advice.Remedy(wait.Remedy).
			Then("keep the old disk until all PGs are clean; the OSD is destroyed only once the new disk is there, so you can cancel until then")
		if s.Saved.Consented != nil && s.Liveness != Dead {
			wait.Message += "; the OSD was stopped at " + timeOfDay(*s.Saved.Consented) + ", and starts again after spec.disruptionManagement.osdMaintenanceTimeout"
		}
	}

	// An annotation that has no effect matters more to the user than the steps above, so its remedy replaces them.
	if !s.Requested {
		wait.Message += "; the OSD is destroyed, so it is too late to cancel"
		wait.Remedy = s.abandon("to give it up, abandon the replacement")
	}
	if s.Abandon == WrongAbandon {
		wait.Message += fmt.Sprintf("; %s only accepts the value %s", names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(s.ID))
		wait.Remedy = s.abandon("to give it up, abandon the replacement")
	}

	return wait
}

// wipeOr returns the remedy for a new disk that holds old data, or else the given one.
func (s State) wipeOr(other advice.Remedy) advice.Remedy {
	if s.Wipe == nil {
		return other
	}
	return s.Wipe.Advice(s.Saved.Node, "use another one")
}

// nameNewDisk has no command, because only the user knows the disk.
var nameNewDisk = advice.Do("to name a disk, repeat the request with the option --with and the disk's link in /dev/disk/by-id")
