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

func failed(n *plan.SavedState) {
	tried(n)
	n.Attempt.Failed = "mkfs failed"
}

func lost(n *plan.SavedState) {
	failed(n)
	n.SlotLost = true
}

func unproven(n *plan.SavedState) {
	failed(n)
	n.Attempt.Incomplete = newUUID
}

func replaced(n *plan.SavedState) { n.Replaced = newUUID }

func raw(n *plan.SavedState) {
	tried(n)
	n.Record.Mode = "raw"
}

func wasOut(n *plan.SavedState) {
	n.Before.In = false
	n.Before.Reweight = 0
}

func settled(n *plan.SavedState) { n.Disks = []string{"x"} }

// noted enumerates saved states, each also encrypted with a database, and the nil state.
func noted(changes ...func(*plan.SavedState)) field {
	all := []*plan.SavedState{nil, note(), note(encrypted, withDB)}
	for _, c := range changes {
		all = append(all, note(c), note(c, encrypted, withDB))
	}
	return set(all, func(s *plan.State, v *plan.SavedState) {
		s.Saved = v
		if s.SavedProblem != "" {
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
			return fmt.Errorf("the action is %s, but its precondition %q does not hold", a.Kind, what)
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
		return all(
			need(s.Requested, "asked"),
			need(s.Refusal == nil && s.Unchecked == "", "checked"),
			need(!s.DoNotReconcile, "left alone by its user"),
			need(s.InitialProblem == "", "the disk is recorded"),
		)
	case plan.Out:
		return all(
			need(old, "the OSD is the noted one"),
			need(s.Requested && s.InProgress && s.DoNotReconcile, "requested, annotated and labeled"),
			need(s.QueueReason == "", "its turn"),
			need(s.Saved.Drain != nil, "the start is noted"),
			need(s.Saved.Before.In, "a cancel marks it in"),
			need(gathered(s), "all of the set are claimed and asked for"),
		)
	case plan.Stop:
		return all(
			need(old && !s.In, "out"),
			need(s.Requested, "asked"),
			need(s.Safety == plan.Safe, "safe to destroy"),
			need(s.Replicas > 0, "running"),
			need(gathered(s), "all of the set are claimed and asked for"),
			need(every(s, func(m plan.Sibling) bool { return !m.In && m.Safe == plan.Safe }), "the whole set is out and safe"),
		)
	case plan.StopWorkingOSD:
		return all(
			need(old && s.Saved.InPlace && s.Requested && gathered(s), "asked"),
			need(s.Consent == spec.OneCopyFewer, "confirmed"),
			need(s.StopRefused == nil && s.Refusal == nil, "the budget allows it, and the consent stands"),
			need(s.DataElsewhere == plan.Safe, "all data is elsewhere"),
		)
	case plan.StopFailedOSD:
		return all(
			need(old && s.Saved.InPlace && s.Requested && gathered(s), "asked"),
			need(noneRuns(s), "down"),
			need(s.Liveness == plan.Dead, "dead"),
			need(s.Match != nil, "the new disk is there"),
		)
	case plan.OfferSwap:
		return all(
			need(old && s.Saved.InPlace && s.Requested && gathered(s), "asked"),
			need(noneRuns(s), "down"),
			need(s.DataElsewhere == plan.Safe || s.Consent == spec.AcceptLoss, "not needed"),
			need(s.Liveness == plan.Dead || s.Consent == spec.OneCopyFewer && s.Replicas == 0, "dead, or stopped with consent"),
		)
	case plan.ForceDestroy:
		givenUp := s.Consent == spec.AcceptLoss && s.CloseJob == plan.Succeeded
		return all(
			need(old && s.Saved.InPlace && noneRuns(s), "in place and down"),
			need(s.Requested && s.InProgress && s.DoNotReconcile && gathered(s), "requested, annotated and labeled"),
			need(s.Liveness == plan.Dead || s.Consent == spec.OneCopyFewer, "dead, or confirmed"),
			need(s.Match != nil && !s.ScanPending, "the new disk is there"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(every(s, func(m plan.Sibling) bool { return m.Stopped }), "the whole set is stopped"),
			need(s.Claimed() && s.CloseJob == plan.Succeeded, "the new disk is checked, and mappings proven closed"),
			need(s.DataElsewhere == plan.Safe || givenUp, "all data is elsewhere, or given up with a lost device"),
		)
	case plan.SetOverrideWeight:
		return all(
			need(s.Saved.Replaced != "" && s.Exists && s.Up && s.In, "the new OSD"),
			need(s.Saved.Before.Reweight < 1 && s.Weight == 1, "another weight"),
		)
	case plan.SetCrushWeight:
		return all(
			need(s.Saved.Replaced != "" && s.Exists && s.Up && s.In, "the new OSD"),
			need(s.DesiredWeight > 0, "another weight"),
		)
	case plan.Down:
		return all(
			need(old && (!s.In || s.Saved.InPlace) && s.Requested, "out or in place, and asked"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "stopped"),
		)
	case plan.Destroy:
		return all(
			need(old, "the OSD is the noted one"),
			need(s.Requested && s.InProgress && s.DoNotReconcile, "requested, annotated and labeled"),
			need(!s.Up && !s.In, "down and out"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.Safety == plan.Safe, "safe to destroy"),
			need(!s.Saved.Record.Encrypted || s.CloseJob == plan.Succeeded, "mappings proven closed"),
			need(!s.ReadyForSwap, "not ready for swap"),
			need(gathered(s), "all of the set are claimed and asked for"),
			need(every(s, func(m plan.Sibling) bool { return m.Stopped }), "the whole set is stopped"),
		)
	case plan.StartCloseJob:
		return all(
			need(old && s.Requested && (s.Saved.Record.Encrypted || s.Saved.InPlace && s.Claimed() && noneRuns(s)),
				"an encrypted OSD, or one whose new disk is claimed"),
			need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"),
			need(s.CloseJob == plan.NoJob, "no other Job"),
		)
	case plan.MarkReadyForSwap:
		return all(
			need(!s.Exists || s.Destroyed, "destroyed"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.CloseJob == plan.NoJob, "the closing Job is gone"),
			need(every(s, func(plan.Sibling) bool { return false }), "no OSD is left on it"),
			need(!s.NodeBusy, "the node is idle"),
		)
	case plan.ClaimDisk, plan.StartPrepareJob:
		if a.Kind == plan.ClaimDisk && old && s.Saved.InPlace {
			return all(
				need(s.Match != nil && s.DiskQuestion == "", "a proven disk"),
				need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			)
		}
		at := s.Saved.Attempt
		unmatchedMember := s.Match == nil && s.Saved.Set != nil && at != nil
		siblingPrepared := slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return m.Prepared })
		if unmatchedMember && (s.Saved.Set.Kind == plan.OnMetadata || siblingPrepared) {
			// The previously claimed disk, which may already hold siblings.
			s.Match = &wire.Match{Device: at.Device, Serial: at.Serial}
			s.DiskQuestion = ""
		}

		matchIsClaimed := s.Saved.Attempt != nil && s.Match != nil && s.Saved.Attempt.Device == s.Match.Device && s.Saved.Attempt.Serial == s.Match.Serial
		return all(
			need(!s.Exists || s.Destroyed, "a free slot"),
			need(s.Match != nil, "a proven disk"),
			need(s.DiskQuestion == "", "clear"),
			need(s.PrepareJob == plan.NoJob, "no other Job"),
			need(s.ReadyForSwap && s.InProgress && s.DoNotReconcile, "shown to the user"),
			need(s.Abandon != plan.ConfirmedAbandon, "not given up"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.Exists || s.Saved.Attempt != nil, "a slot that was lost by us"),
			need(a.Kind == plan.ClaimDisk || matchIsClaimed, "the claimed disk"),
		)
	case plan.Handover:
		siblingPending := slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return m.Joined && !m.Prepared })
		return all(
			need(s.Exists && !s.Destroyed && s.UUID != s.Saved.UUID && s.UUID != zero, "a new uuid in Ceph's map"),
			need(s.NewOSDFound, "found on a disk"),
			need(s.Verified, "proven by the node"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "the old pod is gone"),
			need(s.Saved.Set == nil || s.Saved.Set.Kind == plan.OnMetadata || !siblingPending, "the whole disk is made"),
		)
	case plan.RecordPrepareFailure:
		return all(
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating && s.PrepareJob != plan.Stale, "the Job has ended"),
			need(s.Saved.Attempt == nil || s.Saved.Attempt.Failed == "" || s.Incomplete, "not noted yet"),
		)
	case plan.Complete:
		return all(
			need(s.Saved.Replaced != "", "rebuilt"),
			need(s.Up && s.In, "up and in"),
			need(s.PrepareJob == plan.NoJob || s.PrepareJob == plan.Terminating, "no Job is left"),
		)
	case plan.In, plan.Reweight:
		if s.Requested && !withoutConsent(s) {
			return need(old && s.Saved.InPlace && s.Saved.Before.In && s.Replicas > 0, "a working OSD whose drain is given up")
		}
		return all(
			need(old, "the OSD is the noted one"),
			need(s.Saved.Before.In, "in before"),
			need(s.CloseJob == plan.NoJob, "no Job closes mappings"),
		)
	case plan.Release:
		return all(
			need(old && (!s.Requested || withoutConsent(s)), "taken back, or lacking consent"),
			need(s.CloseJob == plan.NoJob, "no Job closes mappings"),
			need(!s.ReadyForSwap, "no marks"),
			need(s.In || !s.Saved.Before.In, "in as before"),
			need(s.Replicas > 0 || len(s.Pods) == 0 || s.Saved.Before.Replicas == 0, "only one pod of it"),
		)
	case plan.Reclaim:
		attempt := s.Saved.Attempt
		failureSaved := attempt != nil && attempt.Failed != ""
		anotherDisk := failureSaved && s.PrepareJob == plan.Failed && s.DiskQuestion == "" && s.Match != nil && s.Match.Serial != attempt.Serial
		retryDue := s.PrepareJob == plan.Retry || failureSaved && s.PrepareJob == plan.NoJob
		return all(
			need(s.Exists && s.New && !s.Up && s.UUID != s.Saved.UUID, "never started"),
			need(s.Safety == plan.Safe || s.NoData, "safe, or without data"),
			need(s.Saved.Attempt != nil, "ours"),
			need(!s.NewOSDFound || !s.Verified && s.Abandon == plan.ConfirmedAbandon, "on no disk"),
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating && s.Replicas == 0 && len(s.Pods) == 0, "no Job or pod is running"),
			need(retryDue || anotherDisk || s.Abandon == plan.ConfirmedAbandon, "the next try is due, or another disk is proven"),
		)
	case plan.Purge:
		return all(
			need(s.Exists && s.Destroyed, "destroyed"),
			need(s.Abandon == plan.ConfirmedAbandon, "confirmed"),
			need(s.Safety == plan.Safe || s.NoData, "safe, or without data"),
			need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"),
		)
	case plan.StartVerifyJob:
		return all(
			need(s.Exists && !s.Destroyed && s.UUID != s.Saved.UUID, "a new uuid in Ceph's map"),
			need(s.NewOSDFound && !s.Verified, "found, and not proven"),
			need(s.PrepareJob == plan.NoJob, "no other Job"),
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating, "the Job has ended"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.Saved.Attempt != nil, "the disk is noted first"),
		)
	case plan.RecordVerified:
		return need(s.NewOSDFound && s.Verified && s.Saved.Attempt.Verified != s.UUID, "proven, and not noted")
	case plan.StartZapJob:
		return all(
			need(!s.Exists, "purged"),
			need(s.Abandon == plan.ConfirmedAbandon, "confirmed"),
			need(s.Saved.Record.DB != nil || s.Saved.Record.WAL != nil || s.Saved.Set != nil, "volumes"),
		)
	case plan.DeleteDeployment:
		return all(
			need(!s.Exists, "not in Ceph"),
			need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"),
			need(s.Abandon == plan.ConfirmedAbandon || s.Saved.Attempt == nil || s.Saved.IsRawUnencrypted(), "not lost by us"),
		)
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
	return field{n: len(values), put: func(s *plan.State, i int) { put(s, values[i]) }}
}

