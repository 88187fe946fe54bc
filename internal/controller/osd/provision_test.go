package osd

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// spec.storage.nodes may use a custom hostname label, and deleting a Node does not change where
// the Deployment is pinned.
func TestCustomHostLabelAndDeletedNodes(t *testing.T) {
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	cl.Spec.Storage.Nodes = []cephv1.Node{{Name: "rack1-slot2", Config: map[string]string{"deviceClass": "fast"}}}
	node := &corev1.Node{Name: "n1.example.com", Labels: map[string]string{corev1.LabelHostname: "n1", "example.com/slot": "rack1-slot2"}}
	record := reports.Record{Node: "n1.example.com", Host: "n1"}
	record.ID, record.UUID, record.Mode = 0, "u", "raw"

	observed := DaemonObserved{
		HostLabel: "example.com/slot", Nodes: nodesOf(node), Desired: map[int]*rollout.Recipe{},
		OSDs:      inventory.Rows{0: {Ceph: inventory.State{Exists: true, UUID: "u"}}},
		Decisions: []plan.Decision{{ID: 0, Action: plan.Create, Record: record}},
	}
	observed.buildDesired(cl)
	if d := observed.Desired[0].Build(); d.Labels[names.DeviceClassLabel] != "fast" || d.Annotations[names.CrushLocationAnnotation] != "root=default host=rack1-slot2" {
		t.Fatalf("Deployment = %+v, problems = %v; want the class fast and the CRUSH host rack1-slot2", d, observed.Problems)
	}

	// Deleting the Node does not change the pod template.
	made := stamped(observed)
	record.Host, record.NodeGone = "n1.example.com", true
	observed.Nodes = nodesOf()
	observed.setDeployment(0, made)
	observed.Decisions = []plan.Decision{{ID: 0, Action: plan.Keep, Record: record}}
	observed.buildDesired(cl)
	if host := observed.Desired[0].Build().Spec.Template.Spec.NodeSelector[corev1.LabelHostname]; host != "n1" || !pods.UpToDate(made, stamped(observed)) {
		t.Errorf("the Deployment is pinned to %q, want n1 and an unchanged pod template", host)
	}
}

func nodesOf(nodes ...*corev1.Node) map[string]*corev1.Node {
	out := map[string]*corev1.Node{}
	for _, n := range nodes {
		out[n.Name] = n
	}
	return out
}

// Discovery results in the operator namespace trigger reconciles of clusters in all namespaces.
func TestDiscoveredDevicesReachClustersOfAllNamespaces(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	here := &cephv1.CephCluster{Namespace: "rook-ceph", Name: "a"}
	there := &cephv1.CephCluster{Namespace: "elsewhere", Name: "b"}
	store, err := kittest.NewStore(scheme, here, there)
	if err != nil {
		t.Fatal(err)
	}

	found := &corev1.ConfigMap{Namespace: "rook-ceph", Name: "local-device-n1", Labels: map[string]string{"app": "rook-discover"}}
	keys := map[kit.Key]bool{}
	for _, w := range ProvisionOptions().Watches {
		if _, ok := w.Object.(*corev1.ConfigMap); !ok {
			continue
		}
		for _, k := range w.Map(t.Context(), store.Client(), found) {
			keys[k] = true
		}
	}

	want := map[kit.Key]bool{{Namespace: "rook-ceph", Name: "a"}: true, {Namespace: "elsewhere", Name: "b"}: true}
	if diff := cmp.Diff(want, keys); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
