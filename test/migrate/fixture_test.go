// Package migrate tests the migration from Rook and back: all controllers against the cluster of
// package rook, `kubectl castellan migrate check`, and the commands of the guide.
package migrate

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rook"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

const (
	ns       = "rook-ceph"
	oldImage = "quay.io/ceph/ceph:v20.2.4"
	newImage = "quay.io/ceph/ceph:v20.2.5"
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	os.Exit(m.Run())
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// fixture is three nodes with one disk each, and an operator that runs only during reconcile. The embedded Builder creates what Rook
// would have left. It also provides T, Client, Sim, and Cluster, which is the CephCluster that Core creates.
type fixture struct {
	*rook.Builder
	ceph *backend
	// store is the in-memory API server, or nil on a real one.
	store *kittest.Store
	// operator is the controllers' client. On a real API server, it has only the operator's RBAC.
	operator client.Client
	// now is the time at which the next reconcile begins. A test advances it to let time pass.
	now time.Time

	// allCSI runs every CSI controller. Without it, only csi-driver runs.
	allCSI bool
	// writeCSI also reconciles the ConfigMap ceph-csi-config. It needs allCSI.
	writeCSI bool
	// onlyCSI leaves out the controllers of Ceph, which are slow on a real API server.
	onlyCSI bool
	// operatorSettings are the operator's settings, by their keys in rook-ceph-operator-config.
	operatorSettings map[string]string
	// onlyKind, if set, leaves out the controllers of all other kinds, except the writers of the drivers' ConfigMap, and
	// for bucket claims the expiry of their buckets.
	onlyKind string
}

// backend is the fake Ceph with its tools and gateways. It records their changes.
type backend struct {
	rgwtest.Cluster
	changes []string
}

// Run runs a tool such as radosgw-admin, and records the call unless it only reads.
func (b *backend) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	if !slices.ContainsFunc(call.Args, func(arg string) bool {
		return slices.Contains([]string{"get", "info", "list", "ls", "status", "dump"}, arg)
	}) {
		b.changes = append(b.changes, call.Program+" "+strings.Join(call.Args, " "))
	}
	return b.Cluster.Run(ctx, call)
}

// record notes each request to the gateway that is not a read. It returns nil, so that the gateway still answers the request.
func (b *backend) record(r rgwtest.Request) *rgwtest.Response {
	if r.Method != http.MethodGet && r.Method != http.MethodHead && !strings.Contains(string(r.Body), "Action=Get") {
		b.changes = append(b.changes, fmt.Sprintf("%s /%s/%s %v %s", r.Method, r.Bucket, r.Key, r.Query, r.Body))
	}
	return nil
}

// takeChanges returns the mutations since the previous call.
func (b *backend) takeChanges() []string {
	list := b.changes
	for _, sent := range b.Commands() {
		if sent.Mutating {
			list = append(list, sent.Command)
		}
	}

	b.changes = nil
	b.Reset()
	return list
}

// newFixture returns a fixture on an in-memory API server, with Ceph 20.2.4. It has no cluster until Core is called.
func newFixture(t *testing.T) *fixture { return newFixtureOn(t, nil, "20.2.4") }

