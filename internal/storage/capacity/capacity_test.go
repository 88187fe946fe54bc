package capacity

import (
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// The mgr has no statistics of osd.0, so its data is estimated. osd.1 is on the same host, and holds 60 GiB.
func TestDataOfAnOSDWithoutStatistics(t *testing.T) {
	const osd0, osd1 = 0, 1 // indexes in Tree.Nodes, Map.OSDs and Usage.Nodes

	for name, c := range map[string]struct {
		change  func(*Model)
		wantGiB int64
	}{
		"like the others of its class": {
			change: func(m *Model) {
				m.Tree.Nodes[osd0].DeviceClass = "ssd"
				m.Tree.Nodes[osd1].DeviceClass = "ssd"
			},
			wantGiB: 60,
		},
		"the only one of its class": {
			change:  func(m *Model) { m.Tree.Nodes[osd0].DeviceClass = "ssd" },
			wantGiB: 0,
		},
		"out, with more data than PGs lack": {
			change: func(m *Model) {
				m.Map.OSDs[osd0].Up = false
				m.Map.OSDs[osd0].In = false
				m.Held = map[int]int64{0: 30 * gibInKiB}
				m.MissingKiB = new(int64(5 * gibInKiB))
			},
			wantGiB: 30,
		},
	} {
		model := hostsOf(3, []int64{10, 60}, []int64{10}, []int64{10})
		model.Usage.Nodes[osd0] = cephosd.NodeUsage{ID: 0}
		c.change(&model)

		if got := gib(model.indexed().toMoveKiB(0)); got != c.wantGiB {
			t.Errorf("%s: %d GiB must move, want %d", name, got, c.wantGiB)
		}
	}
}

func TestOSDWithoutStatisticsHasNoKnownSize(t *testing.T) {
	model := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	model.Usage.Nodes[1] = cephosd.NodeUsage{ID: 1}

	movingToOSD1 := pg.PG{ID: "1.0", Acting: []int{0, 2, 3}, Up: []int{1, 2, 3}, Objects: pg.Objects{Bytes: 1 << 30}}
	if got := model.Overfilled([]int{0}, []pg.PG{movingToOSD1}, unknownPGs); got != "" {
		t.Errorf("Overfilled = %q, want no verdict on an OSD of unknown size", got)
	}

	model.eventual = true
	model.Returning = map[int]bool{1: true}
	if got := model.indexed().sizeKiB(1); got == 0 {
		t.Error("an OSD that returns has no size, want the size of its weight")
	}
}

func TestDataWithNowhereToGoFillsNoOSD(t *testing.T) {
	model := hostsOf(3, []int64{70}, []int64{70}, []int64{70})
	if why := messageOf(model.FitsBelowNearfull([]int{0})); why != "" {
		t.Errorf("FitsBelowNearfull = %q, want no refusal, because three copies on two hosts do not move", why)
	}
}
