package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planStart plans for an OSD whose Deployment has been handed back to the osd controller.
func (s State) planStart() Action {
	phase := cephv1.OSDReplacementProvisioning
	switch {
	case s.Prepare.deletable() && s.Prepare != Running:
		return s.do(DeletePrepareJob, phase, "deleting the Job that prepared the new disk")
	case !s.Exists && s.Replicas == 0 && len(s.Pods) == 0:
		return s.do(DeleteDeployment, phase, "the new OSD was purged externally before it was started: removing its Deployment")
	case !s.Exists || s.Destroyed:
		return s.do(DropSavedState, phase, "the new OSD was removed externally: the replacement ends")
	case s.Up && s.EmptyBucket != "":
		return s.do(RemoveBucket, phase, "removing the empty CRUSH bucket "+s.EmptyBucket)
	case s.Up && s.In:
		return s.planCompletion(phase)
	case s.Up:
		a := s.wait(phase, "NotIn", "the OSD is up on its new disk and is not in")
		a.Hint = fmt.Sprintf("the noin flag is set, or it was marked out manually: run ceph osd in %d", s.ID)
		return a
	}
	a := s.wait(phase, "Starting", "the OSD is starting on its new disk, and is not up yet")
	if s.PodProblem != "" {
		a.Message += ": " + s.PodProblem
	}
	a.Hint = fmt.Sprintf("if the new disk has failed, request its replacement again: %s", s.requestAnnotations())
	return a
}

// planCompletion sets the weights of a new OSD that is up and in, and then ends the replacement.
func (s State) planCompletion(phase cephv1.OSDReplacementPhase) Action {
	switch {
	case s.WeightProblem != "":
		return s.wait(phase, "WeightUnknown", "the OSD is up and in; its CRUSH weight cannot be determined yet: "+s.WeightProblem)
	case s.DesiredWeight > 0:
		return s.do(SetCrushWeight, phase, fmt.Sprintf("setting the OSD's CRUSH weight to %.5f", s.DesiredWeight))
	case s.lacksOverrideWeight():
		return s.do(SetOverrideWeight, phase, fmt.Sprintf("restoring the OSD's override weight %g", s.Saved.Before.Reweight))
	case s.Prepare == Running:
		return s.wait(phase, "Starting", "the OSD is up and in; the Job that prepared its disk has not ended yet")
	}
	return s.do(Complete, phase, "the OSD is up and in")
}

// lacksOverrideWeight reports whether the old OSD had an override weight that the new one lacks.
func (s State) lacksOverrideWeight() bool {
	b := s.Saved.Before
	return b.In && b.Reweight > 0 && !sameWeight(b.Reweight, 1) && sameWeight(s.Weight, 1)
}

// requestAnnotations returns the annotation and value that request this OSD's replacement.
func (s State) requestAnnotations() string {
	if s.setKind() == OnMetadata {
		return fmt.Sprintf("%s=%s, or %s=%s", names.ReplaceAnnotation, spec.Confirmation(s.ID),
			names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(s.ID))
	}
	return names.ReplaceAnnotation + "=" + spec.Confirmation(s.ID)
}
