package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// sequence holds the stages in which the operations differ. All of them accept, drain, stop and
// cancel in the same way.
type sequence struct {
	// prepare holds what the operation requires before the intact OSD is drained, stopped or destroyed. It is called for each
	// of those steps, and returns false if it has nothing to do.
	prepare func(State, cephv1.OSDReplacementPhase) (Action, bool)
	// retire destroys or purges an OSD that is drained and stopped. That step is irreversible.
	retire func(State, cephv1.OSDReplacementPhase) Action
	// afterRetire plans the steps after the old OSD is destroyed or purged.
	afterRetire func(State) Action

	// The last two fields are set only if afterRetire is planRecreation.
	//
	// findDisk plans the steps that choose and prepare the disk for the new OSD.
	findDisk func(State) Action
	// phaseWithoutOSD is the phase to report while the id is destroyed or missing from the OSD map.
	phaseWithoutOSD cephv1.OSDReplacementPhase
}

// sequence returns the stages of the OSD's operation.
func (s State) sequence() sequence {
	// On PVCs, a migration is the same as a replacement: the new OSD gets new volumes either way.
	if s.onPVCs() && s.Operation != spec.Remove {
		return sequence{prepare: State.awaitDeviceSet, retire: State.planDestroy, afterRetire: State.planNewPVCs}
	}

	switch s.Operation {
	case spec.Remove:
		return sequence{prepare: State.prepareRemoval, retire: State.planPurge, afterRetire: State.planCleanup}
	case spec.Migrate:
		return sequence{
			prepare:         State.awaitNode,
			retire:          State.planDestroy,
			afterRetire:     State.planRecreation,
			findDisk:        State.planOwnDisk,
			phaseWithoutOSD: cephv1.OSDReplacementProvisioning,
		}
	}

	// What remains is a replacement, either on the OSD's own disk or on a swapped one.
	if s.SameDisk {
		return sequence{
			prepare:         State.awaitMembers,
			retire:          State.planDestroy,
			afterRetire:     State.planRecreation,
			findDisk:        State.planOwnDisk,
			phaseWithoutOSD: cephv1.OSDReplacementProvisioning,
		}
	}

	return sequence{
		prepare:         State.awaitMembers,
		retire:          State.planDestroy,
		afterRetire:     State.planRecreation,
		findDisk:        State.planSwappedDisk,
		phaseWithoutOSD: cephv1.OSDReplacementReadyForSwap,
	}
}

// planRecreation gives the id a new OSD, once the old OSD is gone.
func (s State) planRecreation() Action {
	switch {
	case !s.Exists:
		return s.planAbsentOSD()
	case s.Destroyed:
		return s.planDestroyedOSD()
	}
	return s.planRecreatedOSD()
}

// planSwappedDisk asks for the old disk to be swapped, and then prepares the new one.
func (s State) planSwappedDisk() Action {
	if !s.ReadyForSwap {
		return s.markReady(cephv1.OSDReplacementReadyForSwap)
	}

	// In a replacement in place, the device is swapped before its OSDs are destroyed. The destroy of each OSD requires that
	// the node matches the new device, and the node stops doing so once the first OSD is prepared on it. So all OSDs must be
	// destroyed first.
	intactSiblings := s.siblingNames(func(sibling Sibling) bool { return !sibling.OldOSDGone && sibling.InPlace })
	if intactSiblings != "" {
		return s.wait(cephv1.OSDReplacementDestroying, "SiblingsNotDestroyed", "the new disk is prepared once "+intactSiblings+" is destroyed too")
	}

	return s.planNewDisk()
}

// awaitNode keeps an OSD from being destroyed while it could not be recreated.
func (s State) awaitNode(phase cephv1.OSDReplacementPhase) (Action, bool) {
	if s.NodeProblem == "" {
		return Action{}, false
	}
	return s.block(phase, "NodeUnavailable", "the OSD cannot be recreated: "+s.NodeProblem, bringNodeBack), true
}

// planOwnDisk reuses the OSD's disk, which is s.Match. The provisioning controller starts no device
// scan meanwhile, because the OSD is destroyed and not ready for a swap.
func (s State) planOwnDisk() Action {
	phase := cephv1.OSDReplacementProvisioning
	if s.ReadyForSwap {
		return s.do(ClearReadyForSwap, phase, "the OSD is being recreated on its disk, which must not be pulled")
	}

	// Attempts are made and retried as on a new disk. Only the start of the Job differs: StartRebuildJob
	// overwrites the old disk, and so has a stricter guard.
	action := s.planNewDisk()
	if action.Kind != StartPrepareJob {
		return action
	}

	if s.NodeBusy {
		return s.awaitJob(phase, "NodeBusy", fmt.Sprintf("Job %s is scanning the node's disks, and would provision the erased disk as a new OSD",
			spec.JobName(s.Saved.Node)))
	}
	return s.do(StartRebuildJob, phase, "recreating the OSD on "+s.Match.Device)
}

