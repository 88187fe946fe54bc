package integration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/controller/csi/users"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
)

// operatorNamespace is where the OperatorConfig of the tests is.
const operatorNamespace = "castellan-system"

var (
	// csiServer is separate because its controllers reconcile every namespace until the last test ends.
	csiServer envtestx.Server
	manager   struct {
		once   sync.Once
		err    error
		cancel context.CancelFunc
		done   chan error
		writes *envtestx.Writes
	}
)

// stopCSIManager must precede the stop of the API server, which waits for watches to end.
func stopCSIManager() {
	if manager.done == nil {
		return
	}
	manager.cancel()
	if err := <-manager.done; err != nil {
		fmt.Fprintln(os.Stderr, "stopping the controllers:", err)
	}
}

func csiScheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, csiv1.AddToScheme, cephv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// csiWorld is a test's namespace and an uncached client. The controllers run for all namespaces.
type csiWorld struct {
	testing.TB
	client.WithWatch
	ns string
}

func newCSIWorld(t testing.TB) *csiWorld {
	t.Helper()
	csiServer.Config(t) // a failure to start it must not use up manager.once
	manager.once.Do(func() { manager.err = startCSIManager(t) })
	if manager.err != nil {
		t.Fatalf("starting the controllers: %v", manager.err)
	}
	return &csiWorld{TB: t, WithWatch: csiServer.Client(t, csiScheme(t)), ns: csiServer.Namespace(t)}
}

func startCSIManager(t testing.TB) error {
	cfg, writes := envtestx.CountWrites(csiServer.Config(t))
	manager.writes = writes
	s := csiScheme(t)
	c := envtestx.NewClient(t, csiServer.Config(t), s)
	ctx, cancel := context.WithCancel(context.Background())
	manager.cancel = cancel
	err := c.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: operatorNamespace}})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	mgr, err := ctrl.NewManager(cfg, ctrl.Options{
		Scheme: s, Metrics: metricsserver.Options{BindAddress: "0"},
		Cache: kube.CacheOptions(kube.CacheConfig{OwnedOnly: []client.Object{&appsv1.Deployment{}, &appsv1.DaemonSet{}, &corev1.Service{}, &networkingv1.NetworkPolicy{}, &corev1.Secret{}, &corev1.ConfigMap{}}}),
	})
	if err != nil {
		return err
	}
	env, err := kit.EnvOf(mgr)
	if err != nil {
		return err
	}
	if err := store.AddIndexes(ctx, mgr.GetFieldIndexer()); err != nil {
		return err
	}
	files, err := store.New(mgr)
	if err != nil {
		return err
	}
	reader := access.Reader{Cache: env.Client, Live: env.Live, Dial: cephs.dial, Operator: pods.Operator{Namespace: operatorNamespace, Image: "castellan:1"},
		Settings: func(context.Context) (settings.Settings, error) { return settings.Default(), nil }}
	list := controller.CSI(controller.Deps{Env: env, Access: reader}, files,
		csi.Options{OperatorNamespace: operatorNamespace, ServiceAccountPrefix: "ceph-csi-operator-", OperatorImage: "registry.example/castellan:1"})
	for _, d := range append(list, kit.Define(&users.Controller{Reader: reader}, users.Options())) {
		if err := d.Register(mgr, env); err != nil {
			return err
		}
	}
	manager.done = make(chan error, 1)
	go func() { manager.done <- mgr.Start(ctx) }()
	if !mgr.GetCache().WaitForCacheSync(ctx) {
		return errors.New("the cache does not fill")
	}
	return nil
}

// eventually polls until f returns "", or fails with its last result.
func (w *csiWorld) eventually(what string, f func() string) {
	w.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for {
		problem := f()
		if problem == "" {
			return
		}
		if time.Now().After(deadline) {
			w.Fatalf("%s: %s", what, problem)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (w *csiWorld) create(objs ...client.Object) {
	w.Helper()
	for _, o := range objs {
		if o.GetNamespace() == "" {
			o.SetNamespace(w.ns)
		}
		if err := w.Create(w.Context(), o); err != nil {
			w.Fatalf("creating %s: %v", kit.Name(o), err)
		}
	}
}

func (w *csiWorld) delete(o client.Object) {
	w.Helper()
	if err := w.Delete(w.Context(), o); err != nil {
		w.Fatalf("deleting %s: %v", kit.Name(o), err)
	}
}

// change updates an object, retrying on conflict.
func change[T client.Object](w *csiWorld, obj T, f func(T)) {
	w.Helper()
	for {
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(obj), obj); err != nil {
			w.Fatalf("reading %s: %v", kit.Name(obj), err)
		}
		f(obj)
		err := w.Update(w.Context(), obj)
		if err == nil {
			return
		}
		if !apierrors.IsConflict(err) {
			w.Fatalf("updating %s: %v", kit.Name(obj), err)
		}
	}
}

func (w *csiWorld) connection(name string) *csiv1.CephConnection {
	return &csiv1.CephConnection{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: w.ns}, Spec: csiv1.CephConnectionSpec{Monitors: []string{"10.0.0.1:3300"}}}
}

func (w *csiWorld) profile(name string) *csiv1.ClientProfile {
	p := &csiv1.ClientProfile{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: w.ns}}
	p.Spec.CephConnectionRef.Name = "c"
	return p
}

