package kit_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// keepLifecycle creates, grows, shrinks and deletes a Keep. world supplies a client and a
// namespace.
func keepLifecycle(world func(t testing.TB) (client.Client, string)) *keepScenario {
	life := &keepScenario{}

	// setRoomsOfA returns the act that edits the Keep "a".
	setRoomsOfA := func(rooms int) func(context.Context, *kittest.World) error {
		return func(ctx context.Context, w *kittest.World) error {
			list := &KeepList{}
			if err := w.Env.Client.List(ctx, list); err != nil {
				return err
			}
			for i := range list.Items {
				if list.Items[i].Name == "a" && list.Items[i].Spec.Image == "image:1" {
					list.Items[i].Spec.Rooms = rooms
					if err := w.Env.Client.Update(ctx, &list.Items[i]); err != nil {
						return err
					}
				}
			}
			return nil
		}
	}

	var namespaceOf = map[*kittest.World]string{}
	life.Scenario = kittest.Scenario{
		World: func(t testing.TB) *kittest.World {
			c, ns := world(t)
			sampleDepot := newDepot()
			w := &kittest.World{Env: kit.Env{Client: c}}
			namespaceOf[w] = ns
			w.Drivers = []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*Keep, keepState] {
				c := &keeper{client: env.Client, depot: sampleDepot}
				if life.bug != nil {
					life.bug(c)
				}
				return c
			}, keepOptions(), kittest.KeysOf(&KeepList{}, ns))}
			w.Step = func(ctx context.Context) (bool, error) { return servePods(ctx, c, ns) }
			w.Check = func(ctx context.Context, _ kit.Effect) error { return keepInvariants(ctx, c, sampleDepot, ns) }
			w.Digest = func(ctx context.Context) (string, error) {
				s, err := kittest.Digest(ctx, c, ns, &KeepList{}, &appsv1.DeploymentList{}, &corev1.ConfigMapList{}, &corev1.SecretList{})
				return s + fmt.Sprint(sampleDepot.rooms, sampleDepot.creations), err
			}
			return w
		},
		Acts: []kittest.Act{
			{Name: "create", Do: func(ctx context.Context, w *kittest.World) error {
				return w.Env.Client.Create(ctx, newKeep(namespaceOf[w], "a", 2))
			}},
			{Name: "create another that stays", Do: func(ctx context.Context, w *kittest.World) error {
				other := newKeep(namespaceOf[w], "b", 1)
				other.Spec.Image = "image:2"
				return w.Env.Client.Create(ctx, other)
			}},
			{Name: "grow", Do: setRoomsOfA(5)},
			{Name: "shrink", Do: setRoomsOfA(1)},
			{Name: "delete", Do: func(ctx context.Context, w *kittest.World) error {
				return w.Env.Client.Delete(ctx, newKeep(namespaceOf[w], "a", 0))
			}},
		},
	}
	return life
}

// keepScenario is a scenario whose controller can have bugs injected.
type keepScenario struct {
	kittest.Scenario
	bug func(c *keeper)
}

func (l *keepScenario) injectBug(bug func(c *keeper)) { l.bug = bug }

// keepInvariants must hold after every effect: the depot has rooms only for Keeps that exist and have the finalizer,
// and the rooms of a Keep are created only once.
func keepInvariants(ctx context.Context, c client.Client, d *depot, ns string) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	for name := range d.rooms {
		k := &Keep{}
		if err := c.Get(ctx, key(ns, name), k); err != nil {
			return fmt.Errorf("the depot has rooms for %s: %w", name, err)
		}
		if len(k.Finalizers) != 1 {
			return fmt.Errorf("the depot has rooms for %s, which no finalizer holds", name)
		}
	}

	for name, n := range d.creations {
		if n > 1 {
			return fmt.Errorf("%s was made %d times", name, n)
		}
	}
	return nil
}

