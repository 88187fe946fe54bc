// Package crash runs complete CephClusters (all controllers, simulated nodes, in-memory Ceph) and
// crashes the operator at every effect: before it, after it, and after it with the reply lost.
// Each run must satisfy the invariants in invariants_test.go after every effect, converge to the
// state of the fault-free run, and then stay steady.
//
// The tests have three forms:
//
//   - A scenario is a list of steps (kittest.Act). run plays it once for each crash, and playOnce without a crash.
//   - A history is a list of user actions and faults, random or recorded. The simulation in the files sim_*_test.go
//     plays it, and checks its rules in every round. Start at sim_search_test.go.
//   - A story (story_test.go) drives that simulation by hand, and has expectations between its steps.
//
// An effect is one write of the operator, to Kubernetes or to Ceph. A subtest named "control" is the
// harmless counterpart of its siblings: it shows that the test passes without their cause.
//
// Runs use a fake clock and kittest's in-memory API server.
// By default only a sample runs. See kittest.Sample to run more.
package crash

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // hundreds of small worlds: memory is cheaper than time
	}
	os.Exit(m.Run())
}

const (
	oldImage = "quay.io/ceph/ceph:v20.2.4"
	newImage = "quay.io/ceph/ceph:v20.2.5"
)

// fixture is a simulated environment with one cluster.
type fixture struct {
	t  testing.TB
	ns string
	// store is the in-memory API server, and client reads and writes it without a cache.
	store  *kittest.Store
	client client.Client
	ceph   *cephtest.Cluster
	// sim simulates the nodes, their disks and their pods.
	sim *sim.World
	// operatorPod describes the pod in which the operator runs.
	operatorPod pods.Operator
	inv         *invariants

	// random and connect replace the operator's constant random bytes and its direct connection to ceph.
	random  io.Reader
	connect func() ceph.Commander
	// s3, if set, is in front of the simulated gateways.
	s3 http.RoundTripper
	// parser, if set, outlives the operator's processes.
	parser *inventory.Parser
	// savedPods is a snapshot of daemon pod UIDs taken by an earlier step.
	savedPods map[string]string
}

// options configures a fixture.
type options struct {
	// disks is the number of blank disks in each node.
	nodes, disks int
	// labels returns the labels of node i, counted from 1, as alternating keys and values.
	labels func(i int) []string
	// release is the Ceph version in oldImage, if it is not that of its tag.
	release string
	// setupKey is shared by scenarios with identical setup steps; "" disables sharing.
	setupKey string
	// lag is the maximum number of writes the controllers' cache may be behind, randomized by
	// seed.
	lag  int
	seed uint64
	// ownedOnly hides from the controllers' cache what the operator's own cache omits.
	ownedOnly bool
}

// setups caches the initial state of scenarios.
var setups kittest.Setups

// newWorld creates nodes and disks, but no CephCluster. World.Data holds the fixture.
func newWorld(t testing.TB, o options) *kittest.World {
	t.Helper()
	f := &fixture{t: t, ns: "rook-ceph", operatorPod: pods.Operator{Image: "castellan:one", Version: "one"}}
	version := cmp.Or(o.release, "20.2.4")
	f.ceph = cephtest.New(t, cephtest.FSID(operator.FSID), cephtest.Release(version))
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}

	f.store, f.client = store, store.Client()
	f.sim = sim.InMemory(t, f.client, f.ns, f.ceph)
	f.operatorPod.Namespace = f.ns
	f.sim.Versions = map[string]string{oldImage: version, newImage: "20.2.5"}
	f.inv = newInvariants(f)
	for i := range o.nodes {
		f.addNode(i+1, o)
	}
	return f.attach(&kittest.World{}, o)
}

