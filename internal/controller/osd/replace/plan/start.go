package plan

import (
	"fmt"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
)

// planStart plans for an OSD whose Deployment has been handed back to the osd controller.
func (s State) planStart() Action {
	phase := cephv1.OSDReplacementProvisioning

	switch {
	// The handover does not wait for the prepare Job to end, so the Job is deleted here.
	case s.PrepareJob.deletable() && s.PrepareJob != Running:
		return s.do(DeletePrepareJob, phase, "deleting the Job that prepared the new disk")

	// Somebody has removed the new OSD by hand. The Deployment is deleted only if nothing runs in it; otherwise it is left
	// to the osd controller.
	case !s.Exists && s.Replicas == 0 && len(s.Pods) == 0:
		return s.do(DeleteDeployment, phase, "the new OSD was purged externally before it was started: removing its Deployment")
	case !s.Exists || s.Destroyed:
		return s.do(DropSavedState, phase, "the new OSD was removed externally: the replacement ends")

	// An OSD on new PVCs can boot in another CRUSH location, and leave its old bucket empty.
	case s.Up && s.EmptyBucket != "":
		return s.do(RemoveBucket, phase, "removing the empty CRUSH bucket "+s.EmptyBucket)
	case s.Up && s.In:
		return s.planCompletion(phase)
	case s.Up:
		action := s.wait(phase, "NotIn", "the OSD is up on its new disk and is not in")
		action.Remedy = advice.Do("the noin flag is set, or it was marked out manually; mark it in").Plugin(s.Namespace, "ceph osd in %d", s.ID)
		return action
	}

	action := s.wait(phase, "Starting", "the OSD is starting on its new disk, and is not up yet")
	action.Problem = action.Because(s.PodProblem)
	action.Remedy = slices.Concat(action.Remedy, s.requestAgain())
	return action
}

// planCompletion sets the weights of a new OSD that is up and in, and then ends the replacement.
func (s State) planCompletion(phase cephv1.OSDReplacementPhase) Action {
	switch {
	// The weights come first, because Complete removes the saved state that holds the old ones.
	case s.WeightProblem != "":
		return s.wait(phase, "WeightUnknown", "the OSD is up and in; its CRUSH weight cannot be determined yet: "+s.WeightProblem)
	case s.DesiredWeight > 0:
		return s.do(SetCrushWeight, phase, fmt.Sprintf("setting the OSD's CRUSH weight to %.5f", s.DesiredWeight))
	case s.UntriedWeight > 0:
		return s.do(RecordWeight, phase, "checking that the PGs of its CRUSH weight fit on the smaller disk")
	case s.lacksOverrideWeight():
		return s.do(SetOverrideWeight, phase, fmt.Sprintf("restoring the OSD's override weight %g", s.Saved.Before.Reweight))

	// The prepare Job must end before Complete too, because nothing would delete the Job after the replacement.
	case s.PrepareJob == Running:
		return s.wait(phase, "Starting", "the OSD is up and in; the Job that prepared its disk has not ended yet")
	}

	return s.do(Complete, phase, "the OSD is up and in")
}

// lacksOverrideWeight reports whether the old OSD had an override weight that the new one lacks. If the new OSD's
// weight is not the default of 1, it has been restored already or set by the user.
func (s State) lacksOverrideWeight() bool {
	before := s.Saved.Before
	return before.In && before.Reweight > 0 && !sameWeight(before.Reweight, 1) && sameWeight(s.Weight, 1)
}

// requestAgain returns the steps for a new disk that fails before its OSD has started.
func (s State) requestAgain() advice.Remedy {
	remedy := advice.Do("if the new disk has failed, request its replacement again").Plugin(s.Namespace, "osd replace %d", s.ID)
	if s.setKind() == OnMetadata {
		return remedy.Then("or that of the metadata device").Plugin(s.Namespace, "osd replace %d --metadata", s.ID)
	}
	return remedy
}
