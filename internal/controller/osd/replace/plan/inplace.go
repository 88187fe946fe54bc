package plan

import (
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file replaces an OSD whose data has nowhere to go. Ceph never reports such an OSD safe to destroy,
// so one rule stands in for that check, for data disks, metadata devices and PVCs alike. The OSD is
// destroyed when all of these hold:
//
//   - It is dead, as view.Failure defines that, or the user has agreed to run with one copy fewer (consent.go).
//   - The new disk is there.
//   - Fresh PG statistics show that Ceph has all data without it, or the user has accepted the loss.
//
// Until then the old disk can come back, so a dead OSD stays scaled up. Package guard checks the rule again.

// runs reports whether the OSD's daemon runs, according to Ceph or to Kubernetes.
func (s State) runs() bool { return s.Up || s.PodReady }

// DeviceWorks reports whether the OSD or one of its siblings runs.
func (s State) DeviceWorks() bool { return s.runs() || slices.ContainsFunc(s.Siblings, Sibling.runs) }

// stoppedHere reports whether the OSD was scaled down during the replacement, as opposed to before it.
func (s State) stoppedHere() bool { return s.Replicas == 0 && s.Saved.Before.Replicas > 0 }

// dataAtRisk reports whether PGs need the OSD, and the user has not accepted their loss.
func (s State) dataAtRisk() bool { return s.DataElsewhere == Unsafe && s.Consent != spec.AcceptLoss }

// LosesData reports whether only the user's acceptance of a loss lets the OSD be destroyed.
func (s State) LosesData() bool {
	return s.Saved.InPlace && s.Consent == spec.AcceptLoss && s.DataElsewhere != Safe
}

// NeedsLostDevice reports whether the node must confirm that the device is lost, because an OSD can also be down
// with its data intact. Old PVCs are kept instead.
func (s State) NeedsLostDevice() bool { return s.LosesData() && !s.onPVCs() }

// mayBePulledIntact reports whether the annotation ready-for-swap, which offers the disk to be pulled, may stay on an OSD that
// is not destroyed. Only a replacement in place makes that offer so early.
func (s State) mayBePulledIntact() bool {
	// An offer stands while the node is away, because the user may have switched the node off for the swap.
	// It also stands during a scan, which hides for a moment that the old disk has left the node.
	hiddenByScan := s.Liveness == Undecided && s.ScanPending && s.Replicas > 0
	offerStands := s.Liveness == Dead || s.Liveness == NodeAway || hiddenByScan || s.Consent == spec.OneCopyFewer
	return s.Saved.InPlace && !s.SameDisk && s.Requested && offerStands && !s.DeviceWorks() && !s.dataAtRisk()
}

// whyInPlace returns why an OSD that was to be drained is replaced in place instead, or "".
func (s State) whyInPlace() string {
	// A working device is drained unless the user has agreed to run with one copy fewer. Even then, it is drained if there
	// is room.
	allowed := !s.lacksConsent()
	// An OSD that this replacement has stopped was drained before its stop. A dead OSD does not count as drained for that reason
	// alone, because Ceph can still run out of room while it recovers the data.
	drained := s.Safety == Safe || (s.stoppedHere() && s.Liveness != Dead)
	siblingsInPlace := s.siblingNames(func(sibling Sibling) bool { return sibling.InPlace })

	switch {
	case s.Operation != spec.Replace || !allowed:
		return ""
	case siblingsInPlace != "":
		// The OSDs of a device are pulled together, so either all are replaced in place or none is. That holds even for a drained OSD, which
		// is why this case precedes the next.
		return "so is " + siblingsInPlace + " on the same device"
	case drained:
		return ""
	case s.DrainStalled:
		return "the drain has stalled"
	}

	return s.NoRoom
}

// planRestart gives an OSD that the replacement has stopped the chance to run again. It returns false if the OSD is to stay
// as it is.
func (s State) planRestart() (Action, bool) {
	phase := s.inferredPhase()
	why := s.whyRestart()

	// The close Job has to be gone first, because it would close the mappings that the OSD needs.
	switch {
	case why == "":
		return Action{}, false
	case len(s.Pods) > 0:
		return s.awaitPodsGone(phase), true
	case s.CloseJob.deletable():
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings"), true
	case s.CloseJob == Terminating:
		return s.awaitJob(phase, "Closing", "an earlier Job is being deleted"), true
	}

	return s.do(Restart, phase, "starting the OSD again: "+why), true
}

// whyRestart returns why an OSD that the replacement has stopped must get the chance to run again, or "".
func (s State) whyRestart() string {
	switch {
	case !s.Saved.InPlace || !s.stoppedHere():
		return ""

	// This case precedes the next one, because agreeing to one copy fewer is not agreeing to lose data.
	case s.dataAtRisk():
		return "Ceph needs it for " + s.DataWhy

	// An OSD that was stopped with consent stays stopped for the swap, for as long as the consent lasts.
	case s.Consent == spec.OneCopyFewer:
		return ""

	// Without consent, the OSD stays stopped only while it is dead and its new disk is there. During a scan, it is not
	// known which disks are there.
	case s.Liveness != Dead:
		return "its disk may work"
	case !s.onPVCs() && s.Match == nil && !s.ScanPending:
		return "the new disk is not there any more"
	}

	return ""
}

// planInPlace plans for an OSD that is replaced in place and is not destroyed yet. The order of the cases matters.
func (s State) planInPlace() Action {
	phase := s.inferredPhase()
	consented := s.Consent == spec.OneCopyFewer

	switch {
	case s.Replicas == 0 && len(s.Pods) > 0:
		return s.awaitPodsGone(phase)
	case s.lacksConsent():
		return s.awaitConsent()

	// An OSD that is down but not dead could be back at any moment, so it is stopped like one that runs.
	case consented && s.Replicas > 0 && (s.runs() || s.Liveness != Dead):
		return s.planWorkingOSD()
	case s.Up:
		// The OSD is scaled down and its pods are gone, but the mons have not noticed yet.
		return s.do(Down, phase, "marking the stopped OSD down")
	case slices.ContainsFunc(s.Siblings, Sibling.runs):
		return s.wait(phase, "SiblingsNotStopped", s.siblingNames(Sibling.runs)+" on "+s.sharedDevice()+" has to be stopped first")
	}

	return s.planDownOSD(phase)
}

// planWorkingOSD stops a working OSD with the user's consent. The OSD runs until the disruption budget allows the stop, and
// Ceph can serve all data without it.
func (s State) planWorkingOSD() Action {
	phase := cephv1.OSDReplacementAccepted

	switch {
	// This case comes first, because the budget requires clean PGs, and those of a stalled drain stay remapped while the
	// OSD is out.
	case s.Up && !s.In && s.Saved.Before.In:
		return s.do(In, phase, "marking the OSD in again, so that the PGs of its stalled drain become clean")

	case s.StopRefused != nil:
		return s.awaitBudget(phase, "the OSD runs until all PGs are clean and no other daemon stops")
	case s.DataElsewhere != Safe:
		return s.awaitData(phase)
	}

	return s.do(StopWorkingOSD, cephv1.OSDReplacementDestroying, "stopping the OSD; its data has one copy fewer until the new disk is filled")
}

// planDownOSD destroys an OSD that is down as soon as the rule at the top of this file holds.
func (s State) planDownOSD(phase cephv1.OSDReplacementPhase) Action {
	// The data is checked before the new disk is asked for, so that the user is not told to pull a disk that Ceph needs.
	if s.DataElsewhere != Safe && s.Consent != spec.AcceptLoss {
		return s.awaitData(phase)
	}

	// Nor is the user told to pull a disk whose OSD may only be restarting.
	if s.Liveness != Dead && s.Consent != spec.OneCopyFewer {
		return s.awaitDeath(phase)
	}
	if a, ok := s.awaitNewDisk(phase); ok {
		return a
	}

	// A dead OSD has stayed scaled up until now, so that it could return with its disk.
	destroying := cephv1.OSDReplacementDestroying
	if s.Replicas > 0 {
		return s.do(StopFailedOSD, destroying, "the OSD is dead and "+s.newDiskIsThere()+": stopping it")
	}
	if a, ok := s.awaitSiblingsStopped(destroying); ok {
		return a
	}
	return s.planDestroy(destroying)
}

// newDiskIsThere returns the part of a message that says why the OSD can be recreated at once.
func (s State) newDiskIsThere() string {
	if s.SameDisk {
		return "it is to be rebuilt on its own disk"
	}
	return "its new disk is there"
}

// awaitDeath waits until it is known whether an OSD that is down is dead.
func (s State) awaitDeath(phase cephv1.OSDReplacementPhase) Action {
	message := "the OSD is down, but is not known to be dead: " + s.WhyNotDead.Message
	if s.Liveness == NodeAway {
		return s.block(phase, "OSDMayReturn", message, advice.Do("return the node to service").Otherwise(s.remedies().GiveUp()))
	}
	return s.wait(phase, "OSDMayReturn", message).poll(PollNode)
}

// awaitData waits until Ceph is known to have all data without the OSD.
func (s State) awaitData(phase cephv1.OSDReplacementPhase) Action {
	if s.DataElsewhere == Unsafe {
		return s.block(phase, "DataAtRisk", "Ceph needs the old disk for "+s.DataWhy, s.remedies().DataAtRisk(s.DeviceWorks()))
	}

	action := s.wait(phase, "PGStatsOutdated", "it is not known yet whether Ceph has all data without the OSD: "+s.DataWhy).poll(PollData)
	action.Remedy = advice.Do("restart the active mgr").Plugin(s.Namespace, "ceph mgr fail").
		Then("look for stuck PGs").Plugin(s.Namespace, "ceph pg dump_stuck")
	return action
}

// awaitNewDisk asks for the new disk or creates the new PVC. It returns false once that disk or PVC could take the OSD.
func (s State) awaitNewDisk(phase cephv1.OSDReplacementPhase) (Action, bool) {
	switch {
	case s.NodeProblem != "":
		return s.block(phase, "NodeUnavailable", "the OSD cannot be recreated: "+s.NodeProblem, bringNodeBack.Otherwise(s.remedies().Cancel())), true

	case s.SameDisk:
		return Action{}, false
	case s.onPVCs():
		return s.awaitNewPVCs(phase)

	// A scan that began before the replacement knows nothing of it, and would turn the new disk into a new OSD.
	case !s.ReadyForSwap && s.NodeBusy:
		return s.awaitJob(phase, "NodeBusy", "the disk must not be pulled yet: Job "+spec.JobName(s.Saved.Node)+" is scanning the node's disks"), true

	// The last scan may be outdated. It does not justify a destroy, because the new disk may have been pulled again. Nor does
	// it justify offering a dead disk for the swap, because that disk may be back. With consent, the offer needs no scan.
	case s.ScanPending && (s.ReadyForSwap || s.Consent != spec.OneCopyFewer):
		action := s.awaitJob(phase, "Scanning", "node "+s.Saved.Node+" is being scanned for the new disk")
		if s.NodeCordoned {
			action.Remedy = advice.Do("the node is cordoned; uncordon it after the swap").Command("kubectl uncordon %s", s.Saved.Node).And(action.Remedy)
		}
		return action, true
	case !s.ReadyForSwap:
		return s.do(OfferSwap, cephv1.OSDReplacementReadyForSwap, "the disk may be pulled: "+s.Saved.DescribeDisk()), true
	}

	return s.awaitMatch()
}
