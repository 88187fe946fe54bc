package state_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/state"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// The migrations of this file belong to changes that no release has made.

const (
	namespace = "rook-ceph"
	guard     = "castellan.ceph.io/restoring-volumes"
	progress  = "castellan.ceph.io/mon-repair-progress"
	removal   = "castellan.ceph.io/remove-osd"
	rotation  = "rook-ceph-cephx-rotation"
)

var (
	clusters    = state.Kind{APIVersion: "ceph.rook.io/v1", Name: "CephCluster"}
	configMaps  = state.Kind{APIVersion: "v1", Name: "ConfigMap"}
	deployments = state.Kind{APIVersion: "apps/v1", Name: "Deployment"}
	drivers     = state.Kind{APIVersion: "csi.ceph.io/v1", Name: "Driver"}
	secrets     = state.Kind{APIVersion: "v1", Name: "Secret"}
)

// editAnnotations returns a Migration.Objects that edits the annotations of one kind.
func editAnnotations(kind state.Kind, edit func(annotations map[string]string)) func([]*state.Object) []*state.Object {
	return func(objects []*state.Object) []*state.Object {
		for _, obj := range objects {
			if annotations := obj.GetAnnotations(); obj.GetKind() == kind.Name && annotations != nil {
				edit(annotations)
				obj.SetAnnotations(annotations)
			}
		}
		return objects
	}
}

func moveGuard() []state.Migration {
	copyGuard := func(objects []*state.Object) []*state.Object {
		if !slices.ContainsFunc(objects, func(obj *state.Object) bool { return obj.GetKind() == "Secret" && obj.GetAnnotations()[guard] != "" }) {
			return objects
		}
		return editAnnotations(clusters, func(a map[string]string) { a[guard] = "true" })(objects)
	}
	return []state.Migration{
		{Kinds: []state.Kind{secrets, clusters}, Objects: copyGuard},
		{
			Retires: []string{"key " + guard + " on Secret"},
			Kinds:   []state.Kind{secrets}, Objects: editAnnotations(secrets, func(a map[string]string) { delete(a, guard) }),
		},
	}
}

func reshapeProgress() state.Migration {
	return state.Migration{
		Retires: []string{"annotation " + progress + "(restore) .repair"},
		Kinds:   []state.Kind{clusters},
		Objects: editAnnotations(clusters, func(a map[string]string) {
			if a[progress] != "" {
				a[progress] = strings.Replace(a[progress], `"repair":`, `"mons":`, 1)
			}
		}),
	}
}

func renameRemoval() state.Migration {
	return state.Migration{
		Retires: []string{"key " + removal},
		Kinds:   []state.Kind{deployments},
		Objects: editAnnotations(deployments, func(a map[string]string) {
			if a[removal] != "" {
				a["castellan.ceph.io/retire-osd"] = a[removal]
				delete(a, removal)
			}
		}),
	}
}

func moveRotation() []state.Migration {
	named := func(name string) func(*state.Object) bool {
		return func(obj *state.Object) bool { return obj.GetName() == name }
	}
	copyRecord := func(objects []*state.Object) []*state.Object {
		old := slices.IndexFunc(objects, named(rotation))
		if old < 0 || slices.ContainsFunc(objects, named("castellan-rotation")) {
			return objects
		}
		return append(objects, &state.Object{Object: map[string]any{
			"apiVersion": "v1", "kind": "ConfigMap", "data": objects[old].Object["data"],
			"metadata": map[string]any{"namespace": objects[old].GetNamespace(), "name": "castellan-rotation"},
		}})
	}
	return []state.Migration{
		{Kinds: []state.Kind{configMaps}, Objects: copyRecord},
		{
			Retires: []string{"ConfigMap " + rotation + ":record"},
			Kinds:   []state.Kind{configMaps},
			Objects: func(objects []*state.Object) []*state.Object { return slices.DeleteFunc(objects, named(rotation)) },
		},
	}
}

// nextFormat is that of a release with all of these changes.
func nextFormat() state.Format {
	others := []state.Migration{reshapeProgress(), renameRemoval(), state.RetireFinalizer("driver.csi.ceph.io", drivers)}
	return state.Format{Version: state.Current().Version + 1, Migrations: slices.Concat(state.Current().Migrations, moveGuard(), moveRotation(), others)}
}

