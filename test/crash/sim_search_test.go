package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// This file generates random histories, runs the search over them, and creates the cluster with which each begins.
// A seed must keep its history, so do not change the order or number of draws, or the lists that they draw from.

// A history is a cluster and what happens to it. See docs/development/simulation.md.
type history struct {
	shape
	// Lag is how many writes the operator's caches may be behind.
	Lag int
	// Order seeds the order of reconciles, the caches and new keys.
	Order  uint64
	Events []event
}

// shape describes a cluster. Histories with the same shape share its creation.
type shape struct {
	Nodes int
	// OSDs is one of layouts, which traits may follow: "PVCs, zones, portable". A node has two OSDs, unless the shape has oneDisk.
	OSDs string
	// Pool is one of pools, or "NFS". Every cluster has the block pool p, and this sets its size or adds another resource.
	Pool string
}

// Traits of a shape.
const (
	// inZones spreads the nodes over three zones, which are the failure domain of all pools but Ceph's own.
	inZones       = "zones"
	portable      = "portable"
	noBudgets     = "no budgets"
	onHostNetwork = "host network"
	// mixedDomains adds a pool with the failure domain osd, and enough copies to spare a node.
	mixedDomains = "mixed domains"
	// fewPGs gives the block pools 16 PGs, where they would start with 32. A recorded history may depend on their placement.
	fewPGs = "16 PGs"
	// onSquid starts with Ceph 19.2.3, so that the upgrade is one to another major release.
	onSquid = "Ceph 19"
	// oneDisk gives each of three nodes one OSD, so that none can be drained.
	oneDisk = "one disk"
	// wellFilled fills the OSDs to 70 %.
	wellFilled = "well filled"
	// swapIsRequest sets spec.storage.replaceSwappedDisks.
	swapIsRequest = "swap is the request"
	// monsOnPVCs creates the mons on PVCs.
	monsOnPVCs = "mons on PVCs"
)

// has reports whether the shape has a layout or trait.
func (s shape) has(trait string) bool { return slices.Contains(strings.Split(s.OSDs, ", "), trait) }

func (s shape) layout() string { return strings.Split(s.OSDs, ", ")[0] }

func (s shape) onPVCs() bool { return strings.HasSuffix(s.layout(), "PVCs") }

// event is one user action or fault.
type event struct {
	// Kind is a key of eventKinds, livenessKinds, applicationKinds or gitKinds, or is loseKubernetes.
	Kind string
	// Pick selects the node, OSD or variant among those that exist at the time. See among.
	Pick int
	// Rounds pass before the next event. A round is five seconds.
	Rounds int
}

var (
	layouts = []string{"raw", "shared metadata device", "encrypted", "PVCs", "encrypted PVCs"}
	pools   = []string{"size 3", "size 2", "erasure coded", "filesystem", "object store"}
)

// String returns the history as Go source.
func (h history) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "{shape{%d, %q, %q}, %d, %d, []event{\n", h.Nodes, h.OSDs, h.Pool, h.Lag, h.Order)
	for _, e := range h.Events {
		fmt.Fprintf(&b, "\t{%q, %d, %d},\n", e.Kind, e.Pick, e.Rounds)
	}
	return b.String() + "}}"
}

// uniform returns a number below n. rapid's own integers favour small values.
func uniform(t *rapid.T, n int) (v int) {
	for _, bit := range rapid.SliceOfN(rapid.Bool(), 8, 8).Draw(t, "") {
		v <<= 1
		if bit {
			v++
		}
	}
	return v * n >> 8
}

// oneOf draws one of the values. A value that is repeated is more likely.
func oneOf[T any](t *rapid.T, values ...T) T { return values[uniform(t, len(values))] }

