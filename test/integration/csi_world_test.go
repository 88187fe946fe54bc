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

// This file is the fixture of the CSI tests. The CSI controllers turn CephConnections, ClientProfiles and
// ClientProfileReplications into the ConfigMap that the drivers read, whose main file is config.json.

// operatorNamespace is where the OperatorConfig of the tests is.
const operatorNamespace = "castellan-system"

var (
	// csiServer is separate because its controllers reconcile every namespace until the last test ends.
	csiServer envtestx.Server
	// manager runs the CSI controllers. The first test that needs them starts it, and TestMain stops it.
	manager struct {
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

	err := c.Create(ctx, &corev1.Namespace{Name: operatorNamespace})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}

	ownedOnly := []client.Object{
		&appsv1.Deployment{}, &appsv1.DaemonSet{}, &corev1.Service{}, &networkingv1.NetworkPolicy{}, &corev1.Secret{}, &corev1.ConfigMap{},
	}
	mgr, err := ctrl.NewManager(cfg, ctrl.Options{
		Scheme:  s,
		Metrics: metricsserver.Options{BindAddress: "0"},
		Cache:   kube.CacheOptions(kube.CacheConfig{OwnedOnly: ownedOnly}),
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
func (world *csiWorld) eventually(what string, f func() string) {
	world.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for {
		problem := f()
		if problem == "" {
			return
		}
		if time.Now().After(deadline) {
			world.Fatalf("%s: %s", what, problem)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (world *csiWorld) create(objs ...client.Object) {
	world.Helper()
	for _, o := range objs {
		if o.GetNamespace() == "" {
			o.SetNamespace(world.ns)
		}
		if err := world.Create(world.Context(), o); err != nil {
			world.Fatalf("creating %s: %v", kit.Name(o), err)
		}
	}
}

func (world *csiWorld) delete(o client.Object) {
	world.Helper()
	if err := world.Delete(world.Context(), o); err != nil {
		world.Fatalf("deleting %s: %v", kit.Name(o), err)
	}
}

// update reads obj, changes it with f and writes it, retrying on conflict.
func (world *csiWorld) update[T client.Object](obj T, f func(T)) {
	world.Helper()
	for {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(obj), obj); err != nil {
			world.Fatalf("reading %s: %v", kit.Name(obj), err)
		}
		f(obj)
		err := world.Update(world.Context(), obj)
		if err == nil {
			return
		}
		if !apierrors.IsConflict(err) {
			world.Fatalf("updating %s: %v", kit.Name(obj), err)
		}
	}
}

func (world *csiWorld) connection(name string) *csiv1.CephConnection {
	return &csiv1.CephConnection{Name: name, Namespace: world.ns, Spec: csiv1.CephConnectionSpec{Monitors: []string{"10.0.0.1:3300"}}}
}

// profile returns a ClientProfile that uses the connection "c".
func (world *csiWorld) profile(name string) *csiv1.ClientProfile {
	p := &csiv1.ClientProfile{Name: name, Namespace: world.ns}
	p.Spec.CephConnectionRef.Name = "c"
	return p
}

// createProfiles creates the connection "c" and profiles that use it, and waits until they are in config.json.
func (world *csiWorld) createProfiles(profiles ...string) {
	world.Helper()
	world.create(world.connection("c"))
	for _, name := range profiles {
		world.create(world.profile(name))
	}
	world.eventually("config.json", func() string {
		got := summarizeConfig(world.configMap().Data[clusterconfig.ConfigKey])
		for _, name := range profiles {
			if !strings.HasPrefix(got, name) && !strings.Contains(got, " "+name) {
				return fmt.Sprintf("%q has no %s", got, name)
			}
		}
		return ""
	})
}

// poolMapping maps the name of a local pool to the ID of a pool in the remote cluster.
type poolMapping = csiv1.PoolMappingSpec

// replicationSpec names the local and the remote ClientProfile of a replication, and its pools.
type replicationSpec struct {
	local, remote string
	pools         []poolMapping
}

func (world *csiWorld) replication(name string, spec replicationSpec) *csiv1.ClientProfileReplication {
	r := &csiv1.ClientProfileReplication{
		Name: name, Namespace: world.ns,
		Spec: csiv1.ClientProfileReplicationSpec{LocalClientProfile: spec.local, RemoteClientProfile: spec.remote},
	}
	if len(spec.pools) > 0 {
		r.Spec.RBD = &csiv1.RBDReplicationSpec{PoolMapping: spec.pools}
	}
	return r
}

// waitForNextSecond waits until new objects get a later creationTimestamp, which counts whole seconds, than existing
// ones.
func (world *csiWorld) waitForNextSecond() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1010 * time.Millisecond)))
}

// configMap reads the ConfigMap with the drivers' configuration. It is empty if it does not exist.
func (world *csiWorld) configMap() *corev1.ConfigMap {
	world.Helper()
	cm := &corev1.ConfigMap{}
	err := world.Get(world.Context(), types.NamespacedName{Namespace: world.ns, Name: clusterconfig.ConfigMapName}, cm)
	if err != nil && !apierrors.IsNotFound(err) {
		world.Fatal(err)
	}
	return cm
}

// summarizeConfig returns the profiles in config.json, sorted and separated by spaces. "p" is a profile without a
// destination, "p>r" one that replicates to the remote profile r, and "p>r(a=1)" also maps the pool a to the remote
// pool ID 1.
func summarizeConfig(text string) string {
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

// waitForConfig waits until summarizeConfig returns want.
func (world *csiWorld) waitForConfig(want string) {
	world.Helper()
	world.eventually("config.json", func() string {
		if got := summarizeConfig(world.configMap().Data[clusterconfig.ConfigKey]); got != want {
			return fmt.Sprintf("%q, want %q", got, want)
		}
		return ""
	})
}

// accepted, notFound and lostTo are statuses of a replication, for waitForPhase.
const accepted = "Ready: accepted"

func notFound(profile string) string {
	return "Rejected: rejected: ClientProfile '" + profile + "' not found"
}

func lostTo(winner, profile string) string {
	return "Rejected: rejected: another ClientProfileReplication '" + winner + "' is already active for localClientProfile '" + profile + "'"
}

// waitForPhase waits until the named replication has the status want, given as "phase: message".
func (world *csiWorld) waitForPhase(name, want string) {
	world.Helper()
	world.eventually("replication "+name, func() string {
		var r csiv1.ClientProfileReplication
		if err := world.Get(world.Context(), types.NamespacedName{Namespace: world.ns, Name: name}, &r); err != nil {
			return err.Error()
		}
		if got := r.Status.Phase + ": " + r.Status.Message; got != want {
			return fmt.Sprintf("%q, want %q", got, want)
		}
		return ""
	})
}

// waitForCondition waits until an object has a condition with a status and reason. It refreshes obj, and returns the
// condition.
func (world *csiWorld) waitForCondition(obj client.Object, kind string, status metav1.ConditionStatus, reason string) *metav1.Condition {
	world.Helper()
	var found *metav1.Condition
	world.eventually(kit.Name(obj)+" "+kind, func() string {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(obj), obj); err != nil {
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

// waitUntilGone waits until an object does not exist.
func (world *csiWorld) waitUntilGone(obj client.Object) {
	world.Helper()
	world.eventually(kit.Name(obj), func() string {
		err := world.Get(world.Context(), client.ObjectKeyFromObject(obj), obj)
		if apierrors.IsNotFound(err) {
			return ""
		}
		return fmt.Sprintf("still there: finalizers %v (%v)", obj.GetFinalizers(), err)
	})
}

// expectNoWritesFor fails if the controllers write anything to the namespace for a while.
func (world *csiWorld) expectNoWritesFor(d time.Duration) {
	world.Helper()
	time.Sleep(300 * time.Millisecond) // let what is under way end
	before := len(world.writesInNamespace())
	time.Sleep(d)
	if after := world.writesInNamespace(); len(after) > before {
		world.Errorf("writes without a change:\n%s", strings.Join(after[before:], "\n"))
	}
}

func (world *csiWorld) writesInNamespace() []string {
	var here []string
	for _, line := range manager.writes.Lines() {
		if strings.Contains(line, "/namespaces/"+world.ns+"/") {
			here = append(here, line)
		}
	}
	return here
}
