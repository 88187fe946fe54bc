package kit_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

var server = envtestx.Server{CRDs: []*apiextensionsv1.CustomResourceDefinition{keepCRD()}, NoRepositoryCRDs: true}

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard()) // faults are injected by the hundred
	os.Exit(envtestx.Main(m, &server))
}

// removeKeepFinalizers lets the Keeps that a test has left be deleted.
func removeKeepFinalizers(t testing.TB, c client.Client, ns string) {
	list := &KeepList{}
	if err := c.List(context.Background(), list, client.InNamespace(ns)); err != nil {
		t.Log(err)
	}

	for i := range list.Items {
		list.Items[i].Finalizers = nil
		if err := c.Update(context.Background(), &list.Items[i]); client.IgnoreNotFound(err) != nil {
			t.Log(err)
		}
	}
}

// realBench is a manager with the sample controller on a real API server.
type realBench struct {
	*testing.T
	ns         string
	client     client.Client    // the test's own; its writes are not recorded
	writes     *envtestx.Writes // the manager's
	depot      *depot
	keeper     *keeper
	reconciles atomic.Int64 // calls of Observe
}

func newRealBench(t *testing.T, changeOptions func(*kit.Options)) *realBench {
	t.Helper()
	scheme := keepScheme(t)
	bench := &realBench{T: t, ns: server.Namespace(t), client: server.Client(t, scheme), depot: newDepot()}
	cfg, writes := envtestx.CountWrites(server.Config(t))
	bench.writes = writes
	skipNameValidation := true
	mgr, err := ctrl.NewManager(cfg, ctrl.Options{
		Scheme:     scheme,
		Metrics:    metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: &skipNameValidation},
		Cache: kube.CacheOptions(kube.CacheConfig{
			Namespaces: []string{bench.ns},
			OwnedOnly:  []client.Object{&corev1.Secret{}, &appsv1.Deployment{}},
		}),
	})
	if err != nil {
		t.Fatal(err)
	}

	env, err := kit.EnvOf(mgr)
	if err != nil {
		t.Fatal(err)
	}

	bench.keeper = &keeper{client: mgr.GetClient(), depot: bench.depot}
	bench.keeper.observe = func(ctx context.Context, k *Keep) (keepState, error) {
		bench.reconciles.Add(1)
		plain := keeper{client: mgr.GetClient(), depot: bench.depot}
		return plain.Observe(ctx, k)
	}

	opt := keepOptions()
	opt.Owns = []kit.Object{&appsv1.Deployment{}}
	if changeOptions != nil {
		changeOptions(&opt)
	}

	must(t, kit.Register(mgr, env, bench.keeper, opt))
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- mgr.Start(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-stopped; err != nil {
			t.Errorf("the manager: %v", err)
		}

		removeKeepFinalizers(t, bench.client, bench.ns)
	})
	return bench
}

// waitUntil polls ok, and makes Deployments ready meanwhile.
func (b *realBench) waitUntil(what string, ok func() bool) {
	b.Helper()
	deadline := time.Now().Add(60 * time.Second)

	for time.Now().Before(deadline) {
		if _, err := servePods(b.Context(), b.client, b.ns); err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
			b.Fatal(err)
		}
		if ok() {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}

	b.Fatalf("timed out after 60 s waiting for %q; status %+v, writes %v", what, b.get().Status, b.writes.Lines())
}

// get returns the Keep "a", or an empty one if it does not exist.
func (b *realBench) get() *Keep {
	b.Helper()
	k := &Keep{}
	if err := b.client.Get(b.Context(), key(b.ns, "a"), k); client.IgnoreNotFound(err) != nil {
		b.Fatal(err)
	}
	return k
}

func (b *realBench) create(k *Keep) {
	b.Helper()
	must(b.T, b.client.Create(b.Context(), k))
}

