package kit_test

import (
	"context"
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/kit"
)

func TestRefusedEndpointSliceStopsNothingElse(t *testing.T) {
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	meta := metav1.ObjectMeta{Namespace: "ns", Name: "mon"}
	must(t, discoveryv1.AddToScheme(bench.client.Scheme()))
	bench.store.Fail(func(verb, kind string, _ kit.Key) error {
		if kind == "EndpointSlice" && verb != "get" {
			return apierrors.NewForbidden(discoveryv1.Resource("endpointslices"), "mon", errors.New("address is not allowed"))
		}
		return nil
	})
	plan := kit.Plan{Apply: []kit.Object{&discoveryv1.EndpointSlice{ObjectMeta: meta}}, Do: []kit.Action{kit.Create{Object: &appsv1.Deployment{ObjectMeta: meta}}}}
	bench.reconciler = kit.NewReconciler(scripted(func(map[string]int) kit.Plan { return plan }), bench.env(), kit.Options{})
	if _, err := bench.reconcile(); !apierrors.IsForbidden(err) {
		t.Errorf("error = %v, want the EndpointSlice's Forbidden", err)
	}
	if err := bench.client.Get(t.Context(), key("ns", "mon"), &appsv1.Deployment{}); err != nil {
		t.Errorf("reading the Deployment: %v; want it created despite the refusal", err)
	}
}

func TestBeforeWriteAddsFieldsWithoutCausingWrites(t *testing.T) {
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	env := bench.env()
	env.BeforeWrite = func(_ context.Context, want *unstructured.Unstructured, _ kit.Object) error {
		return unstructured.SetNestedField(want.Object, "added", "data", "key")
	}

	named := func(name string) kit.Object {
		return &corev1.ConfigMap{Namespace: "ns", Name: name}
	}

	plan := kit.Plan{Create: []kit.Object{named("created")}, Apply: []kit.Object{named("applied")}}
	bench.reconciler = kit.NewReconciler(scripted(func(map[string]int) kit.Plan { return plan }), env, kit.Options{})
	bench.settle() // fails if the added field makes every reconcile write again

	for _, name := range []string{"created", "applied"} {
		var cm corev1.ConfigMap
		if err := bench.client.Get(t.Context(), key("ns", name), &cm); err != nil || cm.Data["key"] != "added" {
			t.Errorf("%s: data = %v (error %v), want the key that BeforeWrite adds", name, cm.Data, err)
		}
	}
}
