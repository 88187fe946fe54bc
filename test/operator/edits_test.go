package operator_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// editTable is testdata/edits.yaml, which explains its fields.
type editTable struct {
	Exceptions map[string][]string
	Keys       map[string][]string
	Values     map[string]any
	Again      map[string]any
	Together   []string
	Variants   []editVariant
}

// editVariant is another starting state than testdata/edits-cluster.yaml, for the fields that matter only there.
type editVariant struct {
	Kind string
	// Fields are patterns for the fields that are edited in this state.
	Fields []string
	// Spec is a merge patch of the resource's spec.
	Spec map[string]any
	// Fresh creates a resource with that spec, instead of editing the running one.
	Fresh bool
}

// Each field of the CRD is changed alone, on a copy of a running cluster. Then the operator must change
// something in Kubernetes or Ceph, or name the field in a condition, or the API server must refuse the edit.
// What an edit has added to a map or list is then edited again, leaf by leaf.
func TestEveryEditHasAnEffect(t *testing.T) {
	var table editTable
	if err := yaml.UnmarshalStrict(must(os.ReadFile("testdata/edits.yaml")), &table); err != nil {
		t.Fatal(err)
	}

	running := newEditWorld(t, editVariant{})
	var all []string
	for _, kind := range []string{"CephCluster", "CephBlockPool", "CephFilesystem", "CephObjectStore"} {
		crd := loadCRD(kind)
		byVariant := map[int][]specField{} // -1 is the cluster without a variant
		for _, f := range crd.fields(table) {
			all = append(all, f.name)
			for _, leaf := range f.inside(f.otherValue(nil, table.Values)) {
				all = append(all, leaf.name)
			}
			if !table.excepts(f) {
				i := table.variantOf(kind, f)
				byVariant[i] = append(byVariant[i], f)
			}
		}
		for _, i := range slices.Sorted(maps.Keys(byVariant)) {
			variant := editVariant{Kind: kind}
			if i >= 0 {
				variant = table.Variants[i]
			}
			t.Run(fmt.Sprint(kind, i+1), func(t *testing.T) {
				t.Parallel()
				base := running.with(t, variant)
				if effect := base.fork(t, kind).effectOfNoEdit(); effect != "" {
					t.Fatalf("a new generation of the same spec must have no effect, got: %s", effect)
				}
				base.checkEdits(crd, byVariant[i], table)
			})
		}
	}

	for _, pattern := range slices.Concat(slices.Collect(maps.Values(table.Exceptions))...) {
		if !slices.ContainsFunc(all, func(name string) bool { return fieldMatches(pattern, name) }) {
			t.Errorf("the exception %s matches no field", pattern)
		}
	}

	t.Logf("%d fields", len(all))
}

// excepts reports whether the table lists a field as one whose edit need not have an effect.
func (table editTable) excepts(f specField) bool {
	_, found := findPattern(slices.Concat(slices.Collect(maps.Values(table.Exceptions))...), f.name)
	return found
}

// variantOf returns the index of the first variant for a field, or -1.
func (table editTable) variantOf(kind string, f specField) int {
	return slices.IndexFunc(table.Variants, func(v editVariant) bool {
		_, found := findPattern(v.Fields, f.name)
		return v.Kind == kind && found
	})
}

// editWorld is a running cluster with one resource of each kind.
type editWorld struct {
	t *testing.T
	// kind is the kind of the edited resource. If it is set, only the controllers of that kind run.
	kind     string
	store    *kittest.Store
	ceph     *cephtest.Cluster
	sim      *sim.World
	operator *kittest.Stepper
	// forking lets parallel subtests copy the same world.
	forking sync.Mutex
}

func newEditWorld(t *testing.T, variant editVariant) *editWorld {
	w := &editWorld{t: t, kind: variant.Kind, store: must(kittest.NewStore(operator.Scheme(t))), ceph: cephtest.New(t)}
	w.sim = sim.InMemory(t, w.store.Client(), ns, w.ceph)
	w.sim.Versions = map[string]string{"quay.io/ceph/ceph:v20.2.5": "20.2.5"}
	for i, zone := range []string{"a", "b", "c", "a", "b"} {
		node := fmt.Sprint("n", i+1)
		w.sim.AddNode(node, "topology.kubernetes.io/zone", zone)
		w.sim.AddDisk(node, "sdb")
		w.sim.AddDisk(node, "sdc")
	}

	for _, obj := range must(plan.Read(strings.NewReader(string(must(os.ReadFile("testdata/edits-cluster.yaml")))))) {
		isCeph := strings.HasPrefix(obj.GetKind(), "Ceph")
		if isCeph && variant.Kind == "CephCluster" && obj.GetKind() != variant.Kind {
			continue
		}
		if obj.GetKind() == variant.Kind {
			obj = withSpec(obj, variant.Spec)
		}
		if obj.GetKind() != "StorageClass" {
			obj.SetNamespace(ns)
		}
		w.check(w.store.Client().Create(t.Context(), obj))
	}

	certificate, key, err := cert.GenerateSelfSignedCertKey("s3.example", nil, nil)
	w.check(err)
	w.check(w.store.Client().Create(t.Context(), &corev1.Secret{
		Namespace: ns, Name: "tls",
		Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{corev1.TLSCertKey: certificate, corev1.TLSPrivateKeyKey: key},
	}))

	w.start(kittest.Epoch())
	w.settle()
	return w
}

