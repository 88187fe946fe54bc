package capacity

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// Ceph's max_avail ignores failure domains. Each case describes a cluster as for spaceOf, with CRUSH weights that follow the
// sizes, and checks the corrected free space of its pool.
func TestUsableSpaceRespectsFailureDomains(t *testing.T) {
	const byHost = "take:default host:0"
	const none = -1
	// Two hosts have 1000 KiB each, and a third has 3000.
	unequal := hosts("a", 2, "hdd/1000/20") + "z/big/hdd/1000/20 z/big/hdd/2000/20"

	for _, c := range []struct {
		name, osds, rule string
		size             int
		// out is an OSD that is out, or none. maxAvail is what Ceph reports for the case.
		out            int
		maxAvail, want int64
	}{
		{name: "equal hosts keep Ceph's figure", osds: hosts("a", 4, "hdd/1000/20"), rule: byHost, size: 3, out: none, maxAvail: 1240, want: 1240},
		{name: "each small host holds every object", osds: unequal, rule: byHost, size: 3, out: none, maxAvail: 1550, want: 930},
		{name: "each small host holds a chunk of every object", osds: unequal, rule: byHost, size: 3, out: none, maxAvail: 3100, want: 1860},
		{name: "the small hosts share the second copy", osds: unequal, rule: byHost, size: 2, out: none, maxAvail: 2325, want: 1860},
		{
			name:     "hosts do not matter to a pool by OSD",
			osds:     hosts("a", 1, "hdd/1000/20") + "z/b/hdd/1000/20 z/b/hdd/1000/20",
			rule:     "take:default osd:0",
			size:     2,
			out:      none,
			maxAvail: 1395,
			want:     1395,
		},
		{name: "an OSD that is out takes nothing", osds: hosts("a", 4, "hdd/1000/20"), rule: byHost, size: 3, out: 3, maxAvail: 1240, want: 930},
		{
			name:     "a host's other OSD takes the whole copy",
			osds:     hosts("a", 3, "hdd/1000/20") + hosts("a", 3, "hdd/1000/20"),
			rule:     byHost,
			size:     3,
			out:      0,
			maxAvail: 1860,
			want:     930,
		},
		{
			name:     "the smaller zone holds two copies",
			osds:     "y/a/hdd/1000/20 y/b/hdd/1000/20 z/c/hdd/3000/20 z/d/hdd/3000/20",
			rule:     "take:default zone:0 host:2",
			size:     4,
			out:      none,
			maxAvail: 1860,
			want:     930,
		},
		{
			name:     "another class does not count",
			osds:     hosts("a", 3, "hdd/1000/20") + "za/a0/ssd/9000/20",
			rule:     "take:default~hdd host:0",
			size:     3,
			out:      none,
			maxAvail: 930,
			want:     930,
		},
		{name: "a full OSD leaves nothing", osds: hosts("a", 3, "hdd/1000/960"), rule: byHost, size: 3, out: none, maxAvail: 0, want: 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := spaceOf(c.osds, c.rule, c.size)
			for i, n := range model.Tree.Nodes {
				if n.Type == "osd" {
					model.Tree.Nodes[i].CrushWeight = float64(model.Usage.Nodes[n.ID].KB)
				}
			}
			if c.out != none {
				model.Map.OSDs[c.out].In = false
				model.Usage.Nodes[c.out].KB = 0
			}
			df := status.DF{Pools: []status.PoolDF{{}}}
			df.Pools[0].Stats.MaxAvail = c.maxAvail

			if got := model.Pools(df)[0].Free; got != c.want {
				t.Errorf("Free = %d of Ceph's %d, want %d", got, c.maxAvail, c.want)
			}
		})
	}
}
