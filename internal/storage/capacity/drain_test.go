package capacity

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// gibInKiB converts GiB to KiB, the unit of the model.
const gibInKiB = 1 << 20

// isRefusal reports whether the refusal got contains want. If want is "", there must be no refusal.
func isRefusal(got, want string) bool {
	if want == "" {
		return got == ""
	}
	return strings.Contains(got, want)
}

// messageOf returns the message of a problem, or "" if there is none.
func messageOf(problem *cephv1.Problem) string { return ptr.Deref(problem, cephv1.Problem{}).Message }

// hostsOf returns a cluster with one pool, "data", that keeps poolSize copies on different hosts. Each further argument is a
// host, named ha, hb and so on, and lists the used GiB of its OSDs. Every OSD has 100 GiB, and the IDs count up from 0.
//
// Map.OSDs and Usage.Nodes are indexed by OSD ID. Tree.Nodes has each host after its OSDs, and the root last.
func hostsOf(poolSize int, hosts ...[]int64) Model {
	model := Model{Held: map[int]int64{}}
	model.Map.BackfillfullRatio = 0.9
	model.Map.Pools = []cephosd.Pool{{ID: 1, Name: "data", Size: poolSize, CrushRule: 1}}
	model.Rules = []crush.Rule{{ID: 1, Steps: []crush.Step{{Op: "take", ItemName: "default"}, {Op: "chooseleaf_firstn", Type: "host"}, {Op: "emit"}}}}

	root := cephosd.Node{ID: -1, Name: "default", Type: "root"}
	id := 0
	for index, used := range hosts {
		host := cephosd.Node{ID: -2 - index, Name: "h" + string(rune('a'+index)), Type: "host"}
		for _, usedGiB := range used {
			host.Children = append(host.Children, id)
			model.Tree.Nodes = append(model.Tree.Nodes, cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", CrushWeight: 1})
			model.Map.OSDs = append(model.Map.OSDs, cephosd.OSD{ID: id, In: true, Up: true})
			model.Usage.Nodes = append(model.Usage.Nodes, cephosd.NodeUsage{ID: id, KB: 100 * gibInKiB, KBUsed: usedGiB * gibInKiB, KBUsedData: usedGiB * gibInKiB})
			id++
		}
		root.Children = append(root.Children, host.ID)
		model.Tree.Nodes = append(model.Tree.Nodes, host)
	}
	model.Tree.Nodes = append(model.Tree.Nodes, root)
	return model
}

// Fits refuses a drain if too few hosts remain, or if the remaining OSDs lack room.
func TestRoom(t *testing.T) {
	for _, c := range []struct {
		name    string
		model   Model
		leaving []int
		// wantRefusal is a part of the refusal, or "" if the drain fits.
		wantRefusal string
	}{
		{name: "a fourth host", model: hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}), leaving: []int{0}},
		{
			name:        "as many hosts as copies",
			model:       hostsOf(3, []int64{10}, []int64{10}, []int64{10}),
			leaving:     []int{0},
			wantRefusal: "only 2 are left",
		},
		{name: "another OSD in the host", model: hostsOf(3, []int64{10, 10}, []int64{10, 10}, []int64{10, 10}), leaving: []int{0}},
		{
			name:        "the other OSD of the host is too full",
			model:       hostsOf(3, []int64{60, 60}, []int64{10, 10}, []int64{10, 10}),
			leaving:     []int{0},
			wantRefusal: "must stay in host ha",
		},
		{
			name:        "the whole host",
			model:       hostsOf(3, []int64{10, 10}, []int64{10, 10}, []int64{10, 10}),
			leaving:     []int{0, 1},
			wantRefusal: "only 2 are left",
		},
		{name: "too full everywhere", model: hostsOf(2, []int64{89}, []int64{89}, []int64{89}), leaving: []int{0}, wantRefusal: "must go elsewhere"},
		{
			name:        "four hosts at 66 percent",
			model:       hostsOf(3, []int64{66}, []int64{66}, []int64{66}, []int64{66}),
			leaving:     []int{0},
			wantRefusal: "below the nearfull ratio",
		},
		{
			name:        "a small host gets a whole copy",
			model:       hostsOf(3, []int64{40, 40}, []int64{40, 40}, []int64{40, 40}, []int64{40}),
			leaving:     []int{0, 1},
			wantRefusal: "93% full",
		},
		{name: "a full host that takes nothing", model: hostsOf(3, []int64{30, 30, 30}, []int64{88}, []int64{88}), leaving: []int{0}},
		{name: "two of five hosts", model: hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10}), leaving: []int{0, 1}},
		{
			name:        "three of five hosts",
			model:       hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10}),
			leaving:     []int{0, 1, 2},
			wantRefusal: "only 2 are left",
		},
	} {
		problem := ptr.Deref(c.model.Fits(c.leaving), cephv1.Problem{})
		why, hint := problem.Message, problem.Hint()
		if !isRefusal(why, c.wantRefusal) {
			t.Errorf("%s: Fits = %q, want %q", c.name, why, c.wantRefusal)
		}
		if why != "" && hint == "" {
			t.Errorf("%s: the refusal %q has no hint, want one", c.name, why)
		}
	}
}

