package plan_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The plugin reads the saved state through spec.Accepted.
func TestAcceptedMatchesSavedState(t *testing.T) {
	members := []plan.Member{{ID: 4, UUID: "u4"}, {ID: 5, UUID: "u5"}}
	for _, c := range []struct {
		saved plan.SavedState
		want  spec.Accepted
	}{
		{saved: plan.SavedState{Operation: spec.Remove}, want: spec.Accepted{Operation: spec.Remove}},
		{saved: plan.SavedState{Attempt: &plan.Attempt{Number: 1}}, want: spec.Accepted{}},
		{saved: plan.SavedState{Attempt: &plan.Attempt{Failed: "mkfs failed"}}, want: spec.Accepted{PrepareFailed: true}},
		{saved: plan.SavedState{Set: &plan.Set{Kind: plan.OnDisk, Members: members}}, want: spec.Accepted{Together: true}},
		{
			saved: plan.SavedState{Set: &plan.Set{Kind: plan.OnMetadata, Members: members}},
			want:  spec.Accepted{Together: true, OnMetadataDevice: map[int]string{4: "u4", 5: "u5"}},
		},
	} {
		got, ok := spec.AcceptedOf(map[string]string{names.ReplacementStateAnnotation: c.saved.Encode()})
		if diff := cmp.Diff(c.want, got); !ok || diff != "" {
			t.Errorf("%s: readable: %t (-want +got):\n%s", c.saved.Encode(), ok, diff)
		}
	}

	if _, ok := spec.AcceptedOf(nil); ok {
		t.Error("a Deployment without saved state has an accepted request")
	}
}
