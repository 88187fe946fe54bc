package osd

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

func TestLocationOfAMovedDisk(t *testing.T) {
	n1, n2 := nodeAt("n1", "east", "rack1"), nodeAt("n2", "west", "")
	for _, c := range []struct {
		name string
		// bucket is the OSD's CRUSH host while its Deployment is on n1, and host the node that reports its disk.
		bucket, host string
		nodes        []*corev1.Node
		want         string
	}{
		{"it joins the host and zone of its new node", "n1", "n2", []*corev1.Node{n1, n2}, "root=default host=n2 zone=west"},
		{"a name that the user chose stays", "shelf", "n2", []*corev1.Node{n1, n2}, "root=default host=shelf"},
		{"a renamed node keeps its CRUSH host", "n1", "n2", []*corev1.Node{n2}, "root=default host=n1 zone=east rack=rack1"},
		{"a disk that was moved before its adoption stays", "n2", "n1", []*corev1.Node{n1, n2}, "root=default host=n2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			live, _ := build(t, cl, singleOSD(false, nil))
			live.Annotations[names.CrushLocationAnnotation] = "root=default host=" + c.bucket

			observed := singleOSD(true, live)
			observed.Tree = treeWith(c.bucket, 0)
			observed.Nodes = nodesOf(c.nodes...)
			observed.Decisions[0].Record.Host = c.host

			d, _ := build(t, cl, observed)
			if got := spec.FlagOf(d, spec.LocationFlag); got != c.want || spec.LocationOf(d) != c.want {
				t.Errorf("the argument is %q and the annotation %q, want %q", got, spec.LocationOf(d), c.want)
			}
		})
	}
}