func randomShape(t *rapid.T) shape {
	s := shape{Nodes: oneOf(t, 3, 3, 3, 4, 4, 4, 4, 4, 5, 5, 5, 5, 5, 6, 7, 12), OSDs: oneOf(t, layouts...), Pool: oneOf(t, pools...)}
	sometimes := func(trait string, oneIn int) {
		if uniform(t, oneIn) == 0 {
			s.OSDs += ", " + trait
		}
	}

	if s.onPVCs() {
		sometimes(inZones+", "+portable, 2)
	}
	if !s.has(inZones) {
		sometimes(inZones, 5)
	}

	sometimes(mixedDomains, 5)
	sometimes(noBudgets, 6)
	sometimes(onHostNetwork, 5)
	return s
}

// randomHistory draws a shape and about 2.5 overlapping events for each batch. It leaves out half of the kinds of events, so
// that the others meet more often (Groce et al., "Swarm Testing").
func randomHistory(t *rapid.T, batches int) history {
	h := history{shape: randomShape(t), Lag: oneOf(t, 0, 0, 20), Order: uint64(uniform(t, 256))}

	// Some histories have no container statuses. Rollouts then have no soak, so their stops follow each other more closely.
	// The host network always gets them, because the advice to move a crashing mon depends on them.
	if uniform(t, 4) > 0 || h.has(onHostNetwork) {
		h.Events = []event{{Kind: "container statuses"}}
	}

	kinds := slices.Sorted(maps.Keys(eventKinds))
	enabled := map[string]bool{}
	for _, kind := range kinds {
		enabled[kind] = rapid.Bool().Draw(t, kind)
	}

	some := rapid.SliceOf(rapid.Custom(func(t *rapid.T) event {
		return event{oneOf(t, kinds...), uniform(t, 60), oneOf(t, 0, 0, 1, 1, 2, 4, 4, 8)}
	}))
	for range batches { // a slice has five elements on average
		h.Events = append(h.Events, slices.DeleteFunc(some.Draw(t, ""), func(e event) bool { return !enabled[e.Kind] })...)
	}
	return h
}

// storms generates histories of about 50 overlapping events.
var storms = rapid.Custom(func(t *rapid.T) history {
	h := randomHistory(t, 20)
	h.Events = append(h.Events, event{Kind: "expect progress"})
	return h
})

// routines generates the routine work on a cluster that has had two faults for days: drains, an update and one
// more task, in any order. Something else happens in the middle of each.
var routines = rapid.Custom(func(t *rapid.T) history {
	h := randomHistory(t, 1)
	add := func(kinds ...string) { h.Events = append(h.Events, event{oneOf(t, kinds...), uniform(t, 60), 0}) }

	// Each call adds one event of one of its kinds. A kind that is repeated is more likely.
	// First come two faults, which last over a weekend.
	add("dead disk", "dead disk", "cordon", "cordon", "power off", "dead mon")
	add("dead disk", "cordon", "slow mgr", "slow starts", "unclean pool", "maintenance", "write", "write", "wrong disk")
	add("weekend")

	// Each task is begun, meets a fault part way through, and must still make progress.
	work := [][]string{{"drain"}, {"upgrade", "edit"}, {"replace", "replace", "replace", "mon count", "mon placement", "mon volumes", "mon volumes", "network"}}
	for _, kinds := range rapid.Permutation(work).Draw(t, "") {
		add(kinds...)
		add("part way")
		if kinds[0] == "replace" {
			add("leave", "wrong disk", "dead disk", "write")
		}
		add("dead disk", "power off", "power off", "dead mon", "drain", "API errors", "API errors", "Ceph errors", "crash")
		add("expect progress")
		add("boot", "uncordon")
		if kinds[0] == "drain" {
			add("drain in turn")
		}
	}
	return h
})

