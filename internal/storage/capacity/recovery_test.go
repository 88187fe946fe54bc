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

// spaceOf returns a cluster with one pool, from a short description.
//
// osds has one word for each OSD, in the order of their IDs: "ZONE/HOST/CLASS/SIZE/USED", with the sizes in KiB. An OSD
// that is down has the suffix "/down". rule has one word for each step: "take:ROOT", or "TYPE:NUM" to choose NUM buckets
// of a type, where 0 means as many as needed.
func spaceOf(osds, rule string, poolSize int) Model {
	model := Model{Map: osd.Map{FullRatio: .95, BackfillfullRatio: .9, Pools: []osd.Pool{{Size: poolSize}}}, Rules: []crush.Rule{{}}}
	model.Tree.Nodes = []osd.Node{{ID: -1, Name: "default", Type: "root"}}
	const root = 0

	// addBelow adds a node to the tree unless it has one of that name. parent and the result are indexes in Tree.Nodes.
	indexByName := map[string]int{}
	addBelow := func(parent int, node osd.Node) int {
		if _, exists := indexByName[node.Name]; !exists {
			indexByName[node.Name] = len(model.Tree.Nodes)
			model.Tree.Nodes = append(model.Tree.Nodes, node)
			model.Tree.Nodes[parent].Children = append(model.Tree.Nodes[parent].Children, node.ID)
		}
		return indexByName[node.Name]
	}

	for id, word := range strings.Fields(osds) {
		parts := strings.Split(word, "/")
		zoneName, hostName, class := parts[0], parts[1], parts[2]
		size, _ := strconv.ParseInt(parts[3], 10, 64)
		used, _ := strconv.ParseInt(parts[4], 10, 64)

		zone := addBelow(root, osd.Node{ID: -2 - 2*id, Name: zoneName, Type: "zone"})
		host := addBelow(zone, osd.Node{ID: -3 - 2*id, Name: hostName, Type: "host"})
		addBelow(host, osd.Node{ID: id, Name: fmt.Sprint("osd.", id), Type: "osd", DeviceClass: class, CrushWeight: 1})

		entry := osd.OSD{ID: id, In: true, Up: true}
		if strings.HasSuffix(word, "/down") {
			entry.Up = false
		}
		model.Map.OSDs = append(model.Map.OSDs, entry)
		model.Usage.Nodes = append(model.Usage.Nodes, osd.NodeUsage{ID: id, KB: size, KBUsed: used, KBUsedData: used})
	}

	for step := range strings.FieldsSeq(rule) {
		kind, value, _ := strings.Cut(step, ":")
		num, _ := strconv.Atoi(value)
		op := "chooseleaf_firstn"
		if kind == "take" {
			op = "take"
		}
		model.Rules[0].Steps = append(model.Rules[0].Steps, crush.Step{Op: op, ItemName: value, Type: kind, Num: num})
	}
	return model
}

// hosts describes n hosts with one OSD each, for spaceOf. disk is "CLASS/SIZE/USED". With the prefix "a", the hosts are a0,
// a1 and so on, in the zone za.
func hosts(prefix string, n int, disk string) (osds string) {
	for i := range n {
		osds += fmt.Sprintf("z%s/%s%d/%s ", prefix, prefix, i, disk)
	}
	return osds
}

