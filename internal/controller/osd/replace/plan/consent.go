package plan

import (
	"cmp"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file limits the consent to run with one copy fewer. The consent is for one device at a time, and for the time
// that a person needs to swap it. A consent that cannot be used is removed from the request, so that it never stops an
// OSD later, when nobody is there. The user has to give it again.

// PartialConsent is the State.Consent of an OSD that has the consent to one copy fewer, while another OSD on its device
// lacks it. It allows nothing yet, but it expires like a complete consent.
const PartialConsent spec.Consent = "partial"

// HasOwnConsent reports whether the OSD's own request has the consent to one copy fewer.
func (s State) HasOwnConsent() bool {
	return s.Consent == spec.OneCopyFewer || s.Consent == PartialConsent
}

// hasUntimedConsent reports whether an accepted request has the consent to one copy fewer, and Saved.Consented, from which the
// time limit counts, is not set yet.
func (s State) hasUntimedConsent() bool {
	return s.HasOwnConsent() && s.Saved != nil && s.Saved.Replaced == "" && s.Saved.Consented == nil
}

// mayWork reports whether the device runs, or is down for a reason other than its disk.
func (s State) mayWork() bool { return s.DeviceWorks() || s.Liveness == MayWork }

// lacksConsent reports whether a replacement in place would give up a working copy without the user's consent.
func (s State) lacksConsent() bool { return s.mayWork() && s.Consent != spec.OneCopyFewer }

// planConsent keeps the consent of an accepted request up to date. It returns false if there is nothing to do.
func (s State) planConsent() (Action, bool) {
	phase := s.inferredPhase()
	consented := s.HasOwnConsent()

	// Without consent, a device that may work and cannot be drained returns to service, and its request starts over. That is
	// not done once a drain has begun, or once an OSD of the set is destroyed, because the set must then stay together.
	drainCannotStart := s.NoRoom != "" && s.In && s.Saved.Drain == nil
	undrainable := s.Saved.InPlace || drainCannotStart
	canStartOver := !slices.ContainsFunc(s.Siblings, func(sibling Sibling) bool { return sibling.OldOSDGone })

	switch {
	case consented && s.Refusal != nil:
		return s.dropConsent(phase, s.Refusal.Message), true
	case consented != (s.Saved.Consented != nil):
		// The user has given or removed the consent since the state was saved.
		return s.recordConsent(), true

	// The OSD returns to service, and the osd controller updates it again. Its request stays, and is checked like a new one:
	// the OSD is drained if there is room by now, and otherwise the request is refused.
	case s.lacksConsent() && undrainable && canStartOver:
		return s.planCancel(), true
	}

	return Action{}, false
}

// recordConsent saves the time of a new consent, or forgets the time of a withdrawn one.
func (s State) recordConsent() Action {
	return s.do(RecordConsent, s.inferredPhase(), "recording whether the user agrees to run with one copy fewer")
}

// dropConsent removes the consent from the request.
func (s State) dropConsent(phase cephv1.OSDReplacementPhase, why string) Action {
	return s.do(DropConsent, phase, "the consent to run with one copy fewer has ended, and must be given again if it is still needed: "+why)
}

// awaitConsent blocks the replacement of a working device that cannot be drained.
func (s State) awaitConsent() Action {
	why := cmp.Or(s.NoRoom, "another OSD on it is destroyed already")
	return s.block(cephv1.OSDReplacementAccepted, spec.InsufficientCapacity, "the device may work, and is not drained: "+why,
		s.remedies().Cancel().Otherwise(s.remedies().OneCopyFewer()))
}
