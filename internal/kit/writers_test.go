package kit_test

import (
	"context"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
)

// statusSpy counts the status patches that end in a conflict. It calls beforePatch first, which may block.
type statusSpy struct {
	client.Client
	conflicts   *int
	beforePatch func(ctx context.Context)
}

func (r statusSpy) Status() client.SubResourceWriter {
	return spyingStatusWriter{SubResourceWriter: r.Client.Status(), spy: r}
}

type spyingStatusWriter struct {
	client.SubResourceWriter
	spy statusSpy
}

func (s spyingStatusWriter) Patch(ctx context.Context, obj client.Object, patch client.Patch, opts ...client.SubResourcePatchOption) error {
	s.spy.beforePatch(ctx)
	err := s.SubResourceWriter.Patch(ctx, obj, patch, opts...)
	if apierrors.IsConflict(err) {
		*s.spy.conflicts++
	}
	return err
}

// Two controllers report on the same copy of an object. The second write is based on the first.
func TestControllersOfOneObjectWriteOneAfterAnother(t *testing.T) {
	for _, tc := range []struct {
		name      string
		writers   *kit.Writers
		conflicts int
	}{
		{name: "without Writers", writers: nil, conflicts: 1},
		{name: "with Writers", writers: kit.NewWriters(), conflicts: 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
			bench.settle()

			stale := bench.keep()
			conflicts := 0
			env := bench.env()
			env.Client = staleFor{Client: statusSpy{Client: bench.store.Client(), conflicts: &conflicts, beforePatch: func(context.Context) {}}, obj: stale}
			env.Live = bench.client
			env.Writers = tc.writers
			reconciler := func(condition string, meanwhile func()) *kit.Reconciler {
				k := &keeper{client: bench.client, depot: bench.depot, plan: func(*Keep, keepState) kit.Plan {
					meanwhile()
					return kit.Plan{Conditions: []kit.Condition{{Type: condition, Status: metav1.ConditionTrue, Reason: "Told"}}}
				}}
				return kit.NewReconciler(k, env, keepOptions())
			}
			reconcileOnce := func(r *kit.Reconciler) {
				if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
					t.Fatal(err)
				}
			}

			// First's whole reconcile runs while Second is planning, so both start from the same version.
			first := reconciler("First", func() {})
			reconcileOnce(reconciler("Second", func() { reconcileOnce(first) }))
			if conflicts != tc.conflicts {
				t.Errorf("%d writes conflicted, want %d", conflicts, tc.conflicts)
			}

			for _, kind := range []string{"First", "Second"} {
				if bench.condition(kind).Reason != "Told" {
					t.Errorf("condition %s is missing: %+v", kind, bench.keep().Status.Conditions)
				}
			}
		})
	}
}

// A hung write delays other writers of the same object only until their timeout, and never delays
// other objects.
func TestAWriteThatHangsHoldsUpItsOwnObjectOnly(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2), newKeep("ns", "b", 2))
	conflicts := 0
	ctx, cancel := context.WithCancel(t.Context())
	hangs := true
	begun := make(chan struct{})
	env := bench.env()
	env.Client = statusSpy{Client: bench.store.Client(), conflicts: &conflicts, beforePatch: func(ctx context.Context) {
		if hangs {
			hangs = false
			close(begun)
			<-ctx.Done()
		}
	}}
	env.Live = bench.client
	env.Writers = kit.NewWriters()
	plain := func(*Keep, keepState) kit.Plan { return kit.Plan{} }
	r := kit.NewReconciler(&keeper{client: bench.client, depot: bench.depot, plan: plain}, env, kit.Options{Name: "keep", PerNamespace: 4})

	// The status write of ns/a hangs.
	hung := make(chan error)
	go func() {
		_, err := r.Reconcile(ctx, request("ns", "a"))
		hung <- err
	}()
	<-begun

	// ns/b is not delayed.
	if _, err := r.Reconcile(t.Context(), request("ns", "b")); err != nil {
		t.Fatal(err)
	}

	// Another reconcile of ns/a gives up at its timeout.
	short, stop := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer stop()
	if result, err := r.Reconcile(short, request("ns", "a")); err == nil && result.RequeueAfter == 0 {
		t.Error("the reconcile that could not write its status succeeded, want an error or a requeue")
	}

	// When the hung write ends, it releases the lock.
	cancel()
	if err := <-hung; err != nil {
		t.Logf("the reconcile that hung: %v", err)
	}
	if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
		t.Fatalf("the reconcile after the hung one: %v", err)
	}
	if c := bench.condition("Ready"); c.Status != metav1.ConditionTrue {
		t.Errorf("Ready = %+v, want True", c)
	}
}
