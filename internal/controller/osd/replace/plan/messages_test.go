package plan_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

var update = flag.Bool("update", false, "update the golden files")

// messageCase is a state that produces a status message.
type messageCase struct {
	name  string
	state plan.State
}

// messages returns at least one state for each wait reason.
func messages() []messageCase {
	at := time.Date(2026, 11, 30, 3, 0, 0, 0, time.UTC)
	full := func(n *plan.SavedState) {
		n.Record.Data = wire.Part{Path: "/dev/sdb", Serial: "OLD", ByPath: "/dev/disk/by-path/pci-0000:00:1f.2-ata-2", Slot: "2", LV: "block", VG: "data"}
	}
	base := func(change func(*plan.State)) plan.State {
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
			Saved:          note(full, drained),
			Safety:         plan.Unsafe,
			SafetyWhy:      "12 PGs are mapped to osd.5",
		}
		change(&s)
		return s
	}
	stopped := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Replicas, s.Up = 0, false
			change(s)
		})
	}
	slot := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Destroyed = true
			s.Up = false
			s.UUID = zero
			s.Replicas = 0
			s.ReadyForSwap = true
			s.Saved = note(full, settled)
			change(s)
		})
	}
	recreated := func(change func(*plan.State)) plan.State {
		return slot(func(s *plan.State) {
			s.Destroyed = false
			s.New = true
			s.UUID = newUUID
			s.Saved = note(full, failed)
			change(s)
		})
	}
	fast := func(n *plan.SavedState) {
		n.Record.DB = &wire.Part{
			Path:   "/dev/fast/db",
			Serial: "NVME",
			ByPath: "/dev/disk/by-path/pci-0000:01:00.0-nvme-1",
			VG:     "fast",
			LV:     "db",
			LVUUID: "db-1",
			Size:   1 << 30,
		}
	}
	sibling := func(s *plan.State, change func(*plan.Sibling)) {
		m := plan.Sibling{Member: plan.Member{ID: 4, UUID: siblingUUID}, Joined: true, Requested: true}
		change(&m)
		s.Siblings = append(s.Siblings, m)
	}
	pair := func(s *plan.State, kind plan.SetKind) {
		together(kind)(s.Saved)
		fast(s.Saved)
	}
	was := func(n *plan.SavedState) {
		n.Attempt = &plan.Attempt{
			Number: 1,
			Device: "/dev/sdx",
			Serial: "NEW",
			Failed: "preparing the new disk /dev/sdx (serial NEW) failed: DiskMissing: this node has no /dev/sdx",
		}
	}
	resigned := func(s *plan.State) {
		s.Consent = spec.AcceptLoss
		s.DataElsewhere = plan.Unsafe
		s.Liveness = plan.Dead
		s.ReadyForSwap = true
		s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
		pair(s, plan.OnMetadata)
		deviceFailed(s.Saved)
		s.Saved.Attempt = &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
		sibling(s, func(m *plan.Sibling) { m.InPlace, m.Stopped = true, true })
	}
	dead := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Up = false
			s.DataElsewhere = plan.Safe
			s.Saved = note(full, settled, inPlace)
			s.Liveness = plan.Dead
			change(s)
		})
	}
	const hint = "node n1 is unreachable, so the pod may still be running: " +
		"switch the node off and taint it with node.kubernetes.io/out-of-service, or bring it back"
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
				Refusal:      &plan.Refusal{Reason: "InsufficientCapacity", Message: "osd.5 can never become safe to destroy: ..."},
				RefusedText:  "InsufficientCapacity: osd.5 can never become safe to destroy: ...",
			},
		},
		{
			name: "a note that cannot be read",
			state: base(func(s *plan.State) {
				s.Saved = nil
				s.SavedProblem = "reading the saved replacement state: unexpected end of JSON input"
			}),
		},
		{name: "no saved state", state: base(func(s *plan.State) { s.Saved = nil })},
		{name: "no saved state, destroyed", state: slot(func(s *plan.State) { s.Saved = nil })},
		{
			name: "Ceph is unreachable",
			state: base(func(s *plan.State) {
				s.CephAnswered, s.Unreachable = false, "connecting to the mons: timed out after 10 s"
			}),
		},
		{
			name: "queued",
			state: base(func(s *plan.State) {
				s.In = true
				s.QueueReason = "it waits for osd.3: together, pool data keeps 3 copies in different failure domains of type host, and without it only 2 are left"
			}),
		},
		{name: "usage unknown", state: base(func(s *plan.State) { s.Saved.Drain, s.UsageKnown = nil, false })},
		{name: "draining", state: base(func(*plan.State) {})},
		{
			name: "draining, safety unknown",
			state: base(func(s *plan.State) {
				s.Safety = plan.Unknown
				s.SafetyWhy = "no mgr is active"
			}),
		},
		{name: "draining, given up too early", state: base(func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon })},
		{name: "nowhere to drain", state: base(func(s *plan.State) { s.DrainStalled = true })},
		{
			name: "nowhere to drain, a metadata device",
			state: base(func(s *plan.State) {
				pair(s, plan.OnMetadata)
				s.DrainStalled = true
				sibling(s, func(m *plan.Sibling) { m.Running = true })
			}),
		},
		{
			name: "the pod stays",
			state: stopped(func(s *plan.State) {
				s.Pods = []string{"rook-ceph-osd-5-x"}
				s.PodsHint = hint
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
				s.CloseRetryAt = at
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
			state: base(func(s *plan.State) {
				s.Requested = false
				s.CloseJob = plan.Terminating
			}),
		},
		{name: "destroyed, during a device scan", state: slot(func(s *plan.State) { s.ReadyForSwap, s.NodeBusy = false, true })},
		{name: "the node is being scanned", state: slot(func(s *plan.State) { s.ScanPending = true })},
		{
			name: "the scan has met a stalled disk",
			state: slot(func(s *plan.State) {
				s.ScanPending = true
				s.JobTrouble = "Job rook-ceph-osd-prepare-n1 has not ended, and the node has reported: sdc (serial S3): reading /dev/sdc: no answer within 10s"
			}),
		},
		{
			name: "the node is being scanned before a retry",
			state: slot(func(s *plan.State) {
				s.ScanPending = true
				s.Saved = note(full, failed)
			}),
		},
		{name: "the new disk has disappeared", state: slot(func(s *plan.State) { s.Saved = note(full, failed) })},
		{
			name: "another Job uses the node's disks",
			state: slot(func(s *plan.State) {
				s.Saved = note(full, tried)
				s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
				s.DiskWriter = "Job rook-ceph-osd-replace-4"
			}),
		},
		{name: "too late to cancel", state: slot(func(s *plan.State) { s.Requested = false })},
		{name: "pull it", state: slot(func(*plan.State) {})},
		{name: "pull it, given up by the wrong word", state: slot(func(s *plan.State) { s.Abandon = plan.WrongAbandon })},
		{name: "the node is gone", state: slot(func(s *plan.State) { s.NodeProblem = "node n1 is not ready" })},
		{
			name: "a question",
			state: slot(func(s *plan.State) {
				s.DiskQuestion = "the disk in its slot is still the old one, /dev/sdb (serial OLD), wiped; " +
					"pull it, or name it with castellan.ceph.io/replace-osd-with to use it again"
			}),
		},
		{
			name: "too small",
			state: slot(func(s *plan.State) {
				pair(s, plan.OnDisk)
				sibling(s, func(m *plan.Sibling) { m.OldOSDGone = true })
				s.MinSize = 2 << 40
				s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW", Size: 1 << 40}
			}),
		},
		{
			name: "preparing",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Running
				s.Saved = note(full, tried)
			}),
		},
		{
			name: "preparing, and the node is not ready",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Running
				s.NodeProblem = "node n1 is not ready"
				s.Saved = note(full, tried)
			}),
		},
		{
			name: "preparing, an earlier Job",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Terminating
				s.Saved = note(full, tried)
			}),
		},
		{
			name: "failed",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = note(full, failed)
				s.RetryAt = at
			}),
		},
		{
			name: "failed, as the node reports",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = note(full, failed)
				s.FailureIsFinal = true
				s.PrepareProblem = "PrepareFailed: mkfs: Input/output error"
			}),
		},
		{
			name: "failed, and the next disk holds data",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = note(full, failed)
				s.DiskQuestion = "the disk in its slot is another one, /dev/sdy, but it holds a ext4 signature"
			}),
		},
		{
			name: "failed, with a database",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = note(full, failed)
				s.RetryAt = at
				s.VolumesText = "recreated with the same size, since the rollback had removed them: fast/db; " +
					"the volumes of osd.6, osd.7 on the same device were checked and are unchanged"
			}),
		},
		{
			name: "failed, the id is lost",
			state: slot(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.PrepareJob = plan.Failed
				s.Saved = note(full, lost)
				s.RetryAt = at
			}),
		},
		{
			name: "the id is claimed externally",
			state: recreated(func(s *plan.State) {
				s.PrepareJob = plan.Retry
				s.ForeignUUID = true
			}),
		},
		{name: "failed, the id is claimed", state: recreated(func(s *plan.State) { s.PrepareJob, s.RetryAt = plan.Failed, at })},
		{
			name: "failed, the id is claimed, and PGs are mapped to it",
			state: recreated(func(s *plan.State) {
				s.PrepareJob = plan.Retry
				s.SafetyWhy = "PGs are mapped to it"
			}),
		},
		{
			name: "found, and not proven",
			state: recreated(func(s *plan.State) {
				s.NewOSDFound = true
				s.PrepareJob = plan.Failed
				s.RetryAt = at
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
				s.Saved = note(full, unproven)
				s.New = false
			}),
		},
		{
			name: "created externally",
			state: recreated(func(s *plan.State) {
				s.Saved = note(full)
				s.NewOSDFound = true
			}),
		},
		{name: "made, and not reported", state: recreated(func(s *plan.State) { s.PrepareJob = plan.Succeeded })},
		{
			name: "starting",
			state: slot(func(s *plan.State) {
				s.Destroyed = false
				s.UUID = newUUID
				s.Replicas = 1
				s.Saved = note(full, replaced)
			}),
		},
		{
			name: "up and not in",
			state: slot(func(s *plan.State) {
				s.Destroyed = false
				s.UUID = newUUID
				s.Up = true
				s.Saved = note(full, replaced)
			}),
		},
		{
			name: "up and in, and not weighed",
			state: slot(func(s *plan.State) {
				s.Destroyed = false
				s.UUID = newUUID
				s.Up = true
				s.In = true
				s.WeightProblem = "its size has not been reported yet"
				s.Saved = note(full, replaced)
			}),
		},
		{
			name: "purged by hand, an earlier Job",
			state: slot(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.PrepareJob = plan.Terminating
			}),
		},
		{
			name: "given up, a Job runs",
			state: slot(func(s *plan.State) {
				s.Abandon = plan.ConfirmedAbandon
				s.PrepareJob = plan.Running
				s.Saved = note(full, tried)
			}),
		},
		{name: "given up, not safe to purge", state: slot(func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon })},
		{
			name: "given up, wiping",
			state: slot(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.Abandon = plan.ConfirmedAbandon
				s.ZapJob = plan.Running
				fast(s.Saved)
			}),
		},
		{
			name: "given up, wiping has failed",
			state: slot(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.Abandon = plan.ConfirmedAbandon
				s.ZapJob = plan.Failed
				s.ZapProblem = "lvremove fast/db: in use"
				s.ZapRetryAt = at
				fast(s.Saved)
			}),
		},
		{
			name: "given up, the node is gone",
			state: slot(func(s *plan.State) {
				s.Exists = false
				s.Destroyed = false
				s.Abandon = plan.ConfirmedAbandon
				s.NodeProblem = "node n1 does not exist"
				fast(s.Saved)
			}),
		},
		{
			name: "a set: another is not accepted",
			state: base(func(s *plan.State) {
				pair(s, plan.OnDisk)
				sibling(s, func(m *plan.Sibling) { m.Joined = false })
			}),
		},
		{
			name: "a set: another cannot be",
			state: base(func(s *plan.State) {
				pair(s, plan.OnMetadata)
				sibling(s, func(m *plan.Sibling) {
					m.Joined = false
					m.NotJoinedReason = "somebody has set the label ceph.rook.io/do-not-reconcile on its Deployment"
				})
			}),
		},
		{
			name: "a set: another was taken back",
			state: base(func(s *plan.State) {
				pair(s, plan.OnDisk)
				sibling(s, func(m *plan.Sibling) { m.Requested = false })
			}),
		},
		{
			name: "a set: a non-member",
			state: base(func(s *plan.State) {
				pair(s, plan.OnDisk)
				s.NonMembers = []string{"osd.9"}
				sibling(s, func(*plan.Sibling) {})
			}),
		},
		{
			name: "a set: drained before the others",
			state: base(func(s *plan.State) {
				pair(s, plan.OnDisk)
				s.Safety = plan.Safe
				sibling(s, func(m *plan.Sibling) { m.Safe = plan.Unsafe })
			}),
		},
		{
			name: "a set: stopped before the others",
			state: stopped(func(s *plan.State) {
				pair(s, plan.OnDisk)
				s.Safety = plan.Safe
				sibling(s, func(m *plan.Sibling) { m.Safe = plan.Safe })
			}),
		},
		{
			name: "a set: destroyed before the others",
			state: slot(func(s *plan.State) {
				s.ReadyForSwap = false
				pair(s, plan.OnDisk)
				sibling(s, func(m *plan.Sibling) { m.Stopped = true })
			}),
		},
		{
			name: "a set: destroyed, and the others taken back",
			state: slot(func(s *plan.State) {
				s.ReadyForSwap, s.Requested = false, false
				pair(s, plan.OnMetadata)
				sibling(s, func(m *plan.Sibling) {
					m.Joined = false
					m.NotJoinedReason = "its annotation is missing"
				})
			}),
		},
		{
			name: "a set: another comes first",
			state: slot(func(s *plan.State) {
				s.Saved = note(full, tried)
				pair(s, plan.OnDisk)
				s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
				sibling(s, func(m *plan.Sibling) {
					m.OldOSDGone = true
					m.MayStartAttempt = true
					m.Attempt = s.Saved.Attempt
				})
			}),
		},
		{
			name: "a set: the whole disk is awaited",
			state: recreated(func(s *plan.State) {
				pair(s, plan.OnDisk)
				s.PrepareJob = plan.Succeeded
				s.NewOSDFound = true
				s.Verified = true
				s.Saved.Attempt.Verified = newUUID
				sibling(s, func(m *plan.Sibling) { m.OldOSDGone = true })
			}),
		},
		{
			name: "a working disk that cannot be drained",
			state: base(func(s *plan.State) {
				s.In = true
				s.NoRoom = "only 2 hosts are left"
				s.Saved = note(full, drained)
			}),
		},
		{
			name: "a drain that would overfill another OSD",
			state: base(func(s *plan.State) {
				s.In = true
				s.Saved = note(full, drained)
				s.Saved.Drain = &plan.Drain{NoRoom: "the drain would make osd.4 91% full, above the nearfull ratio of 85%"}
			}),
		},
		{
			name: "a working disk may be pulled",
			state: dead(func(s *plan.State) {
				s.Liveness = plan.Undecided
				s.Consent = spec.OneCopyFewer
				s.Replicas = 0
				s.ReadyForSwap = true
				consented(s.Saved)
			}),
		},
		{
			name: "a disk on a cordoned node",
			state: dead(func(s *plan.State) {
				s.Liveness = plan.NodeAway
				s.WhyNotDead = "node n1 is not ready, is cordoned or is in maintenance"
			}),
		},
		{
			name: "a dead disk that PGs need",
			state: dead(func(s *plan.State) {
				s.DataElsewhere = plan.Unsafe
				s.DataWhy = `5 of the 16 PGs of pool "scratch"`
			}),
		},
		{
			name: "a dead disk, and old statistics",
			state: dead(func(s *plan.State) {
				s.DataElsewhere = plan.Unknown
				s.DataWhy = "no PG has been reported since the OSD went down"
			}),
		},
		{name: "a dead disk may be pulled", state: dead(func(s *plan.State) { s.ReadyForSwap = true })},
		{
			name: "a dead disk's slot has another OSD",
			state: dead(func(s *plan.State) {
				s.ReadyForSwap = true
				s.SlotTakenBy = "osd.3"
			}),
		},
		{
			name: "a disk that may not be dead",
			state: dead(func(s *plan.State) {
				s.Liveness = plan.Undecided
				s.WhyNotDead = "it counts as dead if it is still down at 12:05:00 UTC"
			}),
		},
		{
			name: "a dead PVC",
			state: dead(func(s *plan.State) {
				s.Saved.Record.Volumes = &wire.Volumes{}
				s.PVCs.New = "set-data-0-x"
			}),
		},
		{
			name: "a dead device, and the node is asked",
			state: stopped(func(s *plan.State) {
				resigned(s)
				s.CloseJob = plan.Running
			}),
		},
		{
			name: "the new disk has failed its check",
			state: stopped(func(s *plan.State) {
				resigned(s)
				s.Consent = spec.NoConsent
				s.DataElsewhere = plan.Safe
				s.CloseJob = plan.Failed
				s.CloseProblem = "/dev/sdx cannot be written to"
				s.CloseRetryAt = at
			}),
		},
		{
			name: "a dead device that can be read",
			state: stopped(func(s *plan.State) {
				resigned(s)
				s.CloseJob, s.CloseRetryAt = plan.Failed, at
				s.CloseProblem = "osd.5: /dev/nvme0n1 (serial NVME) can be read, and is, or may be, the metadata device or a part of it: " +
					"what is on it is not lost; look why its OSDs do not run, or pull it to give it up"
			}),
		},
		{
			name: "the new metadata device has failed",
			state: slot(func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.Saved = note(full, was)
				s.RetryAt = at
				pair(s, plan.OnMetadata)
			}),
		},
		{
			name: "the next metadata device, another has not been given it",
			state: slot(func(s *plan.State) {
				s.Saved = note(full, tried)
				pair(s, plan.OnMetadata)
				s.Siblings = []plan.Sibling{{Member: plan.Member{ID: 6, UUID: siblingUUID}, Joined: true, OldOSDGone: true}}
			}),
		},
	}
}