func either(put func(*plan.State, bool)) field { return set([]bool{false, true}, put) }

func always(put func(*plan.State)) field {
	return field{n: 1, put: func(s *plan.State, _ int) { put(s) }}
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
		s.Exists = k != gone
		s.Destroyed = k == free
		s.UUID = map[slot]string{gone: "", free: zero, oldOSD: oldUUID, newOSD: newUUID}[k]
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
	found      = set([]int{0, 1, 2, 3}, func(s *plan.State, v int) {
		s.NewOSDFound = v == 1 || v == 2
		s.Verified = v == 2
		s.Incomplete = v == 3
	})
	whole     = either(func(s *plan.State, v bool) { s.NewOSDFound, s.Verified = v, v })
	usage     = either(func(s *plan.State, v bool) { s.UsageKnown = v })
	stuck     = either(func(s *plan.State, v bool) { s.DrainStalled = v })
	running   = set([]int32{0, 1}, func(s *plan.State, v int32) { s.Replicas = v })
	podsThere = set([][]string{nil, {"rook-ceph-osd-5-x"}}, func(s *plan.State, v []string) { s.Pods = v })
	turn      = set([]string{"", "osd.3 first"}, func(s *plan.State, v string) { s.QueueReason = v })
	node      = set([]string{"", "node n1 is not ready"}, func(s *plan.State, v string) { s.NodeProblem = v })
	question  = set([]string{"", "which?"}, func(s *plan.State, v string) { s.DiskQuestion = v })
	safety    = set([]plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe}, func(s *plan.State, v plan.Answer) { s.Safety = v })
	unsure    = set([]int{0, 1, 2, 3}, func(s *plan.State, v int) {
		s.Safety = []plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe, plan.Unsafe}[v]
		s.NoData = v == 3
	})
	abandoned = set([]plan.Abandon{plan.NoAbandon, plan.WrongAbandon, plan.ConfirmedAbandon}, func(s *plan.State, v plan.Abandon) { s.Abandon = v })
	closing   = set(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.CloseJob = v })
	making    = set(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.PrepareJob = v })
	zapping   = set(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.ZapJob = v })
	matched   = set(
		[]*wire.Match{nil, {OSD: 5, Device: "/dev/sdx", Serial: "NEW", Proof: "slot"}, {OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}},
		func(s *plan.State, v *wire.Match) { s.Match = v },
	)
	disks = set([][]string{nil, {"serial A"}}, func(s *plan.State, v []string) { s.Disks = v })
)

