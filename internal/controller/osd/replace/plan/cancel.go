package plan

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planCancel undoes the completed steps in reverse order. Release comes last, because it removes the saved state from
// which the other steps learn what to restore.
func (s State) planCancel() Action {
	phase := cephv1.OSDReplacementCancelling

	switch {
	// The close Job must be gone before the OSD starts, or the Job could close the mappings that the OSD has just opened.
	case s.CloseJob == Terminating:
		return s.awaitJob(phase, "Cancelling", "the Job that closes dm-crypt mappings is being deleted")
	case s.CloseJob != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings")
	case s.Saved.InPlace && s.PVCs.Unused != "":
		return s.do(DiscardNewPVC, phase, "deleting the unused PVC "+s.PVCs.Unused)

	// Only what the operation has changed is restored, so an OSD that was out before the request is not marked in. Marking
	// an OSD in also sets its override weight, so that weight is corrected afterwards.
	case s.lacksCrushWeight():
		return s.do(RestoreCrushWeight, phase, "restoring the OSD's CRUSH weight")
	case s.Saved.Before.In && !s.In && !s.Saved.Drain.takenBack():
		return s.do(In, phase, "marking the OSD in again")
	case s.Saved.Before.In && s.In && !sameWeight(s.Weight, s.Saved.Before.Reweight):
		return s.do(Reweight, phase, "restoring the OSD's override weight")
	}

	// Release scales the Deployment up. While the old pod is still terminating, two pods would run the same OSD.
	if s.Replicas == 0 && s.Saved.Before.Replicas > 0 && len(s.Pods) > 0 {
		return s.awaitPodsGone(phase)
	}

	return s.do(Release, phase, "returning the OSD to service")
}

// lacksCrushWeight reports whether a removal has set the OSD's CRUSH weight to 0.
func (s State) lacksCrushWeight() bool {
	return s.Operation == spec.Remove && s.CrushWeight == 0 && s.Saved.Before.CrushWeight > 0
}
