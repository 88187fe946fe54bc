package osd

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

func nodeAt(name, zone, rack string) *corev1.Node {
	labels := map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: zone, "topology.rook.io/rack": rack}
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
}

// fixedTree is a Ceph that answers `osd tree`.
type fixedTree struct {
	ceph.Commander
	tree cephosd.Tree
	err  error
}

func (f fixedTree) Mon(context.Context, ceph.Command) (ceph.Reply, error) {
	out, err := json.Marshal(f.tree)
	return ceph.Reply{Out: out}, errors.Join(err, f.err)
}

func TestMisplacedNodesTakeNoDisk(t *testing.T) {
	cluster := &cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{UseAllNodes: true, Selection: cephv1.Selection{UseAllDevices: new(true)}}}
	n1Placed := treeWith("n1", 0)
	for _, c := range []struct {
		zone, rack string // of n2
		tree       cephosd.Tree
		refused    string
	}{
		{"west", "rack1", cephosd.Tree{}, "n1n2"},
		{"west", "rack1", n1Placed, "n2"},
		{"west", "east", n1Placed, "n2"},
		{"", "rack1", cephosd.Tree{}, "n1n2"},
		{"", "rack1", n1Placed, ""},
		{"west", "rack2", cephosd.Tree{}, ""},
		{"east", "rack1", n1Placed, ""},
		{"n2", "", cephosd.Tree{}, ""},
		{"same", "same", cephosd.Tree{}, "n2"},
		{"same", "same", treeWith("n2", 0), ""},
		{"rack1", "rack1", n1Placed, ""},
	} {
		resolver := selection.NewResolver(cluster, []corev1.Node{*nodeAt("n1", "east", "rack1"), *nodeAt("n2", c.zone, c.rack)}, "")
		observed := scan.Observed{Resolved: resolver.Nodes()}
		nodes, err := refuseMisplaced(t.Context(), fixedTree{tree: c.tree}, resolver, observed)
		if err != nil || len(nodes) != 2 {
			t.Fatalf("nodes = %v, %v; want both to be scanned", nodes, err)
		}
		refused := ""
		for _, n := range nodes {
			if n.Selection.UseAll {
				continue
			}
			refused += n.Name
			if !strings.Contains(n.Refused, "topology.") {
				t.Errorf("Refused = %q, want it to name a label", n.Refused)
			}
		}
		if refused != c.refused {
			t.Errorf("zone %q, rack %q: refused %q, want %q", c.zone, c.rack, refused, c.refused)
		}
		if _, err := refuseMisplaced(t.Context(), fixedTree{err: errors.New("no quorum")}, resolver, observed); err == nil {
			t.Error("an unreadable tree counts as empty")
		}
	}
}