func TestCrashAtEveryEffect(t *testing.T) {
	scheme := keepScheme(t)
	life := keepLifecycle(func(t testing.TB) (client.Client, string) {
		s, err := kittest.NewStore(scheme)
		if err != nil {
			t.Fatal(err)
		}
		return s.Client(), "ns"
	}).Scenario
	life.QuickRuns = math.MaxInt // every controller depends on kit, so never sample it
	result := kittest.Run(t, life)
	if len(result.Effects) < 20 || result.Runs != 3*len(result.Effects) {
		t.Errorf("%d effects and %d runs, want at least 20 effects and a run for each in all three crash modes", len(result.Effects), result.Runs)
	}

	t.Logf("%d effects, %d runs", len(result.Effects), result.Runs)
}

// TestTheHarnessFindsBadControllers plants the mistakes that the crash runs are
// there to find, one at a time.
func TestTheHarnessFindsBadControllers(t *testing.T) {
	scheme := keepScheme(t)
	tests := map[string]struct {
		// injectBug breaks the controller of each new process.
		injectBug func(c *keeper)
		// wantFinding is part of what findings returns.
		wantFinding string
	}{
		"decides from memory": {
			injectBug: func(c *keeper) {
				repeated := false
				correct := *c
				c.plan = func(k *Keep, s keepState) kit.Plan {
					p := correct.Plan(k, s)
					if !repeated && s.InDepot {
						p.Do = []kit.Action{setRooms{k.Name, k.Spec.Rooms}}
						repeated = true
					}
					return p
				}
			},
			wantFinding: "a new process still did",
		},
		"takes an error for absence": {
			injectBug: func(c *keeper) {
				correct := *c
				first := true
				c.observe = func(ctx context.Context, k *Keep) (keepState, error) {
					s, err := correct.Observe(ctx, k)
					if first {
						s.InDepot = false
						first = false
					}
					return s, err
				}
			},
			wantFinding: "a new process still did",
		},
		"is not the same when done twice": {
			injectBug: func(c *keeper) {
				correct := *c
				c.plan = func(k *Keep, s keepState) kit.Plan {
					p := correct.Plan(k, s)
					if p.Err == nil && !s.InDepot {
						// Two mutations; the second is never retried after a crash.
						p.Do = []kit.Action{setRooms{k.Name, k.Spec.Rooms}, setRooms{k.Name + "-spare", 1}}
					}
					return p
				}
			},
			wantFinding: "-spare",
		},
		"makes something before the finalizer is there": {
			injectBug: func(c *keeper) {
				correct := *c
				c.observe = func(ctx context.Context, k *Keep) (keepState, error) {
					if k.Name == "a" && k.DeletionTimestamp != nil {
						_ = c.depot.set("nobody", 1) // a mutation in Observe
					}
					return correct.Observe(ctx, k)
				}
			},
			wantFinding: "the depot has rooms for nobody",
		},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			s := keepLifecycle(func(t testing.TB) (client.Client, string) {
				store, err := kittest.NewStore(scheme)
				if err != nil {
					t.Fatal(err)
				}
				return store.Client(), "ns"
			})
			s.injectBug(tt.injectBug)
			if got := findings(t, s.Scenario); !strings.Contains(got, tt.wantFinding) {
				t.Errorf("the harness reports %q, want it to contain %q", got, tt.wantFinding)
			}
		})
	}
}

// findings plays a scenario without a crash, and then with each kind of crash at each effect. It returns the first error,
// or the first difference in the final state.
func findings(t *testing.T, s kittest.Scenario) string {
	t.Helper()
	const noCrash = 0
	base, err := kittest.Play(t, s, noCrash, kittest.Before)
	if err != nil {
		return err.Error()
	}

	for k := range base.Effects {
		for _, mode := range []kittest.Mode{kittest.Before, kittest.After, kittest.ReplyLost} {
			got, err := kittest.Play(t, s, k+1, mode)
			if err != nil {
				return err.Error()
			}
			if d := cmp.Diff(base.Digest, got.Digest); d != "" {
				return d
			}
		}
	}
	return "nothing"
}
