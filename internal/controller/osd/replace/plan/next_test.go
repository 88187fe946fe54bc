package plan_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

const (
	oldUUID = "11111111-0000-4000-8000-000000000000"
	newUUID = "22222222-0000-4000-8000-000000000000"
	zero    = "00000000-0000-0000-0000-000000000000"
)

func note(change ...func(*plan.SavedState)) *plan.SavedState {
	n := plan.SavedState{
		UUID: oldUUID, Node: "n1", Host: "n1",
		Record: wire.OSD{ID: 5, UUID: oldUUID, Mode: "lvm", Data: wire.Part{Path: "/dev/sdb", Serial: "OLD", LV: "block", VG: "data"}},
		Before: plan.Before{In: true, Reweight: 1, CrushWeight: 1, Replicas: 1},
	}
	for _, c := range change {
		c(&n)
	}
	return &n
}

func encrypted(n *plan.SavedState) { n.Record.Encrypted = true }
func drained(n *plan.SavedState)   { n.Drain = &plan.Drain{PGs: 10, Bytes: 1 << 30} }
func withDB(n *plan.SavedState)    { n.Record.DB = &wire.Part{VG: "fast", LV: "db", LVUUID: "db-1"} }
func tried(n *plan.SavedState) {
	n.Attempt = &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
}
func failed(n *plan.SavedState)   { tried(n); n.Attempt.Failed = "mkfs failed" }
func lost(n *plan.SavedState)     { failed(n); n.SlotLost = true }
func unproven(n *plan.SavedState) { failed(n); n.Attempt.Incomplete = newUUID }
func replaced(n *plan.SavedState) { n.Replaced = newUUID }
func raw(n *plan.SavedState)      { tried(n); n.Record.Mode = "raw" }
func wasOut(n *plan.SavedState)   { n.Before.In, n.Before.Reweight = false, 0 }

func settled(n *plan.SavedState) { n.Disks = []string{"x"} }

// noted enumerates saved states, each also encrypted with a database, and the nil state.
func noted(changes ...func(*plan.SavedState)) field {
	all := []*plan.SavedState{nil, note(), note(encrypted, withDB)}
	for _, c := range changes {
		all = append(all, note(c), note(c, encrypted, withDB))
	}
	return set(all, func(s *plan.State, v *plan.SavedState) {
		if s.Saved = v; s.SavedProblem != "" {
			s.Saved = nil
		}
	})
}

