package pgmodel

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// hosts returns n OSDs that are up and in, each on a host of its own.
func hosts(n int) map[int]OSD {
	m := map[int]OSD{}
	for i := range n {
		m[i] = OSD{UUID: fmt.Sprintf("u%d", i), Up: true, Reweight: 1, CrushWeight: 1,
			Location: map[string]string{"root": "default", "host": fmt.Sprintf("n%d", i)}}
	}
	return m
}

// with returns a copy of the OSDs in which f has changed one.
func with(m map[int]OSD, id int, f func(*OSD)) map[int]OSD {
	out := map[int]OSD{}
	maps.Copy(out, m)
	o := out[id]
	f(&o)
	out[id] = o
	return out
}

// Values for the second argument of Model.Step.
const (
	recoveryOn  = true
	recoveryOff = false
)

// threeReplicas is one pool of 16 PGs, with three replicas on different hosts.
var threeReplicas = []Pool{{ID: 1, PGNum: 16, Size: 3, MinSize: 2, Root: "default", Domain: "host", Objects: 160}}

// settle takes n steps, in each of which all pending copies can complete.
func settle(m *Model, n int) {
	for range n {
		m.Step(1000, recoveryOn)
	}
}

// countByState returns the number of PGs in each state.
func countByState(m *Model) map[string]int {
	out := map[string]int{}
	for _, p := range m.PGs() {
		out[p.State]++
	}
	return out
}

func TestCreateAndClean(t *testing.T) {
	m := New()
	m.Sync(hosts(3), threeReplicas)
	if got := countByState(m); got["unknown"] != 16 {
		t.Fatalf("before the first step: %v, want 16 unknown", got)
	}

	m.Step(10, recoveryOn)
	if got := countByState(m); got["active+clean"] != 16 {
		t.Fatalf("after the first step: %v, want 16 active+clean", got)
	}
}

func TestOutWithTooFewHostsNeverEmpties(t *testing.T) {
	m := New()
	osds := hosts(3)
	m.Sync(osds, threeReplicas)
	settle(m, 3)

	m.Sync(with(osds, 1, func(x *OSD) { x.Reweight = 0 }), threeReplicas)
	if got := countByState(m); got["peering"] != 16 {
		t.Fatalf("right after out: %v, want 16 peering", got)
	}

	settle(m, 20)
	if got := countByState(m); got["active+clean+remapped"] != 16 {
		t.Fatalf("settled: %v, want 16 active+clean+remapped", got)
	}
	for _, p := range m.PGs() {
		if !slices.Contains(p.Acting, 1) || p.Misplaced != p.Objects {
			t.Fatalf("PG = %+v, want it to stay on osd.1 with all objects misplaced", p)
		}
	}
}

func TestDrainWithFourthHost(t *testing.T) {
	m := New()
	osds := hosts(4)
	m.Sync(osds, threeReplicas)
	settle(m, 3)

	m.Sync(with(osds, 1, func(x *OSD) { x.Reweight = 0 }), threeReplicas)
	m.Step(2, recoveryOn) // peering ends
	steps := 0
	for ; countByState(m)["active+clean"] != 16; steps++ {
		if steps > 50 {
			t.Fatalf("never drained: %v", countByState(m))
		}
		m.Step(2, recoveryOn)
		for s := range countByState(m) {
			if !strings.HasPrefix(s, "active") {
				t.Fatalf("a drain made a PG %s", s)
			}
		}
	}

	if steps < 3 {
		t.Fatalf("a budget of 2 drained everything in %d steps", steps)
	}
	for _, p := range m.PGs() {
		if slices.Contains(p.Copies, 1) {
			t.Fatalf("osd.1 still holds %s", p.ID)
		}
	}
}

func TestDownDegradesAndRecovers(t *testing.T) {
	m := New()
	osds := hosts(3)
	m.Sync(osds, threeReplicas)
	settle(m, 3)

	down := with(osds, 2, func(x *OSD) { x.Up = false })
	m.Sync(down, threeReplicas)
	settle(m, 2)
	if got := countByState(m); got["active+undersized+degraded"] != 16 {
		t.Fatalf("one down: %v, want 16 active+undersized+degraded", got)
	}

	m.Sync(osds, threeReplicas)
	settle(m, 3)
	if got := countByState(m); got["active+clean"] != 16 {
		t.Fatalf("back: %v, want 16 active+clean", got)
	}
}

func TestBelowMinSizeIsInactive(t *testing.T) {
	m := New()
	osds := hosts(3)
	m.Sync(osds, threeReplicas)
	settle(m, 3)

	osds = with(osds, 2, func(x *OSD) { x.Up = false })
	m.Sync(osds, threeReplicas)
	settle(m, 1)
	osds = with(osds, 1, func(x *OSD) { x.Up = false })
	m.Sync(osds, threeReplicas)
	settle(m, 1)
	if got := countByState(m); got["undersized+degraded+peered"] != 16 {
		t.Fatalf("two down: %v, want 16 undersized+degraded+peered", got)
	}

	osds = with(osds, 0, func(x *OSD) { x.Up = false })
	m.Sync(osds, threeReplicas)
	if got := countByState(m); got["stale+undersized+degraded+peered"] != 16 {
		t.Fatalf("all down: %v, want the 16 to be stale as well", got)
	}
}

