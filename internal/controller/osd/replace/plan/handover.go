package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planRecreatedOSD plans for an id whose uuid differs from that of the destroyed OSD. Usually the prepare Job has
// created the new OSD. But a failed attempt also leaves a new uuid, and so does an unrelated OSD that was given the id
// after a manual purge. The cases tell these apart, and their order matters.
func (s State) planRecreatedOSD() Action {
	phase := cephv1.OSDReplacementProvisioning
	attempt := s.Saved.Attempt

	// These describe the OSD that has the id now. ranIncomplete means that it has been started although the node had reported
	// it as incomplete.
	neverStarted := s.New && !s.Up
	complete := s.NewOSDFound && s.Verified
	ranIncomplete := attempt != nil && !s.New && attempt.Incomplete == s.UUID

	// These describe the last attempt. A saved failure is out of date if the node has since reported the OSD as incomplete.
	jobVanished := s.PrepareJob == NoJob && neverStarted
	attemptFailed := s.PrepareJob == Failed || s.PrepareJob == Retry || jobVanished
	failureSaved := attempt != nil && attempt.Failed != ""
	failureUpToDate := failureSaved && !s.Incomplete

	switch {
	case s.PrepareJob == Running && !complete:
		// A verified OSD need not wait for its Job. The node releases the disk before it reports, whereas Kubernetes takes
		// seconds more to end the Job.
		return s.awaitJob(phase, "Preparing", s.preparingText())

	// The Deployment still describes the old disk, and must not run until the handover.
	case s.mayRun():
		return s.stopOldOSD(phase, "stopping the Deployment of the old disk")
	case s.PrepareJob == Stale:
		return s.do(DeletePrepareJob, phase, "deleting a Job that is outdated or cannot start")

	// A node has reported an OSD with the new uuid. That OSD is started only if it is on this node and verified.
	case s.FoundOnOtherNode != "":
		return s.planReusedID(phase)
	case complete:
		return s.planHandover(phase)
	case s.PrepareJob == Terminating:
		return s.awaitJob(phase, "Preparing", "an earlier Job is being deleted")
	case s.NewOSDFound:
		return s.planVerifyJob(phase)

	// Ceph has a new uuid for the id, but the node has no usable OSD with it. The failure is saved first, because the
	// node's report can be overwritten and the cases below depend on it.
	case attemptFailed && attempt != nil && !failureUpToDate:
		return s.do(RecordPrepareFailure, phase, s.FailureText()+"; "+s.leftoverText())

	// These two cases must precede those that reclaim the id. An OSD that has run may hold data, and a uuid that this
	// replacement did not claim may belong to an OSD that another node is creating.
	case ranIncomplete && s.Abandon != ConfirmedAbandon:
		return s.block(phase, "NotVerified", fmt.Sprintf("osd.%d (uuid %s) is not started: %s", s.ID, s.UUID, attempt.Failed),
			s.destroyByHand("it has already run, so it is not destroyed automatically: "+
				"once all PGs are active without it, have it recreated on a matched or named disk")).poll(PollNode)
	case neverStarted && s.ForeignUUID:
		return s.block(phase, "OSDIDTaken", fmt.Sprintf("osd.%d has the uuid %s in Ceph's map, which no attempt of this replacement has claimed: it is left alone",
			s.ID, s.UUID),
			s.Rescan.Then("an OSD with that uuid on a disk of another node then gets the id").
				And(s.destroyByHand("if no such OSD exists, continue the replacement")))

	// To reclaim the id means to destroy the OSD that a failed attempt has left. That is done only for another attempt or for
	// a purge, because each destroy changes the OSD map.
	case neverStarted && attempt != nil && s.retryDue(attempt):
		return s.planReclaim(phase, "for "+s.nextAttemptText(attempt))
	case neverStarted && failureSaved && s.Abandon == ConfirmedAbandon:
		return s.planReclaim(phase, "to abandon it")
	case s.PrepareJob == Failed && attempt != nil:
		return s.awaitRetry(phase, attempt)
	}

	return s.block(phase, "NewDiskNotFound", fmt.Sprintf("Ceph has the new uuid %s for osd.%d, and node %s has not reported a disk that carries it",
		s.UUID, s.ID, s.Saved.Node),
		s.Rescan).poll(PollNode)
}

