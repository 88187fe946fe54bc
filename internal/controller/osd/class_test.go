package osd

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// treeWith returns a CRUSH tree with one OSD of the class nvme, on a host in rack1 of the zone east.
func treeWith(host string, id int) cephosd.Tree {
	return cephosd.Tree{Nodes: []cephosd.Node{
		{ID: -1, Type: "root", Name: "default", Children: []int{-2}},
		{ID: -2, Type: "zone", Name: "east", Children: []int{-3}},
		{ID: -3, Type: "rack", Name: "rack1", Children: []int{-4}},
		{ID: -4, Type: "host", Name: host, Children: []int{id}},
		{ID: id, Type: "osd", Name: ceph.OSDName(id), DeviceClass: "nvme"},
	}}
}

// newOSD returns a cluster whose only OSD, osd.0, has just been prepared in raw mode on a spinning disk of node n1.
// It has never booted, and has no Deployment yet.
func newOSD() DaemonObserved {
	record := reports.Record{ID: 0, UUID: "u", Mode: "raw", Data: wire.Part{Path: "/dev/sdb", Rotational: true}, Node: "n1", Host: "n1"}
	return DaemonObserved{
		Cluster:   podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i", NodeImage: "n"},
		Desired:   map[int]*rollout.Recipe{},
		Decisions: []plan.Decision{{ID: 0, Action: plan.Create, Record: record}},
		OSDs:      inventory.Rows{0: {Ceph: inventory.State{Exists: true, UUID: "u"}}},
	}
}

// bootedOSD returns the cluster of newOSD after the OSD has booted, and has joined the CRUSH tree of treeWith.
// live is its Deployment, or nil if that has been deleted.
func bootedOSD(live *appsv1.Deployment) DaemonObserved {
	observed := newOSD()
	observed.setCeph(0, inventory.State{UUID: "u", Booted: true})
	observed.Tree = treeWith("n1", 0)
	if live != nil {
		observed.setDeployment(0, live)
		observed.Decisions[0].Action = plan.Keep
	}
	return observed
}

// treeNode returns the entry of the CRUSH tree with the given name.
func (s *DaemonObserved) treeNode(name string) *cephosd.Node {
	return &s.Tree.Nodes[slices.IndexFunc(s.Tree.Nodes, func(n cephosd.Node) bool { return n.Name == name })]
}

// setDeployment makes d the only Deployment.
func (s *DaemonObserved) setDeployment(id int, d *appsv1.Deployment) {
	s.Deployments = map[int]*appsv1.Deployment{id: d}
	o := s.OSDs[id]
	o.Workload = new(inventory.Parser).Workloads(s.Deployments)[id].Workload
	s.OSDs[id] = o
}

// setCeph gives an OSD an entry in the OSD map.
func (s *DaemonObserved) setCeph(id int, state inventory.State) {
	o := s.OSDs[id]
	o.Ceph = state
	o.Ceph.Exists = true
	s.OSDs[id] = o
}

// desiredDeployment returns the desired Deployment of osd.0, and whether applying it restarts the OSD.
func desiredDeployment(t *testing.T, cl *cephv1.CephCluster, observed DaemonObserved) (*appsv1.Deployment, bool) {
	t.Helper()
	observed.buildDesired(cl)
	if observed.Desired[0] == nil {
		t.Fatalf("osd.0 has no desired Deployment: %v", observed.Problems)
	}
	want := stamped(observed)
	return want, observed.Deployments[0] != nil && !pods.UpToDate(observed.Deployments[0], want)
}