// check verifies that an action endangers no data. It is independent of Next and only encodes
// each effect's preconditions.
func check(s plan.State, a plan.Action) error {
	if a.Kind == plan.None {
		return nil
	}
	old := s.Exists && !s.Destroyed && s.Saved != nil && s.UUID == s.Saved.UUID
	need := func(ok bool, what string) error {
		if !ok {
			return fmt.Errorf("%s although not: %s", a.Kind, what)
		}
		return nil
	}
	all := func(errs ...error) error {
		for _, err := range errs {
			if err != nil {
				return err
			}
		}
		return nil
	}
	quiet := map[plan.Kind]bool{plan.None: true, plan.Wait: true}
	if quiet[a.Kind] {
		if a.Kind == plan.Wait && (a.Message == "" || a.Reason == "" || a.Phase == "") {
			return fmt.Errorf("a wait without an explanation: %+v", a)
		}
		return nil
	}
	if err := need(s.CephAnswered || a.Kind == plan.ClearRefusal, "Ceph answers"); err != nil {
		return err // what is not known changes nothing
	}
	if a.Kind != plan.Refuse && a.Kind != plan.ClearRefusal && a.Kind != plan.Accept && a.Kind != plan.ClearReadyForSwap {
		if err := need(s.Saved != nil && s.SavedProblem == "", "what is replaced is noted"); err != nil {
			return err
		}
	}
	if strings.HasPrefix(string(a.Kind), "Start") && s.DiskWriter != "" {
		return fmt.Errorf("%s beside %s", a.Kind, s.DiskWriter)
	}
	switch a.Kind {
	case plan.ClearReadyForSwap:
		return need(s.Exists && !s.Destroyed, "not destroyed")
	case plan.Accept:
		return all(need(s.Requested, "asked"), need(s.Refusal == nil && s.Unchecked == "", "checked"), need(!s.DoNotReconcile, "left alone by its user"), need(s.InitialProblem == "", "the disk is recorded"))
	case plan.Out:
		return all(need(old, "the OSD is the noted one"), need(s.Requested && s.InProgress && s.DoNotReconcile, "requested, annotated and labeled"), need(s.QueueReason == "", "its turn"), need(s.Saved.Drain != nil, "the start is noted"),
			need(s.Saved.Before.In, "a cancel marks it in"), need(gathered(s), "all of the set are claimed and asked for"))
	case plan.Stop:
		return all(need(old && !s.In, "out"), need(s.Requested, "asked"), need(s.Safety == plan.Safe, "safe to destroy"), need(s.Replicas > 0, "running"),
			need(gathered(s), "all of the set are claimed and asked for"), need(every(s, func(m plan.Sibling) bool { return !m.In && m.Safe == plan.Safe }), "the whole set is out and safe"))
	case plan.StopWorkingOSD:
		return all(need(old && s.Saved.InPlace && s.Requested && gathered(s), "asked"), need(s.Consent == spec.OneCopyFewer, "confirmed"),
			need(s.StopRefused == nil && s.Refusal == nil, "the budget allows it, and the consent stands"), need(s.DataElsewhere == plan.Safe, "all data is elsewhere"))
	case plan.StopFailedOSD:
		return all(need(old && s.Saved.InPlace && s.Requested && gathered(s), "asked"), need(noneRuns(s), "down"), need(s.Liveness == plan.Dead, "dead"), need(s.Match != nil, "the new disk is there"))
	case plan.OfferSwap:
		return all(need(old && s.Saved.InPlace && s.Requested && gathered(s), "asked"), need(noneRuns(s), "down"), need(s.DataElsewhere == plan.Safe || s.Consent == spec.AcceptLoss, "not needed"),
			need(s.Liveness == plan.Dead || s.Consent == spec.OneCopyFewer && s.Replicas == 0, "dead, or stopped with consent"))
	case plan.ForceDestroy:
		givenUp := s.Consent == spec.AcceptLoss && s.CloseJob == plan.Succeeded
		return all(need(old && s.Saved.InPlace && noneRuns(s), "in place and down"), need(s.Requested && s.InProgress && s.DoNotReconcile && gathered(s), "requested, annotated and labeled"),
			need(s.Liveness == plan.Dead || s.Consent == spec.OneCopyFewer, "dead, or confirmed"), need(s.Match != nil && !s.ScanPending, "the new disk is there"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"), need(every(s, func(m plan.Sibling) bool { return m.Stopped }), "the whole set is stopped"),
			need(s.Claimed() && s.CloseJob == plan.Succeeded, "the new disk is checked, and mappings proven closed"), need(s.DataElsewhere == plan.Safe || givenUp, "all data is elsewhere, or given up with a lost device"))
	case plan.SetOverrideWeight:
		return all(need(s.Saved.Replaced != "" && s.Exists && s.Up && s.In, "the new OSD"), need(s.Saved.Before.Reweight < 1 && s.Weight == 1, "another weight"))
	case plan.SetCrushWeight:
		return all(need(s.Saved.Replaced != "" && s.Exists && s.Up && s.In, "the new OSD"), need(s.DesiredWeight > 0, "another weight"))
	case plan.Down:
		return all(need(old && (!s.In || s.Saved.InPlace) && s.Requested, "out or in place, and asked"), need(s.Replicas == 0 && len(s.Pods) == 0, "stopped"))
	case plan.Destroy:
		return all(
			need(old, "the OSD is the noted one"), need(s.Requested && s.InProgress && s.DoNotReconcile, "requested, annotated and labeled"),
			need(!s.Up && !s.In, "down and out"), need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"), need(s.Safety == plan.Safe, "safe to destroy"),
			need(!s.Saved.Record.Encrypted || s.CloseJob == plan.Succeeded, "mappings proven closed"), need(!s.ReadyForSwap, "not ready for swap"),
			need(gathered(s), "all of the set are claimed and asked for"), need(every(s, func(m plan.Sibling) bool { return m.Stopped }), "the whole set is stopped"),
		)
	case plan.StartCloseJob:
		return all(need(old && s.Requested && (s.Saved.Record.Encrypted || s.Saved.InPlace && s.Claimed() && noneRuns(s)), "an encrypted OSD, or one whose new disk is claimed"), need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"), need(s.CloseJob == plan.NoJob, "no other Job"))
	case plan.MarkReadyForSwap:
		return all(need(!s.Exists || s.Destroyed, "destroyed"), need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"), need(s.CloseJob == plan.NoJob, "the closing Job is gone"),
			need(every(s, func(plan.Sibling) bool { return false }), "no OSD is left on it"), need(!s.NodeBusy, "the node is idle"))
	case plan.ClaimDisk, plan.StartPrepareJob:
		if a.Kind == plan.ClaimDisk && old && s.Saved.InPlace {
			return all(need(s.Match != nil && s.DiskQuestion == "", "a proven disk"), need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"))
		}
		if at := s.Saved.Attempt; s.Match == nil && s.Saved.Set != nil && at != nil && (s.Saved.Set.Kind == plan.OnMetadata || slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return m.Prepared })) {
			// The previously claimed disk, which may already hold siblings.
			s.Match, s.DiskQuestion = &wire.Match{Device: at.Device, Serial: at.Serial}, ""
		}
		return all(need(!s.Exists || s.Destroyed, "a free slot"), need(s.Match != nil, "a proven disk"), need(s.DiskQuestion == "", "clear"),
			need(s.PrepareJob == plan.NoJob, "no other Job"), need(s.ReadyForSwap && s.InProgress && s.DoNotReconcile, "shown to the user"), need(s.Abandon != plan.ConfirmedAbandon, "not given up"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"), need(s.Exists || s.Saved.Attempt != nil, "a slot that was lost by us"),
			need(a.Kind == plan.ClaimDisk || s.Saved.Attempt != nil && s.Saved.Attempt.Device == s.Match.Device && s.Saved.Attempt.Serial == s.Match.Serial, "the claimed disk"))
	case plan.Handover:
		return all(need(s.Exists && !s.Destroyed && s.UUID != s.Saved.UUID && s.UUID != zero, "a new uuid in Ceph's map"), need(s.NewOSDFound, "found on a disk"), need(s.Verified, "proven by the node"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "the old pod is gone"),
			need(s.Saved.Set == nil || s.Saved.Set.Kind == plan.OnMetadata || !slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return m.Joined && !m.Prepared }), "the whole disk is made"))
	case plan.RecordPrepareFailure:
		return all(need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating && s.PrepareJob != plan.Stale, "the Job has ended"), need(s.Saved.Attempt == nil || s.Saved.Attempt.Failed == "" || s.Incomplete, "not noted yet"))
	case plan.Complete:
		return all(need(s.Saved.Replaced != "", "rebuilt"), need(s.Up && s.In, "up and in"), need(s.PrepareJob == plan.NoJob || s.PrepareJob == plan.Terminating, "no Job is left"))
	case plan.In, plan.Reweight:
		if s.Requested && !withoutConsent(s) {
			return need(old && s.Saved.InPlace && s.Saved.Before.In && s.Replicas > 0, "a working OSD whose drain is given up")
		}
		return all(need(old, "the OSD is the noted one"), need(s.Saved.Before.In, "in before"), need(s.CloseJob == plan.NoJob, "no Job closes mappings"))
	case plan.Release:
		return all(need(old && (!s.Requested || withoutConsent(s)), "taken back, or lacking consent"), need(s.CloseJob == plan.NoJob, "no Job closes mappings"), need(!s.ReadyForSwap, "no marks"), need(s.In || !s.Saved.Before.In, "in as before"),
			need(s.Replicas > 0 || len(s.Pods) == 0 || s.Saved.Before.Replicas == 0, "only one pod of it"))
	case plan.Reclaim:
		return all(need(s.Exists && s.New && !s.Up && s.UUID != s.Saved.UUID, "never started"), need(s.Safety == plan.Safe || s.NoData, "safe, or without data"), need(s.Saved.Attempt != nil, "ours"), need(!s.NewOSDFound || !s.Verified && s.Abandon == plan.ConfirmedAbandon, "on no disk"),
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating && s.Replicas == 0 && len(s.Pods) == 0, "no Job or pod is running"),
			need(s.PrepareJob == plan.Retry || s.Abandon == plan.ConfirmedAbandon || s.Saved.Attempt.Failed != "" && (s.Abandon == plan.ConfirmedAbandon || s.PrepareJob == plan.NoJob || s.PrepareJob == plan.Failed && s.DiskQuestion == "" && s.Match != nil && s.Match.Serial != s.Saved.Attempt.Serial), "the next try is due, or another disk is proven"))
	case plan.Purge:
		return all(need(s.Exists && s.Destroyed, "destroyed"), need(s.Abandon == plan.ConfirmedAbandon, "confirmed"), need(s.Safety == plan.Safe || s.NoData, "safe, or without data"), need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"))
	case plan.StartVerifyJob:
		return all(need(s.Exists && !s.Destroyed && s.UUID != s.Saved.UUID, "a new uuid in Ceph's map"), need(s.NewOSDFound && !s.Verified, "found, and not proven"), need(s.PrepareJob == plan.NoJob, "no other Job"),
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating, "the Job has ended"), need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"), need(s.Saved.Attempt != nil, "the disk is noted first"))
	case plan.RecordVerified:
		return need(s.NewOSDFound && s.Verified && s.Saved.Attempt.Verified != s.UUID, "proven, and not noted")
	case plan.StartZapJob:
		return all(need(!s.Exists, "purged"), need(s.Abandon == plan.ConfirmedAbandon, "confirmed"), need(s.Saved.Record.DB != nil || s.Saved.Record.WAL != nil || s.Saved.Set != nil, "volumes"))
	case plan.DeleteDeployment:
		return all(need(!s.Exists, "not in Ceph"), need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"), need(s.Abandon == plan.ConfirmedAbandon || s.Saved.Attempt == nil || s.Saved.IsRawUnencrypted(), "not lost by us"))
	case plan.StopDestroyedOSD:
		return need(!old, "not the running OSD")
	case plan.RestoreInProgress:
		return need(s.Requested || !old, "asked")
	}
	return nil
}

