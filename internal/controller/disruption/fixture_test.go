package disruption

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "rook-ceph"

func scheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// world is three hosts with two OSDs each, in Kubernetes and in Ceph.
type world struct {
	*kittest.World
	c    client.Client
	ceph *cephtest.Cluster
	tree cephosd.Tree
}

// host returns the CRUSH host of an OSD. OSDs 0 and 1 share a host, as do 2 and 3, and 4 and 5.
func (w *world) host(id int) string { return w.tree.Location(id)["host"] }

func newWorld(t testing.TB) *world {
	t.Helper()
	store, err := kittest.NewStore(scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	w := &world{c: store.Client(), ceph: cephtest.Healthy(t, 3, 2)}
	if w.tree, err = cephosd.New(w.ceph).Tree(t.Context()); err != nil {
		t.Fatal(err)
	}

	// A user's PDB that is unrelated to OSDs, although its name begins like theirs.
	objs := append(childtest.Bootstrapped(t, ns), &policyv1.PodDisruptionBudget{Name: "rook-ceph-osd-users-own", Namespace: ns})
	for osd := range 6 {
		if osd%2 == 0 {
			objs = append(objs, &corev1.Node{Name: "node-" + w.host(osd), Labels: map[string]string{corev1.LabelHostname: w.host(osd)}})
		}
		d := &appsv1.Deployment{Name: "rook-ceph-osd-" + strconv.Itoa(osd), Namespace: ns, Labels: map[string]string{"app": App, "ceph-osd-id": strconv.Itoa(osd)}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: w.host(osd)}
		d.Spec.Template.Labels = map[string]string{"app": App, "rook_cluster": ns, "ceph-osd-id": strconv.Itoa(osd)}
		d.Status = appsv1.DeploymentStatus{ReadyReplicas: 1, ObservedGeneration: 1}
		objs = append(objs, d)
	}

	// Create drops the status, so that of the Deployments is written separately.
	for _, o := range objs {
		made := o.DeepCopyObject().(client.Object)
		if err := w.c.Create(t.Context(), made); err != nil {
			t.Fatal(err)
		}
		if d, ok := o.(*appsv1.Deployment); ok {
			live := made.(*appsv1.Deployment)
			live.Status = d.Status
			if err := w.c.Status().Update(t.Context(), live); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.World = &kittest.World{
		Env: kit.Env{Client: w.c},
		Drivers: []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
			return &Controller{Reader: childtest.Reader(env.Client, w.ceph, pods.Operator{})}
		}, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))},
		Check: w.check,
		Digest: func(ctx context.Context) (string, error) {
			s, err := kittest.Digest(ctx, w.c, ns, &policyv1.PodDisruptionBudgetList{})
			return s + fmt.Sprint(w.flags(ctx)), err
		},
	}
	return w
}

// flags returns the flags, such as noout, of each CRUSH bucket.
func (w *world) flags(ctx context.Context) map[string][]string {
	m, err := cephosd.New(w.ceph).Dump(ctx)
	if err != nil {
		return map[string][]string{"error": {err.Error()}}
	}
	return m.CrushNodeFlags
}

// check verifies that at most one failure domain is ever unprotected; all other OSDs must be
// covered by the cluster-wide PDB or a blocking one.
func (w *world) check(ctx context.Context, _ kit.Effect) error {
	var list policyv1.PodDisruptionBudgetList
	if err := w.c.List(ctx, &list, client.InNamespace(ns)); err != nil {
		return err
	}
	if len(list.Items) < 2 {
		return nil // only the user's PDB exists: the operator has not created its own yet, or has removed it
	}
	unprotected := map[string]bool{}
	for osd := range 6 {
		covered := false
		for _, pdb := range list.Items {
			if pdb.Spec.Selector == nil {
				continue
			}
			sel, err := metav1.LabelSelectorAsSelector(pdb.Spec.Selector)
			if err != nil {
				return err
			}
			covered = covered || sel.Matches(labelSet{"app": App, "rook_cluster": ns, "ceph-osd-id": strconv.Itoa(osd)})
		}
		if !covered {
			unprotected[w.host(osd)] = true
		}
	}
	if len(unprotected) > 1 {
		return fmt.Errorf("OSDs of %v are without a budget", unprotected)
	}
	return nil
}

// labelSet implements labels.Labels for the labels of an OSD's pod.
type labelSet map[string]string

