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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
			ObjectMeta: metav1.ObjectMeta{Namespace: ct.Namespace, Name: "osd-" + id, Labels: map[string]string{"ceph_daemon_type": "osd", "ceph-osd-id": id}},
			Spec:       corev1.PodSpec{NodeName: "n" + id, Containers: []corev1.Container{{Name: "osd"}}},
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

func definition() *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "k8s.cni.cncf.io/v1", "kind": "NetworkAttachmentDefinition", "metadata": map[string]any{"name": "net"}}}
}

// play runs acts, each followed by two simulated minutes. A failing check is retried forever, so
// these tests cannot wait for a steady state.
func (f *fixture) play(t *testing.T, acts ...kittest.Act) {
	t.Helper()
	clock := clocktesting.NewFakePassiveClock(kittest.Epoch())
	f.World.Env.Clock = clock
	f.Store.Clock(clock.Now)
	for i, a := range append([]kittest.Act{ct.Create(definition())}, acts...) {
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

func (f *fixture) broken(what string, broken bool) kittest.Act {
	return do(func() { f.nodes.Break(what, broken) })
}

func set(spec string) kittest.Act {
	return ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) {
		cl.Spec.Network = cephv1.NetworkSpec{}
		if err := yaml.UnmarshalStrict([]byte("{"+spec+"}"), &cl.Spec.Network); err != nil {
			panic(err)
		}
	})
}

func reports(reason string, words ...string) kittest.Act {
	return ct.Expect(ct.Cluster(), names.ComponentNetwork, reason, words...)
}

// has expects words in the effective network, status.network and the number of check pods.
func has(words ...string) kittest.Act {
	return ct.Shows(func(ctx context.Context, f *ct.Fixture) string {
		cl := ct.Cluster()
		err := f.Client.Get(ctx, client.ObjectKeyFromObject(cl), cl)
		list, _ := kube.List(ctx, f.Client, &corev1.PodList{}, client.MatchingLabels{"app": network.CheckApp})
		text, _ := json.Marshal([]any{network.Effective(cl), cl.Status.Network})
		return fmt.Sprintf("%s <%d pods> %v", text, len(list.Items), err)
	}, words...)
}

const (
	multus    = "provider: multus, selectors: {public: net, cluster: net}"
	unchanged = `[{"ipFamily":"IPv4"},`
	attached  = `[{"provider":"multus"`
	failed    = "NetworkCheckFailed"
)

func TestLifecycle(t *testing.T) {
	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newFixture(t).World }, Settle: 10 * time.Second,
		Acts: []kittest.Act{
			ct.Create(definition()), set(multus), has(attached, "<0 pods>"), reports(kit.ReasonSucceeded),
			set(""), has(unchanged, "<0 pods>"), ct.Gone(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: network.CheckApp}}),
		},
	})
}

func TestBadChangesAreNotApplied(t *testing.T) {
	for _, c := range []struct{ spec, broken, reason, message string }{
		{"provider: multus, selectors: {public: typo}", "", network.ReasonNoAttachment, "selectors.public: NetworkAttachmentDefinition rook-ceph/typo"},
		{"provider: host, addressRanges: {public: [10.9.0.0/16]}", "", failed, "node n0 provides no address in 10.9.0.0/16"},
		{"provider: host, addressRanges: {cluster: [192.0.2.1/32]}", "", failed, "applied: storage node n1 provides no address"},
		{multus + ", addressRanges: {cluster: [10.20.0.0/16]}", "", failed, "addressRanges.cluster"},
		{"ipFamily: IPv6", "", kit.ReasonInvalidSpec, "mon a has the address 192.0.2.1"},
		{multus, "multus n1", failed, "storage node n1 cannot be checked"},
		{multus, "host routes n2", failed, "node n2 cannot reach a test pod on n0"},
		{multus, "pod routes n0", failed, "an OSD that is not updated yet cannot reach"},
		{multus, "operator routes", failed, "useOperatorHostNetwork"},
	} {
		t.Run(c.message, func(t *testing.T) {
			f := newFixture(t)
			repair, want := set(""), unchanged
			if c.broken != "" {
				repair, want = f.broken(c.broken, false), attached
			}
			f.play(t, ct.Together(f.broken(c.broken, c.broken != ""), set(c.spec)), reports(c.reason, c.message), has(unchanged),
				repair, has(want, "<0 pods>"), reports(kit.ReasonSucceeded), ct.Steady())
		})
	}
}

