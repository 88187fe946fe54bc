package osd

import (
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

// singleOSD returns a cluster with one raw-mode OSD whose Deployment is live.
func singleOSD(booted bool, live *appsv1.Deployment) DaemonObserved {
	record := reports.Record{OSD: wire.OSD{ID: 0, UUID: "u", Mode: "raw", Data: wire.Part{Path: "/dev/sdb", Rotational: true}}, Node: "n1", Host: "n1"}
	observed := DaemonObserved{
		Cluster: podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i", NodeImage: "n"},
		Desired: map[int]*rollout.Recipe{}, MapRead: true,
		Decisions: []plan.Decision{{ID: 0, Action: plan.Create, Record: record}},
	}
	observed.OSDs = inventory.Rows{0: {Ceph: inventory.State{Exists: true, UUID: "u", Booted: booted}}}
	if booted {
		observed.Tree = treeWith("n1", 0)
	}
	if live != nil {
		observed.setDeployment(0, live)
		observed.Decisions[0].Action = plan.Keep
	}
	return observed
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

// build returns the OSD's desired Deployment and whether it requires a restart.
func build(t *testing.T, cl *cephv1.CephCluster, observed DaemonObserved) (*appsv1.Deployment, bool) {
	t.Helper()
	observed.buildDesired(cl)
	if observed.Desired[0] == nil {
		t.Fatal(observed.Problems)
	}
	want := stamped(observed)
	return want, observed.Deployments[0] != nil && !pods.UpToDate(observed.Deployments[0], want)
}

// A raw-mode OSD's class comes from Ceph. It is stored on the Deployment, selects the resources,
// and never causes a restart on its own.
func TestRawOSDDeviceClass(t *testing.T) {
	cl := &cephv1.CephCluster{}
	made, _ := build(t, cl, singleOSD(false, nil))
	if got := made.Labels[names.DeviceClassLabel]; got != "hdd" {
		t.Errorf("a new OSD on a spinning disk: %q", got)
	}
	// A booted OSD whose Deployment was deleted with a previous CephCluster.
	if taken, _ := build(t, cl, singleOSD(true, nil)); taken.Labels[names.DeviceClassLabel] != "nvme" {
		t.Errorf("taken up again: %v", taken.Labels)
	}
	// A Deployment created before the class was known.
	old := made.DeepCopy()
	delete(old.Labels, names.DeviceClassLabel)
	delete(old.Spec.Template.Labels, names.DeviceClassLabel)
	pods.Stamp(old, "n")
	kept, restarts := build(t, cl, singleOSD(true, old))
	if kept.Labels[names.DeviceClassLabel] != "nvme" || kept.Spec.Template.Labels[names.DeviceClassLabel] != "" || restarts {
		t.Errorf("labels %v, of pods %v, restarts %v", kept.Labels, kept.Spec.Template.Labels, restarts)
	}
	if again, restarts := build(t, cl, singleOSD(true, kept)); again.Labels[names.DeviceClassLabel] != "nvme" || restarts {
		t.Errorf("the next reconcile: %v, restarts %v", again.Labels, restarts)
	}
	cl.Spec.Resources = cephv1.ResourceSpec{"osd-nvme": {Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("8Gi")}}}
	more, restarts := build(t, cl, singleOSD(true, kept))
	if got := more.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String(); got != "8Gi" || !restarts || more.Spec.Template.Labels[names.DeviceClassLabel] != "nvme" {
		t.Errorf("with resources for the class: %s, restarts %v, labels %v", got, restarts, more.Spec.Template.Labels)
	}
}

// A device's initial weight applies to new OSDs and does not restart existing ones.
func TestDeviceInitialWeight(t *testing.T) {
	flag := func(d *appsv1.Deployment) string {
		for _, a := range d.Spec.Template.Spec.Containers[0].Args {
			if len(a) > len(spec.WeightFlag) && a[:len(spec.WeightFlag)] == spec.WeightFlag {
				return a[len(spec.WeightFlag):]
			}
		}
		return ""
	}
	plain := &cephv1.CephCluster{}
	cl := plain.DeepCopy()
	cl.Spec.Storage.UseAllNodes = true
	cl.Spec.Storage.Config = map[string]string{"initialWeight": "2"}
	cl.Spec.Storage.Devices = []cephv1.Device{{Name: "sda", Config: map[string]string{"initialWeight": "3"}}, {Name: "sdb", Config: map[string]string{"initialWeight": "0.5"}}}
	made, _ := build(t, cl, singleOSD(false, nil))
	if got := flag(made); got != "0.5" {
		t.Errorf("a new OSD: %q", got)
	}
	if again, restarts := build(t, cl, singleOSD(true, made)); flag(again) != "0.5" || restarts {
		t.Errorf("the next reconcile: %q, restarts %v", flag(again), restarts)
	}
	before, _ := build(t, plain, singleOSD(false, nil))
	cl.Spec.Storage.Config = nil
	if again, restarts := build(t, cl, singleOSD(true, before)); flag(again) != "" || restarts {
		t.Errorf("one that was there before: %q, restarts %v", flag(again), restarts)
	}
}

// stamped returns the Deployment of osd.0 with the hash that the rollout adds.
func stamped(observed DaemonObserved) *appsv1.Deployment {
	return pods.Stamp(observed.Desired[0].Build(), observed.Cluster.NodeImage)
}