// hasCondition returns a test for waitUntil. An empty reason matches any.
func (b *realBench) hasCondition(kind string, status metav1.ConditionStatus, reason string) func() bool {
	return func() bool {
		for _, c := range b.get().Status.Conditions {
			if c.Type == kind {
				return c.Status == status && (reason == "" || c.Reason == reason)
			}
		}
		return false
	}
}

// waitUntilIdle waits until no reconcile has run for a while.
func (b *realBench) waitUntilIdle() {
	b.Helper()

	for last := int64(-1); last != b.reconciles.Load(); {
		last = b.reconciles.Load()
		time.Sleep(500 * time.Millisecond)
	}
}

func TestManagerLifecycle(t *testing.T) {
	testlevel.Integration(t)
	bench := newRealBench(t, nil)
	bench.create(newKeep(bench.ns, "a", 2))
	bench.waitUntil("Ready", bench.hasCondition("Ready", metav1.ConditionTrue, kit.ReasonSucceeded))
	bench.waitUntilIdle()

	t.Run("a reconcile in steady state writes nothing", func(t *testing.T) {
		bench.writes.Reset()
		before := bench.reconciles.Load()
		for i := range 5 {
			// A user's label triggers a reconcile but no write.
			k := bench.get()
			k.Labels = map[string]string{"touched": string(rune('a' + i))}
			must(t, bench.client.Update(t.Context(), k))
			time.Sleep(200 * time.Millisecond)
		}
		bench.waitUntilIdle()
		if bench.reconciles.Load() == before {
			t.Fatal("the label changes triggered no reconcile")
		}
		if w := bench.writes.Lines(); len(w) > 0 {
			t.Errorf("%d reconciles wrote %v, want no writes", bench.reconciles.Load()-before, w)
		}
	})

	t.Run("the user's fields stay, and the controller's are restored", func(t *testing.T) {
		d := &appsv1.Deployment{}
		must(t, bench.client.Get(t.Context(), key(bench.ns, "a"), d))
		d.Labels["users"] = "label"
		d.Annotations["users"] = "annotation"
		d.Spec.Template.Spec.Containers[0].Image = "wrong"
		d.Spec.Template.Spec.NodeSelector = map[string]string{"users": "node"}
		must(t, bench.client.Update(t.Context(), d))
		bench.waitUntil("the image is right again", func() bool {
			must(t, bench.client.Get(t.Context(), key(bench.ns, "a"), d))
			return d.Spec.Template.Spec.Containers[0].Image == "image:1"
		})
		if d.Labels["users"] != "label" || d.Annotations["users"] != "annotation" || d.Spec.Template.Spec.NodeSelector["users"] != "node" {
			t.Errorf("what the user has set is gone: %v %v %v", d.Labels, d.Annotations, d.Spec.Template.Spec.NodeSelector)
		}
	})

	t.Run("an edit is acted on at once", func(t *testing.T) {
		k := bench.get()
		k.Spec.Rooms = 4
		must(t, bench.client.Update(t.Context(), k))
		bench.waitUntil("4 rooms", func() bool { n, _, _ := bench.depot.get("a"); return n == 4 })
		bench.waitUntil("Ready", func() bool { return bench.get().Status.Rooms == 4 })
	})

	t.Run("a dependent blocks the deletion until it is deleted", func(t *testing.T) {
		guest := &corev1.ConfigMap{Namespace: bench.ns, Name: "guest", Annotations: map[string]string{needsKeep: "a"}}
		must(t, bench.client.Create(t.Context(), guest))
		must(t, bench.client.Delete(t.Context(), newKeep(bench.ns, "a", 0)))
		bench.waitUntil("blocked", bench.hasCondition("DeletionIsBlocked", metav1.ConditionTrue, kit.ReasonHasDependents))
		if n, there, _ := bench.depot.get("a"); !there || n != 4 {
			t.Fatal("the rooms are gone although somebody needs them")
		}
		bench.waitUntilIdle()
		gone := time.Now()
		must(t, bench.client.Delete(t.Context(), guest))
		bench.waitUntil("gone", func() bool { return bench.get().Name == "" })
		if d := time.Since(gone); d > 9*time.Second {
			t.Errorf("the deletion took %s, want the dependent's watch to trigger a reconcile before the poll at 10s", d)
		}
		if _, there, _ := bench.depot.get("a"); there {
			t.Error("the finalizer went before the rooms")
		}

		for _, obj := range []client.Object{&appsv1.Deployment{}, &corev1.ConfigMap{}} {
			if err := bench.client.Get(t.Context(), key(bench.ns, "a"), obj); !apierrors.IsNotFound(err) {
				t.Errorf("%T is left behind: %v", obj, err)
			}
		}
	})
}