func TestDualStackIsAcceptedWithAWarning(t *testing.T) {
	f := newFixture(t)
	f.play(t, set(""), set("dualStack: true"), has(`[{"ipFamily":"IPv4","dualStack":true}`, `"selectPodIP":true`, "<0 pods>"), reports(kit.ReasonSucceeded),
		ct.Shows(func(context.Context, *ct.Fixture) string { return fmt.Sprint(f.Events.Take()) }, "kernel's RBD and CephFS clients"), ct.Steady())
}

func TestDualStackWaitsForKernelMounts(t *testing.T) {
	volume := func(name, driver, mounter, namespace string) kittest.Act {
		pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
			Driver: driver + ".csi.ceph.com", VolumeAttributes: map[string]string{"mounter": mounter}, NodeStageSecretRef: &corev1.SecretReference{Namespace: namespace},
		}
		return ct.Step("create "+name, func(ctx context.Context, f *ct.Fixture) error { return f.Client.Create(ctx, pv) })
	}
	newFixture(t).play(t, set(""), ct.Together(volume("a", "rbd", "rbd-nbd", ct.Namespace), volume("b", "cephfs", "fuse", ct.Namespace), volume("c", "rbd", "", "other"),
		volume("d", "rbd", "", ct.Namespace), volume("e", "cephfs", "", ct.Namespace)),
		set("dualStack: true"), reports("KernelMounts", "PersistentVolumes: d, e"), has(unchanged), set(""), reports(kit.ReasonSucceeded))
}

func TestSkippingCoversOneChange(t *testing.T) {
	f := newFixture(t)
	f.intercept = func(string) (string, error) { return "", errors.New("timed out") }
	f.play(t, set(multus), reports("MonsNotReady", names.SkipNetworkCheckAnnotation+"=2"), has(unchanged),
		ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{names.SkipNetworkCheckAnnotation: strconv.FormatInt(cl.Generation, 10)}
		}), has(attached), set(""), has(attached))
}

func TestUnconnectedNodesAreNamed(t *testing.T) {
	f := newFixture(t)
	f.play(t, set(multus), reports(kit.ReasonSucceeded),
		f.broken("host routes n3", true), do(func() { f.nodes.AddNode("n3") }), reports(network.ReasonUnreachable, "node n3 cannot reach osd.0 on n0"),
		f.broken("host routes n3", false), reports(kit.ReasonSucceeded),
		f.broken("host routes n1", true), ct.Step("reboot", func(ctx context.Context, _ *ct.Fixture) error {
			n := &corev1.Node{}
			err := f.Client.Get(ctx, client.ObjectKey{Name: "n1"}, n)
			n.Status.NodeInfo.BootID = "second"
			return cmp.Or(err, f.Client.Status().Update(ctx, n))
		}), reports(network.ReasonUnreachable, "node n1 cannot reach osd.1 on n1"),
		do(func() { f.nodes.Kill("n1") }), reports(kit.ReasonSucceeded),
		ct.Delete(definition()), reports(network.ReasonNoAttachment), has(attached))
}

func TestEncryptionWaitsForMsgr1Clients(t *testing.T) {
	f, protocol := newFixture(t), "v1"
	f.intercept = func(prefix string) (string, error) {
		return map[string]string{
			"quorum_status": `{"quorum":[0],"quorum_names":["a"],"monmap":{"mons":[{"name":"a","public_addrs":{"addrvec":[{"type":"v1","addr":"192.0.2.1:6789"}]}}]}}`,
			"sessions": `[{"entity_name":"","con_type":"mon","socket_addr":{"type":"none","addr":"(unrecognized address family 0)","nonce":0}},
{"entity_name":"client.csi-rbd-node","con_type":"client","socket_addr":{"type":"` + protocol + `","addr":"192.0.2.3:0","nonce":3376684179}}]`,
		}[prefix], nil
	}
	f.play(t, set("connections: {encryption: {enabled: true}}"), reports("ClientsUseMsgr1", "client.csi-rbd-node at 192.0.2.3"), has(unchanged),
		do(func() { protocol = "any" }), reports(kit.ReasonSucceeded), has(`[{"connections":{"encryption"`))
}

