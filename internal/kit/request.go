package kit

import (
	"context"
	"time"
)

// Request holds the values that are constant during one reconcile.
type Pass struct {
	Controller string
	Key        Key
	// Now is the start time of the reconcile. Use it for all time comparisons.
	Now time.Time
}

type passKey struct{}

// WithRequest returns a context that carries p. kit calls it for every reconcile; tests that call
// Observe directly must call it themselves.
func WithPass(ctx context.Context, p Pass) context.Context {
	return context.WithValue(ctx, passKey{}, p)
}

// RequestOf returns the Request in ctx. It panics outside a reconcile, where there is no
// meaningful time or key.
func PassOf(ctx context.Context) Pass {
	p, ok := ctx.Value(passKey{}).(Pass)
	if !ok {
		panic("kit.RequestOf: called outside a reconcile")
	}
	return p
}

// Now returns the start time of the current reconcile.
func Now(ctx context.Context) time.Time { return PassOf(ctx).Now }
