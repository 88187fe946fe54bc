package kit_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

const anchoredFinalizer = "keep.test.castellan.io"

// anchored returns options with the finalizer that gives a Keep an anchor.
func anchored() kit.Options {
	opt := keepOptions()
	opt.Finalizer = anchoredFinalizer
	return opt
}

func (b *bench) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// objects returns the names of the objects of a kind.
func (b *bench) objects(kind string) (names []string) {
	for _, o := range b.store.All() {
		if o.GetKind() == kind {
			names = append(names, o.GetName())
		}
	}
	return names
}

func TestAnchorKeepsObjectsUntilTeardown(t *testing.T) {
	for _, policy := range []client.PropagationPolicy{"Foreground", "Background", "Orphan"} {
		t.Run(string(policy), func(t *testing.T) {
			dependent := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "user", Annotations: map[string]string{"needs-keep": "a"}}}
			opt := anchored()
			opt.PlanWhileBlocked, opt.Anchors.Existing = true, []kit.Object{&corev1.Service{}}
			b := newBench(t, opt, newKeep("ns", "a", 2), dependent)
			// No plan mentions this Service.
			b.must(b.c.Create(t.Context(), &corev1.Service{ObjectMeta: keepDeployment(b.keep()).ObjectMeta}))
			b.settle()
			b.store.ResetWrites()
			b.must(b.c.Delete(t.Context(), b.keep(), policy))
			if len(b.objects("Deployment")) != 1 || len(b.objects("Service")) != 1 {
				t.Fatal("the garbage collector has deleted an owned object")
			}
			b.settle()
			b.must(b.c.Delete(t.Context(), dependent))
			b.settle() // ends with the change in the depot, which is no write
			b.settle()
			for _, o := range b.store.All() {
				t.Errorf("%s remains", kit.Name(o))
			}
		})
	}
}

// A controller whose cache lags neither starts pods nor creates an anchor, which nobody would delete.
func TestStaleCacheStartsNothingDuringTeardown(t *testing.T) {
	deleteKeep := func(b *bench) { b.must(b.c.Delete(b.Context(), b.keep())) }
	for name, c := range map[string]struct {
		seen, missed func(*bench)
	}{
		"deletion":                   {(*bench).settle, deleteKeep},
		"deletion without an anchor": {func(*bench) {}, deleteKeep},
		"start of the teardown": {func(b *bench) { b.settle(); deleteKeep(b) }, func(b *bench) {
			k := b.keep()
			k.Annotations = map[string]string{"teardown": "started"}
			b.must(b.c.Update(b.Context(), k))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			keep := newKeep("ns", "a", 2)
			keep.Finalizers = []string{anchoredFinalizer}
			b := newBench(t, anchored(), keep)
			c.seen(b)
			b.must(client.IgnoreNotFound(b.c.Delete(t.Context(), &appsv1.Deployment{ObjectMeta: keepMeta(keep, "")})))
			c.missed(b)
			b.store.ResetWrites()
			component := kit.Options{Name: "component", Serving: func(kit.Object) bool { return true }}
			env := kit.Env{Client: b.store.Lagging(1), Live: b.c, Recorder: &kittest.Events{}}
			_, err := kit.NewReconciler(kit.Controller[*Keep, keepState](b.keeper), env, component).Reconcile(t.Context(), request("ns", "a"))
			b.must(err)
			if writes := b.store.Writes(); slices.ContainsFunc(writes, func(w string) bool {
				return strings.Contains(w, "Deployment") || strings.Contains(w, "anchor")
			}) {
				t.Errorf("writes: %v", writes)
			}
		})
	}
}

// deletedAfter is an API server on which the primary resource is gone after some reads of it.
type deletedAfter struct {
	client.Reader
	reads *int
}

func (r deletedAfter) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if _, primary := obj.(*Keep); primary {
		if *r.reads--; *r.reads < 0 {
			key.Name = "gone"
		}
	}
	return r.Reader.Get(ctx, key, obj, opts...)
}

func TestTheCacheDoesNotOverruleARefusedStart(t *testing.T) {
	deployment := func(name string) kit.Action {
		return kit.Create{Object: &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name}}}
	}
	other := kit.Create{Object: &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "late-other"}}}
	for name, c := range map[string]struct {
		allowed int
		each    kit.Each
	}{
		"after a refusal": {0, kit.Each{deployment("late-1"), deployment("late-2")}},
		"another kind":    {1, kit.Each{deployment("early"), other, deployment("late")}},
	} {
		t.Run(name, func(t *testing.T) {
			keep := newKeep("ns", "a", 2)
			keep.Finalizers = []string{anchoredFinalizer}
			b := newBench(t, anchored(), keep)
			b.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Do: []kit.Action{c.each}} }
			env := b.env()
			env.Live = deletedAfter{b.c, new(c.allowed)}
			_, err := kit.NewReconciler(kit.Controller[*Keep, keepState](b.keeper), env, kit.Options{Name: "component"}).Reconcile(t.Context(), request("ns", "a"))
			b.must(err)
			if writes := strings.Join(b.store.Writes(), ", "); strings.Contains(writes, "late") || strings.Count(writes, "early") != c.allowed {
				t.Errorf("writes: %s", writes)
			}
		})
	}
}

// After a foreground or orphan deletion, the anchor may be an object's only owner.
func TestOwnsFollowsTheAnchor(t *testing.T) {
	testlevel.Integration(t)
	b := newRealBench(t, func(opt *kit.Options) { opt.Finalizer = anchoredFinalizer })
	ctx, keep := t.Context(), newKeep(b.ns, "a", 1)
	if err := b.c.Create(ctx, keep); err != nil {
		t.Fatal(err)
	}
	b.until("ready", func() bool { return b.get().Status.Phase == "Ready" })
	var own appsv1.Deployment
	if err := b.c.Get(ctx, client.ObjectKeyFromObject(keep), &own); err != nil || len(own.OwnerReferences) != 2 {
		t.Fatal(err, own.OwnerReferences)
	}
	quiet, last := 0, b.reconciles.Load()
	b.until("idle", func() bool {
		if quiet++; last != b.reconciles.Load() {
			quiet, last = 0, b.reconciles.Load()
		}
		return quiet > 25
	})
	other := keepDeployment(newKeep(b.ns, "other", 1))
	other.Labels, other.OwnerReferences = own.Labels, own.OwnerReferences[1:]
	if err := b.c.Create(ctx, other); err != nil {
		t.Fatal(err)
	}
	b.until("reconciled", func() bool { return b.reconciles.Load() > last })
}
