package operator_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// maxCommands is the Ceph command budget for one steady-state reconcile of all controllers.
const maxCommands = 23

const namespace = "rook-ceph"

// settled is a cluster with nothing to do.
type settled struct {
	store   *kittest.Store
	cluster *cephtest.Cluster
	env     kit.Env
	// process returns the parts of a newly started operator, which remembers nothing.
	process func() operator.Parts
	// world is the operator that created the cluster, with its nodes. live has that operator's uncached reads.
	world *kittest.World
	live  *liveReads
}

func newSettled(t *testing.T) settled { return newSettledOn(t, 3) }

// newSettledOn puts two OSDs on each node, and the nodes in three racks.
func newSettledOn(t *testing.T, nodes int) settled {
	t.Helper()
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	cluster := cephtest.New(t, cephtest.StrictReads())
	simulation := sim.InMemory(t, c, namespace, cluster)
	live := &liveReads{Reader: c}
	for i := range nodes {
		n := fmt.Sprint("n", i+1)
		simulation.AddNode(n, "topology.rook.io/rack", fmt.Sprint("rack", i%3))
		simulation.AddDisk(n, "sdb")
		simulation.AddDisk(n, "sdc")
	}

	// Each process has its own Ceph connection state.
	process := func() operator.Parts {
		var shared *ceph.Sharing
		fsid := ""
		dial := func(_ string, cfg conn.Config) ceph.Commander {
			if shared == nil || fsid != cfg.FSID {
				fsid = cfg.FSID
				shared = ceph.NewSharing(sim.Bootstrapped{Cluster: cluster, As: fsid})
			}
			return shared
		}
		return operator.Parts{
			Access:   access.Reader{Live: live, Dial: dial},
			Operator: pods.Operator{Image: "castellan:test", Namespace: namespace, Version: "test"}, Settings: operator.DefaultSettings,
		}
	}

	w := &kittest.World{Env: kit.Env{Client: c, Live: live}, Drivers: process().Drivers(), Step: simulation.Step, Time: store.Clock}
	w.TrustInputs = testlevel.Quick()
	create := func(ctx context.Context, _ *kittest.World) error {
		cl := &cephv1.CephCluster{
			Name: "rook-ceph", Namespace: namespace,
			Spec: cephv1.ClusterSpec{
				CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/rook",
				Mon: cephv1.MonSpec{Count: 3}, Mgr: cephv1.MgrSpec{Count: 2},
				Storage: cephv1.StorageScopeSpec{UseAllNodes: true, Selection: cephv1.Selection{UseAllDevices: new(true)}},

				// cost_change_test.go counts what a cluster with PodDisruptionBudgets costs.
				DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: new(false)},
			},
		}
		return c.Create(ctx, cl)
	}

	if _, err := kittest.Play(t, kittest.Scenario{
		World: func(testing.TB) *kittest.World { return w }, Settle: 65 * time.Second,
		Acts: []kittest.Act{{Name: "create", Do: create}},
	}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}

	s := settled{store: store, cluster: cluster, env: w.Env, process: process, world: w, live: live}
	s.env.Hook = nil // that of the finished scenario
	if st := s.get(t).Status; st.Phase != cephv1.ConditionReady || st.OSD == nil || st.OSD.Up != 2*nodes {
		t.Fatalf("the cluster is not ready: phase %s, %s, OSDs %+v", st.Phase, st.Message, st.OSD)
	}
	return s
}

func (s settled) get(t *testing.T) *cephv1.CephCluster {
	t.Helper()
	var cl cephv1.CephCluster
	if err := s.store.Client().Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "rook-ceph"}, &cl); err != nil {
		t.Fatal(err)
	}
	return &cl
}

// reconcileAll reconciles everything once in a new operator, and returns the number of reconciles. No reconcile may fail.
func (s settled) reconcileAll(t *testing.T) int {
	t.Helper()
	s.store.ResetWrites()
	s.cluster.Reset()
	reconciles := 0
	for _, d := range s.process().Drivers() {
		r := d(s.env)
		keys, err := r.Keys(t.Context(), s.store.Client())
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			reconciles++
			if _, err := r.Reconcile.Reconcile(t.Context(), reconcile.Request{NamespacedName: key}); err != nil {
				t.Errorf("%s %s: %v", r.Name, key, err)
			}
		}
	}
	return reconciles
}

// A CephCluster that comes back from a backup, or is recreated, has no status while its daemons
// run. Nothing fails, and nothing is done to them.
func TestAClusterWithoutItsStatus(t *testing.T) {
	s := newSettled(t)
	cl := s.get(t)
	cl.Status = cephv1.ClusterStatus{}
	if err := s.store.Client().Status().Update(t.Context(), cl); err != nil {
		t.Fatal(err)
	}

	// Without their Deployments, the operator has to start an OSD and a mgr again.
	for _, name := range []string{"rook-ceph-osd-0", "rook-ceph-mgr-b"} {
		if err := s.store.Client().Delete(t.Context(), &appsv1.Deployment{Namespace: namespace, Name: name}); err != nil {
			t.Fatal(err)
		}
	}

	s.reconcileAll(t)
	for _, c := range s.cluster.Commands() {
		if c.Mutating {
			t.Errorf("the operator sent %s, want no change to Ceph", c.Command)
		}
	}
}

