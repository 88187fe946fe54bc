// Package replace tests the replacement of OSDs' disks with all controllers of a
// CephCluster on a real API server, simulated nodes and an in-memory Ceph.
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

// fixture is an in-memory cluster with a fake clock.
type fixture struct {
	t     testing.TB
	ns    string
	c     client.Client
	store *kittest.Store
	ceph  *cephtest.Cluster
	sim   *sim.World
	op    pods.Operator
	// asked marks OSDs with a user request; others must not be touched.
	asked map[int]bool
	// disk is where an OSD was, by serial; meta the name of a lost metadata device, and its
	// node.
	disk           map[int]string
	meta, metaNode string
	// lost are OSDs whose loss the user has accepted.
	lost map[int]bool
	// pulled holds the disk that was taken out of a node, by node.
	pulled map[string]sim.Disk
	// protected holds the serials of disks that must not change.
	protected map[string]bool
	broken    []string
	// before holds each tracked OSD's original placement.
	before map[int]place
	uuid   map[int]string
	// fail injects errors into the operator's API requests, lie into its Ceph commands. Both may
	// be nil.
	fail func(verb, kind string, key types.NamespacedName) error
	lie  func(cmd ceph.Command) cephFault
	// operatorClient is the operator's API client.
	operatorClient client.Client
	// tamper runs between simulation steps.
	tamper func(ctx context.Context)
	// keeper checks the invariants; it may be nil.
	keeper *invariantChecker
	// The emitted events with their times, and the executed effects.
	events  []string
	when    []time.Time
	effects int
}

// recorder keeps the events.
type recorder struct{ b *fixture }

// Eventf implements kit.Recorder.
func (r recorder) Eventf(regarding, _ runtime.Object, _, reason, _, note string, args ...any) {
	name := ""
	if o, ok := regarding.(client.Object); ok {
		name = o.GetName()
	}
	r.b.when = append(r.b.when, r.b.sim.Clock())
	r.b.events = append(r.b.events, name+" "+reason+": "+fmt.Sprintf(note, args...))
}

// countEvents counts an object's events that have the reason and contain text.
func (b *fixture) countEvents(on, reason, text string) int {
	n := 0
	for _, e := range b.events {
		if strings.HasPrefix(e, on+" "+reason+": ") && strings.Contains(e, text) {
			n++
		}
	}
	return n
}

// fixtures builds worlds, each with its fixture in World.Data.
type fixtures struct{}

type options struct {
	nodes, disks int
	// name identifies change.
	name   string
	change func(*cephv1.CephCluster)
	size   int
	// lag is the maximum cache lag in writes, randomized by seed.
	lag  int
	seed uint64
	// ownedOnly applies the selectors of the operator's cache.
	ownedOnly bool
}

// settle exceeds the longest periodic requeue of any controller (one minute).
const settle = 65 * time.Second

// setups are clusters with data on them, which most tests begin with.
var setups kittest.Setups

// scenario returns a scenario that starts from a cluster with data.
func (bs fixtures) scenario(o options, acts ...kittest.Act) kittest.Scenario {
	s := kittest.Scenario{
		World:  func(t testing.TB) *kittest.World { return bs.world(t, o) },
		Acts:   append(bs.begin(o), acts...),
		Settle: settle,
	}
	if o.change == nil || o.name != "" {
		s.Setups = &setups
		s.Begin = fmt.Sprint(o.nodes, o.disks, o.size, o.name)
	}
	return s
}

func (fixtures) world(t testing.TB, o options) *kittest.World {
	t.Helper()
	b := &fixture{
		t:         t,
		ns:        "rook-ceph",
		op:        pods.Operator{Image: "castellan:one", Version: "one", Namespace: "rook-ceph"},
		asked:     map[int]bool{},
		lost:      map[int]bool{},
		pulled:    map[string]sim.Disk{},
		disk:      map[int]string{},
		protected: map[string]bool{},
		before:    map[int]place{},
		uuid:      map[int]string{},
	}

	b.ceph = cephtest.New(t, cephtest.FSID(operator.FSID), cephtest.Recovery(8))
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}

	b.store = store
	b.c = store.Client()
	b.sim = sim.InMemory(t, b.c, b.ns, b.ceph)
	for i := range o.nodes {
		b.sim.AddNode(b.node(i + 1))
		for d := range o.disks {
			b.plug(b.node(i+1), "sd"+string(rune('b'+d)), d)
		}
	}

	return b.live(o)
}

// live wraps the fixture in a World.
func (b *fixture) live(o options) *kittest.World {
	b.ceph.OnCommand(b.command)
	w := &kittest.World{
		Time: func(now func() time.Time) {
			b.store.Clock(now)
			b.sim.Clock = now
		},
		Drivers:     operator.Drivers(b.parts),
		Step:        b.step,
		Check:       b.check,
		Digest:      b.digest,
		Data:        b,
		TrustInputs: testlevel.Quick(),
	}

	b.operatorClient = b.store.Failing(func(verb, kind string, key types.NamespacedName) error {
		if b.fail == nil {
			return nil
		}
		return b.fail(verb, kind, key)
	})

	w.Env.Client = b.operatorClient
	w.Env.Recorder = recorder{b: b}
	w.KeyReader = b.c

	if o.lag > 0 {
		w.Cache = b.store.Cache(o.seed, o.lag)
		w.Env.Client = w.Cache.Client()
		w.Env.Live = b.operatorClient
		w.KeyReader = nil
	}
	if o.ownedOnly {
		w.Env.Client = operator.AsCached(w.Env.Client, operator.Cache(b.t, b.ns))
		w.Env.Live = b.operatorClient
	}

	w.Fork = func(t testing.TB) *kittest.World { return b.fork(t).live(o) }
	w.State = b.state
	return w
}

