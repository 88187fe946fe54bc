package plan_test

import (
	"slices"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// This file enumerates states, and checks the action of each one. set_test.go does the same for a set.

// field varies one or more fields of a State over count values. put writes value number i.
type field struct {
	count int
	put   func(s *plan.State, i int)
}

// walk calls f with every combination of the fields' values. The fields are written in their order.
func walk(fields []field, s *plan.State, f func(*plan.State)) {
	if len(fields) == 0 {
		f(s)
		return
	}
	for i := range fields[0].count {
		fields[0].put(s, i)
		walk(fields[1:], s, f)
	}
}

// oneOf varies a field over values.
func oneOf[T any](values []T, put func(*plan.State, T)) field {
	return field{count: len(values), put: func(s *plan.State, i int) { put(s, values[i]) }}
}

func anyBool(put func(*plan.State, bool)) field { return oneOf([]bool{false, true}, put) }

// always is a field with a single value.
func always(put func(*plan.State)) field {
	return field{count: 1, put: func(s *plan.State, _ int) { put(s) }}
}

// savedStates varies State.Saved over nil, the plain saved state, and one state per change. Each state also occurs encrypted
// and with a database.
func savedStates(changes ...func(*plan.SavedState)) field {
	all := []*plan.SavedState{nil, savedState(), savedState(encrypted, withDB)}
	for _, change := range changes {
		all = append(all, savedState(change), savedState(change, encrypted, withDB))
	}
	return oneOf(all, func(s *plan.State, v *plan.SavedState) {
		s.Saved = v
		if s.SavedProblem != "" {
			s.Saved = nil
		}
	})
}

// idState is what the OSD map has for the id of the OSD.
type idState int

const (
	idAbsent idState = iota
	idDestroyed
	idOfOldOSD
	idOfNewOSD
)

// idIs varies Exists, Destroyed and UUID over the given states of the id.
func idIs(kinds ...idState) field {
	return oneOf(kinds, func(s *plan.State, k idState) {
		s.Exists = k != idAbsent
		s.Destroyed = k == idDestroyed
		s.UUID = map[idState]string{idAbsent: "", idDestroyed: zeroUUID, idOfOldOSD: oldUUID, idOfNewOSD: newUUID}[k]
	})
}

// Each of these varies the field of State that it names.
var (
	anyRequested      = anyBool(func(s *plan.State, v bool) { s.Requested = v })
	anyInProgress     = anyBool(func(s *plan.State, v bool) { s.InProgress = v })
	anyReadyForSwap   = anyBool(func(s *plan.State, v bool) { s.ReadyForSwap = v })
	anyDoNotReconcile = anyBool(func(s *plan.State, v bool) { s.DoNotReconcile = v })
	anyUp             = anyBool(func(s *plan.State, v bool) { s.Up = v })
	anyIn             = anyBool(func(s *plan.State, v bool) { s.In = v })
	anyCephAnswered   = anyBool(func(s *plan.State, v bool) { s.CephAnswered = v })
	anyNew            = anyBool(func(s *plan.State, v bool) { s.New = v })
	anyVerification   = oneOf([]string{"not found", "found", "verified", "incomplete"}, func(s *plan.State, v string) {
		s.NewOSDFound = v == "found" || v == "verified"
		s.Verified = v == "verified"
		s.Incomplete = v == "incomplete"
	})
	verifiedOrNotFound = anyBool(func(s *plan.State, v bool) { s.NewOSDFound, s.Verified = v, v })
	anyUsageKnown      = anyBool(func(s *plan.State, v bool) { s.UsageKnown = v })
	anyDrainStalled    = anyBool(func(s *plan.State, v bool) { s.DrainStalled = v })
	anyReplicas        = oneOf([]int32{0, 1}, func(s *plan.State, v int32) { s.Replicas = v })
	anyPods            = oneOf([][]string{nil, {"rook-ceph-osd-5-x"}}, func(s *plan.State, v []string) { s.Pods = v })
	anyQueueReason     = oneOf([]string{"", "osd.3 first"}, func(s *plan.State, v string) { s.QueueReason = v })
	anyNodeProblem     = oneOf([]string{"", "node n1 is not ready"}, func(s *plan.State, v string) { s.NodeProblem = v })
	anyDiskQuestion    = oneOf([]string{"", "which?"}, func(s *plan.State, v string) { s.DiskQuestion = v })
	anySafety          = oneOf([]plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe}, func(s *plan.State, v plan.Answer) { s.Safety = v })
	anySafetyOrNoData  = oneOf(
		[]plan.State{{Safety: plan.Unknown}, {Safety: plan.Unsafe}, {Safety: plan.Safe}, {Safety: plan.Unsafe, NoData: true}},
		func(s *plan.State, v plan.State) {
			s.Safety = v.Safety
			s.NoData = v.NoData
		},
	)
	anyAbandon = oneOf(
		[]plan.Abandon{plan.NoAbandon, plan.WrongAbandon, plan.ConfirmedAbandon},
		func(s *plan.State, v plan.Abandon) { s.Abandon = v },
	)
	anyCloseJob   = oneOf(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.CloseJob = v })
	anyPrepareJob = oneOf(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.PrepareJob = v })
	anyZapJob     = oneOf(plan.JobStates(), func(s *plan.State, v plan.JobState) { s.ZapJob = v })
	anyMatch      = oneOf(
		[]*wire.Match{nil, {OSD: 5, Device: "/dev/sdx", Serial: "NEW", Proof: "slot"}, {OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}},
		func(s *plan.State, v *wire.Match) { s.Match = v },
	)
	anyDisks = oneOf([][]string{nil, {"serial A"}}, func(s *plan.State, v []string) { s.Disks = v })
)

