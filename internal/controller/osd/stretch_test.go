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

// The rule of a stretched pool picks several OSDs in each zone, so the failure domain is the OSD and not the zone.
func TestStretchedPoolsRestartOneOSDAtATime(t *testing.T) {
	tree := cephosd.Tree{Nodes: []cephosd.Node{{ID: -1, Name: "west", Type: "zone", TypeID: 9, Children: []int{0, 1}}, {ID: -2, Name: "east", Type: "zone", TypeID: 9, Children: []int{2, 3}}}}
	for id, status := range []string{"up", "up", "up", "down"} {
		tree.Nodes = append(tree.Nodes, cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", Status: status})
	}
	rules := []crush.Rule{{Steps: []crush.Step{{Op: "choose_firstn", Type: "zone"}, {Op: "chooseleaf_firstn", Num: 2, Type: "osd"}}}}
	if got := cephosd.FailureDomain([]cephosd.Pool{{PeeringBuckets: 2}}, rules, tree); got != "osd" {
		t.Errorf("failure domain = %s, want osd, or a whole one may be restarted or drained at once", got)
	}
}

// Of three nodes, one is in a data zone, one in the arbiter's zone and one in none. Only the first may get OSDs.
func TestOSDsOnlyInDataZones(t *testing.T) {
	var cluster cephv1.ClusterSpec
	cluster.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "west"}, {Name: "east"}}}
	nodes := make([]corev1.Node, 3)
	for i, zone := range []string{"west", "arbiter", ""} {
		nodes[i].Name, nodes[i].Labels = "n"+zone, map[string]string{corev1.LabelHostname: "n" + zone, corev1.LabelTopologyZone: zone}
		cluster.Storage.Nodes = append(cluster.Storage.Nodes, cephv1.Node{Name: "n" + zone})
	}
	if r := selection.Resolve(&cluster, nodes, corev1.LabelHostname); len(r.Nodes) != 1 || len(r.Problems) != 2 || r.Problems[0].Field != "spec.storage.nodes[1].name" {
		t.Errorf("Resolve = %+v, want one node and two problems, the first about nodes[1]", r)
	}

	// The same holds for the Job that prepares a PVC.
	job := spec.PVCJob(podspec.Cluster{}, &cluster, &cephv1.StorageClassDeviceSet{}, &wire.Volumes{}, wire.PreparePVC{})
	for i := range nodes {
		if fits, _ := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: job.Spec.Template.Spec}).Match(&nodes[i]); fits != (i == 0) {
			t.Errorf("the Job fits node %s: %t, want only nwest", nodes[i].Name, fits)
		}
	}
}
