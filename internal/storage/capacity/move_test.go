package capacity

import (
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func TestMoveOverfillsNoOSD(t *testing.T) {
	// twoDisks returns three hosts with two OSDs each: osd.0 and osd.3, osd.1 and osd.4, and osd.2 and osd.5.
	twoDisks := func(disk string) string { return hosts("a", 3, disk) + hosts("a", 3, disk) }

	for _, c := range []struct {
		name string
		// osds is in the format of spaceOf.
		osds     string
		poolSize int
		// moves maps an OSD to the OSD whose host it joins.
		moves       map[int]int
		wantRefusal string
	}{
		{name: "each of three disks has a whole copy already", osds: hosts("a", 3, "hdd/1000/900"), poolSize: 3, moves: map[int]int{2: 0}},
		{name: "the old host's other disk has room", osds: twoDisks("hdd/1000/400"), poolSize: 3, moves: map[int]int{2: 0}},
		{
			name:        "the old host's other disk has no room",
			osds:        twoDisks("hdd/1000/450"),
			poolSize:    3,
			moves:       map[int]int{2: 0},
			wantRefusal: "osd.5 would become 90% full",
		},
		{name: "two hosts exchange disks", osds: twoDisks("hdd/1000/800"), poolSize: 3, moves: map[int]int{2: 0, 3: 5}},
		{name: "the other hosts hold a pool of size 2", osds: twoDisks("hdd/1000/600"), poolSize: 2, moves: map[int]int{2: 0}},
		{
			name:     "a disk returns to the third host",
			osds:     hosts("a", 2, "hdd/1000/700") + "za/a0/hdd/1000/700 zb/b0/hdd/0/0",
			poolSize: 3,
			moves:    map[int]int{2: 3},
		},
		{
			name:        "four hosts become three",
			osds:        hosts("a", 4, "hdd/1000/700"),
			poolSize:    3,
			moves:       map[int]int{3: 0},
			wantRefusal: "osd.1 would become 93% full",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := spaceOf(c.osds, "take:default host:0", c.poolSize)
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
			if !isRefusal(got, c.wantRefusal) {
				t.Errorf("Move = %q, want %q", got, c.wantRefusal)
			}
		})
	}
}
