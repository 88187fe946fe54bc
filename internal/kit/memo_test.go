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
	"k8s.io/utils/ptr"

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

func TestMemoAndUnwatched(t *testing.T) {
	b := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	var plan kit.Plan
	var input, computed, read int
	b.r = kit.NewReconciler(observing{func(map[string]int) kit.Plan { return plan }, func(ctx context.Context) error {
		_, err := kit.Unwatched(ctx, "read", func() (int, error) { read++; return 0, nil })
		if input >= 0 && err == nil {
			_, err = kit.Memo(ctx, "value", []int{input}, func() (int, error) { computed++; return 0, nil })
		}
		return err
	}}, b.env(), kit.Options{})
	for _, step := range []struct {
		name           string
		change         func()
		computed, read int
	}{
		{"first", func() {}, 1, 1},
		{"unchanged", func() {}, 1, 1},
		{"new input", func() { input = 1 }, 2, 1},
		{"unused", func() { input = -1 }, 2, 1},
		{"used again", func() { input = 1 }, 3, 1},
		{"later", func() { b.clock.Step(30 * time.Second) }, 3, 2},
		{"effect", func() { plan.Do = []kit.Action{returns{}} }, 3, 2},
		{"after the effect", func() {}, 3, 3},
	} {
		step.change()
		if _, err := b.reconcile(); err != nil || computed != step.computed || read != step.read {
			t.Errorf("%s: computed %d, read %d, error %v", step.name, computed, read, err)
		}
	}
	// A dry run reuses computed values but not reads, and leaves nothing behind.
	for _, input = range []int{1, 2, 1} {
		if _, _, err := b.r.(*kit.Reconciler).Explain(t.Context(), key("ns", "a")); err != nil {
			t.Fatal(err)
		}
	}
	if computed != 4 || read != 6 {
		t.Errorf("after three dry runs: computed %d, read %d", computed, read)
	}
}

func TestIfUnchangedStopsAPlanFromStaleInput(t *testing.T) {
	source := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "source"}}
	derived := &corev1.Secret{ObjectMeta: source.ObjectMeta}
	b := newBench(t, kit.Options{}, newKeep("ns", "a", 1), source.DeepCopy())
	b.r = kit.NewReconciler(scripted(func(map[string]int) kit.Plan {
		return kit.Plan{IfUnchanged: []kit.Object{source}, Apply: []kit.Object{derived}}
	}), b.env(), kit.Options{})
	source.ResourceVersion = "stale"
	for _, want := range []bool{false, true} {
		_, err := b.reconcile()
		if got := slices.Contains(b.store.Writes(), "apply Secret ns/source"); err != nil || got != want {
			t.Errorf("version %s: applied %v, error %v", source.ResourceVersion, got, err)
		}
		if err := b.c.Get(t.Context(), key("ns", "source"), source); err != nil {
			t.Fatal(err)
		}
	}
}

// The work per daemon is proportional to the number of daemons that have changed.
func TestRolloutBuildsOnlyChangedDaemons(t *testing.T) {
	b := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	var state rollout.State
	images, built := slices.Repeat([]string{"old"}, 20), sets.New[int]()
	b.r = kit.NewReconciler(observing{func(map[string]int) kit.Plan { return kit.Plan{Apply: state.Plan().Apply} }, func(ctx context.Context) (err error) {
		g := rollout.Group{Type: names.NFS, Cluster: &cephv1.CephCluster{}, Cache: b.c, Live: b.c}
		for i, image := range images {
			name := fmt.Sprint("d", i)
			live, err := kube.Lookup[appsv1.Deployment](ctx, b.c, key("ns", name))
			if err != nil {
				return err
			}
			g.Daemons = append(g.Daemons, rollout.Daemon{Name: name, Live: live, Recipe: &rollout.Recipe{Inputs: image, Build: func() *appsv1.Deployment {
				built.Insert(i)
				d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name}}
				d.Spec.Replicas, d.Spec.Selector = ptr.To[int32](1), &metav1.LabelSelector{MatchLabels: map[string]string{"id": name}}
				d.Spec.Template.Labels, d.Spec.Template.Spec.Containers = map[string]string{"id": name}, []corev1.Container{{Name: "daemon", Image: image}}
				return d
			}}})
		}
		state, err = rollout.Observe(ctx, g)
		return err
	}}, b.env(), kit.Options{})
	b.settle()
	built.Clear()
	images[3] = "new"
	var edited appsv1.Deployment
	if err := b.c.Get(t.Context(), key("ns", "d7"), &edited); err != nil {
		t.Fatal(err)
	}
	edited.Spec.Template.Spec.Containers[0].Image = "by-hand"
	if err := b.c.Update(t.Context(), &edited); err != nil {
		t.Fatal(err)
	}
	if _, err := b.reconcile(); err != nil || !built.Equal(sets.New(3, 7)) || !state.Outdated("d3") || !state.Outdated("d7") {
		t.Errorf("built %v, error %v", sets.List(built), err)
	}
}