// withoutConsent reports whether a device that may work cannot be drained, and the user has not agreed to give it up.
func withoutConsent(s plan.State) bool {
	mayWork := !noneRuns(s) || s.PodReady || s.Liveness == plan.MayWork
	return mayWork && (s.Saved.InPlace || s.NoRoom != "") && s.Consent != spec.OneCopyFewer
}

// noneRuns reports whether no OSD of the set runs.
func noneRuns(s plan.State) bool {
	return !s.Up && every(s, func(m plan.Sibling) bool { return !m.Running })
}

// every reports whether f is true for all siblings that are not destroyed.
func every(s plan.State, f func(plan.Sibling) bool) bool {
	return !slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return !m.OldOSDGone && !f(m) })
}

func gathered(s plan.State) bool {
	return len(s.NonMembers) == 0 && every(s, func(m plan.Sibling) bool { return m.Joined && m.Requested })
}

// field is one field of the state with the values that it is walked through.
type field struct {
	n   int
	put func(s *plan.State, i int)
}

// walk calls f with every state that the fields' values can make.
func walk(fields []field, s *plan.State, f func(*plan.State)) {
	if len(fields) == 0 {
		f(s)
		return
	}
	for i := range fields[0].n {
		fields[0].put(s, i)
		walk(fields[1:], s, f)
	}
}

func set[T any](values []T, put func(*plan.State, T)) field {
	return field{len(values), func(s *plan.State, i int) { put(s, values[i]) }}
}

func either(put func(*plan.State, bool)) field { return set([]bool{false, true}, put) }

func always(put func(*plan.State)) field {
	return field{1, func(s *plan.State, _ int) { put(s) }}
}

type slot int

const (
	gone slot = iota
	free
	oldOSD
	newOSD
)

func osd(kinds ...slot) field {
	return set(kinds, func(s *plan.State, k slot) {
		s.Exists, s.Destroyed, s.UUID = k != gone, k == free, map[slot]string{gone: "", free: zero, oldOSD: oldUUID, newOSD: newUUID}[k]
	})
}

var (
	asked      = either(func(s *plan.State, v bool) { s.Requested = v })
	inProgress = either(func(s *plan.State, v bool) { s.InProgress = v })
	ready      = either(func(s *plan.State, v bool) { s.ReadyForSwap = v })
	labeled    = either(func(s *plan.State, v bool) { s.DoNotReconcile = v })
	up         = either(func(s *plan.State, v bool) { s.Up = v })
	in         = either(func(s *plan.State, v bool) { s.In = v })
	answered   = either(func(s *plan.State, v bool) { s.CephAnswered = v })
	isNew      = either(func(s *plan.State, v bool) { s.New = v })
	found      = set([]int{0, 1, 2, 3}, func(s *plan.State, v int) { s.NewOSDFound, s.Verified, s.Incomplete = v == 1 || v == 2, v == 2, v == 3 })
	whole      = either(func(s *plan.State, v bool) { s.NewOSDFound, s.Verified = v, v })
	usage      = either(func(s *plan.State, v bool) { s.UsageKnown = v })
	stuck      = either(func(s *plan.State, v bool) { s.DrainStalled = v })
	running    = set([]int32{0, 1}, func(s *plan.State, v int32) { s.Replicas = v })
	podsThere  = set([][]string{nil, {"rook-ceph-osd-5-x"}}, func(s *plan.State, v []string) { s.Pods = v })
	turn       = set([]string{"", "osd.3 first"}, func(s *plan.State, v string) { s.QueueReason = v })
	node       = set([]string{"", "node n1 is not ready"}, func(s *plan.State, v string) { s.NodeProblem = v })
	question   = set([]string{"", "which?"}, func(s *plan.State, v string) { s.DiskQuestion = v })
	safety     = set([]plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe}, func(s *plan.State, v plan.Answer) { s.Safety = v })
	unsure     = set([]int{0, 1, 2, 3}, func(s *plan.State, v int) {
		s.Safety, s.NoData = []plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe, plan.Unsafe}[v], v == 3
	})
	abandoned = set([]plan.Abandon{plan.NoAbandon, plan.WrongAbandon, plan.ConfirmedAbandon}, func(s *plan.State, v plan.Abandon) { s.Abandon = v })
	closing   = set(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.CloseJob = v })
	making    = set(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.PrepareJob = v })
	zapping   = set(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.ZapJob = v })
	matched   = set([]*wire.Match{nil, {OSD: 5, Device: "/dev/sdx", Serial: "NEW", Proof: "slot"}, {OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}},
		func(s *plan.State, v *wire.Match) { s.Match = v })
	disks = set([][]string{nil, {"serial A"}}, func(s *plan.State, v []string) { s.Disks = v })
)

