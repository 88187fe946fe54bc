package noout

import "testing"

func TestPlan(t *testing.T) {
	type outcome struct{ record, set, unset bool }
	for name, c := range map[string]struct {
		flag Flag
		want outcome
	}{
		"desired":                      {Flag{Desired: true}, outcome{record: true, set: true}},
		"recorded, but lost":           {Flag{Desired: true, Recorded: true}, outcome{record: true, set: true}},
		"in use":                       {Flag{Desired: true, Recorded: true, Set: true, TimedOut: true}, outcome{record: true}},
		"somebody else's":              {Flag{Desired: true, Set: true}, outcome{}},
		"somebody else's, not desired": {Flag{Set: true}, outcome{}},
		"its OSD is still down":        {Flag{Recorded: true, Set: true, Down: true}, outcome{record: true}},
		"its OSD stays down":           {Flag{Recorded: true, Set: true, Down: true, TimedOut: true}, outcome{record: true, unset: true}},
		"its OSD is up":                {Flag{Recorded: true, Set: true}, outcome{record: true, unset: true}},
		"cleared":                      {Flag{Recorded: true, Down: true}, outcome{}},
	} {
		next := Plan([]Flag{c.flag})
		if got := (outcome{len(next.Record) > 0, len(next.Set) > 0, len(next.Unset) > 0}); got != c.want {
			t.Errorf("%s: the changes are %+v, want %+v", name, got, c.want)
		}
	}
}