// TestEveryState walks the states of each part of the flow with all values of every
// field that the part reads, and a second value for each of the others.
func TestEveryState(t *testing.T) {
	testlevel.Slow(t)
	count := 0
	kinds := map[plan.Kind]int{}
	reasons := coveredReasons()

	for _, part := range []struct {
		name   string
		fields []field
	}{
		{
			name: "outside",
			fields: []field{
				set([]string{"", "no JSON"}, func(s *plan.State, v string) { s.SavedProblem = v }),
				asked, inProgress, ready, labeled, answered, noted(drained, replaced), osd(gone, free, oldOSD, newOSD), in, up,
				set([]*plan.Refusal{nil, {Reason: "InsufficientCapacity", Message: "m"}}, func(s *plan.State, v *plan.Refusal) { s.Refusal = v }),
				set([]string{"", "InsufficientCapacity: m", "Other: x"}, func(s *plan.State, v string) { s.RefusedText = v }),
				set([]string{"", "no df"}, func(s *plan.State, v string) { s.Unchecked = v }),
				set([]string{"", "no record"}, func(s *plan.State, v string) { s.InitialProblem = v }),
			},
		},
		{
			name: "old disk",
			fields: []field{
				asked, inProgress, ready, labeled, answered, noted(drained, wasOut), osd(oldOSD),
				in, up, safety, stuck, turn, usage, running, podsThere, closing,
				set([]float64{1, 0.5}, func(s *plan.State, v float64) { s.Weight = v }),
			},
		},
		{
			name: "slot",
			fields: []field{
				always(func(s *plan.State) { s.CephAnswered = true }),
				asked, inProgress, ready, labeled, noted(tried, failed, lost, settled, raw), osd(gone, free),
				running, podsThere, closing, making, matched, question, disks,
			},
		},
		{
			name: "slot, and its node is busy",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.NodeBusy = true
					s.DiskWriter = "Job scan"
				}),
				asked, inProgress, ready, labeled, noted(tried, settled), osd(gone, free), running, podsThere, making, matched,
			},
		},
		{
			name: "abandon",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.Requested = true
					s.InProgress = true
					s.DoNotReconcile = true
					s.ReadyForSwap = true
				}),
				abandoned, noted(tried, failed, lost), osd(gone, free, oldOSD, newOSD), running, podsThere, closing, making, zapping, unsure, node,
			},
		},
		{
			name: "new disk",
			fields: []field{
				asked, inProgress, ready, labeled, answered, noted(tried, failed, replaced), osd(gone, free, newOSD),
				isNew, up, in, unsure, running, podsThere, making, whole, matched,
			},
		},
		{
			name: "new disk, proven or not",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.InProgress = true
					s.DoNotReconcile = true
					s.ReadyForSwap = true
				}),
				asked, noted(failed, unproven), osd(newOSD), isNew, up, unsure, running, podsThere, making, found, matched, node, abandoned,
			},
		},
		{
			name: "new disk given up",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.Requested = true
					s.InProgress = true
					s.DoNotReconcile = true
					s.ReadyForSwap = true
					s.Abandon = plan.ConfirmedAbandon
				}),
				noted(tried, failed), osd(newOSD), isNew, up, in, unsure, running, podsThere, making, found, matched,
			},
		},
	} {
		begun := count
		walk(part.fields, &plan.State{ID: 5}, func(s *plan.State) {
			count++
			a := plan.Next(*s)
			kinds[a.Kind]++
			if err := check(*s, a); err != nil {
				t.Fatalf("%s: %v\n%+v\nsaved state %+v", part.name, err, *s, s.Saved)
			}
			if a.Kind == plan.Wait && !reasons[a.Reason] && s.Refusal == nil {
				t.Fatalf("%s: no message of TestMessages has the reason of %+v", part.name, a)
			}
		})
		t.Logf("%s: %d states", part.name, count-begun)
	}
	t.Logf("%d states", count)

	for _, k := range []plan.Kind{
		plan.Refuse,
		plan.ClearRefusal,
		plan.Accept,
		plan.RestoreInProgress,
		plan.ClearReadyForSwap,
		plan.RecordDrainStart,
		plan.Out,
		plan.Stop,
		plan.StopDestroyedOSD,
		plan.Down,
		plan.StartCloseJob,
		plan.DeleteCloseJob,
		plan.Destroy,
		plan.MarkReadyForSwap,
		plan.RecordNodeDisks,
		plan.ClaimDisk,
		plan.StartPrepareJob,
		plan.RecordPrepareFailure,
		plan.DeletePrepareJob,
		plan.RecordIDLost,
		plan.Reclaim,
		plan.Handover,
		plan.Complete,
		plan.DropSavedState,
		plan.In,
		plan.Reweight,
		plan.Release,
		plan.Purge,
		plan.StartZapJob,
		plan.DeleteZapJob,
		plan.DeleteDeployment,
		plan.StartVerifyJob,
	} {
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
	return &world{
		s: plan.State{
			ID:           5,
			CephAnswered: true,
			Exists:       true,
			Up:           true,
			In:           true,
			UUID:         oldUUID,
			Weight:       1,
			Replicas:     1,
			Requested:    true,
			Initial:      n,
			UsageKnown:   true,
			PGs:          10,
			Safety:       plan.Unsafe,
			SafetyWhy:    "PGs are mapped to it",
		},
	}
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
		s.Saved = &f
		s.InProgress = true
		s.DoNotReconcile = true
	case plan.RestoreInProgress:
		s.InProgress, s.DoNotReconcile = true, true
	case plan.ClearReadyForSwap:
		s.ReadyForSwap = false
	case plan.RecordDrainStart:
		n.Drain = &plan.Drain{Since: time.Unix(0, 0), PGs: 10}
		if s.In && !n.Before.In {
			n.Before.In = true
			n.Before.Reweight = s.Weight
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
		s.Destroyed = true
		s.UUID = zero
		s.New = false
		s.Up = false
		s.NewOSDFound = false
		s.Verified = false
		s.Incomplete = false
		w.destroyed++
	case plan.MarkReadyForSwap:
		s.ReadyForSwap = true
		s.InProgress = true
		s.DoNotReconcile = true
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
			t.Incomplete = s.UUID
			s.Incomplete = false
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
		s.Saved = &n
		s.InProgress = false
		s.DoNotReconcile = false
		s.ReadyForSwap = false
		s.Requested = false
		s.Replicas = 1
	case plan.Complete, plan.DropSavedState:
		s.Saved = nil
	case plan.Release:
		s.Saved = nil
		s.InProgress = false
		s.DoNotReconcile = false
		s.ReadyForSwap = false
		s.Replicas = n.Before.Replicas
	case plan.Purge:
		s.Exists = false
		s.Destroyed = false
		s.UUID = ""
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
			s.PrepareJob = plan.Succeeded
			s.Verified = s.NewOSDFound && r.IntN(2) == 0
			if !s.NewOSDFound {
				s.PrepareJob = plan.Failed
				s.Incomplete = true
			}
		case *failures > 0 && r.IntN(2) == 0:
			*failures--
			s.PrepareJob = plan.Failed
			switch r.IntN(3) {
			case 0: // the rollback has taken the id out
				s.Exists = false
				s.Destroyed = false
				s.UUID = ""
			case 1: // the rollback has failed too
				s.Exists = true
				s.Destroyed = false
				s.UUID = newUUID
				s.New = true
			}
		default:
			s.PrepareJob = plan.Succeeded
			s.Exists = true
			s.Destroyed = false
			s.UUID = newUUID
			s.New = true
			s.NewOSDFound = true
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
	}{
		{name: "raw"},
		{name: "database", change: []func(*plan.SavedState){withDB}},
		{name: "encrypted", change: []func(*plan.SavedState){encrypted}},
		{name: "encrypted with database", change: []func(*plan.SavedState){encrypted, withDB}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			for seed := range uint64(2000) {
				r := rand.New(rand.NewPCG(seed, 1))
				w := newWorld(kind.change...)
				failures := int(seed % 3)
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

				s := w.s
				runsOnNewDisk := s.UUID == newUUID && s.Up && s.In
				annotated := s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil
				prepareJobLeft := s.PrepareJob != plan.NoJob && s.PrepareJob != plan.Terminating
				if !runsOnNewDisk || annotated || prepareJobLeft || s.CloseJob != plan.NoJob {
					t.Fatalf("seed %d ends with %+v, want the new OSD up and in, and no annotation or Job left\n%s", seed, s, strings.Join(trail, "\n"))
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
				w := newWorld(change...)
				none := 0
				w.s.In = before.In
				w.s.Weight = before.Reweight
				w.s.Replicas = before.Replicas
				w.s.Up = before.Replicas > 0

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
				leftovers := s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil || s.CloseJob != plan.NoJob
				switch {
				case leftovers:
					t.Fatalf("at %d, seed %d: the state is %+v, want no annotation, label or close Job left", at, seed, s)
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
			w := newWorld(change...)
			none := 0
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
				t.Errorf("at %d: the state is %+v, want the OSD and its Deployment removed", at, w.s)
			}
		}
	}
}

// A failed preparation of a plain OSD leaves the id claimed, not destroyed. The message reports
// that, and another disk does not wait for the backoff.
func TestAnotherDiskAfterAFailedPreparation(t *testing.T) {
	first := &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
	second := &wire.Match{OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}

	for _, c := range []struct {
		name       string
		change     func(*plan.State)
		wantKind   plan.Kind
		wantReason string
		wantText   string
	}{
		{name: "no other disk", change: func(*plan.State) {}, wantKind: plan.Wait, wantReason: "PrepareFailed", wantText: "has never run"},
		{
			name:       "the same disk",
			change:     func(s *plan.State) { s.Match = first },
			wantKind:   plan.Wait,
			wantReason: "PrepareFailed",
			wantText:   "retried at 00:10:00 UTC",
		},
		{
			name:       "another disk",
			change:     func(s *plan.State) { s.Match = second },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "/dev/sdy (serial NEWER)",
		},
		{
			name: "another disk, and the OSD turns out to be made",
			change: func(s *plan.State) {
				s.Match = second
				s.NewOSDFound = true
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name: "another disk, before the failure is noted",
			change: func(s *plan.State) {
				s.Match = second
				s.Saved = note(tried)
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
			wantText:   "claimed by the failed attempt",
		},
		{
			name:       "another disk, and Ceph is not sure",
			change:     func(s *plan.State) { s.Match, s.Safety = second, plan.Unknown },
			wantKind:   plan.Wait,
			wantReason: "NotSafeToDestroy",
			wantText:   "never run",
		},
		{
			name: "another disk, and PGs that wait for this OSD are not clean",
			change: func(s *plan.State) {
				s.Match = second
				s.Safety = plan.Unsafe
				s.SafetyWhy = "it is down, and not all PGs are active+clean"
				s.NoData = true
			},
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "never run with data",
		},
		{
			name:       "the same disk, and the slot is given up",
			change:     func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "to abandon it",
		},
		{
			name: "the slot is given up while the Job runs",
			change: func(s *plan.State) {
				s.Abandon = plan.ConfirmedAbandon
				s.PrepareJob = plan.Running
			},
			wantKind:   plan.Wait,
			wantReason: "Preparing",
		},
		{
			name:       "another disk, and the OSD has run",
			change:     func(s *plan.State) { s.Match, s.New = second, false },
			wantKind:   plan.Wait,
			wantReason: "PrepareFailed",
		},
		{
			name: "Job deleted before the failure was recorded",
			change: func(s *plan.State) {
				s.PrepareJob = plan.NoJob
				s.Saved = note(tried)
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
			wantText:   "its Job was deleted before it finished",
		},
		{
			name: "the same, and the OSD turns out to be made",
			change: func(s *plan.State) {
				s.PrepareJob = plan.NoJob
				s.Saved = note(tried)
				s.NewOSDFound = true
			},
			wantKind:   plan.StartVerifyJob,
			wantReason: "StartVerifyJob",
		},
		{
			name: "the same, and the node proves it",
			change: func(s *plan.State) {
				s.PrepareJob = plan.NoJob
				s.Saved = note(tried)
				s.NewOSDFound = true
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name:       "Job deleted",
			change:     func(s *plan.State) { s.PrepareJob = plan.NoJob },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
		{
			name:       "the next try is due",
			change:     func(s *plan.State) { s.PrepareJob = plan.Retry },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
	} {

		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			New:            true,
			UUID:           newUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			ReadyForSwap:   true,
			Saved:          note(failed),
			PrepareJob:     plan.Failed,
			Safety:         plan.Safe,
			RetryAt:        time.Unix(600, 0),
		}
		c.change(&s)

		a := plan.Next(s)
		if a.Kind != c.wantKind || a.Reason != c.wantReason || !strings.Contains(a.Text(), c.wantText) || strings.Contains(a.Text(), "unchanged: destroyed") {
			t.Errorf("%s: Next = %+v, want %s with the reason %s and the text %q, and without \"unchanged: destroyed\"",
				c.name, a, c.wantKind, c.wantReason, c.wantText)
		}
	}
}

// An unverified OSD found by a scan is verified by rerunning the Job. If it is incomplete, its id
// is reclaimed and the disk prepared again.
func TestUnreportedOSDIsVerified(t *testing.T) {
	base := func(change func(*plan.State)) plan.State {
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			New:            true,
			UUID:           newUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			ReadyForSwap:   true,
			Saved:          note(tried),
			Safety:         plan.Safe,
			NewOSDFound:    true,
			RetryAt:        time.Unix(600, 0),
			Match:          &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"},
		}
		change(&s)
		return s
	}
	savedAsIncomplete := func(s *plan.State) {
		s.NewOSDFound = false
		s.Saved = note(unproven)
	}

	for _, c := range []struct {
		name                 string
		change               func(*plan.State)
		wantKind             plan.Kind
		wantReason, wantText string
	}{
		{name: "its Job is gone", change: func(*plan.State) {}, wantKind: plan.StartVerifyJob, wantReason: "StartVerifyJob"},
		{
			name: "its Job has failed",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.PrepareProblem = "its Job has ended without a report of this attempt"
			},
			wantKind:   plan.Wait,
			wantReason: "NotVerified",
			wantText:   "it is retried at 00:10:00 UTC",
		},
		{
			name:       "the next try is due",
			change:     func(s *plan.State) { s.PrepareJob = plan.Retry },
			wantKind:   plan.DeletePrepareJob,
			wantReason: "DeletePrepareJob",
		},
		{
			name:       "its Job has ended well",
			change:     func(s *plan.State) { s.PrepareJob = plan.Succeeded },
			wantKind:   plan.Wait,
			wantReason: "Verifying",
			wantText:   "waiting for its report",
		},
		{name: "it runs", change: func(s *plan.State) { s.PrepareJob = plan.Running }, wantKind: plan.Wait, wantReason: "Preparing"},
		{
			name:       "the node is gone",
			change:     func(s *plan.State) { s.NodeProblem = "node n1 does not exist" },
			wantKind:   plan.Wait,
			wantReason: "NotVerified",
			wantText:   "yes-really-purge-osd-5",
		},
		{
			name: "the node is gone, and the slot given up",
			change: func(s *plan.State) {
				s.NodeProblem = "node n1 does not exist"
				s.Abandon = plan.ConfirmedAbandon
			},
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "abandon it",
		},
		{
			name:       "it has failed before",
			change:     func(s *plan.State) { s.Saved = note(failed) },
			wantKind:   plan.StartVerifyJob,
			wantReason: "StartVerifyJob",
		},
		{
			name:       "no attempt is known",
			change:     func(s *plan.State) { s.Saved = note() },
			wantKind:   plan.Wait,
			wantReason: "OSDIDTaken",
			wantText:   "delete Deployment rook-ceph-osd-5",
		},
		{
			name: "proven",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Succeeded
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name: "proven before its Job has ended",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Running
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name: "claimed and incomplete",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.NewOSDFound = false
				s.Incomplete = true
				s.PrepareProblem = "OSDIDClaimed: osd.5 is claimed"
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
			wantText:   "OSDIDClaimed",
		},
		{
			name: "the same, when a failure was noted before",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.NewOSDFound = false
				s.Incomplete = true
				s.Saved = note(failed)
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
		},
		{
			name: "claimed and incomplete, noted",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.PrepareJob = plan.Failed
			},
			wantKind:   plan.Wait,
			wantReason: "PrepareFailed",
			wantText:   "claimed by the failed attempt",
		},
		{
			name: "claimed and incomplete, and the next try is due",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.PrepareJob = plan.Retry
			},
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
		{
			name:       "claimed and incomplete, and its Job is gone",
			change:     savedAsIncomplete,
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
		{
			name: "taken back",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.PrepareJob = plan.Retry
				s.Destroyed = true
				s.UUID = zero
				s.New = false
			},
			wantKind:   plan.DeletePrepareJob,
			wantReason: "DeletePrepareJob",
		},
		{
			name: "taken back, and the Job cleared",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.Destroyed = true
				s.UUID = zero
				s.New = false
			},
			wantKind:   plan.ClaimDisk,
			wantReason: "ClaimDisk",
		},
		{
			name: "incomplete, and it has run",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.New = false
			},
			wantKind:   plan.Wait,
			wantReason: "NotVerified",
			wantText:   "ceph osd destroy 5",
		},
	} {
		s := base(c.change)
		a := plan.Next(s)
		if err := check(s, a); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if a.Kind != c.wantKind || a.Reason != c.wantReason || !strings.Contains(a.Text(), c.wantText) {
			t.Errorf("%s: Next = %+v, want %s with the reason %s and the text %q", c.name, a, c.wantKind, c.wantReason, c.wantText)
		}
	}
}

func TestWaitsNameTheBlocker(t *testing.T) {
	base := func(change func(*plan.State)) plan.State {
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			UUID:           oldUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			Replicas:       1,
			Saved:          note(drained),
			UsageKnown:     true,
		}
		change(&s)
		return s
	}
	free := func(change func(*plan.State)) plan.State {
		return base(func(s *plan.State) {
			s.Destroyed = true
			s.UUID = zero
			s.Replicas = 0
			s.ReadyForSwap = true
			change(s)
		})
	}

	for _, c := range []struct {
		state                plan.State
		wantPhase            cephv1.OSDReplacementPhase
		wantReason, wantText string
	}{
		{
			state: base(func(s *plan.State) {
				s.Safety = plan.Unsafe
				s.SafetyWhy = "PGs are mapped to it"
				s.Up = true
			}),
			wantPhase:  cephv1.OSDReplacementDraining,
			wantReason: "Draining",
			wantText:   "PGs are mapped to it",
		},
		{
			state: base(func(s *plan.State) {
				s.Safety = plan.Unsafe
				s.DrainStalled = true
				s.Up = true
			}),
			wantPhase:  cephv1.OSDReplacementDraining,
			wantReason: "DrainStalled",
			wantText:   "no other OSD",
		},
		{
			state: base(func(s *plan.State) {
				s.In = true
				s.QueueReason = "it waits for osd.3"
			}),
			wantPhase:  cephv1.OSDReplacementAccepted,
			wantReason: "Queued",
			wantText:   "osd.3",
		},
		{
			state: base(func(s *plan.State) {
				s.CephAnswered = false
				s.Unreachable = "timed out"
			}),
			wantPhase:  cephv1.OSDReplacementDraining,
			wantReason: "CephUnreachable",
			wantText:   "timed out",
		},
		{
			state: base(func(s *plan.State) {
				s.Replicas = 0
				s.Pods = []string{"p1"}
				s.PodsHint = "node n1 does not answer"
			}),
			wantPhase:  cephv1.OSDReplacementDestroying,
			wantReason: "PodsTerminating",
			wantText:   "node n1 does not answer",
		},
		{
			state:      free(func(*plan.State) {}),
			wantPhase:  cephv1.OSDReplacementReadyForSwap,
			wantReason: "AwaitingSwap",
			wantText:   "serial OLD, /dev/sdb on node n1",
		},
		{
			state: free(func(s *plan.State) {
				s.DiskQuestion = "two disks could be meant"
			}),
			wantPhase:  cephv1.OSDReplacementReadyForSwap,
			wantReason: "NewDiskAmbiguous",
			wantText:   "osd replace 5 --with",
		},
		{
			state: free(func(s *plan.State) {
				s.Saved = note(failed)
				s.PrepareJob = plan.Failed
			}),
			wantPhase:  cephv1.OSDReplacementProvisioning,
			wantReason: "PrepareFailed",
			wantText:   "mkfs failed",
		},
	} {
		a := plan.Next(c.state)
		if a.Kind != plan.Wait || a.Phase != c.wantPhase || a.Reason != c.wantReason || !strings.Contains(a.Text(), c.wantText) {
			t.Errorf("Next = %+v, want a wait in the phase %s with the reason %s and the text %q", a, c.wantPhase, c.wantReason, c.wantText)
		}
	}
}

func TestSavedStateRoundTrip(t *testing.T) {
	n := note(encrypted, withDB, drained, failed)
	got, err := plan.ParseSavedState(n.Encode(), 5)
	if err != nil || got.Encode() != n.Encode() {
		t.Fatalf("ParseSavedState = %+v, %v; want %+v", got, err, n)
	}

	for _, bad := range []string{"{", "{}", "null", n.Encode()[:40], `{"uuid":"x","node":"n","record":{"id":5,"uuid":"y"}}`} {
		if got, err := plan.ParseSavedState(bad, 5); err == nil {
			t.Errorf("%q is read as %+v, want an error", bad, got)
		}
	}

	if _, err := plan.ParseSavedState(n.Encode(), 6); err == nil {
		t.Error("the saved state of osd.5 is accepted for osd.6, want an error")
	}

	if got, err := plan.ParseSavedState("", 5); got != nil || err != nil {
		t.Errorf("ParseSavedState of an empty string = %+v, %v; want nil and no error", got, err)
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
						s := plan.State{
							ID:               5,
							Saved:            note(change),
							InProgress:       true,
							DoNotReconcile:   true,
							ReadyForSwap:     true,
							CephAnswered:     true,
							Exists:           true,
							New:              true,
							UUID:             newUUID,
							NoData:           true,
							Safety:           plan.Safe,
							PrepareJob:       job,
							Abandon:          abandon,
							FoundOnOtherNode: elsewhere,
							ForeignUUID:      true,
							NewOSDFound:      found && elsewhere == "",
						}

						switch a := plan.Next(s); {
						case a.Kind == plan.Reclaim || a.Kind == plan.Purge || a.Kind == plan.DeleteDeployment:
							t.Errorf("Next(%+v) = %s, want nothing to be reclaimed, purged or deleted", s, a.Kind)
						case elsewhere != "" && job == plan.NoJob && a.Kind != plan.DeleteStaleDeployment:
							t.Errorf("with the other OSD's node known, Next = %+v, want DeleteStaleDeployment", a)
						case elsewhere == "" && a.Kind == plan.DeleteStaleDeployment:
							t.Errorf("with the other OSD's node unknown, Next = %+v, want the Deployment to stay", a)
						}
					}
				}
			}
		}
	}

	s := plan.State{
		ID:             5,
		Saved:          note(failed),
		InProgress:     true,
		DoNotReconcile: true,
		CephAnswered:   true,
		Exists:         true,
		New:            true,
		UUID:           newUUID,
		Safety:         plan.Safe,
		PrepareJob:     plan.Retry,
		ForeignUUID:    true,
	}
	if a := plan.Next(s); a.Reason != "OSDIDTaken" || !a.Blocked || a.Hint == "" {
		t.Errorf("with a foreign UUID, Next = %+v, want it blocked by OSDIDTaken, with a remedy", a)
	}

	s.ForeignUUID = false
	if a := plan.Next(s); a.Kind != plan.Reclaim {
		t.Errorf("with the UUID of an attempt, Next = %+v, want Reclaim", a)
	}
}