// historyOf returns a routine for an even seed, and a storm for an odd one. Every tenth is an outage instead.
func historyOf(seed int) history {
	if seed%10 == 9 {
		return outages.Example(seed)
	}
	h := among(seed, routines, storms).Example(seed)

	// A cluster that switches to the host network needs container statuses like one that begins there: see randomHistory.
	has := func(kind string) bool {
		return slices.ContainsFunc(h.Events, func(e event) bool { return e.Kind == kind })
	}
	if has("network") && !has("container statuses") {
		h.Events = slices.Insert(h.Events, 0, event{Kind: "container statuses"})
	}
	return h
}

// sometimesOnSquid gives every third seed Ceph 19. It draws nothing, so the rest of each seed's history is unaffected.
func (h history) sometimesOnSquid(seed int) history {
	if seed%3 == 0 {
		h.OSDs += ", " + onSquid
	}
	return h
}

// TestSimulate runs SEEDS random histories, beginning with the seed SEED, and goes on to further seeds until
// SEARCH_SECONDS have passed. It shrinks the first history of each kind of defect, and ends with a summary. A wait
// does not fail it.
func TestSimulate(t *testing.T) {
	if os.Getenv("SEED") == "" {
		testlevel.Slow(t)
	}
	first, count := intFromEnv(t, "SEED", testlevel.Seed()), intFromEnv(t, "SEEDS", 2)
	end := time.Now().Add(time.Duration(intFromEnv(t, "SEARCH_SECONDS", 0)) * time.Second)

	found := newFindings(first)
	t.Cleanup(func() { t.Log(found) })

	// The workers share one counter, so that the seeds of a search have no gaps.
	var mu sync.Mutex
	started := 0
	next := func() (seed int, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if started >= count && !time.Now().Before(end) {
			return 0, false
		}
		started++
		return first + started - 1, true
	}

	for range runtime.GOMAXPROCS(0) {
		t.Run("worker", func(t *testing.T) {
			t.Parallel()
			for seed, ok := next(); ok; seed, ok = next() {
				t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) { simulate(t, seed, found) })
			}
		})
	}
}

// simulate plays the history of one seed, adds its outcome to found, and fails the test if it has a defect.
func simulate(t *testing.T, seed int, found *findings) {
	h := historyOf(seed).sometimesRestored(seed).sometimesOnSquid(seed).sometimesCramped(seed).sometimesRealDisks(seed).sometimesWithLeftovers(seed)
	h = h.sometimesInGit(seed)
	defer clustersByShape.Delete(h.shape) // there are too many shapes to keep

	// A fixture that fails ends the test at once, and must still count as a failure.
	played := outcome{err: errors.New("the simulation itself has failed")}
	func() {
		defer func() { found.add(seed, played) }()
		played = h.run(t)
	}()
	if played.err == nil {
		if os.Getenv("EFFECTS") != "" {
			t.Log(played.log)
		}
		if len(played.waits) > 0 {
			t.Logf("a wait: %v\nto replay: make simulate SEED=%d", played.waits[0], seed)
		}
		return
	}

	if found.isFirstOfItsKind(seed) && os.Getenv("SHRINK") != "false" {
		h = h.shrink(t, symptomOf(played.err))
		played = h.run(t)
	}
	t.Errorf("%v\nhistory: %v\n%s\nto replay: make simulate SEED=%d", played.err, h, played.log, seed)
}

// intFromEnv returns the value of an environment variable, or fallback if that is empty.
func intFromEnv(t *testing.T, variable string, fallback int) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(variable), strconv.Itoa(fallback)))
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return n
}

// shrink leaves out events for as long as the history shows the same symptom. It halves instead of using
// rapid's shrinker, which needs thousands of runs.
func (h history) shrink(t *testing.T, symptom string) history {
	try := func(smaller history) bool {
		err := smaller.run(t).err
		fails := err != nil && symptomOf(err) == symptom
		if fails {
			h = smaller
		}
		return fails
	}

	if smaller := h; h.Lag > 0 {
		smaller.Lag = 0
		try(smaller)
	}
	for size := (len(h.Events) + 1) / 2; size > 0; size /= 2 {
		for end := len(h.Events); end > 0; end -= size {
			smaller := h
			smaller.Events = slices.Delete(slices.Clone(h.Events), max(end-size, 0), end)
			try(smaller)
		}
	}
	return h
}

