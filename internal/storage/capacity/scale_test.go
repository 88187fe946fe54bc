package capacity

import (
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// largeCluster has ten OSDs per host, and ten pools.
func largeCluster(osds int) (model Model) {
	root := cephosd.Node{ID: -1, Name: "default", Type: "root"}
	for first := 0; first < osds; first += 10 {
		host := cephosd.Node{ID: -2 - first, Name: fmt.Sprint("host", first), Type: "host"}
		for id := first; id < first+10; id++ {
			host.Children = append(host.Children, id)
			model.Map.OSDs = append(model.Map.OSDs, cephosd.OSD{ID: id, In: true})
			model.Tree.Nodes = append(model.Tree.Nodes, cephosd.Node{ID: id, Name: fmt.Sprint("osd.", id), Type: "osd", CrushWeight: 1})
			model.Usage.Nodes = append(model.Usage.Nodes, cephosd.NodeUsage{ID: id, KB: 1 << 30, KBUsed: 1 << 28, KBUsedData: 1 << 28})
		}
		root.Children = append(root.Children, host.ID)
		model.Tree.Nodes = append(model.Tree.Nodes, host)
	}
	model.Tree.Nodes = append(model.Tree.Nodes, root)
	for id := range 10 {
		model.Map.Pools = append(model.Map.Pools, cephosd.Pool{ID: id, Size: 3, CrushRule: id})
		model.Rules = append(model.Rules, crush.Rule{ID: id, Steps: []crush.Step{{Op: "take", ItemName: "default"}, {Op: "chooseleaf_firstn", Type: "host"}}})
	}
	return model
}

// Allocations stand in for the running time, because they do not depend on the machine.
func TestCapacityCheckIsLinear(t *testing.T) {
	allocations := func(osds int) float64 {
		c := largeCluster(osds)
		return testing.AllocsPerRun(1, func() { c.Shrink(0, []int{0}) })
	}
	if small, large := allocations(50), allocations(500); large > 12*small {
		t.Errorf("%.0f allocations for 50 OSDs and %.0f for 500, want about ten times as many, and at most twelve", small, large)
	}
}

// Turn calls Fits for every OSD in the queue, and must not walk the tree each time.
func TestIndexIsBuiltOnce(t *testing.T) {
	c := largeCluster(50).indexed()
	if got := testing.AllocsPerRun(10, func() { c.indexed() }); got != 0 {
		t.Errorf("%.0f allocations to index the model again, want none", got)
	}
}

// BenchmarkValidateReplacement checks the capacity for one OSD of 3,000.
func BenchmarkValidateReplacement(b *testing.B) {
	c := largeCluster(3000)
	for b.Loop() {
		if why := messageOf(c.Eventual().Fits([]int{0})); why != "" {
			b.Fatal(why)
		}
	}
}
