package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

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
