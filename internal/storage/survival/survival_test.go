package survival

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
)

// clusterOf returns a cluster without pools. osds has a word for each OSD: the name of its host, whose first letter is its
// zone, and optionally ":ssd", ":down" and ":out".
func clusterOf(osds string) Cluster {
	c := Cluster{ZoneType: "zone", Nodes: map[string]Node{}}
	tree := []osd.Node{{ID: -1, Name: "default", Type: "root"}}
	indexByName := map[string]int{}
	addBelow := func(parent int, node osd.Node) int {
		if _, exists := indexByName[node.Name]; !exists {
			indexByName[node.Name] = len(tree)
			tree = append(tree, node)
			tree[parent].Children = append(tree[parent].Children, node.ID)
		}
		return indexByName[node.Name]
	}

	for id, word := range strings.Fields(osds) {
		host, flags, _ := strings.Cut(word, ":")
		class := "hdd"
		if strings.Contains(flags, "ssd") {
			class = "ssd"
		}

		zone := addBelow(0, osd.Node{ID: -2 - 2*id, Name: host[:1], Type: "zone"})
		bucket := addBelow(zone, osd.Node{ID: -3 - 2*id, Name: host, Type: "host"})
		addBelow(bucket, osd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", DeviceClass: class, CrushWeight: 1})
		c.Model.Map.OSDs = append(c.Model.Map.OSDs, osd.OSD{
			ID: id, Up: ceph.Bit(!strings.Contains(flags, "down")), In: ceph.Bit(!strings.Contains(flags, "out")),
		})
	}
	c.Model.Tree.Nodes = tree
	return c
}

// withPool adds a pool. rule has a word for each step: "take:ROOT", or "TYPE:NUM". chunks is 0 for a replicated pool.
func (c Cluster) withPool(name, rule string, size, minSize, chunks int) Cluster {
	id := len(c.Model.Rules)
	var steps []crush.Step
	for word := range strings.FieldsSeq(rule) {
		kind, value, _ := strings.Cut(word, ":")
		num, _ := strconv.Atoi(value)
		step := crush.Step{Op: "chooseleaf_firstn", Type: kind, Num: num}
		if kind == "take" {
			step = crush.Step{Op: "take", ItemName: value}
		}
		steps = append(steps, step)
	}

	pool := osd.Pool{ID: id, Name: name, CrushRule: id, Size: size, MinSize: minSize}
	if chunks > 0 {
		pool.Type = crush.TypeErasure
		c.Model.Map.ErasureCodeProfiles = map[string]map[string]string{"": {"k": strconv.Itoa(chunks)}}
	}
	c.Model.Rules = append(c.Model.Rules, crush.Rule{ID: id, Steps: steps})
	c.Model.Map.Pools = append(c.Model.Map.Pools, pool)
	return c
}

func (c Cluster) withThreeCopies(domain string) Cluster {
	return c.withPool("p", "take:default "+domain+":0", 3, 2, 0)
}

// withDaemons adds daemons on the nodes, whose first letters are their zones. The node "-" stands for a daemon that is down.
func (c Cluster) withDaemons(kind names.DaemonType, needed int, nodes string) Cluster {
	daemons := Daemons{Type: kind, Owner: "x", Needed: needed}
	for i, node := range strings.Fields(nodes) {
		daemon := Daemon{Down: true}
		if node != "-" {
			daemon = Daemon{ID: string(rune('a' + i)), Node: node}
			c.Nodes[node] = Node{Name: node, Zone: node[:1]}
		}
		daemons.Members = append(daemons.Members, daemon)
	}
	c.Daemons = append(c.Daemons, daemons)
	return c
}

func (c Cluster) with(edit func(*Cluster)) Cluster {
	edit(&c)
	return c
}

func TestLosses(t *testing.T) {
	const byHost = "take:default host:0"
	for name, c := range map[string]struct {
		cluster Cluster
		want    string
		// warns means that the worst loss is also the only shortfall. Otherwise there must be none.
		warns bool
	}{
		"no pool or daemon": {cluster: clusterOf("a1"), want: "nothing"},
		"three hosts in one zone": {
			cluster: clusterOf("a1 a1 a2 a2 a3 a3").withThreeCopies("host").withDaemons(names.Mon, 2, "a1 a2 a3"),
			want:    "degraded: if host a1 fails, pool p keeps 2 of 3 copies",
		},
		"three zones": {
			cluster: clusterOf("a1 a2 b1 c1").withThreeCopies("zone").withDaemons(names.Mon, 2, "a1 b1 c1"),
			want:    "degraded: if zone a fails, pool p keeps 2 of 3 copies",
		},
		"two mons in a zone": {
			cluster: clusterOf("a1 a2 b1 c1").withThreeCopies("zone").withDaemons(names.Mon, 2, "a1 b1 a2"),
			want:    "I/O stops: if zone a fails, Ceph keeps 1 of 3 mons", warns: true,
		},
		"two mons in a zone, and pools by host": {
			cluster: clusterOf("a1 b1 c1").withThreeCopies("host").withDaemons(names.Mon, 2, "a1 b1 a2"),
			want:    "I/O stops: if zone a fails, Ceph keeps 1 of 3 mons",
		},
		"two mons in one of the listed zones": {
			cluster: clusterOf("a1").withDaemons(names.Mon, 2, "a1 b1 a2").with(func(c *Cluster) { c.AsksZones = true }),
			want:    "I/O stops: if zone a fails, Ceph keeps 1 of 3 mons", warns: true,
		},
		"two mons on a host": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").withDaemons(names.Mon, 2, "a1 a2 a2"),
			want:    "I/O stops: if host a2 fails, Ceph keeps 1 of 3 mons", warns: true,
		},
		"one mon": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").withDaemons(names.Mon, 1, "a1"),
			want:    "I/O stops: if the disk of mon a fails, Ceph keeps 0 of 1 mons",
		},
		"a mon is down": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").withDaemons(names.Mon, 2, "a1 a2 -"),
			want:    "I/O stops: if the disk of mon a fails, Ceph keeps 1 of 3 mons",
		},
		"copies by host in uneven zones": {
			cluster: clusterOf("a1 a2 a3 b1").withThreeCopies("host"),
			want:    "data is lost: if zone a fails, pool p keeps 0 of 3 copies",
		},
		"copies by OSD": {cluster: clusterOf("a1 a1 a2").withThreeCopies("osd"), want: "I/O stops: if host a1 fails, pool p keeps 1 of 3 copies"},
		"one replica":   {cluster: clusterOf("a1 a2").withPool("p", byHost, 1, 1, 0), want: "data is lost: if osd.0 fails, pool p keeps 0 of 1 copies"},
		"two replicas":  {cluster: clusterOf("a1 a2").withPool("p", byHost, 2, 1, 0), want: "degraded: if host a1 fails, pool p keeps 1 of 2 copies"},
		"2+1":           {cluster: clusterOf("a1 a2 a3").withPool("p", byHost, 3, 2, 2), want: "degraded: if host a1 fails, pool p keeps 2 of 3 copies"},
		"2+1 in a drain": {
			cluster: clusterOf("a1:down a2 a3").withPool("p", byHost, 3, 2, 2),
			want:    "data is lost: if osd.1 fails, pool p keeps 1 of 3 copies",
		},
		"4+2 with two chunks per host": {
			cluster: clusterOf("a1 a1 a1 a2 a2 a3 a3").withPool("p", "take:default host:3 osd:2", 6, 5, 4),
			want:    "I/O stops: if host a1 fails, pool p keeps 4 of 6 copies",
		},
		"too few hosts": {cluster: clusterOf("a1 a1 a2").withThreeCopies("host"), want: "I/O stops: if osd.0 fails, pool p keeps 1 of 3 copies"},
		"a host's other OSD is down": {
			cluster: clusterOf("a1:down a1 a2 a3").withThreeCopies("host"),
			want:    "I/O stops: if osd.2 fails, pool p keeps 1 of 3 copies",
		},
		"an OSD is out and recovered": {
			cluster: clusterOf("a1:down:out a2 a3 a4").withThreeCopies("host"),
			want:    "degraded: if host a2 fails, pool p keeps 2 of 3 copies",
		},
		"an OSD is out and not recovered": {
			cluster: clusterOf("a1:down:out a2 a3 a4").withThreeCopies("host").with(func(c *Cluster) { c.Recovering = true }),
			want:    "I/O stops: if osd.1 fails, pool p keeps 1 of 3 copies",
		},
		"a stretch cluster": {
			cluster: clusterOf("a1 a2 a3 b1 b2").withPool("p", "take:default zone:0 host:2", 4, 2, 0).withDaemons(names.Mon, 3, "a1 a2 b1 b2 c1"),
			want:    "degraded: if zone a fails, pool p keeps 2 of 4 copies",
		},
		"a hybrid pool on the same hosts": {
			cluster: clusterOf("a1:ssd a1 a2 a3").withPool("p", "take:default~ssd host:1 take:default~hdd host:0", 3, 2, 0),
			want:    "I/O stops: if host a1 fails, pool p keeps 1 of 3 copies",
		},
		"portable OSDs on one node": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").with(func(c *Cluster) { c.Portable = map[int]string{0: "n1", 1: "n2", 2: "n2"} }),
			want:    "I/O stops: if host n2 fails, pool p keeps 1 of 3 copies", warns: true,
		},
		"zones that only the nodes have": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").with(func(c *Cluster) {
				c.Nodes = map[string]Node{"a1": {"a1", "x"}, "a2": {"a2", "y"}, "a3": {"a3", "y"}}
			}),
			want: "I/O stops: if zone y fails, pool p keeps 1 of 3 copies",
		},
		"pools with one layout, and .mgr": {
			cluster: clusterOf("a1 a2 a3").withPool(".mgr", byHost, 1, 1, 0).withThreeCopies("host").withPool("q", byHost, 3, 2, 0),
			want:    "degraded: if host a1 fails, each of 2 pools keeps 2 of 3 copies",
		},
		"both MDSs on a host": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").withDaemons(names.MDS, 1, "a2 a2"),
			want:    "I/O stops: if host a2 fails, filesystem x keeps 0 of 2 MDSs until a pod has moved", warns: true,
		},
		"one gateway": {
			cluster: clusterOf("a1 a2 a3").withThreeCopies("host").withDaemons(names.RGW, 1, "a3"),
			want:    "I/O stops: if host a3 fails, object store x keeps 0 of 1 gateways until a pod has moved",
		},
		"one gateway does not hide the mons": {
			cluster: clusterOf("a1 b1 c1").withThreeCopies("zone").withDaemons(names.RGW, 1, "b1").withDaemons(names.Mon, 2, "a1 a2 b1"),
			want:    "I/O stops: if zone a fails, Ceph keeps 1 of 3 mons", warns: true,
		},
	} {
		worst, unknown := c.cluster.Worst(nil)
		if worst.String() != c.want || len(unknown) > 0 {
			t.Errorf("%s: the worst loss is %q and %q are unknown, want %q", name, worst, unknown, c.want)
		}

		var want []Loss
		if c.warns {
			want = []Loss{worst}
		}
		if got := c.cluster.Shortfalls(); !slices.Equal(got, want) {
			t.Errorf("%s: the shortfalls are %q, want %q", name, got, want)
		}
	}
}

