package kit_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

func unreadable() map[string]string {
	return map[string]string{names.UnreadableAnnotation: "spec.size: must be a number"}
}

func TestUnreadableObjectIsNotTornDown(t *testing.T) {
	b := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	b.settle()
	annotate := func(annotations map[string]string) {
		k := b.keep()
		k.Annotations = annotations
		if err := b.c.Update(t.Context(), k); err != nil {
			t.Fatal(err)
		}
	}
	annotate(unreadable())
	if err := b.c.Delete(t.Context(), b.keep()); err != nil {
		t.Fatal(err)
	}
	objects, calls := len(b.store.All()), slices.Clone(b.depot.calls)
	b.settle()
	if len(b.store.All()) != objects || !slices.Equal(calls, b.depot.calls) {
		t.Fatalf("the teardown ran: %v %v", b.store.Writes(), b.depot.calls)
	}
	if got := fmt.Sprint(b.keep().Status.Conditions); !strings.Contains(got, "spec.size: must be a number; the deletion waits") {
		t.Errorf("the conditions are %s", got)
	}
	annotate(nil)
	for range 3 { // settle does not notice changes in the depot
		b.settle()
	}
	if found, err := kube.Get(t.Context(), b.c, key("ns", "a"), &Keep{}); found || err != nil {
		t.Errorf("it still exists after the fix: %v", err)
	}
}

func TestUnreadableObjectMayBeADependent(t *testing.T) {
	b := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	b.settle()
	for _, namespace := range []string{"ns", "tenant"} {
		guest := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "guest", Annotations: unreadable()}}
		if err := b.c.Create(t.Context(), guest); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.c.Delete(t.Context(), b.keep()); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		if _, err := b.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint(b.keep().Status.Conditions); !strings.Contains(got, "ns/guest (invalid") || strings.Contains(got, "tenant") {
		t.Errorf("the conditions are %s", got)
	}
}

func TestTeardownCannotListAnUnreadableSibling(t *testing.T) {
	sibling := newKeep("ns", "sibling", 1)
	sibling.Annotations = unreadable()
	b := newBench(t, keepOptions(), newKeep("ns", "a", 2), sibling)
	b.keeper.observe = func(ctx context.Context, _ *Keep) (keepState, error) {
		return keepState{}, kube.GuardedClient(b.c).List(ctx, &KeepList{})
	}
	if _, err := b.reconcile(); err != nil {
		t.Fatalf("the sibling stops an object that is not being deleted: %v", err)
	}
	if err := b.c.Delete(t.Context(), b.keep()); err != nil {
		t.Fatal(err)
	}
	if _, err := b.reconcile(); err == nil || !strings.Contains(err.Error(), "Keep ns/sibling is invalid: spec.size") {
		t.Errorf("got %v", err)
	}
}
