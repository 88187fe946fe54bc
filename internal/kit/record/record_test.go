package record

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

type counts struct {
	A int `json:"a"`
	B int `json:"b"`
}

// damaged decodes in part.
const damaged = `{"a":1,"b":"x"}`

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestPlaceholdersInNamesAreNotFilled(t *testing.T) {
	if got := InCeph[int]("x/<a>/y/<b-c>").Of("<b-c>", "2"); got != "x/<b-c>/y/2" {
		t.Error(got)
	}
}

func TestInCephWithOtherAlphabets(t *testing.T) {
	const path, value = InCeph[string]("castellan/path"), "/caf\u00e9/\x7f\U0001f600"
	c := cephtest.Healthy(t, 0, 0)
	must(t, path.Save(value).Do(t.Context(), c))
	keys, err := ReadKeys(t.Context(), ceph.Recently(c))
	must(t, err)
	if got, err := path.Read(keys); err != nil || got != value || len(path.Update(keys, value)) > 0 {
		t.Errorf("%q, %v", got, err)
	}
}

func TestInCeph(t *testing.T) {
	const thing = InCeph[counts]("castellan/things/<name>")
	ctx, c := t.Context(), cephtest.Healthy(t, 0, 0)
	read := func() Keys {
		keys, err := ReadKeys(ctx, ceph.Recently(c))
		must(t, err)
		return keys
	}
	a := thing.Of("a")
	if got, err := a.Read(read()); err != nil || got != (counts{}) || a.In(read()) {
		t.Errorf("absent: %v, %v", got, err)
	}
	must(t, a.Save(counts{1, 2}).Do(ctx, c), thing.Of("a/parts/x").Save(counts{}).Do(ctx, c), thing.Of("ab").Save(counts{}).Do(ctx, c))
	if got, err := a.Read(read()); err != nil || got != (counts{1, 2}) {
		t.Errorf("saved: %v, %v", got, err)
	}
	if same, other := a.Update(read(), counts{1, 2}), a.Update(read(), counts{}); len(same) != 0 || len(other) != 1 {
		t.Errorf("updates: %v and %v", same, other)
	}
	if got := fmt.Sprint(a.RemoveAll(read())); got != "[removing config key castellan/things/a removing config key castellan/things/a/parts/x]" {
		t.Error(got)
	}
	must(t, config.SetKey(string(a), []byte(damaged)).Do(ctx, c))
	if got, err := a.Read(read()); err == nil || !strings.Contains(err.Error(), string(a)) || got != (counts{}) || !a.In(read()) {
		t.Errorf("damaged: %v, %v", got, err)
	}
	must(t, a.Remove().Do(ctx, c))
	if keys := read(); a.In(keys) || len(keys) != 2 {
		t.Errorf("removed: %v", keys)
	}
	c.Inject(cephtest.Fault{Prefix: "config-key dump", Errno: syscall.ENOENT})
	if _, err := ReadKeys(ctx, ceph.Recently(c)); err == nil {
		t.Error("a failed read is no error")
	}
}

type unreachableObjects struct{ ceph.Objects }

func (unreachableObjects) Omap(context.Context, ceph.Object) (map[string][]byte, error) {
	return nil, &ceph.UnreachableError{Err: syscall.ENOENT}
}

func TestInOmap(t *testing.T) {
	const things = InOmap[counts]("things")
	ctx, c := t.Context(), cephtest.Healthy(t, 3, 1)
	a := things.At(".mgr", "ns", "a")
	must(t, a.Save(counts{1, 2}).Do(ctx, c))
	for entry, want := range map[OmapEntry[counts]]counts{
		a: {1, 2}, things.At(".mgr", "ns", "b"): {}, things.At(".mgr", "", "a"): {}, things.At("none", "ns", "a"): {},
	} {
		if got, err := entry.Read(ctx, c); err != nil || got != want {
			t.Errorf("%#v: %v, %v", entry, got, err)
		}
	}
	must(t, c.SetOmap(ctx, a.Object, map[string][]byte{a.Key: []byte(damaged)}))
	for _, objects := range []ceph.Objects{c, unreachableObjects{}} {
		if got, err := a.Read(ctx, objects); err == nil || got != (counts{}) {
			t.Errorf("%T: %v, %v", objects, got, err)
		}
	}
}

// apiServer has a Secret and a ConfigMap of every name, or fails with err.
type apiServer struct {
	client.Reader
	secret    map[string][]byte
	configMap map[string]string
	err       error
}

func (s apiServer) Get(_ context.Context, _ client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	switch obj := obj.(type) {
	case *corev1.Secret:
		obj.Data = s.secret
	case *corev1.ConfigMap:
		obj.Data = s.configMap
	}
	return s.err
}

func TestInKubernetes(t *testing.T) {
	const inSecret, inConfigMap = InSecret[counts]("s"), InConfigMap[counts]("c")
	saved := counts{1, 2}
	for name, c := range map[string]struct {
		server apiServer
		want   string
	}{
		"saved":   {apiServer{secret: inSecret.Data(saved), configMap: inConfigMap.Data(saved)}, "{1 2}"},
		"absent":  {apiServer{err: apierrors.NewNotFound(corev1.Resource("x"), "x")}, "absent"},
		"failed":  {apiServer{err: errors.New("timeout")}, "error"},
		"emptied": {apiServer{}, "error"},
		"damaged": {apiServer{secret: map[string][]byte{DataKey: []byte(damaged)}, configMap: map[string]string{DataKey: damaged}}, "error"},
	} {
		check := func(value counts, absent bool, err error) {
			got := fmt.Sprint(value)
			if err != nil {
				got = "error"
			} else if absent {
				got = "absent"
			}
			if got != c.want {
				t.Errorf("%s: %s, want %s", name, got, c.want)
			}
		}
		value, secret, err := inSecret.Read(t.Context(), c.server, "ns")
		check(value, secret == nil, err)
		value, cm, err := inConfigMap.Read(t.Context(), c.server, "ns")
		check(value, cm == nil, err)
	}
}
