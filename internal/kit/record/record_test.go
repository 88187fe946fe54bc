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

// damaged is a counts whose first field decodes and whose second does not.
const damaged = `{"a":1,"b":"x"}`

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestPlaceholdersInNamesAreNotFilled(t *testing.T) {
	if got := InCeph[int]("x/<a>/y/<b-c>").Of("<b-c>", "2"); got != "x/<b-c>/y/2" {
		t.Errorf("Of = %q, want x/<b-c>/y/2", got)
	}
}

func TestInCephWithOtherAlphabets(t *testing.T) {
	const path, value = InCeph[string]("castellan/path"), "/caf\u00e9/\x7f\U0001f600"
	c := cephtest.Healthy(t, 0, 0)
	must(t, path.Save(value).Do(t.Context(), c))
	keys, err := ReadKeys(t.Context(), ceph.Recently(c))
	must(t, err)
	if got, err := path.Read(keys); err != nil || got != value || len(path.Update(keys, value)) > 0 {
		t.Errorf("Read = %q, %v; want %q, and no action from Update", got, err, value)
	}
}

func TestInCeph(t *testing.T) {
	const thing = InCeph[counts]("castellan/things/<name>")
	ctx := t.Context()
	cluster := cephtest.Healthy(t, 0, 0)
	read := func() Keys {
		keys, err := ReadKeys(ctx, ceph.Recently(cluster))
		must(t, err)
		return keys
	}

	recordA := thing.Of("a")
	if got, err := recordA.Read(read()); err != nil || got != (counts{}) || recordA.In(read()) {
		t.Errorf("Read of an absent record = %v, %v; want the zero value, and In to be false", got, err)
	}

	// Save the record, a part of it, and an unrelated record whose name has the same beginning.
	must(t, recordA.Save(counts{1, 2}).Do(ctx, cluster))
	must(t, thing.Of("a/parts/x").Save(counts{}).Do(ctx, cluster))
	must(t, thing.Of("ab").Save(counts{}).Do(ctx, cluster))
	if got, err := recordA.Read(read()); err != nil || got != (counts{1, 2}) {
		t.Errorf("Read after Save = %v, %v; want {1 2}", got, err)
	}
	if same, other := recordA.Update(read(), counts{1, 2}), recordA.Update(read(), counts{}); len(same) != 0 || len(other) != 1 {
		t.Errorf("Update = %v for the same value and %v for another, want no action and one", same, other)
	}
	if got := fmt.Sprint(recordA.RemoveAll(read())); got != "[removing config key castellan/things/a removing config key castellan/things/a/parts/x]" {
		t.Errorf("RemoveAll = %s, want the removal of a and its part, but not of ab", got)
	}

	must(t, config.SetKey(string(recordA), []byte(damaged)).Do(ctx, cluster))
	if got, err := recordA.Read(read()); err == nil || !strings.Contains(err.Error(), string(recordA)) || got != (counts{}) || !recordA.In(read()) {
		t.Errorf("Read of a damaged record = %v, %v; want the zero value, an error with the key, and In to be true", got, err)
	}

	must(t, recordA.Remove().Do(ctx, cluster))
	if keys := read(); recordA.In(keys) || len(keys) != 2 {
		t.Errorf("keys after Remove = %v, want only the other two", keys)
	}

	cluster.Inject(cephtest.Fault{Prefix: "config-key dump", Errno: syscall.ENOENT})
	if _, err := ReadKeys(ctx, ceph.Recently(cluster)); err == nil {
		t.Error("ReadKeys succeeded although the command failed with ENOENT, want an error")
	}
}

// unreachableObjects fails to connect with ENOENT, the errno that otherwise means a missing object.
type unreachableObjects struct{ ceph.Objects }

func (unreachableObjects) Omap(context.Context, ceph.Object) (map[string][]byte, error) {
	return nil, &ceph.UnreachableError{Err: syscall.ENOENT}
}

