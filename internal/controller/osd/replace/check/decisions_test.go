package check_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestRequestDecisions(t *testing.T) {
	type facts struct {
		check.Request
		Ask  string
		A, B wire.Part
	}
	decisiontest.Run(t, "testdata/requests.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"Remove": spec.Remove, "Migrate": spec.Migrate, "acceptLoss": spec.LossConfirmation(5), "long": fmt.Sprintf("%090d", 0),
			"onDisk": func() check.Request { return request() }, "onMetadata": func() check.Request { return metadata(spec.MetadataConfirmation(5)) },
		},
		Decide: func(f *facts) string {
			switch f.Ask {
			case "SameDisk":
				return fmt.Sprint(wire.SameDisk(f.A, f.B))
			case "SameDevice":
				on := check.NonMembers(plan.SavedState{Record: wire.OSD{Data: f.B}, Set: &plan.Set{}}, []wire.OSD{{Data: wire.Part{Path: "elsewhere"}, DB: &f.A}})
				return fmt.Sprint(len(on) > 0)
			case "NonMembers":
				return fmt.Sprint(check.NonMembers(plan.SavedState{Record: *f.Record}, f.Others))
			case "Set":
				return fmt.Sprint(cmp.Or(check.Set(f.Request), &plan.Set{}).IDs())
			}
			if refusal := check.Check(f.Request); refusal != nil {
				return refusal.Reason + " | " + refusal.Message
			}
			return "accepted"
		},
	})
}

func TestCapacityDecisions(t *testing.T) {
	type facts struct {
		check.Capacity
		Ask            string
		Leaving, Ahead []int
	}
	names := map[string]any{}
	for gib := range int64(101) {
		names[fmt.Sprint(gib, "G")] = gib << 20
	}
	decisiontest.Run(t, "testdata/capacity.txt", decisiontest.Table[facts]{
		New: func() *facts {
			return &facts{Capacity: capacity(3, []int64{30, 30}, []int64{30, 30}, []int64{30, 30}, []int64{30})}
		},
		Names: names,
		Decide: func(f *facts) string {
			verdict := func(why string) string { return map[bool]string{true: "fits | ", false: "refused | "}[why == ""] + why }
			switch f.Ask {
			case "Turn":
				return verdict(f.Turn(f.Leaving, f.Ahead))
			case "Shrink":
				forecast, why, _ := f.Shrink(f.Leaving[0], f.Leaving)
				return fmt.Sprintf("%d%% ", forecast.UsedPercentAfter) + verdict(why)
			}
			why, _ := f.Fits(f.Leaving)
			return verdict(why)
		},
	})
}
