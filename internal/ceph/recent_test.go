package ceph

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// countingCeph numbers the commands that it receives, from 1, and replies with that number. A reply with the number of
// an earlier command has therefore come from the cache.
type countingCeph struct {
	mu       sync.Mutex
	received int
	// Each reply takes delay, and comes with the error fail.
	delay time.Duration
	fail  error
}

func (fake *countingCeph) commander() Commander {
	return Func(func(ctx context.Context, _ Target, _ Command) (Reply, error) {
		fake.mu.Lock()
		fake.received++
		number, fail := fake.received, fake.fail
		fake.mu.Unlock()
		select {
		case <-time.After(fake.delay):
		case <-ctx.Done():
			return Reply{}, ctx.Err()
		}
		return Reply{Out: fmt.Appendf(nil, "%d", number)}, fail
	})
}

// readRecent reads through the cache, and returns the number of the command that produced the reply.
func readRecent(t *testing.T, sharing Commander, cmd Command) int {
	t.Helper()
	got, err := Recently(sharing).MonJSON[int](t.Context(), cmd)
	if err != nil {
		t.Error(err)
	}
	return got
}

func TestRecentCachesReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &countingCeph{delay: 100 * time.Millisecond}
		sharing := NewSharing(fake.commander())
		var callers sync.WaitGroup
		for range 5 {
			callers.Go(func() {
				if got := readRecent(t, sharing, Query("auth ls")); got != 1 {
					t.Errorf("a concurrent caller got reply %d, want all to share reply 1", got)
				}
			})
		}
		callers.Wait()

		if got := readRecent(t, sharing, Query("auth ls", "entity", "x")); got != 2 {
			t.Errorf("a query with other arguments got reply %d, want the new reply 2", got)
		}

		time.Sleep(RecentAge)
		if got := readRecent(t, sharing, Query("auth ls")); got != 3 {
			t.Errorf("after RecentAge: got reply %d, want the new reply 3", got)
		}
		if got := readRecent(t, sharing, Query("auth ls")); got != 3 {
			t.Errorf("right after that: got reply %d, want the cached reply 3", got)
		}
	})
}

// Commander methods bypass the cache.
func TestCommanderBypassesCache(t *testing.T) {
	fake := &countingCeph{}
	sharing := NewSharing(fake.commander())
	readRecent(t, sharing, Query("osd dump"))
	for want := 2; want < 4; want++ {
		if got, err := MonJSON[int](t.Context(), sharing, Query("osd dump")); err != nil || got != want {
			t.Errorf("live read = reply %d, %v, want the new reply %d", got, err, want)
		}
	}
	if got := readRecent(t, sharing, Query("osd dump")); got != 1 {
		t.Errorf("after live reads: got reply %d, want the cached reply 1", got)
	}
}

// Any command that is not marked read-only empties the cache, whatever its target, and even if it is unknown.
func TestMutationInvalidatesCache(t *testing.T) {
	for _, change := range []func(Commander) error{
		func(c Commander) error { _, err := c.Mon(t.Context(), Cmd("config set")); return err },
		func(c Commander) error { _, err := c.Mgr(t.Context(), Cmd("osd destroy")); return err },
		func(c Commander) error { _, err := c.Tell(t.Context(), "osd.1", Cmd("config set")); return err },
		func(c Commander) error { _, err := c.Mon(t.Context(), Cmd("a command of tomorrow")); return err },
	} {
		fake := &countingCeph{}
		sharing := NewSharing(fake.commander())
		readRecent(t, sharing, Query("config dump"))
		if err := change(sharing); err != nil {
			t.Fatal(err)
		}
		if got := readRecent(t, sharing, Query("config dump")); got != 3 {
			t.Errorf("after a read and a change: got reply %d, want the new reply 3", got)
		}
	}
}

// A reply in flight during a change is delivered only to callers from before the change.
func TestStaleInFlightReplyIsNotCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &countingCeph{delay: time.Second}
		sharing := NewSharing(fake.commander())
		var callers sync.WaitGroup
		callers.Go(func() {
			if got := readRecent(t, sharing, Query("config dump")); got != 1 {
				t.Errorf("the caller from before the change got reply %d, want 1", got)
			}
		})
		synctest.Wait()
		callers.Go(func() {
			if _, err := sharing.Mon(t.Context(), Cmd("config set")); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		callers.Wait()
		if got := readRecent(t, sharing, Query("config dump")); got != 3 {
			t.Errorf("after a read and a change: got reply %d, want the new reply 3", got)
		}
	})
}

// Neither a caller's timeout nor an error from Ceph reaches other callers.
func TestFailuresAreNotShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &countingCeph{delay: time.Second}
		sharing := NewSharing(fake.commander())
		var callers sync.WaitGroup

		// The first caller times out while a second waits for the same reply.
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		callers.Go(func() {
			if _, err := Recently(sharing).MonJSON[int](ctx, Query("auth ls")); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the first caller got %v, want its own timeout", err)
			}
		})
		synctest.Wait()
		if got := readRecent(t, sharing, Query("auth ls")); got != 2 {
			t.Errorf("the waiting caller got reply %d, want reply 2 to a command of its own", got)
		}
		callers.Wait()

		// Ceph fails command 3, and then recovers.
		fake.mu.Lock()
		fake.fail = errors.New("no quorum")
		fake.mu.Unlock()
		if _, err := Recently(sharing).MonJSON[int](t.Context(), Query("auth ls")); err == nil {
			t.Error("the read succeeded, want Ceph's error")
		}
		fake.mu.Lock()
		fake.fail = nil
		fake.mu.Unlock()
		if got := readRecent(t, sharing, Query("auth ls")); got != 4 {
			t.Errorf("after a failure: got reply %d, want the new reply 4", got)
		}
	})
}

// Without Sharing nothing is cached.
func TestRecentOverAnyCommander(t *testing.T) {
	fake := &countingCeph{}
	c := fake.commander()
	for want := 1; want < 4; want++ {
		if got := readRecent(t, c, Query("auth ls")); got != want {
			t.Errorf("got reply %d, want the new reply %d", got, want)
		}
	}
}

func TestSharedValueIsDecodedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Recently(NewSharing((&countingCeph{}).commander()))
		first, err := r.MonJSON[*int](t.Context(), Query("osd dump"))
		if err != nil {
			t.Fatal(err)
		}
		if second, err := r.MonJSON[*int](t.Context(), Query("osd dump")); err != nil || second != first {
			t.Errorf("second read = %p, %v, want the pointer of the first read, %p", second, err, first)
		}
		if other, err := r.MonJSON[float64](t.Context(), Query("osd dump")); err != nil || other != 2 {
			t.Errorf("read as another type = reply %v, %v, want the new reply 2", other, err)
		}
	})
}
