package plan

import (
	"strings"
	"testing"
)

// A deployed mon that is neither in the monmap nor listed may hold unique data. It is reported,
// left alone and blocks nothing.
func TestAnUnknownMonIsNamedAndKept(t *testing.T) {
	healthyState := func() State {
		w := newWorld(t, size{mons: 3, nodes: 3})
		w.settle()
		return w.state()
	}
	before := Next(healthyState())
	if before.Kind == Await && before.Reason == "MonUnknown" {
		t.Fatalf("without an unknown mon, the next step is %s, want no wait MonUnknown", before)
	}

	for name, c := range map[string]struct {
		mon          Mon
		wantReported bool
	}{
		"unknown":                {mon: Mon{Deployed: true}, wantReported: true},
		"without a Deployment":   {mon: Mon{}},
		"marked as leaving":      {mon: Mon{Deployed: true, Leaving: true}},
		"in Ceph's map":          {mon: Mon{Deployed: true, InMap: true}},
		"left alone by the user": {mon: Mon{Deployed: true, Skipped: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthyState()
			s.Mons["x"] = c.mon
			got := Next(s)
			if reported := got.Kind == Await && got.Reason == "MonUnknown"; reported != c.wantReported {
				t.Fatalf("the next step is %s, want the wait MonUnknown: %t", got, c.wantReported)
			}
			if c.wantReported && (!got.NeedsPerson() || !strings.Contains(got.Message, "mon x has a Deployment")) {
				t.Errorf("the next step is %+v, want it blocked, and to name mon x", got)
			}
		})
	}
}
