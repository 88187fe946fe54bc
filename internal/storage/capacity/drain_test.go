package capacity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// hostsOf returns hosts with one OSD of 100 GiB for each entry of used, in GiB.
func hostsOf(size int, hosts ...[]int64) Model {
	c := Model{Held: map[int]int64{}}
	c.Map.BackfillfullRatio = 0.9
	c.Map.Pools = []cephosd.Pool{{ID: 1, Name: "data", Size: size, CrushRule: 1}}
	c.Rules = []crush.Rule{{ID: 1, Steps: []crush.Step{{Op: "take", ItemName: "default"}, {Op: "chooseleaf_firstn", Type: "host"}, {Op: "emit"}}}}
	root := cephosd.Node{ID: -1, Name: "default", Type: "root"}
	id := 0
	for h, used := range hosts {
		host := cephosd.Node{ID: -2 - h, Name: "h" + string(rune('a'+h)), Type: "host"}
		for _, u := range used {
			host.Children = append(host.Children, id)
			c.Tree.Nodes = append(c.Tree.Nodes, cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", CrushWeight: 1})
			c.Map.OSDs = append(c.Map.OSDs, cephosd.OSD{ID: id, In: true, Up: true})
			c.Usage.Nodes = append(c.Usage.Nodes, cephosd.NodeUsage{ID: id, KB: 100 << 20, KBUsed: u << 20, KBUsedData: u << 20})
			id++
		}
		root.Children = append(root.Children, host.ID)
		c.Tree.Nodes = append(c.Tree.Nodes, host)
	}
	c.Tree.Nodes = append(c.Tree.Nodes, root)
	return c
}

func TestRoom(t *testing.T) {
	for _, c := range []struct {
		name     string
		c        Model
		set      []int
		wantText string
	}{
		{"a fourth host", hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}), []int{0}, ""},
		{"as many hosts as copies", hostsOf(3, []int64{10}, []int64{10}, []int64{10}), []int{0}, "only 2 are left"},
		{"another OSD in the host", hostsOf(3, []int64{10, 10}, []int64{10, 10}, []int64{10, 10}), []int{0}, ""},
		{"the other OSD of the host is too full", hostsOf(3, []int64{60, 60}, []int64{10, 10}, []int64{10, 10}), []int{0}, "must stay in host ha"},
		{"the whole host", hostsOf(3, []int64{10, 10}, []int64{10, 10}, []int64{10, 10}), []int{0, 1}, "only 2 are left"},
		{"too full everywhere", hostsOf(2, []int64{89}, []int64{89}, []int64{89}), []int{0}, "must go elsewhere"},
		{"four hosts at 66 percent", hostsOf(3, []int64{66}, []int64{66}, []int64{66}, []int64{66}), []int{0}, "below the nearfull ratio"},
		{"a small host gets a whole copy", hostsOf(3, []int64{40, 40}, []int64{40, 40}, []int64{40, 40}, []int64{40}), []int{0, 1}, "93% full"},
		{"a full host that takes nothing", hostsOf(3, []int64{30, 30, 30}, []int64{88}, []int64{88}), []int{0}, ""},
		{"two of five hosts", hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10}), []int{0, 1}, ""},
		{"three of five hosts", hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10}), []int{0, 1, 2}, "only 2 are left"},
	} {
		why, hint := c.c.Fits(c.set)
		if (why == "") != (c.wantText == "") || !strings.Contains(why, c.wantText) || why != "" && hint == "" {
			t.Errorf("%s: %q (%s)", c.name, why, hint)
		}
	}
}

func TestRefusalAlwaysNamesTheSameHost(t *testing.T) {
	c := hostsOf(3, []int64{60, 60}, []int64{60, 60}, []int64{60, 60})
	oneOfEachHost := []int{0, 2, 4}

	for range 50 {
		why, _ := c.indexed().fitsFailureDomains(c.spreads(c.Map.Pools[0])[0], oneOfEachHost)
		if !strings.Contains(why, "must stay in host ha") {
			t.Fatalf("why = %q, want it to name the first host, ha", why)
		}
	}
}