// state fingerprints a point in a run. Every change is an API write, a Ceph command or a
// simulation step.
func (b *fixture) state() string {
	return fmt.Sprint(b.store.Revision(), b.ceph.Counters().Mutations, b.ceph.Now().UnixNano())
}

// fork returns a deep copy.
func (b *fixture) fork(t testing.TB) *fixture {

	f := *b
	f.t = t
	f.store = b.store.Fork()
	f.ceph = b.ceph.Fork(t)
	f.tamper = nil
	f.fail = nil
	f.lie = nil
	f.keeper = b.keeper.fork()
	f.c = f.store.Client()
	f.sim = b.sim.Fork(t, f.c, f.ceph)

	f.lost = maps.Clone(b.lost)
	f.disk = maps.Clone(b.disk)
	f.pulled = maps.Clone(b.pulled)
	f.asked = maps.Clone(b.asked)
	f.protected = maps.Clone(b.protected)
	f.before = maps.Clone(b.before)
	f.uuid = maps.Clone(b.uuid)

	f.broken = slices.Clone(b.broken)
	f.events = slices.Clone(b.events)
	f.when = slices.Clone(b.when)
	return &f
}

func (b *fixture) node(i int) string { return fmt.Sprintf("n%d", i) }

func (b *fixture) plug(node, name string, slot int) *sim.Disk {
	d := b.sim.AddDisk(node, name)
	b.sim.Replacing(func(*sim.Replacements) { d.Attach(sim.SATA, slot+1) })
	return d
}

// parts returns the operator's current dependencies.
func (b *fixture) parts() operator.Parts {
	return operator.Parts{
		Access:   access.Reader{Live: b.operatorClient, Dial: func(string, conn.Config) ceph.Commander { return faultyCeph{b.ceph, b} }},
		Operator: b.op,
		Settings: operator.DefaultSettings,
		Random:   operator.FixedRandom{},
	}
}

func (b *fixture) step(ctx context.Context) (bool, error) {
	changed, err := b.sim.Step(ctx)
	if err != nil {
		return changed, err
	}

	before := b.store.Revision()
	b.runTamper(ctx)
	b.pods(ctx)
	if b.keeper != nil {
		b.keeper.watch(ctx, b)
	}
	return changed || b.store.Revision() != before, nil
}

// runTamper runs the tamper hook after each simulation step and operator effect.
func (b *fixture) runTamper(ctx context.Context) {
	if b.tamper != nil {
		b.tamper(ctx)
	}
}

// digest summarizes the state that must not depend on interruptions.
func (b *fixture) digest(ctx context.Context) (string, error) {
	if err := b.check(ctx, kit.Effect{}); err != nil {
		return "", err
	}

	var out strings.Builder
	var cl cephv1.CephCluster
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); apierrors.IsNotFound(err) {
		return "the CephCluster is gone\n", nil
	} else if err != nil {
		return "", err
	}

	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		return "", err
	}
	tree, err := cephosd.New(b.ceph).Tree(ctx)
	if err != nil {
		return "", err
	}

	for _, o := range m.OSDs {
		node, disk := b.sim.DiskOfOSD(o.UUID)
		where := "nowhere"
		if disk != nil {
			where = node + "/" + disk.Name + " " + disk.Serial
		}
		n, _ := tree.OSD(o.ID)
		fmt.Fprintf(&out, "osd.%d %v in %v weight %g on %s crush %g %s %v\n", o.ID, o.State, bool(o.In), o.Weight, where,
			n.CrushWeight, n.DeviceClass, tree.Location(o.ID))
	}

	var deps appsv1.DeploymentList
	if err := b.c.List(ctx, &deps, client.InNamespace(b.ns), client.MatchingLabels{"app": spec.App}); err != nil {
		return "", err
	}
	ownRequests := []string{
		names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation, names.ReplaceAbandonAnnotation,
		names.RemoveAnnotation, names.MigrateAnnotation, names.PreservePVCAnnotation,
	}
	for _, d := range deps.Items {
		var marks []string
		for k, v := range d.Annotations {
			if strings.HasPrefix(k, "osd.rook.io/") || slices.Contains(ownRequests, k) {
				marks = append(marks, k+"="+v)
			} else if strings.Contains(k, "replace") {
				marks = append(marks, k)
			}
		}
		slices.Sort(marks)
		fmt.Fprintf(&out, "%s replicas %d ready %d fence %q %v\n", d.Name, *d.Spec.Replicas, d.Status.ReadyReplicas,
			d.Labels["ceph.rook.io/do-not-reconcile"], marks)
	}

	var jobs batchv1.JobList
	if err := b.c.List(ctx, &jobs, client.InNamespace(b.ns)); err != nil {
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