// newFixtureOn uses the API server of c, or an in-memory one if c is nil.
func newFixtureOn(t *testing.T, c client.Client, cephVersion string) *fixture {
	image := "quay.io/ceph/ceph:v" + cephVersion
	fake := cephtest.New(t, cephtest.FSID(operator.FSID), cephtest.Release(cephVersion))

	f := &fixture{ceph: &backend{Cluster: rgwtest.Cluster{Cluster: fake, T: t}}, now: time.Now()}
	newSim := sim.Stepped
	if c == nil {
		f.store = must(kittest.NewStore(operator.Scheme(t)))
		f.now = kittest.Epoch().Add(24 * time.Hour)
		newSim = sim.InMemory
		c = f.store.Client()
	}

	f.operator = c
	f.Builder = &rook.Builder{T: t, Client: c, Ceph: f.ceph, Sim: newSim(t, c, ns, fake), Manager: "rook", Cluster: cluster()}
	f.check(yaml.UnmarshalStrict([]byte(`{cephVersion: {image: "`+image+`"}, dataDirHostPath: /var/lib/rook, mon: {count: 3}, mgr: {count: 2, modules: [{name: rook}]},
  disruptionManagement: {managePodBudgets: true}, security: {cephx: {csi: {keyType: aes}}}, dashboard: {enabled: true, ssl: true},
  healthCheck: {daemonHealth: {osd: {interval: 60s}, status: {interval: 60s}}, muteHealthWarning: {AUTH_INSECURE_KEYS_ALLOWED: {policy: mute}}},
  storage: {useAllDevices: true, nodes: [{name: node1}, {name: node2}, {name: node3}]}}`), &f.Cluster.Spec))

	gateway := rook.NewGateway()
	f.Gateway = gateway
	gateway.Extensions = slices.Insert(gateway.Extensions, 0, f.ceph.record)

	f.Sim.Versions = map[string]string{image: cephVersion, newImage: "20.2.5"}
	for _, node := range f.Cluster.Spec.Storage.Nodes {
		f.Sim.AddNode(node.Name)
		f.Sim.AddDisk(node.Name, "sdb")
	}
	return f
}

// withEveryKind returns an in-memory fixture with Rook's manifests and a cluster of every kind.
func withEveryKind(t *testing.T) *fixture {
	f := newFixture(t)
	f.install("common", "operator", "csi-operator")
	f.Everything("sdb")
	return f
}

// install creates the objects of Rook's manifests.
func (f *fixture) install(files ...string) {
	for _, file := range files {
		for doc := range strings.SplitSeq(string(must(os.ReadFile("testdata/rook/templates/"+file+".yaml"))), "\n---\n") {
			f.create(strings.ReplaceAll(doc, "docker.io/rook/ceph:v1.20.6", f.Image()))
		}
	}
}

// useFreshCopy points f.Client at a new copy of the store, so that a test case does not see the changes of the previous one.
// The operator keeps the original store, so this suits only cases that do not call reconcile.
func (f *fixture) useFreshCopy() { f.Client = f.store.Fork().Client() }

func (f *fixture) check(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

func (f *fixture) equal(what string, want, got any) {
	f.T.Helper()
	if d := cmp.Diff(want, got); d != "" {
		f.T.Errorf("%s (-want +got):\n%s", what, d)
	}
}

// reconcile runs the operator until nothing changes any more.
func (f *fixture) reconcile() {
	f.T.Helper()
	w := &kittest.World{
		TrustInputs: testlevel.Quick() || f.onlyKind != "",
		Start:       f.now,
		Step:        f.Sim.Step,
		KeyReader:   f.Client,
		Env:         kit.Env{Client: operator.AsCached(f.operator, operator.Cache(f.T, ns)), Live: f.operator},
	}
	if f.store != nil {
		w.Time = f.store.Clock
	}

	deps := controller.Deps{Env: w.Env, Random: operator.FixedRandom{}, Gateways: f.Gateway, Access: access.Reader{
		Cache: inNamespace{w.Env.Client}, Live: f.operator, Operator: pods.Operator{Namespace: ns, Image: "castellan:test", Version: "test"},
		Dial: func(string, conn.Config) ceph.Commander { return f.ceph },
	}}
	parsed, _ := settings.Parse(f.operatorSettings)
	deps.Access.Settings = func(context.Context) (settings.Settings, error) { return parsed, nil }
	deps.Peers = func(cfg conn.Config) (ceph.Commander, func()) { return f.ceph.As(cfg.User, cfg.Key), func() {} }

	// By default, only csi-driver runs. The adoption of the other CSI controllers is tested in their own package.
	drivers := slices.DeleteFunc(controller.CSI(deps, store.Direct(f.operator, f.operator), csi.Options{OperatorNamespace: ns, OperatorImage: "castellan:test"}),
		func(d kit.Definition) bool {
			unwanted := !f.allCSI && d.Options.Name != "csi-driver"
			needsIndex := d.Options.Name == "csi-connection" || d.Options.Name == "csi-profile" // a real API server has none
			return unwanted || needsIndex && f.store == nil
		})
	if !f.onlyCSI {
		drivers = slices.Concat(controller.Ceph(deps), drivers)
	}
	for _, d := range drivers {
		kind := kit.KindOf(d.Primary)
		purgesBuckets := f.onlyKind == "ObjectBucketClaim" && kind == "ObjectBucket"
		if f.onlyKind != "" && kind != f.onlyKind && kind != "ConfigMap" && !purgesBuckets {
			continue
		}

		if f.writeCSI && (d.Options.Name == "csi-config" || d.Options.Name == "csi-mapping-config") {
			d.Options.Keys = func(context.Context, client.Reader) ([]kit.Key, error) {
				return []kit.Key{{Namespace: ns, Name: "ceph-csi-config"}}, nil
			}
		}
		w.Drivers = append(w.Drivers, func(env kit.Env) kittest.Runner { return kittest.RunnerOf(d, env) })
	}

	_, err := kittest.Play(f.T, kittest.Scenario{
		World: func(testing.TB) *kittest.World { return w }, Settle: 6 * time.Second, Rounds: 300,
		Acts: []kittest.Act{{Name: "start", Do: func(context.Context, *kittest.World) error { return nil }}},
	}, 0, kittest.Before)
	f.check(err)
	f.now = w.Env.Clock.Now()
}

// inNamespace answers a list that RBAC forbids cluster-wide as a cache of one namespace would.
type inNamespace struct{ client.Reader }

func (r inNamespace) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := r.Reader.List(ctx, list, opts...); !apierrors.IsForbidden(err) {
		return err
	}
	return r.Reader.List(ctx, list, append(opts, client.InNamespace(ns))...)
}

