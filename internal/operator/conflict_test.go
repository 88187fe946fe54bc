package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/state"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// While Rook's pod exists, the operator writes only the condition OperatorConflict. It takes over once the pod is gone, and
// stands by again when ceph-csi-operator appears.
func TestNoWritesWhileAFormerOperatorRuns(t *testing.T) {
	testlevel.Integration(t)
	ns, c, ctx := server.Namespace(t), server.Client(t, scheme()), t.Context()
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envCurrentOnly, "true")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	named := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: ns, Name: name, Labels: map[string]string{"app": name}}
	}

	// Rook's pod has outlived its Deployment.
	rook := &corev1.Pod{ObjectMeta: named("rook-ceph-operator"), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i", Args: []string{"ceph", "operator"}}}}}
	cl := &cephv1.CephCluster{ObjectMeta: named("rook-ceph"), Spec: cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: "ceph"}, DataDirHostPath: "/var/lib/" + ns}}
	driver := &csiv1.Driver{ObjectMeta: named("conflict.rbd.csi.ceph.com")}
	for _, obj := range []client.Object{rook, cl, driver} {
		check(c.Create(ctx, obj))
	}

	// awaitConflict waits until the CephCluster and the Driver report a conflict with want. For "", it waits until they
	// report none and the CephCluster is reconciled.
	awaitConflict := func(want string) {
		t.Helper()
		eventually(t, "the conditions", func() error {
			check(c.Get(ctx, client.ObjectKeyFromObject(cl), cl))
			check(c.Get(ctx, client.ObjectKeyFromObject(driver), driver))
			onCluster := cephv1.FindCondition(cl.Status.Conditions, names.ConditionOperatorConflict)
			onDriver := meta.FindStatusCondition(driver.Status.Conditions, names.ConditionOperatorConflict)

			if want == "" && onCluster == nil && onDriver == nil && len(cl.Finalizers) > 0 {
				return nil
			}
			if want != "" && onCluster != nil && onDriver != nil && strings.Contains(onCluster.Message, want) {
				return nil
			}
			return fmt.Errorf("want %q, got %v and %v", want, onCluster, onDriver)
		})
	}

	f := testFlags(t, ns)
	log := f.log.(*lockedBuffer)
	start(t, f)
	waitReady(t, f)
	awaitConflict("Rook (Pod " + ns + "/rook-ceph-operator)")

	check(c.Delete(ctx, rook))
	awaitConflict("")

	logBeforeRestart, _, restarted := strings.Cut(log.String(), errConflict.Error())
	if !restarted || !strings.Contains(logBeforeRestart, "standing by") || strings.Count(logBeforeRestart, `"effect":`) != 2 {
		t.Errorf("want a log line and the two conditions as the only effects:\n%s", logBeforeRestart)
	}

	csi := &appsv1.Deployment{ObjectMeta: named("ceph-csi-controller-manager")}
	csi.Spec.Selector = &metav1.LabelSelector{MatchLabels: csi.Labels}
	csi.Spec.Template.Labels = csi.Labels
	csi.Spec.Template.Spec.Containers = []corev1.Container{{Name: "manager", Image: "i"}}
	check(c.Create(ctx, csi))
	defer func() { check(c.Delete(ctx, csi)) }() // it would stop the operators of other tests
	awaitConflict("ceph-csi-operator (Deployment")
}

// A Deployment that looks like Rook's runs in an unrelated namespace. It is a conflict only once its ServiceAccount has
// permissions in a namespace that Castellan manages.
func TestOnlyAnOperatorWithRightsCounts(t *testing.T) {
	testlevel.Integration(t)
	own, managed, elsewhere := server.Namespace(t), server.Namespace(t), server.Namespace(t)
	c := server.Client(t, scheme())

	rook := &appsv1.Deployment{Namespace: elsewhere, Name: former.RookDeployment}
	labels := map[string]string{"app": rook.Name}
	rook.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	rook.Spec.Template.Labels = labels
	rook.Spec.Template.Spec = corev1.PodSpec{ServiceAccountName: "rook", Containers: []corev1.Container{{Name: "c", Image: "i", Args: []string{"ceph", "operator"}}}}
	pod := &corev1.Pod{Namespace: elsewhere, Name: "rook", Labels: labels, Spec: rook.Spec.Template.Spec}
	cl := &cephv1.CephCluster{Namespace: managed, Name: "a", Spec: cephv1.ClusterSpec{External: cephv1.ExternalSpec{Enable: true}}}

	grant := func(namespace string) {
		name := metav1.ObjectMeta{Namespace: namespace, Name: "rook"}
		role := &rbacv1.Role{ObjectMeta: name, Rules: []rbacv1.PolicyRule{{APIGroups: []string{"ceph.rook.io"}, Resources: []string{"*"}, Verbs: []string{"*"}}}}
		binding := &rbacv1.RoleBinding{
			ObjectMeta: name, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "rook"}, Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: elsewhere, Name: "rook"}},
		}
		if err := errors.Join(c.Create(t.Context(), role), c.Create(t.Context(), binding)); err != nil {
			t.Fatal(err)
		}
	}

	if err := errors.Join(createUntilEnd(t, c, rook), createUntilEnd(t, c, pod), createUntilEnd(t, c, cl)); err != nil {
		t.Fatal(err)
	}

	findConflict := func(live client.Client, s scope) (string, error) {
		return (&process{live: live, operator: pods.Operator{Namespace: own}}).conflict(t.Context(), s, []entry{{group: groupCeph}})
	}
	allNamespaces := scope{}
	twoNamespaces := scope{namespaces: []string{own, managed}}
	scopes := []scope{allNamespaces, twoNamespaces}

	grant(elsewhere)
	for _, s := range scopes {
		if message, err := findConflict(c, s); message != "" || err != nil {
			t.Errorf("in %s, rights in its own namespace give %q, %v, want no conflict", s, message, err)
		}
	}

	unavailable := interceptor.NewClient(c, interceptor.Funcs{Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
		return errors.New("unavailable")
	}})
	if _, err := findConflict(unavailable, twoNamespaces); err == nil {
		t.Error("a failed access review counts as a denial, want an error")
	}

	grant(managed)
	for _, s := range scopes {
		eventually(t, "the conflict in "+s.String(), func() error {
			message, err := findConflict(c, s)
			return objectstoretest.Match(message, err, "Deployment "+elsewhere)
		})
	}
}

