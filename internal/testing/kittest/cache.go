package kittest

import (
	"math/rand/v2"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Cache simulates informer caches. Each kind lags behind the store independently and only moves
// forward, except after Restart (an initial list may come from a stale API server). The lag
// depends only on the seed.
type Cache struct {
	s    *Store
	rng  *rand.Rand
	most int64
	seen map[schema.GroupKind]int64
	// news is set when any kind has advanced. Real watches would then trigger all controllers,
	// including those that already read it.
	news bool
}

// Cache creates a cache whose kinds are up to most writes behind.
func (s *Store) Cache(seed uint64, most int) *Cache {
	c := &Cache{s: s, rng: rand.New(rand.NewPCG(seed, 1)), most: int64(min(most, maxLag-1)), seen: map[schema.GroupKind]int64{}}
	return c
}

// Client returns a client that reads from the cache and writes to the store.
func (c *Cache) Client() client.Client { return &storeClient{s: c.s, cache: c} }

// Restart simulates a new process, whose first reads may be older than the previous process's
// last.
func (c *Cache) Restart() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	clear(c.seen)
}

// Sync catches up with all writes.
func (c *Cache) Sync() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	now := c.s.at(c.s.moment)
	for gk, at := range c.seen {
		then := c.s.at(at)
		c.news = c.news || then[gk] != now[gk]
		c.seen[gk] = c.s.moment
	}
}

// Advanced reports whether any kind has advanced since the last call.
func (c *Cache) Advanced() bool {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	news := c.news
	c.news = false
	return news
}

// current returns the objects of a kind as of its last read. The lock must be held.
func (c *Cache) current(gk schema.GroupKind) *kindOf {
	at, known := c.seen[gk]
	if !known {
		return c.view(gk)[gk]
	}
	return c.s.at(max(at, c.s.moment-c.most))[gk]
}

// view returns the snapshot that serves reads of a kind. The lock must be held.
func (c *Cache) view(gk schema.GroupKind) objects {
	now := c.s.moment
	at, known := c.seen[gk]
	switch {
	case !known:
		at = now - c.rng.Int64N(c.most+1)
	default:
		switch c.rng.IntN(8) {
		case 0:
			at = now
		case 1, 2:
			at += c.rng.Int64N(now - at + 1)
		}
	}
	at = max(at, now-c.most)
	if known && c.s.at(c.seen[gk])[gk] != c.s.at(at)[gk] {
		c.news = true
	}
	c.seen[gk] = at
	return c.s.at(at)
}
