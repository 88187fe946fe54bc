package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

// PVCs is the part of State that is only set for an OSD on PVCs.
type PVCs struct {
	// Old names the next PVC of the old OSD to dispose of, and New names the data PVC of the new OSD. Each is "" if there is none.
	Old, New string
	// NewUsable is true if a Job has found the new PVCs blank. Unused is the next of them to delete if the
	// replacement is cancelled. Both are only set for a replacement in place.
	NewUsable bool
	Unused    string
	// SetProblem is why the OSD's device set cannot provide new PVCs, or "".
	SetProblem string
	// Preserve is true if the user keeps the old PVCs.
	Preserve bool
}

func (s State) onPVCs() bool { return s.Saved.Record.Volumes != nil }

// awaitDeviceSet keeps an OSD from being destroyed while it could not be recreated.
func (s State) awaitDeviceSet(phase cephv1.OSDReplacementPhase) (Action, bool) {
	if s.PVCs.SetProblem != "" {
		return s.block(phase, "InvalidDeviceSet", "the OSD cannot be recreated: "+s.PVCs.SetProblem, nil), true
	}

	// If the new volume would be too small, a running OSD is neither drained nor stopped. An OSD that is down is not blocked
	// here, so that the steps that restart it stay reachable. Its new volume is checked before the destroy.
	if s.runs() && s.Replicas > 0 {
		return s.awaitSize(phase)
	}
	return Action{}, false
}

// awaitNewPVCs creates the PVCs of an OSD that is replaced in place. It returns false once a Job has found them blank.
func (s State) awaitNewPVCs(phase cephv1.OSDReplacementPhase) (Action, bool) {
	if a, ok := s.awaitSize(phase); ok {
		return a, true
	}
	if s.PVCs.New == "" {
		return s.do(CreatePVC, phase, "creating the PVC of the new OSD"), true
	}

	message := "the OSD is destroyed once PVC " + s.PVCs.New + " has a blank volume"
	if s.DiskQuestion != "" {
		return s.block(phase, "DiskCheckFailed", message+": "+s.DiskQuestion,
			advice.Do("correct that, and the check is repeated within five minutes; or cancel, change the device set's volumeClaimTemplates, and start again")), true
	}

	return s.wait(phase, "AwaitingVolume", message).poll(PollNode), !s.PVCs.NewUsable
}

// planOldPVC disposes of one old PVC. The PVC is deleted only if the OSD is known to have been drained. After a
// replacement in place or a manual destroy, its volume may hold the only copy of some data.
func (s State) planOldPVC(phase cephv1.OSDReplacementPhase) Action {
	switch {
	case s.PVCs.Preserve:
		return s.do(ReleasePVC, phase, "PVC "+s.PVCs.Old+" is kept, as "+names.PreservePVCAnnotation+" requests")
	case !s.Saved.Drained:
		return s.do(ReleasePVC, phase, "PVC "+s.PVCs.Old+" is kept because the OSD was not known to be drained; delete it once all PGs are clean")
	}
	return s.do(DeletePVC, phase, "deleting PVC "+s.PVCs.Old)
}

// planNewPVCs gives the id a new OSD on new PVCs. It creates only the data PVC; the provisioning controller does the
// rest, as for any OSD of the device set. The old PVCs are disposed of before the new OSD is awaited, because their volumes
// may be the only ones available.
func (s State) planNewPVCs() Action {
	phase := cephv1.OSDReplacementProvisioning
	abandoned := s.Abandon == ConfirmedAbandon

	switch {
	// The Deployment still refers to the old PVCs, and must not run until the handover.
	case !s.ownsDeployment():
		return s.do(RestoreInProgress, phase, "restoring the replacement's label and annotation")
	case s.mayRun():
		return s.stopOldOSD(phase, "stopping the Deployment of a destroyed OSD")

	// The user can give up a destroyed OSD instead of getting a new one.
	case s.Destroyed && abandoned:
		return s.planAbandon(cephv1.OSDReplacementAbandoning)
	case s.Destroyed && s.PVCs.New == "":
		if a, blocked := s.awaitDeviceSet(phase); blocked {
			return a
		}
		return s.do(CreatePVC, phase, "creating the PVC of the new OSD")

	// This case precedes those that delete or hand over the Deployment, whose saved state names the old PVCs.
	case s.PVCs.Old != "":
		return s.planOldPVC(phase)

	// The id has been purged, so no new OSD will take it over.
	case !s.Exists && s.EmptyBucket != "":
		return s.do(RemoveBucket, phase, "removing the empty CRUSH bucket "+s.EmptyBucket)
	case !s.Exists:
		return s.do(DeleteDeployment, phase, "the OSD was purged: removing its Deployment")

	// Ceph still has the id. If it has a new uuid, that may belong to the new PVC or to an unrelated OSD.
	case s.NewOSDFound:
		return s.do(Handover, phase, "PVC "+s.PVCs.New+" carries the OSD: rebuilding its Deployment")
	case s.FoundOnOtherNode != "":
		return s.planReusedID(phase)
	case s.PVCs.New == "":
		return s.block(phase, "OSDIDTaken", fmt.Sprintf("osd.%d has the uuid %s in Ceph's map, and no PVC carries it", s.ID, s.UUID),
			s.destroyByHand("if its PVC was deleted while it was being prepared, continue the replacement"))
	}

	return s.wait(phase, "Preparing", "waiting for the new OSD on PVC "+s.PVCs.New).poll(PollNode)
}