// Such a cluster runs on IPv6 through its Ceph options, and its daemons would find no IPv4 address.
func TestEncryptionKeepsTheAddresses(t *testing.T) {
	f := newFixture(t)
	f.play(t, ct.Step("IPv6 only", func(ctx context.Context, _ *ct.Fixture) error {
		n := &corev1.Node{}
		err := f.Client.Get(ctx, client.ObjectKey{Name: "n1"}, n)
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "fd00::1"}}
		f.intercept = func(prefix string) (string, error) { return map[string]string{"sessions": "[]"}[prefix], nil }
		return cmp.Or(err, f.Client.Status().Update(ctx, n))
	}), set("connections: {encryption: {enabled: true}}"), has(`,{"accepted":{"connections":{"encryption":{"enabled":true}},"ipFamily":"IPv4"}}]`))
}

// monService is the Service of mon a, whose address in the monmap is 192.0.2.1.
func monService(ip string) *corev1.Service {
	return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph-mon-a", Labels: map[string]string{"mon": "a"}}, Spec: corev1.ServiceSpec{ClusterIP: ip}}
}

func TestExportWaitsForClientNodes(t *testing.T) {
	f := newFixture(t)
	f.play(t, ct.Create(monService("192.0.2.1")), f.broken("host routes n2", true),
		set("multiClusterService: {enabled: true, clusterID: east}"), reports(failed, "node n2 cannot reach the export of mon a"), has(unchanged),
		f.broken("host routes n2", false), reports(kit.ReasonSucceeded), has("<0 pods>"))
}

// Correcting the clusterID of an adopted cluster means turning the export off first.
func TestUnresolvedExportOfAMonIsKept(t *testing.T) {
	export := &unstructured.Unstructured{Object: map[string]any{"apiVersion": exportAPI, "kind": "ServiceExport", "metadata": map[string]any{"name": "rook-ceph-mon-a"}}}
	kept := ct.Verify(export, func(*unstructured.Unstructured) error { return nil })
	newFixture(t).play(t, ct.Create(monService("10.96.0.1")), ct.Create(export),
		set("multiClusterService: {enabled: true, clusterID: typo}"),
		ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{names.SkipNetworkCheckAnnotation: "2"}
		}),
		set(""), has(unchanged, `"rook-ceph-mon-a":"192.0.2.1"`), kept,
		ct.Edit(monService(""), func(s *corev1.Service) { s.Labels = nil }), kept)
}

func TestWrongClusterIDIsNotApplied(t *testing.T) {
	newFixture(t).play(t, ct.Create(monService("192.0.2.1")),
		set("multiClusterService: {enabled: true, clusterID: typo}"), reports("ExportNotResolved", "typo.rook-ceph-mon-a.rook-ceph.svc.clusterset.local"), has(unchanged),
		set("multiClusterService: {enabled: true, clusterID: east}"), reports(kit.ReasonSucceeded), has(`"rook-ceph-mon-a":"242.0.0.97"`), ct.Steady(),
		set("multiClusterService: {enabled: true, clusterID: west}"), reports(kit.ReasonInvalidSpec, "clusterID"), has("242.0.0.97"),
		set(""), has(unchanged+`{"accepted":{"ipFamily":"IPv4"}}]`))
}

func TestChecksStartInBatches(t *testing.T) {
	f := newFixture(t)
	f.play(t, set(multus), do(func() {
		f.World.Step = func(context.Context) (bool, error) { return false, nil }
	}), ct.Step("add nodes", func(ctx context.Context, _ *ct.Fixture) error {
		for i := range maxStarting + 5 {
			f.nodes.AddNode(fmt.Sprint("new", i))
		}
		return ct.Together(ct.ReconcileFor(2), has("<20 pods>")).Do(ctx, f.World)
	}), has("<25 pods>")) // pods that never start do not hold up the others
}
