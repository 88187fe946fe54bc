package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rig"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// TestClusterLifecycle takes one CephCluster from its creation to its deletion, with real watches,
// defaults and server-side apply. Variations belong in test/operator and test/crash.
func TestClusterLifecycle(t *testing.T) {
	r := newLifecycle(t)
	r.Create(func(cl *cephv1.CephCluster) {
		cl.Spec.CrashCollector = cephv1.CrashCollectorSpec{DaysToRetain: 30}
		cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)
	})
	r.bootstrapWithRestarts()
	r.checkDaemons()
	r.awaitOtherKinds()
	r.checkSteadyRestart()
	r.deleteMonObjects()
	r.failOverMon()
	r.destroy()
}

// lifecycle is a rig whose operator runs as in production: in a controller-runtime manager, with caches and watches.
type lifecycle struct {
	*rig.Rig
	writes *envtestx.Writes
}

func newLifecycle(t *testing.T) *lifecycle {
	c := server.Client(t, operator.Scheme(t))
	namespace := server.Namespace(t)
	cfg, writes := envtestx.CountWrites(server.Config(t))

	const nodes, disksPerNode = 4, 1
	r := rig.New(t, c, namespace, sim.New(t, c, namespace, cephtest.New(t)), nodes, disksPerNode)
	r.Settings.EnableDiscovery = true
	r.Eventually = func(limit time.Duration, what string, check func() error) {
		t.Helper()
		sim.Eventually(t, limit, what, check)
	}

	stop := func() {}
	t.Cleanup(func() { stop() })
	r.Restart = func() {
		stop()
		m, err := ctrl.NewManager(cfg, operator.ManagerOptions(t, operator.Cache(t, namespace)))
		must(t, err)
		env := operator.EnvOf(m)
		r.Parts(env.Live).Register(t, m, env)
		stop = operator.Start(t, m)
	}
	r.Restart()
	return &lifecycle{Rig: r, writes: writes}
}

// bootstrapWithRestarts stops the operator at varying points of the bootstrap. That must leave one
// identity, and no further mon or OSD.
func (r *lifecycle) bootstrapWithRestarts() {
	t := r.T
	fsids := map[string]bool{}
	readFSID := func() {
		var s corev1.Secret
		if r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &s) == nil {
			fsids[string(s.Data["fsid"])] = true
		}
	}

	for i := range 12 {
		time.Sleep(time.Duration(40+i*70) * time.Millisecond)
		readFSID()
		r.Restart()
	}
	r.Ready(4)
	readFSID()

	if len(fsids) != 1 {
		t.Errorf("the cluster was bootstrapped %d times, want once", len(fsids))
	}
	if mons := slices.Sorted(slices.Values(r.Ceph.RunningMons())); !slices.Equal(mons, []string{"a", "b", "c"}) {
		t.Errorf("mons = %v, want a, b and c", mons)
	}
	osdMap, err := ceph.MonJSON[struct{ OSDs []struct{ OSD int } }](t.Context(), r.Ceph, ceph.Query("osd dump"))
	must(t, err)
	if len(osdMap.OSDs) != 4 {
		t.Errorf("Ceph has the OSDs %v, want one for each of four disks", osdMap.OSDs)
	}
	if lost := r.Ceph.DataLost(); lost != nil {
		t.Errorf("data lost: %v", lost)
	}
}

// awaitOtherKinds waits until the API server has accepted the crash pruner, device discovery and a budget.
func (r *lifecycle) awaitOtherKinds() {
	for name, obj := range map[string]client.Object{
		spec.Pruner:     &batchv1.CronJob{},
		"rook-discover": &appsv1.DaemonSet{},
		"rook-ceph-osd": &policyv1.PodDisruptionBudget{},
	} {
		r.Eventually(30*time.Second, name, func() error {
			return r.Client.Get(r.T.Context(), client.ObjectKey{Namespace: r.Namespace, Name: name}, obj)
		})
	}
}

// checkSteadyRestart restarts the operator until a new one writes nothing. An operator that mistook a default for a
// change would write after every restart. The first restarts may still find work to finish.
func (r *lifecycle) checkSteadyRestart() {
	r.Eventually(time.Minute, "a restart without writes", func() error {
		r.writes.Reset()
		r.Restart()
		r.Ceph.Reset()
		r.Eventually(30*time.Second, "the first reconcile", func() error {
			if r.Ceph.Counters().Reads == 0 {
				return sim.ErrNotYet
			}
			return nil
		})
		time.Sleep(2 * time.Second)
		if lines := r.writes.Lines(); len(lines) > 0 {
			return fmt.Errorf("writes: %v", lines)
		}
		return nil
	})
}

func (r *lifecycle) checkDaemons() {
	t := r.T
	cl := r.Get()
	if got := cl.Status.Mon.Summary; got != "3/3" {
		t.Errorf("the summary of the mons is %s, want 3/3", got)
	}
	if got := r.Ceph.RunningMons(); len(got) != 3 {
		t.Errorf("the running mons are %v, want three", got)
	}
	if v := cl.Status.CephVersion; v == nil || v.Version != "20.2.4-0" {
		t.Errorf("the Ceph version is %+v, want 20.2.4-0", v)
	}
	for _, name := range []string{"rook-ceph-mon-a", "rook-ceph-mon-b", "rook-ceph-mon-c", "rook-ceph-mgr-a", "rook-ceph-mgr-b", "rook-ceph-osd-0", "rook-ceph-osd-3"} {
		var d appsv1.Deployment
		if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: name}, &d); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	var podList corev1.PodList
	if err := r.Client.List(t.Context(), &podList, client.InNamespace(r.Namespace), client.MatchingLabels{"mon_canary": "true"}); err != nil || len(podList.Items) != 0 {
		t.Errorf("%d canary pods are left (%v), want none", len(podList.Items), err)
	}
}

