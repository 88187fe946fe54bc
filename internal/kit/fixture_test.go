package kit_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// keepPatch is how the store logs a write of the finalizer or the status of the Keep ns/a.
const keepPatch = "patch Keep ns/a"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func request(ns, name string) reconcile.Request {
	return reconcile.Request{Namespace: ns, Name: name}
}

// testBench runs the sample controller of sample_test.go on an in-memory API server. Its methods act on the Keep ns/a.
type testBench struct {
	*testing.T
	store      *kittest.Store
	client     client.Client // reads and writes store, without a cache
	depot      *depot
	keeper     *keeper
	events     *kittest.Events
	clock      *clocktesting.FakeClock
	reconciler reconcile.Reconciler
}

func newBench(t *testing.T, opt kit.Options, objs ...client.Object) *testBench {
	t.Helper()
	store, err := kittest.NewStore(keepScheme(t), objs...)
	if err != nil {
		t.Fatal(err)
	}

	bench := &testBench{T: t, store: store, client: store.Client(), depot: newDepot(), events: &kittest.Events{}, clock: clocktesting.NewFakeClock(kittest.Epoch())}
	bench.keeper = &keeper{client: bench.client, depot: bench.depot}
	bench.reconciler = kit.NewReconciler(bench.keeper, bench.env(), opt)
	return bench
}

func (b *testBench) env() kit.Env {
	return kit.Env{Client: b.client, Recorder: b.events, Clock: b.clock}
}

func (b *testBench) reconcile() (reconcile.Result, error) {
	b.Helper()
	return b.reconciler.Reconcile(b.Context(), request("ns", "a"))
}

// mustReconcile reconciles once, and fails the test on an error.
func (b *testBench) mustReconcile() {
	b.Helper()
	_, err := b.reconcile()
	must(b.T, err)
}

// settle makes Deployments ready and reconciles until a round writes nothing to Kubernetes. It does not notice changes
// in the depot.
func (b *testBench) settle() {
	b.Helper()

	for range 30 {
		before := b.store.Revision()
		if _, err := servePods(b.Context(), b.client, "ns"); err != nil {
			b.Fatal(err)
		}
		b.mustReconcile()
		if b.store.Revision() == before {
			return
		}
	}

	b.Fatalf("does not settle: %v", b.store.Writes())
}

// keep reads the Keep ns/a.
func (b *testBench) keep() *Keep {
	b.Helper()
	k := &Keep{}
	must(b.T, b.client.Get(b.Context(), key("ns", "a"), k))
	return k
}

// condition returns the Keep's condition of a type, or the zero value.
func (b *testBench) condition(kind string) KeepCondition {
	b.Helper()

	for _, c := range b.keep().Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return KeepCondition{}
}

// skipWorkload sets the skip label on the Deployment, applies change, and resets the recorded
// writes.
func (b *testBench) skipWorkload(change func(*appsv1.Deployment)) *appsv1.Deployment {
	b.Helper()
	d := &appsv1.Deployment{}
	must(b.T, b.client.Get(b.Context(), key("ns", "a"), d))
	d.Labels[names.DoNotReconcileLabel] = "yes"
	change(d)
	must(b.T, b.client.Update(b.Context(), d))
	b.store.ResetWrites()
	return d
}