// midOperations returns an API server with a restore, a removal and a key rotation in progress.
func midOperations(t *testing.T, more ...client.Object) *kittest.Store {
	t.Helper()
	return must(kittest.NewStore(operator.Scheme(t), append(more,
		&cephv1.CephCluster{Namespace: namespace, Name: "c", Annotations: map[string]string{progress: `{"restoring":"disks","repair":{"mon":"a"}}`}},
		&corev1.Secret{Namespace: namespace, Name: "rook-ceph-mon", Annotations: map[string]string{guard: "true"}},
		&appsv1.Deployment{Namespace: namespace, Name: "osd-1", Annotations: map[string]string{removal: "yes"}},
		&appsv1.Deployment{Namespace: "unwatched", Name: "osd-2", Annotations: map[string]string{removal: "yes"}},
		&corev1.ConfigMap{Namespace: namespace, Name: rotation, Data: map[string]string{"record": "{}"}},
		&csiv1.Driver{Namespace: namespace, Name: "rbd", Finalizers: []string{"castellan.ceph.io/csidriver", "driver.csi.ceph.io", "example.com/hold"}},
	)...))
}

func upgraded(c client.Client) state.Operator {
	return state.Operator{Client: c, Namespace: namespace, Release: "v9.0.0", Watched: []string{namespace}, ID: "new"}
}

// summary describes what the migrations change of all objects but the stamp.
func summary(store *kittest.Store) (lines []string) {
	for _, obj := range store.All() {
		if obj.GetName() != state.ConfigMap {
			lines = append(lines, fmt.Sprint(obj.GetName(), " ", obj.GetAnnotations(), obj.GetFinalizers(), dataOf(obj)))
		}
	}
	slices.Sort(lines)
	return lines
}

func TestMigrationSurvivesACrashAtEveryWrite(t *testing.T) {
	want := []string{
		`c map[` + progress + `:{"restoring":"disks","mons":{"mon":"a"}} ` + guard + `:true] [] map[]`,
		"castellan-rotation map[] [] map[record:{}]",
		"osd-1 map[castellan.ceph.io/retire-osd:yes] [] map[]",
		"osd-2 map[" + removal + ":yes] [] map[]",
		"rbd map[] [example.com/hold] map[]",
		"rook-ceph-mon map[] [] map[]",
	}
	errCrash := errors.New("crash")

	for allowed := int64(0); ; allowed++ {
		store := midOperations(t)
		before := summary(store)
		var writes atomic.Int64
		crashing := store.Failing(func(verb, _ string, _ types.NamespacedName) error {
			if verb != "get" && verb != "list" && writes.Add(1) > allowed {
				return errCrash
			}
			return nil
		})

		err := nextFormat().Migrate(t.Context(), upgraded(crashing))
		finished := err == nil
		if !finished && !errors.Is(err, errCrash) {
			t.Fatalf("after %d writes: %v", allowed, err)
		}

		// Neither the earlier operator nor any plugin may work on what the crash has left.
		stamp := must(state.Read(t.Context(), store.Client(), namespace))
		if changed := !slices.Equal(summary(store), before); changed && state.Current().CheckReadable(stamp) == nil {
			t.Errorf("after %d writes, the earlier release accepts changed state with the stamp %+v", allowed, stamp)
		}
		if err := nextFormat().CheckWritable(stamp); (err == nil) != finished {
			t.Errorf("after %d writes, CheckWritable = %v; want an error until the migration has finished", allowed, err)
		}

		if err := nextFormat().Migrate(t.Context(), upgraded(store.Client())); err != nil {
			t.Fatalf("continuing after %d writes: %v", allowed, err)
		}
		if diff := cmp.Diff(want, summary(store)); diff != "" {
			t.Errorf("continued after %d writes (-want +got):\n%s", allowed, diff)
		}
		wantStamp := state.Stamp{Version: nextFormat().Version, Release: "v9.0.0", MigratedFor: "new"}
		if stamp := must(state.Read(t.Context(), store.Client(), namespace)); stamp != wantStamp {
			t.Errorf("continued after %d writes, the stamp is %+v, want %+v", allowed, stamp, wantStamp)
		}

		if finished {
			if allowed != 10 {
				t.Errorf("the migration has made %d writes, want two of the stamp and eight of objects", allowed)
			}
			return
		}
	}
}

