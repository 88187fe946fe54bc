package lifecycle

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// retainedFixture is a bootstrapped cluster with a PVC-backed mon at the time its CephCluster is
// deleted.
type retainedFixture struct {
	t          *testing.T
	api        client.Client
	controller *Controller
}

// newRetainedFixture stores five retained objects, each edited by change: the identity Secret, the mon endpoints,
// the Service and the PVC of mon a, and a node report.
func newRetainedFixture(t *testing.T, change func(client.Object)) retainedFixture {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}

	mon := metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph-mon-a", Labels: map[string]string{"app": "rook-ceph-mon", "mon": "a"}}
	objs := append(childtest.Bootstrapped(t, "ns"), &corev1.Service{ObjectMeta: mon}, &corev1.PersistentVolumeClaim{ObjectMeta: mon},
		&corev1.ConfigMap{Namespace: "ns", Name: "rook-ceph-osd-n1-status", Labels: map[string]string{"app": "rook-ceph-osd", "status": "provisioning"}})
	for _, o := range objs {
		change(o)
	}

	store, err := kittest.NewStore(scheme, objs...)
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	return retainedFixture{t: t, api: c, controller: &Controller{Reader: childtest.Reader(c, cephtest.New(t), pods.Operator{})}}
}

func (f retainedFixture) do(action kit.Action) error {
	return kittest.Execute(f.t.Context(), f.api, action, func(ctx context.Context, a kit.Action) error { return f.controller.Do(ctx, nil, a) })
}

// probing returns a context in which the probe of the namespace ends with err.
func (f retainedFixture) probing(err error) context.Context {
	return kit.WithRequest(f.t.Context(), kit.Request{DryRunClient: dryRunClient{f.api, err}})
}

func cluster(uid types.UID) *cephv1.CephCluster {
	return &cephv1.CephCluster{Namespace: "ns", Name: "rook-ceph", UID: uid}
}

// A previous operator set owner references on objects that must outlive the CephCluster.
func TestRetainedObjectsLoseOwnerReferences(t *testing.T) {
	f := newRetainedFixture(t, func(o client.Object) {
		o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "rook-ceph", UID: "u"}, {APIVersion: "v1", Kind: "ConfigMap", Name: "users", UID: "x"}})
	})

	stillOwned := func() []Retain {
		var observed Observed
		var err error
		if observed.Stored, err = f.controller.Read(t.Context(), "ns"); err != nil {
			t.Fatal(err)
		}
		if err := f.controller.findStillOwned(t.Context(), cluster("u"), &observed); err != nil {
			t.Fatal(err)
		}
		return observed.StillOwned
	}

	actions := stillOwned()
	if len(actions) != 5 || actions[4].Object.GetName() != identity.Secret {
		t.Fatalf("actions = %v, want all five objects, with the Secret last", actions)
	}

	// Observing again before each action shows that an operator which crashes there would find the rest.
	for i, action := range actions {
		if n := len(stillOwned()); n != 5-i {
			t.Errorf("a crash before %s: %d are left to do, not %d", action, n, 5-i)
		}
		if err := f.do(action); err != nil {
			t.Fatal(err)
		}
		o := action.Object.DeepCopyObject().(client.Object)
		if err := f.api.Get(t.Context(), client.ObjectKeyFromObject(o), o); err != nil {
			t.Fatal(err)
		}
		if refs := o.GetOwnerReferences(); len(refs) != 1 || refs[0].Name != "users" || (len(o.GetFinalizers()) > 0) != needsFinalizer(o) {
			t.Errorf("%s: owners %v, finalizers %v; want only the owner users, and a finalizer: %t", action, refs, o.GetFinalizers(), needsFinalizer(o))
		}
	}
}