// TestManagerDrivesAKeyedController has one controller keyed on rooms (ConfigMaps of a
// Keep), which is reconciled for each room that changes.
func TestManagerDrivesAKeyedController(t *testing.T) {
	testlevel.Integration(t)
	scheme := keepScheme(t)
	ns := server.Namespace(t)
	c := server.Client(t, scheme)
	skipNameValidation := true
	mgr, err := ctrl.NewManager(server.Config(t), ctrl.Options{
		Scheme: scheme, Metrics: metricsserver.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: &skipNameValidation},
		Cache: kube.CacheOptions(kube.CacheConfig{Namespaces: []string{ns}}),
	})
	if err != nil {
		t.Fatal(err)
	}

	env, err := kit.EnvOf(mgr)
	if err != nil {
		t.Fatal(err)
	}

	var seen sync.Map
	rooms := &roomKeeper{client: env.Client, busy: func(ctx context.Context, k kit.Key) (bool, error) {
		cm, err := kube.Lookup[corev1.ConfigMap](ctx, env.Client, k)
		busy := cm != nil && cm.Data["busy"] == "yes"
		seen.Store(k.Name, busy)
		return busy, err
	}}
	err = kit.Register(mgr, env, rooms, kit.Options{
		Name: "room", Report: kit.Report{None: true},
		Watches: []kit.Watch{{Object: &corev1.ConfigMap{}, Map: kube.ToSelf()}},
	})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- mgr.Start(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-stopped; err != nil {
			t.Errorf("the manager: %v", err)
		}
	})
	must(t, c.Create(t.Context(), newKeep(ns, "a", 1)))
	room := func(name, busy string) *corev1.ConfigMap {
		return &corev1.ConfigMap{Namespace: ns, Name: name, Data: map[string]string{"busy": busy}}
	}

	for _, r := range []*corev1.ConfigMap{room("a-room-1", "yes"), room("a-room-2", "no"), room("a-room-3", "yes")} {
		must(t, c.Create(t.Context(), r))
	}

	observed := func(name string, want bool) {
		t.Helper()
		for deadline := time.Now().Add(60 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
			if busy, _ := seen.Load(name); busy == want {
				return
			}
		}
		t.Fatalf("%s was never observed with busy=%v", name, want)
	}

	observed("a-room-1", true)
	observed("a-room-2", false)
	observed("a-room-3", true)
	must(t, c.Update(t.Context(), room("a-room-1", "no")))
	observed("a-room-1", false)
}

