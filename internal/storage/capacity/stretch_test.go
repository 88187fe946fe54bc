package capacity

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Data never leaves its zone, however much room the other has.
func TestRemovalInStretchMode(t *testing.T) {
	for _, c := range []struct {
		id   int
		used int64
		want string
	}{{0, 10, ""}, {0, 60, "90% full"}, {3, 10, "pool data in east keeps 2 copies"}, {5, 10, ""}} {
		room := hostsOf(4, []int64{c.used}, []int64{c.used}, []int64{c.used}, []int64{1}, []int64{1}, []int64{1})
		room.Map.StretchMode.Enabled = true
		room.Rules[0].Steps = []crush.Step{{Op: "take", ItemName: "default"}, {Op: "choose_firstn", Type: "zone"}, {Op: "chooseleaf_firstn", Num: 2, Type: "host"}}
		room.Tree.Nodes[len(room.Tree.Nodes)-1].Children = []int{-10, -11, -12}
		room.Tree.Nodes = append(room.Tree.Nodes, cephosd.Node{ID: -10, Name: "west", Type: "zone", Children: []int{-2, -3, -4}},
			cephosd.Node{ID: -11, Name: "east", Type: "zone", Children: []int{-5, -6}}, cephosd.Node{ID: -12, Name: "arbiter", Type: "zone", Children: []int{-7}})
		if _, why, _ := room.Shrink(c.id, []int{c.id}); !strings.Contains(why, c.want) || (why == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, why)
		}
	}
}