func TestDestroyingTheLastCopyIsLoss(t *testing.T) {
	oneReplica := []Pool{{ID: 1, PGNum: 4, Size: 1, MinSize: 1, Root: "default", Domain: "host", Objects: 4}}
	m := New()
	osds := hosts(1)
	m.Sync(osds, oneReplica)
	settle(m, 2)

	osds = with(osds, 0, func(x *OSD) { x.Up = false })
	m.Sync(osds, oneReplica)
	if len(m.Lost()) != 0 {
		t.Fatalf("a down OSD is no loss: %v", m.Lost())
	}

	m.Sync(with(osds, 0, func(x *OSD) { x.UUID = "" }), oneReplica)
	if len(m.Lost()) != 4 {
		t.Fatalf("after the OSD was destroyed: lost %v, want all 4 PGs", m.Lost())
	}
}

func TestPlacementSpreads(t *testing.T) {
	m := New()
	pool := []Pool{{ID: 7, PGNum: 512, Size: 3, MinSize: 2, Root: "default", Domain: "host"}}
	m.Sync(hosts(6), pool)
	m.Step(0, recoveryOn)
	pgsOfOSD := map[int]int{}
	for _, p := range m.PGs() {
		if len(p.Up) != 3 {
			t.Fatalf("PG = %+v, want it on 3 OSDs", p)
		}
		for _, id := range p.Up {
			pgsOfOSD[id]++
		}
	}
	for id, pgs := range pgsOfOSD {
		if pgs < 180 || pgs > 330 { // 256 each on average
			t.Errorf("osd.%d has %d of 512 PGs, want 180 to 330", id, pgs)
		}
	}
}

// A pool of class ssd with the failure domain osd uses both SSDs, although they share a host.
func TestClassAndDomainOSD(t *testing.T) {
	m := New()
	o := hosts(3)
	o = with(o, 0, func(x *OSD) { x.Class = "ssd" })
	o = with(o, 1, func(x *OSD) { x.Class = "ssd"; x.Location = o[0].Location })
	m.Sync(o, []Pool{{ID: 1, PGNum: 8, Size: 2, MinSize: 1, Root: "default", Class: "ssd", Domain: "osd"}})
	m.Step(0, recoveryOn)
	for _, p := range m.PGs() {
		up := slices.Sorted(slices.Values(p.Up))
		if !slices.Equal(up, []int{0, 1}) {
			t.Fatalf("%s is on %v, want the two SSDs, osd.0 and osd.1", p.ID, p.Up)
		}
	}
}

func TestBackfillFullStops(t *testing.T) {
	m := New()
	threeReplicas := slices.Clone(threeReplicas)
	threeReplicas[0].Objects = 16 * (logEntries + 1) // too many to recover from the log
	threeReplicas[0].Bytes = 16 << 20
	osds := hosts(4)
	m.Sync(osds, threeReplicas)
	settle(m, 2)

	before := m.Stored()
	for i := range osds {
		osds = with(osds, i, func(x *OSD) { x.BackfillLimit = 13 << 20 })
	}
	m.Sync(with(osds, 1, func(x *OSD) { x.Reweight = 0 }), threeReplicas)
	settle(m, 10)
	if got := countByState(m); got["active+remapped+backfill_toofull"] == 0 {
		t.Fatalf("states = %v, want some PGs in backfill_toofull", got)
	}
	for id, bytes := range m.Stored() {
		if bytes > max(before[id], 13<<20) {
			t.Errorf("osd.%d holds %d MiB, want the backfill to stop at 13", id, bytes>>20)
		}
	}
}

// osd.1 is marked out, and then comes back in while it is down, before any data has moved. Its PGs keep the OSD that was to
// replace it.
func TestRecoveringOSDStaysWhenADownOSDIsMarkedIn(t *testing.T) {
	m := New()
	m.Sync(hosts(4), threeReplicas)
	settle(m, 3)
	out := with(hosts(4), 1, func(x *OSD) { x.Reweight = 0 })
	m.Sync(out, threeReplicas)
	m.Step(0, recoveryOff)
	m.Sync(with(out, 1, func(x *OSD) { x.Up, x.Reweight = false, 1 }), threeReplicas)
	m.Step(0, recoveryOff)
	for _, p := range m.PGs() {
		if len(p.Acting) != 3 {
			t.Fatalf("before the recovery: PG = %+v, want 3 acting OSDs", p)
		}
	}
	settle(m, 3)
	if got := countByState(m); got["active+clean"]+got["active+clean+remapped"] != 16 {
		t.Fatalf("after the recovery: %v, want all 16 PGs active and clean", got)
	}
}
