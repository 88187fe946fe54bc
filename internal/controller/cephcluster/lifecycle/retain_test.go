package lifecycle

import (
	"context"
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
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// retainedFixture is a bootstrapped cluster with a PVC-backed mon at the time its CephCluster is
// deleted.
type retainedFixture struct {
	t *testing.T
	c client.Client
	r *Controller
}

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
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph-osd-n1-status", Labels: map[string]string{"app": "rook-ceph-osd", "status": "provisioning"}}})
	for _, o := range objs {
		change(o)
	}
	store, err := kittest.NewStore(scheme, objs...)
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	return retainedFixture{t, c, &Controller{Reader: childtest.Reader(c, cephtest.New(t), pods.Operator{})}}
}

func (l retainedFixture) do(action kit.Action) error {
	return kittest.Execute(l.t.Context(), l.c, action, func(ctx context.Context, a kit.Action) error { return l.r.Do(ctx, nil, a) })
}

// probing returns a context in which the probe of the namespace ends with err.
func (l retainedFixture) probing(err error) context.Context {
	return kit.WithRequest(l.t.Context(), kit.Request{DryRunClient: writer{l.c, err}})
}

func cluster(uid types.UID) *cephv1.CephCluster {
	return &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph", UID: uid}}
}

// A previous operator set owner references on objects that must outlive the CephCluster.
func TestRetainedObjectsLoseOwnerReferences(t *testing.T) {
	l := newRetainedFixture(t, func(o client.Object) {
		o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "rook-ceph", UID: "u"}, {APIVersion: "v1", Kind: "ConfigMap", Name: "users", UID: "x"}})
	})
	read := func() []Retain {
		var observed Observed
		var err error
		if observed.Stored, err = l.r.Read(t.Context(), "ns"); err != nil {
			t.Fatal(err)
		}
		if err := l.r.findStillOwned(t.Context(), cluster("u"), &observed); err != nil {
			t.Fatal(err)
		}
		return observed.StillOwned
	}
	held := read()
	if len(held) != 5 || held[4].Object.GetName() != identity.Secret {
		t.Fatalf("%v: all five, and the Secret last", held)
	}
	for i, h := range held {
		if n := len(read()); n != 5-i {
			t.Errorf("a crash before %s: %d are left to do, not %d", h, n, 5-i)
		}
		if err := l.do(h); err != nil {
			t.Fatal(err)
		}
		o := h.Object.DeepCopyObject().(client.Object)
		if err := l.c.Get(t.Context(), client.ObjectKeyFromObject(o), o); err != nil {
			t.Fatal(err)
		}
		if refs := o.GetOwnerReferences(); len(refs) != 1 || refs[0].Name != "users" || (len(o.GetFinalizers()) > 0) != needsFinalizer(o) {
			t.Errorf("%s: owners %v, finalizers %v", h, refs, o.GetFinalizers())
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
	list := func(data map[string]string) func(client.Object) {
		return func(o client.Object) {
			bootstrappedFor("u")(o)
			if cm, ok := o.(*corev1.ConfigMap); ok && cm.Name == endpoints.ConfigMap {
				cm.Data = data
			}
		}
	}
	for name, c := range map[string]struct {
		change func(client.Object)
		fsid   string
		want   bool
	}{
		"mons are listed":                           {bootstrappedFor("u"), "", true},
		"only the identity was made":                {list(nil), "", false},
		"the status has an fsid":                    {list(nil), "f", true},
		"the identity is of an earlier CephCluster": {func(o client.Object) { list(nil)(o); bootstrappedFor("before")(o) }, "", true},
		"the list cannot be read":                   {list(map[string]string{"data": "garbage"}), "", true},
	} {
		t.Run(name, func(t *testing.T) {
			l, leaving := newRetainedFixture(t, c.change), Deletion{}
			cl := cluster("u")
			if c.fsid != "" {
				cl.Status.CephStatus = &cephv1.CephStatus{FSID: c.fsid}
			}
			if fsid, err := l.r.observeRetained(t.Context(), cl, &leaving); err != nil || fsid == "" || leaving.Ran != c.want || len(leaving.Retained) != 5 {
				t.Fatalf("fsid %q, %v: %+v", fsid, err, leaving)
			}
			deletes := 0
			for _, a := range finishDeletion(cl, Observed{Deletion: &leaving}).Do {
				if _, is := a.(kit.Delete); is {
					deletes++
				}
			}
			if (deletes == 0) != c.want {
				t.Errorf("%d objects are deleted", deletes)
			}
		})
	}
}

// writer fakes the dry-run create that detects a terminating namespace.
type writer struct {
	client.Client
	err error
}

func (w writer) Create(_ context.Context, _ client.Object, opts ...client.CreateOption) error {
	var o client.CreateOptions
	if o.ApplyOptions(opts); len(o.DryRun) == 0 {
		panic("something is made")
	}
	return w.err
}

// A deleted Secret keeps its finalizer unless its namespace is terminating.
func TestADeletedIdentityIsNotReleased(t *testing.T) {
	l := newRetainedFixture(t, func(o client.Object) { o.SetFinalizers([]string{names.DisasterProtectionFinalizer}) })
	cl := cluster("u")
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: identity.Secret}}
	if err := l.c.Delete(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	var leaving Deletion
	if _, err := l.r.observeRetained(t.Context(), cl, &leaving); err != nil {
		t.Fatal(err)
	}
	checks := map[string]kit.Check{}
	for _, a := range finishDeletion(cl, Observed{Deletion: &leaving}).Do {
		if c, is := a.(kit.Confirmed); is {
			checks[c.Then.(Retain).Object.GetName()] = c.Check
		}
	}
	if len(checks) != 1 || checks[identity.Secret] == nil {
		t.Fatalf("asked about: %v", checks)
	}
	leaves := apierrors.NewForbidden(corev1.Resource("configmaps"), "x", nil)
	leaves.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
	for name, c := range map[string]struct {
		err         error
		waits, fail bool
	}{"the namespace stays": {nil, true, false}, "it goes too": {leaves, false, false}, "the read fails": {apierrors.NewForbidden(corev1.Resource("configmaps"), "x", nil), false, true}} {
		w, err := l.r.Confirm(l.probing(c.err), cl, checks[identity.Secret])
		if diff := cmp.Diff([2]bool{c.waits, c.fail}, [2]bool{w != nil, err != nil}); diff != "" {
			t.Errorf("%s: %+v, %v", name, w, err)
		}
	}
}

