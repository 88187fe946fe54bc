package osd

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/osd/reports"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
)

func TestDuplicateRack(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Storage.UseAllNodes = true
	n1Placed := cephosd.Tree{Nodes: []cephosd.Node{
		{ID: -1, Type: "root", Name: "default", Children: []int{-2}}, {ID: -2, Type: "zone", Name: "east", Children: []int{-3}},
		{ID: -3, Type: "rack", Name: "rack1", Children: []int{-4}}, {ID: -4, Type: "host", Name: "n1"},
	}}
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
	} {
		s := DaemonObserved{Nodes: map[string]*corev1.Node{}}
		for name, at := range map[string][2]string{"n1": {"east", "rack1"}, "n2": {c.zone, c.rack}} {
			s.Nodes[name] = &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: at[0], "topology.rook.io/rack": at[1]}}}
		}
		s.Misplaced = s.topologyConflicts(cl, c.tree)
		refused := ""
		for _, name := range []string{"n1", "n2"} {
			if _, _, err := s.place(cl, plan.Decision{Record: reports.Record{Node: name, Host: name}}, nil); err != nil {
				refused += name
				for _, want := range []string{"n1", "n2", "topology.rook.io/rack"} {
					if !strings.Contains(err.Error(), want) {
						t.Errorf("%q does not name %s", err, want)
					}
				}
			}
		}
		if refused != c.refused {
			t.Errorf("%+v: refused %q", c, refused)
		}
	}
}