// A cluster that may hold data is retained, even if the CephCluster status does not show that it
// ran.
func TestWhetherACephClusterMayHaveData(t *testing.T) {
	bootstrappedFor := func(uid string) func(client.Object) {
		return func(o client.Object) {
			if o.GetName() == identity.Secret {
				o.SetAnnotations(map[string]string{names.BootstrappedForAnnotation: uid})
			}
		}
	}
	withEndpoints := func(data map[string]string) func(client.Object) {
		return func(o client.Object) {
			bootstrappedFor("u")(o)
			if cm, ok := o.(*corev1.ConfigMap); ok && cm.Name == endpoints.ConfigMap {
				cm.Data = data
			}
		}
	}
	for name, c := range map[string]struct {
		change     func(client.Object)
		statusFSID string
		wantData   bool
	}{
		"mons are listed":            {change: bootstrappedFor("u"), wantData: true},
		"only the identity was made": {change: withEndpoints(nil), wantData: false},
		"the status has an fsid":     {change: withEndpoints(nil), statusFSID: "f", wantData: true},
		"the identity is of an earlier CephCluster": {
			change:   func(o client.Object) { withEndpoints(nil)(o); bootstrappedFor("before")(o) },
			wantData: true,
		},
		"the list cannot be read": {change: withEndpoints(map[string]string{"data": "garbage"}), wantData: true},
	} {
		t.Run(name, func(t *testing.T) {
			f, deletionState := newRetainedFixture(t, c.change), Deletion{}
			cl := cluster("u")
			if c.statusFSID != "" {
				cl.Status.CephStatus = &cephv1.CephStatus{FSID: c.statusFSID}
			}
			if fsid, err := f.controller.observeRetained(t.Context(), cl, &deletionState); err != nil || fsid == "" || deletionState.Ran != c.wantData || len(deletionState.Retained) != 5 {
				t.Fatalf("fsid %q, error %v, deletion %+v; want an fsid, five objects and Ran=%t", fsid, err, deletionState, c.wantData)
			}

			deletes := 0
			for _, a := range finishDeletion(cl, Observed{Deletion: &deletionState}).Do {
				if _, is := a.(kit.Delete); is {
					deletes++
				}
			}
			if (deletes == 0) != c.wantData {
				t.Errorf("%d objects are deleted, want all kept: %t", deletes, c.wantData)
			}
		})
	}
}

// dryRunClient fakes the dry-run create that detects a terminating namespace.
type dryRunClient struct {
	client.Client
	err error
}

func (w dryRunClient) Create(_ context.Context, _ client.Object, opts ...client.CreateOption) error {
	var o client.CreateOptions
	if o.ApplyOptions(opts); len(o.DryRun) == 0 {
		panic("the probe of the namespace is not a dry run")
	}
	return w.err
}

