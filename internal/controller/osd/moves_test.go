package osd

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The Deployment of osd.0 is on n1. Each case checks its CRUSH location after a node has reported the disk.
func TestLocationOfAMovedDisk(t *testing.T) {
	n1 := nodeAt("n1", topology{zone: "east", rack: "rack1"})
	n2 := nodeAt("n2", topology{zone: "west"})
	for _, c := range []struct {
		name string
		// bucket is the OSD's CRUSH host while its Deployment is on n1, and host the node that reports its disk.
		bucket, host string
		nodes        []*corev1.Node
		want         string
	}{
		{
			name:   "it joins the host and zone of its new node",
			bucket: "n1",
			host:   "n2",
			nodes:  []*corev1.Node{n1, n2},
			want:   "root=default host=n2 zone=west",
		},
		{
			name:   "a name that the user chose stays",
			bucket: "shelf",
			host:   "n2",
			nodes:  []*corev1.Node{n1, n2},
			want:   "root=default host=shelf",
		},
		{
			name:   "a renamed node keeps its CRUSH host",
			bucket: "n1",
			host:   "n2",
			nodes:  []*corev1.Node{n2},
			want:   "root=default host=n1 zone=east rack=rack1",
		},
		{
			name:   "a disk that was moved before its adoption stays",
			bucket: "n2",
			host:   "n1",
			nodes:  []*corev1.Node{n1, n2},
			want:   "root=default host=n2",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			live, _ := desiredDeployment(t, cl, newOSD())
			live.Annotations[names.CrushLocationAnnotation] = "root=default host=" + c.bucket

			observed := bootedOSD(live)
			observed.Tree = treeWith(c.bucket, 0)
			observed.Nodes = nodesOf(c.nodes...)
			observed.Decisions[0].Record.Host = c.host

			d, _ := desiredDeployment(t, cl, observed)
			if got := spec.FlagOf(d, spec.LocationFlag); got != c.want || spec.LocationOf(d) != c.want {
				t.Errorf("the argument is %q and the annotation %q, want %q", got, spec.LocationOf(d), c.want)
			}
		})
	}
}