func (w *editWorld) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// start starts an operator process at the given time.
func (w *editWorld) start(now time.Time) {
	c := w.store.Client()
	dial := func(_ string, cfg conn.Config) ceph.Commander {
		return connection{rgwtest.Cluster{Cluster: w.ceph, T: w.t}, cfg.FSID}
	}

	parts := operator.Parts{
		Access:   access.Reader{Live: c, Dial: dial},
		Operator: pods.Operator{Image: "castellan:test", Namespace: ns, Version: "test"},
		Settings: operator.DefaultSettings,
		Gateways: w.sim,
		Net:      w.sim,
	}
	world := &kittest.World{Env: kit.Env{Client: c, Live: c}, Time: func(now func() time.Time) {
		w.store.Clock(now)
		w.sim.Clock = now
	}}
	drivers := parts.Drivers()
	for i, d := range parts.Controllers(kit.Env{}) {
		servesPools := w.kind == "CephBlockPool" && strings.Contains(d.Options.Name, "pool")
		if w.kind == "" || kit.KindOf(d.Primary) == w.kind || servesPools {
			world.Drivers = append(world.Drivers, drivers[i])
		}
	}

	w.operator = kittest.NewStepper(w.t.Context(), world, w.store, func(client.Object) bool { return false }, now, 0)
}

// fork returns an independent copy of the world, with a new operator process for one kind.
func (w *editWorld) fork(t *testing.T, kind string) *editWorld {
	w.forking.Lock()
	defer w.forking.Unlock()
	f := &editWorld{t: t, kind: kind, store: w.store.Fork(), ceph: w.ceph.Fork(t)}
	f.sim = w.sim.Fork(t, f.store.Client(), f.ceph)
	f.start(w.operator.Now())
	return f
}

// with returns a world that has settled with the spec of a variant.
func (w *editWorld) with(t *testing.T, variant editVariant) *editWorld {
	if variant.Fresh && variant.Kind == "CephCluster" {
		return newEditWorld(t, variant)
	}
	f := w.fork(t, variant.Kind)
	obj := withSpec(f.edited(), variant.Spec)
	if variant.Fresh {
		obj.Object["metadata"] = map[string]any{"namespace": ns, "name": "another"}
		f.check(f.store.Client().Create(t.Context(), obj))
	} else {
		f.check(f.store.Client().Update(t.Context(), obj))
	}
	f.settle()
	if phase, _, _ := unstructured.NestedString(f.edited().Object, "status", "phase"); phase != "Ready" {
		t.Errorf("phase = %s, want Ready before the edits: %q", phase, f.messages())
	}
	return f
}

// edited returns the first resource of the world's kind.
func (w *editWorld) edited() *unstructured.Unstructured {
	var list unstructured.UnstructuredList
	list.SetAPIVersion("ceph.rook.io/v1")
	list.SetKind(w.kind + "List")
	w.check(w.store.Client().List(w.t.Context(), &list))
	return &list.Items[0]
}

// run moves the world until done returns true, or nothing has happened for the given time.
func (w *editWorld) run(quiet time.Duration, done func() bool) {
	const tick = 10 * time.Second
	var idle time.Duration
	for rounds := 0; idle < quiet; rounds++ {
		if rounds == 300 {
			effects := w.operator.Effects()
			w.t.Fatalf("no steady state; the last effects are %v", effects[max(0, len(effects)-3):])
		}
		before := len(w.operator.Effects())
		_, err := w.operator.Round(w.t.Context())
		w.check(err)
		if done() {
			return
		}
		_, err = w.sim.Step(w.t.Context())
		w.check(err)
		w.ceph.Tick(20)
		w.operator.Advance(tick)
		idle += tick
		if slices.ContainsFunc(w.operator.Effects()[before:], func(e kit.Effect) bool { return e.Kind != "status" }) {
			idle = 0
		}
	}
}

func (w *editWorld) settle() { w.run(90*time.Second, func() bool { return false }) }