func TestRefusalAlwaysNamesTheSameHost(t *testing.T) {
	model := hostsOf(3, []int64{60, 60}, []int64{60, 60}, []int64{60, 60})
	oneOfEachHost := []int{0, 2, 4}

	// A map's order is random, so a single attempt could pass by chance.
	for range 50 {
		why := messageOf(model.indexed().fitsFailureDomains(model.spreads(model.Map.Pools[0])[0], oneOfEachHost))
		if !strings.Contains(why, "must stay in host ha") {
			t.Fatalf("why = %q, want it to name the first host, ha", why)
		}
	}
}

// osd.2 reports 70 GiB, for which the others have no room. But if it is down and PGs lack only 10 GiB, Ceph has already
// copied the rest.
func TestDataThatHasLeftADownOSDCountsOnce(t *testing.T) {
	model := hostsOf(3, []int64{70}, []int64{70}, []int64{70}, []int64{60})
	missing := int64(10 * gibInKiB)
	model.MissingKiB = &missing
	if why := messageOf(model.Fits([]int{2})); why == "" {
		t.Error("the data of a running OSD fits, want all of it to count")
	}

	model.Map.OSDs[2].Up = false
	if why := messageOf(model.Fits([]int{2})); why != "" {
		t.Errorf("Fits = %q, want only the 10 GiB that are missing to count", why)
	}
}

// A request that needs the capacity of an OSD under replacement is queued, not refused. Three hosts hold three copies.
// osd.0 is out, and the request is for osd.1, the other OSD of its host.
func TestTheSecondOSDOfAHostComesLater(t *testing.T) {
	const tooFewHosts = "only 2 are left"
	model := hostsOf(3, []int64{10, 10}, []int64{10, 10}, []int64{10, 10})
	model.Map.OSDs[0].In = false
	model.Usage.Nodes[0] = cephosd.NodeUsage{ID: 0}

	if why := messageOf(model.Eventual().Fits([]int{1})); !strings.Contains(why, tooFewHosts) {
		t.Errorf("if osd.0 will not return, Fits = %q, want %q", why, tooFewHosts)
	}

	model.Returning = map[int]bool{0: true}
	if why := messageOf(model.Eventual().Fits([]int{1})); why != "" {
		t.Errorf("if osd.0 will return, Fits = %q, want no refusal", why)
	}
	if why := model.Turn([]int{1}, nil); !strings.Contains(why, tooFewHosts) {
		t.Errorf("until osd.0 returns, Turn = %q, want %q", why, tooFewHosts)
	}
	if why := messageOf(model.Eventual().Fits([]int{0, 1})); !strings.Contains(why, tooFewHosts) {
		t.Errorf("for both OSDs at once, Fits = %q, want %q", why, tooFewHosts)
	}
}

// The queue is in request order, and the message names the OSDs ahead. With three copies, four hosts can spare one OSD
// at a time, and six hosts can spare three.
func TestTurn(t *testing.T) {
	first, second := []int{0}, []int{1}

	fourHosts := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	if got := fourHosts.Turn(first, nil); got != "" {
		t.Errorf("Turn of the first request = %q, want no wait", got)
	}
	if got := fourHosts.Turn(second, first); !strings.Contains(got, "osd.0") {
		t.Errorf("Turn of the second request = %q, want it to wait for osd.0", got)
	}

	fourHosts.Map.OSDs[0].In = false
	if got := fourHosts.Turn(second, first); got == "" {
		t.Error("the second request does not wait while osd.0 is out and drains, want it to wait")
	}

	sixHosts := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	if got := sixHosts.Turn([]int{2}, []int{0, 1}); got != "" {
		t.Errorf("Turn of the third request on six hosts = %q, want no wait", got)
	}
}

