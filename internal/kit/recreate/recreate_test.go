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
	t     *testing.T
	store *kittest.Store
	c     client.Client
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
	f := fixture{t, store, store.Client()}
	f.check(err)
	cm := precious("1")
	cm.Finalizers = []string{names.DisasterProtectionFinalizer}
	change(cm)
	f.check(f.c.Create(t.Context(), cm, client.FieldOwner("author")))
	f.check(f.c.Delete(t.Context(), cm))
	return f
}

func unchanged(*corev1.ConfigMap) {}

func precious(value string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "precious"}, Data: map[string]string{"k": value}}
}

func (f fixture) get() *corev1.ConfigMap {
	cm, err := kube.Lookup[corev1.ConfigMap](f.t.Context(), f.c, client.ObjectKeyFromObject(precious("")))
	f.check(err)
	return cm
}

func (f fixture) next() kit.Action {
	var objs []kit.Object
	if cm := f.get(); cm != nil {
		objs = append(objs, cm)
	}
	ctx := kit.WithRequest(f.t.Context(), kit.Request{DryRunClient: f.c})
	action, err := Objects{Cache: f.c, Live: f.c, Namespace: "ns", Controller: "test"}.Next(ctx, objs...)
	f.check(err)
	return action
}

// run executes an action, but no write after the first n.
func (f fixture) run(action kit.Action, n int) error {
	return kittest.Execute(f.t.Context(), f.store.Failing(func(verb, _ string, _ types.NamespacedName) error {
		if verb == "get" || verb == "list" {
			return nil
		}
		if n--; n < 0 {
			return context.Canceled
		}
		return nil
	}), action, nil)
}

func (f fixture) expect(want string) {
	f.t.Helper()
	for range 3 {
		if action := f.next(); action != nil {
			f.check(f.run(action, 99))
		}
	}
	var got []string
	for _, o := range f.store.All() {
		got = append(got, fmt.Sprint(o.GetKind(), " terminating=", o.GetDeletionTimestamp() != nil, " finalizers=", len(o.GetFinalizers())))
	}
	if slices.Sort(got); f.get().Data["k"]+" "+strings.Join(got, ", ") != want {
		f.t.Errorf("got %v %v, want %s", f.get().Data, got, want)
	}
}

func TestInterruptedAtEveryWrite(t *testing.T) {
	for n := 0; ; n++ {
		f := deleted(t, unchanged)
		err := f.run(f.next(), n)
		f.expect("1 ConfigMap terminating=false finalizers=1")
		if managers := f.get().ManagedFields; len(managers) != 1 || managers[0].Manager != "author" {
			t.Errorf("after %d writes: field managers %v", n, managers)
		}
		if err == nil {
			return
		}
	}
}

func TestChangeAfterTheCopyIsNotLost(t *testing.T) {
	f := deleted(t, unchanged)
	action, cm := f.next(), f.get()
	cm.Data["k"] = "2"
	f.check(f.c.Update(t.Context(), cm))
	if f.run(action, 99) == nil {
		t.Error("the outdated copy was used")
	}
	f.expect("2 ConfigMap terminating=false finalizers=1")
}

func TestCopyIsKeptIfSomeoneCreatesOtherData(t *testing.T) {
	f := deleted(t, unchanged)
	_ = f.run(f.next(), 2)
	f.check(f.c.Create(t.Context(), precious("2")))
	f.expect("2 ConfigMap terminating=false finalizers=0, Secret terminating=false finalizers=0")
	f.check(f.c.Delete(t.Context(), precious("2")))
	if action := f.next(); action != nil {
		t.Errorf("the kept copy is still used: %s", action)
	}
}

func TestNotRecreated(t *testing.T) {
	for name, change := range map[string]func(*corev1.ConfigMap){
		"another finalizer": func(cm *corev1.ConfigMap) { cm.Finalizers = append(cm.Finalizers, "example.com/hold") },
		"an owner":          func(cm *corev1.ConfigMap) { cm.OwnerReferences = []metav1.OwnerReference{{Name: "owner", UID: "u"}} },
		"paused":            func(cm *corev1.ConfigMap) { cm.Labels = map[string]string{names.DoNotReconcileLabel: "true"} },
	} {
		if action := deleted(t, change).next(); action != nil {
			t.Errorf("%s: %s", name, action)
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
			t.Errorf("no %s can be created: %s", refused, action)
		}
	}
}

func TestOpaqueSecretIsNoCopy(t *testing.T) {
	forge := func(f fixture, name string) {
		f.check(f.c.Create(t.Context(), &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name, Labels: map[string]string{names.RecreatingLabel: "test"}},
			Type:       corev1.SecretTypeOpaque,
			Data: map[string][]byte{copyDataKey: []byte(
				`{"apiVersion":"v1","kind":"Secret","type":"kubernetes.io/service-account-token","metadata":{"namespace":"ns","name":"token"}}`)},
		}))
	}
	f := deleted(t, unchanged)
	forge(f, "forged")
	f.expect("1 ConfigMap terminating=false finalizers=1, Secret terminating=false finalizers=0")
	if token, err := kube.Lookup[corev1.Secret](t.Context(), f.c, kit.Key{Namespace: "ns", Name: "token"}); token != nil || err != nil {
		t.Errorf("created %v: %v", token, err)
	}

	f = deleted(t, unchanged)
	forge(f, "castellan-copy-"+string(f.get().UID))
	if action := f.next(); action != nil {
		t.Errorf("the name of the copy is taken: %s", action)
	}
}
