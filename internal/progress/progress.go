// Package progress runs the same work for many items, and tells whoever waits how far it is. The receiver travels in the
// context, so that code far below a command needs to know nothing of the user's terminal.
package progress

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// Count says how many items of the work at hand are done.
type Count struct{ Done, Total int }

type receiverKey struct{}

// To returns a context whose work is reported to receive, which must be safe for concurrent use.
func To(ctx context.Context, receive func(Count)) context.Context {
	return context.WithValue(ctx, receiverKey{}, receive)
}

// Report passes a count to the receiver of the context, if it has one.
func Report(ctx context.Context, count Count) {
	if receive, ok := ctx.Value(receiverKey{}).(func(Count)); ok {
		receive(count)
	}
}

// Each calls do for every item, at most parallel at a time, and reports each that is done. The first error ends the work, so
// that a Ceph that does not answer costs one timeout and not one per item.
func Each[T any](ctx context.Context, parallel int, items []T, do func(context.Context, *T) error) error {
	var done atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i := range items {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			err := do(ctx, &items[i])
			Report(ctx, Count{Done: int(done.Add(1)), Total: len(items)})
			return err
		})
	}
	return group.Wait()
}