// planHandover plans for a new OSD that the node has verified. OSDs that share a disk start together.
func (s State) planHandover(phase cephv1.OSDReplacementPhase) Action {
	unprepared := s.unpreparedSiblings()
	if unprepared == "" {
		return s.do(Handover, phase, "the new disk carries the OSD: rebuilding its Deployment")
	}

	// The result is saved before the wait, because the reports of the siblings may overwrite the one that verified this
	// OSD.
	if attempt := s.Saved.Attempt; attempt != nil && attempt.Verified != s.UUID {
		return s.do(RecordVerified, phase, "recording that the node verified the OSD")
	}
	return s.wait(phase, "SiblingsPreparing", "the OSD is prepared and starts once all OSDs on the disk are: "+unprepared+" is not prepared yet")
}

// planVerifyJob has the node verify an OSD that a device scan found but whose Job report is missing or
// overwritten. The scan is not enough: tags are written before mkfs and do not show that the
// database key works. Rerunning the prepare Job leaves an existing OSD unchanged, and either
// verifies it or reports the problem.
func (s State) planVerifyJob(phase cephv1.OSDReplacementPhase) Action {
	attempt := s.Saved.Attempt
	found := fmt.Sprintf("osd.%d (uuid %s) was found on a disk of node %s, but the node has not verified that it is complete", s.ID, s.UUID, s.Saved.Node)

	switch {
	// This replacement never prepared a disk, so only the user knows whether the OSD is wanted. That happens, for example,
	// after etcd is restored from a backup.
	case attempt == nil:
		return s.block(phase, "OSDIDTaken", fmt.Sprintf("osd.%d (uuid %s) is on a disk of node %s that this replacement has not prepared",
			s.ID, s.UUID, s.Saved.Node),
			advice.Do("to run it, end the replacement").Kubectl(s.Namespace, "delete deployment %s", spec.Name(s.ID)).
				And(s.destroyByHand("or discard it, once all PGs are active without it")))
	case s.Abandon == ConfirmedAbandon && s.New && !s.Up && !s.ForeignUUID:
		return s.planReclaim(phase, "to abandon it")

	// The verification uses the name of the prepare Job, so an earlier Job has to be gone before it can start.
	case s.PrepareJob == Failed:
		return s.block(phase, "NotVerified", found+": "+s.prepareProblemText()+retriedAt(s.RetryAt), s.repeatJob(spec.MakeName(s.ID))).poll(PollNode)
	case s.PrepareJob == Succeeded:
		return s.wait(phase, "Verifying", found+": waiting for its report").poll(PollNode)
	case s.PrepareJob != NoJob:
		return s.do(DeletePrepareJob, phase, "deleting the Job that did not verify the OSD")
	case s.NodeProblem != "":
		return s.block(phase, "NotVerified", found+": "+s.NodeProblem, s.awaitOrAbandonNode()).poll(PollNode)
	}

	return s.do(StartVerifyJob, phase, "verifying the discovered OSD on its node")
}

// planReclaim destroys the OSD that a failed attempt has created and that never ran, so that its id is free again. purpose
// completes the message.
//
// safe-to-destroy passes for a down OSD only when all PGs are clean. That is too strict for an OSD that was never in, because
// the PGs may be waiting for this very OSD. So NoData is enough too.
func (s State) planReclaim(phase cephv1.OSDReplacementPhase, purpose string) Action {
	message := "reclaiming the id from the failed preparation, " + purpose

	switch {
	case s.Safety == Safe:
		return s.do(Reclaim, phase, message)
	case s.NoData:
		return s.do(Reclaim, phase, message+"; Ceph cannot confirm that it is safe ("+s.safetyReason()+"), "+
			"but the OSD map shows that the OSD has never run with data, so none can be lost")
	}

	action := s.wait(phase, "NotSafeToDestroy", fmt.Sprintf("%s; Ceph refuses to destroy it again: %s", s.leftoverText(), s.safetyReason())).poll(PollData)
	action.Remedy = s.checkEmptyOSD()
	return action
}

// planReusedID ends a replacement whose id now belongs to another OSD. This follows a manual purge,
// because Ceph assigns the lowest free id to the next OSD on any node. The stale Deployment blocks
// that OSD's Deployment.
func (s State) planReusedID(phase cephv1.OSDReplacementPhase) Action {
	switch {
	// The Jobs are deleted first, because nothing would look for them once the Deployment is gone.
	case s.PrepareJob == Terminating || s.CloseJob == Terminating:
		return s.awaitJob(phase, "Cleaning", "an earlier Job is being deleted")
	case s.PrepareJob != NoJob:
		return s.do(DeletePrepareJob, phase, "deleting the Job of an attempt")
	case s.CloseJob != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	}

	return s.do(DeleteStaleDeployment, phase, fmt.Sprintf("osd.%d (uuid %s) is now a different OSD, on node %s: "+
		"ending the replacement and deleting the stale Deployment", s.ID, s.UUID, s.FoundOnOtherNode))
}
