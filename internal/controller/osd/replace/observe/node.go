package observe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// readNode fills in what the node's report and Jobs show. The order matters: findNewOSD uses the Job states from
// readJobs, and findNewDisk uses the Job inputs from findNewOSD.
func (s *facts) readNode(snapshot *view.View, deployment *appsv1.Deployment, observed *Observed) {
	s.SameDisk = s.Saved.OnSameDisk(deployment.Annotations)
	report := s.readJobs(snapshot, deployment, observed)
	s.findNewOSD(snapshot, report, observed)
	s.readSet(snapshot)

	data := s.Saved.Record.Data
	switch {
	case s.SameDisk:
		s.Match = &wire.Match{OSD: s.ID, Device: s.Saved.OwnDisk(), Serial: data.Serial, Size: data.Size, Proof: "it is the OSD's own disk"}
	case s.Operation == spec.Replace:
		s.findNewDisk(snapshot, observed)
	}
}

// expireCloseJob marks a close Job as stale if it was started for other checks than those that are needed now. It must follow
// the queries of Ceph, which decide whether a loss is accepted.
func (s *facts) expireCloseJob(job *batchv1.Job) {
	if job == nil || s.Saved == nil || s.CloseJob == plan.NoJob || s.CloseJob == plan.Terminating {
		return
	}

	otherDisk := s.ChecksNewDisk() && !jobs.ChecksAttempt(job, s.Saved.Attempt)
	if otherDisk || jobs.ChecksDeviceLost(job) != s.NeedsLostDevice() {
		s.CloseJob = plan.Stale
	}
}

// readJobs reads the Jobs and their node, and returns the report of the last attempt, if any.
func (s *facts) readJobs(snapshot *view.View, deployment *appsv1.Deployment, observed *Observed) *wire.Replaced {
	saved := s.Saved
	report, reportProblem := reportOf(snapshot, s.ID, *saved)

	// A failure is not final if the run was interrupted, such as by a reboot, or could not reach Ceph.
	transient := report != nil && (report.Reason == wire.OSDIDClaimed || report.Reason == wire.NodeUnreadable)
	s.FailureIsFinal = report != nil && report.Result != wire.Done && !transient
	savedAsFinal := saved.Attempt != nil && saved.Attempt.Final
	final := s.FailureIsFinal || savedAsFinal

	// A user who has corrected the image or the pod settings should not have to delete the Job as well.
	withSettings := func(job *batchv1.Job, status jobs.Status) jobs.Status {
		if job != nil && snapshot.JobSettings.ChangedSince(snapshot.PodInputs, job) {
			return status.WithOtherSettings()
		}
		return status
	}

	closing := withSettings(observed.Jobs.Close, jobs.CloseStatus(s.ID, observed.Jobs.Close, snapshot.Pods, saved.UUID, deployment.Generation, snapshot.Now))
	s.CloseJob = closing.State
	s.CloseProblem = closing.Problem
	s.CloseRetryAt = closing.RetryAt

	zap := withSettings(observed.Jobs.Zap, jobs.ZapStatus(s.ID, observed.Jobs.Zap, snapshot.Pods, saved.UUID, snapshot.Now))
	s.ZapJob = zap.State
	s.ZapProblem = zap.Problem
	s.ZapRetryAt = zap.RetryAt

	prepare := withSettings(observed.Jobs.Prepare, jobs.PrepareStatus(s.ID, observed.Jobs.Prepare, snapshot.Pods, saved.UUID, final, snapshot.Now))
	s.PrepareJob = prepare.State
	s.PrepareProblem = prepare.Problem
	s.RetryAt = prepare.RetryAt
	s.prepareAge = prepare.Age
	if report == nil && prepare.Problem != "" {
		s.PrepareProblem = reportProblem + "; " + prepare.Problem
	}

	s.JobObstacle = cmp.Or(closing.Obstacle, zap.Obstacle, prepare.Obstacle)
	s.HungPod = jobs.HungPod(snapshot.Pods, snapshot.Now, saved.Host)

	scanJob := snapshot.Jobs[spec.JobName(saved.Node)]
	s.NodeBusy = kube.JobUnfinished(scanJob)

	statusMap := snapshot.Reports[spec.StatusMap(saved.Node)]
	switch {
	case s.NodeBusy && statusMap != nil:
		s.JobTrouble = scan.ReadReport(statusMap).Lingering(scanJob)
	case s.PrepareJob == plan.Running && report != nil && report.Result != wire.Done:
		s.JobTrouble = "the node has reported: " + report.Message
	}

	s.PodProblem = diagnose.Deployment(deployment, snapshot.Pods)
	s.NodeProblem = nodeProblem(snapshot, saved.Node)
	s.NodeCordoned = s.NodeProblem == "" && snapshot.Nodes[saved.Node].Spec.Unschedulable
	return report
}