// In steady state a restarted operator writes nothing, changes nothing in Ceph and sends at most
// maxCommands commands.
func TestSteadyStateCommandBudget(t *testing.T) {
	s := newSettled(t)
	reconciles := s.reconcileAll(t)

	count := map[string]int{}
	for _, c := range s.cluster.Commands() {
		count[c.Prefix]++
		if c.Mutating {
			t.Errorf("a steady-state reconcile changes Ceph: %s", c.Command)
		}
	}

	if got := s.store.Writes(); len(got) > 0 {
		t.Errorf("a steady-state reconcile writes %v", got)
	}

	summary := make([]string, 0, len(count))
	sum := 0
	for _, prefix := range slices.Sorted(maps.Keys(count)) {
		summary = append(summary, fmt.Sprintf("%d %s", count[prefix], prefix))
		sum += count[prefix]
	}

	t.Logf("%d reconciles, %d commands: %s", reconciles, sum, strings.Join(summary, ", "))
	if reconciles < 13 || sum == 0 {
		t.Errorf("only %d reconciles and %d commands: not all controllers ran", reconciles, sum)
	}
	if sum > maxCommands {
		t.Errorf("%d commands, of which no more than %d are allowed", sum, maxCommands)
	}
}

// liveReads records the reads that reach the API server, and how many Deployments they return.
type liveReads struct {
	client.Reader
	reads       []string
	deployments int
}

func (l *liveReads) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	l.reads = append(l.reads, fmt.Sprintf("%T %s", obj, key.Name))
	return l.Reader.Get(ctx, key, obj, opts...)
}

func (l *liveReads) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	l.reads = append(l.reads, fmt.Sprintf("%T", list))
	err := l.Reader.List(ctx, list, opts...)
	if d, ok := list.(*appsv1.DeploymentList); ok {
		l.deployments += len(d.Items)
	}
	return err
}

// A live read bypasses the cache and costs the API server. An idle operator makes none, and a rescan reads each OSD's Deployment
// once.
func TestLiveReadsAreProportionalToTheChange(t *testing.T) {
	s := newSettled(t)
	ctx := t.Context()
	c := s.store.Client()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	live := &liveReads{Reader: c}
	parts := s.process()
	s.env.Live = live
	parts.Access.Live = live
	var runners []kittest.Runner
	for _, d := range parts.Drivers() {
		runners = append(runners, d(s.env))
	}

	// rounds resets the counters, and runs every controller n times.
	rounds := func(n int) {
		live.reads = nil
		live.deployments = 0
		for _, r := range slices.Repeat(runners, n) {
			keys, err := r.Keys(ctx, c)
			must(err)
			for _, key := range keys {
				_, err := r.Reconcile.Reconcile(ctx, reconcile.Request{NamespacedName: key})
				must(err)
			}
		}
	}

	// The first round warms up the new operator.
	rounds(1)
	rounds(1)
	if len(live.reads) > 0 {
		t.Errorf("live reads with nothing to do = %v, want none", live.reads)
	}

	// osd.0 is purged, and its disk stays in the node. Five OSDs remain.
	s.cluster.StopOSD(0)
	must(cephosd.Down(0).Do(ctx, s.cluster))
	must(cephosd.PurgeUnchecked(0).Do(ctx, s.cluster))
	must(c.Delete(ctx, &appsv1.Deployment{Namespace: namespace, Name: "rook-ceph-osd-0"}))
	rounds(1)
	if len(live.reads) > 0 {
		t.Errorf("live reads with the disk of a purged OSD = %v, want none", live.reads)
	}

	cl := s.get(t)
	metav1.SetMetaDataAnnotation(&cl.ObjectMeta, "castellan.ceph.io/rescan", "1")
	must(c.Update(ctx, cl))
	rounds(2)
	if live.deployments != 5 {
		t.Errorf("scanning all nodes read %d Deployments, want each of 5 once", live.deployments)
	}

	// The watch of the replace controller maps a node's report to the OSDs to reconcile.
	report := &corev1.ConfigMap{Namespace: namespace, Labels: map[string]string{"app": "rook-ceph-osd"}}
	live.reads = nil
	for _, w := range replace.Options().Watches {
		if _, ok := w.Object.(*corev1.ConfigMap); ok {
			w.Map(ctx, live, report)
		}
	}

	if len(live.reads) > 0 {
		t.Errorf("without a replacement, a node's report reads %v, want no live read", live.reads)
	}
}

func TestHealthyClusterHasFewConditions(t *testing.T) {
	cl := newSettled(t).get(t)
	var types []string
	for _, c := range cl.Status.Conditions {
		types = append(types, string(c.Type))
	}

	t.Log(types)
	if len(types) > 6 || !cephv1.IsConditionTrue(cl.Status.Conditions, cephv1.ConditionReady) {
		t.Errorf("conditions %v with the message %q, want at most six, and Ready", types, cl.Status.Message)
	}
}