// bookkeeping matches the effects with which the operator only looks, or remembers what it has seen.
var bookkeeping = regexp.MustCompile(` Job |config key|-record$|-status$|disruption-budget|CephCluster`)

// effect returns the first change to Kubernetes or Ceph, or else a new and lasting message that has one of the words, or "".
func (w *editWorld) effect(words []string) (change string) {
	before := w.messages()
	w.run(40*time.Second, func() bool {
		for _, e := range w.operator.Effects() {
			if e.Kind != "status" && !bookkeeping.MatchString(e.What) {
				change = e.What
				return true
			}
		}
		return false
	})
	if change != "" {
		return change
	}
	for _, message := range w.messages() {
		namesField := slices.ContainsFunc(words, func(word string) bool { return strings.Contains(message, word) })
		if namesField && !slices.Contains(before, message) {
			return message
		}
	}
	return ""
}

// messages returns the conditions of the edited resource, each as "type: message".
func (w *editWorld) messages() (messages []string) {
	conditions, _, _ := unstructured.NestedSlice(w.edited().Object, "status", "conditions")
	for _, c := range conditions {
		fields := c.(map[string]any)
		messages = append(messages, fmt.Sprint(fields["type"], ": ", fields["message"]))
	}
	return messages
}

// effectOfNoEdit gives the resource a new generation by adding a field that the operator does not know, and returns the effect.
// There must be none: otherwise a later effect might come from the new generation or process, and not from the edit.
func (w *editWorld) effectOfNoEdit() string {
	w.check(w.store.Client().Update(w.t.Context(), withSpec(w.edited(), map[string]any{"unknown": true})))
	return w.effect([]string{"spec"})
}

// checkEdits edits each field, and then each leaf inside its new value.
func (w *editWorld) checkEdits(crd crdSchema, fields []specField, table editTable) {
	var together []specField
	for _, f := range fields {
		w.t.Run(f.name, func(t *testing.T) {
			// A refusal or a message also covers what is inside the field.
			if applied := w.fork(t, w.kind).checkEdit(crd, f, table.Values); !applied {
				return
			}
			if _, shared := findPattern(table.Together, f.name); shared {
				together = append(together, f)
			} else {
				w.fork(t, w.kind).checkEditsInside(crd, []specField{f}, table)
			}
		})
	}

	w.fork(w.t, w.kind).checkEditsInside(crd, together, table)
}

// checkEditsInside gives the fields their values, lets the world settle, and edits each leaf of those values.
func (w *editWorld) checkEditsInside(crd crdSchema, fields []specField, table editTable) {
	obj := w.edited()
	var leaves []specField
	for _, f := range fields {
		leaves = append(leaves, slices.DeleteFunc(f.inside(f.change(obj, table.Values)), table.excepts)...)
	}

	if len(leaves) == 0 {
		return
	}

	w.check(w.store.Client().Update(w.t.Context(), obj))
	w.settle()
	if effect := w.fork(w.t, w.kind).effectOfNoEdit(); effect != "" {
		w.t.Fatalf("the first edit must have ended before the next, got: %s", effect)
	}

	for _, leaf := range leaves {
		w.t.Run("then "+leaf.name, func(t *testing.T) { w.fork(t, w.kind).checkEdit(crd, leaf, table.Again) })
	}
}

// checkEdit edits one field, and fails the test if the edit is neither refused, applied nor named in a condition. It reports whether
// the edit was applied.
func (w *editWorld) checkEdit(crd crdSchema, f specField, values map[string]any) (applied bool) {
	old := w.edited()
	obj := old.DeepCopy()
	value := f.change(obj, values)

	// The new spec must be valid in itself. Only a rule that compares it with the old spec may refuse it.
	if errs := crd.validate(w.t.Context(), obj, obj); len(errs) > 0 {
		w.t.Fatalf("testdata/edits.yaml needs a valid value or a variant for this field: %v", errs)
	}
	if errs := crd.validate(w.t.Context(), obj, old); len(errs) > 0 {
		w.t.Logf("%v: refused by the API server: %v", value, errs)
		return false
	}

	before := w.messages()
	w.check(w.store.Client().Update(w.t.Context(), obj))

	// The message about a pool's placement describes the rule, and names only the field that applies it.
	effect := w.effect(append(f.words(), "enableCrushUpdates"))
	if effect == "" {
		changed := slices.DeleteFunc(w.messages(), func(m string) bool { return slices.Contains(before, m) })
		w.t.Fatalf("%v: want a change, or a condition that names the field; the new conditions are %q", value, changed)
	}
	w.t.Logf("%v: %s", value, effect)
	return !slices.Contains(w.messages(), effect)
}