// start creates a connection and profiles, and waits until they are published.
func (w *csiWorld) start(profiles ...string) {
	w.Helper()
	w.create(w.connection("c"))
	for _, name := range profiles {
		w.create(w.profile(name))
	}
	w.eventually("config.json", func() string {
		got := brief(w.files().Data[clusterconfig.ConfigKey])
		for _, name := range profiles {
			if !strings.HasPrefix(got, name) && !strings.Contains(got, " "+name) {
				return fmt.Sprintf("%q has no %s", got, name)
			}
		}
		return ""
	})
}

func (w *csiWorld) replication(name, local, remote string, pools ...string) *csiv1.ClientProfileReplication {
	r := &csiv1.ClientProfileReplication{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: w.ns},
		Spec: csiv1.ClientProfileReplicationSpec{LocalClientProfile: local, RemoteClientProfile: remote}}
	if len(pools) > 0 {
		r.Spec.RBD = &csiv1.RBDReplicationSpec{}
	}
	for i := 0; i < len(pools); i += 2 {
		r.Spec.RBD.PoolMapping = append(r.Spec.RBD.PoolMapping, csiv1.PoolMappingSpec{Name: pools[i], RemoteID: pools[i+1]})
	}
	return r
}

// nextSecond waits until objects made now are younger than those made before.
func (w *csiWorld) nextSecond() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1010 * time.Millisecond)))
}

// files reads the drivers' configuration of the namespace.
func (w *csiWorld) files() *corev1.ConfigMap {
	w.Helper()
	cm := &corev1.ConfigMap{}
	err := w.Get(w.Context(), types.NamespacedName{Namespace: w.ns, Name: clusterconfig.ConfigMapName}, cm)
	if err != nil && !apierrors.IsNotFound(err) {
		w.Fatal(err)
	}
	return cm
}

// brief is config.json as "id>remote(pool=id,...) ...", sorted.
func brief(text string) string {
	f, err := clusterconfig.Parse(text)
	if err != nil {
		return err.Error()
	}
	var parts []string
	for _, id := range f.IDs() {
		r, _, err := f.Get(id)
		if err != nil {
			return err.Error()
		}
		part := id
		if d := r.ReplicationDestination; d != nil {
			part += ">" + d.RemoteClusterID
			if d.RBD != nil {
				var pools []string
				for name, p := range d.RBD.RemotePoolMapping {
					pools = append(pools, name+"="+p.PoolID)
				}
				slices.Sort(pools)
				part += "(" + strings.Join(pools, ",") + ")"
			}
		}
		parts = append(parts, part)
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// published waits until the summary of config.json matches.
func (w *csiWorld) published(want string) {
	w.Helper()
	w.eventually("config.json", func() string {
		if got := brief(w.files().Data[clusterconfig.ConfigKey]); got != want {
			return fmt.Sprintf("%q, want %q", got, want)
		}
		return ""
	})
}

const accepted = "Ready: accepted"

func notFound(profile string) string {
	return "Rejected: rejected: ClientProfile '" + profile + "' not found"
}

func lostTo(winner, profile string) string {
	return "Rejected: rejected: another ClientProfileReplication '" + winner + "' is already active for localClientProfile '" + profile + "'"
}

// waitForPhases waits for replications to reach the expected status, given as pairs of name and
// "phase: message".
func (w *csiWorld) waitForPhases(want ...string) {
	w.Helper()
	for i := 0; i < len(want); i += 2 {
		w.eventually("replication "+want[i], func() string {
			var r csiv1.ClientProfileReplication
			if err := w.Get(w.Context(), types.NamespacedName{Namespace: w.ns, Name: want[i]}, &r); err != nil {
				return err.Error()
			}
			if got := r.Status.Phase + ": " + r.Status.Message; got != want[i+1] {
				return fmt.Sprintf("%q, want %q", got, want[i+1])
			}
			return ""
		})
	}
}

// condition waits until an object has a condition with a status and reason.
func (w *csiWorld) condition(obj client.Object, kind string, status metav1.ConditionStatus, reason string) *metav1.Condition {
	w.Helper()
	var found *metav1.Condition
	w.eventually(kit.Name(obj)+" "+kind, func() string {
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(obj), obj); err != nil {
			return err.Error()
		}
		m, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
		if err != nil {
			return err.Error()
		}
		var st struct {
			Status csiv1.CommonStatus `json:"status"`
		}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(m, &st); err != nil {
			return err.Error()
		}
		found = meta.FindStatusCondition(st.Status.Conditions, kind)
		if found == nil || found.Status != status || found.Reason != reason {
			return fmt.Sprintf("%+v, want %s %s", found, status, reason)
		}
		return ""
	})
	return found
}

// gone waits until an object does not exist.
func (w *csiWorld) gone(obj client.Object) {
	w.Helper()
	w.eventually(kit.Name(obj), func() string {
		err := w.Get(w.Context(), client.ObjectKeyFromObject(obj), obj)
		if apierrors.IsNotFound(err) {
			return ""
		}
		return fmt.Sprintf("still there: finalizers %v (%v)", obj.GetFinalizers(), err)
	})
}

// quiet fails if the controllers write anything to the namespace for a while.
func (w *csiWorld) quiet(d time.Duration) {
	w.Helper()
	time.Sleep(300 * time.Millisecond) // let what is under way end
	before := len(w.writesHere())
	time.Sleep(d)
	if after := w.writesHere(); len(after) > before {
		w.Errorf("writes without a change:\n%s", strings.Join(after[before:], "\n"))
	}
}

func (w *csiWorld) writesHere() []string {
	var here []string
	for _, line := range manager.writes.Lines() {
		if strings.Contains(line, "/namespaces/"+w.ns+"/") {
			here = append(here, line)
		}
	}
	return here
}
