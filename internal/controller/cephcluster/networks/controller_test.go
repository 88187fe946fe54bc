package networks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// fixture has OSDs on n0 and n1, and n2 as a client.
type fixture struct {
	*ct.Fixture
	nodes *sim.World
	// intercept may answer a Ceph command instead of the fake.
	intercept func(prefix string) (reply string, err error)
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{intercept: func(string) (string, error) { return "", nil }}
	f.Fixture = ct.New(t, func(r access.Reader) kit.Definition {
		r.Dial = func(string, conn.Config) ceph.Commander { return ceph.Func(f.command) }
		return Define(r, f.nodes)
	})
	f.nodes = sim.InMemory(t, f.Client, ct.Namespace, cephtest.New(t), "n0", "n1", "n2")
	f.World.Step = f.nodes.Step
	for _, id := range []string{"0", "1"} {
		p := &corev1.Pod{
			Namespace: ct.Namespace, Name: "osd-" + id, Labels: map[string]string{"ceph_daemon_type": "osd", "ceph-osd-id": id},
			Spec: corev1.PodSpec{NodeName: "n" + id, Containers: []corev1.Container{{Name: "osd"}}},
		}
		err := f.Client.Create(t.Context(), p)
		p.Status.Phase = corev1.PodRunning
		if err = cmp.Or(err, f.Client.Status().Update(t.Context(), p)); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func (f *fixture) command(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	if reply, err := f.intercept(cmd.Prefix); reply != "" || err != nil {
		return ceph.Reply{Out: []byte(reply)}, err
	}
	return ceph.Do(ctx, f.Ceph, to, cmd)
}

func attachmentDefinition() *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "k8s.cni.cncf.io/v1", "kind": "NetworkAttachmentDefinition", "metadata": map[string]any{"name": "net"}}}
}

// play runs acts, each followed by two simulated minutes. A failing check is retried forever, so
// these tests cannot wait for a steady state.
func (f *fixture) play(t *testing.T, acts ...kittest.Act) {
	t.Helper()
	clock := clocktesting.NewFakePassiveClock(kittest.Epoch())
	f.World.Env.Clock = clock
	f.Store.Clock(clock.Now)
	for i, a := range append([]kittest.Act{ct.Create(attachmentDefinition())}, acts...) {
		err := a.Do(t.Context(), f.World)
		for round := 0; round < 12 && !a.ReadOnly; round++ {
			err = cmp.Or(err, ct.ReconcileFor(1).Do(t.Context(), f.World))
			clock.SetTime(clock.Now().Add(10 * time.Second))
		}
		if err != nil {
			t.Fatalf("act %d, %s: %v", i, a.Name, err)
		}
	}
}

func do(change func()) kittest.Act {
	return ct.Step("change the world", func(context.Context, *ct.Fixture) error { change(); return nil })
}

// broken turns a simulated fault, such as "host routes n2", on or off.
func (f *fixture) broken(what string, broken bool) kittest.Act {
	return do(func() { f.nodes.Break(what, broken) })
}

func (f *fixture) breaks(what string) kittest.Act { return f.broken(what, true) }

func (f *fixture) repairs(what string) kittest.Act { return f.broken(what, false) }

// setNetwork replaces spec.network with the given YAML fields. "" is the default network.
func setNetwork(spec string) kittest.Act {
	return ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) {
		cl.Spec.Network = cephv1.NetworkSpec{}
		if err := yaml.UnmarshalStrict([]byte("{"+spec+"}"), &cl.Spec.Network); err != nil {
			panic(err)
		}
	})
}

// reports expects the network component to have the reason, and the words in its message.
func reports(reason string, words ...string) kittest.Act {
	return ct.Expect(ct.Cluster(), names.ComponentNetwork, reason, words...)
}

// shows expects the words in a text of the form `[EFFECTIVE,STATUS] <N pods>`. It has the effective network and
// status.network as JSON, and the number of check pods.
func shows(words ...string) kittest.Act {
	return ct.Shows(func(ctx context.Context, f *ct.Fixture) string {
		cl := ct.Cluster()
		err := f.Client.Get(ctx, client.ObjectKeyFromObject(cl), cl)
		list, _ := kube.List(ctx, f.Client, &corev1.PodList{}, client.MatchingLabels{"app": network.CheckApp})
		text, _ := json.Marshal([]any{network.Effective(cl), cl.Status.Network})
		return fmt.Sprintf("%s <%d pods> %v", text, len(list.Items), err)
	}, words...)
}

