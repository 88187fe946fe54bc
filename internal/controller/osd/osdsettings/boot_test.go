package osdsettings

import "testing"

func TestPollsUntilANewOSDIsInTheCRUSHTree(t *testing.T) {
	observed := Observed{Queried: true, Desired: []Desired{{ID: 0}, {ID: 1}}, Have: map[int]Actual{0: {}}}
	if p := new(Controller).Plan(nil, observed); p.Next != bootInterval {
		t.Errorf("osd.1 is missing: next reconcile in %v, want %v", p.Next, bootInterval)
	}
	observed.Have[1] = Actual{}
	if p := new(Controller).Plan(nil, observed); p.Next != resyncInterval {
		t.Errorf("all OSDs are present: next reconcile in %v, want %v", p.Next, resyncInterval)
	}
}