// Ceph reports no usage for a draining OSD, here osd.0. Its data counts only through the usage that was saved in Held.
func TestHeld(t *testing.T) {
	model := hostsOf(2, []int64{55}, []int64{55}, []int64{55}, []int64{55})
	model.Map.OSDs[0].In = false
	model.Usage.Nodes[0] = cephosd.NodeUsage{ID: 0}
	if why := messageOf(model.Fits([]int{0, 1})); why != "" {
		t.Fatalf("without the saved usage, Fits = %q, want no refusal", why)
	}

	model.Held[0] = 55 * gibInKiB
	if why := messageOf(model.Fits([]int{0, 1})); !strings.Contains(why, "110 GiB") {
		t.Errorf("with the saved usage, Fits = %q, want a refusal for the 110 GiB of both OSDs", why)
	}
}

func unknownPGs(int) []pg.PG { return nil }

// osd.0 drains, and its PGs go to osd.1, which is 70% full. osd.2 is past the nearfull ratio already. Pool 1 is replicated,
// and pool 2 is erasure-coded with two data shards. A PG's ID begins with that of its pool.
func TestOverfilled(t *testing.T) {
	model := hostsOf(3, []int64{70}, []int64{70}, []int64{90}, []int64{70})
	model.Map.Pools = append(model.Map.Pools, cephosd.Pool{ID: 2, ErasureCodeProfile: "ec"})
	model.Map.ErasureCodeProfiles = map[string]map[string]string{"ec": {"k": "2"}}
	moving := func(id string, gib int64) pg.PG {
		return pg.PG{ID: id, Acting: []int{0, 2, 3}, Up: []int{1, 2, 3}, Objects: pg.Objects{Bytes: gib << 30}}
	}

	for name, test := range map[string]struct {
		pgs  []pg.PG
		want string
	}{
		"it fits, and the full OSD gets nothing": {pgs: []pg.PG{moving("1.0", 10)}},
		"two PGs go to one OSD":                  {pgs: []pg.PG{moving("1.0", 10), moving("1.1", 10)}, want: "osd.1 90% full"},
		"a shard is a part of its PG":            {pgs: []pg.PG{moving("2.0", 20)}},
	} {
		if got := model.Overfilled([]int{0}, test.pgs, unknownPGs); !isRefusal(got, test.want) {
			t.Errorf("%s: Overfilled = %q, want %q", name, got, test.want)
		}
	}
}