const (
	multus = "provider: multus, selectors: {public: net, cluster: net}"
	// These are what shows begins with if the effective network is the default one, or Multus.
	defaultNetwork = `[{"ipFamily":"IPv4"},`
	multusNetwork  = `[{"provider":"multus"`
	checkFailed    = "NetworkCheckFailed"
)

// A change to Multus is accepted and then undone. Neither leaves check pods behind, and the results are deleted in the end.
func TestLifecycle(t *testing.T) {
	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newFixture(t).World }, Settle: 10 * time.Second,
		Acts: []kittest.Act{
			ct.Create(attachmentDefinition()), setNetwork(multus), shows(multusNetwork, "<0 pods>"), reports(kit.ReasonSucceeded),
			setNetwork(""), shows(defaultNetwork, "<0 pods>"), ct.Gone(&corev1.ConfigMap{Name: network.CheckApp}),
		},
	})
}

// Each change fails, through a mistake in the spec or through the fault in broken. The cluster keeps its network until
// the spec is reverted or the fault is repaired.
func TestBadChangesAreNotApplied(t *testing.T) {
	for _, c := range []struct{ spec, broken, reason, message string }{
		{
			spec:    "provider: multus, selectors: {public: typo}",
			reason:  network.ReasonNoAttachment,
			message: "selectors.public: NetworkAttachmentDefinition rook-ceph/typo",
		},
		{
			spec:    "provider: host, addressRanges: {public: [10.9.0.0/16]}",
			reason:  checkFailed,
			message: "node n0 provides no address in 10.9.0.0/16",
		},
		{
			spec:    "provider: host, addressRanges: {cluster: [192.0.2.1/32]}",
			reason:  checkFailed,
			message: "applied: storage node n1 provides no address",
		},
		{spec: multus + ", addressRanges: {cluster: [10.20.0.0/16]}", reason: checkFailed, message: "addressRanges.cluster"},
		{spec: "ipFamily: IPv6", reason: kit.ReasonInvalidSpec, message: "mon a has the address 192.0.2.1"},
		{spec: multus, broken: "multus n1", reason: checkFailed, message: "storage node n1 cannot be checked"},
		{spec: multus, broken: "host routes n2", reason: checkFailed, message: "node n2 cannot reach a test pod on n0"},
		{spec: multus, broken: "pod routes n0", reason: checkFailed, message: "an OSD that is not updated yet cannot reach"},
		{spec: multus, broken: "operator routes", reason: checkFailed, message: "useOperatorHostNetwork"},
	} {
		t.Run(c.message, func(t *testing.T) {
			f := newFixture(t)
			repair, want := setNetwork(""), defaultNetwork
			if c.broken != "" {
				repair, want = f.repairs(c.broken), multusNetwork
			}
			f.play(t,
				ct.Together(f.broken(c.broken, c.broken != ""), setNetwork(c.spec)),
				reports(c.reason, c.message),
				shows(defaultNetwork),
				repair,
				shows(want, "<0 pods>"),
				reports(kit.ReasonSucceeded),
				ct.Steady(),
			)
		})
	}
}

func TestDualStackIsAcceptedWithAWarning(t *testing.T) {
	f := newFixture(t)
	f.play(t,
		setNetwork(""),
		setNetwork("dualStack: true"),
		shows(`[{"ipFamily":"IPv4","dualStack":true}`, `"selectPodIP":true`, "<0 pods>"),
		reports(kit.ReasonSucceeded),
		ct.Shows(func(context.Context, *ct.Fixture) string { return fmt.Sprint(f.Events.Take()) }, "kernel's RBD and CephFS clients"),
		ct.Steady(),
	)
}

