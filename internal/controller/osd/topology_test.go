package osd

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// topology holds the values of a node's topology labels.
type topology struct{ zone, rack string }

func nodeAt(name string, at topology) *corev1.Node {
	labels := map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: at.zone, "topology.rook.io/rack": at.rack}
	return &corev1.Node{Name: name, Labels: labels}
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

// Node n1 is in rack1 of the zone east, and each case gives n2 other labels. A node that is not in the CRUSH tree yet gets no
// disks if its labels contradict the tree or the other node, as when they put one rack into two zones.
func TestMisplacedNodesTakeNoDisk(t *testing.T) {
	cluster := &cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{UseAllNodes: true, Selection: cephv1.Selection{UseAllDevices: new(true)}}}
	n1Placed := treeWith("n1", 0)
	for _, c := range []struct {
		zone, rack  string // of n2
		tree        cephosd.Tree
		wantRefused string // the names of the refused nodes, concatenated
	}{
		{zone: "west", rack: "rack1", wantRefused: "n1n2"},
		{zone: "west", rack: "rack1", tree: n1Placed, wantRefused: "n2"},
		{zone: "west", rack: "east", tree: n1Placed, wantRefused: "n2"},
		{rack: "rack1", wantRefused: "n1n2"},
		{rack: "rack1", tree: n1Placed, wantRefused: ""},
		{zone: "west", rack: "rack2", wantRefused: ""},
		{zone: "east", rack: "rack1", tree: n1Placed, wantRefused: ""},
		{zone: "n2", wantRefused: ""},
		{zone: "same", rack: "same", wantRefused: "n2"},
		{zone: "same", rack: "same", tree: treeWith("n2", 0), wantRefused: ""},
		{zone: "rack1", rack: "rack1", tree: n1Placed, wantRefused: ""},
	} {
		resolver := selection.NewResolver(cluster, []corev1.Node{*nodeAt("n1", topology{zone: "east", rack: "rack1"}), *nodeAt("n2", topology{zone: c.zone, rack: c.rack})}, "")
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
		if refused != c.wantRefused {
			t.Errorf("zone %q, rack %q: refused %q, want %q", c.zone, c.rack, refused, c.wantRefused)
		}

		if _, err := refuseMisplaced(t.Context(), fixedTree{err: errors.New("no quorum")}, resolver, observed); err == nil {
			t.Error("got no error for an unreadable tree, want one")
		}
	}
}