// TestMessages compares all wait messages with the golden file.
func TestMessages(t *testing.T) {
	var b strings.Builder
	for _, m := range messages() {
		a := plan.Next(m.state)
		if a.Kind != plan.Wait {
			t.Errorf("%s: Next = %+v, want a wait", m.name, a)
			continue
		}
		blocked := ""
		if a.Blocked {
			blocked = ", blocked"
		}
		fmt.Fprintf(&b, "# %s\n%s (%s%s)\n%s\n\n", m.name, a.Reason, a.Phase, blocked, a.Text())
	}
	file := filepath.Join("testdata", "messages.golden")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), b.String()); diff != "" {
		t.Errorf("messages (-want +got):\n%s", diff)
	}
}

func TestStartingNamesPodProblem(t *testing.T) {
	all := messages()
	s := all[slices.IndexFunc(all, func(m messageCase) bool { return m.name == "starting" })].state
	s.PodProblem = "pod p ran out of memory"
	if got := plan.Next(s).Message; !strings.HasSuffix(got, "is not up yet: "+s.PodProblem) {
		t.Errorf("message = %q, want it to end with the problem of the pod", got)
	}
}

// coveredReasons returns the reasons that TestMessages covers.
func coveredReasons() map[string]bool {
	out := map[string]bool{}
	for _, m := range messages() {
		out[plan.Next(m.state).Reason] = true
	}
	return out
}