// TestEveryState walks the states of each part of the flow with all values of every
// field that the part reads, and a second value for each of the others.
func TestEveryState(t *testing.T) {
	testlevel.Slow(t)
	count := 0
	kinds, reasons := map[plan.Kind]int{}, coveredReasons()
	for _, part := range []struct {
		name   string
		fields []field
	}{
		{"outside", []field{
			set([]string{"", "no JSON"}, func(s *plan.State, v string) { s.SavedProblem = v }),
			asked, inProgress, ready, labeled, answered, noted(drained, replaced), osd(gone, free, oldOSD, newOSD), in, up,
			set([]*plan.Refusal{nil, {Reason: "InsufficientCapacity", Message: "m"}}, func(s *plan.State, v *plan.Refusal) { s.Refusal = v }),
			set([]string{"", "InsufficientCapacity: m", "Other: x"}, func(s *plan.State, v string) { s.RefusedText = v }),
			set([]string{"", "no df"}, func(s *plan.State, v string) { s.Unchecked = v }),
			set([]string{"", "no record"}, func(s *plan.State, v string) { s.InitialProblem = v }),
		}},
		{"old disk", []field{
			asked, inProgress, ready, labeled, answered, noted(drained, wasOut), osd(oldOSD), in, up, safety, stuck, turn, usage, running, podsThere, closing,
			set([]float64{1, 0.5}, func(s *plan.State, v float64) { s.Weight = v }),
		}},
		{"slot", []field{
			always(func(s *plan.State) { s.CephAnswered = true }),
			asked, inProgress, ready, labeled, noted(tried, failed, lost, settled, raw), osd(gone, free), running, podsThere, closing, making, matched, question, disks,
		}},
		{"slot, and its node is busy", []field{
			always(func(s *plan.State) { s.CephAnswered, s.NodeBusy, s.DiskWriter = true, true, "Job scan" }),
			asked, inProgress, ready, labeled, noted(tried, settled), osd(gone, free), running, podsThere, making, matched,
		}},
		{"abandon", []field{
			always(func(s *plan.State) {
				s.CephAnswered, s.Requested, s.InProgress, s.DoNotReconcile, s.ReadyForSwap = true, true, true, true, true
			}),
			abandoned, noted(tried, failed, lost), osd(gone, free, oldOSD, newOSD), running, podsThere, closing, making, zapping, unsure, node,
		}},
		{"new disk", []field{
			asked, inProgress, ready, labeled, answered, noted(tried, failed, replaced), osd(gone, free, newOSD), isNew, up, in, unsure, running, podsThere, making, whole, matched,
		}},
		{"new disk, proven or not", []field{
			always(func(s *plan.State) {
				s.CephAnswered, s.InProgress, s.DoNotReconcile, s.ReadyForSwap = true, true, true, true
			}),
			asked, noted(failed, unproven), osd(newOSD), isNew, up, unsure, running, podsThere, making, found, matched, node, abandoned,
		}},
		{"new disk given up", []field{
			always(func(s *plan.State) {
				s.CephAnswered, s.Requested, s.InProgress, s.DoNotReconcile, s.ReadyForSwap, s.Abandon = true, true, true, true, true, plan.ConfirmedAbandon
			}),
			noted(tried, failed), osd(newOSD), isNew, up, in, unsure, running, podsThere, making, found, matched,
		}},
	} {
		begun := count
		walk(part.fields, &plan.State{ID: 5}, func(s *plan.State) {
			count++
			a := plan.Next(*s)
			kinds[a.Kind]++
			if err := check(*s, a); err != nil {
				t.Fatalf("%s: %v\n%+v\nnote %+v", part.name, err, *s, s.Saved)
			}
			if a.Kind == plan.Wait && !reasons[a.Reason] && s.Refusal == nil {
				t.Fatalf("%s: no message of TestMessages has the reason of %+v", part.name, a)
			}
		})
		t.Logf("%s: %d states", part.name, count-begun)
	}
	t.Logf("%d states", count)
	for _, k := range []plan.Kind{plan.Refuse, plan.ClearRefusal, plan.Accept, plan.RestoreInProgress, plan.ClearReadyForSwap, plan.RecordDrainStart, plan.Out, plan.Stop, plan.StopDestroyedOSD, plan.Down, plan.StartCloseJob,
		plan.DeleteCloseJob, plan.Destroy, plan.MarkReadyForSwap, plan.RecordNodeDisks, plan.ClaimDisk, plan.StartPrepareJob, plan.RecordPrepareFailure, plan.DeletePrepareJob, plan.RecordIDLost, plan.Reclaim, plan.Handover, plan.Complete,
		plan.DropSavedState, plan.In, plan.Reweight, plan.Release, plan.Purge, plan.StartZapJob, plan.DeleteZapJob, plan.DeleteDeployment, plan.StartVerifyJob} {
		if kinds[k] == 0 {
			t.Errorf("no state leads to %s", k)
		}
	}
}

// world is a minimal model of the cluster.
type world struct {
	s         plan.State
	age       int // steps of the drain
	destroyed int
}

func newWorld(change ...func(*plan.SavedState)) *world {
	n := *note(change...)
	return &world{s: plan.State{ID: 5, CephAnswered: true, Exists: true, Up: true, In: true, UUID: oldUUID, Weight: 1, Replicas: 1, Requested: true, Initial: n, UsageKnown: true, PGs: 10,
		Safety: plan.Unsafe, SafetyWhy: "PGs are mapped to it"}}
}

// do applies an action, which must be idempotent.
func (w *world) do(a plan.Action) {
	s := &w.s
	n := plan.SavedState{}
	if s.Saved != nil {
		n = *s.Saved
	}
	switch a.Kind {
	case plan.Accept:
		f := s.Initial
		s.Saved, s.InProgress, s.DoNotReconcile = &f, true, true
	case plan.RestoreInProgress:
		s.InProgress, s.DoNotReconcile = true, true
	case plan.ClearReadyForSwap:
		s.ReadyForSwap = false
	case plan.RecordDrainStart:
		n.Drain = &plan.Drain{Since: time.Unix(0, 0), PGs: 10}
		if s.In && !n.Before.In {
			n.Before.In, n.Before.Reweight = true, s.Weight
		}
		s.Saved = &n
	case plan.Out:
		s.In, s.Weight = false, 0
	case plan.In:
		s.In, s.Weight = true, 1
	case plan.Reweight, plan.SetOverrideWeight:
		s.Weight = n.Before.Reweight
	case plan.Stop, plan.StopDestroyedOSD:
		s.Replicas = 0
	case plan.Down:
		s.Up = false
	case plan.StartCloseJob:
		s.CloseJob = plan.Running
	case plan.DeleteCloseJob:
		s.CloseJob = plan.Terminating
	case plan.Destroy, plan.Reclaim:
		s.Destroyed, s.UUID, s.New, s.Up, s.NewOSDFound, s.Verified, s.Incomplete = true, zero, false, false, false, false, false
		w.destroyed++
	case plan.MarkReadyForSwap:
		s.ReadyForSwap, s.InProgress, s.DoNotReconcile = true, true, true
	case plan.RecordNodeDisks:
		n.Disks = s.Disks
		s.Saved = &n
	case plan.ClaimDisk:
		number := 1
		if n.Attempt != nil {
			number = n.Attempt.Number + 1
		}
		n.Attempt = &plan.Attempt{Number: number, Device: s.Match.Device, Serial: s.Match.Serial}
		s.Saved = &n
	case plan.StartPrepareJob, plan.StartVerifyJob:
		s.PrepareJob = plan.Running
	case plan.RecordPrepareFailure:
		t := plan.Attempt{Number: 1}
		if n.Attempt != nil {
			t = *n.Attempt
		}
		t.Failed = a.Message
		if s.Incomplete {
			t.Incomplete, s.Incomplete = s.UUID, false
		}
		n.Attempt = &t
		s.Saved = &n
	case plan.DeletePrepareJob:
		s.PrepareJob = plan.Terminating
	case plan.RecordIDLost:
		n.SlotLost = true
		s.Saved = &n
	case plan.Handover:
		n.Replaced = s.UUID
		s.Saved, s.InProgress, s.DoNotReconcile, s.ReadyForSwap, s.Requested, s.Replicas = &n, false, false, false, false, 1
	case plan.Complete, plan.DropSavedState:
		s.Saved = nil
	case plan.Release:
		s.Saved, s.InProgress, s.DoNotReconcile, s.ReadyForSwap, s.Replicas = nil, false, false, false, n.Before.Replicas
	case plan.Purge:
		s.Exists, s.Destroyed, s.UUID = false, false, ""
	case plan.StartZapJob:
		s.ZapJob = plan.Running
	case plan.DeleteZapJob:
		s.ZapJob = plan.NoJob
	}
}