// deleteMonObjects checks that a mon Service is recreated with its monmap address, and that the
// endpoints ConfigMap stays up to date while its finalizer holds it.
func (r *lifecycle) deleteMonObjects() {
	t := r.T
	var before, recreated corev1.Service
	key := client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon-b"}
	if err := r.Client.Get(t.Context(), key, &before); err != nil {
		t.Fatal(err)
	}
	if err := r.Client.Delete(t.Context(), before.DeepCopy()); err != nil {
		t.Fatal(err)
	}
	r.Eventually(30*time.Second, "the Service of mon b", func() error { return r.Client.Get(t.Context(), key, &recreated) })
	if recreated.UID == before.UID || recreated.Spec.ClusterIP != before.Spec.ClusterIP {
		t.Errorf("the Service has the address %s, want a new Service with the mon's address %s", recreated.Spec.ClusterIP, before.Spec.ClusterIP)
	}

	cm := &corev1.ConfigMap{Namespace: r.Namespace, Name: "rook-ceph-mon-endpoints"}
	// A second finalizer keeps the ConfigMap terminating, so that the operator cannot recreate it yet.
	addFinalizer := []byte(`[{"op":"add","path":"/metadata/finalizers/-","value":"example.com/hold"}]`)
	if err := r.Client.Patch(t.Context(), cm, client.RawPatch(types.JSONPatchType, addFinalizer)); err != nil {
		t.Fatal(err)
	}
	if err := r.Client.Delete(t.Context(), cm); err != nil {
		t.Fatal(err)
	}

	r.Condition("MonEndpointsDeleted", "True", "docs/operations/mons.md")
	if err := r.Client.Patch(t.Context(), cm, client.RawPatch(types.MergePatchType, []byte(`{"data":{"outOfQuorum":"c"}}`))); err != nil {
		t.Fatal(err)
	}
	r.Eventually(30*time.Second, "the edit of the endpoints is undone", func() error {
		if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(cm), cm); err != nil || cm.DeletionTimestamp == nil || cm.Data["outOfQuorum"] != "" {
			return fmt.Errorf("%w: %+v", err, cm)
		}
		return nil
	})

	// Without the second finalizer, the operator recreates the ConfigMap.
	if err := r.Client.Patch(t.Context(), cm, client.RawPatch(types.JSONPatchType, []byte(`[{"op":"remove","path":"/metadata/finalizers/1"}]`))); err != nil {
		t.Fatal(err)
	}
	r.Eventually(30*time.Second, "the endpoints are recreated", func() error {
		var back corev1.ConfigMap
		err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(cm), &back)
		applied := len(back.ManagedFields) > 0 && back.ManagedFields[0].Operation == metav1.ManagedFieldsOperationApply
		if err != nil || back.DeletionTimestamp != nil || back.Data["mapping"] != cm.Data["mapping"] || !applied {
			return fmt.Errorf("%w: %+v", err, back)
		}
		return nil
	})
}

// failOverMon kills the node of mon b, and waits until a new mon d has taken its place.
func (r *lifecycle) failOverMon() {
	t := r.T
	var d appsv1.Deployment
	if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon-b"}, &d); err != nil {
		t.Fatal(err)
	}
	r.Edit(func(cl *cephv1.CephCluster) {
		cl.Spec.HealthCheck.DaemonHealth.Monitor.Interval = &metav1.Duration{Duration: time.Second}
		cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout = "5s"
	})

	node := d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
	r.Sim.Kill(node)
	defer r.Sim.Revive(node)
	r.Eventually(60*time.Second, "mon d in place of mon b", func() error {
		got := r.Ceph.RunningMons()
		slices.Sort(got)
		if strings.Join(got, ",") != "a,c,d" {
			return fmt.Errorf("the mons are %v, want a, c and d; blocked by %+v", got, r.Get().Status.BlockedBy)
		}
		var cm corev1.ConfigMap
		if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon-endpoints"}, &cm); err != nil {
			return err
		}
		if strings.Contains(cm.Data["data"], "b=") || !strings.Contains(cm.Data["data"], "d=") {
			return fmt.Errorf("the endpoints are %s, want d in place of b", cm.Data["data"])
		}
		return nil
	})
}

// destroy checks that only the exact confirmation is accepted, and that a deletion then wipes the disks.
func (r *lifecycle) destroy() {
	t := r.T
	confirm := func(word string) error {
		return r.Client.Patch(t.Context(), r.Get(), mergePatch(`{"spec":{"cleanupPolicy":{"confirmation":"`+word+`"}}}`))
	}
	for _, word := range []string{"yes-please", "yes-really-destroy-data "} {
		if err := confirm(word); !apierrors.IsInvalid(err) {
			t.Errorf("confirmation %q: got %v, want a refusal", word, err)
		}
	}
	must(t, confirm("yes-really-destroy-data"))
	r.Delete()
	r.Gone(time.Minute)
	if n := r.OSDDisks(); n != 0 {
		t.Errorf("%d disks hold an OSD, want none", n)
	}
}