func TestPoolThatCannotRecoverComesFirst(t *testing.T) {
	c := clusterOf("a1 a2 a3 a4").withThreeCopies("host").withPool("wide", "take:default host:0", 4, 2, 0)
	const want = "degraded: if host a1 fails, pool wide keeps 3 of 4 copies until it returns"
	if got, _ := c.Worst(map[string]bool{"wide": true}); got.String() != want {
		t.Errorf("the worst loss is %q, want %q", got, want)
	}
}

func TestPoolWithoutRuleOrProfileIsUnknown(t *testing.T) {
	c := clusterOf("a1 a2 a3").withPool("no-rule", "", 3, 2, 0).withPool("no-profile", "take:default host:0", 3, 2, 2)
	c.Model.Map.ErasureCodeProfiles = nil
	if _, got := c.Worst(nil); !slices.Equal(got, []string{"no-rule", "no-profile"}) {
		t.Errorf("the unknown pools are %q, want both", got)
	}
}

// largeCluster has three zones, ten OSDs per host of which one is down, and 100 pools with a rule each.
func largeCluster(osds int) Cluster {
	var words strings.Builder
	for host := range osds / 10 {
		name := fmt.Sprintf("%c%d", 'a'+host%3, host)
		words.WriteString(strings.Repeat(name+" ", 9) + name + ":down ")
	}

	c := clusterOf(words.String())
	for i := range 100 {
		c = c.withPool(fmt.Sprint("p", i), "take:default host:0", 3+i%3, 2, 0)
	}
	return c
}

// Allocations stand in for the running time, because they do not depend on the machine.
func TestWorstIsLinear(t *testing.T) {
	allocations := func(osds int) float64 {
		c := largeCluster(osds)
		return testing.AllocsPerRun(1, func() { c.Worst(nil) })
	}
	if small, large := allocations(300), allocations(3000); large > 12*small {
		t.Errorf("%.0f allocations for 300 OSDs and %.0f for 3,000, want at most twelve times as many", small, large)
	}
}

// BenchmarkStatus does what the status command does, for 3,000 OSDs.
func BenchmarkStatus(b *testing.B) {
	c := largeCluster(3000)
	for b.Loop() {
		c.Worst(nil)
		c.Shortfalls()
	}
}
