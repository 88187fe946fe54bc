package kit_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// unreadable returns the annotations that mark an object as having a field that does not decode.
func unreadable() map[string]string {
	return map[string]string{names.UnreadableAnnotation: "spec.size: must be a number"}
}

func TestUnreadableObjectIsNotTornDown(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	annotate := func(annotations map[string]string) {
		k := bench.keep()
		k.Annotations = annotations
		must(t, bench.client.Update(t.Context(), k))
	}

	annotate(unreadable())
	must(t, bench.client.Delete(t.Context(), bench.keep()))
	objects := len(bench.store.All())
	calls := slices.Clone(bench.depot.calls)
	bench.settle()
	if len(bench.store.All()) != objects || !slices.Equal(calls, bench.depot.calls) {
		t.Fatalf("the teardown ran: %v %v", bench.store.Writes(), bench.depot.calls)
	}
	if got := fmt.Sprint(bench.keep().Status.Conditions); !strings.Contains(got, "spec.size: must be a number; the deletion waits") {
		t.Errorf("conditions = %s, want them to name the field and say that the deletion waits", got)
	}

	annotate(nil)
	for range 3 { // settle does not notice changes in the depot
		bench.settle()
	}
	if found, err := kube.Get(t.Context(), bench.client, key("ns", "a"), &Keep{}); found || err != nil {
		t.Errorf("it still exists after the fix: %v", err)
	}
}

// An unreadable ConfigMap might name the Keep as its parent, so it blocks the deletion, but only from the Keep's
// namespace.
func TestUnreadableObjectMayBeADependent(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	for _, namespace := range []string{"ns", "tenant"} {
		guest := &corev1.ConfigMap{Namespace: namespace, Name: "guest", Annotations: unreadable()}
		must(t, bench.client.Create(t.Context(), guest))
	}

	must(t, bench.client.Delete(t.Context(), bench.keep()))

	for range 5 {
		bench.mustReconcile()
	}
	if got := fmt.Sprint(bench.keep().Status.Conditions); !strings.Contains(got, "ns/guest (invalid") || strings.Contains(got, "tenant") {
		t.Errorf("conditions = %s, want ns/guest as a blocker, and nothing from the other namespace", got)
	}
}

func TestTeardownCannotListAnUnreadableSibling(t *testing.T) {
	sibling := newKeep("ns", "sibling", 1)
	sibling.Annotations = unreadable()
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2), sibling)
	bench.keeper.observe = func(ctx context.Context, _ *Keep) (keepState, error) {
		return keepState{}, kube.GuardedClient(bench.client).List(ctx, &KeepList{})
	}
	if _, err := bench.reconcile(); err != nil {
		t.Fatalf("the sibling stops an object that is not being deleted: %v", err)
	}

	must(t, bench.client.Delete(t.Context(), bench.keep()))
	if _, err := bench.reconcile(); err == nil || !strings.Contains(err.Error(), "Keep ns/sibling is invalid: spec.size") {
		t.Errorf("error = %v, want it to name the invalid sibling", err)
	}
}
