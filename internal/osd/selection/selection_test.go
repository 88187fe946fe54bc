package selection

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// node returns a ready node whose hostname label is its name, with the changes applied.
func node(name string, change ...func(*corev1.Node)) corev1.Node {
	n := corev1.Node{
		Name: name, Labels: map[string]string{corev1.LabelHostname: name},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}
	for _, c := range change {
		c(&n)
	}
	return n
}

func nodeNames(r Result) []string {
	var out []string
	for _, n := range r.Nodes {
		out = append(out, n.Name)
	}
	return out
}

func TestUnknownKeyIsIgnored(t *testing.T) {
	config, problems := overlay(wire.Config{}, map[string]string{"journalSizeMB": "1024", "osdsPerDevice": "2"}, storageField)
	if len(problems) > 0 || config.OSDsPerDevice != 2 {
		t.Errorf("overlay = %+v, %v, want two OSDs per device and no problem", config, problems)
	}
}

// useAllNodes leaves out a tainted node, and selects a cordoned one, which only waits. A node affinity narrows the choice.
func TestAllNodesByPlacement(t *testing.T) {
	nodes := []corev1.Node{
		node("n1"), node("n2", func(n *corev1.Node) { n.Labels["role"] = "storage" }),
		node("control", func(n *corev1.Node) {
			n.Spec.Taints = []corev1.Taint{{Key: "control", Effect: corev1.TaintEffectNoSchedule}}
		}),
		node("cordoned", func(n *corev1.Node) {
			n.Spec.Unschedulable = true
			n.Spec.Taints = []corev1.Taint{{Key: "node.kubernetes.io/unschedulable", Effect: corev1.TaintEffectNoSchedule}}
		}),
	}
	spec := cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{UseAllNodes: true, Selection: cephv1.Selection{UseAllDevices: new(true)}}}

	r := Resolve(&spec, nodes, corev1.LabelHostname)
	if diff := cmp.Diff([]string{"cordoned", "n1", "n2"}, nodeNames(r)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if r.Waiting["cordoned"] == "" || len(r.Waiting) != 1 {
		t.Errorf("Waiting = %v, want only the cordoned node", r.Waiting)
	}

	spec.Placement = cephv1.PlacementSpec{"osd": {
		NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{
			{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "role", Operator: corev1.NodeSelectorOpIn, Values: []string{"storage"}}}},
		}}},
	}}
	if diff := cmp.Diff([]string{"n2"}, nodeNames(Resolve(&spec, nodes, corev1.LabelHostname))); diff != "" {
		t.Errorf("by affinity (-want +got):\n%s", diff)
	}
}

func TestSettingsMergeFromClusterOverNodeToDevice(t *testing.T) {
	spec := cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{
		Config: map[string]string{"osdsPerDevice": "2", "deviceClass": "hdd"},
		Nodes: []cephv1.Node{{
			Name: "n1", Config: map[string]string{"deviceClass": "ssd"},
			Devices: []cephv1.Device{
				{Name: "sdb"}, {FullPath: "/dev/disk/by-id/x", Config: map[string]string{"encryptedDevice": "true", "osdsPerDevice": "1"}},
			},
		}},
	}}
	r := Resolve(&spec, []corev1.Node{node("n1")}, corev1.LabelHostname)
	if len(r.Problems) != 0 || len(r.Nodes) != 1 {
		t.Fatalf("Resolve = %+v, want one node and no problem", r)
	}
	sel := r.Nodes[0].Selection
	if diff := cmp.Diff(wire.Config{OSDsPerDevice: 2, DeviceClass: "ssd"}, sel.Named[0].Config); diff != "" {
		t.Errorf("sdb (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(wire.Config{OSDsPerDevice: 1, DeviceClass: "ssd", Encrypted: true}, sel.Named[1].Config); diff != "" {
		t.Errorf("by-id (-want +got):\n%s", diff)
	}
}

func TestProblemsNameFieldAndAffectOneNode(t *testing.T) {
	good := cephv1.Node{Name: "n1", UseAllDevices: new(true)}
	cases := []struct {
		name  string
		bad   cephv1.Node
		field string
	}{
		{
			name:  "no such node",
			bad:   cephv1.Node{Name: "nowhere"},
			field: "spec.storage.nodes[1].name",
		},
		{
			name:  "bad number",
			bad:   cephv1.Node{Name: "n2", Config: map[string]string{"databaseSizeMB": "10G"}},
			field: "spec.storage.nodes[1].config[databaseSizeMB]",
		},
		{
			name:  "bad pattern",
			bad:   cephv1.Node{Name: "n2", Selection: cephv1.Selection{DeviceFilter: "sd["}},
			field: "spec.storage.nodes[1]",
		},
		{
			name:  "nameless device",
			bad:   cephv1.Node{Name: "n2", Selection: cephv1.Selection{Devices: []cephv1.Device{{}}}},
			field: "spec.storage.nodes[1].devices[0]",
		},
		{
			name:  "class against label",
			bad:   cephv1.Node{Name: "n2", Config: map[string]string{"deviceClass": "hdd"}},
			field: "spec.storage.nodes[1].config[deviceClass]",
		},
	}
	nodes := []corev1.Node{node("n1"), node("n2", func(n *corev1.Node) { n.Labels[names.NodeDeviceClassLabel] = "ssd" })}
	for _, c := range cases {
		spec := cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{Nodes: []cephv1.Node{good, c.bad}}}
		r := Resolve(&spec, nodes, corev1.LabelHostname)
		if diff := cmp.Diff([]string{"n1"}, nodeNames(r)); diff != "" {
			t.Errorf("%s: the other node must get its OSDs (-want +got):\n%s", c.name, diff)
		}
		if len(r.Problems) != 1 || r.Problems[0].Field != c.field || r.Problems[0].Message == "" {
			t.Errorf("%s: %+v, want one about %s", c.name, r.Problems, c.field)
		}
	}
}

