package capacity

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func TestNewDiskFits(t *testing.T) {
	oneOSDPerHost := func(used int64) Model { return hostsOf(3, []int64{used}, []int64{used}, []int64{used}) }
	twoOSDsPerHost := func(used int64) Model {
		return hostsOf(3, []int64{used, used}, []int64{used, used}, []int64{used, used})
	}
	fiveHosts := hostsOf(3, []int64{75}, []int64{75}, []int64{75}, []int64{75}, []int64{75})

	// osd.0 had 100 GiB and the weight 1, and is dead.
	for name, c := range map[string]struct {
		model Model
		// degraded is the share of all copies that was lost with osd.0.
		degraded float64
		// gib and weight describe the new disk.
		gib, weight float64
		want        bool
	}{
		"slightly smaller":                      {model: oneOSDPerHost(70), degraded: 1. / 3, gib: 96, weight: 0.96, want: true},
		"slightly smaller, and then nearfull":   {model: oneOSDPerHost(83), degraded: 1. / 3, gib: 96, weight: 0.96, want: false},
		"half the size, and nearly empty":       {model: oneOSDPerHost(20), degraded: 1. / 3, gib: 50, weight: 0.5, want: true},
		"half the size":                         {model: oneOSDPerHost(70), degraded: 1. / 3, gib: 50, weight: 0.5, want: false},
		"nearfull anyway, and no fuller":        {model: oneOSDPerHost(88), degraded: 1. / 3, gib: 100, weight: 1, want: true},
		"its host still has room":               {model: twoOSDsPerHost(60), degraded: 1. / 6, gib: 50, weight: 0.5, want: true},
		"its host would be nearfull":            {model: twoOSDsPerHost(70), degraded: 1. / 6, gib: 50, weight: 0.5, want: false},
		"a weight that the user has set stays":  {model: twoOSDsPerHost(60), degraded: 1. / 6, gib: 50, weight: 1, want: false},
		"the other hosts take over the rest":    {model: fiveHosts, degraded: 0.2, gib: 60, weight: 0.6, want: true},
		"the other hosts would become nearfull": {model: fiveHosts, degraded: 0.2, gib: 20, weight: 0.2, want: false},
	} {
		c.model.Map.OSDs[0].Up = false
		c.model.Usage.Nodes[0].KB = 0
		c.model.Usage.Nodes[0].KBUsed = 0

		filling, err := c.model.FillingOf(map[int]Size{0: {KiB: 100 * gibInKiB, Weight: 1}}, status.DF{}, c.degraded)
		if got := filling.Fits(map[int]Size{0: {KiB: c.gib * gibInKiB, Weight: c.weight}}); err != nil || got != c.want {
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

		filling, err := model.FillingOf(map[int]Size{0: {KiB: 100 * gibInKiB, Weight: 1}}, status.DF{Pools: []status.PoolDF{pool}}, 1./6)
		if err != nil {
			t.Fatal(err)
		}
		got := filling.Fits(map[int]Size{0: {KiB: c.gib * gibInKiB, Weight: c.gib / 100}})
		if got != c.want {
			t.Errorf("%s: Fits = %t, want %t", c.name, got, c.want)
		}
	}
}
