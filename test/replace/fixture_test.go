// Package replace tests the replacement, removal and migration of OSDs with all controllers of a CephCluster, simulated
// nodes and an in-memory Ceph. Most tests use an in-memory API server too (testEnv); a few use a real one (rig).
//
// A test names a cluster and lists steps:
//
//	play(t, fourHostsTwoDisks,
//		step.requestReplacement(3),
//		step.swapDisk(3),
//		step.wantReplaced(3),
//	)
//
// After each action, the operator runs until it has nothing left to do. Steps that are named want... only assert.
// A number in a step is an OSD ID, unless the name of the step says otherwise. Nodes are named n1, n2 and so on, and
// their disks sdb, sdc and so on. With two OSDs per node, osd.0 and osd.1 are on n1, and osd.2 and osd.3 on n2.
//
// An effect is one change that a controller makes, such as an API write or a Ceph command.
package replace

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// testEnv is an in-memory cluster with a fake clock, and what the steps of a test have recorded about it.
type testEnv struct {
	t  testing.TB
	ns string
	// client is the test's API client. operatorClient is the operator's, which injectAPIError can make fail.
	client, operatorClient client.Client
	// store is the in-memory API server.
	store *kittest.Store
	ceph  *cephtest.Cluster
	// sim simulates the nodes, with their disks, pods and Jobs.
	sim      *sim.World
	operator pods.Operator

	// oldUUID and oldPlace hold what each tracked OSD had when track was called for it.
	oldUUID  map[int]string
	oldPlace map[int]place
	// dataDiskSerial holds the serial number of each OSD's disk, as recordDataDisks found it.
	dataDiskSerial map[int]string
	// metadataDisk and metadataNode name the metadata device that the test has pulled, and its node.
	metadataDisk, metadataNode string
	// pulled holds the disk that was taken out of a node, by node.
	pulled map[string]sim.Disk

	// requested marks the OSDs that the user has made a request for. A command that changes another OSD is a violation.
	requested map[int]bool
	// lossAccepted marks the OSDs whose data the user has given up.
	lossAccepted map[int]bool
	// protected holds the serial numbers of disks on which no OSD may be made.
	protected map[string]bool
	// invariants is nil until the step enforceInvariants.
	invariants *invariantChecker
	// violations are the broken rules that check has not returned yet.
	violations []string

	// injectAPIError and injectCephFault decide whether a request or command of the operator fails. Both may be nil.
	injectAPIError  func(verb, kind string, key types.NamespacedName) error
	injectCephFault func(cmd ceph.Command) cephFault
	// tamper lets a test interfere while the operator works. It runs after each effect and simulation step, and may be nil.
	tamper func(ctx context.Context)

	// events are the emitted Events as "object reason: note", and eventTimes their times.
	events     []string
	eventTimes []time.Time
	// effects counts the operator's effects so far.
	effects int
}

// recorder keeps the events.
type recorder struct{ env *testEnv }

// Eventf implements kit.Recorder.
func (r recorder) Eventf(regarding, _ runtime.Object, _, reason, _, note string, args ...any) {
	name := ""
	if o, ok := regarding.(client.Object); ok {
		name = o.GetName()
	}
	r.env.eventTimes = append(r.env.eventTimes, r.env.sim.Clock())
	r.env.events = append(r.env.events, name+" "+reason+": "+fmt.Sprintf(note, args...))
}

// countEvents counts an object's events that have the reason and contain text.
func (env *testEnv) countEvents(on, reason, text string) int {
	n := 0
	for _, e := range env.events {
		if strings.HasPrefix(e, on+" "+reason+": ") && strings.Contains(e, text) {
			n++
		}
	}
	return n
}

// stepBuilder has no state. Its methods return the steps of which tests consist.
type stepBuilder struct{}

// step is what tests call to build a step.
var step stepBuilder

// clusterOptions describes the cluster that a test starts with.
type clusterOptions struct {
	// nodes is the number of nodes, and disks that of the disks in each.
	nodes, disks int
	// change edits the CephCluster before it is created. It may be nil.
	change func(*cephv1.CephCluster)
	// name stands for change in the key under which the finished cluster is cached. A change without a name is not cached.
	name string
	// poolSize is the number of replicas of the pool "data"; 3 if zero.
	poolSize int
	// lag is the maximum cache lag in writes, randomized by seed.
	lag  int
	seed uint64
	// ownedOnly applies the selectors of the operator's cache.
	ownedOnly bool
}

// settle is how long nothing must happen before the operator counts as idle. It exceeds the longest periodic requeue
// of any controller (one minute).
const settle = 65 * time.Second

