package kit

import (
	"context"
	"time"
)

// Request holds the values that are constant during one reconcile.
type Request struct {
	Controller string
	Key        Key
	// Now is the start time of the reconcile. Use it for all time comparisons.
	Now time.Time
}

type requestKey struct{}

// WithRequest returns a context that carries p. kit calls it for every reconcile; tests that call
// Observe directly must call it themselves.
func WithRequest(ctx context.Context, p Request) context.Context {
	return context.WithValue(ctx, requestKey{}, p)
}

// RequestOf returns the Request in ctx. It panics outside a reconcile, where there is no
// meaningful time or key.
func RequestOf(ctx context.Context) Request {
	p, ok := ctx.Value(requestKey{}).(Request)
	if !ok {
		panic("kit.RequestOf: called outside a reconcile")
	}
	return p
}

// Now returns the start time of the current reconcile.
func Now(ctx context.Context) time.Time { return RequestOf(ctx).Now }