// Purging a new OSD before its Deployment is rebuilt leaves no orphaned Deployment.
func TestANewOSDThatIsPurged(t *testing.T) {
	for _, c := range []struct {
		replicas int32
		exists   bool
		want     plan.Kind
	}{
		{want: plan.DeleteDeployment},
		{replicas: 1, want: plan.DropSavedState},
		{exists: true, want: plan.DropSavedState},
	} {
		a := plan.Next(plan.State{ID: 5, Saved: note(replaced), CephAnswered: true, Exists: c.exists, Destroyed: c.exists, Replicas: c.replicas})
		if a.Kind != c.want {
			t.Errorf("with %d replicas and Exists = %t, Next = %+v, want %s", c.replicas, c.exists, a, c.want)
		}
	}
}

// A cancel does not start a second pod while the first is terminating.
func TestACancelWaitsForThePod(t *testing.T) {
	s := plan.State{
		ID:             5,
		CephAnswered:   true,
		Exists:         true,
		In:             true,
		Weight:         1,
		UUID:           oldUUID,
		InProgress:     true,
		DoNotReconcile: true,
		Saved:          note(drained),
		Pods:           []string{"p1"},
		PodsHint:       "node n1 does not answer",
	}
	if a := plan.Next(s); a.Reason != "PodsTerminating" || a.Phase != cephv1.OSDReplacementCancelling || !a.Blocked {
		t.Errorf("with a pod, Next = %+v, want the phase Cancelling, blocked by PodsTerminating", a)
	}

	s.Pods, s.PodsHint = nil, ""
	if a := plan.Next(s); a.Kind != plan.Release {
		t.Errorf("without a pod, Next = %+v, want Release", a)
	}
}

