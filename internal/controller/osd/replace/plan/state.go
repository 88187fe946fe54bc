// Package plan decides the next step in replacing, removing or migrating one OSD. sequence.go shows
// where the three differ.
//
// It is pure: State holds only facts that can be read again at any time, and Next maps a State to
// one Action. Anything unknown leads to a wait. The controller rechecks every destructive action
// against live state just before it runs.
//
// next.go lists the steps and selects the phase. Each phase has a file; in order, they are accept.go,
// drain.go or inplace.go (with consent.go), destroy.go, swap.go (with attempt.go), handover.go and start.go. cancel.go ends an operation
// before the OSD is destroyed, and abandon.go after that.
//
// Next returns one step at a time, and is asked again after each. A switch therefore reads as a list of
// preconditions: a case is reached only when all those above it have nothing left to do.
//
// The packages below osd/replace share these terms:
//
//   - A request is an annotation on the OSD's Deployment. It is "accepted" once it has passed validation and the Deployment has
//     a SavedState. It is "withdrawn" when the annotation is removed.
//   - A "set" is a group of OSDs that share the device being replaced. An OSD's "siblings" are the others in its set.
//   - An OSD is "intact" while the OSD map has it with its old uuid, and not as destroyed. It may be down or even dead.
//   - A replacement "in place" skips the drain, because the other OSDs cannot take the data. See inplace.go.
//   - A "consent" is a suffix of the request's value, by which the user accepts a risk. See spec.Consent.
//   - An "attempt" is one try to create the new OSD. It begins by "claiming" a disk, which saves that disk in the SavedState.
//   - The "handover" returns the Deployment to the osd controller, which then starts the new OSD.
package plan