// If the only cluster's mon is from a Rook that is too old to adopt, only the controller that reports conflicts runs.
func TestStandsByForARookThatIsTooOld(t *testing.T) {
	for version, wantControllers := range map[string]int{"v1.13.10": 1, "v1.14.0": 2} {
		store, err := kittest.NewStore(scheme())
		if err != nil {
			t.Fatal(err)
		}
		labels := map[string]string{"app": "rook-ceph-mon", former.VersionLabel: version}
		mon := &appsv1.Deployment{Namespace: "storage", Name: "rook-ceph-mon-a", Labels: labels}
		if err := store.Client().Create(t.Context(), mon); err != nil {
			t.Fatal(err)
		}

		controller := entry{group: groupCeph,
			Primary: &cephv1.CephCluster{}}
		p := &process{live: store.Client(), operator: pods.Operator{Namespace: "storage"}}
		run, _, err := p.controllersAllowedToRun(t.Context(), scope{namespaces: []string{"storage"}}, state.Stamp{Version: 1}, []entry{controller}, func() {})
		if err != nil || len(run) != wantControllers {
			t.Errorf("%s: %d controllers run (%v), want %d, including the one that reports conflicts", version, len(run), err, wantControllers)
		}
	}
}

// Castellan already runs one cluster, and finds a mon of an old Rook in another namespace. Only that namespace is blocked,
// and the manager restarts once that mon is gone.
func TestUnadoptableClusterStopsNoRunningOne(t *testing.T) {
	store, err := kittest.NewStore(scheme())
	if err != nil {
		t.Fatal(err)
	}
	mon := func(namespace, label, value string) *appsv1.Deployment {
		labels := map[string]string{"app": "rook-ceph-mon", label: value}
		d := &appsv1.Deployment{Namespace: namespace, Name: "rook-ceph-mon-a", Labels: labels}
		if err := store.Client().Create(t.Context(), d); err != nil {
			t.Fatal(err)
		}
		return d
	}
	running := mon("storage", names.OwnedLabel, "true")
	tooOld := mon("tenant", former.VersionLabel, "v1.9.0")
	controller := entry{group: groupCeph,
		Primary: &cephv1.CephCluster{}}
	p := &process{live: store.Client(), operator: pods.Operator{Namespace: "storage"}}

	synctest.Test(t, func(t *testing.T) {
		restarted := make(chan struct{})
		watched := scope{namespaces: []string{"storage", "tenant"}}
		run, _, err := p.controllersAllowedToRun(t.Context(), watched, state.Stamp{Version: 1}, []entry{controller}, func() { close(restarted) })
		if err != nil || len(run) != 2 {
			t.Fatalf("%d controllers run (%v), want 2, including the one that reports conflicts", len(run), err)
		}

		gate := run[1].Options.Gate // the conflict controller comes first
		if plan := gate(running); plan != nil {
			t.Errorf("the running cluster gets %+v, want it reconciled", plan)
		}
		if plan := gate(tooOld); plan == nil || !strings.Contains(plan.Wait.Message, "Rook 1.9 is too old") {
			t.Errorf("the old cluster gets %+v, want a wait that names its release", plan)
		}
		select {
		case <-restarted:
			t.Fatal("the manager restarted, want it to run while nothing changes")
		case <-time.After(time.Minute):
		}

		if err := store.Client().Delete(t.Context(), tooOld); err != nil {
			t.Fatal(err)
		}
		select {
		case <-restarted:
		case <-time.After(time.Minute):
			t.Error("the refusal outlived its Deployment, want the manager restarted")
		}
	})
}

// No former operator runs here, so the reason must not send the user to look for one.
func TestStandingByForAnUnadoptableCluster(t *testing.T) {
	testlevel.Integration(t)
	ns := server.Namespace(t)
	c := server.Client(t, scheme())
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envCurrentOnly, "true")

	labels := map[string]string{"app": "rook-ceph-mon", former.VersionLabel: "v1.9.0"}
	tooOld := &appsv1.Deployment{Namespace: ns, Name: "rook-ceph-mon-a", Labels: labels}
	tooOld.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	tooOld.Spec.Template.Labels = labels
	tooOld.Spec.Template.Spec.Containers = []corev1.Container{{Name: "mon", Image: "i"}}
	cl := &cephv1.CephCluster{Namespace: ns, Name: "a", Spec: cephv1.ClusterSpec{External: cephv1.ExternalSpec{Enable: true}}}
	if err := errors.Join(createUntilEnd(t, c, tooOld), createUntilEnd(t, c, cl)); err != nil {
		t.Fatal(err)
	}

	f := testFlags(t, ns)
	start(t, f)
	waitReady(t, f)

	eventually(t, "the condition", func() error {
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(cl), cl); err != nil {
			return err
		}
		got := cephv1.FindCondition(cl.Status.Conditions, names.ConditionOperatorConflict)
		if got == nil || got.Reason != reasonUnadoptable {
			return fmt.Errorf("the condition is %v, want the reason %s", got, reasonUnadoptable)
		}
		return nil
	})
}
