package capacity

import (
	"cmp"
	"encoding/json"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"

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

func TestWeightFactor(t *testing.T) {
	const tenGiB = 10 << 30
	pgs := func(n int, up, acting int) []pg.PG {
		return slices.Repeat([]pg.PG{{ID: "1.0", Up: []int{up}, Acting: []int{acting}, Objects: pg.Objects{Bytes: tenGiB}}}, n)
	}
	halfAPG := pgs(1, 1, 2)
	halfAPG[0].Objects.Bytes /= 2

	// The empty osd.0 and the half-full osd.1 have 100 GiB each.
	for name, c := range map[string]struct {
		own, remapped []pg.PG
		// fullSSD adds osd.3, which is 99% full, and which shares only a tiny pool with the others.
		fullSSD bool
		// noSpareHost puts osd.0 and osd.1 on one host, and adds osd.2, which is 99% full, on the only other host.
		noSpareHost bool
		// want is the direction of the change.
		want int
	}{
		"its PGs fit":                    {own: pgs(8, 0, 2)},
		"one PG too many":                {own: pgs(9, 0, 2), want: -1},
		"that PG is leaving already":     {own: slices.Concat(pgs(8, 0, 2), pgs(1, 2, 0))},
		"another OSD gets fuller":        {own: pgs(9, 0, 2), remapped: pgs(5, 1, 2)},
		"that OSD also gives up as much": {own: pgs(9, 0, 2), remapped: slices.Concat(pgs(5, 1, 2), pgs(5, 2, 1)), want: -1},
		"it has room for that OSD's PGs": {own: pgs(4, 0, 2), remapped: pgs(5, 1, 2), want: +1},
		"that OSD would get fuller":      {own: pgs(9, 0, 2), remapped: slices.Concat(pgs(3, 1, 2), halfAPG)},
		"it cannot relieve an SSD":       {own: pgs(4, 0, 2), fullSSD: true},
		"an SSD does not keep it full":   {own: pgs(9, 0, 2), fullSSD: true, want: -1},
		"it cannot relieve another host": {own: pgs(4, 0, 2), noSpareHost: true},
		"another host is fuller":         {own: pgs(9, 0, 2), noSpareHost: true, want: -1},
	} {
		model := hostsOf(1, []int64{0}, []int64{50})
		var df status.DF
		if c.noSpareHost {
			model = hostsOf(2, []int64{0, 50}, []int64{99})
		}
		if c.fullSSD {
			model = hostsOf(1, []int64{0}, []int64{50}, []int64{0, 99})
			for i := range model.Tree.Nodes {
				model.Tree.Nodes[i].DeviceClass = []string{"hdd", "hdd", "ssd", "ssd"}[max(model.Tree.Nodes[i].ID, 0)]
			}
			model.Rules = append(model.Rules, crush.Rule{ID: 2, Steps: slices.Clone(model.Rules[0].Steps)})
			model.Rules[0].Steps[0].ItemName = "default~hdd"
			model.Map.Pools = append(model.Map.Pools, cephosd.Pool{ID: 2, Name: ".mgr", Size: 1, CrushRule: 2})
			if err := json.Unmarshal([]byte(`{"pools":[{"id":1,"stats":{"stored":1000}},{"id":2,"stats":{"stored":1}}]}`), &df); err != nil {
				t.Fatal(err)
			}
		}

		if got := model.WeightFactor(0, df, c.own, c.remapped); cmp.Compare(got, 1) != c.want {
			t.Errorf("%s: WeightFactor = %g, want the direction %d", name, got, c.want)
		}
	}
}
