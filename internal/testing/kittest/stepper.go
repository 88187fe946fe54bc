package kittest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Stepper runs a world one round at a time. Unlike the acts of a Scenario, which wait until the world is
// idle, its caller can make things happen while the controllers are busy. A key is reconciled only when
// one of its controller's watches or its requeue asks for it, as in a manager.
type Stepper struct {
	r *running
	// informers is nil until the process has started them.
	informers *informers
	store     *Store
	omits     func(client.Object) bool
	seed      uint64
	rounds    int
}

// NewStepper starts an operator process at the given time, in a world whose API server is store. omits
// selects the objects that its cache lacks. The seed decides the order and the speed of the controllers.
func NewStepper(ctx context.Context, w *World, store *Store, omits func(client.Object) bool, now time.Time, seed uint64) *Stepper {
	r := start(ctx, Scenario{}, w, startPoint{now: now}, nil)
	r.hook.trustInputs = true
	r.boot()
	return &Stepper{r: r, store: store, omits: omits, seed: seed}
}

// Now returns the simulated time.
func (s *Stepper) Now() time.Time { return s.r.clock.Now() }

// Advance moves the simulated time.
func (s *Stepper) Advance(d time.Duration) { s.r.clock.Step(d) }

// immediately is the longest requeue delay that does not wait for the next round.
const immediately = 100 * time.Millisecond

// Round reconciles each key that is due, up to three times. It reports whether the operator is still
// busy, and fails if a reconcile panics or an invariant is broken.
func (s *Stepper) Round(ctx context.Context) (busy bool, err error) {
	before := s.r.hook.total()
	s.rounds++
	for pass := 0; pass <= int(s.seed%3) && err == nil; pass++ {
		err = s.pass(ctx, pass)
	}
	busy = s.r.hook.total() != before
	if cache := s.r.w.Cache; cache != nil && !busy {
		cache.Sync()
	}
	if err == nil && s.informers != nil {
		var triggered bool
		triggered, err = s.informers.deliver(ctx)
		busy = busy || triggered
	}
	return busy, errors.Join(append(s.r.hook.broken, err)...)
}

// pass gives each controller one turn. The order of two controllers does not depend on the others, so that
// a history survives the addition of one.
func (s *Stepper) pass(ctx context.Context, n int) (err error) {
	if s.informers == nil {
		if s.informers, err = startInformers(ctx, s.r, s.store, s.omits); err != nil {
			return err
		}
	}
	s.informers.advance()
	rank := make(map[string]uint32, len(s.r.runners))
	for _, runner := range s.r.runners {
		rank[runner.Name] = (crc32.ChecksumIEEE([]byte(runner.Name)) ^ uint32(rand.NewPCG(s.seed, uint64(3*s.rounds+n)).Uint64())) * 2654435761
	}
	slices.SortFunc(s.r.runners, func(a, b Runner) int { return cmp.Compare(rank[a.Name], rank[b.Name]) })
	if _, err := s.informers.deliver(ctx); err != nil {
		return err
	}
	soon := s.Now().Add(immediately)
	for _, runner := range s.r.runners {
		var keys []kit.Key
		for item, at := range s.r.due {
			if item.controller == runner.Name && !at.After(soon) {
				keys = append(keys, item.key)
			}
		}
		slices.SortFunc(keys, compareKeys)
		for _, key := range keys {
			crashed, err := s.r.reconcile(ctx, runner, key)
			if crashed {
				s.informers = nil
				return nil
			}
			if err == nil {
				_, err = s.informers.deliver(ctx)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Restart replaces the process by a new one.
func (s *Stepper) Restart() {
	s.r.boot()
	s.informers = nil
}

// Crash crashes the process at its nth effect from now, counted from 1. A new process takes its place.
func (s *Stepper) Crash(n int, mode Mode) {
	s.r.hook.crashes, s.r.hook.observed = []Crash{{K: len(s.r.hook.effects) + n, Mode: mode}}, nil
}

// Pause stops the process just before its nth effect from now. A second process becomes the leader and
// reconciles everything once. The first then performs its effect and exits.
func (s *Stepper) Pause(ctx context.Context, n int) {
	s.Crash(n, After)
	h, at := s.r.hook, len(s.r.hook.effects)+n
	h.observed = func(k int, begun bool) {
		// Within one real process, kit holds a lock while it creates a Job.
		if k != at || !begun || strings.Contains(h.effects[k-1].What, " Job ") {
			return
		}
		world, second := *s.r.w, *s.r
		second.w, second.hook = &world, &hook{check: h.check}
		world.Env.Hook = second.hook
		second.boot()
		err := second.round(ctx, true)
		if err = errors.Join(append(second.hook.broken, err)...); err != nil {
			h.broken = append(h.broken, fmt.Errorf("the second operator: %w", err))
		}
	}
}

// Effects returns the effects so far.
func (s *Stepper) Effects() []kit.Effect { return s.r.hook.effects }

// Steady fails if a reconcile keeps failing, or if a new process has anything to do. The world must be idle.
func (s *Stepper) Steady(ctx context.Context) error {
	if len(s.r.failing) > 0 {
		return fmt.Errorf("idle, but failing: %s", strings.Join(slices.Sorted(maps.Values(s.r.failing)), "; "))
	}
	s.r.hook.crashes, s.r.hook.observed = nil, nil
	if cache := s.r.w.Cache; cache != nil {
		cache.Sync()
		s.r.w.Cache = nil // a restart would set it back, and an old view may cause a harmless write
		defer func() { s.r.w.Cache = cache }()
	}
	s.informers = nil
	return s.r.steady(ctx)
}
