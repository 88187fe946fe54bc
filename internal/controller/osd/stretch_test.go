package osd

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

func TestStretchedPoolsRestartOneOSDAtATime(t *testing.T) {
	tree := cephosd.Tree{Nodes: []cephosd.Node{{ID: -1, Name: "west", Type: "zone", TypeID: 9, Children: []int{0, 1}}, {ID: -2, Name: "east", Type: "zone", TypeID: 9, Children: []int{2, 3}}}}
	for id, status := range []string{"up", "up", "up", "down"} {
		tree.Nodes = append(tree.Nodes, cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", Status: status})
	}
	rules := []crush.Rule{{Steps: []crush.Step{{Op: "choose_firstn", Type: "zone"}, {Op: "chooseleaf_firstn", Num: 2, Type: "osd"}}}}
	if got := cephosd.FailureDomain([]cephosd.Pool{{PeeringBuckets: 2}}, rules, tree); got != "osd" {
		t.Errorf("a whole %s may be restarted or drained at once", got)
	}
}

func TestOSDsOnlyInDataZones(t *testing.T) {
	var cluster cephv1.ClusterSpec
	cluster.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "west"}, {Name: "east"}}}
	nodes := make([]corev1.Node, 3)
	for i, zone := range []string{"west", "arbiter", ""} {
		nodes[i].Name, nodes[i].Labels = "n"+zone, map[string]string{corev1.LabelHostname: "n" + zone, corev1.LabelTopologyZone: zone}
		cluster.Storage.Nodes = append(cluster.Storage.Nodes, cephv1.Node{Name: "n" + zone})
	}
	if r := selection.Resolve(&cluster, nodes, corev1.LabelHostname); len(r.Nodes) != 1 || len(r.Problems) != 2 || r.Problems[0].Field != "spec.storage.nodes[1].name" {
		t.Errorf("%+v", r)
	}
	job, err := spec.PVCJob(podspec.Cluster{}, &cluster, &cephv1.StorageClassDeviceSet{}, &wire.Volumes{}, wire.PreparePVC{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range nodes {
		if fits, _ := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: job.Spec.Template.Spec}).Match(&nodes[i]); fits != (i == 0) {
			t.Errorf("a PVC may be prepared on %s: %v", nodes[i].Name, fits)
		}
	}
}
