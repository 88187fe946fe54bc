package plan_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
)

// This file runs whole replacements against a small simulation of the cluster, which is in flow_fixture_test.go.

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
				random := rand.New(rand.NewPCG(seed, 1))
				w := newWorld(kind.change...)
				failures := int(seed % 3)
				var trail []string

				for step := 0; ; step++ {
					action := plan.Next(w.state)
					if err := checkPreconditions(w.state, action); err != nil {
						t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(trail, "\n"))
					}
					trail = append(trail, string(action.Kind)+" "+action.Reason)
					if action.Kind == plan.None {
						break
					}
					if step > 300 {
						t.Fatalf("seed %d does not end: %s\n%+v\n%+v", seed, strings.Join(trail[len(trail)-12:], "; "), w.state, w.state.Saved)
					}
					if random.IntN(5) > 0 { // Otherwise the operator has crashed before the step.
						w.do(action)
						if random.IntN(5) == 0 { // The operator has not seen its own change, and repeats the step.
							w.do(action)
						}
					}
					w.advance(random, &failures)
				}

				s := w.state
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
	reweighted := func(saved *plan.SavedState) { saved.Before.Reweight = 0.8 }
	scaledDown := func(saved *plan.SavedState) { saved.Before.Replicas = 0 }
	for _, change := range [][]func(*plan.SavedState){nil, {encrypted, withDB}, {reweighted}, {wasOut}, {scaledDown}, {reweighted, encrypted}} {
		before := savedState(change...).Before
		for cancelAt := range 60 {
			for seed := range uint64(50) {
				random := rand.New(rand.NewPCG(seed, uint64(cancelAt)))
				w := newWorld(change...)
				noFailures := 0
				w.state.In = before.In
				w.state.Weight = before.Reweight
				w.state.Replicas = before.Replicas
				w.state.Up = before.Replicas > 0

				for step := 0; ; step++ {
					if step == cancelAt {
						w.state.Requested = false
					}
					action := plan.Next(w.state)
					if err := checkPreconditions(w.state, action); err != nil {
						t.Fatalf("at %d, seed %d: %v", cancelAt, seed, err)
					}
					if action.Kind == plan.None {
						break
					}
					if step > 400 {
						t.Fatalf("at %d, seed %d does not end: %+v %+v", cancelAt, seed, action, w.state)
					}
					w.do(action)
					w.advance(random, &noFailures)
				}

				s := w.state
				leftovers := s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil || s.CloseJob != plan.NoJob
				switch {
				case leftovers:
					t.Fatalf("at %d, seed %d: the state is %+v, want no annotation, label or close Job left", cancelAt, seed, s)
				case w.destroys == 0 && (s.UUID != oldUUID || s.In != before.In || s.Weight != before.Reweight || s.Replicas != before.Replicas):
					t.Fatalf("at %d, seed %d: cancelled and not as before: %+v", cancelAt, seed, s)
				case w.destroys > 0 && (s.UUID != newUUID || !s.Up || !s.In || before.In && s.Weight != before.Reweight):
					t.Fatalf("at %d, seed %d: too late to cancel, and not replaced: %+v", cancelAt, seed, s)
				}
			}
		}
	}
}

// TestAbandon sets the abandon annotation before each step of a replacement that never gets a new disk. The OSD and its
// Deployment must be removed.
func TestAbandon(t *testing.T) {
	for _, change := range [][]func(*plan.SavedState){nil, {encrypted, withDB}} {
		for abandonAt := range 40 {
			random := rand.New(rand.NewPCG(uint64(abandonAt), 2))
			w := newWorld(change...)
			noFailures := 0
			removed := false

			for step := 0; !removed; step++ {
				if step == abandonAt {
					w.state.Abandon = plan.ConfirmedAbandon
				}
				action := plan.Next(w.state)
				if err := checkPreconditions(w.state, action); err != nil {
					t.Fatalf("at %d: %v", abandonAt, err)
				}
				if action.Kind == plan.None {
					break
				}
				if step > 400 {
					t.Fatalf("at %d does not end: %+v", abandonAt, action)
				}
				removed = action.Kind == plan.DeleteDeployment
				w.do(action)
				w.advance(random, &noFailures)
				w.state.Match = nil // The user inserts no disk.
				if abandonAt > 30 && step == 30 {
					break // Nobody has abandoned the replacement yet, so it would wait for a disk forever.
				}
			}

			if abandonAt <= 30 && (!removed || w.state.Exists) {
				t.Errorf("at %d: the state is %+v, want the OSD and its Deployment removed", abandonAt, w.state)
			}
		}
	}
}
