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

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Two waits must combine to the same result in either order.
func TestAwait(t *testing.T) {
	soon := &kit.Wait{Reason: "Soon", Message: "s", For: time.Second}
	late := &kit.Wait{Reason: "Late", Message: "l", For: time.Minute}
	blocked := &kit.Wait{Reason: "Blocked", Message: "b", Severity: cephv1.Blocked}

	for _, c := range []struct{ first, second, want *kit.Wait }{
		{},
		{first: soon, want: soon},
		{first: soon, second: soon, want: soon},
		{first: soon, second: late, want: &kit.Wait{Reason: "Soon", Message: "s", For: time.Second, Others: late.Problems()}},
		{first: soon, second: blocked, want: &kit.Wait{Reason: "Blocked", Message: "b", Severity: cephv1.Blocked, For: time.Second, Others: soon.Problems()}},
	} {
		first := kit.Plan{Wait: c.first, Next: time.Hour}
		second := kit.Plan{Wait: c.second}
		for _, got := range []kit.Plan{kit.Join(first, second), kit.Join(second, first)} {
			if d := cmp.Diff(kit.Plan{Wait: c.want, Next: time.Hour}, got); d != "" {
				t.Errorf("%v and %v (-want +got):\n%s", c.first, c.second, d)
			}
		}
	}
}

// scripted is a controller of Keeps whose Plan is the function itself. Its actions must be of type returns.
type scripted func(observed map[string]int) kit.Plan

// returns is an action that changes nothing and ends with err.
type returns struct{ err error }

func (returns) String() string { return "acting" }

func (scripted) New() *Keep { return &Keep{} }
func (scripted) Observe(context.Context, *Keep) (map[string]int, error) {
	return map[string]int{"a": 1}, nil
}
func (s scripted) Plan(_ *Keep, observed map[string]int) kit.Plan  { return s(observed) }
func (scripted) Teardown(*Keep, map[string]int) kit.Plan           { return kit.Plan{} }
func (scripted) Do(_ context.Context, _ *Keep, a kit.Action) error { return a.(returns).err }

// benchDoing returns a bench whose controller always plans this action.
func benchDoing(t *testing.T, action kit.Action) *testBench {
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	bench.reconciler = kit.NewReconciler(scripted(func(map[string]int) kit.Plan { return kit.Plan{Do: []kit.Action{action}} }), bench.env(), kit.Options{})
	return bench
}

func TestEachReportsAFailureBesideAWait(t *testing.T) {
	failure := errors.New("disk on fire")
	bench := benchDoing(t, kit.Each{returns{kit.Waiting(kit.Wait{Reason: "Busy"})}, returns{kit.Terminal("spec.x", "bad")}, returns{failure}})
	_, err := bench.reconcile()
	c := bench.condition("Ready")
	if !errors.Is(err, failure) || c.Reason != kit.ReasonFailed || !strings.Contains(c.Message, "Busy") || !strings.Contains(c.Message, "spec.x") {
		t.Errorf("error = %v and Ready = %+v, want the failure, with a message that also names the wait and the invalid field", err, c)
	}
}

func TestActionEventSurvivesAFailedStatusWrite(t *testing.T) {
	bench := benchDoing(t, kit.Each{kit.WithEvent{Event: kit.Event{Reason: "Destroyed"}, Then: returns{}}, returns{kit.Waiting(kit.Wait{Reason: "Busy"})}})
	bench.store.Fail(func(verb, _ string, _ kit.Key) error {
		if verb == "get" {
			return nil
		}
		return errors.New("etcd is full")
	})
	_, err := bench.reconcile()
	if events := bench.events.Take(); err == nil || len(events) != 1 || !strings.Contains(events[0], "Destroyed") {
		t.Errorf("error = %v and events = %v, want an error and the event Destroyed", err, events)
	}
}

func TestScenarioRejectsAPlannerThatModifiesItsInput(t *testing.T) {
	bench := newBench(t, kit.Options{}, newKeep("ns", "a", 1))
	impure := kit.Define(scripted(func(observed map[string]int) kit.Plan {
		observed["a"]++
		return kit.Plan{}
	}), kit.Options{})
	w := &kittest.World{Env: bench.env(), Drivers: []kittest.Driver{func(env kit.Env) kittest.Runner { return kittest.RunnerOf(impure, env) }}}
	_, err := kittest.Play(t, kittest.Scenario{
		World: func(testing.TB) *kittest.World { return w },
		Acts:  []kittest.Act{{Do: func(context.Context, *kittest.World) error { return nil }}},
	}, 0, kittest.Before)
	if err == nil || !strings.Contains(err.Error(), "modified its inputs") {
		t.Errorf("error = %v, want it to say that the planner modified its inputs", err)
	}
}

// Listing a kind whose CRD was deleted yields NotFound. That means "none" only if discovery agrees.
func TestDependentKindWasUninstalled(t *testing.T) {
	for name, c := range map[string]struct {
		served       bool
		discoveryErr error
		wantBlocked  bool
	}{
		"uninstalled":     {},
		"still served":    {served: true, wantBlocked: true},
		"discovery fails": {discoveryErr: errors.New("timeout"), wantBlocked: true},
	} {
		keep := newKeep("ns", "a", 1)
		keep.Finalizers = []string{keepOptions().Finalizer}
		bench := newBench(t, keepOptions(), keep)
		env := bench.env()
		env.Served = func(schema.GroupVersionKind) (bool, error) { return c.served, c.discoveryErr }
		env.Live = bench.store.Failing(func(string, string, kit.Key) error { return apierrors.NewNotFound(schema.GroupResource{}, "") })
		bench.reconciler = kit.NewReconciler(scripted(nil), env, keepOptions())
		must(t, bench.client.Delete(t.Context(), keep))
		_, err := bench.reconcile()
		if exists := len(bench.store.All()) > 0; exists != c.wantBlocked || (err != nil) != c.wantBlocked {
			t.Errorf("%s: the Keep exists: %t, error = %v; want the deletion blocked by an error: %t", name, exists, err, c.wantBlocked)
		}
	}
}
