package plan

import (
	"math"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planCancel undoes the completed steps in reverse order.
func (s State) planCancel() Action {
	phase := cephv1.OSDReplacementCancelling
	switch {
	case s.Close == Terminating:
		return s.awaitJob(phase, "Cancelling", "the Job that closes dm-crypt mappings is being deleted")
	case s.Close != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings")
	case s.Saved.InPlace && s.PVCs.Unused != "":
		return s.do(DiscardNewPVC, phase, "deleting the unused PVC "+s.PVCs.Unused)
	case s.Operation == spec.Remove && s.CrushWeight == 0 && s.Saved.Before.CrushWeight > 0:
		return s.do(RestoreCrushWeight, phase, "restoring the OSD's CRUSH weight")
	case s.Saved.Before.In && !s.In:
		return s.do(In, phase, "marking the OSD in again")
	case s.Saved.Before.In && s.In && !sameWeight(s.Weight, s.Saved.Before.Reweight):
		return s.do(Reweight, phase, "restoring the OSD's override weight")
	}
	if s.Replicas == 0 && s.Saved.Before.Replicas > 0 && len(s.Pods) > 0 {
		return s.awaitPodsGone(phase) // another pod would run the same OSD beside it
	}
	return s.do(Release, phase, "returning the OSD to service")
}

// sameWeight compares override weights, which Ceph keeps in 1/65536.
func sameWeight(a, b float64) bool { return math.Abs(a-b) < 1.0/32768 }