// Only the volumes d and e block dualStack: a and b use no kernel client, and c belongs to another cluster.
func TestDualStackWaitsForKernelMounts(t *testing.T) {
	volume := func(name, driver, mounter, namespace string) kittest.Act {
		pv := &corev1.PersistentVolume{Name: name}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
			Driver: driver + ".csi.ceph.com", VolumeAttributes: map[string]string{"mounter": mounter}, NodeStageSecretRef: &corev1.SecretReference{Namespace: namespace},
		}
		return ct.Step("create "+name, func(ctx context.Context, f *ct.Fixture) error { return f.Client.Create(ctx, pv) })
	}
	newFixture(t).play(t,
		setNetwork(""),
		ct.Together(
			volume("a", "rbd", "rbd-nbd", ct.Namespace),
			volume("b", "cephfs", "fuse", ct.Namespace),
			volume("c", "rbd", "", "other"),
			volume("d", "rbd", "", ct.Namespace),
			volume("e", "cephfs", "", ct.Namespace),
		),
		setNetwork("dualStack: true"),
		reports("KernelMounts", "PersistentVolumes: d, e"),
		shows(defaultNetwork),
		setNetwork(""),
		reports(kit.ReasonSucceeded),
	)
}

// While Ceph does not answer, a change is refused. The skip annotation applies that change, but not the next one.
func TestSkippingCoversOneChange(t *testing.T) {
	f := newFixture(t)
	f.intercept = func(string) (string, error) { return "", errors.New("timed out") }
	f.play(t,
		setNetwork(multus),
		reports("NetworkCheckFailed", names.SkipNetworkCheckAnnotation+"=2"),
		shows(defaultNetwork),
		ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{names.SkipNetworkCheckAnnotation: strconv.FormatInt(cl.Generation, 10)}
		}),
		shows(multusNetwork),
		setNetwork(""),
		shows(multusNetwork),
	)
}

// On an accepted network, a node is checked when it joins and when it reboots. A node that is down is not reported.
func TestUnconnectedNodesAreNamed(t *testing.T) {
	f := newFixture(t)
	f.play(t,
		setNetwork(multus),
		reports(kit.ReasonSucceeded),
		f.breaks("host routes n3"),
		do(func() { f.nodes.AddNode("n3") }),
		reports(network.ReasonUnreachable, "node n3 cannot reach osd.0 on n0"),
		f.repairs("host routes n3"),
		reports(kit.ReasonSucceeded),
		f.breaks("host routes n1"),
		ct.Step("reboot", func(ctx context.Context, _ *ct.Fixture) error {
			n := &corev1.Node{}
			err := f.Client.Get(ctx, client.ObjectKey{Name: "n1"}, n)
			n.Status.NodeInfo.BootID = "second"
			return cmp.Or(err, f.Client.Status().Update(ctx, n))
		}),
		reports(network.ReasonUnreachable, "node n1 cannot reach osd.1 on n1"),
		do(func() { f.nodes.Kill("n1") }),
		reports(kit.ReasonSucceeded),
		ct.Delete(attachmentDefinition()),
		reports(network.ReasonNoAttachment),
		shows(multusNetwork),
	)
}

// Encryption is accepted only once the mon's sessions show no client that uses msgr1.
func TestEncryptionWaitsForMsgr1Clients(t *testing.T) {
	f, protocol := newFixture(t), "v1"
	f.intercept = func(prefix string) (string, error) {
		return map[string]string{
			"quorum_status": `{"quorum":[0],"quorum_names":["a"],"monmap":{"mons":[{"name":"a","public_addrs":{"addrvec":[{"type":"v1","addr":"192.0.2.1:6789"}]}}]}}`,
			"sessions": `[{"entity_name":"","con_type":"mon","socket_addr":{"type":"none","addr":"(unrecognized address family 0)","nonce":0}},
{"entity_name":"client.csi-rbd-node","con_type":"client","socket_addr":{"type":"` + protocol + `","addr":"192.0.2.3:0","nonce":3376684179}}]`,
		}[prefix], nil
	}
	f.play(t,
		setNetwork("connections: {encryption: {enabled: true}}"),
		reports("ClientsUseMsgr1", "client.csi-rbd-node at 192.0.2.3"),
		shows(defaultNetwork),
		do(func() { protocol = "any" }),
		reports(kit.ReasonSucceeded),
		shows(`[{"connections":{"encryption"`),
	)
}