func TestManagerOutcomes(t *testing.T) {
	testlevel.Integration(t)
	t.Run("terminal", func(t *testing.T) {
		bench := newRealBench(t, nil)
		bench.create(newKeep(bench.ns, "a", -1))
		bench.waitUntil("InvalidSpec", bench.hasCondition("Ready", metav1.ConditionFalse, kit.ReasonInvalidSpec))
		bench.waitUntilIdle()
		before := bench.reconciles.Load()
		time.Sleep(3 * time.Second)
		if after := bench.reconciles.Load(); after != before {
			t.Errorf("retried %d times in 3 s, want no retry", after-before)
		}
	})
	t.Run("panic", func(t *testing.T) {
		bench := newRealBench(t, nil)
		var panics atomic.Int64
		bench.keeper.plan = func(*Keep, keepState) kit.Plan { panics.Add(1); panic("boom") }
		bench.create(newKeep(bench.ns, "a", 1))
		bench.waitUntil("InternalError", bench.hasCondition("Ready", metav1.ConditionFalse, kit.ReasonPanic))
		bench.waitUntil("retried", func() bool { return panics.Load() >= 3 })
	})
	t.Run("wait", func(t *testing.T) {
		bench := newRealBench(t, nil)
		bench.keeper.plan = func(*Keep, keepState) kit.Plan {
			return kit.Plan{Wait: &kit.Wait{Reason: "ForGodot", Message: "he does not come", For: 300 * time.Millisecond}}
		}
		bench.create(newKeep(bench.ns, "a", 1))
		bench.waitUntil("waiting", bench.hasCondition("Progressing", metav1.ConditionTrue, "ForGodot"))
		before := bench.reconciles.Load()
		time.Sleep(3 * time.Second)
		if n := bench.reconciles.Load() - before; n < 3 || n > 12 {
			t.Errorf("%d reconciles in 3 s, want 3 to 12 with a requeue after 300 ms", n)
		}
	})
	t.Run("a reconcile that hangs does not hold up others", func(t *testing.T) {
		bench := newRealBench(t, func(o *kit.Options) { o.Timeout = 30 * time.Second })
		observe := bench.keeper.observe
		bench.keeper.observe = func(ctx context.Context, k *Keep) (keepState, error) {
			if strings.HasPrefix(k.Name, "hang") {
				<-ctx.Done()
				return keepState{}, ctx.Err()
			}
			return observe(ctx, k)
		}
		for _, name := range []string{"hang-1", "hang-2", "hang-3"} {
			bench.create(newKeep(bench.ns, name, 1))
		}
		time.Sleep(500 * time.Millisecond)
		started := time.Now()
		bench.create(newKeep(bench.ns, "a", 1))
		bench.waitUntil("Ready", bench.hasCondition("Ready", metav1.ConditionTrue, ""))
		if d := time.Since(started); d > 25*time.Second {
			t.Errorf("Ready took %s, want it well before the hung reconciles time out at 30s", d)
		}
	})
}

// TestManagerUnderAPIFaults temporarily fails each kind of request mid-lifecycle. The controller
// must converge without extra effects.
func TestManagerUnderAPIFaults(t *testing.T) {
	testlevel.Integration(t)
	bench := newRealBench(t, nil)
	bench.create(newKeep(bench.ns, "a", 2))
	bench.waitUntil("Ready", bench.hasCondition("Ready", metav1.ConditionTrue, ""))
	bench.waitUntilIdle()
	const connectionReset = 0 // in place of an HTTP status

	for _, code := range []int{http.StatusInternalServerError, http.StatusTooManyRequests, http.StatusServiceUnavailable, connectionReset} {
		bench.writes.Reset()

		// The next ten requests fail, not counting watches and events.
		var requests atomic.Int64
		bench.writes.Fail(func(req *http.Request) (int, error) {
			if req.URL.Query().Get("watch") != "" || strings.Contains(req.URL.Path, "/events") {
				return 0, nil
			}
			if requests.Add(1) > 10 {
				return 0, nil
			}
			if code == connectionReset {
				return 0, errors.New("connection reset by peer")
			}
			return code, nil
		})
		k := bench.get()
		k.Spec.Rooms++
		must(t, bench.client.Update(t.Context(), k))
		bench.waitUntil("converged", func() bool { s := bench.get(); return s.Status.Rooms == s.Spec.Rooms })
		bench.writes.Fail(nil)
		bench.waitUntilIdle()
		if requests.Load() == 0 {
			t.Errorf("%d: no request was failed", code)
		}

		for _, w := range bench.writes.Lines() {
			if strings.HasPrefix(w, "DELETE") || strings.HasPrefix(w, "POST") {
				t.Errorf("%d: got the write %q, want no creation or deletion because of an error", code, w)
			}
		}
	}
	if bench.depot.creations["a"] != 1 {
		t.Errorf("the rooms were created %d times, want once", bench.depot.creations["a"])
	}
}

