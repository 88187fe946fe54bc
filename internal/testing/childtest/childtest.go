// Package childtest is the fixture for controllers of a running CephCluster: an in-memory API server,
// a healthy fake Ceph, and the acts of a lifecycle scenario.
package childtest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

// Namespace holds the cluster and the operator. Acts use it for objects that have no namespace.
const Namespace = "rook-ceph"

// Fixture is a ready cluster with three hosts of two OSDs.
type Fixture struct {
	// World runs the controllers. Its Step advances Ceph, and its Digest covers all Kubernetes objects
	// and the names of Ceph's pools and users. Tests may wrap or replace both.
	World  *kittest.World
	Store  *kittest.Store
	Client client.Client
	// Ceph may be replaced before the scenario starts.
	Ceph   *cephtest.Cluster
	Events *kittest.Events
	// Settings are the operator's.
	Settings settings.Settings

	shared *ceph.Sharing
}

// Cluster returns the fixture's initial CephCluster.
func Cluster() *cephv1.CephCluster {
	const image = "quay.io/ceph/ceph:v20.2.4"
	return &cephv1.CephCluster{
		Namespace: Namespace, Name: "rook-ceph",
		Spec: cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: image}, DataDirHostPath: "/var/lib/rook"},
		Status: cephv1.ClusterStatus{
			Phase: cephv1.ConditionReady, ObservedGeneration: 1, CephVersion: &cephv1.ClusterVersion{Image: image, Version: "20.2.4-0"},
		},
	}
}

// New returns a fixture that runs the given controllers.
func New(t testing.TB, controllers ...func(access.Reader) kit.Definition) *Fixture {
	t.Helper()
	scheme := runtime.NewScheme()
	err := errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme), csiv1.AddToScheme(scheme), bucketv1alpha1.AddToScheme(scheme))
	if err != nil {
		t.Fatal(err)
	}
	f := &Fixture{Ceph: cephtest.Healthy(t, 3, 2, cephtest.StrictReads()), Events: &kittest.Events{}, Settings: settings.Default()}
	cl := Cluster()
	cl.Status.CephStatus = &cephv1.CephStatus{FSID: f.Ceph.FSID()}
	if f.Store, err = kittest.NewStore(scheme, append(Bootstrapped(t, Namespace), cl)...); err != nil {
		t.Fatal(err)
	}
	f.Client = f.Store.Client()
	f.World = &kittest.World{
		Env: kit.Env{Client: f.Client, Live: f.Client, Recorder: f.Events}, Time: f.Store.Clock, Digest: f.digest, Data: f,
		Step: func(context.Context) (bool, error) {
			f.Ceph.Tick(1)
			return false, nil
		},
	}
	for _, define := range controllers {
		f.World.Drivers = append(f.World.Drivers, func(env kit.Env) kittest.Runner {
			runner := kittest.RunnerOf(define(f.Reader()), env)
			keys := runner.Keys
			runner.Keys = func(ctx context.Context, c client.Reader) ([]kit.Key, error) {
				f.shared = nil // reads are shared for one round, so tests may change Ceph directly
				return keys(ctx, c)
			}
			return runner
		})
	}
	return f
}

// RunRelease replaces Ceph with one of another version, such as "18.2.7", which the CephCluster has accepted.
func (f *Fixture) RunRelease(t testing.TB, version string) *Fixture {
	t.Helper()
	f.Ceph = cephtest.Healthy(t, 3, 2, cephtest.StrictReads(), cephtest.Release(version))
	return f.Accept(t, version)
}

// Accept sets the Ceph version in the CephCluster's status.
func (f *Fixture) Accept(t testing.TB, version string) *Fixture {
	t.Helper()
	patch := client.RawPatch(types.MergePatchType, []byte(`{"status":{"version":{"version":"`+version+`-0"}}}`))
	if err := f.Client.Status().Patch(t.Context(), Cluster(), patch); err != nil {
		t.Fatal(err)
	}
	return f
}

// Of returns the fixture of a world.
func Of(w *kittest.World) *Fixture { return w.Data.(*Fixture) }

// Reader returns the reader that the controllers use. It is not safe for concurrent use.
func (f *Fixture) Reader() access.Reader {
	r := Reader(kittest.Stripped(f.World.Env.Client), nil, pods.Operator{Image: "castellan:test", Namespace: Namespace, Version: "test"})
	r.Cache, r.Live = kube.Bypassable(r.Cache, f.World.Env.Live), f.World.Env.Live
	r.Settings = func(context.Context) (settings.Settings, error) { return f.Settings, nil }
	r.Dial = func(string, conn.Config) ceph.Commander {
		if f.shared == nil {
			f.shared = ceph.NewSharing(f.Ceph)
			f.shared.Now = kittest.Epoch
		}
		return f.shared
	}
	return r
}