// Nodes may be named by another label; pods are pinned by kubernetes.io/hostname.
func TestPodsArePinnedByTheHostname(t *testing.T) {
	n := node("n1", func(n *corev1.Node) { n.Labels["example.com/name"] = "one" })
	spec := cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{
		Nodes: []cephv1.Node{{Name: "one"}}, Selection: cephv1.Selection{UseAllDevices: new(true)},
	}}
	r := Resolve(&spec, []corev1.Node{n}, "example.com/name")
	if len(r.Nodes) != 1 || r.Nodes[0].Host != "n1" {
		t.Errorf("Resolve = %+v, want one node with the host n1", r)
	}
}

// Pods are pinned by label. If two nodes share it, a request for one could be applied to the
// other's disks.
func TestNodesWithOneHostnameGetNoOSDs(t *testing.T) {
	twin := func(n *corev1.Node) { n.Labels[corev1.LabelHostname] = "twin" }
	nodes := []corev1.Node{node("n1"), node("n2", twin), node("n3", twin), node("n4", twin, func(n *corev1.Node) {
		n.Spec.Taints = []corev1.Taint{{Key: "control", Effect: corev1.TaintEffectNoSchedule}}
	})}
	for name, c := range map[string]struct {
		storage cephv1.StorageScopeSpec
		// names are the nodes that get OSDs, and field is that of the expected problem, or "" for none.
		names []string
		field string
	}{
		"all nodes": {
			storage: cephv1.StorageScopeSpec{UseAllNodes: true},
			names:   []string{"n1"},
			field:   "spec.storage.useAllNodes",
		},
		"named nodes": {
			storage: cephv1.StorageScopeSpec{Nodes: []cephv1.Node{{Name: "n1"}, {Name: "twin"}}},
			names:   []string{"n1"},
			field:   "spec.storage.nodes[1].name",
		},
		"others": {
			storage: cephv1.StorageScopeSpec{Nodes: []cephv1.Node{{Name: "n1"}}},
			names:   []string{"n1"},
			field:   "",
		},
	} {
		c.storage.UseAllDevices = new(true)
		r := Resolve(&cephv1.ClusterSpec{Storage: c.storage}, nodes, corev1.LabelHostname)
		if diff := cmp.Diff(c.names, nodeNames(r)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}

		wantProblem := c.field != ""
		if (len(r.Problems) > 0) != wantProblem {
			t.Errorf("%s: Problems = %+v, want any: %t", name, r.Problems, wantProblem)
			continue
		}
		if wantProblem && (r.Problems[0].Field != c.field || !strings.Contains(r.Problems[0].Message, "n2, n3")) {
			t.Errorf("%s: Problems = %+v, want the first to be about %s and to name n2, n3", name, r.Problems, c.field)
		}
	}
}

func TestNoOSDsInAStretchClusterWithoutArbiter(t *testing.T) {
	var cluster cephv1.ClusterSpec
	cluster.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
	cluster.Storage.UseAllNodes = true
	cluster.Storage.UseAllDevices = new(true)
	cluster.Storage.StorageClassDeviceSets = []cephv1.StorageClassDeviceSet{{Name: "set"}}

	var witness corev1.Node
	witness.Name = "n"
	witness.Labels = map[string]string{corev1.LabelHostname: "n", corev1.LabelTopologyZone: "c"}
	witness.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}

	if got := Resolve(&cluster, []corev1.Node{witness}, corev1.LabelHostname); len(got.Nodes) > 0 || len(got.Problems) != 1 {
		t.Errorf("Resolve = %+v, want no node and one problem", got)
	}
	if _, err := ResolveDeviceSet(&cluster, "set"); err == nil || !strings.Contains(err.Error(), "arbiter") {
		t.Errorf("ResolveDeviceSet returns the error %v, want it to name the arbiter", err)
	}
}

// The entry "a" could mean two nodes: Node b, whose hostname label is a, and Node a, whose hostname label is c.
func TestAnEntryNamesOneNode(t *testing.T) {
	nodes := []corev1.Node{node("a", func(n *corev1.Node) { n.Name = "b" }), node("c", func(n *corev1.Node) { n.Name = "a" })}
	cluster := cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{Nodes: []cephv1.Node{{Name: "a"}}}}
	if diff := cmp.Diff([]string{"b"}, nodeNames(Resolve(&cluster, nodes, ""))); diff != "" {
		t.Errorf("the label must win over the name (-want +got):\n%s", diff)
	}
}

func TestInheritedPatternIsBlamedOnTheCluster(t *testing.T) {
	spec := cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{DeviceFilter: "sd[", Nodes: []cephv1.Node{{Name: "n1"}, {Name: "n2"}}}}

	var fields []string
	for _, problem := range Resolve(&spec, []corev1.Node{node("n1"), node("n2")}, corev1.LabelHostname).Problems {
		fields = append(fields, problem.Field)
	}

	if diff := cmp.Diff([]string{"spec.storage", "spec.storage"}, fields); diff != "" {
		t.Errorf("the fields of the problems differ (-want +got):\n%s", diff)
	}
}
