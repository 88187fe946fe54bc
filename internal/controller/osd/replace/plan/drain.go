package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planIntactOSD plans for an OSD that is not destroyed yet.
func (s State) planIntactOSD() Action {
	draining := cephv1.OSDReplacementDraining

	switch {
	// This case comes first, even before a cancellation: the annotation invites the user to pull a disk that Ceph may
	// still need.
	case s.ReadyForSwap && !s.mayBePulledIntact():
		return s.do(ClearReadyForSwap, draining, "the OSD is not destroyed: its disk must not be pulled")

	case !s.Requested:
		return s.planCancel()
	case s.OnlyIfDead && s.Operation == spec.Replace && s.mayWork():
		// The policy controller requested this replacement because the OSD was dead. It withdraws the request, and the case
		// above then cancels the replacement.
		return s.wait(cephv1.OSDReplacementCancelling, "OSDRecovered", "the device may work again, so the operator withdraws its request")
	case !s.ownsDeployment():
		return s.do(RestoreInProgress, draining, "restoring the replacement's label and annotation")
	}

	// These three come before any wait, so that nothing keeps a working OSD stopped, or lets a drain overfill another OSD.
	if a, ok := s.planConsent(); ok {
		return a
	}
	if a, ok := s.planRestart(); ok {
		return a
	}
	if a, ok := s.planOverfillingDrain(); ok {
		return a
	}

	if a, ok := s.sequence().prepare(s, s.inferredPhase()); ok {
		return a
	}

	// An OSD whose data has nowhere to go is not drained. The rest of this function concerns a drain.
	if s.Saved.InPlace {
		return s.planInPlace()
	}
	if why := s.whyInPlace(); why != "" {
		return s.do(RecordInPlace, s.inferredPhase(), "the OSD is replaced in place, without a drain: "+why)
	}

	if s.drainEnded() {
		// The drain was ended for lack of room. An OSD that has returned or was added since changes where the data goes, so the
		// drain is tried again. Each try needs more OSDs up than the last one had, so a drain that never fits does not loop.
		if s.In && s.OSDsUp > s.Saved.Drain.OSDsUp {
			return s.do(ForgetDrain, draining, "more OSDs are up than when the drain was ended: trying it again")
		}
		return s.awaitRoom()
	}

	// An OSD that was out at the request may be in now, because Ceph marks a failed OSD in again when it boots. The start of
	// its drain is then recorded again, so that a cancellation knows that it has to mark the OSD in.
	cameBackIn := s.In && !s.Saved.Before.In
	drainUnrecorded := s.Saved.Drain == nil || cameBackIn

	switch {
	// Room and the queue matter only while the OSD is in. Once it is out, its data is already moving.
	case s.In && s.NoRoom != "":
		return s.awaitConsent()
	case s.In && s.QueueReason != "":
		return s.wait(cephv1.OSDReplacementAccepted, "Queued", s.QueueReason).poll(PollData)

	// The usage is saved before the OSD is marked out, because Ceph reports none for an OSD that is out. The progress and
	// the capacity checks of other replacements depend on it.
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

// planOverfillingDrain takes back a drain that would fill another OSD past the nearfull ratio. That can happen although the
// capacity was checked, because the estimate is only an average, and clients keep writing. It returns false for any other
// drain, and once the drain has been taken back.
func (s State) planOverfillingDrain() (Action, bool) {
	drain := s.Saved.Drain
	if drain == nil || s.Saved.InPlace || drain.takenBack() {
		return Action{}, false
	}

	// The steps are: save the reason, mark the OSD in, restore its CRUSH weight, and save that this is done.
	phase := cephv1.OSDReplacementDraining
	switch {
	case drain.NoRoom == "" && s.NoRoom != "" && s.Up && !s.In:
		return s.do(RecordNoRoom, phase, "ending the drain: "+s.NoRoom), true
	case !s.drainEnded():
		return Action{}, false
	case !s.In:
		return s.do(In, phase, "marking the OSD in again"), true
	case s.lacksCrushWeight():
		return s.do(RestoreCrushWeight, phase, "restoring the OSD's CRUSH weight"), true
	}

	// After this step, the drain counts as taken back. If the OSD is out again later, the user has marked it out, and the
	// operator leaves it that way.
	return s.do(RecordNoRoom, phase, "recording that the OSD is in again"), true
}

// drainEnded reports whether the drain has been ended for lack of room. It is false for an OSD that is down and out: marking
// that OSD in would bring no copies back, and Ceph recovers its data in any case.
func (s State) drainEnded() bool {
	return s.Saved.Drain != nil && s.Saved.Drain.NoRoom != "" && (s.Up || s.In)
}

// awaitRoom blocks an operation whose drain has been taken back.
func (s State) awaitRoom() Action {
	message := "the OSD is in again, because " + s.Saved.Drain.NoRoom
	if !s.In {
		message = "the OSD has been marked out manually, after its drain was ended because " + s.Saved.Drain.NoRoom
	}

	remedy := advice.Do("add OSDs").Then("or delete data, cancel, and make the request again")
	return s.block(cephv1.OSDReplacementAccepted, spec.InsufficientCapacity, message, s.orSkipDrain(remedy))
}

// orSkipDrain adds the ways out of a drain that cannot finish to a remedy.
func (s State) orSkipDrain(remedy advice.Remedy) advice.Remedy {
	if s.Operation == spec.Replace {
		remedy = remedy.Otherwise(s.remedies().OneCopyFewer())
	}
	return remedy.Otherwise(s.remedies().Cancel())
}

// planDrain waits until the OSD and its siblings hold no data that Ceph needs, and then stops the OSD. The wait has no
// timeout.
func (s State) planDrain(phase cephv1.OSDReplacementPhase) Action {
	// The OSDs of a set stop only when all of them are drained, because each can be safe to destroy alone while together
	// they hold the last copies.
	if s.allDrained() && s.StopRefused != nil {
		return s.awaitBudget(phase, "the OSD runs until all data has moved and no other daemon stops")
	}
	if s.allDrained() {
		return s.do(Stop, cephv1.OSDReplacementDestroying, "the OSD is drained: stopping it")
	}

	// The OSD keeps running. The remaining cases only choose how the wait is explained.
	switch {
	case s.Safety == Safe:
		draining := s.siblingNames(Sibling.draining)
		return s.wait(phase, "SiblingsDraining", fmt.Sprintf("the OSD is drained; waiting for %s on the same device to drain", draining)).poll(PollData)
	case s.DrainStalled:
		remedy := s.orSkipDrain(advice.Do("add OSDs, delete data, or lower the size of the pools"))
		return s.block(phase, "DrainStalled", "the drain has stalled with PGs still mapped to the OSD: no other OSD can take them", remedy).poll(PollData)
	case s.Safety == Unknown:
		return s.wait(phase, "SafetyUnknown", "Ceph cannot determine yet whether the OSD is safe to destroy: "+s.safetyReason())
	}

	// Ceph's count of PGs is left out, because each change of it would cause a status write.
	return s.wait(phase, "Draining", "its data is being moved to other OSDs").poll(PollData)
}
