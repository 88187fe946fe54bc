package csi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/replication"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// This file has the fixture that the tests of this package share. It runs all controllers on an in-memory API server.

// testNS is the operator's namespace, which holds all objects.
const testNS = "drivers"

func testOptions() Options {
	return Options{OperatorNamespace: testNS, ServiceAccountPrefix: "csi-", OperatorImage: "castellan:test"}
}

// indexed gives the in-memory API server the cache indexes that the controllers use.
type indexed struct{ client.Client }

func (c indexed) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	options := client.ListOptions{}
	options.ApplyOptions(opts)
	if options.FieldSelector == nil {
		return c.Client.List(ctx, list, opts...)
	}
	selector := options.FieldSelector
	options.FieldSelector = nil
	if err := c.Client.List(ctx, list, &options); err != nil {
		return err
	}

	switch l := list.(type) {
	case *csiv1.ClientProfileReplicationList:
		l.Items = slices.DeleteFunc(l.Items, func(r csiv1.ClientProfileReplication) bool {
			return !selector.Matches(fields.Set{store.IndexLocalProfile: r.Spec.LocalClientProfile})
		})
	case *csiv1.ClientProfileList:
		l.Items = slices.DeleteFunc(l.Items, func(p csiv1.ClientProfile) bool {
			return !selector.Matches(fields.Set{store.IndexConnection: p.Spec.CephConnectionRef.Name})
		})
	default:
		return fmt.Errorf("no index of %T", list)
	}
	return nil
}

// drive runs a controller of this package on the in-memory API server. list is the kind that it reconciles, or nil for a
// controller that is keyed on the ConfigMap.
func drive[T kit.Object, S any](parts func(kit.Env, *store.Store, Options) (kit.Controller[T, S], kit.Options), list client.ObjectList) kittest.Driver {
	return func(env kit.Env) kittest.Runner {
		ctl, o := parts(env, store.Direct(env.Client, env.Live), testOptions())
		keys := kittest.KeysOf(list, testNS)
		if _, keyed := any(ctl).(kit.Keyed[T]); keyed {
			keys = func(context.Context, client.Reader) ([]kit.Key, error) { return []kit.Key{filesKey(testNS)}, nil }
		}
		return kittest.Runner{Name: o.Name, Reconcile: kit.NewReconciler(ctl, env, o), Keys: keys}
	}
}

// fixture is an in-memory API server with two nodes.
type fixture struct {
	store  *kittest.Store
	client client.Client
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, csiv1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	api, err := kittest.NewStore(scheme, &corev1.Node{Name: "n1"}, &corev1.Node{Name: "n2"})
	if err != nil {
		t.Fatal(err)
	}
	return &fixture{store: api, client: indexed{api.Client()}}
}

// world runs all controllers but the converter, and lets pods start at once.
func (f *fixture) world() *kittest.World {
	return &kittest.World{
		Env: kit.Env{Client: f.client, Live: f.client},
		Drivers: []kittest.Driver{
			drive(configParts, nil),
			drive(mappingParts, nil),
			drive(profileParts, &csiv1.ClientProfileList{}),
			drive(connectionParts, &csiv1.CephConnectionList{}),
			drive(mappingStatusParts, &csiv1.ClientProfileMappingList{}),
			drive(operatorConfigParts, &csiv1.OperatorConfigList{}),
			drive(driverParts, &csiv1.DriverList{}),
			drive(func(env kit.Env, files *store.Store, _ Options) (kit.Controller[*csiv1.ClientProfileReplication, replication.State], kit.Options) {
				return replication.Parts(env, files, nil)
			}, &csiv1.ClientProfileReplicationList{}),
		},
		Step:  f.rollOut,
		Check: f.checkConfig,
		Digest: func(ctx context.Context) (string, error) {
			text, err := kittest.Digest(ctx, f.client, "", &csiv1.DriverList{}, &csiv1.OperatorConfigList{}, &csiv1.CephConnectionList{}, &csiv1.ClientProfileList{},
				&csiv1.ClientProfileMappingList{}, &csiv1.ClientProfileReplicationList{}, &appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &corev1.ServiceList{},
				&networkingv1.NetworkPolicyList{}, &storagev1.CSIDriverList{}, &corev1.ConfigMapList{})
			// Publication timestamps vary between runs.
			var kept []string
			for line := range strings.SplitSeq(text, "\n") {
				if !strings.Contains(line, "since") {
					kept = append(kept, line)
				}
			}
			return strings.Join(kept, "\n"), err
		},
	}
}