func (l labelSet) Has(k string) bool              { _, ok := l[k]; return ok }
func (l labelSet) Get(k string) string            { return l[k] }
func (l labelSet) Lookup(k string) (string, bool) { v, ok := l[k]; return v, ok }

// create creates the CephCluster. managed is its spec.disruptionManagement.managePodBudgets.
func create(managed bool) kittest.Act {
	return kittest.Act{Name: "create", Do: func(ctx context.Context, w *kittest.World) error {
		cl := &cephv1.CephCluster{Name: "my", Namespace: ns, Spec: cephv1.ClusterSpec{DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: new(managed)}}}
		if err := w.Env.Client.Create(ctx, cl); err != nil {
			return err
		}
		cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "x", Version: "20.2.4-0"}
		return w.Env.Client.Status().Update(ctx, cl)
	}}
}

func (w *world) cordon(ctx context.Context, host string, on bool) error {
	var n corev1.Node
	if err := w.c.Get(ctx, client.ObjectKey{Name: "node-" + host}, &n); err != nil {
		return err
	}
	n.Spec.Unschedulable = on
	return w.c.Update(ctx, &n)
}

// run starts or stops an OSD, in Kubernetes and in Ceph.
func (w *world) run(ctx context.Context, id int, on bool) error {
	var d appsv1.Deployment
	if err := w.c.Get(ctx, client.ObjectKey{Namespace: ns, Name: "rook-ceph-osd-" + strconv.Itoa(id)}, &d); err != nil {
		return err
	}
	d.Status.ReadyReplicas = 0
	if on {
		d.Status.ReadyReplicas = 1
		m, err := cephosd.New(w.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		o, _ := m.Find(id)
		if err := w.ceph.BootOSD(id, o.UUID, cephtest.OSDSpec{Host: w.host(id), Bytes: 10 << 30}); err != nil {
			return err
		}
	} else {
		w.ceph.StopOSD(id)
	}
	w.ceph.Tick(3)
	return w.c.Status().Update(ctx, &d)
}

// budgets describes each PDB, by name, as its maxUnavailable and its selector's expressions, such as "0 NotIn [0 1]".
func (w *world) budgets(t testing.TB) map[string]string {
	t.Helper()
	var list policyv1.PodDisruptionBudgetList
	if err := w.c.List(t.Context(), &list, client.InNamespace(ns)); err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, pdb := range list.Items {
		if pdb.Spec.MaxUnavailable != nil {
			out[pdb.Name] = pdb.Spec.MaxUnavailable.String()
			for _, e := range pdb.Spec.Selector.MatchExpressions {
				out[pdb.Name] += fmt.Sprint(" ", e.Operator, " ", e.Values)
			}
		}
	}
	return out
}

// The number of acts of script up to and including a stage of the drain.
const (
	untilCreated   = 1
	untilEvicted   = 4
	untilUpAgain   = 6
	untilRecovered = 7
)

// script returns the world and the acts of a scenario that drains the host of OSDs 0 and 1, and brings it back.
// worlds maps each run's kittest.World to its fixture.
func script(worlds map[*kittest.World]*world) (func(t testing.TB) *kittest.World, []kittest.Act) {
	act := func(name string, f func(ctx context.Context, w *world) error) kittest.Act {
		return kittest.Act{Name: name, Do: func(ctx context.Context, k *kittest.World) error { return f(ctx, worlds[k]) }}
	}
	return func(t testing.TB) *kittest.World {
		w := newWorld(t)
		worlds[w.World] = w
		return w.World
	}, []kittest.Act{
		create(true),
		act("cordon", func(ctx context.Context, w *world) error { return w.cordon(ctx, w.host(0), true) }),
		act("evict", func(ctx context.Context, w *world) error { return w.run(ctx, 0, false) }),
		act("evict the other", func(ctx context.Context, w *world) error { return w.run(ctx, 1, false) }),
		act("uncordon", func(ctx context.Context, w *world) error { return w.cordon(ctx, w.host(0), false) }),
		act("up again", func(ctx context.Context, w *world) error {
			if err := w.run(ctx, 0, true); err != nil {
				return err
			}
			return w.run(ctx, 1, true)
		}),
		act("recovered", func(_ context.Context, w *world) error { w.ceph.Settle(); return nil }),
	}
}