// setups caches the clusters with data on them that most tests begin with.
var setups kittest.Setups

// newScenario returns a scenario that starts from a cluster with data.
func newScenario(o clusterOptions, acts ...kittest.Act) kittest.Scenario {
	s := kittest.Scenario{
		World:  func(t testing.TB) *kittest.World { return newWorld(t, o) },
		Acts:   append(step.setUp(o), acts...),
		Settle: settle,
	}
	if o.change == nil || o.name != "" {
		s.Setups = &setups
		s.Begin = fmt.Sprint(o.nodes, o.disks, o.poolSize, o.name)
	}
	return s
}

// newWorld creates the nodes and their blank disks, without a CephCluster. The World has its testEnv in Data.
func newWorld(t testing.TB, o clusterOptions) *kittest.World {
	t.Helper()
	env := &testEnv{
		t:              t,
		ns:             "rook-ceph",
		operator:       pods.Operator{Image: "castellan:one", Version: "one", Namespace: "rook-ceph"},
		requested:      map[int]bool{},
		lossAccepted:   map[int]bool{},
		pulled:         map[string]sim.Disk{},
		dataDiskSerial: map[int]string{},
		protected:      map[string]bool{},
		oldPlace:       map[int]place{},
		oldUUID:        map[int]string{},
	}

	env.ceph = cephtest.New(t, cephtest.FSID(operator.FSID), cephtest.Recovery(8))
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}

	env.store = store
	env.client = store.Client()
	env.sim = sim.InMemory(t, env.client, env.ns, env.ceph)
	for i := range o.nodes {
		env.sim.AddNode(env.node(i + 1))
		for d := range o.disks {
			env.plug(env.node(i+1), "sd"+string(rune('b'+d)), d)
		}
	}

	return env.asWorld(o)
}

// asWorld wraps the testEnv in a World.
func (env *testEnv) asWorld(o clusterOptions) *kittest.World {
	env.ceph.OnCommand(env.checkCommand)
	w := &kittest.World{
		Time: func(now func() time.Time) {
			env.store.Clock(now)
			env.sim.Clock = now
		},
		Drivers:     operator.Drivers(env.parts),
		Step:        env.simulate,
		Check:       env.check,
		Digest:      env.digest,
		Data:        env,
		TrustInputs: testlevel.Quick(),
	}

	env.operatorClient = env.store.Failing(func(verb, kind string, key types.NamespacedName) error {
		if env.injectAPIError == nil {
			return nil
		}
		return env.injectAPIError(verb, kind, key)
	})

	w.Env.Client = env.operatorClient
	w.Env.Recorder = recorder{env: env}
	w.KeyReader = env.client

	if o.lag > 0 {
		w.Cache = env.store.Cache(o.seed, o.lag)
		w.Env.Client = w.Cache.Client()
		w.Env.Live = env.operatorClient
		w.KeyReader = nil
	}
	if o.ownedOnly {
		w.Env.Client = operator.AsCached(w.Env.Client, operator.Cache(env.t, env.ns))
		w.Env.Live = env.operatorClient
	}

	w.Fork = func(t testing.TB) *kittest.World { return env.fork(t).asWorld(o) }
	w.State = env.state
	return w
}

// state fingerprints a point in a run. Every change is an API write, a Ceph command or a
// simulation step.
func (env *testEnv) state() string {
	return fmt.Sprint(env.store.Revision(), env.ceph.Counters().Mutations, env.ceph.Now().UnixNano())
}

// fork returns a deep copy.
func (env *testEnv) fork(t testing.TB) *testEnv {
	forked := *env
	forked.t = t
	forked.store = env.store.Fork()
	forked.ceph = env.ceph.Fork(t)
	forked.tamper = nil
	forked.injectAPIError = nil
	forked.injectCephFault = nil
	forked.invariants = env.invariants.fork()
	forked.client = forked.store.Client()
	forked.sim = env.sim.Fork(t, forked.client, forked.ceph)

	forked.lossAccepted = maps.Clone(env.lossAccepted)
	forked.dataDiskSerial = maps.Clone(env.dataDiskSerial)
	forked.pulled = maps.Clone(env.pulled)
	forked.requested = maps.Clone(env.requested)
	forked.protected = maps.Clone(env.protected)
	forked.oldPlace = maps.Clone(env.oldPlace)
	forked.oldUUID = maps.Clone(env.oldUUID)

	forked.violations = slices.Clone(env.violations)
	forked.events = slices.Clone(env.events)
	forked.eventTimes = slices.Clone(env.eventTimes)
	return &forked
}

