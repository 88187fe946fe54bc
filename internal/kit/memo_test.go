package kit_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// observing is scripted with a given Observe.
type observing struct {
	scripted
	observe func(context.Context) error
}

func (o observing) Observe(ctx context.Context, _ *Keep) (map[string]int, error) {
	return nil, o.observe(ctx)
}

// Each step changes something and reconciles. It then expects the total number of times that Memo has computed and
// Unwatched has read.
func TestMemoAndUnwatched(t *testing.T) {
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	var plan kit.Plan
	const skipMemo = -1 // with this input, Observe does not call Memo
	var input, computed, read int
	observe := func(ctx context.Context) error {
		_, err := kit.Unwatched(ctx, "read", func() (int, error) { read++; return 0, nil })
		if input != skipMemo && err == nil {
			_, err = kit.Memo(ctx, "value", []int{input}, func() (int, error) { computed++; return 0, nil })
		}
		return err
	}
	bench.reconciler = kit.NewReconciler(observing{scripted: func(map[string]int) kit.Plan { return plan }, observe: observe}, bench.env(), kit.Options{})
	for _, step := range []struct {
		name           string
		change         func()
		computed, read int
	}{
		{name: "first", change: func() {}, computed: 1, read: 1},
		{name: "unchanged", change: func() {}, computed: 1, read: 1},
		{name: "new input", change: func() { input = 1 }, computed: 2, read: 1},
		{name: "a reconcile that does not use the value drops it", change: func() { input = skipMemo }, computed: 2, read: 1},
		{name: "used again", change: func() { input = 1 }, computed: 3, read: 1},
		{name: "the read expires after 30 s", change: func() { bench.clock.Step(30 * time.Second) }, computed: 3, read: 2},
		{name: "a reconcile has an effect", change: func() { plan.Do = []kit.Action{returns{}} }, computed: 3, read: 2},
		{name: "the read is repeated after the effect", change: func() {}, computed: 3, read: 3},
	} {
		step.change()
		if _, err := bench.reconcile(); err != nil || computed != step.computed || read != step.read {
			t.Errorf("%s: computed %d, read %d, error %v; want %d, %d and no error", step.name, computed, read, err, step.computed, step.read)
		}
	}
	// A dry run reuses computed values but not reads, and leaves nothing behind.
	for _, input = range []int{1, 2, 1} {
		if _, _, err := bench.reconciler.(*kit.Reconciler).Explain(t.Context(), key("ns", "a")); err != nil {
			t.Fatal(err)
		}
	}
	if computed != 4 || read != 6 {
		t.Errorf("after three dry runs: computed %d, read %d; want 4 (only input 2 is new) and 6", computed, read)
	}
}

func TestIfUnchangedStopsAPlanFromStaleInput(t *testing.T) {
	source := &corev1.ConfigMap{Namespace: "ns", Name: "source"}
	derived := &corev1.Secret{ObjectMeta: source.ObjectMeta}
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1), source.DeepCopy())
	bench.reconciler = kit.NewReconciler(scripted(func(map[string]int) kit.Plan {
		return kit.Plan{IfUnchanged: []kit.Object{source}, Apply: []kit.Object{derived}}
	}), bench.env(), kit.Options{})

	// The first reconcile has a stale source. The loop then reads the current one for the second.
	source.ResourceVersion = "stale"

	for _, want := range []bool{false, true} {
		_, err := bench.reconcile()
		if got := slices.Contains(bench.store.Writes(), "apply Secret ns/source"); err != nil || got != want {
			t.Errorf("version %s: applied = %t (error %v), want %t", source.ResourceVersion, got, err, want)
		}

		must(t, bench.client.Get(t.Context(), key("ns", "source"), source))
	}
}

// The work per daemon is proportional to the number of daemons that have changed.
func TestRolloutBuildsOnlyChangedDaemons(t *testing.T) {
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	var state rollout.State
	images := slices.Repeat([]string{"old"}, 20)
	built := sets.New[int]()
	plan := func(map[string]int) kit.Plan { return kit.Plan{Apply: state.Plan().Apply} }
	observe := func(ctx context.Context) (err error) {
		g := rollout.Group{Type: names.NFS, Cluster: &cephv1.CephCluster{}, Cache: bench.client, Live: bench.client}
		for i, image := range images {
			name := fmt.Sprint("d", i)
			live, err := kube.Lookup[appsv1.Deployment](ctx, bench.client, key("ns", name))
			if err != nil {
				return err
			}
			g.Daemons = append(g.Daemons, rollout.Daemon{Name: name, Live: live, Recipe: &rollout.Recipe{Inputs: image, Build: func() *appsv1.Deployment {
				built.Insert(i)
				d := &appsv1.Deployment{Namespace: "ns", Name: name}
				d.Spec.Replicas = new(int32(1))
				d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"id": name}}
				d.Spec.Template.Labels = map[string]string{"id": name}
				d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "daemon", Image: image}}
				return d
			}}})
		}
		state, err = rollout.Observe(ctx, g)
		return err
	}
	bench.reconciler = kit.NewReconciler(observing{scripted: plan, observe: observe}, bench.env(), kit.Options{})
	bench.settle()
	built.Clear()

	// Of the 20 daemons, d3 gets a new image, and d7 is edited by hand.
	images[3] = "new"
	var edited appsv1.Deployment
	must(t, bench.client.Get(t.Context(), key("ns", "d7"), &edited))
	edited.Spec.Template.Spec.Containers[0].Image = "by-hand"
	must(t, bench.client.Update(t.Context(), &edited))
	if _, err := bench.reconcile(); err != nil || !built.Equal(sets.New(3, 7)) || !state.Outdated("d3") || !state.Outdated("d7") {
		t.Errorf("built the daemons %v (error %v), want only 3 and 7, and both outdated", sets.List(built), err)
	}
}