// An OSD on a deleted node can be abandoned without wiping.
func TestAbandonOnDeletedNode(t *testing.T) {
	s := plan.State{
		ID:             5,
		CephAnswered:   true,
		InProgress:     true,
		DoNotReconcile: true,
		ReadyForSwap:   true,
		Abandon:        plan.ConfirmedAbandon,
		Saved:          note(withDB),
		NodeProblem:    "node n1 does not exist",
	}
	if a := plan.Next(s); a.Kind != plan.Wait || !a.Blocked {
		t.Errorf("with the node missing only from the cache, Next = %+v, want a blocked wait", a)
	}

	s.NodeGone = true
	if a := plan.Next(s); a.Kind != plan.DeleteDeployment || !strings.Contains(a.Message, "not wiped") {
		t.Errorf("with the node gone, Next = %+v, want DeleteDeployment with the text \"not wiped\"", a)
	}

	s.ZapJob = plan.Running
	if a := plan.Next(s); a.Kind != plan.DeleteZapJob {
		t.Errorf("with a Job for that node, Next = %+v, want DeleteZapJob", a)
	}
}

// A plain OSD's id can only disappear through a manual purge, because ceph-volume and its rollback
// are not used.
func TestPurgedAfterTheClaim(t *testing.T) {
	s := plan.State{
		ID:             5,
		CephAnswered:   true,
		InProgress:     true,
		DoNotReconcile: true,
		ReadyForSwap:   true,
		Requested:      true,
		Saved:          note(raw),
		PrepareJob:     plan.Failed,
	}
	if a := plan.Next(s); a.Kind != plan.DeletePrepareJob {
		t.Errorf("for a plain OSD with a Job, Next = %+v, want DeletePrepareJob", a)
	}

	s.PrepareJob = plan.NoJob
	if a := plan.Next(s); a.Kind != plan.DeleteDeployment {
		t.Errorf("for a plain OSD without a Job, Next = %+v, want DeleteDeployment", a)
	}

	s.Saved = note(failed)
	if a := plan.Next(s); a.Kind != plan.RecordIDLost {
		t.Errorf("after a failure of ceph-volume, Next = %+v, want RecordIDLost", a)
	}
}