// nodeProblem returns why a node cannot run Jobs, or "".
func nodeProblem(snapshot *view.View, name string) string {
	node := snapshot.Nodes[name]
	if node == nil {
		return "node " + name + " does not exist"
	}
	if !kube.NodeReady(node) {
		return "node " + name + " is not ready"
	}
	return ""
}

// findNewOSD reads where the OSD is that has the id with another uuid than the old one, who created it, and whether it is
// verified. It also fills in what the node's report contributes to the next Job and to the message about a failed attempt.
func (s *facts) findNewOSD(snapshot *view.View, report *wire.Replaced, observed *Observed) {
	saved := s.Saved
	for _, record := range snapshot.OSDs[s.ID].Disks {
		if record.UUID == s.UUID && record.UUID != saved.UUID {
			if record.Node == saved.Node {
				s.NewOSDFound = true
			} else {
				s.FoundOnOtherNode = record.Node
			}
		}
	}

	for _, record := range snapshot.OSDs.DisksOn(saved.Node) {
		observed.JobInputs.Others = append(observed.JobInputs.Others, record.OSD)
	}

	// If both nodes report the OSD, its disk was moved here, and the other node's report is stale.
	if s.NewOSDFound {
		s.FoundOnOtherNode = ""
	}

	osd, _ := snapshot.OSDMap.Find(s.ID)
	// An id that Ceph has just allocated is in and has never been up. See isForeignUUID.
	newlyAllocated := osd.New() && bool(osd.In) && osd.UpFrom == 0 && !s.NewOSDFound
	s.ForeignUUID = isForeignUUID(s.UUID, *saved, snapshot.PodInputs.FSID, newlyAllocated) && !ClaimedID(report, s.UUID)

	s.DiskWriter = snapshot.DiskWriters[saved.Host]

	// If the Job has succeeded and its report has not arrived within ReportWait, another report has overwritten it. The Job is
	// then run again to verify the OSD.
	s.readVerification(report, saved.Attempt)
	if s.PrepareJob == plan.Succeeded && s.NewOSDFound && !s.Verified && s.prepareAge > jobs.ReportWait {
		s.PrepareJob = plan.Retry
	}

	observed.JobInputs.Report = snapshot.Reports[spec.StatusMap(saved.Node)]
	observed.JobInputs.Pending = plan.PendingByNode(snapshot.Deployments)[saved.Node]
	if report != nil && report.Result != wire.Done {
		observed.Replaced = report
		s.VolumesText = describeVolumes(report, saved.Record.DB)
		if s.PrepareJob == plan.Failed || s.PrepareJob == plan.Retry {
			s.PrepareProblem = fmt.Sprintf("%s: %s", report.Reason, report.Message)
		}
	}
}

