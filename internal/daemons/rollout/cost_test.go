package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

func TestOnlyChangedDaemonsAreRendered(t *testing.T) {
	for _, hosts := range []int{3, 20} {
		var daemons []string
		for i := range 2 * hosts {
			daemons = append(daemons, fmt.Sprintf("%c%d", 'a'+i/2, i%2))
		}
		c := &rendering{w: newWorld(t, names.OSD, strings.Join(daemons, " "))}
		primary := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "primary"}}
		must(t, c.w.api.Create(t.Context(), primary))
		r := kit.NewReconciler(kit.Controller[*corev1.ConfigMap, State](c), kit.Env{Client: c.w.api}, kit.Options{Name: "test", Report: kit.Report{None: true}})
		expect := func(what string, want int) {
			t.Helper()
			c.built = 0
			_, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(primary)})
			if must(t, err); c.built != want {
				t.Errorf("%d daemons, %s: %d templates are built, want %d", len(daemons), what, c.built, want)
			}
		}
		expect("the first reconcile", len(daemons))
		c.w.dead["b0"] = true
		expect("one goes down", 0)
		c.w.dead["b0"] = false
		c.w.setImage("v2")
		expect("an edit, and the canary", len(daemons)+1)
		expect("the canary is compared, and its sibling restarts", 2)
		expect("that is compared, and the next host restarts", 3)
		c.w.starting["b0"], c.w.starting["b1"] = true, true
		expect("those are compared and diagnosed", 4)
		c.w.podLists = 0
		if expect("they are still starting", 2); c.w.podLists != 2 {
			t.Errorf("pods are listed %d times, want once for the batch and once for those that are back", c.w.podLists)
		}
	}
}

func TestForecastBatches(t *testing.T) {
	s := State{limit: 2}
	for name := range strings.FieldsSeq("a0 b0 a1 a2 b1 a3 c0 a4") {
		s.members = append(s.members, &member{Daemon: Daemon{Name: name}, domain: name[:1], ready: name != "a2"})
	}
	var got []string
	for _, batch := range s.allBatches(s.members) {
		got = append(got, strings.Join(namesOf(batch), "+"))
	}
	if want := []string{"a0", "b0+b1", "a1+a3", "c0", "a4", "a2"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