// prepareRemoval holds the steps that only a removal takes before the purge. The main one sets the CRUSH weight to 0: marking
// the OSD out leaves its host's weight unchanged, so the purge would otherwise move data a second time.
func (s State) prepareRemoval(phase cephv1.OSDReplacementPhase) (Action, bool) {
	deadAndOut := s.Liveness == Dead && !s.Up && !s.In && s.NodeProblem == ""
	markedOut := s.Saved.Drain != nil && !s.In && !s.drainEnded()
	mayHoldData := s.Up || s.Safety == Unsafe

	switch {
	case s.OnlyIfDead && !deadAndOut:
		// The policy controller requested this removal because the OSD was dead. It withdraws the request, which cancels the removal.
		return s.wait(cephv1.OSDReplacementCancelling, "OSDRecovered",
			"the OSD is no longer dead and out on a ready node, so the operator withdraws its request"), true
	case s.Saved.Drain == nil && !s.ForecastPublished:
		return s.wait(phase, "PublishingForecast", "publishing the forecast before any data moves"), true
	case markedOut && s.CrushWeight > 0 && mayHoldData:
		// The weight is changed only after the OSD is marked out, which is the step that waits for room and for its turn. An
		// OSD that is down and safe to destroy is about to be purged anyway.
		return s.do(ZeroCrushWeight, phase, "setting the OSD's CRUSH weight to 0"), true
	}

	return Action{}, false
}

// planPurge purges without destroying first, so that a removal can be cancelled until the end. Closing
// dm-crypt mappings only frees the disk, so a lost node does not prevent it.
func (s State) planPurge(phase cephv1.OSDReplacementPhase) Action {
	if s.Saved.NeedsCloseJob() && s.NodeProblem == "" && s.CloseJob != Succeeded {
		return s.planCloseJob(phase)
	}
	return s.do(PurgeDrained, cephv1.OSDReplacementPurging, "purging the OSD from Ceph")
}

// planCleanup deletes what a purged OSD has left. Its id may belong to a new OSD already. The data disk
// keeps its BlueStore label, which prevents it from being provisioned again.
func (s State) planCleanup() Action {
	phase := cephv1.OSDReplacementPurging
	nothingToWipe := !s.leavesVolumes() || s.Saved.Zapped || s.NodeGone

	switch {
	// A removal never destroys its OSD, so somebody did that by hand. The id still has to be purged.
	case s.Destroyed && !s.Requested:
		return s.block(phase, "AlreadyDestroyed", "the OSD was destroyed manually, so its removal cannot be cancelled",
			advice.Do("finish the removal").
				Kubectl(s.Namespace, "annotate --overwrite deployment %s %s=%s", spec.Name(s.ID), names.RemoveAnnotation, spec.Remove.Confirmation(s.ID)))
	case s.Destroyed:
		return s.planAbandon(phase)

	// The old OSD has left the OSD map. Its options go first, because Ceph can give the id to a new OSD at any time.
	case s.StaleOption != "":
		return s.do(RemoveOption, phase, "removing the option "+s.StaleOption+", which the next OSD with this id would inherit")
	case s.mayRun():
		return s.stopOldOSD(phase, "stopping the Deployment of an OSD that Ceph does not have")
	case s.CloseJob.deletable():
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	case s.EmptyBucket != "":
		return s.do(RemoveBucket, phase, "removing the empty CRUSH bucket "+s.EmptyBucket)

	// The volumes are dealt with before CompleteRemoval deletes the Deployment, whose saved state names them.
	case s.PVCs.Old != "":
		return s.planOldPVC(phase)
	case s.onPVCs():
		return s.do(CompleteRemoval, phase, "removed")

	// The success of the zap Job is saved before the Job is deleted. Otherwise the Job would be started again.
	case !nothingToWipe && s.ZapJob == Succeeded:
		return s.do(RecordZapped, phase, "recording that the OSD's database and WAL volumes are wiped")
	case !nothingToWipe:
		return s.planZapJob(phase)
	case s.ZapJob.deletable():
		return s.do(DeleteZapJob, phase, "deleting the Job that wiped the volumes")
	}

	return s.do(CompleteRemoval, phase, "removed; its data stays on the disk "+s.Saved.DescribeDisk()+", and that space is not used again until you wipe it")
}
