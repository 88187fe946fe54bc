package mon

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// TestRookSemantics checks what fields of the spec mean, in comparison with Rook. Each row has a statement, the fields as YAML,
// one of the functions below, which derives a value from them, and the expected value.
func TestRookSemantics(t *testing.T) {
	count := func(cl *cephv1.CephCluster) any { return planSpec(cl, settings.Default(), false).Count }
	port := func(cl *cephv1.CephCluster) any { return planSpec(cl, settings.Default(), false).Port }
	timing := func(cl *cephv1.CephCluster) any {
		s := planSpec(cl, settings.Default(), false)
		return fmt.Sprint(s.CheckInterval, s.OutTimeout)
	}
	pvc := func(cl *cephv1.CephCluster) *corev1.PersistentVolumeClaim {
		return desiredPVC(podspec.Cluster{}, spec.Mon{ID: "a", Claim: cl.Spec.Mon.ClaimFor("z")}, (&Observed{}).podSettings(cl, "a"))
	}
	pvcAnnotations := func(cl *cephv1.CephCluster) any { return pvc(cl).Annotations["a"] + pvc(cl).Annotations["b"] }
	pvcSize := func(cl *cephv1.CephCluster) any { return pvc(cl).Spec.Resources.Requests.Storage() }
	pvcModes := func(cl *cephv1.CephCluster) any { return pvc(cl).Spec.AccessModes }
	affinity := func(cl *cephv1.CephCluster) *corev1.Affinity {
		m := spec.Mon{
			ID:                   "a",
			Place:                &endpoints.Place{Hostname: "a"},
			HostNetwork:          cl.Spec.Network.IsHost(),
			AllowMultiplePerNode: cl.Spec.Mon.AllowMultiplePerNode,
		}
		return spec.Deployment(podspec.Cluster{Namespace: "ns"}, m, (&Observed{}).podSettings(cl, "a")).Spec.Template.Spec.Affinity
	}
	hasNodeAffinity := func(cl *cephv1.CephCluster) any { return affinity(cl).NodeAffinity != nil }
	avoidedPods := func(cl *cephv1.CephCluster) any {
		return affinity(cl).PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector.MatchLabels
	}
	bindFlags := func(cl *cephv1.CephCluster) any {
		return podspec.BindFlags(pods.Cluster(cl, pods.Operator{}, settings.Default(), "", ""))
	}
	external := corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: "192.0.2.1"}
	internal := corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "10.0.0.1"}
	address := func(all ...corev1.NodeAddress) func(*corev1.Node) any {
		return func(n *corev1.Node) any {
			n.Status.Addresses = all
			return fmt.Sprint(spec.HostAddress(n, false), ", moved: ", spec.MovedTo(n, netip.MustParseAddr(internal.Address)).IsValid())
		}
	}
	arbiterTolerates := func(cl *cephv1.CephCluster) any {
		var observed Observed
		observed.State.Spec = planSpec(cl, settings.Default(), false)
		observed.State.Mons = map[string]plan.Mon{"a": {Listed: true, Zone: "a"}}
		var keys []string
		for _, toleration := range observed.podSettings(cl, "a").Placement.Tolerations {
			keys = append(keys, toleration.Key)
		}
		return keys
	}

	spectest.Row(t, "a mon that is pinned to a node has no node affinity, unlike in Rook",
		`placement: {mon: {nodeAffinity: {}}}`, hasNodeAffinity, "false")
	spectest.Row(t, "a mon's PVC gets the annotations of mon and all",
		`annotations: {all: {a: "1"}, mon: {b: "2"}}, mon: {volumeClaimTemplate: {}}`, pvcAnnotations, "12")
	spectest.Row(t, "network compression restricts mons to msgr2",
		`network: {connections: {compression: {enabled: true}}}`, port, "3300")
	spectest.Row(t, "requireMsgr2 puts mons on the port of msgr2",
		`network: {connections: {requireMsgr2: true}}`, port, "3300")
	spectest.Row(t, "the IP family IPv6 binds no IPv4 address",
		`network: {ipFamily: IPv6}`, bindFlags, "[--ms-bind-ipv4=false --ms-bind-ipv6=true]")
	spectest.Row(t, "dualStack binds both IP families",
		`network: {dualStack: true}`, bindFlags, "[--ms-bind-ipv4=true --ms-bind-ipv6=true]")
	spectest.Row(t, "a mon on the host network prefers the node's InternalIP",
		``, address(external, internal), "10.0.0.1, moved: false")
	spectest.Row(t, "a mon on the host network falls back to the node's ExternalIP, which does not count as a move",
		``, address(external), "192.0.2.1, moved: false")
	spectest.Row(t, "there are three mons by default",
		``, count, "3")
	spectest.Row(t, "mons on the host network avoid each other despite allowMultiplePerNode",
		`network: {provider: host}, mon: {allowMultiplePerNode: true}`, avoidedPods, "map[app:rook-ceph-mon rook_cluster:ns]")
	spectest.Row(t, "mons avoid only the mons of their own cluster",
		``, avoidedPods, "map[app:rook-ceph-mon rook_cluster:ns]")
	spectest.Row(t, "a zone's claim template replaces the common one, and its default size is 10Gi",
		`mon: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 1Gi}}}}, zones: [{name: z, volumeClaimTemplate: {}}]}`, pvcSize, "10Gi")
	spectest.Row(t, "the accessModes of a mon's claim template are copied, unlike in Rook",
		`mon: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOncePod]}}}`, pvcModes, "[ReadWriteOncePod]")
	spectest.Row(t, "mons are checked every 45 seconds and failed over after 10 minutes by default",
		``, timing, "45s 10m0s")
	spectest.Row(t, "a mon timeout of zero is kept, which turns failover off",
		`healthCheck: {daemonHealth: {mon: {timeout: 0s}}}`, timing, "45s 0s")
	spectest.Row(t, "the arbiter's placement is not merged with placement.all",
		`mon: {stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c}]}}, `+
			`placement: {all: {tolerations: [{key: all}]}, arbiter: {tolerations: [{key: own}]}}`, arbiterTolerates, "[own]")
	spectest.Row(t, "an arbiter without a placement uses the placement of the mons",
		`mon: {stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c}]}}, `+
			`placement: {mon: {tolerations: [{key: mon}]}}`, arbiterTolerates, "[mon]")
}

