package capacity

import (
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func TestMoveOverfillsNoOSD(t *testing.T) {
	twoDisks := func(disk string) string { return hosts("a", 3, disk) + hosts("a", 3, disk) }
	for _, c := range []struct {
		name, osds string
		size       int
		// moves maps an OSD to the OSD whose host it joins.
		moves   map[int]int
		refusal string
	}{
		{"each of three disks has a whole copy already", hosts("a", 3, "hdd/1000/900"), 3, map[int]int{2: 0}, ""},
		{"the old host's other disk has room", twoDisks("hdd/1000/400"), 3, map[int]int{2: 0}, ""},
		{"the old host's other disk has no room", twoDisks("hdd/1000/450"), 3, map[int]int{2: 0}, "osd.5 would become 90% full"},
		{"two hosts exchange disks", twoDisks("hdd/1000/800"), 3, map[int]int{2: 0, 3: 5}, ""},
		{"the other hosts hold a pool of size 2", twoDisks("hdd/1000/600"), 2, map[int]int{2: 0}, ""},
		{"a disk returns to the third host", hosts("a", 2, "hdd/1000/700") + "za/a0/hdd/1000/700 zb/b0/hdd/0/0", 3, map[int]int{2: 3}, ""},
		{"four hosts become three", hosts("a", 4, "hdd/1000/700"), 3, map[int]int{3: 0}, "osd.1 would become 93% full"},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := spaceOf(c.osds, "take:default host:0", c.size)
			df := status.DF{Pools: []status.PoolDF{{}}}

			// An OSD without a size only stands for an empty host.
			model.Map.OSDs = slices.DeleteFunc(model.Map.OSDs, func(o osd.OSD) bool { return model.Usage.Nodes[o.ID].KB == 0 })
			for _, n := range model.Usage.Nodes {
				df.Pools[0].Stats.Used += n.KBUsed * 1024
			}
			locations := map[int]map[string]string{}
			for id, neighbour := range c.moves {
				locations[id] = model.Tree.Location(neighbour)
			}

			got := model.Move(locations, df)
			if (got == "") != (c.refusal == "") || !strings.Contains(got, c.refusal) {
				t.Errorf("Move = %q, want %q", got, c.refusal)
			}
		})
	}
}