// attach connects the fixture to w.
func (f *fixture) attach(w *kittest.World, o options) *kittest.World {
	f.ceph.OnCommand(f.inv.checkCommand)
	w.Env.Client = f.client
	w.TrustInputs = testlevel.Quick()
	if o.lag > 0 {
		w.Cache = f.store.Cache(o.seed, o.lag)
		w.Env.Client, w.Env.Live = w.Cache.Client(), f.client
	}

	if o.ownedOnly {
		w.Env.Client, w.Env.Live = operator.AsCached(w.Env.Client, operator.Cache(f.t, f.ns)), f.client
	}
	w.Drivers = operator.Drivers(f.parts)
	w.Step = f.step
	w.Check = f.inv.afterEffect
	w.Digest = f.digest
	w.Data = f
	w.Time = func(now func() time.Time) { f.store.Clock(now); f.sim.Clock = now }
	w.Fork = func(t testing.TB) *kittest.World { return f.fork(t).attach(&kittest.World{}, o) }
	w.State = f.state
	return w
}

// state identifies a state within one run. Every change is an API write, a Ceph command or a
// simulation step.
func (f *fixture) state() string {
	return fmt.Sprint(f.store.Revision(), f.ceph.Counters().Mutations, f.ceph.Now().UnixNano())
}

// fork returns a deep copy of the fixture.
func (f *fixture) fork(t testing.TB) *fixture {
	forked := *f
	forked.t = t
	forked.store = f.store.Fork()
	forked.ceph = f.ceph.Fork(t)
	forked.client = forked.store.Client()
	forked.sim = f.sim.Fork(t, forked.client, forked.ceph)
	forked.inv = f.inv.fork(&forked)
	forked.savedPods = maps.Clone(f.savedPods)
	return &forked
}

// node returns the name of node i, counted from 1.
func (f *fixture) node(i int) string { return fmt.Sprintf("%s-n%d", f.ns, i) }

// addNode adds node i with the labels and the number of disks in o. The disks are named sdb, sdc and so on.
func (f *fixture) addNode(i int, o options) {
	var labels []string
	if o.labels != nil {
		labels = o.labels(i)
	}
	f.sim.AddNode(f.node(i), labels...)
	for d := range o.disks {
		f.sim.AddDisk(f.node(i), "sd"+string(rune('b'+d)))
	}
}

// step advances the simulation and checks the invariants, since many consequences of an effect
// only appear then.
func (f *fixture) step(ctx context.Context) (bool, error) {
	changed, err := f.sim.Step(ctx)
	if err == nil && changed {
		f.inv.afterStep(ctx)
	}
	return changed, err
}

// parts returns the operator's current dependencies.
func (f *fixture) parts() operator.Parts {
	var commander ceph.Commander = f.ceph
	if f.connect != nil {
		commander = f.connect()
	}
	dial := func(string, conn.Config) ceph.Commander { return commander }
	return operator.Parts{
		Access:   access.Reader{Live: f.client, Dial: dial, Inventory: f.parser},
		Operator: f.operatorPod, Settings: operator.DefaultSettings, Random: cmp.Or[io.Reader](f.random, operator.FixedRandom{}), Net: f.sim,
		Gateways:       cmp.Or[http.RoundTripper](f.s3, f.sim),
		RetainsVolumes: true,
	}
}

// cluster returns the default CephCluster for scenarios: three mons, two mgrs, and OSDs on all disks of the first nodes.
func (f *fixture) cluster(nodes int, change ...func(*cephv1.CephCluster)) *cephv1.CephCluster {
	cl := &cephv1.CephCluster{
		Name: "rook-ceph", Namespace: f.ns,
		Spec: cephv1.ClusterSpec{
			CephVersion:     cephv1.CephVersionSpec{Image: oldImage},
			DataDirHostPath: "/var/lib/rook",
			Mon:             cephv1.MonSpec{Count: 3},
			Mgr:             cephv1.MgrSpec{Count: 2},
			CrashCollector:  cephv1.CrashCollectorSpec{Disable: true},
			Storage:         cephv1.StorageScopeSpec{Selection: cephv1.Selection{UseAllDevices: new(true)}},
		},
	}

	for i := range nodes {
		cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: f.node(i + 1)})
	}
	for _, c := range change {
		c(cl)
	}
	return cl
}

