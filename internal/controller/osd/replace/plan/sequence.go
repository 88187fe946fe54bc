package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// sequence holds the stages in which the operations differ. All of them accept, drain, stop and
// cancel in the same way.
type sequence struct {
	// prepare precedes every step on the intact OSD. It returns false if it has nothing to do.
	prepare func(State, cephv1.OSDReplacementPhase) (Action, bool)
	// retire takes the irreversible step on an OSD that is drained and stopped.
	retire func(State, cephv1.OSDReplacementPhase) Action
	// retired continues from there.
	retired func(State) Action
	// disk provides the disk to recreate the OSD on, and vacant is the phase until then.
	disk   func(State) Action
	vacant cephv1.OSDReplacementPhase
}

func (s State) sequence() sequence {
	if s.onPVCs() && s.Operation != spec.Remove {
		return sequence{prepare: State.awaitSet, retire: State.destroy, retired: State.newPVCs}
	}
	switch s.Operation {
	case spec.Remove:
		return sequence{prepare: State.shrink, retire: State.purge, retired: State.cleanUp}
	case spec.Migrate:
		return sequence{State.awaitNode, State.destroy, State.recreate, State.ownDisk, cephv1.OSDReplacementProvisioning}
	}
	return sequence{State.gather, State.destroy, State.recreate, State.swappedDisk, cephv1.OSDReplacementReadyForSwap}
}

// recreate gives the id a new OSD.
func (s State) recreate() Action {
	switch {
	case !s.Exists:
		return s.absent()
	case s.Destroyed:
		return s.destroyed()
	}
	return s.recreated()
}

func (s State) swappedDisk() Action {
	if !s.Ready {
		return s.markReady(cephv1.OSDReplacementReadyForSwap)
	}
	return s.awaitDisk()
}

// awaitNode keeps an OSD from being destroyed while it could not be recreated.
func (s State) awaitNode(phase cephv1.OSDReplacementPhase) (Action, bool) {
	return s.block(phase, "NodeUnavailable", "the OSD cannot be recreated: "+s.NodeProblem, "bring the node back"), s.NodeProblem != ""
}

// ownDisk reuses the OSD's disk, which is s.Match. The provisioning controller starts no device
// scan meanwhile, because the OSD is destroyed and not ready for a swap.
func (s State) ownDisk() Action {
	phase := cephv1.OSDReplacementProvisioning
	switch a := s.awaitDisk(); {
	case s.Ready:
		return s.do(ClearReadyForSwap, phase, "the OSD is being recreated on its disk, which must not be pulled")
	case a.Kind != StartPrepareJob:
		return a
	case s.NodeBusy:
		return s.awaitJob(phase, "NodeBusy", fmt.Sprintf("Job %s is scanning the node's disks, and would provision the erased disk as a new OSD",
			spec.JobName(s.Saved.Node)))
	}
	return s.do(StartRebuildJob, phase, "recreating the OSD on "+s.Match.Device)
}

// shrink prepares the drain of an OSD that will not return. Marking it out leaves its host's weight
// unchanged, so the purge would move data a second time unless its CRUSH weight is 0.
func (s State) shrink(phase cephv1.OSDReplacementPhase) (Action, bool) {
	switch {
	case s.OnlyIfOut && (s.Up || s.In || s.NodeProblem != ""):
		return s.wait(cephv1.OSDReplacementCancelling, "OSDRecovered",
			"the OSD is no longer down and out on a ready node, so the operator withdraws its request"), true
	case s.Saved.Drain == nil && !s.Announced:
		return s.wait(phase, "PublishingForecast", "publishing the forecast before any data moves"), true
	case s.Saved.Drain != nil && !s.In && s.CrushWeight > 0 && (s.Up || s.Safety == Unsafe):
		return s.do(ZeroCrushWeight, phase, "setting the OSD's CRUSH weight to 0"), true
	}
	return Action{}, false
}

// purge purges without destroying first, so that a removal can be cancelled until the end. Closing
// dm-crypt mappings only frees the disk, so a lost node does not prevent it.
func (s State) purge(phase cephv1.OSDReplacementPhase) Action {
	if s.encrypted() && s.NodeProblem == "" && s.Close != Succeeded {
		return s.closing(phase)
	}
	return s.do(PurgeDrained, cephv1.OSDReplacementPurging, "purging the OSD from Ceph")
}

// cleanUp deletes what a purged OSD has left. Its id may belong to a new OSD already. The data disk
// keeps its BlueStore label, which prevents it from being provisioned again.
func (s State) cleanUp() Action {
	phase := cephv1.OSDReplacementPurging
	wiped := !s.leavesVolumes() || s.Saved.Zapped || s.NodeGone
	switch {
	case s.Destroyed && !s.Requested:
		return s.block(phase, "AlreadyDestroyed", "the OSD was destroyed manually, so its removal cannot be cancelled",
			"set "+names.RemoveAnnotation+"="+spec.Remove.Confirmation(s.ID))
	case s.Destroyed:
		return s.abandon(phase)
	case s.StaleOption != "":
		return s.do(RemoveOption, phase, "removing the option "+s.StaleOption+", which the next OSD with this id would inherit")
	case s.Replicas > 0:
		return s.do(StopDestroyedOSD, phase, "stopping the Deployment of an OSD that Ceph does not have")
	case len(s.Pods) > 0:
		return s.waitPods(phase)
	case s.Close != NoJob && s.Close != Terminating:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	case s.EmptyBucket != "":
		return s.do(RemoveBucket, phase, "removing the empty CRUSH bucket "+s.EmptyBucket)
	case s.PVCs.Old != "":
		return s.dispose(phase)
	case s.onPVCs():
		return s.do(CompleteRemoval, phase, "removed")
	case !wiped && s.Zap == Succeeded:
		return s.do(RecordZapped, phase, "recording that the OSD's database and WAL volumes are wiped")
	case !wiped:
		return s.zapping(phase)
	case s.Zap != NoJob && s.Zap != Terminating:
		return s.do(DeleteZapJob, phase, "deleting the Job that wiped the volumes")
	}
	return s.do(CompleteRemoval, phase, "removed; its data stays on the disk "+s.Saved.Disk()+", and that space is not used again until you wipe it")
}