// A deleted Secret keeps its finalizer unless its namespace is terminating.
func TestADeletedIdentityIsNotReleased(t *testing.T) {
	f := newRetainedFixture(t, func(o client.Object) {
		if !isVolume(o) { // beside a protected PVC, the identity keeps its finalizer in any case
			o.SetFinalizers([]string{names.DisasterProtectionFinalizer})
		}
	})
	cl := cluster("u")
	secret := &corev1.Secret{Namespace: "ns", Name: identity.Secret}
	if err := f.api.Delete(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	var deletionState Deletion
	if _, err := f.controller.observeRetained(t.Context(), cl, &deletionState); err != nil {
		t.Fatal(err)
	}

	checks := map[string]kit.Check{}
	for _, a := range finishDeletion(cl, Observed{Deletion: &deletionState}).Do {
		if c, is := a.(kit.Confirmed); is {
			checks[c.Then.(Retain).Object.GetName()] = c.Check
		}
	}
	if len(checks) != 1 || checks[identity.Secret] == nil {
		t.Fatalf("checks = %v, want one, for the identity Secret", checks)
	}

	terminating := apierrors.NewForbidden(corev1.Resource("configmaps"), "x", nil)
	terminating.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
	for name, c := range map[string]struct {
		probeErr          error
		wantWait, wantErr bool
	}{
		"the namespace stays":          {wantWait: true, wantErr: false},
		"the namespace is terminating": {probeErr: terminating, wantWait: false, wantErr: false},
		"the probe fails":              {probeErr: apierrors.NewForbidden(corev1.Resource("configmaps"), "x", nil), wantWait: false, wantErr: true},
	} {
		wait, err := f.controller.Confirm(f.probing(c.probeErr), cl, checks[identity.Secret])
		if diff := cmp.Diff([2]bool{c.wantWait, c.wantErr}, [2]bool{wait != nil, err != nil}); diff != "" {
			t.Errorf("%s: wait %+v, error %v; want a wait: %t, an error: %t", name, wait, err, c.wantWait, c.wantErr)
		}
	}
}

// A deleted PVC of a mon goes only if the other mons have a quorum on PVCs that are not deleted, and the namespace stays.
func TestMonPVCSpare(t *testing.T) {
	const allInQuorum, withoutC = `"a", "b", "c"`, `"a", "b"`
	terminating := apierrors.NewForbidden(corev1.Resource("configmaps"), "x", nil)

	for name, c := range map[string]struct {
		deleted        []string
		joined, quorum string
		probeErr       error
		want           bool
	}{
		"one of three":           {deleted: []string{"a"}, joined: "a,b,c", quorum: allInQuorum, want: true},
		"two of three":           {deleted: []string{"a", "b"}, joined: "a,b,c", quorum: allInQuorum},
		"another mon is down":    {deleted: []string{"a"}, joined: "a,b,c", quorum: withoutC},
		"no answer":              {deleted: []string{"a"}, joined: "a,b,c", quorum: "broken"},
		"the mon has no store":   {deleted: []string{"a"}, joined: "b,c", quorum: "broken", want: true},
		"the namespace goes too": {deleted: []string{"a"}, joined: "a,b,c", quorum: allInQuorum, probeErr: terminating},
	} {
		f := newRetainedFixture(t, func(o client.Object) {
			o.SetFinalizers([]string{names.DisasterProtectionFinalizer})
			if o.GetName() == endpoints.ConfigMap {
				o.(*corev1.ConfigMap).Data[endpoints.JoinedKey] = c.joined
			}
		})
		commander := cephtest.Healthy(t, 3, 1)
		commander.Inject(cephtest.Fault{Prefix: "quorum_status",
			Answer: []byte(`{"quorum_names": [` + c.quorum + `], "monmap": {"mons": [{"name": "a"}, {"name": "b"}, {"name": "c"}]}}`)})
		f.controller.Reader = childtest.Reader(f.api, commander, pods.Operator{})

		for _, id := range c.deleted {
			pvc := &corev1.PersistentVolumeClaim{Namespace: "ns", Name: "rook-ceph-mon-" + id,
				Labels: map[string]string{"app": "rook-ceph-mon", "mon": id}, Finalizers: []string{names.DisasterProtectionFinalizer}}
			if err := errors.Join(client.IgnoreAlreadyExists(f.api.Create(t.Context(), pvc)), f.api.Delete(t.Context(), pvc)); err != nil {
				t.Fatal(err)
			}
		}

		wait, err := f.controller.Confirm(f.probing(c.probeErr), cluster("u"), MonPVCSpare{ID: "a"})
		if spare := wait == nil && err == nil; spare != c.want {
			t.Errorf("%s: wait %+v, error %v; want the PVC to be spare: %t", name, wait, err, c.want)
		}
	}
}

// This cluster never ran, but a mon's PVC that is older than the CephCluster may hold an earlier cluster's store.
func TestMonPVCOfAnEarlierClusterIsKept(t *testing.T) {
	f := newRetainedFixture(t, func(o client.Object) {
		o.SetAnnotations(map[string]string{names.BootstrappedForAnnotation: "u"})
		if cm, ok := o.(*corev1.ConfigMap); ok {
			cm.Data = nil // no mon is listed
		}
	})
	cl := cluster("u")
	cl.CreationTimestamp = metav1.NewTime(time.Now().AddDate(100, 0, 0))

	var deletionState Deletion
	if _, err := f.controller.observeRetained(t.Context(), cl, &deletionState); err != nil {
		t.Fatal(err)
	}
	for _, action := range finishDeletion(cl, Observed{Deletion: &deletionState}).Do {
		if deletion, ok := action.(kit.Delete); ok {
			t.Errorf("%s is deleted, want everything kept without a confirmation", kit.Name(deletion.Object))
		}
	}
}
