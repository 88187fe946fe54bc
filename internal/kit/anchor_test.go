package kit_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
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

// objects returns the names of the objects of a kind.
func (b *testBench) objects(kind string) (names []string) {
	for _, o := range b.store.All() {
		if o.GetKind() == kind {
			names = append(names, o.GetName())
		}
	}
	return names
}

// A Keep is deleted while a dependent blocks its teardown. With any propagation policy, its objects stay until the
// dependent is gone.
func TestAnchorKeepsObjectsUntilTeardown(t *testing.T) {
	for _, policy := range []client.PropagationPolicy{"Foreground", "Background", "Orphan"} {
		t.Run(string(policy), func(t *testing.T) {
			dependent := &corev1.ConfigMap{Namespace: "ns", Name: "user", Annotations: map[string]string{needsKeep: "a"}}
			opt := anchored()
			opt.PlanWhileBlocked = true
			opt.Anchors.Existing = []kit.Object{&corev1.Service{}}
			bench := newBench(t, opt, newKeep("ns", "a", 2), dependent)

			// No plan mentions this Service.
			must(t, bench.client.Create(t.Context(), &corev1.Service{ObjectMeta: keepDeployment(bench.keep()).ObjectMeta}))
			bench.settle()

			bench.store.ResetWrites()
			must(t, bench.client.Delete(t.Context(), bench.keep(), policy))
			if len(bench.objects("Deployment")) != 1 || len(bench.objects("Service")) != 1 {
				t.Fatal("the garbage collector has deleted an owned object")
			}
			bench.settle()

			must(t, bench.client.Delete(t.Context(), dependent))
			bench.settle() // stops early, because its last round changes only the depot
			bench.settle()

			for _, o := range bench.store.All() {
				t.Errorf("%s remains, want everything deleted", kit.Name(o))
			}
		})
	}
}

// A second controller of the Keep has a cache that misses the last step of a deletion. It must neither recreate the
// Deployment nor create an anchor, because nobody would delete them.
func TestStaleCacheStartsNothingDuringTeardown(t *testing.T) {
	deleteKeep := func(bench *testBench) { must(bench.T, bench.client.Delete(bench.Context(), bench.keep())) }

	for name, c := range map[string]struct {
		// seen happens first, and is in the cache. The write of missed is not.
		seen, missed func(*testBench)
	}{
		"deletion":                   {seen: (*testBench).settle, missed: deleteKeep},
		"deletion without an anchor": {seen: func(*testBench) {}, missed: deleteKeep},
		"start of the teardown": {
			seen: func(bench *testBench) { bench.settle(); deleteKeep(bench) },
			missed: func(bench *testBench) {
				k := bench.keep()
				k.Annotations = map[string]string{"teardown": "started"}
				must(bench.T, bench.client.Update(bench.Context(), k))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			keep := newKeep("ns", "a", 2)
			keep.Finalizers = []string{anchoredFinalizer}
			bench := newBench(t, anchored(), keep)
			c.seen(bench)
			must(t, client.IgnoreNotFound(bench.client.Delete(t.Context(), &appsv1.Deployment{ObjectMeta: keepMeta(keep, "")})))
			c.missed(bench)
			bench.store.ResetWrites()
			component := kit.Options{Name: "component", Serving: func(kit.Object) bool { return true }}
			env := kit.Env{Client: bench.store.Lagging(1), Live: bench.client, Recorder: &kittest.Events{}}
			_, err := kit.NewReconciler(bench.keeper, env, component).Reconcile(t.Context(), request("ns", "a"))
			must(t, err)
			if writes := bench.store.Writes(); slices.ContainsFunc(writes, func(w string) bool {
				return strings.Contains(w, "Deployment") || strings.Contains(w, "anchor")
			}) {
				t.Errorf("writes = %v, want none of a Deployment or an anchor", writes)
			}
		})
	}
}

// deletedAfter is an API server on which the Keep can be read readsLeft times, and is gone afterwards.
type deletedAfter struct {
	client.Reader
	readsLeft *int
}

func (r deletedAfter) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if _, primary := obj.(*Keep); primary {
		*r.readsLeft--
		if *r.readsLeft < 0 {
			key.Name = "gone"
		}
	}
	return r.Reader.Get(ctx, key, obj, opts...)
}

// The Keep is deleted in the middle of an Each, and the cache still has it. Once a live read has shown the deletion, no
// later workload may be created. The workloads that must not be created have "late" in their names.
func TestTheCacheDoesNotOverruleARefusedStart(t *testing.T) {
	deployment := func(name string) kit.Action {
		return kit.Create{Object: &appsv1.Deployment{Namespace: "ns", Name: name}}
	}

	other := kit.Create{Object: &appsv1.DaemonSet{Namespace: "ns", Name: "late-other"}}

	for name, c := range map[string]struct {
		readsBeforeDeletion int
		each                kit.Each
	}{
		"the first live read finds the Keep gone":           {readsBeforeDeletion: 0, each: kit.Each{deployment("late-1"), deployment("late-2")}},
		"the live read for a DaemonSet finds the Keep gone": {readsBeforeDeletion: 1, each: kit.Each{deployment("early"), other, deployment("late")}},
	} {
		t.Run(name, func(t *testing.T) {
			keep := newKeep("ns", "a", 2)
			keep.Finalizers = []string{anchoredFinalizer}
			bench := newBench(t, anchored(), keep)
			bench.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Do: []kit.Action{c.each}} }
			env := bench.env()
			env.Live = deletedAfter{Reader: bench.client, readsLeft: new(c.readsBeforeDeletion)}
			_, err := kit.NewReconciler(bench.keeper, env, kit.Options{Name: "component"}).Reconcile(t.Context(), request("ns", "a"))
			must(t, err)
			if writes := strings.Join(bench.store.Writes(), ", "); strings.Contains(writes, "late") || strings.Count(writes, "early") != c.readsBeforeDeletion {
				t.Errorf("writes = %s, want %d early and no late ones", writes, c.readsBeforeDeletion)
			}
		})
	}
}

// After a foreground or orphan deletion, the anchor may be an object's only owner.
func TestOwnsFollowsTheAnchor(t *testing.T) {
	testlevel.Integration(t)
	bench := newRealBench(t, func(opt *kit.Options) { opt.Finalizer = anchoredFinalizer })
	ctx := t.Context()
	keep := newKeep(bench.ns, "a", 1)
	must(t, bench.client.Create(ctx, keep))
	bench.waitUntil("ready", func() bool { return bench.get().Status.Phase == "Ready" })
	var own appsv1.Deployment
	if err := bench.client.Get(ctx, client.ObjectKeyFromObject(keep), &own); err != nil || len(own.OwnerReferences) != 2 {
		t.Fatalf("owners = %v (error %v), want the Keep and its anchor", own.OwnerReferences, err)
	}

	// Wait until 25 polls in a row have seen no reconcile, so that the next one can only come from the new object.
	quiet := 0
	last := bench.reconciles.Load()
	bench.waitUntil("idle", func() bool {
		quiet++
		if last != bench.reconciles.Load() {
			quiet = 0
			last = bench.reconciles.Load()
		}
		return quiet > 25
	})

	// A Deployment that only the anchor owns must trigger a reconcile.
	anchorOnly := own.OwnerReferences[1:]
	other := keepDeployment(newKeep(bench.ns, "other", 1))
	other.Labels = own.Labels
	other.OwnerReferences = anchorOnly
	must(t, bench.client.Create(ctx, other))
	bench.waitUntil("reconciled", func() bool { return bench.reconciles.Load() > last })
}