// advance moves the simulated cluster on by one step.
func (w *world) advance(r *rand.Rand, failures *int) {
	s := &w.s
	s.Pods = nil
	if s.Replicas > 0 || s.Up && s.UUID == oldUUID {
		s.Pods = []string{"pod"}
		if s.Replicas > 0 && s.Exists && !s.Destroyed {
			s.Up = true
			if s.UUID == newUUID && !s.In {
				s.In, s.Weight = true, 1
			}
		}
	}
	if s.Replicas == 0 {
		s.Up, s.Pods = false, nil
	}
	if s.In || s.UUID != oldUUID {
		w.age = 0
	}
	s.Safety = plan.Safe
	if s.Exists && !s.Destroyed && s.UUID == oldUUID {
		if !s.In {
			w.age++
		}
		if w.age < 3 {
			s.Safety = plan.Unsafe
		}
	}
	for _, j := range []*plan.JobState{&s.CloseJob, &s.ZapJob} {
		switch *j {
		case plan.Running:
			*j = plan.Succeeded
			if r.IntN(4) == 0 {
				*j = plan.Failed
			}
		case plan.Succeeded:
			if r.IntN(4) == 0 {
				*j = plan.Expired
			}
		case plan.Failed:
			*j = plan.Retry
		case plan.Terminating:
			*j = plan.NoJob
		}
	}
	switch s.PrepareJob {
	case plan.Running:
		switch {
		case s.UUID == newUUID && s.New: // the same Job again, after one that has not reported
			if s.PrepareJob, s.Verified = plan.Succeeded, s.NewOSDFound && r.IntN(2) == 0; !s.NewOSDFound {
				s.PrepareJob, s.Incomplete = plan.Failed, true
			}
		case *failures > 0 && r.IntN(2) == 0:
			*failures--
			s.PrepareJob = plan.Failed
			switch r.IntN(3) {
			case 0: // the rollback has taken the id out
				s.Exists, s.Destroyed, s.UUID = false, false, ""
			case 1: // the rollback has failed too
				s.Exists, s.Destroyed, s.UUID, s.New = true, false, newUUID, true
			}
		default:
			s.PrepareJob, s.Exists, s.Destroyed, s.UUID, s.New, s.NewOSDFound = plan.Succeeded, true, false, newUUID, true, true
			s.Verified = r.IntN(2) == 0
		}
	case plan.Failed, plan.Succeeded:
		s.PrepareJob = plan.Retry
	case plan.Terminating:
		s.PrepareJob = plan.NoJob
	}
	s.Disks = []string{"serial OLD"}
	if s.ReadyForSwap && s.Match == nil && r.IntN(3) == 0 {
		s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW", Proof: "the slot"}
	}
	if !s.ReadyForSwap {
		s.Match = nil
	}
}

// TestFlow runs complete replacements: raw and LVM, with and without a database and encryption,
// with failing disks, and with crashes (replanning from the same state) around any step. Each must
// end with the OSD up and in on its new disk, with no replacement annotations.
func TestFlow(t *testing.T) {
	for _, kind := range []struct {
		name   string
		change []func(*plan.SavedState)
	}{{"raw", nil}, {"database", []func(*plan.SavedState){withDB}}, {"encrypted", []func(*plan.SavedState){encrypted}}, {"encrypted with database", []func(*plan.SavedState){encrypted, withDB}}} {
		t.Run(kind.name, func(t *testing.T) {
			for seed := range uint64(2000) {
				r := rand.New(rand.NewPCG(seed, 1))
				w, failures := newWorld(kind.change...), int(seed%3)
				var trail []string
				for step := 0; ; step++ {
					a := plan.Next(w.s)
					if err := check(w.s, a); err != nil {
						t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(trail, "\n"))
					}
					trail = append(trail, string(a.Kind)+" "+a.Reason)
					if a.Kind == plan.None {
						break
					}
					if step > 300 {
						t.Fatalf("seed %d does not end: %s\n%+v\n%+v", seed, strings.Join(trail[len(trail)-12:], "; "), w.s, w.s.Saved)
					}
					if r.IntN(5) > 0 { // else the process has died before
						w.do(a)
						if r.IntN(5) == 0 { // and here it has not seen that it was done
							w.do(a)
						}
					}
					w.advance(r, &failures)
				}
				if s := w.s; s.UUID != newUUID || !s.Up || !s.In || s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil || s.PrepareJob != plan.NoJob && s.PrepareJob != plan.Terminating || s.CloseJob != plan.NoJob {
					t.Fatalf("seed %d ends with %+v\n%s", seed, s, strings.Join(trail, "\n"))
				}
			}
		})
	}
}