func TestDataThatHasLeftADownOSDCountsOnce(t *testing.T) {
	c := hostsOf(3, []int64{70}, []int64{70}, []int64{70}, []int64{60})
	missing := int64(10 << 20)
	c.MissingKiB = &missing
	if why, _ := c.Fits([]int{2}); why == "" {
		t.Error("the data of a running OSD fits, want all of it to count")
	}

	c.Map.OSDs[2].Up = false
	if why, _ := c.Fits([]int{2}); why != "" {
		t.Errorf("Fits = %q, want only the 10 GiB that are missing to count", why)
	}
}

// A request that needs the capacity of an OSD under replacement is queued, not refused.
func TestTheSecondOSDOfAHostComesLater(t *testing.T) {
	c := hostsOf(3, []int64{10, 10}, []int64{10, 10}, []int64{10, 10})
	c.Map.OSDs[0].In = false
	c.Usage.Nodes[0] = cephosd.NodeUsage{ID: 0}
	if why, _ := c.Eventual().Fits([]int{1}); !strings.Contains(why, "only 2 are left") {
		t.Errorf("with an unrelated OSD out: %q", why)
	}
	c.Returning = map[int]bool{0: true}
	if why, _ := c.Eventual().Fits([]int{1}); why != "" {
		t.Errorf("refused: %s", why)
	}
	if why := c.Turn([]int{1}, nil); !strings.Contains(why, "only 2 are left") {
		t.Errorf("its turn: %q", why)
	}
	if why, _ := c.Eventual().Fits([]int{0, 1}); !strings.Contains(why, "only 2 are left") {
		t.Errorf("both at once: %q", why)
	}
}

// The queue is in request order, and the message names the OSDs ahead.
func TestTurn(t *testing.T) {
	c := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	if got := c.Turn([]int{0}, nil); got != "" {
		t.Errorf("the first waits: %s", got)
	}
	if got := c.Turn([]int{1}, []int{0}); !strings.Contains(got, "osd.0") {
		t.Errorf("the second: %q", got)
	}
	// The first is out already: it still counts.
	c.Map.OSDs[0].In = false
	if got := c.Turn([]int{1}, []int{0}); got == "" {
		t.Error("the second does not wait while the first drains")
	}
	wide := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	if got := wide.Turn([]int{2}, []int{0, 1}); got != "" {
		t.Errorf("three of six hosts: %s", got)
	}
}

// Ceph reports no usage for a draining OSD, so the saved usage is used.
func TestHeld(t *testing.T) {
	c := hostsOf(2, []int64{55}, []int64{55}, []int64{55}, []int64{55})
	c.Map.OSDs[0].In = false
	c.Usage.Nodes[0] = cephosd.NodeUsage{ID: 0}
	if why, _ := c.Fits([]int{0, 1}); why != "" {
		t.Fatalf("without the note: %s", why)
	}
	c.Held[0] = 55 << 20
	if why, _ := c.Fits([]int{0, 1}); !strings.Contains(why, "110 GiB") {
		t.Errorf("with the note: %q", why)
	}
}

func TestOverfilled(t *testing.T) {
	c := hostsOf(3, []int64{70}, []int64{70}, []int64{90}, []int64{70})
	c.Map.Pools = append(c.Map.Pools, cephosd.Pool{ID: 2, ErasureCodeProfile: "ec"})
	c.Map.ErasureCodeProfiles = map[string]map[string]string{"ec": {"k": "2"}}
	moving := func(id string, gib int64) pg.PG {
		return pg.PG{ID: id, Acting: []int{0, 2, 3}, Up: []int{1, 2, 3}, Objects: pg.Objects{Bytes: gib << 30}}
	}

	for name, test := range map[string]struct {
		pgs  []pg.PG
		want string
	}{
		"it fits, and the full OSD gets nothing": {[]pg.PG{moving("1.0", 10)}, ""},
		"two PGs go to one OSD":                  {[]pg.PG{moving("1.0", 10), moving("1.1", 10)}, "osd.1 90% full"},
		"a shard is a part of its PG":            {[]pg.PG{moving("2.0", 20)}, ""},
	} {
		if got := c.Overfilled([]int{0}, test.pgs); (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: Overfilled = %q, want %q", name, got, test.want)
		}
	}
}

