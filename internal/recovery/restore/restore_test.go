package restore

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// A restore from the store of mon a was interrupted at a step, and runs again with --skip.
func TestNeedsNewPlan(t *testing.T) {
	for _, c := range []struct {
		step, skip string
		want       bool
	}{
		{step: "", skip: "", want: true},
		{step: monrepair.StepStage, skip: "", want: true},
		{step: monrepair.StepCommit, skip: "", want: false},
		{step: "quorum", skip: "mon.b", want: false},
		{step: "quorum", skip: "mon.a", want: true},
		{step: "osds", skip: "mon.a", want: false},
	} {
		r := &run{plan: plan.Plan{Options: plan.Options{Skip: []string{c.skip}}}}
		r.Step = c.step
		r.Repair.Mon = "a"
		if got := r.needsNewPlan(); got != c.want {
			t.Errorf("at step %q with --skip %q: want %v, got %v", c.step, c.skip, c.want, got)
		}
	}
}