// osd.0 and osd.1 both drain. The drain of osd.0 takes osd.2 from 70% to 80%, and each case adds one more PG that moves.
func TestOverfilledByTwoDrains(t *testing.T) {
	model := hostsOf(2, []int64{70}, []int64{70}, []int64{70}, []int64{70}, []int64{70}, []int64{70})
	model.Map.OSDs[0].In = false
	model.Map.OSDs[1].In = false
	moving := func(from, to int, gib int64) pg.PG {
		return pg.PG{ID: "1.0", Acting: []int{from, 5}, Up: []int{to, 5}, Objects: pg.Objects{Bytes: gib << 30}}
	}

	for name, test := range map[string]struct {
		other pg.PG
		want  string
	}{
		"the other drain goes to the same OSD":  {other: moving(1, 2, 10), want: "osd.2 90% full"},
		"the other drain overfills another OSD": {other: moving(1, 3, 20)},
		"the other backfill is no drain":        {other: moving(4, 2, 10)},
	} {
		got := model.Overfilled([]int{0}, []pg.PG{moving(0, 2, 10), test.other}, unknownPGs)
		if !isRefusal(got, test.want) {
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
	if got := withRoom.Overfilled([]int{0}, []pg.PG{backfill}, unknownPGs); got != "" {
		t.Errorf("Overfilled = %q, want nothing while osd.1 is below the nearfull ratio", got)
	}

	filled := hostsOf(3, []int64{70}, []int64{86}, []int64{70}, []int64{10})
	if got := filled.Overfilled([]int{0}, []pg.PG{backfill}, unknownPGs); !strings.Contains(got, "osd.1 86% full") {
		t.Errorf("Overfilled = %q, want it to name osd.1 once that is past the nearfull ratio", got)
	}
}

// osd.0 drains while the cluster recovers from an outage. osd.1 is 70% full, and gets an undersized PG of 20 GiB.
func TestDrainDuringARecoveryCountsTheAssignedPGs(t *testing.T) {
	model := hostsOf(3, []int64{70}, []int64{70}, []int64{70}, []int64{10})
	backfill := pg.PG{
		ID: "1.0", State: "active+undersized+degraded+remapped+backfill_wait",
		Acting: []int{0, 2}, Up: []int{1, 2, 3}, Objects: pg.Objects{Bytes: 20 << 30},
	}
	held := func(gib int64, up ...int) pg.PG {
		return pg.PG{ID: "1.1", Acting: []int{1, 2, 3}, Up: up, Objects: pg.Objects{Bytes: gib << 30}}
	}

	for name, test := range map[string]struct {
		other pg.PG
		want  string
	}{
		"osd.1 lacks the PG":                  {other: held(70, 1, 2, 3), want: "osd.1 90% full"},
		"osd.1 has an outdated copy":          {other: held(50, 1, 2, 3)},
		"osd.1 gives its other PG away":       {other: held(70, 4, 2, 3)},
		"the other PG of osd.1 is compressed": {other: held(140, 1, 2, 3), want: "osd.1 90% full"},
	} {
		got := model.Overfilled([]int{0}, []pg.PG{backfill}, func(id int) []pg.PG {
			if id != 1 {
				t.Errorf("%s: the PGs of osd.%d are read, which cannot get too full", name, id)
			}
			return []pg.PG{backfill, test.other}
		})
		if !isRefusal(got, test.want) {
			t.Errorf("%s: Overfilled = %q, want %q", name, got, test.want)
		}
	}
}

// Each case removes osd.0 from a cluster with three copies. hosts lists the used GiB of each host's OSDs, as for hostsOf.
func TestShrink(t *testing.T) {
	for name, c := range map[string]struct {
		hosts       [][]int64
		leaving     []int
		wantPercent int
		wantRefusal string
	}{
		"spread over all hosts": {hosts: [][]int64{{40}, {40}, {40}, {40}, {40}}, leaving: []int{0}, wantPercent: 50},
		"kept within its host":  {hosts: [][]int64{{30, 30}, {30, 30}, {30, 30}}, leaving: []int{0}, wantPercent: 60},
		"fits, but above nearfull": {
			hosts:       [][]int64{{44, 44}, {44, 44}, {44, 44}},
			leaving:     []int{0},
			wantPercent: 88,
			wantRefusal: "free below the nearfull ratio",
		},
		"a small host gets a whole copy": {
			hosts:       [][]int64{{45, 45}, {45, 45}, {45, 45}, {45}},
			leaving:     []int{0, 1},
			wantPercent: 105,
			wantRefusal: "105% full",
		},
		"too few hosts": {hosts: [][]int64{{10}, {10}, {10}}, leaving: []int{0}, wantPercent: 15, wantRefusal: "only 2 are left"},
	} {
		forecast, problem := hostsOf(3, c.hosts...).Shrink(0, c.leaving)
		why := messageOf(problem)

		wantBytes := c.hosts[0][0] << 30 // all data of osd.0
		if forecast.BytesToMove != wantBytes || forecast.UsedPercentAfter != c.wantPercent {
			t.Errorf("%s: the forecast is %+v, want %d bytes and %d%%", name, forecast, wantBytes, c.wantPercent)
		}
		if !isRefusal(why, c.wantRefusal) {
			t.Errorf("%s: the refusal is %q, want %q", name, why, c.wantRefusal)
		}
	}
}

// The cases are in testdata/capacity.txt. Each one edits the facts below, and gives the expected verdict.
func TestCapacityDecisions(t *testing.T) {
	type facts struct {
		Model
		// Ask names the method to call: "Turn", "Shrink", or "" for Fits.
		Ask            string
		Leaving, Ahead []int
	}

	// The cases write sizes as "0G" to "100G".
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
			verdict := func(why string) string {
				if why == "" {
					return "fits | "
				}
				return "refused | " + why
			}
			switch f.Ask {
			case "Turn":
				return verdict(f.Turn(f.Leaving, f.Ahead))
			case "Shrink":
				forecast, problem := f.Shrink(f.Leaving[0], f.Leaving)
				return fmt.Sprintf("%d%% ", forecast.UsedPercentAfter) + verdict(messageOf(problem))
			}
			why := messageOf(f.Fits(f.Leaving))
			return verdict(why)
		},
	})
}