// The endpoints record mon a on the node n1 with the hostname h1, which is a value of the label "slot".
//
// Rook pins a mon by ROOK_CUSTOM_HOSTNAME_LABEL, and stores that label's value as the mon's hostname.
func TestAdoptedMonStaysPinnedByCustomHostLabel(t *testing.T) {
	node := func(name, host, slot string) *corev1.Node {
		return &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: host, "slot": slot}}
	}
	for name, c := range map[string]struct {
		nodes    []client.Object
		wantHost string
	}{
		"the node has the stored value":              {nodes: []client.Object{node("n1", "a", "h1")}, wantHost: "a"},
		"another node has the value as its hostname": {nodes: []client.Object{node("n0", "h1", "h0"), node("n1", "a", "h1")}, wantHost: "a"},
		"two nodes have the value":                   {nodes: []client.Object{node("n0", "b", "h1"), node("n1", "a", "h1")}, wantHost: "a"},
		"the node was renamed":                       {nodes: []client.Object{node("n2", "b", "h1")}, wantHost: "b"},
		"the node was deleted":                       {nodes: []client.Object{node("n0", "h1", "h0")}},
	} {
		cl, objs := bootstrappedCluster()

		list := &corev1.ConfigMap{Namespace: cl.Namespace, Name: endpoints.ConfigMap, Data: map[string]string{
			"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": `{"node":{"a":{"Name":"n1","Hostname":"h1"}}}`,
		}}
		s := newStores(t, append(objs, list, monDeployment("a", corev1.PodSpec{NodeSelector: map[string]string{"slot": "h1"}}))...)
		s.cache = newStores(t, c.nodes...).live

		observed, _ := observe(t, s, cl)
		selector := observed.desiredDeployment(cl, "a").Spec.Template.Spec.NodeSelector
		gone := observed.State.Mons["a"].NodeGone
		if selector["slot"] != "h1" || selector[corev1.LabelHostname] != c.wantHost || gone != (c.wantHost == "") {
			t.Errorf("%s: pinned to %v, node gone: %t; want slot h1 and host %q", name, selector, gone, c.wantHost)
		}
	}

	// Without a Deployment, the setting and the node's labels decide.
	for stored, want := range map[string]string{"h1": "slot", "a": ""} {
		if got := customHostLabel(endpoints.Place{Hostname: stored}, nil, node("n1", "a", "h1"), "slot"); got != want {
			t.Errorf("without a Deployment, %s is taken for a value of %q, want %q", stored, got, want)
		}
	}
}
