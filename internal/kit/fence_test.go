package kit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The leader lease expires 10 s into an effect that would take a minute.
func TestFenceEndsARunningEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expiry := time.Now().Add(10 * time.Second)
		p := &run{Reconciler: &Reconciler{env: Env{Fence: func(context.Context) error {
			if time.Now().After(expiry) {
				return errors.New("the lease has expired")
			}
			return nil
		}}}}
		err := p.effect(t.Context(), "ceph", "purging", func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Minute):
				return nil
			}
		})
		if late := time.Since(expiry); !errors.Is(err, context.Canceled) || late < 0 || late > time.Second {
			t.Errorf("the effect ended %s after the lease, with %v; want it canceled within a second", late, err)
		}
	})
}