func TestServerSideApplyTakesOverFields(t *testing.T) {
	testlevel.Integration(t)

	for name, patch := range map[string]string{
		"edited by hand":        `[{"op": "add", "path": "/spec/template/spec/containers/0/env/-", "value": {"name": "BY_HAND"}}]`,
		"duplicate variable":    `[{"op": "add", "path": "/spec/template/spec/containers/0/env/-", "value": {"name": "OLD"}}]`,
		"without managedFields": `[{"op": "replace", "path": "/metadata/managedFields", "value": [{}]}]`,
	} {
		t.Run(name, func(t *testing.T) { takeOverFields(t, client.RawPatch(types.JSONPatchType, []byte(patch))) })
	}
}

// takeOverFields creates a Deployment as Rook would, and changes it with edit as kubectl would. The controller's apply must
// then leave only the environment variables of its plan.
func takeOverFields(t *testing.T, edit client.Patch) {
	scheme := keepScheme(t)
	ns := server.Namespace(t)
	c := server.Client(t, scheme)
	k := newKeep(ns, "a", 1)
	must(t, c.Create(t.Context(), k))

	// A Deployment written by another operator through Update, with a field that is no longer
	// desired.
	old := keepDeployment(k)
	old.Spec.Template.Spec.Containers[0].Env = append(old.Spec.Template.Spec.Containers[0].Env, corev1.EnvVar{Name: "OLD", Value: "1"})
	old.Labels["users"] = "label"
	must(t, c.Create(t.Context(), old, client.FieldOwner("rook")))
	must(t, c.Patch(t.Context(), old, edit, client.FieldOwner("kubectl")))
	opt := keepOptions()
	opt.AdoptFrom = sets.New("rook")
	ctl := &keeper{client: c, depot: newDepot()}
	reconcileOnce := func() error {
		_, err := kit.NewReconciler(ctl, kit.Env{Client: c}, opt).Reconcile(t.Context(), request(ns, "a"))
		return err
	}

	must(t, reconcileOnce())
	deployment := &appsv1.Deployment{}
	must(t, c.Get(t.Context(), key(ns, "a"), deployment))
	if diff := cmp.Diff([]corev1.EnvVar{{Name: "ROOMS", Value: "1"}}, deployment.Spec.Template.Spec.Containers[0].Env); diff != "" {
		t.Errorf("env after the takeover (-want +got):\n%s", diff)
	}

	// A previously applied field is removed once the plan omits it.
	full := ctl.Plan(k, keepState{})
	ctl.plan = func(*Keep, keepState) kit.Plan {
		p := full
		dep := keepDeployment(k)
		dep.Spec.Template.Spec.Containers[0].Env = nil
		p.Apply = []kit.Object{dep}
		p.Do = nil
		return p
	}

	must(t, reconcileOnce())
	must(t, c.Get(t.Context(), key(ns, "a"), deployment))
	if len(deployment.Spec.Template.Spec.Containers[0].Env) != 0 {
		t.Errorf("env = %v, want none", deployment.Spec.Template.Spec.Containers[0].Env)
	}

	for _, entry := range deployment.ManagedFields {
		if entry.Manager == "rook" {
			t.Errorf("the former manager still owns fields: %+v", entry)
		}
	}

	// A selector cannot be changed, and the error says so.
	ctl.plan = func(*Keep, keepState) kit.Plan {
		dep := keepDeployment(k)
		dep.Spec.Selector.MatchLabels["more"] = "x"
		dep.Spec.Template.Labels["more"] = "x"
		return kit.Plan{Apply: []kit.Object{dep}}
	}

	err := reconcileOnce()
	if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "spec.selector") || !strings.Contains(err.Error(), "immutable") {
		t.Errorf("want an error that says that spec.selector is immutable, got %v", err)
	}

	removeKeepFinalizers(t, c, ns)
}

