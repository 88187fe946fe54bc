package network_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

// cluster returns a CephCluster whose spec.network is spec, a YAML mapping without its braces.
func cluster(t *testing.T, spec string) *cephv1.CephCluster {
	t.Helper()
	cl := &cephv1.CephCluster{}
	if err := yaml.UnmarshalStrict([]byte("{metadata: {namespace: ns}, spec: {network: {"+spec+"}}}"), cl); err != nil {
		t.Fatal(err)
	}
	return cl
}

const (
	// valid is how the nil error of a valid spec prints.
	valid = "<nil>"
	// enforceHostNetwork is the operator setting that the tests pass to Validate.
	enforceHostNetwork = false
)

// Parts of spec.network. multus must be followed by the selectors.
const (
	multus    = "provider: multus, selectors: "
	ranges    = "provider: host, addressRanges: {public: [10.1.0.0/16], cluster: [10.2.0.0/16]}"
	encrypted = "connections: {encryption: {enabled: true}}"
)

// Each spec.network is either valid, or its error must contain the given text.
func TestValidate(t *testing.T) {
	for spec, want := range map[string]string{
		multus + `{public: a/b@c, cluster: '[{"name": "d"}]'}`: valid,
		ranges:                     valid,
		multus + `{pubic: a}`:      "selectors:",
		multus + `{public: "a,b"}`: "selectors.public",
		multus + `{public: '[{"name":"a"},{"name":"b"}]'}`:                                     "exactly one",
		multus + `{public: '{"name":"a","ips":["10.0.0.1/8"]}'}`:                               "same address",
		multus + `{public: a@net2, cluster: b}`:                                                "already in use",
		multus + `{public: a}, addressRanges: {cluster: [10.0.0.0/8]}`:                         "addressRanges.cluster",
		`addressRanges: {public: [10.0.0.0/8]}`:                                                "needs provider host",
		`provider: host, addressRanges: {public: [10.0.0/8]}`:                                  "not a CIDR",
		ranges + ", ipFamily: IPv6":                                                            "no IPv6 range",
		`dualStack: true`:                                                                      valid,
		ranges + ", dualStack: true":                                                           "an IPv4 and an IPv6 range",
		`dualStack: true, provider: host, addressRanges: {public: [10.1.0.0/16, "fd00::/64"]}`: valid,
		`multiClusterService: {enabled: true}`:                                                 "clusterID",
		`hostNetwork: true, multiClusterService: {enabled: true, clusterID: a}`:                "pod network",
	} {
		if got := fmt.Sprint(network.Validate(cluster(t, spec), endpoints.Empty(), enforceHostNetwork)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", spec, got, want)
		}
	}
}

// Without ipFamily, Rook gives the mons of a dual-stack cluster the first family of Kubernetes, here IPv6, although the
// spec defaults to IPv4. Removing dualStack is then refused, unless ipFamily is set to the family of the mons.
func TestAdoptedDualStackKeepsTheFamilyOfItsMons(t *testing.T) {
	mons, err := endpoints.ParseImported("a=[fd00::1]:3300")
	if err != nil {
		t.Fatal(err)
	}
	for spec, want := range map[string]string{
		"":                             "mon a has the address fd00::1",
		"ipFamily: IPv6":               valid,
		"dualStack: true," + encrypted: valid,
	} {
		cl := cluster(t, spec)
		cl.Status.Network = &cephv1.NetworkStatus{Accepted: cephv1.AcceptedNetwork{IPFamily: cephv1.IPv4, DualStack: true}, Inherited: true}
		if got := fmt.Sprint(network.Validate(cl, mons, enforceHostNetwork)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", spec, got, want)
		}
	}
}

