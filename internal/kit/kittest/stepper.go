package kittest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Stepper runs a world one round at a time. Unlike the acts of a Scenario, which wait until the world is
// idle, its caller can make things happen while the controllers are busy.
type Stepper struct {
	r *running
	// woken is true if something has changed that watches would report.
	woken bool
}

// NewStepper starts an operator process in a world at the given time. The seed decides the order in which
// the controllers run in each round.
func NewStepper(ctx context.Context, w *World, now time.Time, seed uint64) *Stepper {
	r := start(ctx, Scenario{}, w, startPoint{now: now}, nil)
	r.order, r.hook.trustInputs = rand.New(rand.NewPCG(seed, 3)), true
	r.boot()
	return &Stepper{r: r, woken: true}
}

// Now returns the simulated time.
func (s *Stepper) Now() time.Time { return s.r.clock.Now() }

// Advance moves the simulated time.
func (s *Stepper) Advance(d time.Duration) { s.r.clock.Step(d) }

// Wake makes the next Round reconcile every key, as after a change that the controllers watch.
func (s *Stepper) Wake() { s.woken = true }

// Round reconciles every key if something has changed, and otherwise those that are due. It reports
// whether that had an effect, and fails if a reconcile panics or an invariant is broken.
func (s *Stepper) Round(ctx context.Context) (busy bool, err error) {
	before := s.r.hook.total()
	err = s.r.round(ctx, s.woken)
	s.woken = s.r.hook.total() != before
	if cache := s.r.w.Cache; cache != nil {
		if !s.woken {
			cache.Sync()
		}
		s.woken = cache.Advanced() || s.woken
	}
	return s.woken, errors.Join(append(s.r.hook.broken, err)...)
}

// Restart replaces the process by a new one.
func (s *Stepper) Restart() { s.r.boot() }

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
	if s.r.w.Cache != nil {
		s.r.w.Cache.Sync()
		s.r.w.Cache = nil // a restart would set it back, and an old view may cause a harmless write
	}
	return s.r.steady(ctx)
}
