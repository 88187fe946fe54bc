package recreate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

type fixture struct {
	t      *testing.T
	store  *kittest.Store
	client client.Client
}

func (f fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// deleted returns a fixture with the deleted ConfigMap "precious".
func deleted(t *testing.T, change func(*corev1.ConfigMap)) fixture {
	store, err := kittest.NewStore(scheme.Scheme)
	f := fixture{t: t, store: store, client: store.Client()}
	f.check(err)
	cm := precious("1")
	cm.Finalizers = []string{names.DisasterProtectionFinalizer}
	change(cm)
	f.check(f.client.Create(t.Context(), cm, client.FieldOwner("author")))
	f.check(f.client.Delete(t.Context(), cm))
	return f
}

func unchanged(*corev1.ConfigMap) {}

func precious(value string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "ns", Name: "precious", Data: map[string]string{"k": value}}
}

func (f fixture) get() *corev1.ConfigMap {
	cm, err := kube.Lookup[corev1.ConfigMap](f.t.Context(), f.client, client.ObjectKeyFromObject(precious("")))
	f.check(err)
	return cm
}

// next calls Objects.Next as a controller would, with the ConfigMap if that exists.
func (f fixture) next() kit.Action {
	var objs []kit.Object
	if cm := f.get(); cm != nil {
		objs = append(objs, cm)
	}

	ctx := kit.WithRequest(f.t.Context(), kit.Request{DryRunClient: f.client})
	action, err := Objects{Cache: f.client, Live: f.client, Namespace: "ns", Controller: "test"}.Next(ctx, objs...)
	f.check(err)
	return action
}

// allWrites is a limit for run that no action reaches.
const allWrites = 99

// run executes an action. Every write after the first n fails, as if the operator had stopped.
func (f fixture) run(action kit.Action, n int) error {
	return kittest.Execute(f.t.Context(), f.store.Failing(func(verb, _ string, _ types.NamespacedName) error {
		if verb == "get" || verb == "list" {
			return nil
		}
		n--
		if n < 0 {
			return context.Canceled
		}
		return nil
	}), action, nil)
}

// expect runs the remaining actions. It then compares want with the ConfigMap's value, followed by a description of
// every object in the store. A Secret among them is a copy, or a forgery of one.
func (f fixture) expect(want string) {
	f.t.Helper()

	for range 3 {
		if action := f.next(); action != nil {
			f.check(f.run(action, allWrites))
		}
	}

	var got []string
	for _, o := range f.store.All() {
		got = append(got, fmt.Sprint(o.GetKind(), " terminating=", o.GetDeletionTimestamp() != nil, " finalizers=", len(o.GetFinalizers())))
	}

	slices.Sort(got)
	if f.get().Data["k"]+" "+strings.Join(got, ", ") != want {
		f.t.Errorf("got %v %v, want %s", f.get().Data, got, want)
	}
}

// The operator stops after n writes, for each n until the recreation completes. Each time, later reconciles must finish
// the job.
func TestInterruptedAtEveryWrite(t *testing.T) {
	for n := 0; ; n++ {
		f := deleted(t, unchanged)
		err := f.run(f.next(), n)
		f.expect("1 ConfigMap terminating=false finalizers=1")
		if managers := f.get().ManagedFields; len(managers) != 1 || managers[0].Manager != "author" {
			t.Errorf("after %d writes: field managers = %v, want only the original author", n, managers)
		}
		if err == nil {
			return
		}
	}
}

func TestChangeAfterTheCopyIsNotLost(t *testing.T) {
	f := deleted(t, unchanged)
	action := f.next()
	cm := f.get()
	cm.Data["k"] = "2"
	f.check(f.client.Update(t.Context(), cm))
	if f.run(action, allWrites) == nil {
		t.Error("the action succeeded with an outdated copy, want a conflict")
	}

	f.expect("2 ConfigMap terminating=false finalizers=1")
}

func TestCopyIsKeptIfSomeoneCreatesOtherData(t *testing.T) {
	f := deleted(t, unchanged)

	// The operator stops after it has saved and released the ConfigMap. Then someone creates it with another value.
	_ = f.run(f.next(), 2)
	f.check(f.client.Create(t.Context(), precious("2")))
	f.expect("2 ConfigMap terminating=false finalizers=0, Secret terminating=false finalizers=0")
	f.check(f.client.Delete(t.Context(), precious("2")))
	if action := f.next(); action != nil {
		t.Errorf("Next = %q, want no action: the kept copy is the user's now", action)
	}
}

func TestNotRecreated(t *testing.T) {
	for name, change := range map[string]func(*corev1.ConfigMap){
		"another finalizer":          func(cm *corev1.ConfigMap) { cm.Finalizers = append(cm.Finalizers, "example.com/hold") },
		"an owner":                   func(cm *corev1.ConfigMap) { cm.OwnerReferences = []metav1.OwnerReference{{Name: "owner", UID: "u"}} },
		"the do-not-reconcile label": func(cm *corev1.ConfigMap) { cm.Labels = map[string]string{names.DoNotReconcileLabel: "true"} },
	} {
		if action := deleted(t, change).next(); action != nil {
			t.Errorf("with %s: Next = %q, want no action", name, action)
		}
	}

	for _, refused := range []string{"ConfigMap", "Secret"} {
		f := deleted(t, unchanged)
		f.store.Fail(func(verb, kind string, _ types.NamespacedName) error {
			if verb == "create" && kind == refused {
				return errors.New("the namespace is being terminated")
			}
			return nil
		})
		if action := f.next(); action != nil {
			t.Errorf("no %s can be created: Next = %q, want no action", refused, action)
		}
	}
}

// A Secret that has the label of a copy but not its type must not make the operator create an object, here a
// ServiceAccount token.
func TestOpaqueSecretIsNoCopy(t *testing.T) {
	forge := func(f fixture, name string) {
		f.check(f.client.Create(t.Context(), &corev1.Secret{
			Namespace: "ns", Name: name, Labels: map[string]string{names.RecreatingLabel: "test"},
			Type: corev1.SecretTypeOpaque,
			Data: map[string][]byte{copyDataKey: []byte(
				`{"apiVersion":"v1","kind":"Secret","type":"kubernetes.io/service-account-token","metadata":{"namespace":"ns","name":"token"}}`)},
		}))
	}

	f := deleted(t, unchanged)
	forge(f, "forged")
	f.expect("1 ConfigMap terminating=false finalizers=1, Secret terminating=false finalizers=0")
	if token, err := kube.Lookup[corev1.Secret](t.Context(), f.client, kit.Key{Namespace: "ns", Name: "token"}); token != nil || err != nil {
		t.Errorf("the Secret from the forged copy = %v (error %v), want none", token, err)
	}

	f = deleted(t, unchanged)
	forge(f, "castellan-copy-"+string(f.get().UID))
	if action := f.next(); action != nil {
		t.Errorf("Next = %q, want no action while a forgery has the name of the copy", action)
	}
}