func TestInOmap(t *testing.T) {
	const things = InOmap[counts]("things")
	ctx := t.Context()
	cluster := cephtest.Healthy(t, 3, 1)
	entryA := things.At(".mgr", "ns", "a")
	must(t, entryA.Save(counts{1, 2}).Do(ctx, cluster))

	for entry, want := range map[OmapEntry[counts]]counts{
		entryA:                       {1, 2},
		things.At(".mgr", "ns", "b"): {}, // no such key
		things.At(".mgr", "", "a"):   {}, // no such object
		things.At("none", "ns", "a"): {}, // no such pool
	} {
		if got, err := entry.Read(ctx, cluster); err != nil || got != want {
			t.Errorf("Read of %#v = %v, %v; want %v", entry, got, err, want)
		}
	}

	// Neither a damaged record nor an unreachable cluster may count as "no record".
	must(t, cluster.SetOmap(ctx, entryA.Object, map[string][]byte{entryA.Key: []byte(damaged)}))

	for _, objects := range []ceph.Objects{cluster, unreachableObjects{}} {
		if got, err := entryA.Read(ctx, objects); err == nil || got != (counts{}) {
			t.Errorf("Read from %T = %v, %v; want the zero value and an error", objects, got, err)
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
		"saved":   {server: apiServer{secret: inSecret.Data(saved), configMap: inConfigMap.Data(saved)}, want: "{1 2}"},
		"absent":  {server: apiServer{err: apierrors.NewNotFound(corev1.Resource("x"), "x")}, want: "absent"},
		"failed":  {server: apiServer{err: errors.New("timeout")}, want: "error"},
		"emptied": {server: apiServer{}, want: "error"},
		"damaged": {
			server: apiServer{secret: map[string][]byte{DataKey: []byte(damaged)}, configMap: map[string]string{DataKey: damaged}},
			want:   "error",
		},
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

// A later release has added two fields to a record, and is rolled back.
func TestFieldsOfALaterReleaseAreKept(t *testing.T) {
	type nested struct {
		Counts counts `json:"counts"`
		Note   string `json:"note,omitempty"`
	}
	const later = `{"counts":{"a":1,"b":2,"c":9007199254740993},"note":"x","added":["é"]}`
	const want = `{"counts":{"a":5,"b":2,"c":9007199254740993},"added":["é"]}`
	next := nested{Counts: counts{5, 2}}
	ctx := t.Context()
	cluster := cephtest.Healthy(t, 3, 1)

	const inCeph = InCeph[nested]("castellan/things")
	must(t, inCeph.SaveOver(Keys{string(inCeph): later}, next).Do(ctx, cluster))
	keys, err := ReadKeys(ctx, ceph.Recently(cluster))
	must(t, err)
	if again := inCeph.Update(keys, next); len(again) > 0 {
		t.Errorf("Update with the saved value = %v, want no action", again)
	}

	entry := InOmap[nested]("things").At(".mgr", "", "a")
	must(t, cluster.SetOmap(ctx, entry.Object, map[string][]byte{"a": []byte(later)}))
	must(t, entry.Save(next).Do(ctx, cluster))
	omap, err := cluster.Omap(ctx, entry.Object)
	must(t, err)

	for store, got := range map[string]string{
		"config key": strings.ReplaceAll(keys[string(inCeph)], `\u00e9`, "é"),
		"omap":       string(omap["a"]),
		"Secret":     string(InSecret[nested]("s").DataOver(&corev1.Secret{Data: map[string][]byte{DataKey: []byte(later)}}, next)[DataKey]),
		"ConfigMap":  InConfigMap[nested]("c").DataOver(&corev1.ConfigMap{Data: map[string]string{DataKey: later}}, next)[DataKey],
	} {
		if got != want {
			t.Errorf("the %s has %s, want %s", store, got, want)
		}
	}

	for _, stored := range []string{"", damaged, "[1]", `{"a":3,"b":4}`} {
		if got := string(Encode([]byte(stored), counts{1, 2})); got != `{"a":1,"b":2}` {
			t.Errorf("Encode over %q = %s, want only the value", stored, got)
		}
	}
}
