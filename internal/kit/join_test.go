package kit_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestAwait(t *testing.T) {
	soon := &kit.Wait{Reason: "Soon", Message: "s", For: time.Second}
	late := &kit.Wait{Reason: "Late", Message: "l", For: time.Minute}
	blocked := &kit.Wait{Reason: "Blocked", Message: "b", Blocked: true}
	for _, c := range []struct{ a, b, want *kit.Wait }{
		{nil, nil, nil},
		{soon, nil, soon},
		{soon, soon, soon},
		{soon, late, &kit.Wait{Reason: "Soon", Message: "s", For: time.Second, Also: "l"}},
		{soon, blocked, &kit.Wait{Reason: "Blocked", Message: "b", Blocked: true, For: time.Second, Also: "s"}},
	} {
		a, b := kit.Plan{Wait: c.a, Next: time.Hour}, kit.Plan{Wait: c.b}
		for _, got := range []kit.Plan{kit.Join(a, b), kit.Join(b, a)} {
			if d := cmp.Diff(kit.Plan{Wait: c.want, Next: time.Hour}, got); d != "" {
				t.Errorf("%v and %v (-want +got):\n%s", c.a, c.b, d)
			}
		}
	}
}

// scripted runs a given planner. Its actions are of type returns.
type scripted func(observed map[string]int) kit.Plan

type returns struct{ err error }

func (returns) String() string { return "acting" }

func (scripted) New() *Keep { return &Keep{} }
func (scripted) Observe(context.Context, *Keep) (map[string]int, error) {
	return map[string]int{"a": 1}, nil
}
func (s scripted) Plan(_ *Keep, observed map[string]int) kit.Plan  { return s(observed) }
func (scripted) Teardown(*Keep, map[string]int) kit.Plan           { return kit.Plan{} }
func (scripted) Do(_ context.Context, _ *Keep, a kit.Action) error { return a.(returns).err }

func benchDoing(t *testing.T, action kit.Action) *bench {
	b := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	b.r = kit.NewReconciler(scripted(func(map[string]int) kit.Plan { return kit.Plan{Do: []kit.Action{action}} }), b.env(), kit.Options{})
	return b
}

func TestEachReportsAFailureBesideAWait(t *testing.T) {
	failure := errors.New("disk on fire")
	b := benchDoing(t, kit.Each{returns{kit.Waiting(kit.Wait{Reason: "Busy"})}, returns{kit.Terminal("spec.x", "bad")}, returns{failure}})
	_, err := b.reconcile()
	c := b.condition("Ready")
	if !errors.Is(err, failure) || c.Reason != kit.ReasonFailed || !strings.Contains(c.Message, "Busy") || !strings.Contains(c.Message, "spec.x") {
		t.Errorf("error %v, condition %+v", err, c)
	}
}

func TestActionEventSurvivesAFailedStatusWrite(t *testing.T) {
	b := benchDoing(t, kit.Each{kit.WithEvent{Event: kit.Event{Reason: "Destroyed"}, Then: returns{}}, returns{kit.Waiting(kit.Wait{Reason: "Busy"})}})
	b.store.Fail(func(verb, _ string, _ kit.Key) error {
		if verb == "get" {
			return nil
		}
		return errors.New("etcd is full")
	})
	_, err := b.reconcile()
	if events := b.events.Take(); err == nil || len(events) != 1 || !strings.Contains(events[0], "Destroyed") {
		t.Errorf("error %v, events %v", err, events)
	}
}

func TestScenarioRejectsAPlannerThatModifiesItsInput(t *testing.T) {
	b := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	impure := kit.Define(scripted(func(observed map[string]int) kit.Plan {
		observed["a"]++
		return kit.Plan{}
	}), kit.Options{})
	w := &kittest.World{Env: b.env(), Drivers: []kittest.Driver{func(env kit.Env) kittest.Runner { return kittest.RunnerOf(impure, env) }}}
	_, err := kittest.Play(t, kittest.Scenario{
		World: func(testing.TB) *kittest.World { return w },
		Acts:  []kittest.Act{{Do: func(context.Context, *kittest.World) error { return nil }}},
	}, 0, kittest.Before)
	if err == nil || !strings.Contains(err.Error(), "modified its inputs") {
		t.Errorf("got %v", err)
	}
}

// Listing a kind whose CRD was deleted yields NotFound. That means "none" only if discovery agrees.
func TestDependentKindWasUninstalled(t *testing.T) {
	for name, c := range map[string]struct {
		served bool
		err    error
		blocks bool
	}{"uninstalled": {}, "still served": {served: true, blocks: true}, "discovery fails": {err: errors.New("timeout"), blocks: true}} {
		keep := newKeep("ns", "a", 1)
		keep.Finalizers = []string{keepOptions().Finalizer}
		b := newBench(t, keepOptions(), keep)
		env := b.env()
		env.Served = func(schema.GroupVersionKind) (bool, error) { return c.served, c.err }
		env.Live = b.store.Failing(func(string, string, kit.Key) error { return apierrors.NewNotFound(schema.GroupResource{}, "") })
		b.r = kit.NewReconciler(scripted(nil), env, keepOptions())
		if err := b.c.Delete(t.Context(), keep); err != nil {
			t.Fatal(err)
		}
		_, err := b.reconcile()
		if exists := len(b.store.All()) > 0; exists != c.blocks || (err != nil) != c.blocks {
			t.Errorf("%s: exists %v, error %v", name, exists, err)
		}
	}
}