// findNewDisk sets Match to the new disk that the node or the user has chosen. If there is none, ScanPending or DiskQuestion
// may say why.
func (s *facts) findNewDisk(snapshot *view.View, observed *Observed) {
	saved := s.Saved
	pending := observed.JobInputs.Pending

	// A report counts only if its scan knew of exactly the replacements that are pending now.
	report := observed.JobInputs.Report
	hash := reports.PendingHash(pending)
	s.ScanPending = report == nil || s.NodeBusy || hash == "" || report.Labels[names.PendingReplacementsLabel] != hash
	if s.ScanPending {
		return
	}

	// The watch Job ends when the node's disks change. So only a running watch shows that the disks are still those of the report.
	watch := snapshot.Jobs[spec.WatchName(saved.Node)]
	s.ScanPending = !kube.JobUnfinished(watch) || watch.Labels[names.PendingReplacementsLabel] != hash

	devices := snapshot.DevicesOn(saved.Node)
	s.Disks = wire.Identities(devices)
	s.SlotTakenBy = osdInSlot(snapshot, *saved)

	swaps, err := reports.Swaps(report)
	if err != nil {
		s.DiskQuestion = err.Error()
		return
	}
	s.DiskQuestion = swaps.Questions[s.ID]
	if !s.ScanPending { // otherwise the disks may have changed since the evidence was taken
		s.Wipe = swaps.Wipes[s.ID]
	}

	match, ok := swaps.Matches[s.ID]
	if !ok || match.OSD != s.ID || match.Device == "" {
		return
	}

	// The node's match is not trusted if it has the serial number of the old disk, unless its WWN differs. There are two
	// exceptions: the user has named the disk, or the operator has made the request because the disk was swapped.
	old := saved.PartToPull()
	mayBeOldDisk := match.Serial != "" && match.Serial == old.Serial && !hasOtherWWN(devices, match, old)
	oldSerialAllowed := slices.ContainsFunc(pending, func(p wire.Pending) bool {
		concernsThisOSD := p.OSD == s.ID || (saved.Set != nil && saved.Set.Has(p.OSD, p.UUID))
		return concernsThisOSD && (p.With != "" || p.Swapped)
	})
	if oldSerialAllowed || !mayBeOldDisk {
		s.Match = &match
	}
}

// hasOtherWWN reports whether the node has a disk with the serial number of a match, but none with the old disk's WWN.
func hasOtherWWN(devices []wire.Device, match wire.Match, old wire.Part) bool {
	devices = slices.DeleteFunc(slices.Clone(devices), func(d wire.Device) bool { return d.Serial != match.Serial })
	mayBeOld := func(d wire.Device) bool { return d.WWN == "" || d.WWN == old.WWN }
	return old.WWN != "" && len(devices) > 0 && !slices.ContainsFunc(devices, mayBeOld)
}

// osdInSlot names an OSD of the cluster that is not being replaced, and whose data is in the slot of the disk to pull, or returns "".
func osdInSlot(snapshot *view.View, saved plan.SavedState) string {
	old := saved.PartToPull()
	for _, record := range snapshot.OSDs.DisksOn(saved.Node) {
		inSlot := old.ByPath != "" && record.Data.ByPath == old.ByPath
		rebuiltHere := slices.Contains(saved.Set.IDsOr(saved.Record.ID), record.ID)
		if inSlot && !rebuiltHere && inOSDMap(snapshot, record) {
			return fmt.Sprintf("osd.%d", record.ID)
		}
	}
	return ""
}

// reportOf returns the node's report of the OSD's last attempt. If there is none, why describes
// what was found instead.
func reportOf(snapshot *view.View, id int, saved plan.SavedState) (_ *wire.Replaced, why string) {
	const noReport = "its Job has ended without a report of this attempt"
	attempt := saved.Attempt
	report := reports.Replaced(snapshot.Reports[spec.StatusMap(saved.Node)], id)

	switch {
	case attempt == nil || report == nil:
		return nil, noReport
	case report.OSD != id || report.OldUUID != saved.UUID:
		return nil, fmt.Sprintf("%s: the report on node %s is for osd.%d (uuid %s)", noReport, saved.Node, report.OSD, report.OldUUID)
	case report.Attempt != attempt.Number:
		return nil, fmt.Sprintf("%s, number %d: the report on node %s is for number %d", noReport, attempt.Number, saved.Node, report.Attempt)
	case report.Device != saved.DataDevice():
		return nil, fmt.Sprintf("%s: the report on node %s is for the disk %s", noReport, saved.Node, report.Device)
	}
	return report, ""
}