func TestOverfilledByTwoDrains(t *testing.T) {
	c := hostsOf(2, []int64{70}, []int64{70}, []int64{70}, []int64{70}, []int64{70}, []int64{70})
	c.Map.OSDs[0].In = false
	c.Map.OSDs[1].In = false
	moving := func(from, to int, gib int64) pg.PG {
		return pg.PG{ID: "1.0", Acting: []int{from, 5}, Up: []int{to, 5}, Objects: pg.Objects{Bytes: gib << 30}}
	}

	for name, test := range map[string]struct {
		other pg.PG
		want  string
	}{
		"the other drain goes to the same OSD":  {moving(1, 2, 10), "osd.2 90% full"},
		"the other drain overfills another OSD": {moving(1, 3, 20), ""},
		"the other backfill is no drain":        {moving(4, 2, 10), ""},
	} {
		got := c.Overfilled([]int{0}, []pg.PG{moving(0, 2, 10), test.other})
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: Overfilled = %q, want %q", name, got, test.want)
		}
	}
}

func TestReturningOSDDoesNotEndADrain(t *testing.T) {
	// osd.1 is back after an outage, and Ceph backfills a PG of which it has an outdated copy.
	backfill := pg.PG{
		ID: "1.0", State: "active+undersized+degraded+remapped+backfill_wait",
		Acting: []int{0, 2}, Up: []int{1, 2, 3}, Objects: pg.Objects{Bytes: 60 << 30},
	}

	withRoom := hostsOf(3, []int64{70}, []int64{70}, []int64{70}, []int64{10})
	if got := withRoom.Overfilled([]int{0}, []pg.PG{backfill}); got != "" {
		t.Errorf("Overfilled = %q, want nothing while osd.1 is below the nearfull ratio", got)
	}

	filled := hostsOf(3, []int64{70}, []int64{86}, []int64{70}, []int64{10})
	if got := filled.Overfilled([]int{0}, []pg.PG{backfill}); !strings.Contains(got, "osd.1 86% full") {
		t.Errorf("Overfilled = %q, want it to name osd.1 once that is past the nearfull ratio", got)
	}
}

func TestShrink(t *testing.T) {
	for name, c := range map[string]struct {
		hosts   [][]int64
		leaving []int
		percent int
		refusal string
	}{
		"spread over all hosts":          {[][]int64{{40}, {40}, {40}, {40}, {40}}, []int{0}, 50, ""},
		"kept within its host":           {[][]int64{{30, 30}, {30, 30}, {30, 30}}, []int{0}, 60, ""},
		"fits, but above nearfull":       {[][]int64{{44, 44}, {44, 44}, {44, 44}}, []int{0}, 88, "free below the nearfull ratio"},
		"a small host gets a whole copy": {[][]int64{{45, 45}, {45, 45}, {45, 45}, {45}}, []int{0, 1}, 105, "105% full"},
		"too few hosts":                  {[][]int64{{10}, {10}, {10}}, []int{0}, 15, "only 2 are left"},
	} {
		f, why, _ := hostsOf(3, c.hosts...).Shrink(0, c.leaving)
		if f.BytesToMove != c.hosts[0][0]<<30 || f.UsedPercentAfter != c.percent || (why == "") != (c.refusal == "") || !strings.Contains(why, c.refusal) {
			t.Errorf("%s: %+v, %q", name, f, why)
		}
	}
}

func TestCapacityDecisions(t *testing.T) {
	type facts struct {
		Model
		Ask            string
		Leaving, Ahead []int
	}
	names := map[string]any{}
	for gib := range int64(101) {
		names[fmt.Sprint(gib, "G")] = gib << 20
	}
	decisiontest.Run(t, "testdata/capacity.txt", decisiontest.Table[facts]{
		New: func() *facts {
			return &facts{Model: hostsOf(3, []int64{30, 30}, []int64{30, 30}, []int64{30, 30}, []int64{30})}
		},
		Names: names,
		Decide: func(f *facts) string {
			verdict := func(why string) string { return map[bool]string{true: "fits | ", false: "refused | "}[why == ""] + why }
			switch f.Ask {
			case "Turn":
				return verdict(f.Turn(f.Leaving, f.Ahead))
			case "Shrink":
				forecast, why, _ := f.Shrink(f.Leaving[0], f.Leaving)
				return fmt.Sprintf("%d%% ", forecast.UsedPercentAfter) + verdict(why)
			}
			why, _ := f.Fits(f.Leaving)
			return verdict(why)
		},
	})
}

