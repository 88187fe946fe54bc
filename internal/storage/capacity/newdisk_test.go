package capacity

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func TestNewDiskFits(t *testing.T) {
	one := func(used int64) Model { return hostsOf(3, []int64{used}, []int64{used}, []int64{used}) }
	two := func(used int64) Model {
		return hostsOf(3, []int64{used, used}, []int64{used, used}, []int64{used, used})
	}
	five := hostsOf(3, []int64{75}, []int64{75}, []int64{75}, []int64{75}, []int64{75})

	// osd.0 had 100 GiB and the weight 1, and is dead.
	for name, c := range map[string]struct {
		model       Model
		degraded    float64
		gib, weight float64
		want        bool
	}{
		"slightly smaller":                      {one(70), 1. / 3, 96, 0.96, true},
		"slightly smaller, and then nearfull":   {one(83), 1. / 3, 96, 0.96, false},
		"half the size, and nearly empty":       {one(20), 1. / 3, 50, 0.5, true},
		"half the size":                         {one(70), 1. / 3, 50, 0.5, false},
		"nearfull anyway, and no fuller":        {one(88), 1. / 3, 100, 1, true},
		"its host still has room":               {two(60), 1. / 6, 50, 0.5, true},
		"its host would be nearfull":            {two(70), 1. / 6, 50, 0.5, false},
		"a weight that the user has set stays":  {two(60), 1. / 6, 50, 1, false},
		"the other hosts take over the rest":    {five, 0.2, 60, 0.6, true},
		"the other hosts would become nearfull": {five, 0.2, 20, 0.2, false},
	} {
		c.model.Map.OSDs[0].Up = false
		c.model.Usage.Nodes[0].KB = 0
		c.model.Usage.Nodes[0].KBUsed = 0

		filling, err := c.model.FillingOf(map[int]Size{0: {KiB: 100 << 20, Weight: 1}}, status.DF{}, c.degraded)
		if got := filling.Fits(map[int]Size{0: {KiB: c.gib * (1 << 20), Weight: c.weight}}); err != nil || got != c.want {
			t.Errorf("%s: Fits = %t, %v, want %t", name, got, err, c.want)
		}
	}
}

func TestNoEstimateWithoutStatistics(t *testing.T) {
	model := hostsOf(3, []int64{70}, []int64{70}, []int64{70})
	model.Usage.Nodes[1].KB = 0
	if _, err := model.FillingOf(map[int]Size{0: {}}, status.DF{}, 0); err == nil {
		t.Error("FillingOf succeeds, want an error while a running OSD has reported no usage")
	}
}

func TestSmallerDiskNeedsRoomForUnevenPGs(t *testing.T) {
	// Three hosts have two OSDs of 100 GiB each, which are 55 % full. osd.0 is dead.
	for _, c := range []struct {
		name string
		pgs  int
		gib  float64
		want bool
	}{
		{name: "half the size, with many small PGs", pgs: 256, gib: 50, want: true},
		{name: "half the size, with few large PGs", pgs: 32, gib: 50, want: false},
		{name: "all the old data fits, however large the PGs", pgs: 8, gib: 70, want: true},
	} {
		model := hostsOf(3, []int64{55, 55}, []int64{55, 55}, []int64{55, 55})
		model.Map.OSDs[0].Up = false
		model.Usage.Nodes[0].KB = 0
		model.Usage.Nodes[0].KBUsed = 0
		model.Map.Pools[0].PGNum = c.pgs

		pool := status.PoolDF{ID: model.Map.Pools[0].ID}
		pool.Stats.Stored = 110 << 30
		pool.Stats.Used = 330 << 30

		filling, err := model.FillingOf(map[int]Size{0: {KiB: 100 << 20, Weight: 1}}, status.DF{Pools: []status.PoolDF{pool}}, 1./6)
		if err != nil {
			t.Fatal(err)
		}
		got := filling.Fits(map[int]Size{0: {KiB: c.gib * (1 << 20), Weight: c.gib / 100}})
		if got != c.want {
			t.Errorf("%s: Fits = %t, want %t", c.name, got, c.want)
		}
	}
}
