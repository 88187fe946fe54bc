package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planIntactOSD plans for an OSD that is not destroyed yet.
func (s State) planIntactOSD() Action {
	draining := cephv1.OSDReplacementDraining
	switch {
	case s.ReadyForSwap:
		return s.do(ClearReadyForSwap, draining, "the OSD is not destroyed: its disk must not be pulled")
	case !s.Requested:
		return s.planCancel()
	case !s.InProgress || !s.Fenced:
		return s.do(Fence, draining, "restoring the replacement's label and annotation")
	case s.Saved.Dead != nil && !s.lossAllowed():
		return s.do(ClearMetadataDeviceFailure, draining, "clearing the recorded metadata device failure: "+s.whyLossNotAllowed())
	}
	if a, ok := s.sequence().prepare(s, s.inferredPhase()); ok {
		return a
	}
	// Ceph marks a failed OSD in again when it boots. Its drain then starts over, so that a cancel marks it in.
	cameBackIn := s.In && !s.Saved.Before.In
	drainUnrecorded := s.Saved.Drain == nil || cameBackIn
	switch {
	case s.In && s.QueueReason != "" && !s.lossAllowed():
		return s.wait(cephv1.OSDReplacementAccepted, "Queued", s.QueueReason).poll(PollData)
	case drainUnrecorded && !s.UsageKnown:
		return s.wait(draining, "CephUnreachable", "waiting for Ceph to report the OSD's usage (ceph osd df), which is recorded before it is marked out")
	case drainUnrecorded:
		return s.do(RecordDrainStart, draining, "recording the amount of data to drain")
	case s.In:
		return s.do(Out, draining, "marking the OSD out")
	case s.Replicas > 0:
		return s.planDrain(draining)
	}
	return s.planStoppedOSD(cephv1.OSDReplacementDestroying)
}

// whyLossNotAllowed explains why data loss is no longer allowed.
func (s State) whyLossNotAllowed() string {
	if !s.DataLossAccepted {
		return "the data loss confirmation was withdrawn"
	}
	return s.whyDeviceNotDead()
}

// planDrain waits until no data is on the OSD any more.
func (s State) planDrain(phase cephv1.OSDReplacementPhase) Action {
	if s.allDrained() && s.StopRefused != nil {
		return s.wait(phase, s.StopRefused.Reason, "the OSD runs until all data has moved and no other daemon stops; "+s.StopRefused.Message).poll(PollData)
	}
	if s.allDrained() {
		return s.do(Stop, cephv1.OSDReplacementDestroying, "the OSD is drained: stopping it")
	}
	if a, ok := s.planMetadataDeviceFailure(phase); ok {
		return a
	}
	switch {
	case s.Safety == Safe:
		draining := s.siblingNames(Sibling.draining)
		return s.wait(phase, "SiblingsDraining", fmt.Sprintf("the OSD is drained; waiting for %s on the same device to drain", draining)).poll(PollData)
	case s.DrainStalled && s.setKind() == OnMetadata:
		return s.block(phase, "DrainStalled", "the drain has stalled with PGs still mapped to the OSD: no other failure domain can take them",
			fmt.Sprintf("add OSDs in another failure domain, or lower the size of the pools; or cancel by removing the annotation %s; "+
				"data loss can be accepted only for a dead device, but %s", s.annotation(), s.whyDeviceNotDead())).poll(PollData)
	case s.DrainStalled:
		return s.block(phase, "DrainStalled", "the drain has stalled with PGs still mapped to the OSD: no other failure domain can take them",
			"add OSDs in another failure domain, or lower the size of the pools; or cancel by removing the annotation "+s.annotation()).poll(PollData)
	case s.Safety == Unknown:
		return s.wait(phase, "SafetyUnknown", "Ceph cannot determine yet whether the OSD is safe to destroy: "+s.safetyReason())
	case s.metadataDeviceDead():
		a := s.wait(phase, "MetadataDeviceSuspect",
			"its metadata device seems dead: no OSD on it runs, though node "+s.Saved.Node+" is ready; "+
				"and Ceph does not report the OSD safe to destroy: "+s.safetyReason())
		a.Blocked = s.PGsSettled
		a.Hint = fmt.Sprintf("Ceph recovers from other copies where they exist; to accept losing data stored only on this device, "+
			"run kubectl castellan osd replace %d --metadata --accept-loss, or annotate each OSD on it like this one: %s=%s",
			s.ID, names.ReplaceMetadataDeviceAnnotation, spec.LossConfirmation(s.ID))
		return a
	}
	return s.wait(phase, "Draining", "data is being moved to other OSDs: "+s.safetyReason()).poll(PollData)
}