// TestCancel withdraws the request before each step. Before the destroy this restores the original
// state; afterwards the replacement completes.
func TestCancel(t *testing.T) {
	lighter := func(n *plan.SavedState) { n.Before.Reweight = 0.8 }
	halted := func(n *plan.SavedState) { n.Before.Replicas = 0 }
	for _, change := range [][]func(*plan.SavedState){nil, {encrypted, withDB}, {lighter}, {wasOut}, {halted}, {lighter, encrypted}} {
		before := note(change...).Before
		for at := range 60 {
			for seed := range uint64(50) {
				r := rand.New(rand.NewPCG(seed, uint64(at)))
				w, none := newWorld(change...), 0
				w.s.In, w.s.Weight, w.s.Replicas, w.s.Up = before.In, before.Reweight, before.Replicas, before.Replicas > 0
				for step := 0; ; step++ {
					if step == at {
						w.s.Requested = false
					}
					a := plan.Next(w.s)
					if err := check(w.s, a); err != nil {
						t.Fatalf("at %d, seed %d: %v", at, seed, err)
					}
					if a.Kind == plan.None {
						break
					}
					if step > 400 {
						t.Fatalf("at %d, seed %d does not end: %+v %+v", at, seed, a, w.s)
					}
					w.do(a)
					w.advance(r, &none)
				}
				s := w.s
				marks := s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil || s.CloseJob != plan.NoJob
				switch {
				case marks:
					t.Fatalf("at %d, seed %d: marks are left: %+v", at, seed, s)
				case w.destroyed == 0 && (s.UUID != oldUUID || s.In != before.In || s.Weight != before.Reweight || s.Replicas != before.Replicas):
					t.Fatalf("at %d, seed %d: cancelled and not as before: %+v", at, seed, s)
				case w.destroyed > 0 && (s.UUID != newUUID || !s.Up || !s.In || before.In && s.Weight != before.Reweight):
					t.Fatalf("at %d, seed %d: too late to cancel, and not replaced: %+v", at, seed, s)
				}
			}
		}
	}
}

// TestAbandon abandons the replacement before each step.
func TestAbandon(t *testing.T) {
	for _, change := range [][]func(*plan.SavedState){nil, {encrypted, withDB}} {
		for at := range 40 {
			r := rand.New(rand.NewPCG(uint64(at), 2))
			w, none := newWorld(change...), 0
			removed := false
			for step := 0; !removed; step++ {
				if step == at {
					w.s.Abandon = plan.ConfirmedAbandon
				}
				a := plan.Next(w.s)
				if err := check(w.s, a); err != nil {
					t.Fatalf("at %d: %v", at, err)
				}
				if a.Kind == plan.None {
					break
				}
				if step > 400 {
					t.Fatalf("at %d does not end: %+v", at, a)
				}
				removed = a.Kind == plan.DeleteDeployment
				w.do(a)
				w.advance(r, &none)
				w.s.Match = nil // the user puts no disk in
				if at > 30 && step == 30 {
					break // it waits for its disk
				}
			}
			if at <= 30 && (!removed || w.s.Exists) {
				t.Errorf("at %d: not given up: %+v", at, w.s)
			}
		}
	}
}

// A failed preparation of a plain OSD leaves the id claimed, not destroyed. The message reports
// that, and another disk does not wait for the backoff.
func TestAnotherDiskAfterAFailedPreparation(t *testing.T) {
	first, second := &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}, &wire.Match{OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}
	for _, c := range []struct {
		name   string
		change func(*plan.State)
		kind   plan.Kind
		reason string
		has    string
	}{
		{"no other disk", func(*plan.State) {}, plan.Wait, "PrepareFailed", "has never run"},
		{"the same disk", func(s *plan.State) { s.Match = first }, plan.Wait, "PrepareFailed", "retried at 00:10:00 UTC"},
		{"another disk", func(s *plan.State) { s.Match = second }, plan.Reclaim, "Reclaim", "/dev/sdy (serial NEWER)"},
		{"another disk, and the OSD turns out to be made", func(s *plan.State) { s.Match, s.NewOSDFound, s.Verified = second, true, true }, plan.Handover, "Handover", ""},
		{"another disk, before the failure is noted", func(s *plan.State) { s.Match, s.Saved = second, note(tried) }, plan.RecordPrepareFailure, "RecordPrepareFailure", "claimed by the failed attempt"},
		{"another disk, and Ceph is not sure", func(s *plan.State) { s.Match, s.Safety = second, plan.Unknown }, plan.Wait, "NotSafeToDestroy", "never run"},
		{"another disk, and PGs that wait for this OSD are not clean", func(s *plan.State) {
			s.Match, s.Safety, s.SafetyWhy, s.NoData = second, plan.Unsafe, "it is down, and not all PGs are active+clean", true
		}, plan.Reclaim, "Reclaim", "never run with data"},
		{"the same disk, and the slot is given up", func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon }, plan.Reclaim, "Reclaim", "to abandon it"},
		{"the slot is given up while the Job runs", func(s *plan.State) { s.Abandon, s.PrepareJob = plan.ConfirmedAbandon, plan.Running }, plan.Wait, "Preparing", ""},
		{"another disk, and the OSD has run", func(s *plan.State) { s.Match, s.New = second, false }, plan.Wait, "PrepareFailed", ""},
		{"Job deleted before the failure was recorded", func(s *plan.State) { s.PrepareJob, s.Saved = plan.NoJob, note(tried) }, plan.RecordPrepareFailure, "RecordPrepareFailure", "its Job was deleted before it finished"},
		{"the same, and the OSD turns out to be made", func(s *plan.State) { s.PrepareJob, s.Saved, s.NewOSDFound = plan.NoJob, note(tried), true }, plan.StartVerifyJob, "StartVerifyJob", ""},
		{"the same, and the node proves it", func(s *plan.State) {
			s.PrepareJob, s.Saved, s.NewOSDFound, s.Verified = plan.NoJob, note(tried), true, true
		}, plan.Handover, "Handover", ""},
		{"Job deleted", func(s *plan.State) { s.PrepareJob = plan.NoJob }, plan.Reclaim, "Reclaim", "the next attempt on /dev/sdx"},
		{"the next try is due", func(s *plan.State) { s.PrepareJob = plan.Retry }, plan.Reclaim, "Reclaim", "the next attempt on /dev/sdx"},
	} {
		s := plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: newUUID, Requested: true, InProgress: true, DoNotReconcile: true, ReadyForSwap: true,
			Saved: note(failed), PrepareJob: plan.Failed, Safety: plan.Safe, RetryAt: time.Unix(600, 0)}
		c.change(&s)
		a := plan.Next(s)
		if a.Kind != c.kind || a.Reason != c.reason || !strings.Contains(a.Text(), c.has) || strings.Contains(a.Text(), "unchanged: destroyed") {
			t.Errorf("%s: %+v", c.name, a)
		}
	}
}