// The plugin's forecast for a lost host is that of removing its OSDs.
func TestRecoveryAgreesWithRemoval(t *testing.T) {
	c := hostsOf(3, []int64{20, 20, 20, 20}, []int64{20, 20, 20}, []int64{20}, []int64{20}, []int64{20}).indexed()
	forecast, _, _ := c.Shrink(0, []int{0, 1, 2, 3})
	lost := c.recovery(c.Map.Pools[0])
	// Host hb takes one copy, and three small hosts share the other two.
	if want := 44; forecast.UsedPercentAfter != want || int(100*lost.Fill) != want {
		t.Errorf("a removal leaves %d%% and a loss %.0f%% used, want %d%% for both", forecast.UsedPercentAfter, 100*lost.Fill, want)
	}
}

func TestDrainNeedsTheDomainsOfNestedRules(t *testing.T) {
	c := hostsOf(6, []int64{10, 10}, []int64{10, 10}, []int64{10, 10})
	c.Rules[0].Steps = []crush.Step{{Op: "take", ItemName: "default"}, {Op: "choose_indep", Num: 3, Type: "host"}, {Op: "choose_indep", Num: 2, Type: "osd"}}
	if why, _ := c.Fits([]int{0, 1}); !strings.Contains(why, "only 2 are left") {
		t.Errorf("Fits = %q, want a refusal for too few hosts", why)
	}
}

func TestRawCountsOSDsWithoutStatistics(t *testing.T) {
	c := hostsOf(3, []int64{10, 10}, []int64{10, 10})
	c.Usage.Nodes[0] = cephosd.NodeUsage{ID: 0}
	c.Usage.Nodes[1] = cephosd.NodeUsage{ID: 1}
	c.Map.OSDs[1].In = false
	if got, want := c.Raw(), (Raw{Total: 200 << 30, Used: 20 << 30, Unreported: 1}); got != want {
		t.Errorf("Raw = %+v, want %+v", got, want)
	}
}

// CRUSH puts all copies of a hybrid pool on the second class when the first has no OSD left.
func TestLastOSDOfAHybridPoolsFirstClassMayLeave(t *testing.T) {
	c := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	for i := range c.Tree.Nodes {
		c.Tree.Nodes[i].DeviceClass = "hdd"
	}
	c.Tree.Nodes[0].DeviceClass = "ssd"
	for others, refused := range map[int]bool{0: false, 2: true} {
		c.Rules[0].Steps = []crush.Step{
			{Op: "take", ItemName: "default~ssd"}, {Op: "chooseleaf_firstn", Num: 1, Type: "host"},
			{Op: "take", ItemName: "default~hdd"}, {Op: "chooseleaf_firstn", Num: others, Type: "host"},
		}
		if why, _ := c.Fits([]int{0}); (why != "") != refused {
			t.Errorf("with firstn %d for the second class: %q, want refused = %v", others, why, refused)
		}
	}
}

func TestRemedyForTooFewHosts(t *testing.T) {
	const remedies = ": add a host with OSDs, bring back one whose OSDs are out, or lower the size of a replicated pool"
	for want, c := range map[string]Model{
		"another OSD to the same host":     hostsOf(3, []int64{10}, []int64{10}, []int64{10}),
		"the pool needs 2 more" + remedies: hostsOf(3, []int64{10}, []int64{10}),
		"the pool needs 1 more" + remedies: hostsOf(3, []int64{10, 10}, []int64{10, 10}),
	} {
		if _, hint := c.Fits([]int{0}); !strings.HasSuffix(hint, want) {
			t.Errorf("got %q, want it to end with %q", hint, want)
		}
	}
}