import (
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// JobState is the state of a replacement Job.
type JobState int

// The states of a Job.
const (
	// NoJob means that the Job does not exist.
	NoJob JobState = iota
	// Running means that the Job has not finished.
	Running
	// Succeeded means that the Job succeeded and its result is still valid.
	Succeeded
	// Expired means that the Job succeeded too long ago to rely on.
	Expired
	// Failed means that the Job failed and no retry is due.
	Failed
	// Retry means that the Job failed and a retry is due.
	Retry
	// Terminating means that the Job is being deleted or its pods remain.
	Terminating
	// Stale means that the Job belongs to an earlier replacement of the OSD, or that its pod will never start.
	Stale
)

// deletable reports whether the Job exists and is not being deleted yet.
func (j JobState) deletable() bool { return j != NoJob && j != Terminating }

// JobStates returns every JobState, for exhaustive tests.
func JobStates() []JobState {
	return []JobState{NoJob, Running, Succeeded, Expired, Failed, Retry, Terminating, Stale}
}

// Answer says whether an OSD can be destroyed without losing data.
type Answer int

// The answers. The zero value means that Ceph has not answered.
const (
	Unknown Answer = iota
	Unsafe
	Safe
)

// Liveness says whether an OSD is dead. view.Failure has the definition.
type Liveness int

// The values of Liveness.
const (
	// Undecided means that the OSD has not been down for long, and may be restarting.
	Undecided Liveness = iota
	// MayWork means that the OSD runs, or that something other than its disk keeps it down.
	MayWork
	// NodeAway means that the OSD's node is not in service, so that nothing is known of its disk.
	NodeAway
	// Dead means that the disk has left its node, or that the OSD keeps failing and only its disk explains that.
	Dead
)

// Abandon is the parsed value of names.ReplaceAbandonAnnotation.
type Abandon int

// The values of Abandon.
const (
	NoAbandon Abandon = iota
	// WrongAbandon means that the value is not the confirmation string.
	WrongAbandon
	ConfirmedAbandon
)

// RefusalText returns a refusal as it is stored on the Deployment. A refusal's message must be stable while its cause is unchanged.
func RefusalText(refusal *cephv1.Problem) string { return refusal.Reason + ": " + refusal.Message }

// State holds every input to the next step of one OSD's replacement.
type State struct {
	ID int
	// Namespace is that of the cluster, and Rescan the step that has its nodes scanned again. Both are only for remedies.
	Namespace string
	Rescan    advice.Remedy

	// From the Deployment.

	// Operation is the one in the saved state. Before acceptance, it is the requested one.
	Operation spec.Operation
	// OnlyIfDead is true if the operator has made the request because the OSD is dead: after a swap, or as an automatic removal.
	OnlyIfDead bool
	// SameDisk is true if the OSD is recreated on its own disk, so that no disk is swapped. See SavedState.OnSameDisk.
	SameDisk bool
	// Requested is true if the Deployment has the annotation that requests the operation. After acceptance, any value
	// other than the confirmation string cancels the request.
	Requested bool
	// InProgress and ReadyForSwap reflect the annotations replace-in-progress and replace-ready-for-swap. DoNotReconcile
	// reflects the label do-not-reconcile, which either the user or the replacement has set.
	InProgress, ReadyForSwap, DoNotReconcile bool
	// Hold is the result of kit.HoldDestruction for the Deployment and the PVCs of the old OSD.
	Hold *kit.Wait
	// Saved is nil if there is no saved state; SavedProblem is set if it cannot be parsed.
	Saved        *SavedState
	SavedProblem string
	// Initial is the state that would be saved now; InitialProblem explains why it cannot be built.
	Initial        SavedState
	InitialProblem string
	// Abandon is the user's request to purge the destroyed OSD instead of giving it a new disk.
	Abandon Abandon
	// Replicas is the Deployment's spec.replicas.
	Replicas int32
	// RefusedText is the RefusalText that an earlier reconcile has stored on the Deployment, or "".
	RefusedText string

	// Refusal is the result of this reconcile's validation. It is set if a new request is invalid, or if an accepted request
	// cannot keep its consent to one copy fewer.
	Refusal *cephv1.Problem
	// Unchecked is the read error that prevented the validation, or that prevented the check of the new disk's size.
	Unchecked string

	// Pods names the pods that have the OSD's id, of any owner and in any phase.
	Pods []string
	// StuckPod is why one of those pods does not end by itself, or nil.
	StuckPod *cephv1.Problem
	// PodProblem explains why the OSD's pod does not run, if that is known.
	PodProblem *cephv1.Problem

	// From Ceph.

	// CephAnswered is false if the OSD map could not be read. Unreachable then has the error, and the other values from Ceph
	// are invalid.
	CephAnswered bool
	Unreachable  string
	// Exists is true if the OSD map has the id, even if it is destroyed or belongs to another OSD by now.
	Exists bool
	// Destroyed and New are the OSD map flags. A new OSD has claimed the id and never been up.
	Destroyed, New bool
	Up, In         bool
	// UUID is the uuid that the id has in the OSD map now. The uuid of the old OSD is Saved.UUID.
	UUID string
	// Weight is the override weight (ceph osd reweight), from 0 to 1. It is not the CRUSH weight.
	Weight float64
	// Safety is the answer of ceph osd safe-to-destroy. SafetyWhy explains any answer but Safe.
	Safety    Answer
	SafetyWhy string
	// NoData is true if safe-to-destroy fails only because the OSD is down and has not reported,
	// and the OSD map shows it destroyed, or never in or never up under this uuid. It then holds
	// no data, whatever the state of other PGs.
	NoData bool
	// DrainStalled is true if the OSD is out and not safe to destroy, and no data is moving any more.
	DrainStalled bool
	// PodReady is true if the Deployment has a ready pod, regardless of the OSD map.
	PodReady bool
	// StopRefused is why the disruption budget does not allow the running OSD to stop yet. It is nil if the budget allows
	// the stop, or has not been asked.
	StopRefused *cephv1.Problem
	// LacksData is true if objects are unfound, or PGs wait for an OSD that is down.
	LacksData bool
	// QueueReason explains why the OSD must wait before it is marked out; empty if it may proceed.
	QueueReason string
	// NoRoom explains why the other OSDs cannot take the data of a replacement or of a drain under way, or is "".
	NoRoom string
	// OSDsUp is how many OSDs of the cluster are up. A drain that was ended for lack of room is tried again when it rises.
	OSDsUp int
	// KeyInDoubt means that the encryption key of the OSD or a sibling may be unavailable, so that the OSD might not open
	// its volumes again after a stop.
	KeyInDoubt bool
	// DataElsewhere is whether Ceph has all data without the OSD and its siblings. DataWhy names the PGs that
	// need them, or explains why that is not known. Both are only read for a replacement in place.
	DataElsewhere Answer
	DataWhy       string
	// PGs and Bytes are the OSD's current usage, saved at the start of the drain.
	PGs   int
	Bytes int64
	// UsageKnown is true if PGs and Bytes are known.
	UsageKnown bool

	// For a removal, and for an OSD on PVCs that has been purged or handed over.

	// CrushWeight is the OSD's current CRUSH weight.
	CrushWeight float64
	// EmptyBucket is a CRUSH bucket that held the OSD, is empty now, and is not named by any CRUSH rule. It is "" if there is none.
	EmptyBucket string
	// ForecastPublished is true once the status of the CephCluster shows Saved.Forecast.
	ForecastPublished bool
	// StaleOption is an option that Ceph still has for the purged id, and StaleWho its section and mask.
	StaleWho, StaleOption string

	// From the Jobs and the node's report.

	// CloseJob closes dm-crypt mappings and makes the last checks before the destroy. PrepareJob prepares the new disk, and
	// ZapJob wipes the volumes of a purged OSD.
	CloseJob, PrepareJob, ZapJob JobState
	// CloseProblem, PrepareProblem and ZapProblem explain why the respective Job has failed.
	CloseProblem, PrepareProblem, ZapProblem string
	// CloseRetryAt and ZapRetryAt are the next retry times; zero if none is scheduled.
	CloseRetryAt, ZapRetryAt time.Time
	// HungPod describes a pod that writes to the node's disks and is stuck terminating. JobTrouble is a failure that the node
	// has reported although its Job is still running.
	HungPod, JobTrouble string
	// JobObstacle is what keeps a Job from starting or ending, or nil.
	JobObstacle *cephv1.Problem
	// VolumesText describes the database, WAL and neighboring volumes after a failed attempt; "" if
	// there are none.
	VolumesText string
	// RetryAt is when a failed prepare Job is retried; zero if no retry is scheduled.
	RetryAt time.Time

	// Match is the disk identified as the replacement, or nil. For PVCs, it has only the size of the new data volume.
	Match *wire.Match
	// DiskQuestion is why the node cannot choose or use a new disk without the user, or "". For example, two disks could be
	// meant, or the disk holds old data.
	DiskQuestion string
	// Wipe is set if the disk of DiskQuestion could be used after a wipe.
	Wipe *wire.Wipe
	// SlotTakenBy names another OSD of the cluster that is in the old disk's slot, or is "".
	SlotTakenBy string
	// Disks are the disks reported by the device scan for this replacement.
	Disks []string
	// NewOSDFound is true if the node reports a disk with the id's current uuid and has not reported
	// that OSD as incomplete.
	NewOSDFound bool
	// FoundOnOtherNode names a different node that reports that uuid instead, meaning that the id was
	// purged and reused; otherwise "". For an OSD on PVCs, it can be the same node.
	FoundOnOtherNode string
	// ForeignUUID is true if the id appears to have been claimed outside this replacement.
	ForeignUUID bool
	// Verified is true if the node has confirmed that the OSD is complete and owns all its parts.
	// A device scan only shows that it is tagged.
	Verified bool
	// Incomplete is true if the node reports an incomplete OSD and that is not saved yet.
	Incomplete bool
	// FailureIsFinal is true if the node reports that the last attempt ran and failed. It is not retried until
	// its Job is deleted or another disk appears, because each attempt changes the OSD map.
	FailureIsFinal bool
	// MinSize is the size in bytes that the new disk needs for its share of the data. It may be 0 if Match is large enough.
	MinSize uint64
	// NodeProblem explains why the node cannot run Jobs.
	NodeProblem string
	// NodeCordoned is true if the node is cordoned, and so is not scanned.
	NodeCordoned bool
	// NodeGone is true if a live read shows that the Node was deleted, or is unreachable and declared gone.
	// It is only checked when needed.
	NodeGone bool
	// NodeBusy is true while the node's regular prepare Job runs. A Job started before
	// ready-for-swap is unaware of the replacement and would provision the new disk as a new OSD.
	NodeBusy bool
	// DiskWriter names the Job or pod that is using the node's disks, or is "".
	DiskWriter string
	// ScanPending is true if a new disk may have been inserted that the node has not reported yet.
	ScanPending bool

	// DesiredWeight is the CRUSH weight to set, or 0 for no change; WeightProblem explains why it
	// is not known yet.
	DesiredWeight float64
	WeightProblem string
	// UntriedWeight is the CRUSH weight of a new OSD on a smaller disk if its trial has not begun, and otherwise 0.
	UntriedWeight float64

	PVCs PVCs

	// Siblings are the other OSDs of the set.
	Siblings []Sibling
	// NewDeviceInUse is true once the new metadata device holds a rebuilt OSD's database and is no
	// longer blank.
	NewDeviceInUse bool
	// NonMembers are the OSDs on the device to pull that are not being replaced with this one.
	NonMembers []string
	// Consent is the consent that the OSD and all its remaining siblings have in common, or PartialConsent. If Ceph is
	// unreachable or a new request cannot be checked, it is the OSD's own consent.
	Consent spec.Consent
	// Liveness is Dead only if the OSD and all its remaining siblings are dead. WhyNotDead explains any other value.
	Liveness   Liveness
	WhyNotDead cephv1.Problem
}

// ownsDeployment reports whether the Deployment has the annotation and the label that keep the osd controller from updating it,
// or from starting the OSD again.
func (s State) ownsDeployment() bool { return s.InProgress && s.DoNotReconcile }

// mayRun reports whether the Deployment has replicas, or any pod has the OSD's id.
func (s State) mayRun() bool { return s.Replicas > 0 || len(s.Pods) > 0 }

// leavesVolumes reports whether any of the OSD's volumes may remain on the node after the swap.
func (s State) leavesVolumes() bool { return len(s.Saved.LeftoverLVs()) > 0 }
