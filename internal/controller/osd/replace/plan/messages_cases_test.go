package plan_test

import (
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// messageCase is a state that produces a status message.
type messageCase struct {
	name  string
	state plan.State
}

// messages returns at least one state for each wait reason. The name of a case is its heading in testdata/messages.golden.
func messages() []messageCase {
	retryAt := time.Date(2026, 11, 30, 3, 0, 0, 0, time.UTC)
	withSlot := func(saved *plan.SavedState) {
		saved.Record.Data = wire.Part{Path: "/dev/sdb", Serial: "OLD", ByPath: "/dev/disk/by-path/pci-0000:00:1f.2-ata-2", Slot: "2", LV: "block", VG: "data"}
	}

	// These build the state of osd.5 in one phase each, and then apply a change.
	draining := func(change func(*plan.State)) plan.State {
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			Up:             true,
			UUID:           oldUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			Replicas:       1,
			UsageKnown:     true,
			Saved:          savedState(withSlot, drainStarted),
			Safety:         plan.Unsafe,
			SafetyWhy:      "12 PGs are mapped to osd.5",
		}
		change(&s)
		return s
	}
	stopped := func(change func(*plan.State)) plan.State {
		return draining(func(s *plan.State) {
			s.Replicas, s.Up = 0, false
			change(s)
		})
	}
	destroyed := func(change func(*plan.State)) plan.State {
		return draining(func(s *plan.State) {
			s.Destroyed = true
			s.Up = false
			s.UUID = zeroUUID
			s.Replicas = 0
			s.ReadyForSwap = true
			s.Saved = savedState(withSlot, disksRecorded)
			change(s)
		})
	}
	recreated := func(change func(*plan.State)) plan.State {
		return destroyed(func(s *plan.State) {
			s.Destroyed = false
			s.New = true
			s.UUID = newUUID
			s.Saved = savedState(withSlot, attemptFailed)
			change(s)
		})
	}

	// These change a state or its saved state.
	withNVMeDB := func(saved *plan.SavedState) {
		saved.Record.DB = &wire.Part{
			Path:   "/dev/fast/db",
			Serial: "NVME",
			ByPath: "/dev/disk/by-path/pci-0000:01:00.0-nvme-1",
			VG:     "fast",
			LV:     "db",
			LVUUID: "db-1",
			Size:   1 << 30,
		}
	}
	addSibling := func(s *plan.State, change func(*plan.Sibling)) {
		m := plan.Sibling{ID: 4, UUID: siblingUUID, Joined: true, Requested: true}
		change(&m)
		s.Siblings = append(s.Siblings, m)
	}
	inSet := func(s *plan.State, kind plan.SetKind) {
		inSetOfKind(kind)(s.Saved)
		withNVMeDB(s.Saved)
	}
	diskMissing := func(saved *plan.SavedState) {
		saved.Attempt = &plan.Attempt{
			Number: 1,
			Device: "/dev/sdx",
			Serial: "NEW",
			Failed: "preparing the new disk /dev/sdx (serial NEW) failed: DiskMissing: this node has no /dev/sdx",
		}
	}
	lossAccepted := func(s *plan.State) {
		s.Consent = spec.AcceptLoss
		s.DataElsewhere = plan.Unsafe
		s.Liveness = plan.Dead
		s.ReadyForSwap = true
		s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
		inSet(s, plan.OnMetadata)
		inPlaceAndDead(s.Saved)
		s.Saved.Attempt = &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
		addSibling(s, func(m *plan.Sibling) { m.InPlace, m.Stopped = true, true })
	}

	// deadInPlace builds the state of a dead OSD that is replaced in place.
	deadInPlace := func(change func(*plan.State)) plan.State {
		return draining(func(s *plan.State) {
			s.Up = false
			s.DataElsewhere = plan.Safe
			s.Saved = savedState(withSlot, disksRecorded, inPlace)
			s.Liveness = plan.Dead
			change(s)
		})
	}
	stuckPod := &cephv1.Problem{
		Message: "node n1 is unreachable, so the pod may still be running",
		Remedy:  advice.Do("switch the node off and taint it with node.kubernetes.io/out-of-service, or bring it back"),
	}

	return []messageCase{
		{name: "labeled do-not-reconcile by the user", state: plan.State{ID: 5, Requested: true, DoNotReconcile: true}},
		{
			name:  "a request while Ceph is unreachable",
			state: plan.State{ID: 5, Requested: true, Unreachable: "connecting to the mons: timed out after 10 s"},
		},
		{
			name:  "a request that cannot be checked",
			state: plan.State{ID: 5, Requested: true, CephAnswered: true, Unchecked: "osd df: no mgr is active"},
		},
		{
			name:  "a request for an OSD whose node is gone",
			state: plan.State{ID: 5, Requested: true, CephAnswered: true, InitialProblem: "the node n1 of osd.5 does not exist"},
		},
		{
			name: "a refused request",
			state: plan.State{
				ID:           5,
				Requested:    true,
				CephAnswered: true,
				Refusal:      &cephv1.Problem{Reason: "InsufficientCapacity", Message: "osd.5 can never become safe to destroy: ..."},
				RefusedText:  "InsufficientCapacity: osd.5 can never become safe to destroy: ...",
			},
		},
		{
			name: "a saved state that cannot be read",
			state: draining(func(s *plan.State) {
				s.Saved = nil
				s.SavedProblem = "reading the saved replacement state: unexpected end of JSON input"
			}),
		},
		{name: "no saved state", state: draining(func(s *plan.State) { s.Saved = nil })},
		{name: "no saved state, destroyed", state: destroyed(func(s *plan.State) { s.Saved = nil })},
		{
			name: "Ceph is unreachable",
			state: draining(func(s *plan.State) {
				s.CephAnswered, s.Unreachable = false, "connecting to the mons: timed out after 10 s"
			}),
		},
		{
			name: "queued",
			state: draining(func(s *plan.State) {
				s.In = true
				s.QueueReason = "it waits for osd.3: together, pool data keeps 3 copies in different failure domains of type host, and without it only 2 are left"
			}),
		},
		{name: "usage unknown", state: draining(func(s *plan.State) { s.Saved.Drain, s.UsageKnown = nil, false })},
		{name: "draining", state: draining(func(*plan.State) {})},
		{
			name: "draining, safety unknown",
			state: draining(func(s *plan.State) {
				s.Safety = plan.Unknown
				s.SafetyWhy = "no mgr is active"
			}),
		},
		{name: "draining, abandoned too early", state: draining(func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon })},
		{name: "nowhere to drain", state: draining(func(s *plan.State) { s.DrainStalled = true })},
		{
			name: "nowhere to drain, a metadata device",
			state: draining(func(s *plan.State) {
				inSet(s, plan.OnMetadata)
				s.DrainStalled = true
				addSibling(s, func(m *plan.Sibling) { m.Running = true })
			}),
		},
		{
			name: "the pod stays",
			state: stopped(func(s *plan.State) {
				s.Pods = []string{"rook-ceph-osd-5-x"}
				s.StuckPod = stuckPod
			}),
		},
		{name: "the pod ends", state: stopped(func(s *plan.State) { s.Pods = []string{"rook-ceph-osd-5-x"} })},
		{name: "stopped, and not safe", state: stopped(func(*plan.State) {})},
		{
			name: "closing",
			state: stopped(func(s *plan.State) {
				s.Safety = plan.Safe
				s.CloseJob = plan.Running
				encrypted(s.Saved)
			}),
		},
		{
			name: "closing, the node is not ready",
			state: stopped(func(s *plan.State) {
				s.Safety = plan.Safe
				s.CloseJob = plan.Running
				s.NodeProblem = "node n1 is not ready"
				encrypted(s.Saved)
			}),
		},
		{
			name: "closing, an earlier Job",
			state: stopped(func(s *plan.State) {
				s.Safety = plan.Safe
				s.CloseJob = plan.Terminating
				encrypted(s.Saved)
			}),
		},
		{
			name: "closing has failed",
			state: stopped(func(s *plan.State) {
				s.Safety = plan.Safe
				s.CloseJob = plan.Failed
				s.CloseProblem = "data-block: device is held by process 4711 (ceph-osd)"
				s.CloseRetryAt = retryAt
				encrypted(s.Saved)
			}),
		},
		{
			name: "closing, and a pod hangs",
			state: stopped(func(s *plan.State) {
				s.Safety = plan.Safe
				s.CloseJob = plan.Running
				s.HungPod = "the pod rook-ceph-osd-close-5-x on node n1 should have terminated at 03:00:00 UTC but is still running"
				encrypted(s.Saved)
			}),
		},
		{
			name: "the node is gone before closing",
			state: stopped(func(s *plan.State) {
				s.Safety = plan.Safe
				s.NodeProblem = "node n1 does not exist"
				encrypted(s.Saved)
			}),
		},
		{
			name: "cancelling",
			state: draining(func(s *plan.State) {
				s.Requested = false
				s.CloseJob = plan.Terminating
			}),
		},
		{name: "destroyed, during a device scan", state: destroyed(func(s *plan.State) { s.ReadyForSwap, s.NodeBusy = false, true })},
		{name: "the node is being scanned", state: destroyed(func(s *plan.State) { s.ScanPending = true })},
		{
			name: "the scan has met a stalled disk",
			state: destroyed(func(s *plan.State) {
				s.ScanPending = true
				s.JobTrouble = "Job rook-ceph-osd-prepare-n1 has not ended, and the node has reported: sdc (serial S3): reading /dev/sdc: no answer within 10s"
			}),
		},
		{
			name: "the node is being scanned before a retry",
			state: destroyed(func(s *plan.State) {
				s.ScanPending = true
				s.Saved = savedState(withSlot, attemptFailed)
			}),
		},
		{name: "the new disk has disappeared", state: destroyed(func(s *plan.State) { s.Saved = savedState(withSlot, attemptFailed) })},
		{
			name: "another Job uses the node's disks",
			state: destroyed(func(s *plan.State) {
				s.Saved = savedState(withSlot, attemptStarted)
				s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
				s.DiskWriter = "Job rook-ceph-osd-replace-4"
			}),
		},
		{name: "too late to cancel", state: destroyed(func(s *plan.State) { s.Requested = false })},
		{name: "the disk may be pulled", state: destroyed(func(*plan.State) {})},
		{name: "the disk may be pulled, and the abandon annotation has a wrong value", state: destroyed(func(s *plan.State) { s.Abandon = plan.WrongAbandon })},
		{name: "the node is gone", state: destroyed(func(s *plan.State) { s.NodeProblem = "node n1 is not ready" })},
		{
			name: "the node has a question about the new disk",
			state: destroyed(func(s *plan.State) {
				s.DiskQuestion = "the disk in its slot is still the old one, /dev/sdb (serial OLD), wiped; " +
					"pull it, or name it with castellan.ceph.io/replace-osd-with to use it again"
			}),
		},
		{
			name: "too small",
			state: destroyed(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				addSibling(s, func(m *plan.Sibling) { m.OldOSDGone = true })
				s.MinSize = 2 << 40
				s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW", Size: 1 << 40}
			}),
		},
		{
			name: "preparing",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Running
				s.Saved = savedState(withSlot, attemptStarted)
			}),
		},
		{
			name: "preparing, and the node is not ready",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Running
				s.NodeProblem = "node n1 is not ready"
				s.Saved = savedState(withSlot, attemptStarted)
			}),
		},
		{
			name: "preparing, an earlier Job",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Terminating
				s.Saved = savedState(withSlot, attemptStarted)
			}),
		},
		{
			name: "failed",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = savedState(withSlot, attemptFailed)
				s.RetryAt = retryAt
			}),
		},
		{
			name: "failed, as the node reports",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = savedState(withSlot, attemptFailed)
				s.FailureIsFinal = true
				s.PrepareProblem = "PrepareFailed: mkfs: Input/output error"
			}),
		},
		{
			name: "failed, and the next disk holds data",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = savedState(withSlot, attemptFailed)
				s.DiskQuestion = "the disk in its slot is another one, /dev/sdy, but it holds a ext4 signature"
			}),
		},
		{
			name: "failed, with a database",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = savedState(withSlot, attemptFailed)
				s.RetryAt = retryAt
				s.VolumesText = "recreated with the same size, since the rollback had removed them: fast/db; " +
					"the volumes of osd.6, osd.7 on the same device were checked and are unchanged"
			}),
		},
		{
			name: "failed, the id is lost",
			state: destroyed(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.PrepareJob = plan.Failed
				s.Saved = savedState(withSlot, idLost)
				s.RetryAt = retryAt
			}),
		},
		{
			name: "the id is claimed externally",
			state: recreated(func(s *plan.State) {
				s.PrepareJob = plan.Retry
				s.ForeignUUID = true
			}),
		},
		{name: "failed, the id is claimed", state: recreated(func(s *plan.State) { s.PrepareJob, s.RetryAt = plan.Failed, retryAt })},
		{
			name: "failed, the id is claimed, and PGs are mapped to it",
			state: recreated(func(s *plan.State) {
				s.PrepareJob = plan.Retry
				s.SafetyWhy = "PGs are mapped to it"
			}),
		},
		{
			name: "found, and not verified",
			state: recreated(func(s *plan.State) {
				s.NewOSDFound = true
				s.PrepareJob = plan.Failed
				s.RetryAt = retryAt
				s.PrepareProblem = "its Job has ended without a report of this attempt"
			}),
		},
		{
			name: "found, and waiting for its report",
			state: recreated(func(s *plan.State) {
				s.NewOSDFound = true
				s.PrepareJob = plan.Succeeded
			}),
		},
		{
			name: "found, and the node is gone",
			state: recreated(func(s *plan.State) {
				s.NewOSDFound = true
				s.NodeProblem = "node n1 does not exist"
			}),
		},
		{
			name: "incomplete, and it has run",
			state: recreated(func(s *plan.State) {
				s.Saved = savedState(withSlot, attemptIncomplete)
				s.New = false
			}),
		},
		{
			name: "created externally",
			state: recreated(func(s *plan.State) {
				s.Saved = savedState(withSlot)
				s.NewOSDFound = true
			}),
		},
		{name: "created, and not reported", state: recreated(func(s *plan.State) { s.PrepareJob = plan.Succeeded })},
		{
			name: "starting",
			state: destroyed(func(s *plan.State) {
				s.Destroyed = false
				s.UUID = newUUID
				s.Replicas = 1
				s.Saved = savedState(withSlot, handedOver)
			}),
		},
		{
			name: "up and not in",
			state: destroyed(func(s *plan.State) {
				s.Destroyed = false
				s.UUID = newUUID
				s.Up = true
				s.Saved = savedState(withSlot, handedOver)
			}),
		},
		{
			name: "up and in, with an unknown weight",
			state: destroyed(func(s *plan.State) {
				s.Destroyed = false
				s.UUID = newUUID
				s.Up = true
				s.In = true
				s.WeightProblem = "its size has not been reported yet"
				s.Saved = savedState(withSlot, handedOver)
			}),
		},
		{
			name: "purged by hand, an earlier Job",
			state: destroyed(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.PrepareJob = plan.Terminating
			}),
		},
		{
			name: "abandoned, a Job runs",
			state: destroyed(func(s *plan.State) {
				s.Abandon = plan.ConfirmedAbandon
				s.PrepareJob = plan.Running
				s.Saved = savedState(withSlot, attemptStarted)
			}),
		},
		{name: "abandoned, not safe to purge", state: destroyed(func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon })},
		{
			name: "abandoned, wiping",
			state: destroyed(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.Abandon = plan.ConfirmedAbandon
				s.ZapJob = plan.Running
				withNVMeDB(s.Saved)
			}),
		},
		{
			name: "abandoned, wiping has failed",
			state: destroyed(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.Abandon = plan.ConfirmedAbandon
				s.ZapJob = plan.Failed
				s.ZapProblem = "lvremove fast/db: in use"
				s.ZapRetryAt = retryAt
				withNVMeDB(s.Saved)
			}),
		},
		{
			name: "abandoned, the node is gone",
			state: destroyed(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.Abandon = plan.ConfirmedAbandon
				s.NodeProblem = "node n1 does not exist"
				withNVMeDB(s.Saved)
			}),
		},
		{
			name: "a set: a sibling is not accepted yet",
			state: draining(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				addSibling(s, func(m *plan.Sibling) { m.Joined = false })
			}),
		},
		{
			name: "a set: a sibling cannot join",
			state: draining(func(s *plan.State) {
				inSet(s, plan.OnMetadata)
				addSibling(s, func(m *plan.Sibling) {
					m.Joined = false
					m.NotJoinedReason = "somebody has set the label ceph.rook.io/do-not-reconcile on its Deployment"
				})
			}),
		},
		{
			name: "a set: a sibling is cancelled",
			state: draining(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				addSibling(s, func(m *plan.Sibling) { m.Requested = false })
			}),
		},
		{
			name: "a set: a non-member",
			state: draining(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				s.NonMembers = []string{"osd.9"}
				addSibling(s, func(*plan.Sibling) {})
			}),
		},
		{
			name: "a set: drained before the others",
			state: draining(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				s.Safety = plan.Safe
				addSibling(s, func(m *plan.Sibling) { m.Safe = plan.Unsafe })
			}),
		},
		{
			name: "a set: stopped before the others",
			state: stopped(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				s.Safety = plan.Safe
				addSibling(s, func(m *plan.Sibling) { m.Safe = plan.Safe })
			}),
		},
		{
			name: "a set: destroyed before the others",
			state: destroyed(func(s *plan.State) {
				s.ReadyForSwap = false
				inSet(s, plan.OnDisk)
				addSibling(s, func(m *plan.Sibling) { m.Stopped = true })
			}),
		},
		{
			name: "a set: destroyed, and the siblings are cancelled",
			state: destroyed(func(s *plan.State) {
				s.ReadyForSwap, s.Requested = false, false
				inSet(s, plan.OnMetadata)
				addSibling(s, func(m *plan.Sibling) {
					m.Joined = false
					m.NotJoinedReason = "its annotation is missing"
				})
			}),
		},
		{
			name: "a set: a sibling is prepared first",
			state: destroyed(func(s *plan.State) {
				s.Saved = savedState(withSlot, attemptStarted)
				inSet(s, plan.OnDisk)
				s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
				addSibling(s, func(m *plan.Sibling) {
					m.OldOSDGone = true
					m.MayStartAttempt = true
					m.Attempt = s.Saved.Attempt
				})
			}),
		},
		{
			name: "a set: prepared before the others",
			state: recreated(func(s *plan.State) {
				inSet(s, plan.OnDisk)
				s.PrepareJob = plan.Succeeded
				s.NewOSDFound = true
				s.Verified = true
				s.Saved.Attempt.Verified = newUUID
				addSibling(s, func(m *plan.Sibling) { m.OldOSDGone = true })
			}),
		},
		{
			name: "a working disk that cannot be drained",
			state: draining(func(s *plan.State) {
				s.In = true
				s.NoRoom = "only 2 hosts are left"
				s.Saved = savedState(withSlot, drainStarted)
			}),
		},
		{
			name: "a drain that would overfill another OSD",
			state: draining(func(s *plan.State) {
				s.In = true
				s.Saved = savedState(withSlot, drainStarted)
				s.Saved.Drain = &plan.Drain{NoRoom: "the drain would make osd.4 91% full, above the nearfull ratio of 85%"}
			}),
		},
		{
			name: "a working disk may be pulled",
			state: deadInPlace(func(s *plan.State) {
				s.Liveness = plan.Undecided
				s.Consent = spec.OneCopyFewer
				s.Replicas = 0
				s.ReadyForSwap = true
				inPlaceWithConsent(s.Saved)
			}),
		},
		{
			name: "a disk on a cordoned node",
			state: deadInPlace(func(s *plan.State) {
				s.Liveness = plan.NodeAway
				s.WhyNotDead.Message = "node n1 is not ready, is cordoned or is in maintenance"
			}),
		},
		{
			name: "a dead disk that PGs need",
			state: deadInPlace(func(s *plan.State) {
				s.DataElsewhere = plan.Unsafe
				s.DataWhy = `5 of the 16 PGs of pool "scratch"`
			}),
		},
		{
			name: "a dead disk, and old statistics",
			state: deadInPlace(func(s *plan.State) {
				s.DataElsewhere = plan.Unknown
				s.DataWhy = "no PG has been reported since the OSD went down"
			}),
		},
		{name: "a dead disk may be pulled", state: deadInPlace(func(s *plan.State) { s.ReadyForSwap = true })},
		{
			name: "a dead disk's slot has another OSD",
			state: deadInPlace(func(s *plan.State) {
				s.ReadyForSwap = true
				s.SlotTakenBy = "osd.3"
			}),
		},
		{
			name: "a disk that may not be dead",
			state: deadInPlace(func(s *plan.State) {
				s.Liveness = plan.Undecided
				s.WhyNotDead.Message = "it counts as dead if it is still down at 12:05:00 UTC"
			}),
		},
		{
			name: "a dead PVC",
			state: deadInPlace(func(s *plan.State) {
				s.Saved.Record.Volumes = &wire.Volumes{}
				s.PVCs.New = "set-data-0-x"
			}),
		},
		{
			name: "a dead device, and the node checks that it is lost",
			state: stopped(func(s *plan.State) {
				lossAccepted(s)
				s.CloseJob = plan.Running
			}),
		},
		{
			name: "the new disk has failed its check",
			state: stopped(func(s *plan.State) {
				lossAccepted(s)
				s.Consent = spec.NoConsent
				s.DataElsewhere = plan.Safe
				s.CloseJob = plan.Failed
				s.CloseProblem = "/dev/sdx cannot be written to"
				s.CloseRetryAt = retryAt
			}),
		},
		{
			name: "a dead device that can be read",
			state: stopped(func(s *plan.State) {
				lossAccepted(s)
				s.CloseJob, s.CloseRetryAt = plan.Failed, retryAt
				s.CloseProblem = "osd.5: /dev/nvme0n1 (serial NVME) can be read, and is, or may be, the metadata device or a part of it: " +
					"what is on it is not lost; look why its OSDs do not run, or pull it to give it up"
			}),
		},
		{
			name: "the new metadata device has failed",
			state: destroyed(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = savedState(withSlot, diskMissing)
				s.RetryAt = retryAt
				inSet(s, plan.OnMetadata)
			}),
		},
		{
			name: "a second metadata device that a sibling has not claimed yet",
			state: destroyed(func(s *plan.State) {
				s.Saved = savedState(withSlot, attemptStarted)
				inSet(s, plan.OnMetadata)
				s.Siblings = []plan.Sibling{{ID: 6, UUID: siblingUUID, Joined: true, OldOSDGone: true}}
			}),
		},
	}
}
