package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planAbandon purges a destroyed OSD at the user's request. The order of the cases matters: it first makes sure that
// nothing uses the id, then purges the id, and then cleans up on the node.
func (s State) planAbandon(phase cephv1.OSDReplacementPhase) Action {
	switch {
	// A prepare Job that still runs could give the id a new OSD, so it is allowed to end before anything is deleted.
	case s.PrepareJob == Running || s.PrepareJob == Terminating || s.CloseJob == Terminating:
		return s.awaitJob(phase, "Abandoning", "a Job on the node has not ended yet")
	case s.PrepareJob != NoJob:
		return s.do(DeletePrepareJob, phase, "deleting the Job of an attempt")
	case s.CloseJob != NoJob:
		return s.do(DeleteCloseJob, phase, "deleting the Job that closed dm-crypt mappings")
	case s.mayRun():
		return s.stopOldOSD(phase, "stopping the Deployment of a destroyed OSD")

	// An id that was replaced in place is still in, and its purge starts the drain for which there was no room. The
	// purge of an id that is out moves data too, because it lowers the weight of the host.
	case s.Exists && s.NoRoom != "":
		return s.block(phase, spec.InsufficientCapacity, "the destroyed OSD is not purged: "+s.NoRoom,
			advice.Do("add OSDs or delete data").Then("or keep the OSD, and give it a new disk").
				Kubectl(s.Namespace, "annotate deployment %s %s-", spec.Name(s.ID), names.ReplaceAbandonAnnotation))

	// While PGs are not clean, safe-to-destroy fails for every OSD that is down, even a destroyed one. NoData shows that
	// this is Ceph's only objection.
	case s.Exists && s.Safety != Safe && !s.NoData:
		action := s.wait(phase, "NotSafeToDestroy", "Ceph refuses to purge the destroyed OSD: "+s.safetyReason()).poll(PollData)
		action.Remedy = s.checkEmptyOSD()
		return action
	case s.Exists && s.Safety != Safe:
		return s.do(Purge, phase, "purging the OSD; Ceph cannot confirm that it is safe ("+s.safetyReason()+"), but it is destroyed, so no data can be lost")
	case s.Exists:
		return s.do(Purge, phase, "purging the OSD")

	// The id is purged. The Deployment goes last, because its saved state names the volumes that are left to wipe.
	case !s.leavesVolumes() || s.ZapJob == Succeeded || s.ZapJob == Expired:
		return s.do(DeleteDeployment, phase, "removing the Deployment")
	case s.NodeGone && s.ZapJob.deletable():
		return s.do(DeleteZapJob, phase, "deleting the Job that was to wipe volumes of a node that is gone")
	case s.NodeGone:
		return s.do(DeleteDeployment, phase, fmt.Sprintf("removing the Deployment; "+
			"node %s does not exist any more, so the volumes that the OSD has left there are not wiped", s.Saved.Node))
	}

	return s.planZapJob(phase)
}

// planZapJob runs the Job that wipes the volumes that a purged OSD has left on a shared device.
func (s State) planZapJob(phase cephv1.OSDReplacementPhase) Action {
	switch s.ZapJob {
	case NoJob:
		if s.NodeProblem != "" {
			return s.block(phase, "NodeUnavailable", fmt.Sprintf("osd.%d is purged, but its leftover volumes cannot be wiped: %s",
				s.ID, s.NodeProblem), bringNodeBack)
		}
		return s.do(StartZapJob, phase, "wiping the volumes that the OSD had on a shared device")
	case Failed:
		failed := fmt.Sprintf("osd.%d is purged, but its leftover volumes on node %s could not be wiped: %s", s.ID, s.Saved.Node, s.ZapProblem)
		return s.block(phase, "ZapFailed", failed+retriedAt(s.ZapRetryAt), s.repeatJob(spec.ZapName(s.ID))).poll(PollNode)
	case Retry:
		return s.do(DeleteZapJob, phase, "deleting the Job that could not wipe the volumes")
	case Stale:
		return s.do(DeleteZapJob, phase, "deleting a Job that is outdated or cannot start")
	}

	return s.awaitJob(phase, "Abandoning", fmt.Sprintf("the volumes that the OSD had on a shared device are being wiped on node %s (Job %s)",
		s.Saved.Node, spec.ZapName(s.ID)))
}
