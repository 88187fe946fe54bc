package plan

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// planStoppedOSD plans for an OSD that is scaled down but not destroyed yet. The order of the cases matters: each one
// is a precondition of the irreversible step at the end.
func (s State) planStoppedOSD(phase cephv1.OSDReplacementPhase) Action {
	waitForSiblings, siblingsNotStopped := s.awaitSiblingsStopped(phase)
	whyRestart := s.whyStoppedTooEarly()

	switch {
	case len(s.Pods) > 0:
		return s.awaitPodsGone(phase)

	// The close Job has to be gone before a restart, because it would close the mappings that the OSD needs.
	case whyRestart != "" && s.CloseJob.deletable():
		return s.do(DeleteCloseJob, phase, "deleting the Job that closes dm-crypt mappings")
	case whyRestart != "" && s.CloseJob == NoJob:
		return s.do(Restart, cephv1.OSDReplacementDraining, whyRestart+": starting it again")

	// The pods are gone, so the OSD is certainly down. The mons could take minutes to notice that, and Ceph destroys only
	// an OSD that is down.
	case s.Up:
		return s.do(Down, phase, "marking the stopped OSD down")
	case siblingsNotStopped:
		return waitForSiblings

	// Ceph is asked again although the drain has ended, because the cluster may have changed since the OSD stopped.
	case s.Safety != Safe:
		action := s.wait(phase, "NotSafeToDestroy", "the OSD is stopped, and Ceph does not report it safe to destroy yet: "+s.safetyReason()).poll(PollData)
		action.Remedy = advice.Do("look for a PG elsewhere that is not active+clean").Plugin(s.Namespace, "ceph pg dump_stuck").
			Then("cancelling starts the OSD again")
		return action

	// Once the OSD is destroyed, Ceph can no longer tell whether it was drained. That fact is saved now, because it later
	// permits the deletion of the old PVCs.
	case s.onPVCs() && !s.Saved.Drained:
		return s.do(RecordDrained, phase, "recording that the OSD's volumes are no longer needed")
	}

	return s.sequence().retire(s, phase)
}

// whyStoppedTooEarly returns why an OSD that this operation has stopped must be started again, or "". That is the case if the
// cluster has changed since the drain, so that waiting will not make the OSD safe to destroy. The rules for a drain then apply
// again. An OSD that the user had scaled down before the request is never started.
func (s State) whyStoppedTooEarly() string {
	switch {
	case s.Safety == Safe || s.Saved.Before.Replicas == 0:
		return ""
	case s.LacksData:
		return "Ceph lacks data that the stopped OSD may hold"
	case s.DrainStalled:
		// Only an OSD that tries to run can turn out to be dead, and then be replaced in place.
		return "Ceph cannot finish its recovery without the stopped OSD"
	}
	return ""
}

// ChecksNewDisk reports whether the close Job checks the new disk before the destroy. That disk is known so early only in a
// replacement in place, and when the OSD is recreated on its own disk. New PVCs are checked by their own prepare Job.
func (s State) ChecksNewDisk() bool { return !s.onPVCs() && (s.Saved.InPlace || s.SameDisk) }

// planDestroy destroys a stopped OSD, after any check on its node.
func (s State) planDestroy(phase cephv1.OSDReplacementPhase) Action {
	// The size of the new disk is checked just before the destroy, because the data may have grown during a drain.
	if a, ok := s.awaitSize(phase); ok {
		return a
	}

	// The disk is saved before the node checks it, so that the check and the attempt are known to concern the same disk.
	if s.ChecksNewDisk() && s.differentDisk(s.Saved.Attempt) {
		return s.claimMatchedDisk(phase)
	}

	// The user first asked for a rebuild on the same disk, and now asks for a swap, usually because that disk has failed its
	// check. The claim is dropped, so that the destroy does not wait for the check to pass.
	if !s.ChecksNewDisk() && s.Saved.Attempt != nil {
		return s.do(DropClaim, phase, "the OSD is no longer to be rebuilt on its own disk")
	}

	// The close Job runs on the node if any of its three tasks is needed:
	//   - Close the dm-crypt mappings. With an open one, ceph-volume keeps the old key, which Ceph discards with the OSD.
	//   - Confirm that the device is really lost, before its data is given up.
	//   - Check the new disk, so that an unusable disk is refused while the old OSD still exists.
	needsNodeCheck := s.Saved.NeedsCloseJob() || s.NeedsLostDevice() || s.ChecksNewDisk()
	if needsNodeCheck && s.CloseJob != Succeeded {
		return s.planCloseJob(phase)
	}

	// LosesData implies InPlace, so it is tested first. Both skip safe-to-destroy, which cannot pass while the data has
	// nowhere to go.
	if s.LosesData() {
		return s.do(ForceDestroy, phase, "destroying the OSD because the loss of data was accepted: "+s.DataWhy)
	}
	if s.Saved.InPlace {
		return s.do(ForceDestroy, phase, "destroying the OSD, since "+s.newDiskIsThere()+" and Ceph has all data without it")
	}
	return s.do(Destroy, phase, "destroying the OSD; its id, weight and CRUSH location are kept")
}

