package ceph

import (
	"context"
	"sync"
	"time"
)

// RecentAge is the maximum age of a reply cached for Recent. It is long enough to cover the first
// reconciles of all controllers at startup, and short enough for a reconcile triggered by an
// event.
const RecentAge = 2 * time.Second

// Recent serves briefly cached replies to controllers that send the same read at the same time. It
// is deliberately not a Commander, so it cannot be passed to safety checks, which need live reads.
type Recent struct{ c Commander }

// Recently returns a Recent backed by c. Replies are cached only if c comes from NewSharing.
func Recently(c Commander) Recent { return Recent{c} }

// RecentMonJSON is like MonJSON, but the reply may be up to RecentAge old. cmd must be read-only.
func RecentMonJSON[T any](ctx context.Context, r Recent, cmd Command) (T, error) {
	s, ok := r.c.(*Sharing)
	if !ok {
		return MonJSON[T](ctx, r.c, cmd)
	}
	reply, err := s.recent(ctx, cmd)
	return decoded[T](cmd.Prefix, reply, err)
}

// Sharing is a Commander that caches replies for Recent. Its Commander methods always query Ceph.
// Any command not known to be read-only invalidates the cache, so callers see their own writes.
type Sharing struct {
	c   Commander
	now func() time.Time

	mu      sync.Mutex
	answers map[string]*shared
}

// shared is a cached reply or an in-flight request. reply and err are valid once done is closed.
type shared struct {
	asked time.Time
	done  chan struct{}
	reply Reply
	err   error
}

// NewSharing wraps c with a reply cache.
func NewSharing(c Commander) *Sharing {
	return &Sharing{c: c, now: time.Now, answers: map[string]*shared{}}
}

// isReadOnly reports whether prefix is one of the read-only commands that controllers send in
// every reconcile.
func isReadOnly(prefix string) bool {
	switch prefix {
	case "auth ls", "auth get", "config dump", "osd dump", "osd tree", "osd crush rule dump", "osd crush dump", "osd df", "osd metadata",
		"osd ok-to-stop", "osd safe-to-destroy", "mon dump", "mon ok-to-stop", "quorum_status", "mgr stat", "mgr dump", "mgr module ls",
		"pg stat", "pg dump", "pg ls", "status", "health", "versions", "df":
		return true
	}
	return false
}

// Mon implements Commander.
func (s *Sharing) Mon(ctx context.Context, cmd Command) (Reply, error) { return s.do(ctx, ToMon, cmd) }

// Mgr implements Commander.
func (s *Sharing) Mgr(ctx context.Context, cmd Command) (Reply, error) { return s.do(ctx, ToMgr, cmd) }

// Tell implements Commander.
func (s *Sharing) Tell(ctx context.Context, daemon string, cmd Command) (Reply, error) {
	return s.do(ctx, Target(daemon), cmd)
}

func (s *Sharing) do(ctx context.Context, to Target, cmd Command) (Reply, error) {
	if !isReadOnly(cmd.Prefix) {
		// Invalidate both before and after, since others may read during the change.
		s.invalidate()
		defer s.invalidate()
	}
	return Do(ctx, s.c, to, cmd)
}

// invalidate clears the cache. Callers already waiting for an in-flight reply still receive it.
func (s *Sharing) invalidate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.answers)
}

// recent returns a cached or in-flight reply, or else queries the mons. Errors are not cached.
func (s *Sharing) recent(ctx context.Context, cmd Command) (Reply, error) {
	wire, err := cmd.Wire()
	if err != nil {
		return Reply{}, err
	}
	key := string(wire)
	s.mu.Lock()
	a := s.answers[key]
	if a == nil || s.now().Sub(a.asked) > RecentAge {
		a = &shared{asked: s.now(), done: make(chan struct{})}
		s.answers[key] = a
		s.mu.Unlock()
		a.reply, a.err = s.c.Mon(ctx, cmd)
		s.mu.Lock()
		if a.err != nil && s.answers[key] == a {
			delete(s.answers, key)
		}
		s.mu.Unlock()
		close(a.done)
		return a.reply, a.err
	}
	s.mu.Unlock()
	select {
	case <-a.done:
	case <-ctx.Done():
		return Reply{}, &UnreachableError{Prefix: cmd.Prefix, Err: ctx.Err()}
	}
	if a.err != nil {
		// The other caller's context may have ended, so retry with this one.
		return s.c.Mon(ctx, cmd)
	}
	return a.reply, nil
}