// The plugin's forecast for a lost host is that of removing its OSDs.
func TestRecoveryAgreesWithRemoval(t *testing.T) {
	model := hostsOf(3, []int64{20, 20, 20, 20}, []int64{20, 20, 20}, []int64{20}, []int64{20}, []int64{20}).indexed()
	forecast, _ := model.Shrink(0, []int{0, 1, 2, 3})
	lost := model.recovery(model.Map.Pools[0])

	// Host hb takes one copy, and three small hosts share the other two.
	if want := 44; forecast.UsedPercentAfter != want || int(100*lost.Fill) != want {
		t.Errorf("a removal leaves %d%% and a loss %.0f%% used, want %d%% for both", forecast.UsedPercentAfter, 100*lost.Fill, want)
	}
}

// The rule puts two of six chunks on each of three hosts, so no host can lose both of its OSDs.
func TestDrainNeedsTheDomainsOfNestedRules(t *testing.T) {
	model := hostsOf(6, []int64{10, 10}, []int64{10, 10}, []int64{10, 10})
	model.Rules[0].Steps = []crush.Step{
		{Op: "take", ItemName: "default"},
		{Op: "choose_indep", Num: 3, Type: "host"},
		{Op: "choose_indep", Num: 2, Type: "osd"},
	}
	if why := messageOf(model.Fits([]int{0, 1})); !strings.Contains(why, "only 2 are left") {
		t.Errorf("Fits = %q, want a refusal for too few hosts", why)
	}
}

// osd.0 and osd.1 have no statistics. Only osd.0 counts as unreported, because osd.1 is out.
func TestRawCountsOSDsWithoutStatistics(t *testing.T) {
	model := hostsOf(3, []int64{10, 10}, []int64{10, 10})
	model.Usage.Nodes[0] = cephosd.NodeUsage{ID: 0}
	model.Usage.Nodes[1] = cephosd.NodeUsage{ID: 1}
	model.Map.OSDs[1].In = false
	if got, want := model.Raw(), (Raw{Total: 200 << 30, Used: 20 << 30, Unreported: 1}); got != want {
		t.Errorf("Raw = %+v, want %+v", got, want)
	}
}

// CRUSH puts all copies of a hybrid pool on the second class when the first has no OSD left.
func TestLastOSDOfAHybridPoolsFirstClassMayLeave(t *testing.T) {
	model := hostsOf(3, []int64{10}, []int64{10}, []int64{10}, []int64{10})
	for i := range model.Tree.Nodes {
		model.Tree.Nodes[i].DeviceClass = "hdd"
	}
	model.Tree.Nodes[0].DeviceClass = "ssd"

	// osd.0 is the only SSD. With firstn 0, the HDDs take as many copies as needed. With firstn 2, they cannot take the SSD's.
	for hddCopies, wantRefused := range map[int]bool{0: false, 2: true} {
		model.Rules[0].Steps = []crush.Step{
			{Op: "take", ItemName: "default~ssd"}, {Op: "chooseleaf_firstn", Num: 1, Type: "host"},
			{Op: "take", ItemName: "default~hdd"}, {Op: "chooseleaf_firstn", Num: hddCopies, Type: "host"},
		}
		if why := messageOf(model.Fits([]int{0})); (why != "") != wantRefused {
			t.Errorf("with firstn %d for the second class: %q, want refused = %v", hddCopies, why, wantRefused)
		}
	}
}

func TestRemedyForTooFewHosts(t *testing.T) {
	const remedies = ": add a host with OSDs, bring back one whose OSDs are out, or lower the size of a replicated pool"
	for want, model := range map[string]Model{
		"another OSD to the same host":     hostsOf(3, []int64{10}, []int64{10}, []int64{10}),
		"the pool needs 2 more" + remedies: hostsOf(3, []int64{10}, []int64{10}),
		"the pool needs 1 more" + remedies: hostsOf(3, []int64{10, 10}, []int64{10, 10}),
	} {
		if hint := model.Fits([]int{0}).Hint(); !strings.HasSuffix(hint, want) {
			t.Errorf("got %q, want it to end with %q", hint, want)
		}
	}
}