// TestLateWritesLose checks that preconditions reject writes based on stale reads.
func TestLateWritesLose(t *testing.T) {
	testlevel.Integration(t)
	scheme := keepScheme(t)
	ns := server.Namespace(t)
	c := server.Client(t, scheme)
	k := newKeep(ns, "a", 1)
	must(t, c.Create(t.Context(), k))
	cm := &corev1.ConfigMap{Namespace: ns, Name: "victim"}
	must(t, c.Create(t.Context(), cm))

	// The plan deletes a ConfigMap that has since been replaced by another of the same name.
	observed := cm.DeepCopy()
	must(t, c.Delete(t.Context(), cm))
	replacement := &corev1.ConfigMap{Namespace: ns, Name: "victim"}
	must(t, c.Create(t.Context(), replacement))
	ctl := &keeper{client: c, depot: newDepot()}
	ctl.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Delete: []kit.Object{observed}} }
	r := kit.NewReconciler(ctl, kit.Env{Client: c}, keepOptions())
	if _, err := r.Reconcile(t.Context(), request(ns, "a")); err != nil {
		t.Fatal(err)
	}
	if err := c.Get(t.Context(), key(ns, "victim"), replacement); err != nil {
		t.Errorf("another object of the same name was deleted: %v", err)
	}

	// With a resourceVersion precondition, a concurrent change causes a 409 and a requeue.
	stale := replacement.DeepCopy()
	replacement.Data = map[string]string{"x": "y"}
	must(t, c.Update(t.Context(), replacement))
	ctl.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Delete: []kit.Object{stale}} }
	result, err := r.Reconcile(t.Context(), request(ns, "a"))
	if err != nil || result.RequeueAfter == 0 {
		t.Errorf("Reconcile = %+v, %v; want a requeue and no error", result, err)
	}
	if err := c.Get(t.Context(), key(ns, "victim"), replacement); err != nil {
		t.Errorf("deleted in spite of the precondition: %v", err)
	}

	removeKeepFinalizers(t, c, ns)
}

// Something undoes the action of every reconcile, and every reconcile writes a record that the controller watches.
func TestOwnWritesDoNotDefeatTheBackoff(t *testing.T) {
	testlevel.Integration(t)
	bench := newRealBench(t, func(opt *kit.Options) { opt.Owns = []kit.Object{&corev1.ConfigMap{}} })
	var recordWrites atomic.Int64
	bench.keeper.plan = func(k *Keep, _ keepState) kit.Plan {
		record := keepConfig(k)
		record.OwnerReferences = keepDeployment(k).OwnerReferences
		record.Data["attempt"] = strconv.FormatInt(recordWrites.Add(1), 10)
		return kit.Plan{Do: []kit.Action{setRooms{k.Name, 2}, kit.Apply{Object: record}}}
	}
	bench.create(newKeep(bench.ns, "a", 2))

	// By now the backoff is over two seconds.
	bench.waitUntil("NotConverging", bench.hasCondition("Ready", metav1.ConditionFalse, kit.ReasonNotConverging))
	before := recordWrites.Load()
	time.Sleep(3 * time.Second)
	if writes := recordWrites.Load() - before; writes > 3 {
		t.Fatalf("%d writes of the record in 3 s, want at most 3", writes)
	}

	// Someone else's edit of the record does not wait for the backoff, which has grown to ten seconds or more after these edits.
	for edit := range 5 {
		before, started := recordWrites.Load(), time.Now()
		patch := client.RawPatch(types.MergePatchType, []byte(`{"data":{"edit":"`+strconv.Itoa(edit)+`"}}`))
		must(t, bench.client.Patch(t.Context(), keepConfig(bench.get()), patch))
		bench.waitUntil("reconciled", func() bool { return recordWrites.Load() > before })
		if took := time.Since(started); took > 9*time.Second {
			t.Fatalf("edit %d was reconciled after %s, want that at once", edit, took)
		}
		time.Sleep(300 * time.Millisecond) // lets the reconcile write
	}
}
