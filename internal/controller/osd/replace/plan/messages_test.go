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
	name string
	s    plan.State
}

// messages returns at least one state for each wait reason.
func messages() []messageCase {
	at := time.Date(2026, 11, 30, 3, 0, 0, 0, time.UTC)
	full := func(n *plan.SavedState) {
		n.Record.Data = wire.Part{Path: "/dev/sdb", Serial: "OLD", ByPath: "/dev/disk/by-path/pci-0000:00:1f.2-ata-2", Slot: "2", LV: "block", VG: "data"}
	}
	base := func(change func(*plan.State)) plan.State {
		s := plan.State{ID: 5, CephAnswered: true, Exists: true, Up: true, UUID: oldUUID, Requested: true, InProgress: true, DoNotReconcile: true, Replicas: 1, UsageKnown: true,
			Saved: note(full, drained), Safety: plan.Unsafe, SafetyWhy: "12 PGs are mapped to osd.5"}
		change(&s)
		return s
	}
	stopped := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) { s.Replicas, s.Up = 0, false; change(s) })
	}
	slot := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Destroyed, s.Up, s.UUID, s.Replicas, s.ReadyForSwap, s.Saved = true, false, zero, 0, true, note(full, settled)
			change(s)
		})
	}
	recreated := func(change func(*plan.State)) plan.State {
		return slot(func(s *plan.State) {
			s.Destroyed, s.New, s.UUID, s.Saved = false, true, newUUID, note(full, failed)
			change(s)
		})
	}
	fast := func(n *plan.SavedState) {
		n.Record.DB = &wire.Part{Path: "/dev/fast/db", Serial: "NVME", ByPath: "/dev/disk/by-path/pci-0000:01:00.0-nvme-1", VG: "fast", LV: "db", LVUUID: "db-1", Size: 1 << 30}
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
		n.Attempt = &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW", Failed: "preparing the new disk /dev/sdx (serial NEW) failed: DiskMissing: this node has no /dev/sdx"}
	}
	resigned := func(s *plan.State) {
		s.Consent, s.DataElsewhere, s.Liveness, s.ReadyForSwap = spec.AcceptLoss, plan.Unsafe, plan.Dead, true
		s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
		pair(s, plan.OnMetadata)
		deviceFailed(s.Saved)
		s.Saved.Attempt = &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
		sibling(s, func(m *plan.Sibling) { m.InPlace, m.Stopped = true, true })
	}
	dead := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Up, s.DataElsewhere, s.Saved = false, plan.Safe, note(full, settled, inPlace)
			s.Liveness = plan.Dead
			change(s)
		})
	}
	const hint = "node n1 is unreachable, so the pod may still be running: switch the node off and taint it with node.kubernetes.io/out-of-service, or bring it back"
	return []messageCase{
		{"labeled do-not-reconcile by the user", plan.State{ID: 5, Requested: true, DoNotReconcile: true}},
		{"a request while Ceph is unreachable", plan.State{ID: 5, Requested: true, Unreachable: "connecting to the mons: timed out after 10 s"}},
		{"a request that cannot be checked", plan.State{ID: 5, Requested: true, CephAnswered: true, Unchecked: "osd df: no mgr is active"}},
		{"a request for an OSD whose node is gone", plan.State{ID: 5, Requested: true, CephAnswered: true, InitialProblem: "the node n1 of osd.5 does not exist"}},
		{"a refused request", plan.State{ID: 5, Requested: true, CephAnswered: true, Refusal: &plan.Refusal{Reason: "InsufficientCapacity", Message: "osd.5 can never become safe to destroy: ..."}, RefusedText: "InsufficientCapacity: osd.5 can never become safe to destroy: ..."}},
		{"a note that cannot be read", base(func(s *plan.State) {
			s.Saved, s.SavedProblem = nil, "reading the saved replacement state: unexpected end of JSON input"
		})},
		{"no saved state", base(func(s *plan.State) { s.Saved = nil })},
		{"no saved state, destroyed", slot(func(s *plan.State) { s.Saved = nil })},
		{"Ceph is unreachable", base(func(s *plan.State) {
			s.CephAnswered, s.Unreachable = false, "connecting to the mons: timed out after 10 s"
		})},
		{"queued", base(func(s *plan.State) {
			s.In, s.QueueReason = true, "it waits for osd.3: together, pool data keeps 3 copies in different failure domains of type host, and without it only 2 are left"
		})},
		{"usage unknown", base(func(s *plan.State) { s.Saved.Drain, s.UsageKnown = nil, false })},
		{"draining", base(func(*plan.State) {})},
		{"draining, safety unknown", base(func(s *plan.State) { s.Safety, s.SafetyWhy = plan.Unknown, "no mgr is active" })},
		{"draining, given up too early", base(func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon })},
		{"nowhere to drain", base(func(s *plan.State) { s.DrainStalled = true })},
		{"nowhere to drain, a metadata device", base(func(s *plan.State) {
			pair(s, plan.OnMetadata)
			s.DrainStalled = true
			sibling(s, func(m *plan.Sibling) { m.Running = true })
		})},
		{"the pod stays", stopped(func(s *plan.State) { s.Pods, s.PodsHint = []string{"rook-ceph-osd-5-x"}, hint })},
		{"the pod ends", stopped(func(s *plan.State) { s.Pods = []string{"rook-ceph-osd-5-x"} })},
		{"stopped, and not safe", stopped(func(*plan.State) {})},
		{"closing", stopped(func(s *plan.State) { s.Safety, s.CloseJob = plan.Safe, plan.Running; encrypted(s.Saved) })},
		{"closing, the node is not ready", stopped(func(s *plan.State) {
			s.Safety, s.CloseJob, s.NodeProblem = plan.Safe, plan.Running, "node n1 is not ready"
			encrypted(s.Saved)
		})},
		{"closing, an earlier Job", stopped(func(s *plan.State) { s.Safety, s.CloseJob = plan.Safe, plan.Terminating; encrypted(s.Saved) })},
		{"closing has failed", stopped(func(s *plan.State) {
			s.Safety, s.CloseJob, s.CloseProblem, s.CloseRetryAt = plan.Safe, plan.Failed, "data-block: device is held by process 4711 (ceph-osd)", at
			encrypted(s.Saved)
		})},
		{"closing, and a pod hangs", stopped(func(s *plan.State) {
			s.Safety, s.CloseJob = plan.Safe, plan.Running
			s.HungPod = "the pod rook-ceph-osd-close-5-x on node n1 should have terminated at 03:00:00 UTC but is still running"
			encrypted(s.Saved)
		})},
		{"the node is gone before closing", stopped(func(s *plan.State) { s.Safety, s.NodeProblem = plan.Safe, "node n1 does not exist"; encrypted(s.Saved) })},
		{"cancelling", base(func(s *plan.State) { s.Requested, s.CloseJob = false, plan.Terminating })},
		{"destroyed, during a device scan", slot(func(s *plan.State) { s.ReadyForSwap, s.NodeBusy = false, true })},
		{"the node is being scanned", slot(func(s *plan.State) { s.ScanPending = true })},
		{"the scan has met a stalled disk", slot(func(s *plan.State) {
			s.ScanPending = true
			s.JobTrouble = "Job rook-ceph-osd-prepare-n1 has not ended, and the node has reported: sdc (serial S3): reading /dev/sdc: no answer within 10s"
		})},
		{"the node is being scanned before a retry", slot(func(s *plan.State) { s.ScanPending, s.Saved = true, note(full, failed) })},
		{"the new disk has disappeared", slot(func(s *plan.State) { s.Saved = note(full, failed) })},
		{"another Job uses the node's disks", slot(func(s *plan.State) {
			s.Saved, s.Match, s.DiskWriter = note(full, tried), &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}, "Job rook-ceph-osd-replace-4"
		})},
		{"too late to cancel", slot(func(s *plan.State) { s.Requested = false })},
		{"pull it", slot(func(*plan.State) {})},
		{"pull it, given up by the wrong word", slot(func(s *plan.State) { s.Abandon = plan.WrongAbandon })},
		{"the node is gone", slot(func(s *plan.State) { s.NodeProblem = "node n1 is not ready" })},
		{"a question", slot(func(s *plan.State) {
			s.DiskQuestion = "the disk in its slot is still the old one, /dev/sdb (serial OLD), wiped; pull it, or name it with osd.rook.io/replace-with to use it again"
		})},
		{"too small", slot(func(s *plan.State) {
			pair(s, plan.OnDisk)
			sibling(s, func(m *plan.Sibling) { m.OldOSDGone = true })
			s.MinSize, s.Match = 2<<40, &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW", Size: 1 << 40}
		})},
		{"preparing", slot(func(s *plan.State) { s.PrepareJob, s.Saved = plan.Running, note(full, tried) })},
		{"preparing, and the node is not ready", slot(func(s *plan.State) {
			s.PrepareJob, s.NodeProblem, s.Saved = plan.Running, "node n1 is not ready", note(full, tried)
		})},
		{"preparing, an earlier Job", slot(func(s *plan.State) { s.PrepareJob, s.Saved = plan.Terminating, note(full, tried) })},
		{"failed", slot(func(s *plan.State) { s.PrepareJob, s.Saved, s.RetryAt = plan.Failed, note(full, failed), at })},
		{"failed, as the node reports", slot(func(s *plan.State) {
			s.PrepareJob, s.Saved, s.FailureIsFinal, s.PrepareProblem = plan.Failed, note(full, failed), true, "PrepareFailed: mkfs: Input/output error"
		})},
		{"failed, and the next disk holds data", slot(func(s *plan.State) {
			s.PrepareJob, s.Saved, s.DiskQuestion = plan.Failed, note(full, failed), "the disk in its slot is another one, /dev/sdy, but it holds a ext4 signature"
		})},
		{"failed, with a database", slot(func(s *plan.State) {
			s.PrepareJob, s.Saved, s.RetryAt, s.VolumesText = plan.Failed, note(full, failed), at, "recreated with the same size, since the rollback had removed them: fast/db; the volumes of osd.6, osd.7 on the same device were checked and are unchanged"
		})},
		{"failed, the id is lost", slot(func(s *plan.State) {
			s.Exists, s.Destroyed, s.PrepareJob, s.Saved, s.RetryAt = false, false, plan.Failed, note(full, lost), at
		})},
		{"the id is claimed externally", recreated(func(s *plan.State) { s.PrepareJob, s.ForeignUUID = plan.Retry, true })},
		{"failed, the id is claimed", recreated(func(s *plan.State) { s.PrepareJob, s.RetryAt = plan.Failed, at })},
		{"failed, the id is claimed, and PGs are mapped to it", recreated(func(s *plan.State) {
			s.PrepareJob, s.SafetyWhy = plan.Retry, "PGs are mapped to it"
		})},
		{"found, and not proven", recreated(func(s *plan.State) {
			s.NewOSDFound, s.PrepareJob, s.RetryAt, s.PrepareProblem = true, plan.Failed, at, "its Job has ended without a report of this attempt"
		})},
		{"found, and waiting for its report", recreated(func(s *plan.State) { s.NewOSDFound, s.PrepareJob = true, plan.Succeeded })},
		{"found, and the node is gone", recreated(func(s *plan.State) { s.NewOSDFound, s.NodeProblem = true, "node n1 does not exist" })},
		{"incomplete, and it has run", recreated(func(s *plan.State) { s.Saved, s.New = note(full, unproven), false })},
		{"created externally", recreated(func(s *plan.State) { s.Saved, s.NewOSDFound = note(full), true })},
		{"made, and not reported", recreated(func(s *plan.State) { s.PrepareJob = plan.Succeeded })},
		{"starting", slot(func(s *plan.State) {
			s.Destroyed, s.UUID, s.Replicas, s.Saved = false, newUUID, 1, note(full, replaced)
		})},
		{"up and not in", slot(func(s *plan.State) { s.Destroyed, s.UUID, s.Up, s.Saved = false, newUUID, true, note(full, replaced) })},
		{"up and in, and not weighed", slot(func(s *plan.State) {
			s.Destroyed, s.UUID, s.Up, s.In, s.WeightProblem, s.Saved = false, newUUID, true, true, "its size has not been reported yet", note(full, replaced)
		})},
		{"purged by hand, an earlier Job", slot(func(s *plan.State) { s.Exists, s.Destroyed, s.PrepareJob = false, false, plan.Terminating })},
		{"given up, a Job runs", slot(func(s *plan.State) {
			s.Abandon, s.PrepareJob, s.Saved = plan.ConfirmedAbandon, plan.Running, note(full, tried)
		})},
		{"given up, not safe to purge", slot(func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon })},
		{"given up, wiping", slot(func(s *plan.State) {
			s.Exists, s.Destroyed, s.Abandon, s.ZapJob = false, false, plan.ConfirmedAbandon, plan.Running
			fast(s.Saved)
		})},
		{"given up, wiping has failed", slot(func(s *plan.State) {
			s.Exists, s.Destroyed, s.Abandon, s.ZapJob, s.ZapProblem = false, false, plan.ConfirmedAbandon, plan.Failed, "lvremove fast/db: in use"
			s.ZapRetryAt = at
			fast(s.Saved)
		})},
		{"given up, the node is gone", slot(func(s *plan.State) {
			s.Exists, s.Destroyed, s.Abandon, s.NodeProblem = false, false, plan.ConfirmedAbandon, "node n1 does not exist"
			fast(s.Saved)
		})},
		{"a set: another is not accepted", base(func(s *plan.State) { pair(s, plan.OnDisk); sibling(s, func(m *plan.Sibling) { m.Joined = false }) })},
		{"a set: another cannot be", base(func(s *plan.State) {
			pair(s, plan.OnMetadata)
			sibling(s, func(m *plan.Sibling) {
				m.Joined, m.NotJoinedReason = false, "somebody has set the label ceph.rook.io/do-not-reconcile on its Deployment"
			})
		})},
		{"a set: another was taken back", base(func(s *plan.State) {
			pair(s, plan.OnDisk)
			sibling(s, func(m *plan.Sibling) { m.Requested = false })
		})},
		{"a set: a non-member", base(func(s *plan.State) {
			pair(s, plan.OnDisk)
			s.NonMembers = []string{"osd.9"}
			sibling(s, func(*plan.Sibling) {})
		})},
		{"a set: drained before the others", base(func(s *plan.State) {
			pair(s, plan.OnDisk)
			s.Safety = plan.Safe
			sibling(s, func(m *plan.Sibling) { m.Safe = plan.Unsafe })
		})},
		{"a set: stopped before the others", stopped(func(s *plan.State) {
			pair(s, plan.OnDisk)
			s.Safety = plan.Safe
			sibling(s, func(m *plan.Sibling) { m.Safe = plan.Safe })
		})},
		{"a set: destroyed before the others", slot(func(s *plan.State) {
			s.ReadyForSwap = false
			pair(s, plan.OnDisk)
			sibling(s, func(m *plan.Sibling) { m.Stopped = true })
		})},
		{"a set: destroyed, and the others taken back", slot(func(s *plan.State) {
			s.ReadyForSwap, s.Requested = false, false
			pair(s, plan.OnMetadata)
			sibling(s, func(m *plan.Sibling) { m.Joined, m.NotJoinedReason = false, "its annotation is missing" })
		})},
		{"a set: another comes first", slot(func(s *plan.State) {
			s.Saved = note(full, tried)
			pair(s, plan.OnDisk)
			s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
			sibling(s, func(m *plan.Sibling) { m.OldOSDGone, m.MayStartAttempt, m.Attempt = true, true, s.Saved.Attempt })
		})},
		{"a set: the whole disk is awaited", recreated(func(s *plan.State) {
			pair(s, plan.OnDisk)
			s.PrepareJob, s.NewOSDFound, s.Verified = plan.Succeeded, true, true
			s.Saved.Attempt.Verified = newUUID
			sibling(s, func(m *plan.Sibling) { m.OldOSDGone = true })
		})},
		{"a working disk that cannot be drained", base(func(s *plan.State) { s.In, s.NoRoom, s.Saved = true, "only 2 hosts are left", note(full, drained) })},
		{"a drain that would overfill another OSD", base(func(s *plan.State) {
			s.In, s.Saved = true, note(full, drained)
			s.Saved.Drain = &plan.Drain{NoRoom: "the drain would make osd.4 91% full, above the nearfull ratio of 85%"}
		})},
		{"a working disk may be pulled", dead(func(s *plan.State) {
			s.Liveness, s.Consent, s.Replicas, s.ReadyForSwap = plan.Undecided, spec.OneCopyFewer, 0, true
			consented(s.Saved)
		})},
		{"a disk on a cordoned node", dead(func(s *plan.State) {
			s.Liveness, s.WhyNotDead = plan.NodeAway, "node n1 is not ready, is cordoned or is in maintenance"
		})},
		{"a dead disk that PGs need", dead(func(s *plan.State) { s.DataElsewhere, s.DataWhy = plan.Unsafe, `5 of the 16 PGs of pool "scratch"` })},
		{"a dead disk, and old statistics", dead(func(s *plan.State) {
			s.DataElsewhere, s.DataWhy = plan.Unknown, "no PG has been reported since the OSD went down"
		})},
		{"a dead disk may be pulled", dead(func(s *plan.State) { s.ReadyForSwap = true })},
		{"a dead disk's slot has another OSD", dead(func(s *plan.State) { s.ReadyForSwap, s.SlotTakenBy = true, "osd.3" })},
		{"a disk that may not be dead", dead(func(s *plan.State) {
			s.Liveness, s.WhyNotDead = plan.Undecided, "it counts as dead if it is still down at 12:05:00 UTC"
		})},
		{"a dead PVC", dead(func(s *plan.State) { s.Saved.Record.Volumes, s.PVCs.New = &wire.Volumes{}, "set-data-0-x" })},
		{"a dead device, and the node is asked", stopped(func(s *plan.State) { resigned(s); s.CloseJob = plan.Running })},
		{"the new disk has failed its check", stopped(func(s *plan.State) {
			resigned(s)
			s.Consent, s.DataElsewhere = spec.NoConsent, plan.Safe
			s.CloseJob, s.CloseProblem, s.CloseRetryAt = plan.Failed, "/dev/sdx cannot be written to", at
		})},
		{"a dead device that can be read", stopped(func(s *plan.State) {
			resigned(s)
			s.CloseJob, s.CloseRetryAt = plan.Failed, at
			s.CloseProblem = "osd.5: /dev/nvme0n1 (serial NVME) can be read, and is, or may be, the metadata device or a part of it: what is on it is not lost; look why its OSDs do not run, or pull it to give it up"
		})},
		{"the new metadata device has failed", slot(func(s *plan.State) {
			s.PrepareJob, s.Saved, s.RetryAt = plan.Failed, note(full, was), at
			pair(s, plan.OnMetadata)
		})},
		{"the next metadata device, another has not been given it", slot(func(s *plan.State) {
			s.Saved = note(full, tried)
			pair(s, plan.OnMetadata)
			s.Siblings = []plan.Sibling{{Member: plan.Member{ID: 6, UUID: siblingUUID}, Joined: true, OldOSDGone: true}}
		})},
	}
}

// TestMessages compares all wait messages with the golden file.
func TestMessages(t *testing.T) {
	var b strings.Builder
	for _, m := range messages() {
		a := plan.Next(m.s)
		if a.Kind != plan.Wait {
			t.Errorf("%s: %+v is no wait", m.name, a)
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
	s := all[slices.IndexFunc(all, func(m messageCase) bool { return m.name == "starting" })].s
	s.PodProblem = "pod p ran out of memory"
	if got := plan.Next(s).Message; !strings.HasSuffix(got, "is not up yet: "+s.PodProblem) {
		t.Errorf("message = %q", got)
	}
}

// coveredReasons returns the reasons that TestMessages covers.
func coveredReasons() map[string]bool {
	out := map[string]bool{}
	for _, m := range messages() {
		out[plan.Next(m.s).Reason] = true
	}
	return out
}