// rollOut stands in for Kubernetes: it makes the pods of one Deployment or DaemonSet run, and reports whether there was
// one to do.
func (f *fixture) rollOut(ctx context.Context) (bool, error) {
	var deployments appsv1.DeploymentList
	if err := f.client.List(ctx, &deployments); err != nil {
		return false, err
	}
	for i := range deployments.Items {
		d := &deployments.Items[i]
		replicas := ptr.Deref(d.Spec.Replicas, 1)
		if d.Status.ObservedGeneration == d.Generation && d.Status.AvailableReplicas == replicas {
			continue
		}
		d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: replicas, UpdatedReplicas: replicas, ReadyReplicas: replicas, AvailableReplicas: replicas}
		return true, f.client.Status().Update(ctx, d)
	}

	var daemonSets appsv1.DaemonSetList
	if err := f.client.List(ctx, &daemonSets); err != nil {
		return false, err
	}
	for i := range daemonSets.Items {
		d := &daemonSets.Items[i]
		if d.Status.ObservedGeneration == d.Generation {
			continue
		}
		d.Status = appsv1.DaemonSetStatus{
			ObservedGeneration:     d.Generation,
			DesiredNumberScheduled: 2,
			CurrentNumberScheduled: 2,
			UpdatedNumberScheduled: 2,
			NumberReady:            2,
			NumberAvailable:        2,
		}
		return true, f.client.Status().Update(ctx, d)
	}
	return false, nil
}

// checkConfig runs after every effect. config.json must parse, keep the hand-written record, and have no destination that
// nobody asked for.
func (f *fixture) checkConfig(ctx context.Context, _ kit.Effect) error {
	cm := &corev1.ConfigMap{}
	err := f.client.Get(ctx, types.NamespacedName{Namespace: testNS, Name: clusterconfig.ConfigMapName}, cm)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}

	file, err := clusterconfig.Parse(cm.Data[clusterconfig.ConfigKey])
	if err != nil {
		return err
	}

	// TestCrashConfig sets this annotation when it adds the hand-written record.
	if strings.Contains(cm.Data[clusterconfig.ConfigKey], "clusterID") && cm.Annotations["foreign"] == "kept" {
		if _, there, err := file.Get("by-hand"); err != nil || !there {
			return errors.Join(err, errors.New("the record that a person wrote is gone: "+cm.Data[clusterconfig.ConfigKey]))
		}
	}
	return f.checkDestinations(ctx, file)
}

// checkDestinations checks that each destination in the file is one that TestCrashConfig has specified at some time.
// Records may lag, but must not be invented.
func (f *fixture) checkDestinations(ctx context.Context, file clusterconfig.File) error {
	for _, id := range file.IDs() {
		record, _, err := file.Get(id)
		if err != nil {
			return err
		}
		d := record.ReplicationDestination
		if d == nil {
			continue
		}

		knownRemote := d.RemoteClusterID == "far" || d.RemoteClusterID == "farther"
		poolIsMapped := d.RBD != nil && d.RBD.RemotePoolMapping["rbd"].PoolID == "5"
		if id != "one" || !knownRemote || !poolIsMapped {
			return fmt.Errorf("record %s has the destination %+v, want one only for the record \"one\", as a replication has specified it", id, *d)
		}
	}
	return nil
}

// create returns a step that creates copies of the objects in testNS.
func create(objs ...client.Object) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		for _, o := range objs {
			fresh, ok := o.DeepCopyObject().(client.Object)
			if !ok {
				return fmt.Errorf("copying %T", o)
			}
			fresh.SetNamespace(testNS)
			if err := w.Env.Client.Create(ctx, fresh); err != nil {
				return err
			}
		}
		return nil
	}
}

// remove returns a step that deletes the objects from testNS.
func remove(objs ...client.Object) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		for _, o := range objs {
			fresh, ok := o.DeepCopyObject().(client.Object)
			if !ok {
				return fmt.Errorf("copying %T", o)
			}
			fresh.SetNamespace(testNS)
			if err := w.Env.Client.Delete(ctx, fresh); err != nil {
				return err
			}
		}
		return nil
	}
}

// update returns a step that reads the object with obj's name from testNS, edits it and writes it back.
func update[T client.Object](obj T, edit func(T)) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		fresh, ok := obj.DeepCopyObject().(T)
		if !ok {
			return fmt.Errorf("copying %T", obj)
		}
		if err := w.Env.Client.Get(ctx, types.NamespacedName{Namespace: testNS, Name: obj.GetName()}, fresh); err != nil {
			return err
		}
		edit(fresh)
		return w.Env.Client.Update(ctx, fresh)
	}
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }

func newProfile(name, connection string) *csiv1.ClientProfile {
	p := &csiv1.ClientProfile{ObjectMeta: named(name)}
	p.Spec.CephConnectionRef.Name = connection
	p.Spec.Rbd = &csiv1.RbdConfigSpec{}
	return p
}

// newReplication returns a replication from the profile local to remote, which maps the pool "rbd" to the ID 5.
func newReplication(name, local, remote string) *csiv1.ClientProfileReplication {
	return &csiv1.ClientProfileReplication{
		ObjectMeta: named(name),
		Spec: csiv1.ClientProfileReplicationSpec{
			LocalClientProfile:  local,
			RemoteClientProfile: remote,
			RBD:                 &csiv1.RBDReplicationSpec{PoolMapping: []csiv1.PoolMappingSpec{{Name: "rbd", RemoteID: "5"}}},
		},
	}
}
