package kit_test

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/kit"
)

// With Rook's phases, observedGeneration is the last fully reconciled generation, so clients can
// wait on it. Otherwise it is the generation the status describes.
func TestWhenTheObservedGenerationMoves(t *testing.T) {
	waits := kit.Plan{Wait: &kit.Wait{Reason: "R", Message: "osd.3 is in the way"}}

	for _, c := range []struct {
		name             string
		onlyWhenComplete bool
		plan             kit.Plan
		want             int64
	}{
		{name: "Rook's phases, done", onlyWhenComplete: true, plan: kit.Plan{}, want: 1},
		{name: "Rook's phases, waiting", onlyWhenComplete: true, plan: waits, want: 0},
		{name: "other phases, waiting", onlyWhenComplete: false, plan: waits, want: 1},
	} {
		opt := keepOptions()
		phases := *opt.Phases
		phases.OnlyWhenComplete = phases.OnlyWhenComplete && c.onlyWhenComplete
		opt.Phases = &phases
		bench := newBench(t, opt, newKeep("ns", "a", 1))
		bench.keeper.plan = func(*Keep, keepState) kit.Plan { return c.plan }
		bench.settle()
		if got := bench.keep().Status.ObservedGeneration; got != c.want {
			t.Errorf("%s: observedGeneration = %d, want %d", c.name, got, c.want)
		}
	}
}