var (
	// ruleMessage matches the name of a rule and the first clause after it.
	ruleMessage = regexp.MustCompile(`\brule [a-z]+(-[a-z]+)+: [^;:\n]*`)
	// varyingDetails matches lists, numbers and single letters, such as the IDs of mons.
	varyingDetails = regexp.MustCompile(`\[.*\]|\d+|\b[a-z]\b`)
)

// symptomOf returns the beginning of a failure's message, without the names and numbers in it.
func symptomOf(err error) string {
	first, _, _ := strings.Cut(err.Error(), "\n")
	return varyingDetails.ReplaceAllString(cmp.Or(ruleMessage.FindString(first), first), "")
}

// clustersByShape caches new clusters. Each value is a function that creates its newCluster once.
var clustersByShape sync.Map

// newCluster is a cluster at the end of its creation.
type newCluster struct {
	*fixture
	now time.Time
}

// begin returns a simulation of a healthy cluster with data. It copies a cluster that is created only once for each shape.
func (h history) begin(t testing.TB) (*simulation, error) {
	create, _ := clustersByShape.LoadOrStore(h.shape, sync.OnceValues(func() (newCluster, error) {
		s, err := h.create(t, func(*cephv1.ClusterSpec) {})
		// The test's cleanup deletes the nodes of the original. A reference to the test or its
		// operator would keep all of their clusters in memory.
		kept := s.fork(nil)
		kept.connect, kept.s3 = nil, nil
		return newCluster{kept, s.operator.Now()}, err
	}))
	original, err := create.(func() (newCluster, error))()
	if err != nil {
		return nil, err
	}

	s := newSimulation(t, h.shape, original.fork(t), options{ownedOnly: true, lag: h.Lag, seed: h.Order}, original.now)
	s.random = rand.NewChaCha8([32]byte{byte(h.Order)})
	s.inv.inUse = true
	s.swaps.count = int(h.Order)
	s.operator.Restart()
	s.write(0)
	return s, s.fill()
}

// create creates a cluster whose spec has a change, and its pools.
func (s shape) create(t testing.TB, change func(*cephv1.ClusterSpec)) (*simulation, error) {
	o := options{nodes: s.Nodes, ownedOnly: true}
	if s.has(onSquid) {
		o.release = "19.2.3"
	}

	if s.has(inZones) {
		o.labels = func(i int) []string { return []string{corev1.LabelTopologyZone, fmt.Sprint("z", i%3)} }
	}
	run := newSimulation(t, s, newWorld(t, o).Data.(*fixture), o, kittest.Epoch())
	cl := s.cluster(run.fixture)
	change(&cl.Spec)
	err := errors.Join(run.client.Create(run.ctx, cl), run.idle(), s.createPools(run.ctx, run.fixture), run.idle())
	for pauses := 0; err == nil && pauses < 3 && run.healthy() != nil; pauses++ {
		err = errors.Join(run.wait(settle), run.idle())
	}

	if err = cmp.Or(err, run.healthy()); err != nil {
		err = fmt.Errorf("%w\n%s", err, run.conditions())
	}
	return run, err
}

