package capacity

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// spaceOf returns a cluster with one pool. Each OSD is "ZONE/HOST/CLASS/SIZE/USED[/down]", and the rule has the steps
// "take:ROOT" and "TYPE:NUM".
func spaceOf(osds, rule string, size int) Model {
	s := Model{Map: osd.Map{FullRatio: .95, BackfillfullRatio: .9, Pools: []osd.Pool{{Size: size}}}, Rules: []crush.Rule{{}}}
	s.Tree.Nodes = []osd.Node{{ID: -1, Name: "default", Type: "root"}}
	index := map[string]int{}
	below := func(parent int, n osd.Node) int {
		if _, ok := index[n.Name]; !ok {
			index[n.Name], s.Tree.Nodes = len(s.Tree.Nodes), append(s.Tree.Nodes, n)
			s.Tree.Nodes[parent].Children = append(s.Tree.Nodes[parent].Children, n.ID)
		}
		return index[n.Name]
	}
	for id, text := range strings.Fields(osds) {
		f, name := append(strings.Split(text, "/"), "up"), fmt.Sprint("osd.", id)
		zone := below(0, osd.Node{ID: -2 - 2*id, Name: f[0], Type: "zone"})
		below(below(zone, osd.Node{ID: -3 - 2*id, Name: f[1], Type: "host"}), osd.Node{ID: id, Name: name, Type: "osd", DeviceClass: f[2], CrushWeight: 1})
		kb, _ := strconv.ParseInt(f[3], 10, 64)
		used, _ := strconv.ParseInt(f[4], 10, 64)
		s.Usage.Nodes = append(s.Usage.Nodes, osd.NodeUsage{ID: id, KB: kb, KBUsed: used, KBUsedData: used})
		s.Map.OSDs = append(s.Map.OSDs, osd.OSD{ID: id, In: true, Up: f[5] == "up"})
	}
	for step := range strings.FieldsSeq(rule) {
		kind, value, _ := strings.Cut(step, ":")
		num, _ := strconv.Atoi(value)
		op := map[bool]string{true: "take", false: "chooseleaf_firstn"}[kind == "take"]
		s.Rules[0].Steps = append(s.Rules[0].Steps, crush.Step{Op: op, ItemName: value, Type: kind, Num: num})
	}
	return s
}

// hosts returns n hosts with one OSD each.
func hosts(prefix string, n int, rest string) (osds string) {
	for i := range n {
		osds += fmt.Sprintf("z%s/%s%d/%s ", prefix, prefix, i, rest)
	}
	return osds
}

func TestRecovery(t *testing.T) {
	const byHost = "take:default host:0"
	four, twoZones := hosts("a", 4, "hdd/100/30"), hosts("a", 3, "hdd/100/40")+hosts("b", 3, "hdd/100/40")
	for name, c := range map[string]struct {
		osds, rule string
		size       int
		want       string
	}{
		"a spare host":               {four, byHost, 3, "recovers if host a0 is lost, and is then 40% full"},
		"as many hosts as replicas":  {hosts("a", 3, "hdd/100/1"), byHost, 3, "stays degraded if one host is lost: it needs 3 and has 3"},
		"a host is down already":     {hosts("a", 3, "hdd/100/1") + "z/b/hdd/100/1/down", byHost, 3, "it needs 3 and has 3"},
		"above backfillfull":         {hosts("a", 4, "hdd/100/69"), byHost, 3, "it would be 92% full, and recovery stops at 90%"},
		"the largest host":           {four + "z/big/hdd/100/30 z/big/hdd/100/30", byHost, 2, "recovers if host big is lost, and is then 45% full"},
		"a small host holds a third": {hosts("a", 3, "hdd/100/19") + "z/b/hdd/10/3", byHost, 3, "it would be 200% full"},
		"erasure code 2+2":           {four, byHost, 4, "it needs 4 and has 4"},
		"erasure code 2+1":           {four, byHost, 3, "recovers"},
		"two chunks per host":        {four, "take:default host:3 osd:2", 6, "recovers if host a0"},
		"two replicas per zone":      {twoZones, "take:default zone:0 host:2", 4, "one zone is lost: it needs 2 and has 2"},
		"a root per zone":            {twoZones, "take:za host:2 take:zb host:2", 4, "recovers if host a0 is lost, and is then 60% full"},
		"a class on few hosts":       {four + hosts("s", 3, "ssd/100/1"), "take:default~ssd host:0", 3, "it needs 3 and has 3"},
		"a full class beside it":     {four + hosts("s", 4, "ssd/100/80"), "take:default~hdd host:0", 3, "then 40% full"},
		"a hybrid rule":              {four + hosts("s", 2, "ssd/100/80"), "take:default~ssd host:1 take:default~hdd host:0", 3, "160% full"},
		"a down OSD takes nothing":   {four + "za/a1/hdd/100/30/down", byHost, 3, "then 50% full"},
		"by OSD":                     {"z/a/hdd/100/30 z/a/hdd/100/30 z/a/hdd/100/30", "take:default osd:0", 2, "recovers if osd osd.0 is lost"},
		"one replica":                {four, byHost, 1, "loses data if one host is lost"},
		"no OSDs":                    {"", byHost, 3, "it needs 3 and has 0"},
	} {
		got := spaceOf(c.osds, c.rule, c.size).Pools(status.DF{Pools: []status.PoolDF{{}}})[0].Recovery
		if !strings.Contains(got.String(), c.want) || got.Possible != strings.HasPrefix(got.String(), "recovers") {
			t.Errorf("%s: got %+v: %v; want %q", name, got.Possible, got, c.want)
		}
	}
}

func TestQuotaLimitsUsableCapacity(t *testing.T) {
	for quota, want := range map[int64]int64{0: 100, 50: 30, 10: 0, 500: 100} {
		s := spaceOf("", "", 3)
		s.Map.Pools[0].QuotaBytes = quota
		df := status.DF{Pools: []status.PoolDF{{}}}
		df.Pools[0].Stats.Stored, df.Pools[0].Stats.MaxAvail = 20, 100
		if got := s.Pools(df)[0].Free; got != want {
			t.Errorf("quota %d: %d are usable, want %d", quota, got, want)
		}
	}
}
