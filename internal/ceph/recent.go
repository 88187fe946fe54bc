package ceph

import (
	"context"
	"maps"
	"reflect"
	"sync"
	"time"
)

// This file lets controllers share reads. Sharing holds the cache of one cluster, Recent is the handle through which
// a caller accepts cached values, and Shared does the lookup. The OSD map has a cache of its own: see osdmap.go.

// RecentAge is the maximum age of a reply cached for Recent. It is long enough to cover the first
// reconciles of all controllers at startup, and short enough for a reconcile triggered by an
// event.
const RecentAge = 2 * time.Second

// Recent serves briefly cached replies to controllers that send the same read at the same time. It
// is deliberately not a Commander, so it cannot be passed to safety checks, which need live reads.
type Recent struct{ c Commander }

// Recently returns a Recent backed by c. Replies are cached only if c comes from NewSharing.
func Recently(c Commander) Recent { return Recent{c} }

// Invalidate is Expire, and also keeps plans from reading an earlier epoch of the OSD map. Call it after the operator
// has made a change that did not go through the Commander, for example by running a tool.
func (r Recent) Invalidate() {
	r.Expire()
	if s, ok := r.c.(*Sharing); ok {
		s.osdMap.increment(&s.osdMap.events.ownChanges)
	}
}

// Expire drops the values that Shared holds. Call it on learning that the cluster has changed by itself.
func (r Recent) Expire() {
	if s, ok := r.c.(*Sharing); ok {
		s.invalidate()
	}
}

// MonJSON is MonJSON through Shared. cmd must be read-only.
func (r Recent) MonJSON[T any](ctx context.Context, cmd Command) (T, error) {
	cmd.ReadOnly = true
	return r.Shared(ctx, cmd.String(), func(ctx context.Context, c Commander) (T, error) {
		return MonJSON[T](ctx, c, cmd)
	})
}

// unsharedKey is the context key that Unshared sets.
type unsharedKey struct{}

// Unshared returns a context in which Shared bypasses its cache and Recent.OSDMap returns only the current epoch.
func Unshared(ctx context.Context) context.Context {
	return context.WithValue(ctx, unsharedKey{}, true)
}

// isUnshared reports whether ctx comes from Unshared.
func isUnshared(ctx context.Context) bool { return ctx.Value(unsharedKey{}) != nil }

// Shared returns the result of read, which runs once for all callers with the same name and type.
// The result is reused for RecentAge, or until the next change. Callers share its memory and must
// not modify it. Errors are not shared.
func (r Recent) Shared[T any](ctx context.Context, name string, read func(context.Context, Commander) (T, error)) (T, error) {
	sharing, ok := r.c.(*Sharing)
	if !ok || isUnshared(ctx) {
		return read(ctx, r.c)
	}

	// The first caller reads, and the others wait for its result.
	key := sharedKey{name, reflect.TypeFor[T]()}
	entry, first := sharing.join(key)
	if first {
		defer sharing.complete(key, entry)
		value, err := read(ctx, sharing)
		if err == nil {
			entry.value = &value
		}
		return value, err
	}

	select {
	case <-entry.done:
	case <-ctx.Done():
		var zero T
		return zero, &UnreachableError{Prefix: name, Err: ctx.Err()}
	}
	if value, ok := entry.value.(*T); ok {
		return *value, nil
	}
	// The first caller's read has failed, perhaps only because its context ended. So read again with this one.
	return read(ctx, sharing)
}

// Sharing is a Commander that caches values for Recent. Its Commander methods always query Ceph.
// Any command that is not ReadOnly invalidates the cache, so callers see their own writes.
type Sharing struct {
	// Now is the clock. It may be replaced before the first use.
	Now func() time.Time

	c      Commander
	osdMap osdMapViews

	// mu guards the cache of Shared. lastSweep is when its expired entries were last deleted.
	mu        sync.Mutex
	entries   map[sharedKey]*sharedEntry
	lastSweep time.Time
}

type sharedKey struct {
	name string
	of   reflect.Type
}

// sharedEntry is a cached value or a read in flight.
type sharedEntry struct {
	done chan struct{}
	// value points to the result once done is closed. It is nil if the read failed.
	value any
	// expires is zero while the read is in flight.
	expires time.Time
}

func (a *sharedEntry) expired(now time.Time) bool { return !a.expires.IsZero() && now.After(a.expires) }

// NewSharing wraps c with a cache.
func NewSharing(c Commander) *Sharing {
	return &Sharing{c: c, Now: time.Now, entries: map[sharedKey]*sharedEntry{}, osdMap: osdMapViews{views: map[string]*osdMapView{}}}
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
	if !cmd.ReadOnly {
		// Invalidate both before and after, since others may read during the change.
		s.invalidate()
		defer s.invalidate()
	}

	reply, err := Do(ctx, s.c, to, cmd)
	if !cmd.ReadOnly && changesOSDMap(cmd) {
		s.osdMap.increment(&s.osdMap.events.ownChanges)
	}
	if to == ToMon && Unreachable(err) {
		s.osdMap.increment(&s.osdMap.events.outages)
	}
	return reply, err
}

// invalidate clears the cache. Callers already waiting for an in-flight reply still receive it.
func (s *Sharing) invalidate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.entries)
}

// join returns the entry of key. If it is new, the caller must read its value and call complete.
func (s *Sharing) join(key sharedKey) (entry *sharedEntry, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.Now()
	if now.Sub(s.lastSweep) > RecentAge {
		s.lastSweep = now
		maps.DeleteFunc(s.entries, func(_ sharedKey, entry *sharedEntry) bool { return entry.expired(now) })
	}

	entry = s.entries[key]
	if entry != nil && !entry.expired(now) {
		return entry, false
	}

	entry = &sharedEntry{done: make(chan struct{})}
	s.entries[key] = entry
	return entry, true
}

// complete wakes the callers that wait for an entry, and removes the entry if its read has failed.
func (s *Sharing) complete(key sharedKey, entry *sharedEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry.expires = s.Now().Add(RecentAge)
	if entry.value == nil && s.entries[key] == entry {
		delete(s.entries, key)
	}
	close(entry.done)
}

// ObjectsOf returns the RADOS object client behind c, or nil if c has none.
func ObjectsOf(c Commander) Objects {
	objects, _ := connectionOf(c).(Objects)
	return objects
}

// connectionOf returns the Commander that a Sharing wraps, and any other as it is.
func connectionOf(c Commander) Commander {
	if s, ok := c.(*Sharing); ok {
		return s.c
	}
	return c
}