// cluster plugs in the disks, and returns the CephCluster that uses them.
func (s shape) cluster(f *fixture) *cephv1.CephCluster {
	cl, disks := f.cluster(s.Nodes, managePodBudgets), s.osdsPerNode()
	cl.Spec.Storage.ReplaceSwappedDisks = s.has(swapIsRequest)
	cl.Spec.DisruptionManagement.ManagePodBudgets = new(!s.has(noBudgets))
	if s.has(onHostNetwork) {
		cl.Spec.Network.Provider = cephv1.NetworkProviderHost
	}
	if s.has(monsOnPVCs) {
		cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("fast")}}
	}

	switch s.layout() {
	case "shared metadata device":
		cl.Spec.Storage.Config = map[string]string{"metadataDevice": "sd" + string(rune('b'+disks))}
		disks++
	case "encrypted":
		cl.Spec.Storage.Config = map[string]string{"encryptedDevice": "true"}
	case "PVCs", "encrypted PVCs":
		data := cephv1.VolumeClaimTemplate{Name: "data", Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: new("fast"), VolumeMode: new(corev1.PersistentVolumeBlock),
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}},
		}}
		cl.Spec.Storage = cephv1.StorageScopeSpec{StorageClassDeviceSets: []cephv1.StorageClassDeviceSet{{
			Name: "set", Count: s.osdsPerNode() * s.Nodes, Encrypted: s.has("encrypted PVCs"), Portable: s.has(portable),
			VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{data},
		}}}
		disks = 0
	}

	for node := range s.Nodes {
		for disk := range disks {
			s.plugFirst(f, node+1, "sd"+string(rune('b'+disk)))
		}
	}
	return cl
}

// createPools creates the pool p, which has a volume, and whatever else the shape asks for.
func (s shape) createPools(ctx context.Context, f *fixture, changes ...func(client.Object)) error {
	if _, err := f.ceph.Mon(ctx, ceph.Cmd("config set", "who", "global", "name", "osd_pool_default_pg_num", "value", "16")); err != nil {
		return err
	}
	for _, o := range s.children(f) {
		for _, change := range changes {
			change(o)
		}
		if err := f.client.Create(ctx, o); err != nil {
			return err
		}
	}
	return boundVolume(f.ns).Do(ctx, &kittest.World{Data: f})
}

// children returns the pools and services of the shape. The last is the one that Pool names.
func (s shape) children(f *fixture) []client.Object {
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: f.ns, Name: name} }
	p, other := &cephv1.CephBlockPool{ObjectMeta: named("p")}, &cephv1.CephBlockPool{ObjectMeta: named("other")}
	p.Spec.Replicated.Size = 3
	if s.has(inZones) {
		p.Spec.FailureDomain = "zone"
		other.Spec.FailureDomain = "zone"
	}

	if s.has(fewPGs) {
		p.Spec.Parameters = map[string]string{"pg_num_min": "16"}
	}

	var objects []client.Object
	if s.has(mixedDomains) {
		overOSDs := &cephv1.CephBlockPool{ObjectMeta: named("over-osds")}
		overOSDs.Spec.FailureDomain = "osd"
		overOSDs.Spec.Replicated.Size = 4
		overOSDs.Spec.Parameters = p.Spec.Parameters
		objects = append(objects, overOSDs)
	}

	objects = append(objects, p)
	switch s.Pool {
	case "size 2":
		p.Spec.Replicated.Size = 2
	case "erasure coded":
		other.Spec.ErasureCoded.DataChunks, other.Spec.ErasureCoded.CodingChunks = 2, 1
		objects = append(objects, other)
	case "filesystem":
		fs := &cephv1.CephFilesystem{ObjectMeta: named("fs")}
		fs.Spec.MetadataPool.Replicated.Size, fs.Spec.MetadataServer.ActiveCount = 3, 1
		fs.Spec.DataPools = []cephv1.NamedPoolSpec{{PoolSpec: p.Spec.PoolSpec}}
		objects = append(objects, fs)
	case "NFS":
		objects = append(objects, &cephv1.CephNFS{ObjectMeta: named("nfs"), Spec: cephv1.NFSGaneshaSpec{Server: cephv1.GaneshaServerSpec{Active: 1}}})
	case "object store":
		store := &cephv1.CephObjectStore{ObjectMeta: named("store")}
		store.Spec.MetadataPool, store.Spec.DataPool, store.Spec.Gateway.Port = p.Spec.PoolSpec, p.Spec.PoolSpec, 80
		objects = append(objects, store)
	}
	return objects
}
