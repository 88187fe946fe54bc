package plan_test

import (
	"math/rand/v2"
	"time"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// world is a minimal model of a cluster with one OSD. do applies a step of the planner, and advance lets Kubernetes, Ceph, the
// node and the user react.
type world struct {
	state plan.State
	// drainSteps is for how many steps the old OSD has been out.
	drainSteps int
	// destroys counts the steps that have destroyed the id.
	destroys int
}

// newWorld returns a world in which osd.5 is up and in, and its replacement has just been requested.
func newWorld(change ...func(*plan.SavedState)) *world {
	saved := *savedState(change...)
	return &world{
		state: plan.State{
			ID:           5,
			CephAnswered: true,
			Exists:       true,
			Up:           true,
			In:           true,
			UUID:         oldUUID,
			Weight:       1,
			Replicas:     1,
			Requested:    true,
			Initial:      saved,
			UsageKnown:   true,
			PGs:          10,
			Safety:       plan.Unsafe,
			SafetyWhy:    "PGs are mapped to it",
		},
	}
}

// do applies an action, which must be idempotent.
func (w *world) do(action plan.Action) {
	s := &w.state
	saved := plan.SavedState{}
	if s.Saved != nil {
		saved = *s.Saved
	}

	switch action.Kind {
	case plan.Accept:
		initial := s.Initial
		s.Saved = &initial
		s.InProgress = true
		s.DoNotReconcile = true
	case plan.RestoreInProgress:
		s.InProgress, s.DoNotReconcile = true, true
	case plan.ClearReadyForSwap:
		s.ReadyForSwap = false
	case plan.RecordDrainStart:
		saved.Drain = &plan.Drain{Since: time.Unix(0, 0), PGs: 10}
		if s.In && !saved.Before.In {
			saved.Before.In = true
			saved.Before.Reweight = s.Weight
		}
		s.Saved = &saved
	case plan.Out:
		s.In, s.Weight = false, 0
	case plan.In:
		s.In, s.Weight = true, 1
	case plan.Reweight, plan.SetOverrideWeight:
		s.Weight = saved.Before.Reweight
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
		s.UUID = zeroUUID
		s.New = false
		s.Up = false
		s.NewOSDFound = false
		s.Verified = false
		s.Incomplete = false
		w.destroys++
	case plan.MarkReadyForSwap:
		s.ReadyForSwap = true
		s.InProgress = true
		s.DoNotReconcile = true
	case plan.RecordNodeDisks:
		saved.Disks = s.Disks
		s.Saved = &saved
	case plan.ClaimDisk:
		number := 1
		if saved.Attempt != nil {
			number = saved.Attempt.Number + 1
		}
		saved.Attempt = &plan.Attempt{Number: number, Device: s.Match.Device, Serial: s.Match.Serial}
		s.Saved = &saved
	case plan.StartPrepareJob, plan.StartVerifyJob:
		s.PrepareJob = plan.Running
	case plan.RecordPrepareFailure:
		attempt := plan.Attempt{Number: 1}
		if saved.Attempt != nil {
			attempt = *saved.Attempt
		}
		attempt.Failed = action.Message
		if s.Incomplete {
			attempt.Incomplete = s.UUID
			s.Incomplete = false
		}
		saved.Attempt = &attempt
		s.Saved = &saved
	case plan.DeletePrepareJob:
		s.PrepareJob = plan.Terminating
	case plan.RecordIDLost:
		saved.SlotLost = true
		s.Saved = &saved
	case plan.Handover:
		saved.Replaced = s.UUID
		s.Saved = &saved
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
		s.Replicas = saved.Before.Replicas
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

// advance moves the simulated cluster on by one step. failures is how many more prepare Jobs may fail.
func (w *world) advance(random *rand.Rand, failures *int) {
	s := &w.state

	// The OSD runs while its Deployment is scaled up. A new OSD is marked in when it boots.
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

	// A drain takes three steps.
	if s.In || s.UUID != oldUUID {
		w.drainSteps = 0
	}

	s.Safety = plan.Safe
	if s.Exists && !s.Destroyed && s.UUID == oldUUID {
		if !s.In {
			w.drainSteps++
		}
		if w.drainSteps < 3 {
			s.Safety = plan.Unsafe
		}
	}

	// A close or zap Job fails one time in four, and its result can expire.
	for _, job := range []*plan.JobState{&s.CloseJob, &s.ZapJob} {
		switch *job {
		case plan.Running:
			*job = plan.Succeeded
			if random.IntN(4) == 0 {
				*job = plan.Failed
			}
		case plan.Succeeded:
			if random.IntN(4) == 0 {
				*job = plan.Expired
			}
		case plan.Failed:
			*job = plan.Retry
		case plan.Terminating:
			*job = plan.NoJob
		}
	}

	// A prepare Job creates the new OSD or fails. Half of its reports are lost, which leaves the OSD unverified.
	switch s.PrepareJob {
	case plan.Running:
		switch {
		case s.UUID == newUUID && s.New: // The OSD exists already, so the Job only verifies it.
			s.PrepareJob = plan.Succeeded
			s.Verified = s.NewOSDFound && random.IntN(2) == 0
			if !s.NewOSDFound {
				s.PrepareJob = plan.Failed
				s.Incomplete = true
			}
		case *failures > 0 && random.IntN(2) == 0:
			*failures--
			s.PrepareJob = plan.Failed
			switch random.IntN(3) {
			case 0: // The rollback has removed the id.
				s.Exists = false
				s.Destroyed = false
				s.UUID = ""
			case 1: // The rollback has failed too, and the id stays claimed.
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
			s.Verified = random.IntN(2) == 0
		}
	case plan.Failed, plan.Succeeded:
		s.PrepareJob = plan.Retry
	case plan.Terminating:
		s.PrepareJob = plan.NoJob
	}

	// The user swaps the disk some time after it has been offered.
	s.Disks = []string{"serial OLD"}
	if s.ReadyForSwap && s.Match == nil && random.IntN(3) == 0 {
		s.Match = &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW", Proof: "the slot"}
	}
	if !s.ReadyForSwap {
		s.Match = nil
	}
}
