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
		name  string
		whole bool
		plan  kit.Plan
		want  int64
	}{{"Rook's, done", true, kit.Plan{}, 1}, {"Rook's, waiting", true, waits, 0}, {"another's, waiting", false, waits, 1}} {
		opt := keepOptions()
		phases := *opt.Phases
		phases.OnlyWhenComplete, opt.Phases = phases.OnlyWhenComplete && c.whole, &phases
		b := newBench(t, opt, newKeep("ns", "a", 1))
		b.keeper.plan = func(*Keep, keepState) kit.Plan { return c.plan }
		b.settle()
		if got := b.keep().Status.ObservedGeneration; got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
