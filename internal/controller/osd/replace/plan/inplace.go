package plan

import (
	"cmp"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file replaces an OSD whose data has nowhere to go. Ceph never reports such an OSD safe to destroy,
// so one rule stands in for that check, for data disks, metadata devices and PVCs alike. The OSD is
// destroyed when all of these hold:
//
//   - It is dead, or the user has agreed to run with one copy fewer.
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

// dead reports whether an OSD that is down can be taken for dead rather than restarting: its disk has left the node, or
// it has been down for the whole grace period.
func (s State) dead() bool { return s.OldDiskGone || s.GraceElapsed }

// dataAtRisk reports whether PGs need the OSD, and the user has not accepted their loss.
func (s State) dataAtRisk() bool { return s.DataElsewhere == Unsafe && s.Consent != spec.AcceptLoss }

// LosesData reports whether only the user's acceptance of a loss lets the OSD be destroyed.
func (s State) LosesData() bool {
	return s.Saved.InPlace && s.Consent == spec.AcceptLoss && s.DataElsewhere != Safe
}

// NeedsLostDevice reports whether the node must confirm that the device is lost, because an OSD can also be down
// with its data intact. Old PVCs are kept instead.
func (s State) NeedsLostDevice() bool { return s.LosesData() && !s.onPVCs() }

// mayBePulledIntact reports whether ready-for-swap may stay on an OSD that is not destroyed.
func (s State) mayBePulledIntact() bool {
	return s.Saved.InPlace && !s.SameDisk && s.Requested && !s.DeviceWorks() && !s.dataAtRisk()
}

// whyInPlace returns why an OSD that was to be drained is replaced in place instead, or "".
func (s State) whyInPlace() string {
	// A working device is drained unless the user has agreed to run with one copy fewer. Even then, it is drained if there
	// is room.
	allowed := !s.DeviceWorks() || s.Consent == spec.OneCopyFewer
	inPlace := s.siblingNames(func(m Sibling) bool { return m.InPlace })

	switch {
	case s.Operation != spec.Replace || !allowed:
		return ""
	case inPlace != "":
		// The OSDs of a device are pulled together, so they all take the same way. That holds even for a drained OSD, which
		// is why this case precedes the next.
		return "so is " + inPlace + " on the same device"
	case s.Safety == Safe || s.stoppedHere():
		return "" // The OSD has been drained already.
	case s.DrainStalled:
		return "the drain has stalled"
	}

	return s.NoRoom
}

// awaitConsent blocks the replacement of a working device that cannot be drained.
func (s State) awaitConsent() Action {
	return s.block(cephv1.OSDReplacementAccepted, spec.InsufficientCapacity, "the device works, and is not drained: "+cmp.Or(s.NoRoom, "it was down until now"),
		"to keep it, cancel by removing the annotation "+s.annotation()+"; to replace it anyway, "+s.remedies().OneCopyFewer())
}

// planInPlace plans for an OSD that is replaced in place and is not destroyed yet. The order of the cases matters.
func (s State) planInPlace() Action {
	phase := s.inferredPhase()
	working := s.runs() && s.Replicas > 0
	siblingWorks := slices.ContainsFunc(s.Siblings, Sibling.runs)

	// The grace period counts only while nothing but the disk explains why the OSD is down.
	excused := working || s.NodeProblem != "" || s.NodeCordoned
	unexplained := !excused && !s.runs() && !s.stoppedHere()

	// A device that works is not given up without the user's consent, even if it was dead when the request was made.
	unconfirmed := (working || siblingWorks) && s.Consent != spec.OneCopyFewer
	restart := s.whyRestart()

	switch {
	// The time of the failure is brought up to date first, because later cases decide from it whether the OSD is dead.
	case s.Saved.Dead == nil && unexplained:
		return s.do(RecordFailure, phase, "recording that the OSD is down although its node is ready")
	case s.Saved.Dead != nil && excused:
		return s.do(ClearFailure, phase, "clearing the recorded failure: the OSD runs, or its node is cordoned or not ready")
	case s.Replicas == 0 && len(s.Pods) > 0:
		return s.awaitPodsGone(phase)

	// Starting a stopped OSD again comes before any step towards the destroy. The close Job has to be gone first, because
	// it would close the mappings that the OSD needs.
	case restart != "" && s.CloseJob.deletable():
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings")
	case restart != "" && s.CloseJob == Terminating:
		return s.awaitJob(phase, "Closing", "an earlier Job is being deleted")
	case restart != "":
		return s.do(Restart, phase, "starting the OSD again: "+restart)

	// If there is room, a device that works again is drained like any other. PVCs that were created for the new OSD are
	// deleted first.
	case unconfirmed && s.NoRoom == "" && s.PVCs.Unused != "":
		return s.do(DiscardNewPVC, phase, "the OSD works again and can be drained: deleting the unused PVC "+s.PVCs.Unused)
	case unconfirmed && s.NoRoom == "" && s.PVCs.New == "":
		return s.do(LeaveInPlace, phase, "the device works again, so the OSD is drained")
	case unconfirmed:
		return s.awaitConsent()

	// From here on, the user has agreed to stop whatever still runs on the device.
	case working:
		return s.planWorkingOSD()
	case s.Up:
		// The OSD is scaled down and its pods are gone, but the mons have not noticed yet.
		return s.do(Down, phase, "marking the stopped OSD down")
	case siblingWorks:
		return s.wait(phase, "SiblingsNotStopped", s.siblingNames(Sibling.runs)+" on "+s.sharedDevice()+" has to be stopped first")
	}

	return s.planDownOSD(phase)
}

// whyRestart returns why an OSD that the replacement has stopped must get the chance to run again, or "".
func (s State) whyRestart() string {
	switch {
	case !s.stoppedHere():
		return ""

	// This case precedes the next one, because agreeing to one copy fewer is not agreeing to lose data.
	case s.dataAtRisk():
		return "Ceph needs it for " + s.DataWhy

	// An OSD that was stopped with consent stays stopped for the swap. During a scan, it is not known which disks are
	// there.
	case s.Consent == spec.OneCopyFewer || s.ScanPending:
		return ""

	// The OSD was stopped because it was dead and its new disk was there. If either is no longer true, the OSD gets
	// another chance.
	case !s.dead():
		return "its disk may work"
	case !s.onPVCs() && s.Match == nil:
		return "the new disk is not there any more"
	}

	return ""
}

// planWorkingOSD stops a working OSD with the user's consent. The OSD runs until it is its turn, the disruption budget
// allows the stop, and Ceph can serve all data without it.
func (s State) planWorkingOSD() Action {
	phase := cephv1.OSDReplacementAccepted

	switch {
	// This case comes first, because the budget requires clean PGs, and those of a stalled drain stay remapped while the
	// OSD is out.
	case !s.In && s.Saved.Before.In:
		return s.do(In, phase, "marking the OSD in again, so that the PGs of its stalled drain become clean")

	case s.QueueReason != "":
		return s.wait(phase, "Queued", s.QueueReason).poll(PollData)
	case s.StopRefused != nil:
		return s.wait(phase, s.StopRefused.Reason, "the OSD runs until all PGs are clean and no other daemon stops; "+s.StopRefused.Message).poll(PollData)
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
	if a, ok := s.awaitNewDisk(phase); ok {
		return a
	}

	// The consent covers only a stop within the disruption budget. An OSD that is down but still scaled up was not stopped
	// that way, so it is destroyed only once it counts as dead.
	stoppedWithConsent := s.Replicas == 0 && s.Consent == spec.OneCopyFewer
	mayReturn := !stoppedWithConsent && !s.dead()
	if mayReturn && s.NodeCordoned {
		return s.block(phase, "OSDMayReturn", "the OSD may be down only because node "+s.Saved.Node+" is cordoned", "uncordon it")
	}
	if mayReturn && s.SameDisk {
		return s.wait(phase, "OSDMayReturn", "the OSD may yet start; it counts as dead, and is rebuilt, if it is still down"+atTime(s.GraceEnds))
	}
	if mayReturn {
		return s.wait(phase, "OSDMayReturn", "the new disk is there, but so is the old one; the OSD counts as dead if it is still down"+atTime(s.GraceEnds))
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

func (s State) newDiskIsThere() string {
	if s.SameDisk {
		return "it is to be rebuilt on its own disk"
	}
	return "its new disk is there"
}

// awaitData waits until Ceph is known to have all data without the OSD.
func (s State) awaitData(phase cephv1.OSDReplacementPhase) Action {
	if s.DataElsewhere == Unsafe {
		return s.block(phase, "DataAtRisk", "Ceph needs the old disk for "+s.DataWhy, s.remedies().DataAtRisk(s.DeviceWorks()))
	}

	a := s.wait(phase, "PGStatsOutdated", "it is not known yet whether Ceph has all data without the OSD: "+s.DataWhy).poll(PollData)
	a.Hint = "if this lasts, restart the active mgr with `ceph mgr fail`, and see `ceph pg dump_stuck`"
	return a
}

// awaitNewDisk asks for the new disk or creates the new PVC, and waits until that could take the OSD.
func (s State) awaitNewDisk(phase cephv1.OSDReplacementPhase) (Action, bool) {
	switch {
	case s.NodeProblem != "":
		return s.block(phase, "NodeUnavailable", "the OSD cannot be recreated: "+s.NodeProblem,
			"bring the node back, or cancel by removing the annotation "+s.annotation()), true

	case s.SameDisk:
		return Action{}, false
	case s.onPVCs():
		return s.awaitNewPVCs(phase)

	// A scan that began before the replacement knows nothing of it, and would turn the new disk into a new OSD.
	case !s.ReadyForSwap && s.NodeBusy:
		return s.awaitJob(phase, "NodeBusy", "the disk must not be pulled yet: Job "+spec.JobName(s.Saved.Node)+" is scanning the node's disks"), true
	case !s.ReadyForSwap:
		return s.do(OfferSwap, cephv1.OSDReplacementReadyForSwap, "the disk may be pulled: "+s.Saved.DescribeDisk()), true

	// The match of an outdated scan must not justify a destroy, because that disk may have been pulled again.
	case s.ScanPending:
		return s.awaitJob(phase, "Scanning", "node "+s.Saved.Node+" is being scanned for the new disk"), true
	}

	return s.awaitMatch()
}

// planEndInPlace leaves a destroyed OSD as a drain would have. Only an id that is out can be reclaimed after a failed
// attempt while PGs are degraded.
func (s State) planEndInPlace() Action {
	phase := cephv1.OSDReplacementDestroying
	if s.Destroyed && s.In {
		return s.do(OutDestroyed, phase, "marking the destroyed OSD out")
	}
	return s.do(EndInPlace, phase, "recording that the old OSD is gone")
}