// getCluster reads the CephCluster.
func (f *fixture) getCluster(ctx context.Context) (*cephv1.CephCluster, error) {
	cl := &cephv1.CephCluster{}
	return cl, f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph"}, cl)
}

// editCluster reads, changes and updates the CephCluster.
func (f *fixture) editCluster(ctx context.Context, change func(*cephv1.CephCluster)) error {
	cl, err := f.getCluster(ctx)
	if err != nil {
		return err
	}
	change(cl)
	return f.client.Update(ctx, cl)
}

// ready returns an error unless the cluster is Ready with the given OSD and mon counts.
func (f *fixture) ready(ctx context.Context, osds, mons int) error {
	cl, err := f.getCluster(ctx)
	if err != nil {
		return err
	}
	st := cl.Status
	if st.Phase != cephv1.ConditionReady || st.OSD == nil || st.OSD.Up != osds || st.Mon == nil || st.Mon.InQuorum != mons {
		return fmt.Errorf("want Ready with %d OSDs and %d mons, got phase %q (%s), OSDs %+v, mons %+v, blocked by %+v",
			osds, mons, st.Phase, st.Message, st.OSD, st.Mon, st.BlockedBy)
	}
	return nil
}

// daemonPods returns pod UIDs by daemon name, such as "mon.a". A UID that changes shows a restart.
func (f *fixture) daemonPods(ctx context.Context) (map[string]string, error) {
	var list corev1.PodList
	if err := f.client.List(ctx, &list, client.InNamespace(f.ns), client.HasLabels{"ceph_daemon_type"}); err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, p := range list.Items {
		// Ignore exporters: they serve no data and follow their node's lifecycle.
		if p.DeletionTimestamp == nil && p.Labels["mon_canary"] == "" && p.Labels["ceph_daemon_type"] != "exporter" {
			out[p.Labels["ceph_daemon_type"]+"."+p.Labels["ceph_daemon_id"]] = string(p.UID)
		}
	}
	return out, nil
}

// act wraps a fixture function as a kittest.Act.
func act(name string, do func(ctx context.Context, f *fixture) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, w.Data.(*fixture)) }}
}

// run plays a scenario without a fault, then again with a crash at each sampled effect, and logs the coverage.
func run(t *testing.T, o options, acts ...kittest.Act) {
	t.Helper()
	began := time.Now()
	every, pick := kittest.Sample(t, 44, 97)
	s := kittest.Scenario{
		World:    func(t testing.TB) *kittest.World { return newWorld(t, o) },
		Acts:     acts,
		Every:    every,
		Pick:     pick,
		Extra:    40,
		Parallel: true,
		Pairs:    kittest.Random(t, 0),
		Seed:     1,
		Modes:    []kittest.Mode{kittest.Before, kittest.After, kittest.ReplyLost},
		// Longer than the longest controller resync interval (one minute).
		Settle:      65 * time.Second,
		Setups:      &setups,
		Begin:       o.setupKey,
		VerifyForks: every == 1 || t.Name() == "TestAddANode", // one scenario is enough to verify forking
	}

	if testlevel.Sampled() {
		s.Every, s.QuickRuns = 10, 1
	}
	s.VerifyForks = s.VerifyForks && !testlevel.Quick()

	res := kittest.Run(t, s)
	own := len(res.Effects) - res.Setup
	t.Logf("CRASH %s: %d effects of its own (%d with setup), %d crashes (%d of them the same as others, %d second ones, every %d, modes %v), %d rounds a run, %v",
		t.Name(), own, len(res.Effects), res.Runs, res.Same, res.Twice, s.Every, s.Modes, res.Rounds, time.Since(began).Round(time.Millisecond))
}
