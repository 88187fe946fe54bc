package check_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestRequestDecisions(t *testing.T) {
	// facts is what a row of the table can set. Ask selects another function than Check, and A and B are the parts to compare.
	type facts struct {
		check.Request
		Ask  string
		A, B wire.Part
	}
	decisiontest.Run(t, "testdata/requests.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"Remove":       spec.Remove,
			"Migrate":      spec.Migrate,
			"AcceptLoss":   spec.AcceptLoss,
			"OneCopyFewer": spec.OneCopyFewer,
			"long":         fmt.Sprintf("%090d", 0),
			"onDisk":       func() check.Request { return diskRequest() },
			"onMetadata":   func() check.Request { return metadataRequest(spec.MetadataConfirmation(5)) },
		},
		Decide: func(f *facts) string {
			f.Namespace = "ns"
			switch f.Ask {
			case "SameDisk":
				return fmt.Sprint(wire.SameDisk(f.A, f.B))
			case "SameDevice":
				saved := plan.SavedState{Record: wire.OSD{Data: f.B}, Set: &plan.Set{}}
				nonMembers := check.NonMembers(saved, []wire.OSD{{Data: wire.Part{Path: "elsewhere"}, DB: &f.A}})
				return fmt.Sprint(len(nonMembers) > 0)
			case "NonMembers":
				return fmt.Sprint(check.NonMembers(plan.SavedState{Record: *f.Record}, f.Others))
			case "OthersOnDisk":
				return fmt.Sprint(check.OthersOnDisk(f.Request))
			case "Set":
				return fmt.Sprint(cmp.Or(check.Set(f.Request), &plan.Set{}).IDs())
			}
			if refusal := check.Check(f.Request); refusal != nil {
				return refusal.Reason + " | " + refusal.String()
			}
			return "accepted"
		},
	})
}