// Turning on encryption must not change how daemons choose their addresses. A cluster on IPv6-only nodes whose spec says
// IPv4 runs on IPv6 through its Ceph options, and its daemons would find no IPv4 address.
func TestEncryptionKeepsTheAddresses(t *testing.T) {
	f := newFixture(t)
	f.play(t,
		ct.Step("IPv6 only", func(ctx context.Context, _ *ct.Fixture) error {
			n := &corev1.Node{}
			err := f.Client.Get(ctx, client.ObjectKey{Name: "n1"}, n)
			n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "fd00::1"}}
			f.intercept = func(prefix string) (string, error) { return map[string]string{"sessions": "[]"}[prefix], nil }
			return cmp.Or(err, f.Client.Status().Update(ctx, n))
		}),
		setNetwork("connections: {encryption: {enabled: true}}"),
		shows(`,{"accepted":{"connections":{"encryption":{"enabled":true}},"ipFamily":"IPv4"}}]`),
	)
}

// monService is the Service of mon a, whose address in the monmap is 192.0.2.1.
func monService(ip string) *corev1.Service {
	return &corev1.Service{Name: "rook-ceph-mon-a", Labels: map[string]string{"mon": "a"}, Spec: corev1.ServiceSpec{ClusterIP: ip}}
}

// An export is accepted only once every client node reaches the exported mon.
func TestExportWaitsForClientNodes(t *testing.T) {
	f := newFixture(t)
	f.play(t,
		ct.Create(monService("192.0.2.1")),
		f.breaks("host routes n2"),
		setNetwork("multiClusterService: {enabled: true, clusterID: east}"),
		reports(checkFailed, "node n2 cannot reach the export of mon a"),
		shows(defaultNetwork),
		f.repairs("host routes n2"),
		reports(kit.ReasonSucceeded),
		shows("<0 pods>"),
	)
}

// Correcting the clusterID of an adopted cluster means turning the export off first. The export of a mon that uses its
// exported address must survive that, even though its DNS record never resolved.
func TestUnresolvedExportOfAMonIsKept(t *testing.T) {
	export := &unstructured.Unstructured{Object: map[string]any{"apiVersion": exportAPI, "kind": "ServiceExport", "metadata": map[string]any{"name": "rook-ceph-mon-a"}}}
	kept := ct.Verify(export, func(*unstructured.Unstructured) error { return nil })
	newFixture(t).play(t,
		ct.Create(monService("10.96.0.1")),
		ct.Create(export),
		setNetwork("multiClusterService: {enabled: true, clusterID: typo}"),
		ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{names.SkipNetworkCheckAnnotation: "2"}
		}),
		setNetwork(""),
		shows(defaultNetwork, `"rook-ceph-mon-a":"192.0.2.1"`),
		kept,
		ct.Edit(monService(""), func(s *corev1.Service) { s.Labels = nil }),
		kept,
	)
}

// A clusterID whose DNS records do not resolve is not accepted, and an accepted one cannot be changed.
func TestWrongClusterIDIsNotApplied(t *testing.T) {
	newFixture(t).play(t,
		ct.Create(monService("192.0.2.1")),
		setNetwork("multiClusterService: {enabled: true, clusterID: typo}"),
		reports("ExportNotResolved", "typo.rook-ceph-mon-a.rook-ceph.svc.clusterset.local"),
		shows(defaultNetwork),
		setNetwork("multiClusterService: {enabled: true, clusterID: east}"),
		reports(kit.ReasonSucceeded),
		shows(`"rook-ceph-mon-a":"242.0.0.97"`),
		ct.Steady(),
		setNetwork("multiClusterService: {enabled: true, clusterID: west}"),
		reports(kit.ReasonInvalidSpec, "clusterID"),
		shows("242.0.0.97"),
		setNetwork(""),
		shows(defaultNetwork+`{"accepted":{"ipFamily":"IPv4"}}]`),
	)
}

// When more than maxStarting nodes join and no check pod ever starts, the first 20 pods are created at once and the rest later.
func TestChecksStartInBatches(t *testing.T) {
	f := newFixture(t)
	f.play(t,
		setNetwork(multus),
		do(func() {
			f.World.Step = func(context.Context) (bool, error) { return false, nil }
		}),
		ct.Step("add nodes", func(ctx context.Context, _ *ct.Fixture) error {
			for i := range maxStarting + 5 {
				f.nodes.AddNode(fmt.Sprint("new", i))
			}
			return ct.Together(ct.ReconcileFor(2), shows("<20 pods>")).Do(ctx, f.World)
		}),
		shows("<25 pods>"),
	) // pods that never start do not hold up the others
}
