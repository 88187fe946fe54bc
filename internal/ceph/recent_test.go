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

// countingCeph replies with the number of commands it has received.
type countingCeph struct {
	mu    sync.Mutex
	n     int
	delay time.Duration
	fail  error
}

func (a *countingCeph) commander() Commander {
	return Func(func(ctx context.Context, _ Target, _ Command) (Reply, error) {
		a.mu.Lock()
		a.n++
		n, fail := a.n, a.fail
		a.mu.Unlock()
		select {
		case <-time.After(a.delay):
		case <-ctx.Done():
			return Reply{}, ctx.Err()
		}
		return Reply{Out: fmt.Appendf(nil, "%d", n)}, fail
	})
}

func recently(t *testing.T, s Commander, cmd Command) int {
	t.Helper()
	n, err := RecentMonJSON[int](t.Context(), Recently(s), cmd)
	if err != nil {
		t.Error(err)
	}
	return n
}

func TestRecentCachesReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &countingCeph{delay: 100 * time.Millisecond}
		s := NewSharing(a.commander())
		var all sync.WaitGroup
		for range 5 { // at once: one question
			all.Go(func() {
				if n := recently(t, s, Query("auth ls")); n != 1 {
					t.Errorf("answer %d", n)
				}
			})
		}
		all.Wait()
		if n := recently(t, s, Query("auth ls", "entity", "x")); n != 2 {
			t.Errorf("another question has answer %d", n)
		}
		time.Sleep(RecentAge)
		if n := recently(t, s, Query("auth ls")); n != 3 {
			t.Errorf("an answer that is too old was given: %d", n)
		}
		if n := recently(t, s, Query("auth ls")); n != 3 {
			t.Errorf("a fresh answer was not given: %d", n)
		}
	})
}

// Commander methods bypass the cache.
func TestCommanderBypassesCache(t *testing.T) {
	a := &countingCeph{}
	s := NewSharing(a.commander())
	recently(t, s, Query("osd dump"))
	for want := 2; want < 4; want++ {
		if n, err := MonJSON[int](t.Context(), s, Query("osd dump")); err != nil || n != want {
			t.Errorf("answer %d, want %d: %v", n, want, err)
		}
	}
	if n := recently(t, s, Query("osd dump")); n != 1 {
		t.Errorf("a live answer has put out a recent one: %d", n)
	}
}

func TestMutationInvalidatesCache(t *testing.T) {
	for _, change := range []func(Commander) error{
		func(c Commander) error { _, err := c.Mon(t.Context(), Cmd("config set")); return err },
		func(c Commander) error { _, err := c.Mgr(t.Context(), Cmd("osd destroy")); return err },
		func(c Commander) error { _, err := c.Tell(t.Context(), "osd.1", Cmd("config set")); return err },
		func(c Commander) error { _, err := c.Mon(t.Context(), Cmd("a command of tomorrow")); return err },
	} {
		a := &countingCeph{}
		s := NewSharing(a.commander())
		recently(t, s, Query("config dump"))
		if err := change(s); err != nil {
			t.Fatal(err)
		}
		if n := recently(t, s, Query("config dump")); n != 3 {
			t.Errorf("answer %d after a change", n)
		}
	}
}

// A reply in flight during a change is delivered only to callers from before the change.
func TestStaleInFlightReplyIsNotCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &countingCeph{delay: time.Second}
		s := NewSharing(a.commander())
		var all sync.WaitGroup
		all.Go(func() {
			if n := recently(t, s, Query("config dump")); n != 1 {
				t.Errorf("the first answer is %d", n)
			}
		})
		synctest.Wait()
		all.Go(func() {
			if _, err := s.Mon(t.Context(), Cmd("config set")); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		all.Wait()
		if n := recently(t, s, Query("config dump")); n != 3 {
			t.Errorf("answer %d after a change", n)
		}
	})
}

func TestFailuresAreNotShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &countingCeph{delay: time.Second}
		s := NewSharing(a.commander())
		var all sync.WaitGroup
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		all.Go(func() {
			if _, err := RecentMonJSON[int](ctx, Recently(s), Query("auth ls")); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the first one got %v", err)
			}
		})
		synctest.Wait()
		if n := recently(t, s, Query("auth ls")); n != 2 {
			t.Errorf("who waited for one that gave up got answer %d", n)
		}
		all.Wait()
		a.mu.Lock()
		a.fail = errors.New("no quorum")
		a.mu.Unlock()
		if _, err := RecentMonJSON[int](t.Context(), Recently(s), Query("auth ls")); err == nil {
			t.Error("a failure is no failure")
		}
		a.mu.Lock()
		a.fail = nil
		a.mu.Unlock()
		if n := recently(t, s, Query("auth ls")); n != 4 {
			t.Errorf("answer %d after a failure", n)
		}
	})
}

// Without Sharing nothing is cached.
func TestRecentOverAnyCommander(t *testing.T) {
	a := &countingCeph{}
	c := a.commander()
	for want := 1; want < 4; want++ {
		if n := recently(t, c, Query("auth ls")); n != want {
			t.Errorf("answer %d, want %d", n, want)
		}
	}
}

func TestSharedValueIsDecodedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Recently(NewSharing((&countingCeph{}).commander()))
		first, err := RecentMonJSON[*int](t.Context(), r, Query("osd dump"))
		if err != nil {
			t.Fatal(err)
		}
		if second, err := RecentMonJSON[*int](t.Context(), r, Query("osd dump")); err != nil || second != first {
			t.Errorf("the reply was decoded again: %v", err)
		}
		if other, err := RecentMonJSON[float64](t.Context(), r, Query("osd dump")); err != nil || other != 2 {
			t.Errorf("decoding into another type: %v, %v", other, err)
		}
	})
}
