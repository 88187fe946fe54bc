package plan

import (
	"fmt"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// This file decides when an OSD whose metadata device has failed is destroyed although Ceph does not
// report it safe. Each predicate adds to the one before:
//
//	metadataDeviceDead   no OSD of the set runs, although the node is ready
//	lossAllowed          and the user has accepted data loss
//	recoveryExhausted    and the grace period is over, and no PG is recovering: the OSD may be stopped
//	mayForceDestroy      and all OSDs of the set are stopped and recorded as failed
//	NeedsForcedDestroy   and safe-to-destroy has not passed

// runs reports whether the sibling's old OSD is running.
func (m Sibling) runs() bool { return !m.OldOSDGone && m.Running }

// blocksForcedDestroy reports whether the sibling is yet to be recorded as failed, or to be stopped.
func (m Sibling) blocksForcedDestroy() bool {
	if m.OldOSDGone {
		return false
	}
	return !m.FailureRecorded || !m.Stopped
}

// metadataDeviceDead reports whether no OSD of the set is running although the node is ready, which points to a
// failed metadata device.
func (s State) metadataDeviceDead() bool {
	anyRuns := s.Up || s.PodReady || slices.ContainsFunc(s.Siblings, Sibling.runs)
	return s.setKind() == OnMetadata && s.NodeProblem == "" && !anyRuns
}

// lossAllowed reports whether the user has accepted data loss and the device is dead. Acceptance
// alone has no effect.
func (s State) lossAllowed() bool { return s.DataLossAccepted && s.metadataDeviceDead() }

// recoveryExhausted reports whether loss is allowed, the set has been down long enough, and no PG
// is still recovering.
func (s State) recoveryExhausted() bool {
	return s.lossAllowed() && s.Saved.Dead != nil && s.GraceElapsed && s.PGsSettled
}

// mayForceDestroy reports whether the state permits destroying the OSD without safe-to-destroy.
func (s State) mayForceDestroy() bool {
	stopped := s.Replicas == 0 && len(s.Pods) == 0
	return s.recoveryExhausted() && stopped && !slices.ContainsFunc(s.Siblings, Sibling.blocksForcedDestroy)
}

// NeedsForcedDestroy reports whether the OSD is about to be destroyed although it is not safe to destroy. The
// node must first confirm that the metadata device is lost, because OSDs can be down for other
// reasons.
func (s State) NeedsForcedDestroy() bool { return s.Safety != Safe && s.mayForceDestroy() }

// planMetadataDeviceFailure plans for an OSD that is still scaled up and whose metadata device is dead.
func (s State) planMetadataDeviceFailure(phase cephv1.OSDReplacementPhase) (Action, bool) {
	switch {
	case !s.lossAllowed():
		return Action{}, false
	case s.Saved.Dead == nil:
		return s.do(RecordMetadataDeviceFailure, phase, "recording that the OSD is down together with all others on its metadata device"), true
	case !s.GraceElapsed:
		return s.wait(phase, "MetadataDeviceFailed", "all OSDs on the metadata device are down; waiting until "+timeOfDay(s.GraceEnds)+" in case one recovers, "+
			"which would show that the device works"), true
	case !s.PGsSettled:
		return s.wait(phase, "MetadataDeviceFailed", "the metadata device is dead; waiting for Ceph to recover what it can from other copies"), true
	}
	return s.do(StopFailedOSD, cephv1.OSDReplacementDestroying,
		"the metadata device is dead, and no more of its data can be recovered: stopping the OSD permanently"), true
}

func timeOfDay(t time.Time) string { return t.UTC().Format("15:04:05") + " UTC" }

// whyDeviceNotDead explains why the device does not count as dead.
func (s State) whyDeviceNotDead() string {
	switch {
	case s.NodeProblem != "":
		return s.NodeProblem
	case s.Up || s.PodReady:
		return fmt.Sprintf("osd.%d runs", s.ID)
	}
	return s.siblingNames(Sibling.runs) + " runs"
}
