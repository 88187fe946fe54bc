package capacity

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Data never leaves its zone, however much room the other has. Each host has one OSD: osd.0 to osd.2 are in the zone
// west, the nearly empty osd.3 and osd.4 are in east, and osd.5 is in the arbiter zone.
func TestRemovalInStretchMode(t *testing.T) {
	for name, c := range map[string]struct {
		remove int
		// westGiB is the data on each OSD in west.
		westGiB     int64
		wantRefusal string
	}{
		"west has room":                 {remove: 0, westGiB: 10},
		"west has no room":              {remove: 0, westGiB: 60, wantRefusal: "90% full"},
		"east has no spare host":        {remove: 3, westGiB: 10, wantRefusal: "pool data in east keeps 2 copies"},
		"the arbiter zone needs no OSD": {remove: 5, westGiB: 10},
	} {
		model := hostsOf(4, []int64{c.westGiB}, []int64{c.westGiB}, []int64{c.westGiB}, []int64{1}, []int64{1}, []int64{1})
		model.Map.StretchMode.Enabled = true
		model.Rules[0].Steps = []crush.Step{
			{Op: "take", ItemName: "default"},
			{Op: "choose_firstn", Type: "zone"},
			{Op: "chooseleaf_firstn", Num: 2, Type: "host"},
		}

		// The zones go between the root and the hosts, which have the IDs -2 to -7.
		west := cephosd.Node{ID: -10, Name: "west", Type: "zone", Children: []int{-2, -3, -4}}
		east := cephosd.Node{ID: -11, Name: "east", Type: "zone", Children: []int{-5, -6}}
		arbiter := cephosd.Node{ID: -12, Name: "arbiter", Type: "zone", Children: []int{-7}}
		root := len(model.Tree.Nodes) - 1
		model.Tree.Nodes[root].Children = []int{west.ID, east.ID, arbiter.ID}
		model.Tree.Nodes = append(model.Tree.Nodes, west, east, arbiter)

		_, problem := model.Shrink(c.remove, []int{c.remove})
		if why := messageOf(problem); !isRefusal(why, c.wantRefusal) {
			t.Errorf("%s: the refusal is %q, want %q", name, why, c.wantRefusal)
		}
	}
}