// Each case describes a cluster as for spaceOf, and checks the forecast for the loss of the pool's largest failure domain.
func TestRecovery(t *testing.T) {
	const byHost = "take:default host:0"
	fourHosts := hosts("a", 4, "hdd/100/30")
	twoZones := hosts("a", 3, "hdd/100/40") + hosts("b", 3, "hdd/100/40")

	for name, c := range map[string]struct {
		osds, rule string
		size       int
		want       string
	}{
		"a spare host": {osds: fourHosts, rule: byHost, size: 3, want: "recovers if host a0 is lost, and is then 40% full"},
		"as many hosts as replicas": {
			osds: hosts("a", 3, "hdd/100/1"),
			rule: byHost,
			size: 3,
			want: "stays degraded if one host is lost: it needs 3 and has 3",
		},
		"a host is down already": {osds: hosts("a", 3, "hdd/100/1") + "z/b/hdd/100/1/down", rule: byHost, size: 3, want: "it needs 3 and has 3"},
		"above backfillfull": {
			osds: hosts("a", 4, "hdd/100/69"),
			rule: byHost,
			size: 3,
			want: "it would be 92% full, and recovery stops at 90%",
		},
		"the largest host": {
			osds: fourHosts + "z/big/hdd/100/30 z/big/hdd/100/30",
			rule: byHost,
			size: 2,
			want: "recovers if host big is lost, and is then 45% full",
		},
		"a small host holds a third": {osds: hosts("a", 3, "hdd/100/19") + "z/b/hdd/10/3", rule: byHost, size: 3, want: "it would be 200% full"},
		"erasure code 2+2":           {osds: fourHosts, rule: byHost, size: 4, want: "it needs 4 and has 4"},
		"erasure code 2+1":           {osds: fourHosts, rule: byHost, size: 3, want: "recovers"},
		"two chunks per host":        {osds: fourHosts, rule: "take:default host:3 osd:2", size: 6, want: "recovers if host a0"},
		"two replicas per zone":      {osds: twoZones, rule: "take:default zone:0 host:2", size: 4, want: "one zone is lost: it needs 2 and has 2"},
		"a root per zone": {
			osds: twoZones,
			rule: "take:za host:2 take:zb host:2",
			size: 4,
			want: "recovers if host a0 is lost, and is then 60% full",
		},
		"a class on few hosts": {
			osds: fourHosts + hosts("s", 3, "ssd/100/1"),
			rule: "take:default~ssd host:0",
			size: 3,
			want: "it needs 3 and has 3",
		},
		"a full class beside it": {
			osds: fourHosts + hosts("s", 4, "ssd/100/80"),
			rule: "take:default~hdd host:0",
			size: 3,
			want: "then 40% full",
		},
		"a hybrid rule": {
			osds: fourHosts + hosts("s", 2, "ssd/100/80"),
			rule: "take:default~ssd host:1 take:default~hdd host:0",
			size: 3,
			want: "160% full",
		},
		"a down OSD takes nothing": {osds: fourHosts + "za/a1/hdd/100/30/down", rule: byHost, size: 3, want: "then 50% full"},
		"by OSD": {
			osds: "z/a/hdd/100/30 z/a/hdd/100/30 z/a/hdd/100/30",
			rule: "take:default osd:0",
			size: 2,
			want: "recovers if osd osd.0 is lost",
		},
		"one replica": {osds: fourHosts, rule: byHost, size: 1, want: "loses data if one host is lost"},
		"no OSDs":     {osds: "", rule: byHost, size: 3, want: "it needs 3 and has 0"},
	} {
		got := spaceOf(c.osds, c.rule, c.size).Pools(status.DF{Pools: []status.PoolDF{{}}})[0].Recovery
		if !strings.Contains(got.String(), c.want) {
			t.Errorf("%s: the recovery is %q, want it to contain %q", name, got, c.want)
		}
		if saysRecovers := strings.HasPrefix(got.String(), "recovers"); got.Possible != saysRecovers {
			t.Errorf("%s: Possible = %t, want it to agree with %q", name, got.Possible, got)
		}
	}
}

// The pool stores 20 bytes, and Ceph has room for 100 more. A quota of 0 means none.
func TestQuotaLimitsUsableCapacity(t *testing.T) {
	for quota, want := range map[int64]int64{0: 100, 50: 30, 10: 0, 500: 100} {
		model := spaceOf("", "", 3)
		model.Map.Pools[0].QuotaBytes = quota
		df := status.DF{Pools: []status.PoolDF{{}}}
		df.Pools[0].Stats.Stored = 20
		df.Pools[0].Stats.MaxAvail = 100

		if got := model.Pools(df)[0].Free; got != want {
			t.Errorf("quota %d: %d are usable, want %d", quota, got, want)
		}
	}
}