// destructive are the steps that an unknown annotation or label must hold.
var destructive = []plan.Kind{
	plan.Stop, plan.StopWorkingOSD, plan.OfferSwap, plan.Destroy, plan.ForceDestroy, plan.PurgeDrained, plan.Purge,
	plan.StartRebuildJob, plan.StartZapJob, plan.DeletePVC,
}

var hold = &kit.Wait{Reason: kit.ReasonUnknownKey}

func withHold(s plan.State) plan.State {
	s.Hold = hold
	return s
}

// TestEveryState calls Next for all combinations of the fields that each phase reads. Every action must meet its preconditions,
// every wait must have a reason that TestMessages covers, and each of the listed steps must occur.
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
			name: "request and saved state",
			fields: []field{
				oneOf([]string{"", "no JSON"}, func(s *plan.State, v string) { s.SavedProblem = v }),
				anyRequested, anyInProgress, anyReadyForSwap, anyDoNotReconcile, anyCephAnswered, savedStates(drainStarted, handedOver),
				idIs(idAbsent, idDestroyed, idOfOldOSD, idOfNewOSD), anyIn, anyUp,
				oneOf([]*cephv1.Problem{nil, {Reason: "InsufficientCapacity", Message: "m"}}, func(s *plan.State, v *cephv1.Problem) { s.Refusal = v }),
				oneOf([]string{"", "InsufficientCapacity: m", "Other: x"}, func(s *plan.State, v string) { s.RefusedText = v }),
				oneOf([]string{"", "no df"}, func(s *plan.State, v string) { s.Unchecked = v }),
				oneOf([]string{"", "no record"}, func(s *plan.State, v string) { s.InitialProblem = v }),
			},
		},
		{
			name: "old disk",
			fields: []field{
				anyRequested, anyInProgress, anyReadyForSwap, anyDoNotReconcile, anyCephAnswered, savedStates(drainStarted, wasOut), idIs(idOfOldOSD),
				anyIn, anyUp, anySafety, anyDrainStalled, anyQueueReason, anyUsageKnown, anyReplicas, anyPods, anyCloseJob,
				oneOf([]float64{1, 0.5}, func(s *plan.State, v float64) { s.Weight = v }),
			},
		},
		{
			name: "destroyed or absent id",
			fields: []field{
				always(func(s *plan.State) { s.CephAnswered = true }),
				anyRequested, anyInProgress, anyReadyForSwap, anyDoNotReconcile,
				savedStates(attemptStarted, attemptFailed, idLost, disksRecorded, rawAttempt), idIs(idAbsent, idDestroyed),
				anyReplicas, anyPods, anyCloseJob, anyPrepareJob, anyMatch, anyDiskQuestion, anyDisks,
			},
		},
		{
			name: "destroyed or absent id on a busy node",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.NodeBusy = true
					s.DiskWriter = "Job scan"
				}),
				anyRequested, anyInProgress, anyReadyForSwap, anyDoNotReconcile, savedStates(attemptStarted, disksRecorded),
				idIs(idAbsent, idDestroyed), anyReplicas, anyPods, anyPrepareJob, anyMatch,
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
				anyAbandon, savedStates(attemptStarted, attemptFailed, idLost), idIs(idAbsent, idDestroyed, idOfOldOSD, idOfNewOSD),
				anyReplicas, anyPods, anyCloseJob, anyPrepareJob, anyZapJob, anySafetyOrNoData, anyNodeProblem,
			},
		},
		{
			name: "new disk",
			fields: []field{
				anyRequested, anyInProgress, anyReadyForSwap, anyDoNotReconcile, anyCephAnswered,
				savedStates(attemptStarted, attemptFailed, handedOver), idIs(idAbsent, idDestroyed, idOfNewOSD),
				anyNew, anyUp, anyIn, anySafetyOrNoData, anyReplicas, anyPods, anyPrepareJob, verifiedOrNotFound, anyMatch,
			},
		},
		{
			name: "new disk, verified or not",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.InProgress = true
					s.DoNotReconcile = true
					s.ReadyForSwap = true
				}),
				anyRequested, savedStates(attemptFailed, attemptIncomplete), idIs(idOfNewOSD), anyNew, anyUp, anySafetyOrNoData, anyReplicas,
				anyPods, anyPrepareJob, anyVerification, anyMatch, anyNodeProblem, anyAbandon,
			},
		},
		{
			name: "new disk, abandoned",
			fields: []field{
				always(func(s *plan.State) {
					s.CephAnswered = true
					s.Requested = true
					s.InProgress = true
					s.DoNotReconcile = true
					s.ReadyForSwap = true
					s.Abandon = plan.ConfirmedAbandon
				}),
				savedStates(attemptStarted, attemptFailed), idIs(idOfNewOSD), anyNew, anyUp, anyIn, anySafetyOrNoData, anyReplicas, anyPods,
				anyPrepareJob, anyVerification, anyMatch,
			},
		},
	} {
		countBefore := count
		walk(part.fields, &plan.State{ID: 5}, func(s *plan.State) {
			count++
			action := plan.Next(*s)
			kinds[action.Kind]++
			if err := checkPreconditions(*s, action); err != nil {
				t.Fatalf("%s: %v\n%+v\nsaved state %+v", part.name, err, *s, s.Saved)
			}
			if action.Kind == plan.Wait && !reasons[action.Reason] && s.Refusal == nil {
				t.Fatalf("%s: no message of TestMessages has the reason of %+v", part.name, action)
			}
			if slices.Contains(destructive, action.Kind) && plan.Next(withHold(*s)).Reason != kit.ReasonUnknownKey {
				t.Fatalf("%s: the step %s runs despite an unknown key, want a wait\n%+v", part.name, action.Kind, *s)
			}
		})
		t.Logf("%s: %d states", part.name, count-countBefore)
	}
	t.Logf("%d states", count)

	for _, kind := range []plan.Kind{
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
		if kinds[kind] == 0 {
			t.Errorf("no state leads to %s", kind)
		}
	}
}
