// Package crash runs complete CephClusters (all controllers, simulated nodes, in-memory Ceph) and
// crashes the operator at every effect: before it, after it, and after it with the reply lost.
// Each run must satisfy the invariants in invariants_test.go after every effect, converge to the
// state of the fault-free run, and then stay steady.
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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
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
	t     testing.TB
	ns    string
	c     client.Client
	store *kittest.Store
	ceph  *cephtest.Cluster
	sim   *sim.World
	op    pods.Operator
	inv   *invariants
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
	nodes, disks int
	labels       func(i int) []string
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

// fixtures creates test worlds, each with its fixture in World.Data.
type fixtures struct{}

func (fixtures) world(t testing.TB, o options) *kittest.World {
	t.Helper()
	b := &fixture{t: t, ns: "rook-ceph", op: pods.Operator{Image: "castellan:one", Version: "one"}}
	version := cmp.Or(o.release, "20.2.4")
	b.ceph = cephtest.New(t, cephtest.FSID(operator.FSID), cephtest.Release(version))
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	b.store, b.c = store, store.Client()
	b.sim = sim.InMemory(t, b.c, b.ns, b.ceph)
	b.op.Namespace = b.ns
	b.sim.Versions = map[string]string{oldImage: version, newImage: "20.2.5"}
	b.inv = newInvariants(b)
	for i := range o.nodes {
		b.addNode(i+1, o)
	}
	return b.attach(&kittest.World{}, o)
}

// attach connects the fixture to w.
func (b *fixture) attach(w *kittest.World, o options) *kittest.World {
	b.ceph.OnCommand(b.inv.command)
	w.Env.Client = b.c
	w.TrustInputs = testlevel.Quick()
	if o.lag > 0 {
		w.Cache = b.store.Cache(o.seed, o.lag)
		w.Env.Client, w.Env.Live = w.Cache.Client(), b.c
	}
	if o.ownedOnly {
		w.Env.Client, w.Env.Live = operator.AsCached(w.Env.Client, operator.Cache(b.t, b.ns)), b.c
	}
	w.Drivers, w.Step, w.Check, w.Digest, w.Data = operator.Drivers(b.parts), b.step, b.inv.after, b.digest, b
	w.Time = func(now func() time.Time) { b.store.Clock(now); b.sim.Clock = now }
	w.Fork = func(t testing.TB) *kittest.World { return b.fork(t).attach(&kittest.World{}, o) }
	w.State = b.state
	return w
}

// state identifies a state within one run. Every change is an API write, a Ceph command or a
// simulation step.
func (b *fixture) state() string {
	return fmt.Sprint(b.store.Revision(), b.ceph.Counters().Mutations, b.ceph.Now().UnixNano())
}

// fork returns a deep copy of the fixture.
func (b *fixture) fork(t testing.TB) *fixture {
	f := *b
	f.t, f.store, f.ceph = t, b.store.Fork(), b.ceph.Fork(t)
	f.c = f.store.Client()
	f.sim = b.sim.Fork(t, f.c, f.ceph)
	f.inv = b.inv.fork(&f)
	f.savedPods = maps.Clone(b.savedPods)
	return &f
}

func (b *fixture) node(i int) string { return fmt.Sprintf("%s-n%d", b.ns, i) }

func (b *fixture) addNode(i int, o options) {
	var labels []string
	if o.labels != nil {
		labels = o.labels(i)
	}
	b.sim.AddNode(b.node(i), labels...)
	for d := range o.disks {
		b.sim.AddDisk(b.node(i), "sd"+string(rune('b'+d)))
	}
}

// step advances the simulation and checks the invariants, since many consequences of an effect
// only appear then.
func (b *fixture) step(ctx context.Context) (bool, error) {
	changed, err := b.sim.Step(ctx)
	if err == nil && changed {
		b.inv.afterStep(ctx)
	}
	return changed, err
}

// parts returns the operator's current dependencies.
func (b *fixture) parts() operator.Parts {
	var commander ceph.Commander = b.ceph
	if b.connect != nil {
		commander = b.connect()
	}
	dial := func(string, conn.Config) ceph.Commander { return commander }
	return operator.Parts{
		Access:   access.Reader{Live: b.c, Dial: dial, Inventory: b.parser},
		Operator: b.op, Settings: operator.DefaultSettings, Random: cmp.Or[io.Reader](b.random, operator.FixedRandom{}), Net: b.sim,
		Gateways:       cmp.Or[http.RoundTripper](b.s3, b.sim),
		RetainsVolumes: true,
	}
}

// cluster returns the default CephCluster for scenarios.
func (b *fixture) cluster(nodes int, change ...func(*cephv1.CephCluster)) *cephv1.CephCluster {
	cl := &cephv1.CephCluster{
		ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph", Namespace: b.ns},
		Spec: cephv1.ClusterSpec{
			CephVersion:     cephv1.CephVersionSpec{Image: oldImage},
			DataDirHostPath: "/var/lib/rook",
			Mon:             cephv1.MonSpec{Count: 3},
			Mgr:             cephv1.MgrSpec{Count: 2},
			CrashCollector:  cephv1.CrashCollectorSpec{Disable: true},
			Storage:         cephv1.StorageScopeSpec{Selection: cephv1.Selection{UseAllDevices: ptr.To(true)}},
		},
	}
	for i := range nodes {
		cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: b.node(i + 1)})
	}
	for _, c := range change {
		c(cl)
	}
	return cl
}

func (b *fixture) get(ctx context.Context) (*cephv1.CephCluster, error) {
	cl := &cephv1.CephCluster{}
	return cl, b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, cl)
}

func (b *fixture) edit(ctx context.Context, change func(*cephv1.CephCluster)) error {
	cl, err := b.get(ctx)
	if err != nil {
		return err
	}
	change(cl)
	return b.c.Update(ctx, cl)
}

// ready returns an error unless the cluster is Ready with the given OSD and mon counts.
func (b *fixture) ready(ctx context.Context, osds, mons int) error {
	cl, err := b.get(ctx)
	if err != nil {
		return err
	}
	st := cl.Status
	if st.Phase != cephv1.ConditionReady || st.OSD == nil || st.OSD.Up != osds || st.Mon == nil || st.Mon.InQuorum != mons {
		return fmt.Errorf("phase %q (%s), OSDs %+v, mons %+v, blocked by %+v", st.Phase, st.Message, st.OSD, st.Mon, st.BlockedBy)
	}
	return nil
}

// daemonPods returns pod UIDs by daemon name.
func (b *fixture) daemonPods(ctx context.Context) (map[string]string, error) {
	var list corev1.PodList
	if err := b.c.List(ctx, &list, client.InNamespace(b.ns), client.HasLabels{"ceph_daemon_type"}); err != nil {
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
func (fixtures) act(name string, do func(ctx context.Context, b *fixture) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, w.Data.(*fixture)) }}
}

// run executes a scenario with injected crashes and logs the coverage.
func run(t *testing.T, bs fixtures, o options, acts ...kittest.Act) {
	t.Helper()
	began := time.Now()
	every, pick := kittest.Sample(t, 44, 97)
	s := kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return bs.world(t, o) },
		Acts:  acts, Every: every, Pick: pick, Extra: 40, Parallel: true, Pairs: kittest.Random(t, 0), Seed: 1, Modes: []kittest.Mode{kittest.Before, kittest.After, kittest.ReplyLost},
		// Longer than the longest controller resync interval (one minute).
		Settle: 65 * time.Second,
		Setups: &setups, Begin: o.setupKey, VerifyForks: every == 1 || t.Name() == "TestAddANode", // one scenario is enough to verify forking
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