// A raw-mode OSD's class comes from Ceph. It is stored on the Deployment, selects the resources,
// and never causes a restart on its own.
func TestRawOSDDeviceClass(t *testing.T) {
	cl := &cephv1.CephCluster{}
	created, _ := desiredDeployment(t, cl, newOSD())
	if got := created.Labels[names.DeviceClassLabel]; got != "hdd" {
		t.Errorf("class of a new OSD on a spinning disk = %q, want hdd", got)
	}

	// A booted OSD whose Deployment was deleted with a previous CephCluster.
	if recreated, _ := desiredDeployment(t, cl, bootedOSD(nil)); recreated.Labels[names.DeviceClassLabel] != "nvme" {
		t.Errorf("labels of the recreated Deployment = %v, want Ceph's class nvme", recreated.Labels)
	}

	// A Deployment created before the class was known.
	withoutClass := created.DeepCopy()
	delete(withoutClass.Labels, names.DeviceClassLabel)
	delete(withoutClass.Spec.Template.Labels, names.DeviceClassLabel)
	pods.Stamp(withoutClass, "n")
	kept, restarts := desiredDeployment(t, cl, bootedOSD(withoutClass))
	if kept.Labels[names.DeviceClassLabel] != "nvme" || kept.Spec.Template.Labels[names.DeviceClassLabel] != "" || restarts {
		t.Errorf("labels = %v, pod labels = %v, restarts = %t; want nvme only on the Deployment, and no restart", kept.Labels, kept.Spec.Template.Labels, restarts)
	}
	if again, restarts := desiredDeployment(t, cl, bootedOSD(kept)); again.Labels[names.DeviceClassLabel] != "nvme" || restarts {
		t.Errorf("next reconcile: labels = %v, restarts = %t; want nvme and no restart", again.Labels, restarts)
	}

	// Resources for the class do restart the OSD, and its pod then gets the label too.
	cl.Spec.Resources = cephv1.ResourceSpec{"osd-nvme": {Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("8Gi")}}}
	withResources, restarts := desiredDeployment(t, cl, bootedOSD(kept))
	if got := withResources.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String(); got != "8Gi" || !restarts || withResources.Spec.Template.Labels[names.DeviceClassLabel] != "nvme" {
		t.Errorf("memory limit = %s, restarts = %t, pod labels = %v; want 8Gi, a restart and nvme", got, restarts, withResources.Spec.Template.Labels)
	}
}

// A device's initial weight applies to new OSDs and does not restart existing ones.
func TestDeviceInitialWeight(t *testing.T) {
	weightOf := func(d *appsv1.Deployment) string {
		for _, a := range d.Spec.Template.Spec.Containers[0].Args {
			if len(a) > len(spec.WeightFlag) && a[:len(spec.WeightFlag)] == spec.WeightFlag {
				return a[len(spec.WeightFlag):]
			}
		}
		return ""
	}

	withoutWeights := &cephv1.CephCluster{}
	cl := withoutWeights.DeepCopy()
	cl.Spec.Storage.UseAllNodes = true
	cl.Spec.Storage.Config = map[string]string{"initialWeight": "2"}
	cl.Spec.Storage.Devices = []cephv1.Device{{Name: "sda", Config: map[string]string{"initialWeight": "3"}}, {Name: "sdb", Config: map[string]string{"initialWeight": "0.5"}}}
	created, _ := desiredDeployment(t, cl, newOSD())
	if got := weightOf(created); got != "0.5" {
		t.Errorf("weight of a new OSD = %q, want the 0.5 of its device", got)
	}
	if again, restarts := desiredDeployment(t, cl, bootedOSD(created)); weightOf(again) != "0.5" || restarts {
		t.Errorf("next reconcile: weight = %q, restarts = %t; want 0.5 and no restart", weightOf(again), restarts)
	}

	// An OSD that was created before its device had a weight does not get one.
	existing, _ := desiredDeployment(t, withoutWeights, newOSD())
	cl.Spec.Storage.Config = nil
	if again, restarts := desiredDeployment(t, cl, bootedOSD(existing)); weightOf(again) != "" || restarts {
		t.Errorf("existing OSD: weight = %q, restarts = %t; want none and no restart", weightOf(again), restarts)
	}
}

// stamped returns the Deployment of osd.0 with the hash that the rollout adds.
func stamped(observed DaemonObserved) *appsv1.Deployment {
	return pods.Stamp(observed.Desired[0].Build(), observed.Cluster.NodeImage)
}
