package plan

import (
	"strings"
	"testing"
)

// A deployed mon that is neither in the monmap nor listed may hold unique data. It is reported,
// left alone and blocks nothing.
func TestAnUnknownMonIsNamedAndKept(t *testing.T) {
	known := func() State {
		w := newWorld(t, 3, 3)
		w.settle()
		return w.state()
	}
	before := Next(known())
	if before.Kind == Await && before.Reason == "MonUnknown" {
		t.Fatalf("without an unknown mon: %s", before)
	}
	for name, c := range map[string]struct {
		mon      Mon
		reported bool
	}{
		"unknown":                {Mon{Deployed: true}, true},
		"without a Deployment":   {Mon{}, false},
		"marked as leaving":      {Mon{Deployed: true, Leaving: true}, false},
		"in Ceph's map":          {Mon{Deployed: true, InMap: true}, false},
		"left alone by the user": {Mon{Deployed: true, Skipped: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := known()
			s.Mons["x"] = c.mon
			got := Next(s)
			if reported := got.Kind == Await && got.Reason == "MonUnknown"; reported != c.reported {
				t.Fatalf("%s", got)
			}
			if c.reported && (!got.Blocked || !strings.Contains(got.Message, "mon x has a Deployment")) {
				t.Errorf("it is not named: %+v", got)
			}
		})
	}
}