// The test renders a daemon's pod for a spec.network and the accepted settings, and checks which of the two the pod uses.
func TestDaemonsFollowTheAcceptedNetwork(t *testing.T) {
	// Values of spec and accepted.
	const (
		bothNetworks = multus + "{public: a, cluster: other/b@back}"
		dualStack    = "dualStack: true"
		// inherited stands for a cluster without status.network.
		inherited = "-"
	)
	// Parts of the expected text.
	const (
		podNetwork       = "[daemon] [--public-addr=$(ROOK_POD_IP)] <>"
		bindBoth         = "--ms-bind-ipv4=true --ms-bind-ipv6=true"
		publicAttachment = `{"interface":"net1","name":"a","namespace":"ns"}`
	)

	for _, c := range []struct {
		// spec is spec.network, and accepted is status.network.accepted.
		spec, accepted string
		daemon         string
		// want is a part of "[COMMAND] [ARGS] <MULTUS ANNOTATION>". The command "daemon" follows "--" if it is wrapped.
		want string
	}{
		{
			spec:     bothNetworks,
			accepted: bothNetworks,
			daemon:   "osd",
			want: `-- daemon] [--public-addr=@public-ip@ --cluster-addr=@cluster-ip@] <[` + publicAttachment +
				`,{"interface":"back","name":"b","namespace":"other"}]>`,
		},
		{
			spec:     bothNetworks,
			accepted: inherited,
			daemon:   "mds",
			want:     `{"public":{"interface":"net1"}} -- daemon] [--public-addr=@public-ip@] <[` + publicAttachment + `]>`,
		},
		{spec: bothNetworks, accepted: bothNetworks, daemon: "mgr", want: `[daemon] [--public-addr=$(ROOK_POD_IP)] <[` + publicAttachment + `]>`},
		{spec: multus + "{cluster: a}", accepted: inherited, daemon: "mds", want: podNetwork},
		{spec: "ipFamily: IPv6", accepted: "ipFamily: IPv6", daemon: "mgr", want: `{"ipv6":true} -- daemon] [--public-addr=@pod-ip@ `},
		{spec: ranges, accepted: ranges, daemon: "osd", want: "[daemon] [--public-network=10.1.0.0/16 --cluster-network=10.2.0.0/16] <>"},
		{spec: encrypted, accepted: encrypted, daemon: "osd", want: "--default-ms-mon-service-mode=secure"},
		{spec: dualStack, accepted: dualStack, daemon: "osd", want: `-- daemon] [--public-addr=@pod-ip@ ` + bindBoth + " --ms-bind-prefer-ipv4=true]"},
		{
			spec:     dualStack + ", ipFamily: IPv6",
			accepted: dualStack + ", ipFamily: IPv6",
			daemon:   "osd",
			want:     `{"ipv6":true} -- daemon] [--public-addr=@pod-ip@ ` + bindBoth + "]",
		},

		// Changes wait for their check, unless they need none.
		{spec: bothNetworks, accepted: "", daemon: "osd", want: podNetwork},
		{spec: ranges, accepted: "", daemon: "osd", want: podNetwork},
		{spec: dualStack, accepted: "", daemon: "osd", want: podNetwork},
		{spec: encrypted, accepted: "", daemon: "osd", want: podNetwork},
		{spec: "", accepted: encrypted, daemon: "osd", want: podNetwork},
		{spec: "provider: host", accepted: "", daemon: "osd", want: "[daemon] [] <>"},

		// Existing clusters keep their templates.
		{spec: ranges + "," + encrypted, accepted: inherited, daemon: "osd", want: "[daemon] [] <>"},
		{spec: dualStack, accepted: inherited, daemon: "osd", want: "[daemon] [" + bindBoth + "]"},
		{spec: dualStack, accepted: inherited, daemon: "mgr", want: "[daemon] [--public-addr=$(ROOK_POD_IP) " + bindBoth + "]"},
		{spec: dualStack + "," + bothNetworks, accepted: inherited, daemon: "mds", want: "[daemon] [" + bindBoth + "] <[" + publicAttachment},
		{spec: "ipFamily: IPv6", accepted: inherited, daemon: "osd", want: "[daemon] [--public-addr=$(ROOK_POD_IP) "},
	} {
		cl := cluster(t, c.spec)
		if c.accepted != inherited {
			accepted := network.Desired(cluster(t, c.accepted))
			selectPodIP := accepted.IPFamily == cephv1.IPv6 || accepted.DualStack
			cl.Status.Network = &cephv1.NetworkStatus{Accepted: cephv1.AcceptedNetwork(*accepted), SelectPodIP: selectPodIP}
		}

		shared := pods.Cluster(cl, pods.Operator{}, settings.Default(), "", "")
		daemon := podspec.Daemon{Type: names.DaemonType(c.daemon)}
		container := corev1.Container{Command: []string{"daemon"}, Args: append(podspec.AddressFlags(shared, daemon), podspec.BindFlags(shared)...)}
		pod := podspec.Deployment(shared, daemon, corev1.PodSpec{Containers: []corev1.Container{container}}, podspec.User{}).Spec.Template
		container = pod.Spec.Containers[0]

		got := fmt.Sprintf("%v %v <%s>", container.Command, container.Args, pod.Annotations[podspec.NetworksAnnotation])
		if !strings.Contains(got, c.want) {
			t.Errorf("%s with the spec {%s} and accepted {%s}: got %s, want it to contain %s", c.daemon, c.spec, c.accepted, got, c.want)
		}
	}
}