func TestNewerStateIsNotChanged(t *testing.T) {
	store := midOperations(t)
	if err := (state.Format{Version: nextFormat().Version}).Migrate(t.Context(), upgraded(store.Client())); err != nil {
		t.Fatal(err)
	}

	store.ResetWrites()
	earlier := upgraded(store.Client())
	earlier.Release, earlier.ID = "v1.0.0", "old"
	if err := state.Current().Migrate(t.Context(), earlier); err == nil || !strings.Contains(err.Error(), "needs Castellan v9.0.0 or later") {
		t.Errorf("Migrate = %v, want an error that names v9.0.0", err)
	}
	if writes := store.Writes(); len(writes) > 0 {
		t.Errorf("the earlier release has written %v, want nothing", writes)
	}
}

// A release with the same version must not make the stamp ask for itself.
func TestStampNamesTheFirstReleaseOfItsVersion(t *testing.T) {
	store := midOperations(t)
	op := upgraded(store.Client())
	for _, op.Release = range []string{"v9.0.0", "v9.1.0"} {
		op.ID = op.Release
		if err := nextFormat().Migrate(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	if stamp := must(state.Read(t.Context(), store.Client(), namespace)); stamp.Release != "v9.0.0" || stamp.MigratedFor != "v9.1.0" {
		t.Errorf("the stamp is %+v, want the release v9.0.0, migrated for v9.1.0", stamp)
	}
}

func TestMigrationWithFailingRequests(t *testing.T) {
	resource := schema.GroupResource{Resource: "deployments"}
	for _, c := range []struct {
		name, verb   string
		err          error
		wantFinished bool
		wantRenamed  bool
	}{
		{name: "a failed list is not an empty one", verb: "list", err: apierrors.NewServiceUnavailable("busy")},
		{name: "a kind that the operator may not list is left out", verb: "list", err: apierrors.NewForbidden(resource, "", nil), wantFinished: true},
		{name: "a refused write is not left out", verb: "patch", err: apierrors.NewForbidden(resource, "", nil)},
		{name: "a lost race is repeated", verb: "patch", err: apierrors.NewConflict(resource, "", nil), wantFinished: true, wantRenamed: true},
	} {
		store := midOperations(t)
		var failed atomic.Bool
		failingOnce := store.Failing(func(verb, kind string, _ types.NamespacedName) error {
			if verb == c.verb && kind == "Deployment" && !failed.Swap(true) {
				return c.err
			}
			return nil
		})

		err := nextFormat().Migrate(t.Context(), upgraded(failingOnce))
		stamp := must(state.Read(t.Context(), store.Client(), namespace))
		renamed := strings.Contains(fmt.Sprint(summary(store)), "retire-osd")
		if (err == nil) != c.wantFinished || stamp.Migrating == c.wantFinished || renamed != c.wantRenamed {
			t.Errorf("%s: Migrate = %v with the stamp %+v, renamed: %t; want finished: %t, renamed: %t", c.name, err, stamp, renamed, c.wantFinished, c.wantRenamed)
		}
	}
}

// The user cancels a removal between the migration's read and its write.
func TestMigrationOverwritesNoConcurrentChange(t *testing.T) {
	store := midOperations(t)
	m := renameRemoval()
	rename, cancelled := m.Objects, false
	m.Objects = func(objects []*state.Object) []*state.Object {
		if !cancelled {
			cancelled = true
			if err := store.Client().Update(t.Context(), &appsv1.Deployment{Namespace: namespace, Name: "osd-1"}); err != nil {
				t.Error(err)
			}
		}
		return rename(objects)
	}

	err := state.Format{Version: 1, Migrations: []state.Migration{m}}.Migrate(t.Context(), upgraded(store.Client()))
	if got := summary(store); err != nil || !slices.Contains(got, "osd-1 map[] [] map[]") {
		t.Errorf("Migrate = %v, and the objects are %q; want osd-1 without a request", err, got)
	}
}

func TestDamagedStampIsNotVersionOne(t *testing.T) {
	for _, text := range []string{"", "{}", `{"version":"2"}`} {
		store := midOperations(t, &corev1.ConfigMap{Namespace: namespace, Name: state.ConfigMap, Data: map[string]string{"stamp": text}})
		if stamp, err := state.Read(t.Context(), store.Client(), namespace); err == nil {
			t.Errorf("Read of %q = %+v, want an error", text, stamp)
		}
	}
}