// node returns the name of the ith node, counting from 1.
func (env *testEnv) node(i int) string { return fmt.Sprintf("n%d", i) }

// plug puts a blank disk into a slot of a node.
func (env *testEnv) plug(node, name string, slot int) *sim.Disk {
	d := env.sim.AddDisk(node, name)
	env.sim.Replacing(func(*sim.Replacements) { d.Attach(sim.SATA, slot+1) })
	return d
}

// parts returns the operator's current dependencies.
func (env *testEnv) parts() operator.Parts {
	return operator.Parts{
		Access:   access.Reader{Live: env.operatorClient, Dial: func(string, conn.Config) ceph.Commander { return faultyCeph{Cluster: env.ceph, env: env} }},
		Operator: env.operator,
		Settings: operator.DefaultSettings,
		Random:   operator.FixedRandom{},
	}
}

// simulate advances the nodes by one step, runs the tamper hook and checks the invariants. It reports whether anything
// changed.
func (env *testEnv) simulate(ctx context.Context) (bool, error) {
	changed, err := env.sim.Step(ctx)
	if err != nil {
		return changed, err
	}

	before := env.store.Revision()
	env.runTamper(ctx)
	env.checkOnePodPerOSD(ctx)
	if env.invariants != nil {
		env.invariants.checkAll(ctx, env)
	}
	return changed || env.store.Revision() != before, nil
}

// runTamper runs the tamper hook after each simulation step and operator effect.
func (env *testEnv) runTamper(ctx context.Context) {
	if env.tamper != nil {
		env.tamper(ctx)
	}
}

// digest summarizes the state that must not depend on interruptions.
func (env *testEnv) digest(ctx context.Context) (string, error) {
	if err := env.check(ctx, kit.Effect{}); err != nil {
		return "", err
	}

	var out strings.Builder
	var cl cephv1.CephCluster
	if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); apierrors.IsNotFound(err) {
		return "the CephCluster is gone\n", nil
	} else if err != nil {
		return "", err
	}

	osdMap, err := cephosd.New(env.ceph).Dump(ctx)
	if err != nil {
		return "", err
	}
	tree, err := cephosd.New(env.ceph).Tree(ctx)
	if err != nil {
		return "", err
	}

	for _, o := range osdMap.OSDs {
		node, disk := env.sim.DiskOfOSD(o.UUID)
		where := "nowhere"
		if disk != nil {
			where = node + "/" + disk.Name + " " + disk.Serial
		}
		n, _ := tree.OSD(o.ID)
		fmt.Fprintf(&out, "osd.%d %v in %v weight %g on %s crush %g %s %v\n", o.ID, o.State, bool(o.In), o.Weight, where,
			n.CrushWeight, n.DeviceClass, tree.Location(o.ID))
	}

	var deployments appsv1.DeploymentList
	if err := env.client.List(ctx, &deployments, client.InNamespace(env.ns), client.MatchingLabels{"app": spec.App}); err != nil {
		return "", err
	}
	ownRequests := []string{
		names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation, names.ReplaceAbandonAnnotation,
		names.RemoveAnnotation, names.MigrateAnnotation, names.PreservePVCAnnotation,
	}
	for _, d := range deployments.Items {
		var annotations []string
		for k, v := range d.Annotations {
			if strings.HasPrefix(k, "osd.rook.io/") || slices.Contains(ownRequests, k) {
				annotations = append(annotations, k+"="+v)
			} else if strings.Contains(k, "replace") {
				annotations = append(annotations, k)
			}
		}
		slices.Sort(annotations)
		fmt.Fprintf(&out, "%s replicas %d ready %d fence %q %v\n", d.Name, *d.Spec.Replicas, d.Status.ReadyReplicas,
			d.Labels["ceph.rook.io/do-not-reconcile"], annotations)
	}

	var jobs batchv1.JobList
	if err := env.client.List(ctx, &jobs, client.InNamespace(env.ns)); err != nil {
		return "", err
	}
	for _, j := range jobs.Items {
		fmt.Fprintf(&out, "job %s\n", j.Name)
	}

	fmt.Fprintf(&out, "phase %s\n", cl.Status.Phase)
	if s := cl.Status.CephStorage; s != nil {
		for _, e := range s.Replacements {
			fmt.Fprintf(&out, "replacement %d %s %+v %s\n", e.ID, e.Phase, e.Disk, e.WaitingFor)
		}
	}
	return out.String(), nil
}