// Play runs acts once, without crashes.
func (f *Fixture) Play(t testing.TB, acts ...kittest.Act) {
	t.Helper()
	s := kittest.Scenario{World: func(testing.TB) *kittest.World { return f.World }, Acts: acts}
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

func (f *Fixture) digest(ctx context.Context) (string, error) {
	// The controller that removes ended grants does not run here.
	all := slices.DeleteFunc(f.Store.All(), func(o *unstructured.Unstructured) bool { return o.GetName() == budget.Ledger })
	objects, err := kittest.DigestOf(Namespace, all...)
	names, poolErr := pool.New(f.Ceph).Names(ctx)
	entities, authErr := auth.New(f.Ceph).List(ctx)
	for _, e := range entities {
		names = append(names, fmt.Sprint(e.Name, e.Caps))
	}
	slices.Sort(names)
	return objects + strings.Join(names, "\n"), errors.Join(err, poolErr, authErr)
}

// act returns an act on a private copy of obj, because a scenario runs many times.
func act[T kit.Object](verb string, obj T, do func(context.Context, client.Client, T) error) kittest.Act {
	return kittest.Act{Name: verb + " " + kit.Name(obj), Do: func(ctx context.Context, w *kittest.World) error {
		own := obj.DeepCopyObject().(T)
		switch any(own).(type) {
		case *corev1.PersistentVolume, *storagev1.StorageClass, *bucketv1alpha1.ObjectBucket:
		default:
			own.SetNamespace(cmp.Or(own.GetNamespace(), Namespace))
		}
		return do(ctx, Of(w).Client, own)
	}}
}

// Create creates obj.
func Create(obj kit.Object) kittest.Act {
	return act("create", obj, func(ctx context.Context, c client.Client, obj kit.Object) error { return c.Create(ctx, obj) })
}

// Edit updates the stored object that has obj's name.
func Edit[T kit.Object](obj T, change func(T)) kittest.Act {
	return act("edit", obj, func(ctx context.Context, c client.Client, obj T) error {
		if err := c.Get(ctx, client.ObjectKeyFromObject(obj), obj); err != nil {
			return err
		}
		change(obj)
		return c.Update(ctx, obj)
	})
}

// Delete deletes obj.
func Delete(obj kit.Object) kittest.Act {
	return act("delete", obj, func(ctx context.Context, c client.Client, obj kit.Object) error { return c.Delete(ctx, obj) })
}

// Verify passes the stored object that has obj's name to check.
func Verify[T kit.Object](obj T, check func(T) error) kittest.Act {
	a := act("verify", obj, func(ctx context.Context, c client.Client, obj T) error {
		if err := c.Get(ctx, client.ObjectKeyFromObject(obj), obj); err != nil {
			return err
		}
		return check(obj)
	})
	a.ReadOnly = true
	return a
}

// Expect verifies that obj has a condition with the reason and with all words in its message.
func Expect(obj kit.Object, condition, reason string, words ...string) kittest.Act {
	return Verify(obj, func(obj kit.Object) error {
		var stored struct {
			Status struct{ Conditions []kit.Condition }
		}
		raw, err := json.Marshal(obj)
		if err = cmp.Or(err, json.Unmarshal(raw, &stored)); err != nil {
			return err
		}
		if cl, ok := obj.(*cephv1.CephCluster); ok && cl.Status.Components[condition].State != "" {
			c := statustest.Find(cl, condition)
			stored.Status.Conditions = []kit.Condition{{Type: condition, Reason: string(c.Reason), Message: c.Message}}
		}
		for _, c := range stored.Status.Conditions {
			if c.Type == condition && c.Reason == reason && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(c.Message, w) }) {
				return nil
			}
		}
		return fmt.Errorf("want condition %s with reason %s and %q, got %+v", condition, reason, words, stored.Status.Conditions)
	})
}

// Gone verifies that obj does not exist.
func Gone(obj kit.Object) kittest.Act {
	a := Verify(obj, func(obj kit.Object) error { return fmt.Errorf("it still exists: %+v", obj) })
	verify := a.Do
	a.Do = func(ctx context.Context, w *kittest.World) error { return client.IgnoreNotFound(verify(ctx, w)) }
	return a
}