// An unverified OSD found by a scan is verified by rerunning the Job. If it is incomplete, its id
// is reclaimed and the disk prepared again.
func TestUnreportedOSDIsVerified(t *testing.T) {
	base := func(change func(*plan.State)) plan.State {
		s := plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: newUUID, Requested: true, InProgress: true, DoNotReconcile: true, ReadyForSwap: true, Saved: note(tried), Safety: plan.Safe, NewOSDFound: true,
			RetryAt: time.Unix(600, 0), Match: &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}}
		change(&s)
		return s
	}
	noted := func(s *plan.State) { s.NewOSDFound, s.Saved = false, note(unproven) }
	for _, c := range []struct {
		name        string
		change      func(*plan.State)
		kind        plan.Kind
		reason, has string
	}{
		{"its Job is gone", func(*plan.State) {}, plan.StartVerifyJob, "StartVerifyJob", ""},
		{"its Job has failed", func(s *plan.State) {
			s.PrepareJob, s.PrepareProblem = plan.Failed, "its Job has ended without a report of this attempt"
		}, plan.Wait, "NotVerified", "it is retried at 00:10:00 UTC"},
		{"the next try is due", func(s *plan.State) { s.PrepareJob = plan.Retry }, plan.DeletePrepareJob, "DeletePrepareJob", ""},
		{"its Job has ended well", func(s *plan.State) { s.PrepareJob = plan.Succeeded }, plan.Wait, "Verifying", "waiting for its report"},
		{"it runs", func(s *plan.State) { s.PrepareJob = plan.Running }, plan.Wait, "Preparing", ""},
		{"the node is gone", func(s *plan.State) { s.NodeProblem = "node n1 does not exist" }, plan.Wait, "NotVerified", "yes-really-purge-osd-5"},
		{"the node is gone, and the slot given up", func(s *plan.State) { s.NodeProblem, s.Abandon = "node n1 does not exist", plan.ConfirmedAbandon }, plan.Reclaim, "Reclaim", "abandon it"},
		{"it has failed before", func(s *plan.State) { s.Saved = note(failed) }, plan.StartVerifyJob, "StartVerifyJob", ""},
		{"no attempt is known", func(s *plan.State) { s.Saved = note() }, plan.Wait, "OSDIDTaken", "delete Deployment rook-ceph-osd-5"},
		{"proven", func(s *plan.State) { s.PrepareJob, s.Verified = plan.Succeeded, true }, plan.Handover, "Handover", ""},
		{"proven before its Job has ended", func(s *plan.State) { s.PrepareJob, s.Verified = plan.Running, true }, plan.Handover, "Handover", ""},
		{"claimed and incomplete", func(s *plan.State) {
			s.PrepareJob, s.NewOSDFound, s.Incomplete, s.PrepareProblem = plan.Failed, false, true, "OSDIDClaimed: osd.5 is claimed"
		}, plan.RecordPrepareFailure, "RecordPrepareFailure", "OSDIDClaimed"},
		{"the same, when a failure was noted before", func(s *plan.State) {
			s.PrepareJob, s.NewOSDFound, s.Incomplete, s.Saved = plan.Failed, false, true, note(failed)
		}, plan.RecordPrepareFailure, "RecordPrepareFailure", ""},
		{"claimed and incomplete, noted", func(s *plan.State) { noted(s); s.PrepareJob = plan.Failed }, plan.Wait, "PrepareFailed", "claimed by the failed attempt"},
		{"claimed and incomplete, and the next try is due", func(s *plan.State) { noted(s); s.PrepareJob = plan.Retry }, plan.Reclaim, "Reclaim", "the next attempt on /dev/sdx"},
		{"claimed and incomplete, and its Job is gone", noted, plan.Reclaim, "Reclaim", "the next attempt on /dev/sdx"},
		{"taken back", func(s *plan.State) {
			noted(s)
			s.PrepareJob, s.Destroyed, s.UUID, s.New = plan.Retry, true, zero, false
		}, plan.DeletePrepareJob, "DeletePrepareJob", ""},
		{"taken back, and the Job cleared", func(s *plan.State) { noted(s); s.Destroyed, s.UUID, s.New = true, zero, false }, plan.ClaimDisk, "ClaimDisk", ""},
		{"incomplete, and it has run", func(s *plan.State) { noted(s); s.New = false }, plan.Wait, "NotVerified", "ceph osd destroy 5"},
	} {
		s := base(c.change)
		a := plan.Next(s)
		if err := check(s, a); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if a.Kind != c.kind || a.Reason != c.reason || !strings.Contains(a.Text(), c.has) {
			t.Errorf("%s: %+v", c.name, a)
		}
	}
}

func TestWaitsNameTheBlocker(t *testing.T) {
	base := func(change func(*plan.State)) plan.State {
		s := plan.State{ID: 5, CephAnswered: true, Exists: true, UUID: oldUUID, Requested: true, InProgress: true, DoNotReconcile: true, Replicas: 1, Saved: note(drained), UsageKnown: true}
		change(&s)
		return s
	}
	free := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Destroyed, s.UUID, s.Replicas, s.ReadyForSwap = true, zero, 0, true
			change(s)
		})
	}
	for _, c := range []struct {
		s           plan.State
		phase       cephv1.OSDReplacementPhase
		reason, has string
	}{
		{base(func(s *plan.State) { s.Safety, s.SafetyWhy, s.Up = plan.Unsafe, "PGs are mapped to it", true }), cephv1.OSDReplacementDraining, "Draining", "PGs are mapped to it"},
		{base(func(s *plan.State) { s.Safety, s.DrainStalled, s.Up = plan.Unsafe, true, true }), cephv1.OSDReplacementDraining, "DrainStalled", "no other OSD"},
		{base(func(s *plan.State) { s.In, s.QueueReason = true, "it waits for osd.3" }), cephv1.OSDReplacementAccepted, "Queued", "osd.3"},
		{base(func(s *plan.State) { s.CephAnswered, s.Unreachable = false, "timed out" }), cephv1.OSDReplacementDraining, "CephUnreachable", "timed out"},
		{base(func(s *plan.State) { s.Replicas, s.Pods, s.PodsHint = 0, []string{"p1"}, "node n1 does not answer" }), cephv1.OSDReplacementDestroying, "PodsTerminating", "node n1 does not answer"},
		{free(func(*plan.State) {}), cephv1.OSDReplacementReadyForSwap, "AwaitingSwap", "serial OLD, /dev/sdb on node n1"},
		{free(func(s *plan.State) {
			s.DiskQuestion = "two disks could be meant"
		}), cephv1.OSDReplacementReadyForSwap, "NewDiskAmbiguous", "osd replace 5 --with"},
		{free(func(s *plan.State) { s.Saved, s.PrepareJob = note(failed), plan.Failed }), cephv1.OSDReplacementProvisioning, "PrepareFailed", "mkfs failed"},
	} {
		a := plan.Next(c.s)
		if a.Kind != plan.Wait || a.Phase != c.phase || a.Reason != c.reason || !strings.Contains(a.Text(), c.has) {
			t.Errorf("%s: got %+v", c.reason, a)
		}
	}
}