// planCloseJob starts, awaits or repeats the close Job, until it has succeeded. planDestroy lists the tasks of that Job.
func (s State) planCloseJob(phase cephv1.OSDReplacementPhase) Action {
	starting, running := s.describeCloseJob()

	switch s.CloseJob {
	case NoJob:
		if s.NodeProblem != "" {
			step := "the dm-crypt mappings of the OSD must be closed"
			if s.ChecksNewDisk() {
				step = "the OSD's disks must be checked"
			}
			return s.block(phase, "NodeUnavailable", step+" on its node before it is destroyed: "+
				s.NodeProblem, bringNodeBack.Otherwise(s.remedies().Cancel()))
		}
		return s.do(StartCloseJob, phase, starting)

	case Failed:
		return s.awaitCloseRetry(phase).poll(PollNode)

	// A Job runs only once, so it is repeated by deleting it. The case NoJob then creates it again.
	case Retry:
		return s.do(DeleteCloseJob, phase, "deleting the Job that failed on the node, to try again")
	case Expired, Stale:
		return s.do(DeleteCloseJob, phase, "deleting the Job whose check on the node is outdated, to repeat it")
	case Terminating:
		return s.awaitJob(phase, "Closing", "an earlier Job is being deleted")
	}

	// The Job is running. Callers do not get here once it has succeeded.
	return s.awaitJob(phase, "Closing", running+" (Job "+spec.CloseName(s.ID)+")")
}

// describeCloseJob returns the messages for the start of the close Job and for the time in which it runs. They name its main task.
func (s State) describeCloseJob() (starting, running string) {
	node := "node " + s.Saved.Node

	switch {
	case s.NeedsLostDevice():
		return "verifying on the node that the device is lost", node + " is checking whether the device is lost"
	case s.ChecksNewDisk():
		return "checking on the node that the disk can take the OSD", node + " is checking that the disk can take the OSD"
	}
	return "closing the dm-crypt mappings on the node", "the dm-crypt mappings of the OSD are being closed on " + node
}

// awaitCloseRetry returns the wait after the close Job has failed. The reason and the remedy depend on the task that the Job
// was started for.
func (s State) awaitCloseRetry(phase cephv1.OSDReplacementPhase) Action {
	problem := s.CloseProblem + retriedAt(s.CloseRetryAt)
	retry := s.repeatJob(spec.CloseName(s.ID))

	switch {
	case s.NeedsLostDevice():
		remedy := retry.Otherwise(s.remedies().Cancel())
		if !s.Saved.OldDisk().Identified() {
			remedy = advice.Do("the old disk has no serial number, so any blank disk of its size may be it: use one of another size").And(remedy)
		}
		return s.block(phase, "DeviceNotLost",
			fmt.Sprintf("the OSD is not destroyed: node %s has not confirmed that its device is lost: %s", s.Saved.Node, problem), remedy)

	case s.ChecksNewDisk():
		alternative := advice.Do("or use another disk")
		if s.SameDisk {
			alternative = s.swapInstead()
		}
		if s.Operation == spec.Migrate {
			alternative = advice.Do("or give up the migration").And(s.remedies().Cancel())
		}
		return s.block(phase, "DiskCheckFailed",
			fmt.Sprintf("the OSD is not destroyed, because it could not be recreated on %s: %s", attemptedDisk(s.Saved.Attempt), problem),
			retry.And(alternative))
	}

	return s.block(phase, "CloseFailed", fmt.Sprintf("the dm-crypt mappings of the OSD could not be closed on node %s: %s", s.Saved.Node, problem),
		advice.Do("on that node, find what holds the volume open").Command("dmsetup ls --tree").And(retry))
}
