package kit

import "context"

// untyped is a Controller without type parameters, so that the reconciler is compiled once instead
// of once per controller. The functions of optional interfaces that it does not implement are nil.
type untyped struct {
	// typed is the wrapped controller. Error messages name its type.
	typed any

	New            func() Object
	Observe        func(context.Context, Object) (any, error)
	Plan, Teardown func(Object, any) Plan

	Do             func(context.Context, Object, Action) error
	Confirm        func(context.Context, Object, Check) (*Wait, error)
	Fetch          func(context.Context, Key) (Object, error)
	FindDependents func(context.Context, Object) (Blockers, error)
}

// withoutTypes wraps ctl. The reconciler passes it only what New, Fetch and Observe returned.
func withoutTypes[T Object, S any](ctl Controller[T, S]) untyped {
	wrapped := untyped{
		typed: ctl,
		New:   func() Object { return ctl.New() },
		Observe: func(ctx context.Context, obj Object) (any, error) {
			return ctl.Observe(ctx, obj.(T))
		},
		Plan:     func(obj Object, observed any) Plan { return ctl.Plan(obj.(T), observed.(S)) },
		Teardown: func(obj Object, observed any) Plan { return ctl.Teardown(obj.(T), observed.(S)) },
	}

	if c, ok := ctl.(Doer[T]); ok {
		wrapped.Do = func(ctx context.Context, obj Object, a Action) error { return c.Do(ctx, obj.(T), a) }
	}
	if c, ok := ctl.(Confirmer[T]); ok {
		wrapped.Confirm = func(ctx context.Context, obj Object, check Check) (*Wait, error) {
			return c.Confirm(ctx, obj.(T), check)
		}
	}
	if c, ok := ctl.(Keyed[T]); ok {
		wrapped.Fetch = func(ctx context.Context, key Key) (Object, error) { return c.Fetch(ctx, key) }
	}
	if c, ok := ctl.(DependentFinder[T]); ok {
		wrapped.FindDependents = func(ctx context.Context, obj Object) (Blockers, error) { return c.FindDependents(ctx, obj.(T)) }
	}
	return wrapped
}