func meta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }
func cluster() *cephv1.CephCluster       { return &cephv1.CephCluster{ObjectMeta: meta("rook-ceph")} }

// daemon returns a reference to the Deployment "rook-ceph-" + name.
func daemon(name string) *appsv1.Deployment {
	return &appsv1.Deployment{ObjectMeta: meta("rook-ceph-" + name)}
}
func configMap(name string) *corev1.ConfigMap { return &corev1.ConfigMap{ObjectMeta: meta(name)} }

// get reads obj into itself and returns it. It ends the test if obj does not exist, so tests also call it only to check that.
func (f *fixture) get[T client.Object](obj T) T {
	f.T.Helper()
	f.check(f.Client.Get(f.T.Context(), client.ObjectKeyFromObject(obj), obj))
	return obj
}

// list returns the objects of a kind in the cluster's namespace.
func (f *fixture) list[T client.Object](kind T) (all []T) {
	for _, obj := range must(kube.Objects(f.T.Context(), f.Client, f.Client.Scheme(), kind, client.InNamespace(ns))) {
		all = append(all, obj.(T))
	}
	return all
}

func (f *fixture) create(manifest string) {
	f.T.Helper()
	u := &unstructured.Unstructured{}
	f.check(yaml.Unmarshal([]byte(manifest), u))
	f.check(f.Client.Create(f.T.Context(), u))
}

// patch applies a merge patch, written as the fields of a YAML mapping.
// If they begin with "status:", it patches the status.
func (f *fixture) patch(obj client.Object, fields string) {
	f.T.Helper()
	patch := client.RawPatch(types.MergePatchType, must(yaml.YAMLToJSON([]byte("{"+fields+"}"))))
	if strings.HasPrefix(fields, "status:") {
		f.check(f.Client.Status().Patch(f.T.Context(), obj, patch))
	} else {
		f.check(f.Client.Patch(f.T.Context(), obj, patch))
	}
}

// workloads returns a fingerprint of each Deployment and DaemonSet except the operators. It changes when the workload's pods would
// be replaced. Pass the result to restarted.
func (f *fixture) workloads() map[string]string {
	all := map[string]string{}
	for _, d := range f.list(&appsv1.Deployment{}) {
		all[d.Name] = string(d.UID) + pods.Hash(d.Spec.Template, "")
	}

	for _, d := range f.list(&appsv1.DaemonSet{}) {
		all[d.Name] = string(d.UID) + pods.Hash(d.Spec.Template, "")
	}

	delete(all, "rook-ceph-operator")
	delete(all, "ceph-csi-controller-manager")
	return all
}