func TestMonPVCIsKeptOnlyInADeletedNamespace(t *testing.T) {
	l, ctx, cl := newRetainedFixture(t, func(client.Object) {}), t.Context(), cluster("u")
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mon := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph-mon-a"}}
	expect := func(when string, probe error, held bool) {
		t.Helper()
		var observed Observed
		var p kit.Plan
		observed.Stored.Bootstrapped = true
		ok(l.r.findMonPVCChanges(ctx, cl, &observed))
		planIdentity(cl, observed, release.Version{}, &p)
		for _, a := range p.Do {
			if c, is := a.(kit.Confirmed); !is {
				ok(l.do(a))
			} else if w, err := l.r.Confirm(l.probing(probe), cl, c.Check); w == nil && err == nil {
				ok(l.do(c.Then))
			}
		}
		var live corev1.PersistentVolumeClaim
		ok(client.IgnoreNotFound(l.c.Get(ctx, client.ObjectKeyFromObject(mon), &live)))
		if (len(live.Finalizers) > 0) != held {
			t.Fatalf("%s: finalizers %v", when, live.Finalizers)
		}
	}
	expect("with host OSDs", nil, false)
	ok(l.c.Create(ctx, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
		Namespace: "ns", Name: "data", Labels: map[string]string{names.DeviceSetPVCIDLabel: "set"}, Finalizers: []string{names.DisasterProtectionFinalizer},
	}}))
	expect("with an OSD on a PVC", nil, true)
	ok(l.c.Delete(ctx, mon))
	expect("deleted with its namespace", apierrors.NewForbidden(corev1.Resource("configmaps"), "x", nil), true)
	expect("deleted by itself", nil, false)
}

func TestMonPVCOfAnEarlierClusterIsKept(t *testing.T) {
	l := newRetainedFixture(t, func(o client.Object) {
		o.SetAnnotations(map[string]string{names.BootstrappedForAnnotation: "u"})
		if cm, ok := o.(*corev1.ConfigMap); ok {
			cm.Data = nil // no mon is listed
		}
	})
	cl := cluster("u")
	cl.CreationTimestamp = metav1.NewTime(time.Now().AddDate(100, 0, 0))

	var leaving Deletion
	if _, err := l.r.observeRetained(t.Context(), cl, &leaving); err != nil {
		t.Fatal(err)
	}
	for _, action := range finishDeletion(cl, Observed{Deletion: &leaving}).Do {
		if deletion, ok := action.(kit.Delete); ok {
			t.Errorf("%s is deleted, want everything kept without a confirmation", kit.Name(deletion.Object))
		}
	}
}
