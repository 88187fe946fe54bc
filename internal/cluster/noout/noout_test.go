package noout

import "testing"

func TestPlan(t *testing.T) {
	// outcome says which lists of Changes have the flag.
	type outcome struct{ record, set, unset bool }
	for name, c := range map[string]struct {
		flag Flag
		want outcome
	}{
		"desired":                      {flag: Flag{Desired: true}, want: outcome{record: true, set: true}},
		"recorded, but lost":           {flag: Flag{Desired: true, Recorded: true}, want: outcome{record: true, set: true}},
		"in use":                       {flag: Flag{Desired: true, Recorded: true, Set: true, TimedOut: true}, want: outcome{record: true}},
		"somebody else's":              {flag: Flag{Desired: true, Set: true}, want: outcome{}},
		"somebody else's, not desired": {flag: Flag{Set: true}, want: outcome{}},
		"its OSD is still down":        {flag: Flag{Recorded: true, Set: true, Down: true}, want: outcome{record: true}},
		"its OSD stays down":           {flag: Flag{Recorded: true, Set: true, Down: true, TimedOut: true}, want: outcome{record: true, unset: true}},
		"its OSD is up":                {flag: Flag{Recorded: true, Set: true}, want: outcome{record: true, unset: true}},
		"cleared":                      {flag: Flag{Recorded: true, Down: true}, want: outcome{}},
	} {
		next := Plan([]Flag{c.flag})
		got := outcome{record: len(next.Record) > 0, set: len(next.Set) > 0, unset: len(next.Unset) > 0}
		if got != c.want {
			t.Errorf("%s: the changes are %+v, want %+v", name, got, c.want)
		}
	}
}