// restarted names the workloads that were created, changed or deleted, sorted and without "rook-ceph-".
func (f *fixture) restarted(before map[string]string) string {
	now := f.workloads()
	all := sets.List(sets.KeySet(now).Union(sets.KeySet(before)))
	changed := slices.DeleteFunc(all, func(name string) bool { return now[name] == before[name] })
	return strings.ReplaceAll(strings.Join(changed, " "), "rook-ceph-", "")
}

// clientView returns what daemons and clients depend on: keys, addresses, CSI configuration and disruption budgets.
func (f *fixture) clientView() map[string]any {
	view := map[string]any{}
	for _, s := range f.list(&corev1.Secret{}) {
		for key, value := range s.Data {
			view[kit.Name(s)+" "+key] = cephx.Version(&corev1.Secret{Data: map[string][]byte{key: value}})
		}
	}

	for _, s := range f.list(&corev1.Service{}) {
		view[kit.Name(s)] = []any{s.UID, s.Spec.ClusterIP, s.Spec.Ports}
	}

	for _, cm := range f.list(&corev1.ConfigMap{}) {
		if strings.HasPrefix(cm.Name, "rook-ceph-nfs-") {
			continue // adoption rewrites it
		}
		for key, value := range cm.Data {
			view[kit.Name(cm)+" "+key] = slices.Sorted(strings.SplitSeq(value, ",")) // Rook lists mons in any order
		}
	}

	for _, c := range f.list(&csiv1.CephConnection{}) {
		view[kit.Name(c)] = slices.Sorted(slices.Values(c.Spec.Monitors))
	}

	for _, p := range f.list(&csiv1.ClientProfile{}) {
		if rbd := p.Spec.Rbd; rbd != nil && rbd.CephCsiSecrets != nil {
			rbd.CephCsiSecrets.NodePublishSecret = corev1.SecretReference{} // adoption adds it
		}
		view[kit.Name(p)] = p.Spec
	}

	for _, d := range must(kube.List(f.T.Context(), f.Client, &storagev1.CSIDriverList{})).Items {
		if f.Before(18) { // taking over Rook's own CSI pods turns podInfoOnMount on
			d.Spec.PodInfoOnMount = nil
		}
		view[kit.Name(&d)] = []any{d.UID, d.Spec}
	}

	daemons := f.list(&appsv1.Deployment{})
	for _, b := range f.list(&policyv1.PodDisruptionBudget{}) { // their selectors change, but not what they protect
		protected := []any{b.Spec.MinAvailable, b.Spec.MaxUnavailable}
		for _, d := range daemons {
			if must(metav1.LabelSelectorAsSelector(b.Spec.Selector)).Matches(labels.Set(d.Spec.Template.Labels)) {
				protected = append(protected, d.Name)
			}
		}
		view[kit.Name(b)] = protected
	}
	return view
}

// expectReady checks that Castellan, and not only Rook, has found every resource to be ready.
func (f *fixture) expectReady() {
	f.T.Helper()
	for _, kind := range append(child.Kinds(), cluster(), &cephv1.CephCOSIDriver{}, &bucketv1alpha1.ObjectBucketClaim{}) {
		for _, obj := range f.list(kind) {
			status, _ := must(runtime.DefaultUnstructuredConverter.ToUnstructured(obj))["status"].(map[string]any)
			conditions, _ := status["conditions"].([]any)
			readyPhase := status["phase"] == "Ready" || status["phase"] == "Bound"
			readyCondition := slices.ContainsFunc(conditions, func(c any) bool {
				return strings.Contains(fmt.Sprint(c), "reason:ReconcileSucceeded status:True type:Ready")
			})
			if !readyPhase || !readyCondition {
				f.T.Errorf("%s is not ready: %v", kit.Name(obj), status)
			}
		}
	}
}
