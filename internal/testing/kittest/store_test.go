package kittest_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func scheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, appsv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// Deleting an owner deletes its dependents, except for those that have another owner.
func TestTheStoreCollectsGarbage(t *testing.T) {
	store, err := kittest.NewStore(scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	parent := &corev1.ConfigMap{Namespace: "ns", Name: "parent"}
	other := &corev1.ConfigMap{Namespace: "ns", Name: "other"}
	for _, o := range []client.Object{parent, other} {
		if err := c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}

	ref := func(o client.Object) metav1.OwnerReference {
		return metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: o.GetName(), UID: o.GetUID()}
	}
	for name, refs := range map[string][]metav1.OwnerReference{"child": {ref(parent)}, "shared": {ref(parent), ref(other)}} {
		o := &corev1.Secret{Namespace: "ns", Name: name, OwnerReferences: refs}
		if err := c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}

	if err := c.Delete(t.Context(), parent); err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, o := range store.All() {
		left = append(left, o.GetKind()+" "+o.GetName())
	}
	if d := cmp.Diff([]string{"ConfigMap other", "Secret shared"}, left); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// A ConfigMap is created and updated three times. A client that lags by n writes reads it as it was n writes ago.
func TestALaggingClientReadsThePast(t *testing.T) {
	store, err := kittest.NewStore(scheme(t), &corev1.ConfigMap{Namespace: "ns", Name: "a"})
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	for i := range 3 {
		cm := &corev1.ConfigMap{}
		if err := c.Get(t.Context(), types.NamespacedName{Namespace: "ns", Name: "a"}, cm); err != nil {
			t.Fatal(err)
		}
		cm.Data = map[string]string{"n": fmt.Sprint(i)}
		if err := c.Update(t.Context(), cm); err != nil {
			t.Fatal(err)
		}
	}

	for lag, want := range map[int]string{0: "2", 1: "1", 2: "0", 3: ""} {
		cm := &corev1.ConfigMap{}
		if err := store.Lagging(lag).Get(t.Context(), types.NamespacedName{Namespace: "ns", Name: "a"}, cm); err != nil {
			t.Fatal(err)
		}
		if cm.Data["n"] != want {
			t.Errorf("%d writes behind: got %q, want %q", lag, cm.Data["n"], want)
		}
	}
	if err := store.Lagging(4).Get(t.Context(), types.NamespacedName{Namespace: "ns", Name: "a"}, &corev1.ConfigMap{}); !apierrors.IsNotFound(err) {
		t.Errorf("before it was created: got %v, want NotFound", err)
	}
}

func TestFaultsOfTheStore(t *testing.T) {
	store, err := kittest.NewStore(scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	injected := errors.New("injected")
	store.Fail(func(verb, kind string, key types.NamespacedName) error {
		if verb == "create" && kind == "Secret" && key.Name == "a" {
			return injected
		}
		return nil
	})

	secret := &corev1.Secret{Namespace: "ns", Name: "a"}
	if err := store.Client().Create(t.Context(), secret); !errors.Is(err, injected) {
		t.Errorf("Create = %v, want the injected error", err)
	}
	if len(store.Writes()) > 0 || len(store.All()) > 0 {
		t.Error("the failed request did something")
	}

	store.Fail(nil)
	if err := store.Client().Create(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"create Secret ns/a"}, store.Writes()); d != "" {
		t.Errorf("writes (-want +got):\n%s", d)
	}
}

// The faults of a client from Failing affect no other client of the store.
func TestAFailingClient(t *testing.T) {
	store, err := kittest.NewStore(scheme(t), &corev1.ConfigMap{Name: "a", Namespace: "ns"})
	if err != nil {
		t.Fatal(err)
	}
	var asked []string
	failing := store.Failing(func(verb, kind string, key types.NamespacedName) error {
		asked = append(asked, verb+" "+kind+" "+key.Name)
		return apierrors.NewInternalError(errors.New("etcd"))
	})
	cm := &corev1.ConfigMap{}
	if err := failing.Get(t.Context(), types.NamespacedName{Namespace: "ns", Name: "a"}, cm); !apierrors.IsInternalError(err) {
		t.Errorf("Get = %v, want the injected error", err)
	}
	if err := store.Client().Get(t.Context(), types.NamespacedName{Namespace: "ns", Name: "a"}, cm); err != nil {
		t.Errorf("Get of another client = %v, want no error", err)
	}
	if err := failing.Delete(t.Context(), cm); !apierrors.IsInternalError(err) {
		t.Errorf("Delete = %v, want the injected error", err)
	}
	if d := cmp.Diff([]string{"get ConfigMap a", "delete ConfigMap a"}, asked); d != "" {
		t.Errorf("asked about (-want +got):\n%s", d)
	}
	if err := store.Client().Get(t.Context(), types.NamespacedName{Namespace: "ns", Name: "a"}, cm); err != nil {
		t.Errorf("Get after the failed Delete = %v, want the object to exist", err)
	}
}

// The store's versions of an object share memory. Neither a patch nor a change to its result may alter an earlier version.
func TestWritesDoNotChangeThePast(t *testing.T) {
	store, err := kittest.NewStore(scheme(t), &corev1.ConfigMap{
		Name: "a", Namespace: "ns", Labels: map[string]string{"l": "1"},
		Data: map[string]string{"k": "1", "gone": "x"},
	})
	if err != nil {
		t.Fatal(err)
	}
	c, past := store.Client(), store.Lagging(1)
	key := types.NamespacedName{Namespace: "ns", Name: "a"}
	for _, patch := range []client.Patch{
		client.RawPatch(types.MergePatchType, []byte(`{"data":{"k":"2","gone":null,"new":"y"},"metadata":{"labels":{"l":"2"}}}`)),
		client.RawPatch(types.JSONPatchType, []byte(`[{"op":"replace","path":"/data/k","value":"3"}]`)),
	} {
		before := &corev1.ConfigMap{}
		if err := c.Get(t.Context(), key, before); err != nil {
			t.Fatal(err)
		}
		after := before.DeepCopy()
		if err := c.Patch(t.Context(), after, patch); err != nil {
			t.Fatal(err)
		}
		after.Data["k"], after.Labels["l"] = "mine", "mine" // the caller may change the result

		observed := &corev1.ConfigMap{}
		if err := past.Get(t.Context(), key, observed); err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(before, observed); d != "" {
			t.Errorf("the past has changed (-before +after):\n%s", d)
		}
	}

	now := &corev1.ConfigMap{}
	if err := c.Get(t.Context(), key, now); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(map[string]string{"k": "3", "new": "y"}, now.Data); d != "" || now.Labels["l"] != "2" {
		t.Errorf("labels %v, data (-want +got):\n%s", now.Labels, d)
	}
}