// sawUUID reports whether the attempt has ended with this uuid holding the id. report may be nil.
func sawUUID(report *wire.Replaced, uuid string) bool {
	return report != nil && report.SlotUUID != "" && report.SlotUUID == uuid
}

// LeftIncomplete reports whether the node has created the OSD with this uuid but did not verify it. A
// device scan still finds such an OSD by its tags, although its mkfs may have been interrupted or
// its encryption key may not survive a restart.
func LeftIncomplete(report *wire.Replaced, uuid string) bool {
	return sawUUID(report, uuid) && report.Result != wire.Done && report.Reason != wire.SiblingChanged
}

// ClaimedID reports whether the attempt itself claimed the id with this uuid, as opposed to finding
// it claimed.
func ClaimedID(report *wire.Replaced, uuid string) bool {
	return sawUUID(report, uuid) && report.Result == wire.Failed
}

// isForeignUUID reports whether the id may have been claimed outside this replacement.
//
// The uuid of a raw, unencrypted OSD identifies the OSD that it replaces. ceph-volume uses random uuids, so for other
// OSDs the only sign is newlyAllocated: the id started in, as a first-time id does, and the node has not found the OSD.
// That is enough because Ceph hands out an unpurged id only on explicit request, and remembers its earlier use.
func isForeignUUID(uuid string, saved plan.SavedState, fsid string, newlyAllocated bool) bool {
	switch {
	case saved.Attempt != nil && saved.Attempt.Claimed != "" && saved.Attempt.Claimed == uuid:
		return false
	case saved.IsRawUnencrypted():
		return !volume.IsAttempt(uuid, fsid, saved.UUID)
	}
	return newlyAllocated
}

// readVerification sets Verified and Incomplete from the node's report, or from what the attempt has saved of an earlier report.
// It clears NewOSDFound for an incomplete OSD.
func (s *facts) readVerification(report *wire.Replaced, attempt *plan.Attempt) {
	reportedIncomplete := LeftIncomplete(report, s.UUID)
	savedIncomplete := attempt != nil && attempt.Incomplete == s.UUID
	s.Incomplete = reportedIncomplete && attempt != nil && !savedIncomplete

	// A device scan finds an incomplete OSD by its tags, but that OSD must not be started.
	if reportedIncomplete || savedIncomplete {
		s.NewOSDFound = false
	}

	s.Verified = attempt != nil && attempt.Verified != "" && attempt.Verified == s.UUID
	if report == nil {
		return
	}

	// A change to a sibling's volume fails the attempt, but the new OSD itself has passed its checks by then.
	done := report.Result == wire.Done && report.UUID == s.UUID
	onlySiblingChanged := report.Reason == wire.SiblingChanged && report.SlotUUID == s.UUID
	if done || onlySiblingChanged {
		s.Verified = true
	}
}

// describeVolumes describes the state of the volumes that a failed attempt should have preserved.
func describeVolumes(report *wire.Replaced, db *wire.Part) string {
	var parts []string
	if len(report.Remade) > 0 {
		parts = append(parts, "recreated with the same size, since the rollback had removed them: "+strings.Join(report.Remade, ", "))
	} else if report.DB != nil && db != nil && report.DB.UUID != "" && report.DB.UUID == db.LVUUID {
		parts = append(parts, fmt.Sprintf("its database volume %s/%s is kept", report.DB.VG, report.DB.Name))
	}

	var unchanged []string
	for _, sibling := range report.Siblings {
		name := fmt.Sprintf("osd.%d", sibling.OSD)
		switch {
		case sibling.Changed != "":
			parts = append(parts, fmt.Sprintf("WARNING: the volume %s/%s of %s has changed: %s", sibling.VG, sibling.LV, name, sibling.Changed))
		case !slices.Contains(unchanged, name):
			unchanged = append(unchanged, name)
		}
	}
	if len(unchanged) > 0 {
		parts = append(parts, "the volumes of "+strings.Join(unchanged, ", ")+" on the same device were checked and are unchanged")
	}

	return strings.Join(parts, "; ")
}
