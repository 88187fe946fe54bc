package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// rendering is a controller of a world's daemons that counts the templates it builds.
type rendering struct {
	w     *world
	built int
}

func (*rendering) New() *corev1.ConfigMap { return &corev1.ConfigMap{} }

func (c *rendering) Observe(ctx context.Context, _ *corev1.ConfigMap) (State, error) {
	g := c.w.Group
	for _, d := range c.w.deployments() {
		g.Daemons = append(g.Daemons, Daemon{Name: d.Name, Live: &d, Recipe: &Recipe{
			Inputs: g.Cluster.Spec.CephVersion.Image, Build: func() *appsv1.Deployment { c.built++; return c.w.desired(d.Name) },
		}})
	}
	return Observe(ctx, g)
}

func (*rendering) Plan(_ *corev1.ConfigMap, s State) kit.Plan { return kit.Plan{Apply: s.Plan().Apply} }
func (*rendering) Teardown(*corev1.ConfigMap, State) kit.Plan { return kit.Plan{} }

// Building a template is costly, so a reconcile must build only those of the daemons that have changed or are involved in the
// current batch. After the first reconcile and an edit, the number must not depend on the size of the cluster.
func TestOnlyChangedDaemonsAreRendered(t *testing.T) {
	for _, hosts := range []int{3, 20} {
		var daemons []string
		for i := range 2 * hosts {
			daemons = append(daemons, fmt.Sprintf("%c%d", 'a'+i/2, i%2))
		}
		controller := &rendering{w: newWorld(t, names.OSD, strings.Join(daemons, " "))}
		primary := &corev1.ConfigMap{Namespace: "ns", Name: "primary"}
		must(t, controller.w.api.Create(t.Context(), primary))
		options := kit.Options{Name: "test", Report: kit.Report{None: true}}
		reconciler := kit.NewReconciler(kit.Controller[*corev1.ConfigMap, State](controller), kit.Env{Client: controller.w.api}, options)

		expectBuilt := func(what string, want int) {
			t.Helper()
			controller.built = 0
			_, err := reconciler.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(primary)})
			must(t, err)
			if controller.built != want {
				t.Errorf("%d daemons, %s: %d templates are built, want %d", len(daemons), what, controller.built, want)
			}
		}

		expectBuilt("the first reconcile", len(daemons))

		controller.w.dead["b0"] = true
		expectBuilt("one goes down", 0)

		controller.w.dead["b0"] = false
		controller.w.setImage("v2")
		expectBuilt("an edit, and the canary", len(daemons)+1)
		expectBuilt("the canary is compared, and its sibling restarts", 2)
		expectBuilt("that is compared, and the next host restarts", 3)

		controller.w.starting["b0"] = true
		controller.w.starting["b1"] = true
		expectBuilt("those are compared and diagnosed", 4)

		controller.w.podLists = 0
		expectBuilt("they are still starting", 2)
		if controller.w.podLists != 2 {
			t.Errorf("pods are listed %d times, want once for the batch and once for those that are back", controller.w.podLists)
		}
	}
}

// The canary goes alone, later batches take up to two daemons of one host, and a2 goes last because it is down.
func TestForecastBatches(t *testing.T) {
	s := State{limit: 2}
	for name := range strings.FieldsSeq("a0 b0 a1 a2 b1 a3 c0 a4") {
		s.members = append(s.members, &member{Name: name, domain: name[:1], ready: name != "a2"})
	}
	var got []string
	for _, batch := range s.allBatches(s.members) {
		got = append(got, strings.Join(namesOf(batch), "+"))
	}
	if want := []string{"a0", "b0+b1", "a1+a3", "c0", "a4", "a2"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
