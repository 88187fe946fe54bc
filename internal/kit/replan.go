package kit

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kube"
)

// IfStillPlanned guards an action against stale reads. Just before the action's first effect, kit reads
// the primary resource, observes and plans again, all from live state, and continues only if the new
// plan has an equal guarded action. Otherwise the reconcile ends with a wait.
//
// During that Observe, a reader from kube.Bypassable goes to the API server, Recent.Shared asks Ceph, and
// Memo and Unwatched remember nothing. Actions are compared with reflect.DeepEqual, so one that contains a
// function never runs.
//
// Planning again repeats a planner's mistakes. Put a Confirmed inside if a mistake would lose data.
func IfStillPlanned(action Action) Action { return Confirmed{Check: stillPlanned{}, Then: action} }

// stillPlanned is the Check of IfStillPlanned. kit evaluates it itself, instead of asking the controller.
type stillPlanned struct{}

func (stillPlanned) String() string { return "it is still needed and safe" }

// checkOf returns the function that evaluates the check of c.
func (p *run) checkOf(c Confirmed) func(context.Context) (*Wait, error) {
	if _, ok := c.Check.(stillPlanned); !ok {
		return func(ctx context.Context) (*Wait, error) { return p.askController(ctx, c.Check) }
	}

	// If c guards an Each, the returned function is called for each of its actions, and all get the first answer. A later
	// plan would lack the actions that have run by then, so it would no longer equal c and would stop the rest.
	var (
		once sync.Once
		wait *Wait
		err  error
	)
	return func(ctx context.Context) (*Wait, error) {
		once.Do(func() { wait, err = p.replan(ctx, c) })
		return wait, err
	}
}

// replan returns a wait unless a reconcile that started now, without any cache, would run the action.
func (p *run) replan(ctx context.Context, action Confirmed) (*Wait, error) {
	ctx = context.WithValue(ctx, memoKey{}, nil) // turns Memo and Unwatched off
	ctx = kube.BypassCache(ctx, true)
	ctx = ceph.Unshared(ctx)

	// An object that was replaced, has been given the skip label, or has become unreadable would get no such plan at all.
	stateChanged := &Wait{Reason: ReasonStateChanged, Message: "the state changed during the reconcile", For: time.Second}
	fresh := &run{Reconciler: p.Reconciler, key: p.key, now: p.now}
	found, err := fresh.fetch(ctx, p.env.Live)
	if err != nil {
		return nil, err
	}
	if !found || fresh.obj.GetUID() != p.obj.GetUID() || kube.Skipped(fresh.obj) || kube.Unreadable(fresh.obj) {
		return stateChanged, nil
	}

	// observe returns a function that calls a planner, Plan or Teardown, with the state that was just observed.
	planWith, err := fresh.observe(ctx)
	if err != nil {
		return nil, err
	}

	// The deletion may have begun since the first plan, so the choice between Plan and Teardown is made again.
	planFunc := p.ctl.Plan
	if fresh.tearingDown() {
		planFunc = p.ctl.Teardown
	}
	plan := planWith(planFunc)

	// kit runs no effect of a plan that blocks the deletion, even if that plan still has the action.
	deletionBlocked := plan.Wait != nil && plan.Wait.BlocksDeletion
	if deletionBlocked || !containsAction(plan.Do, comparableForm(action)) {
		return cmp.Or(plan.Wait, stateChanged), nil
	}
	return nil, nil
}

// containsAction reports whether actions, at any depth, include one whose comparableForm is want.
func containsAction(actions []Action, want any) bool {
	return slices.ContainsFunc(actions, func(a Action) bool {
		return reflect.DeepEqual(comparableForm(a), want) || containsAction(parts(a), want)
	})
}

// parts returns the actions inside one of kit's wrappers.
func parts(action Action) []Action {
	switch a := action.(type) {
	case Confirmed:
		return []Action{a.Then}
	case WithEvent:
		return []Action{a.Then}
	case Each:
		return a
	case Sequence:
		return a.Steps
	}
	return nil
}

// comparableForm reduces an action to a value that is deeply equal for two actions with the same checks and requests.
// It omits the descriptions and events of kit's wrappers. Of an object to patch or delete it keeps only what the
// request contains, because a cached copy lacks fields that a live one has.
func comparableForm(action Action) any {
	var inside []any
	for _, part := range parts(action) {
		inside = append(inside, comparableForm(part))
	}

	// Each []any below is only a tuple of the values that must be equal.
	switch a := action.(type) {
	case Confirmed:
		return []any{a.Check, inside}
	case WithEvent, Each, Sequence:
		return []any{reflect.TypeOf(a), inside}
	case Delete:
		// The object's name, UID and version stand in for its content. a is a copy, which keeps the deletion's options.
		obj := a.Object
		a.Object = nil
		return []any{a, Name(obj), obj.GetUID(), obj.GetResourceVersion()}
	case Patch:
		// The body of the request stands in for From and To. Without From, or if there is no body, the whole action is compared.
		if a.From == nil {
			return a
		}
		if body, err := a.diff().Data(a.To); err == nil {
			return []any{Name(a.To), a.Status, a.IfExists, a.FieldOwner, string(body)}
		}
	}
	return action
}