func TestSavedStateRoundTrip(t *testing.T) {
	n := note(encrypted, withDB, drained, failed)
	got, err := plan.ParseSavedState(n.Encode(), 5)
	if err != nil || got.Encode() != n.Encode() {
		t.Fatalf("%+v, %v", got, err)
	}
	for _, bad := range []string{"{", "{}", "null", n.Encode()[:40], `{"uuid":"x","node":"n","record":{"id":5,"uuid":"y"}}`} {
		if got, err := plan.ParseSavedState(bad, 5); err == nil {
			t.Errorf("%q is read as %+v", bad, got)
		}
	}
	if _, err := plan.ParseSavedState(n.Encode(), 6); err == nil {
		t.Error("a note about another OSD is taken")
	}
	if got, err := plan.ParseSavedState("", 5); got != nil || err != nil {
		t.Errorf("no note: %+v, %v", got, err)
	}
}

// An id reused by another OSD is never reclaimed. The stale Deployment is deleted once that OSD's
// node is known.
func TestReusedID(t *testing.T) {
	for _, change := range []func(*plan.SavedState){tried, failed, lost, unproven, withDB} {
		for _, job := range plan.JobStates() {
			for _, abandon := range []plan.Abandon{plan.NoAbandon, plan.ConfirmedAbandon} {
				for _, elsewhere := range []string{"", "n9"} {
					for _, found := range []bool{false, true} {
						s := plan.State{ID: 5, Saved: note(change), InProgress: true, DoNotReconcile: true, ReadyForSwap: true, CephAnswered: true, Exists: true, New: true, UUID: newUUID, NoData: true, Safety: plan.Safe,
							PrepareJob: job, Abandon: abandon, FoundOnOtherNode: elsewhere, ForeignUUID: true, NewOSDFound: found && elsewhere == ""}
						switch a := plan.Next(s); {
						case a.Kind == plan.Reclaim || a.Kind == plan.Purge || a.Kind == plan.DeleteDeployment:
							t.Errorf("%+v: %s", s, a.Kind)
						case elsewhere != "" && job == plan.NoJob && a.Kind != plan.DeleteStaleDeployment:
							t.Errorf("with a place to go: %+v", a)
						case elsewhere == "" && a.Kind == plan.DeleteStaleDeployment:
							t.Errorf("unknown location: %+v", a)
						}
					}
				}
			}
		}
	}
	s := plan.State{ID: 5, Saved: note(failed), InProgress: true, DoNotReconcile: true, CephAnswered: true, Exists: true, New: true, UUID: newUUID, Safety: plan.Safe, PrepareJob: plan.Retry, ForeignUUID: true}
	if a := plan.Next(s); a.Reason != "OSDIDTaken" || !a.Blocked || a.Hint == "" {
		t.Errorf("%+v", a)
	}
	s.ForeignUUID = false
	if a := plan.Next(s); a.Kind != plan.Reclaim {
		t.Errorf("the claim of an attempt: %+v", a)
	}
}

// Purging a new OSD before its Deployment is rebuilt leaves no orphaned Deployment.
func TestANewOSDThatIsPurged(t *testing.T) {
	for _, c := range []struct {
		replicas int32
		exists   bool
		want     plan.Kind
	}{{0, false, plan.DeleteDeployment}, {1, false, plan.DropSavedState}, {0, true, plan.DropSavedState}} {
		a := plan.Next(plan.State{ID: 5, Saved: note(replaced), CephAnswered: true, Exists: c.exists, Destroyed: c.exists, Replicas: c.replicas})
		if a.Kind != c.want {
			t.Errorf("%+v: %+v", c, a)
		}
	}
}

// A cancel does not start a second pod while the first is terminating.
func TestACancelWaitsForThePod(t *testing.T) {
	s := plan.State{ID: 5, CephAnswered: true, Exists: true, In: true, Weight: 1, UUID: oldUUID, InProgress: true, DoNotReconcile: true, Saved: note(drained), Pods: []string{"p1"}, PodsHint: "node n1 does not answer"}
	if a := plan.Next(s); a.Reason != "PodsTerminating" || a.Phase != cephv1.OSDReplacementCancelling || !a.Blocked {
		t.Errorf("%+v", a)
	}
	s.Pods, s.PodsHint = nil, ""
	if a := plan.Next(s); a.Kind != plan.Release {
		t.Errorf("%+v", a)
	}
}

// An OSD on a deleted node can be abandoned without wiping.
func TestAbandonOnDeletedNode(t *testing.T) {
	s := plan.State{ID: 5, CephAnswered: true, InProgress: true, DoNotReconcile: true, ReadyForSwap: true, Abandon: plan.ConfirmedAbandon, Saved: note(withDB), NodeProblem: "node n1 does not exist"}
	if a := plan.Next(s); a.Kind != plan.Wait || !a.Blocked {
		t.Errorf("the cache does not have the node: %+v", a)
	}
	s.NodeGone = true
	if a := plan.Next(s); a.Kind != plan.DeleteDeployment || !strings.Contains(a.Message, "not wiped") {
		t.Errorf("%+v", a)
	}
	s.ZapJob = plan.Running
	if a := plan.Next(s); a.Kind != plan.DeleteZapJob {
		t.Errorf("with a Job for that node: %+v", a)
	}
}

// A plain OSD's id can only disappear through a manual purge, because ceph-volume and its rollback
// are not used.
func TestPurgedAfterTheClaim(t *testing.T) {
	s := plan.State{ID: 5, CephAnswered: true, InProgress: true, DoNotReconcile: true, ReadyForSwap: true, Requested: true, Saved: note(raw), PrepareJob: plan.Failed}
	if a := plan.Next(s); a.Kind != plan.DeletePrepareJob {
		t.Errorf("plain, and its Job: %+v", a)
	}
	s.PrepareJob = plan.NoJob
	if a := plan.Next(s); a.Kind != plan.DeleteDeployment {
		t.Errorf("plain: %+v", a)
	}
	s.Saved = note(failed)
	if a := plan.Next(s); a.Kind != plan.RecordIDLost {
		t.Errorf("by ceph-volume: %+v", a)
	}
}
