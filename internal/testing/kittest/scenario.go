package kittest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Mode is the point in an effect at which the process crashes.
type Mode int

const (
	// Before crashes immediately before the effect.
	Before Mode = iota
	// After crashes once the effect's response has arrived.
	After
	// ReplyLost performs the effect but returns an error. The reconcile continues, and the process
	// crashes at its next effect or when the reconcile ends.
	ReplyLost
)

// String names the mode as in the name of a subtest.
func (m Mode) String() string {
	return [...]string{"before", "after", "reply-lost"}[m]
}

// Driver creates a controller's reconciler with no in-memory state. See Drive.
type Driver func(env kit.Env) Runner

// Runner is one controller of a process.
type Runner struct {
	Name      string
	Reconcile reconcile.Reconciler
	// Keys returns what is to be reconciled, as its watches would.
	Keys func(ctx context.Context, c client.Reader) ([]kit.Key, error)
	// Watches is needed only by a Stepper.
	Watches func() ([]kit.Watch, error)
}

// Drive creates the Driver of a controller. ctl is called for every new process, so
// whatever the controller remembers is lost in a crash.
func Drive[T kit.Object, S any](
	ctl func(env kit.Env) kit.Controller[T, S], opt kit.Options, keys func(context.Context, client.Reader) ([]kit.Key, error),
) Driver {
	return func(env kit.Env) Runner {
		return Runner{Name: opt.Name, Reconcile: kit.NewReconciler(ctl(env), env, opt), Keys: keys}
	}
}

// KeysOf returns the keys of all objects of a kind, in namespace ("" for all).
func KeysOf(list client.ObjectList, namespace string) func(context.Context, client.Reader) ([]kit.Key, error) {
	return func(ctx context.Context, c client.Reader) ([]kit.Key, error) {
		fresh, ok := list.DeepCopyObject().(client.ObjectList)
		if !ok {
			return nil, fmt.Errorf("copying %T: not a list", list)
		}
		if err := c.List(ctx, fresh, client.InNamespace(namespace)); err != nil {
			return nil, err
		}
		var keys []kit.Key
		err := meta.EachListItem(fresh, func(o runtime.Object) error {
			m, err := meta.Accessor(o)
			if err != nil {
				return err
			}
			keys = append(keys, kit.Key{Namespace: m.GetNamespace(), Name: m.GetName()})
			return nil
		})
		return keys, err
	}
}

// World is the simulated environment outside the operator process, created for each run.
type World struct {
	// Env has at least Client. Hook and Clock are set by the run; Live is Client if
	// nil.
	Env kit.Env
	// Drivers are the controllers of the process.
	Drivers []Driver
	// Step, if set, advances the environment (kubelet, Deployment controller, Ceph) by one step
	// and reports whether anything changed.
	Step func(ctx context.Context) (changed bool, err error)
	// Check, if set, verifies invariants after every effect.
	Check func(ctx context.Context, e kit.Effect) error
	// Start is the run's initial time; Epoch() if zero. With a real API server use the real time,
	// to match object timestamps.
	Start time.Time
	// Time is given the clock of the run before anything happens: for a world whose
	// objects carry times.
	Time func(now func() time.Time)
	// Digest returns the state that must be the same in the end, however the run was
	// interrupted: usually Digest of this package, with Ceph's maps added.
	Digest func(ctx context.Context) (string, error)
	// Data is arbitrary state for the scenario's acts.
	Data any
	// Cache, if set, is the lagging cache the drivers read. A run ends only once it has caught up.
	Cache *Cache
	// KeyReader lists the keys to reconcile, in place of watches; Env.Client if nil. Set it when
	// Env.Client injects faults.
	KeyReader client.Reader
	// Fork returns an independent copy of the world, which lets Run skip replaying common
	// prefixes. Only the process about to crash is active when it is called. If nil, every run
	// starts from scratch.
	Fork func(t testing.TB) *World
	// State returns a short fingerprint (writes made, time elapsed) that distinguishes the states
	// along one run. It is required with Fork.
	State func() string
	// TrustInputs skips the checks that controllers leave their inputs unmodified. The large suites
	// set it in make test, for speed.
	TrustInputs bool
}

// Act is a user action. Afterwards the world runs until it is idle.
type Act struct {
	Name string
	Do   func(ctx context.Context, w *World) error
	// Setup marks the act as preparation: no crash is injected during it or earlier acts.
	Setup bool
	// Restart restarts the process after the act, as in an operator upgrade.
	Restart bool
	// ReadOnly marks an act that changes nothing, so the world is not run after it.
	ReadOnly bool
}

// Scenario is a world and a sequence of user actions.
type Scenario struct {
	// World creates a fresh world.
	World func(t testing.TB) *World
	// Acts happen one after another.
	Acts []Act
	// Settle is the simulated time without activity after which the world is idle; 2 minutes if
	// zero.
	Settle time.Duration
	// Rounds bounds a run; 1000 if zero. A round reconciles every key once.
	Rounds int
	// Extra is how many more rounds than the baseline a crash run may take; 10 if zero.
	Extra int
	// Every injects crashes at only every nth effect; 1 if zero.
	Every int
	// Pick further filters the effects, after Setup and Every; nil selects all.
	Pick func(k int) bool
	// QuickRuns limits the crash runs if testlevel.Sampled; 3 if zero.
	QuickRuns int
	// Modes are all if nil.
	Modes []Mode
	// Pairs is the number of additional runs with two crashes, chosen from Seed.
	Pairs int
	Seed  uint64
	// VerifyForks checks that an unforked world reaches the same final state, at the cost of one
	// more full run.
	VerifyForks bool
	// Begin names the combination of World and Setup acts, and Setups caches the resulting worlds
	// under that name. Without them each scenario runs its own setup.
	Begin  string
	Setups *Setups
	// Parallel runs the subtests in parallel. Worlds must then share no state.
	Parallel bool
}

// Result summarizes the runs of a scenario.
type Result struct {
	// Effects of the baseline run, in order.
	Effects []kit.Effect
	// Digest is that run's final state.
	Digest string
	// Runs counts the crash runs and Twice those with two crashes. Same counts runs cut short
	// because the crash left the same state as another.
	Runs, Twice, Same int
	// Setup is how many of Effects came before the scenario's own acts.
	Setup int
	// Rounds in which something happened.
	Rounds int
	// End is the world in which the baseline run, or that of Play, has ended.
	End *World
}

// Trace returns all effects, for the message of a failure.
func (r Result) Trace() string { return r.trace(nil) }

// trace marks the effects of crashes.
func (r Result) trace(crashes []Crash) string {
	var b strings.Builder
	b.WriteString("effects:\n")
	for i, e := range r.Effects {
		mark := "  "
		if slices.ContainsFunc(crashes, func(c Crash) bool { return c.K == i+1 }) {
			mark = "* "
		}
		fmt.Fprintf(&b, "%s%d %s\n", mark, i+1, e)
	}
	return b.String()
}

// Crash is a simulated process crash at an effect.
type Crash struct {
	// K is the number of the effect in its run, from 1.
	K    int
	Mode Mode
	// maybe is true if the run may end before it.
	maybe bool
}

// String names it as in the name of a subtest.
func (c Crash) String() string { return fmt.Sprintf("%03d-%s", c.K, c.Mode) }

// Run runs a scenario without faults (the baseline), then with a crash at every effect in every
// mode, each as a subtest in a fresh world. A run fails if it does not converge, ends in a
// different state, breaks an invariant, or still has effects once idle. By default it runs only
// Scenario.QuickRuns of the crashes.
//
// If worlds can be forked, a crash run starts a new process from the baseline's state at the crash
// point. ReplyLost runs start at the beginning of that round. Crashes that leave identical states
// are equivalent, because a new process has no memory; they are counted but run only once.
func Run(t *testing.T, s Scenario) Result {
	t.Helper()
	from, err := s.begin(t)
	if err != nil {
		t.Fatalf("setting up: %v", err)
	}
	m := &checkpoints{t: t, s: s, after: map[int]startPoint{}, before: map[int]startPoint{}, rounds: map[int]startPoint{}, known: map[string]bool{}}
	base, _, err := from.play(t, s, m)
	if err != nil {
		t.Fatalf("without faults: %v", err)
	}
	if from.world != nil && s.VerifyForks {
		whole, _, err := startPoint{}.play(t, s, nil)
		if err != nil {
			t.Fatalf("without faults and forks: %v", err)
		}
		if d := cmp.Diff(lines(whole.Digest), lines(base.Digest)); d != "" {
			t.Fatalf("a fork reaches a different final state (-without +with):\n%s", d)
		}
	}
	plans := s.singles(base, from, m)
	if n := orElse(s.QuickRuns, quickRuns); testlevel.Sampled() && len(plans) > n {
		t.Logf("running %d of %d crashes: set %s=full for all", n, len(plans), testlevel.Env)
		plans = thin(plans, n, s.modes())
		clear(m.known)
	}
	plans = append(plans, s.pairs(base, m)...)
	var mu sync.Mutex
	t.Run("crash", func(t *testing.T) {
		for _, p := range plans {
			base.Runs++
			if p.same {
				base.Same++
				continue
			}
			t.Run(p.name(base), func(t *testing.T) {
				if s.Parallel {
					t.Parallel()
				}
				same, twice := p.run(t, s, base, from, m)
				mu.Lock()
				defer mu.Unlock()
				base.Same += same
				base.Twice += twice
			})
		}
	})
	return base
}

// plan is a run with a crash, or two.
type plan struct {
	first Crash
	// from is the starting point; dead is true if the first crash has already happened there.
	from startPoint
	dead bool
	more []Crash
	// same is true if another plan begins in the same state.
	same bool
}

func (p plan) name(base Result) string {
	var name strings.Builder
	name.WriteString(p.first.String())
	for _, c := range p.more {
		name.WriteString("+" + c.String())
	}
	return name.String() + "-" + slug(base.Effects[p.first.K-1])
}

// run executes the plan and counts whether it duplicated another and whether it crashed twice.
func (p plan) run(t *testing.T, s Scenario, base Result, from startPoint, m *checkpoints) (same, twice int) {
	t.Helper()
	crashes := slices.Clone(p.more)
	if !p.dead {
		crashes = append([]Crash{p.first}, crashes...)
	}
	s.Rounds = (1+len(p.more))*orElse(s.Extra, 10) + base.Rounds
	var watch watcher
	if !p.dead && p.from.driving {
		watch = (*known)(m)
	}
	got, fired, err := p.from.play(t, s, watch, crashes...)
	if errors.Is(err, errSame) {
		return 1, 0
	}
	if !p.dead && p.from.driving && got.what(p.first.K) != base.what(p.first.K) {
		// The new process diverged from the old one and missed the effect, so replay from the
		// start.
		got, fired, err = from.play(t, s, nil, crashes...)
	}
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(lines(base.Digest), lines(got.Digest)); d != "" {
		t.Errorf("the end differs from the run without faults (-without +with):\n%s\n%s", d, got.trace(append(crashes, p.first)))
	}
	if len(p.more) > 0 && fired == len(crashes) {
		twice = 1
	}
	return 0, twice
}

// what describes effect k.
func (r Result) what(k int) string {
	if k > len(r.Effects) {
		return ""
	}
	return r.Effects[k-1].Controller + " " + r.Effects[k-1].What
}

// singles are the runs with one crash.
func (s Scenario) singles(base Result, from startPoint, m *checkpoints) []plan {
	var plans []plan
	for k := base.Setup + 1; k <= len(base.Effects); k++ {
		if !s.wants(k, base.Setup) {
			continue
		}
		for _, mode := range s.modes() {
			p := plan{first: Crash{K: k, Mode: mode}, from: from}
			var at startPoint
			switch mode {
			case Before:
				at, p.dead = m.before[k], true
			case After:
				at, p.dead = m.after[k], true
			case ReplyLost:
				at = m.rounds[k]
			}
			if at.world == nil {
				p.dead = false
			} else {
				p.from = at
			}
			if p.dead {
				fp := fingerprint(at.world, at.now, at.acts)
				p.same, m.known[fp] = m.known[fp], true
			}
			plans = append(plans, p)
		}
	}
	return plans
}

// wants reports whether to inject crashes at effect k.
func (s Scenario) wants(k, setup int) bool {
	return k > setup && (k-setup-1)%max(s.Every, 1) == 0 && (s.Pick == nil || s.Pick(k))
}

// pairs are the runs with two crashes: one after any effect, and one later.
func (s Scenario) pairs(base Result, m *checkpoints) []plan {
	first := slices.Sorted(maps.Keys(m.after))
	if len(first) == 0 {
		return nil
	}
	rng := rand.New(rand.NewPCG(s.Seed+uint64(firstSeed()), 2))
	var plans []plan
	for range s.Pairs {
		k := first[rng.IntN(len(first))]
		// After a crash there are more effects than without, and most of what is interesting
		// comes soon after it.
		left := len(base.Effects) - k + 6
		next := Crash{K: k + 1 + min(rng.IntN(left), rng.IntN(left)), Mode: s.modes()[rng.IntN(len(s.modes()))], maybe: true}
		plans = append(plans, plan{first: Crash{K: k, Mode: After}, from: m.after[k], dead: true, more: []Crash{next}})
	}
	return plans
}

// watcher observes the progress of a run.
type watcher interface {
	// Called at the start of a round, around each effect, and after the last crash.
	round(r *running)
	effect(r *running, k int, begun bool)
	dead(r *running) error
}

// checkpoints are the baseline states from which crash runs start.
type checkpoints struct {
	t testing.TB
	s Scenario
	// by effect: just before it and just after it, and when its round began.
	before, after, rounds map[int]startPoint
	now                   startPoint
	// known holds the fingerprints of states that a run already covers.
	known map[string]bool
}

func (m *checkpoints) round(r *running) {
	if r.w.Fork != nil {
		m.now = r.mark(m.t)
	}
}

func (m *checkpoints) effect(r *running, k int, begun bool) {
	if r.w.Fork == nil || k <= r.setup {
		return
	}
	wanted := m.s.wants(k, r.setup)
	switch {
	case begun && wanted:
		m.before[k], m.rounds[k] = r.mark(m.t), m.now
	case !begun && (wanted || m.s.Pairs > 0):
		m.after[k] = r.mark(m.t)
	}
}

func (m *checkpoints) dead(*running) error { return nil }

// errSame ends a run that reached a state covered by another run.
var errSame = errors.New("another run goes on from here")

// known is a watcher that ends runs that reach a checkpoint's state.
type known checkpoints

func (k *known) round(*running)             {}
func (k *known) effect(*running, int, bool) {}
func (k *known) dead(r *running) error {
	if k.known[fingerprint(r.w, r.clock.Now(), r.acts)] {
		return errSame
	}
	return nil
}

// fingerprint identifies a state among those along one run.
func fingerprint(w *World, now time.Time, acts int) string {
	return fmt.Sprintf("%s at %d after %d acts", w.State(), now.UnixNano(), acts)
}

func (s Scenario) modes() []Mode {
	if s.Modes == nil {
		return []Mode{Before, After, ReplyLost}
	}
	return s.Modes
}

// Play runs a scenario once, with a crash at effect k (0 for none). It returns an error if the run
// does not converge, fails, breaks an invariant, is not steady afterwards, or never reaches effect
// k. The caller checks the digest.
func Play(t testing.TB, s Scenario, k int, mode Mode) (Result, error) {
	t.Helper()
	var crashes []Crash
	if k > 0 {
		crashes = []Crash{{K: k, Mode: mode}}
	}
	from := startPoint{}
	if s.Setups != nil {
		var err error
		if from, err = s.begin(t); err != nil {
			return Result{}, fmt.Errorf("setting up: %w", err)
		}
	}
	res, _, err := from.play(t, s, nil, crashes...)
	return res, err
}

// startPoint is where a run starts: from scratch, or from a fork of a world.
type startPoint struct {
	world *World
	now   time.Time
	// acts counts the completed acts, and setup the effects of Setup acts.
	acts, setup int
	effects     []kit.Effect
	// driving is true if the world is not yet idle after the last act.
	driving bool
}

// Setups are worlds at the beginning of scenarios, by Begin. The zero value is ready for
// use; tests that run at the same time may share it.
type Setups struct {
	mu     sync.Mutex
	worlds map[string]*setup
}

// setup is made by the first scenario that begins with it.
type setup struct {
	once sync.Once
	from startPoint
	err  error
}

func (s *Setups) of(name string) *setup {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.worlds == nil {
		s.worlds = map[string]*setup{}
	}
	if s.worlds[name] == nil {
		s.worlds[name] = &setup{}
	}
	return s.worlds[name]
}

// Begin returns a copy of the world after the Setup acts, and its time. The world must support
// Fork.
func Begin(t testing.TB, s Scenario) (*World, time.Time) {
	t.Helper()
	from, err := s.begin(t)
	if err != nil {
		t.Fatalf("setting up: %v", err)
	}
	if from.world == nil {
		t.Fatal("setting up: nothing is Setup in this scenario, or its world cannot be copied")
	}
	return from.world.Fork(t), from.now
}

// begin is where the scenario's own acts begin.
func (s Scenario) begin(t testing.TB) (startPoint, error) {
	t.Helper()
	if s.Setups == nil || s.Begin == "" {
		return prepare(t, s)
	}
	b := s.Setups.of(s.Begin)
	b.once.Do(func() {
		// Later tests get this error if the current one aborts during setup.
		b.err = errors.New("the test that set this world up has failed")
		b.from, b.err = prepare(t, s)
		if b.err == nil && b.from.world != nil {
			// Fork, so that the creating test's cleanup does not affect the cached world.
			b.from.world = b.from.world.Fork(t)
		}
	})
	return b.from, b.err
}

// prepare does what is Setup, if the world can be forked.
func prepare(t testing.TB, s Scenario) (startPoint, error) {
	t.Helper()
	acts := 0
	for i, a := range s.Acts {
		if a.Setup {
			acts = i + 1
		}
	}
	if acts == 0 {
		return startPoint{}, nil
	}
	w := s.World(t)
	if w.Fork == nil {
		return startPoint{}, nil
	}
	ctx := log.IntoContext(t.Context(), logr.Discard())
	s.Acts = s.Acts[:acts]
	r := start(ctx, s, w, startPoint{}, nil)
	err := r.play(ctx)
	effects := r.hook.effects
	if err != nil {
		return startPoint{}, fmt.Errorf("%w\n%s", err, Result{Effects: effects}.trace(nil))
	}
	return startPoint{world: w, now: r.clock.Now(), acts: acts, setup: len(effects), effects: effects}, nil
}

// start creates a run.
func start(ctx context.Context, s Scenario, w *World, from startPoint, watch watcher, crashes ...Crash) *running {
	h := &hook{trustInputs: w.TrustInputs, crashes: crashes, effects: slices.Clone(from.effects), check: func(e kit.Effect) error {
		if w.Check == nil {
			return nil
		}
		return w.Check(ctx, e)
	}}
	at := from.now
	if at.IsZero() {
		at = w.Start
	}
	if at.IsZero() {
		at = Epoch()
	}
	r := &running{s: s, w: w, hook: h, clock: clocktesting.NewFakeClock(at), setup: from.setup, acts: from.acts, driving: from.driving, watch: watch}
	if watch != nil {
		h.observed = func(k int, begun bool) { watch.effect(r, k, begun) }
	}
	w.Env.Hook, w.Env.Clock = h, r.clock
	if w.Time != nil {
		w.Time(r.clock.Now)
	}
	return r
}

// play runs a scenario once from the beginning on, and says how many of the crashes
// there were.
func (b startPoint) play(t testing.TB, s Scenario, watch watcher, crashes ...Crash) (Result, int, error) {
	t.Helper()
	// Logs are redundant with the trace, which is printed on failure.
	ctx := log.IntoContext(t.Context(), logr.Discard())
	var w *World
	if b.world != nil {
		w = b.world.Fork(t)
	} else {
		w = s.World(t)
	}
	r := start(ctx, s, w, b, watch, crashes...)
	err := r.play(ctx)
	res := Result{Effects: r.hook.effects, Rounds: r.rounds, Setup: r.setup, End: w}
	if err == nil && len(crashes) > 0 && r.hook.fired == 0 && !crashes[0].maybe {
		err = fmt.Errorf("effect %d did not come: the run cannot be repeated", crashes[0].K)
	}
	if err == nil && w.Digest != nil {
		res.Digest, err = w.Digest(ctx)
	}
	if err != nil {
		return res, r.hook.fired, fmt.Errorf("%w\n%s", err, res.trace(crashes))
	}
	return res, r.hook.fired, nil
}

func lines(s string) []string { return strings.Split(s, "\n") }

func slug(e kit.Effect) string {
	return strings.Map(func(r rune) rune {
		if r == ' ' || r == '/' {
			return '_'
		}
		return r
	}, e.Controller+"_"+e.What)
}

func orElse(n, other int) int {
	if n == 0 {
		return other
	}
	return n
}

// running is one run of a scenario.
type running struct {
	s       Scenario
	w       *World
	hook    *hook
	clock   *clocktesting.FakeClock
	runners []Runner // what is lost in a crash
	// due holds the requeue times, and failing the last error of each key.
	due     map[workItem]time.Time
	failing map[workItem]string
	rounds  int
	setup   int
	// acts counts the completed acts; driving is true until the world is idle after the last.
	acts    int
	driving bool
	watch   watcher
}

// mark returns the current state as a starting point for other runs.
func (r *running) mark(t testing.TB) startPoint {
	w := r.w.Fork(t)
	return startPoint{world: w, now: r.clock.Now(), acts: r.acts, setup: r.setup, effects: slices.Clone(r.hook.effects), driving: true}
}

func (r *running) boot() {
	if r.w.Cache != nil {
		r.w.Cache.Restart()
	}
	r.runners, r.due, r.failing = nil, map[workItem]time.Time{}, map[workItem]string{}
	env := r.w.Env
	if env.Live == nil {
		env.Live = env.Client
	}
	env.Client = Stripped(env.Client)
	for _, d := range r.w.Drivers {
		r.runners = append(r.runners, d(env))
	}
}

func (r *running) play(ctx context.Context) error {
	r.boot()
	if r.driving {
		if err := r.drive(ctx); err != nil {
			return fmt.Errorf("after %q: %w", r.s.Acts[r.acts-1].Name, err)
		}
	}
	for _, act := range r.s.Acts[r.acts:] {
		r.acts++
		if err := act.Do(ctx, r.w); err != nil {
			return fmt.Errorf("%s: %w", act.Name, err)
		}
		if act.Restart {
			r.boot()
		}
		if act.ReadOnly {
			continue
		}
		if err := r.drive(ctx); err != nil {
			return fmt.Errorf("after %q: %w", act.Name, err)
		}
		if act.Setup {
			r.setup = len(r.hook.effects)
		}
	}
	if err := errors.Join(r.hook.broken...); err != nil {
		return err
	}
	return r.steady(ctx)
}

// drive reconciles until nothing has happened for Settle. While there is activity, every key is
// reconciled each round, as if triggered by watches. When idle, only requeued keys are.
func (r *running) drive(ctx context.Context) error {
	settle := r.s.Settle
	if settle == 0 {
		settle = 2 * time.Minute
	}
	bound := orElse(r.s.Rounds, 1000)
	quiet := time.Duration(0)
	all := true
	for {
		if r.watch != nil {
			r.watch.round(r)
		}
		before := r.hook.total()
		changed := false
		if r.w.Step != nil {
			var err error
			if changed, err = r.w.Step(ctx); err != nil {
				return fmt.Errorf("moving the world: %w", err)
			}
		}
		if err := r.round(ctx, all || changed); err != nil {
			return err
		}
		if r.w.Cache != nil {
			if quiet >= settle/2 {
				r.w.Cache.Sync()
			}
			changed = r.w.Cache.Advanced() || changed
		}
		all = changed || r.hook.total() != before
		if all {
			quiet = 0
			if r.rounds++; r.rounds > bound {
				return fmt.Errorf("not quiet after %d rounds", bound)
			}
			r.clock.Step(10 * time.Millisecond)
			continue
		}
		if quiet >= settle {
			if len(r.failing) > 0 {
				return fmt.Errorf("quiet, but failing: %s", strings.Join(slices.Sorted(maps.Values(r.failing)), "; "))
			}
			return nil
		}
		after := settle - quiet
		for p, at := range r.due {
			left := at.Sub(r.clock.Now())
			if left <= 0 {
				// It was due but not reconciled, so the key no longer exists.
				delete(r.due, p)
				delete(r.failing, p)
				continue
			}
			after = min(after, left)
		}
		r.clock.Step(after)
		quiet += after
	}
}

// workItem is one key of one controller.
type workItem struct {
	controller string
	key        kit.Key
}

// round reconciles all keys, or only those that are due. A crash ends the round and starts a new
// process.
func (r *running) round(ctx context.Context, all bool) error {
	for _, runner := range r.runners {
		keys, err := runner.Keys(ctx, r.keyReader())
		if err != nil {
			return fmt.Errorf("finding the keys of %s: %w", runner.Name, err)
		}
		for _, key := range keys {
			if at, known := r.due[workItem{runner.Name, key}]; !all && (!known || at.After(r.clock.Now())) {
				continue
			}
			crashed, err := r.reconcile(ctx, runner, key)
			if crashed && r.watch != nil && len(r.hook.crashes) == 0 {
				return r.watch.dead(r)
			}
			if crashed || err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *running) keyReader() client.Reader {
	if r.w.KeyReader != nil {
		return r.w.KeyReader
	}
	return r.w.Env.Client
}

// reconcile reconciles one key and records when it is due again. After a crash it starts a new process.
func (r *running) reconcile(ctx context.Context, runner Runner, key kit.Key) (crashed bool, _ error) {
	p := workItem{runner.Name, key}
	delete(r.due, p)
	delete(r.failing, p)
	guarded, modified := ctx, func() bool { return false }
	if !r.hook.trustInputs {
		guarded, modified = guardSharedLists(ctx)
	}
	res, err := runner.Reconcile.Reconcile(guarded, reconcile.Request{NamespacedName: key})
	if modified() {
		return false, fmt.Errorf("%s modified a listed object without DeepCopy", runner.Name)
	}
	if r.hook.dead() {
		r.hook.revive()
		r.boot()
		return true, nil
	}
	if p, panicked := errors.AsType[*kit.PanicError](err); panicked { // it would be tried again, and might pass
		return false, fmt.Errorf("%s %s: %w\n%s", runner.Name, key, err, p.Stack)
	}
	if err != nil {
		r.failing[p] = fmt.Sprintf("%s %s: %v", runner.Name, key, err)
		res.RequeueAfter = time.Second
	}
	if res.RequeueAfter > 0 {
		r.due[p] = r.clock.Now().Add(res.RequeueAfter)
	}
	return false, nil
}

// steady makes one more round, with a new process, which must not do anything.
func (r *running) steady(ctx context.Context) error {
	before := len(r.hook.effects)
	r.boot()
	if r.w.Cache != nil {
		return r.drive(ctx) // what a new process reads first may be behind: it must find its way back
	}
	if err := r.round(ctx, true); err != nil {
		return err
	}
	if len(r.failing) > 0 {
		return fmt.Errorf("one more round fails: %s", strings.Join(slices.Sorted(maps.Values(r.failing)), "; "))
	}
	if extra := r.hook.effects[before:]; len(extra) > 0 {
		return fmt.Errorf("the world was quiet, and a new process still did: %v", extra)
	}
	return nil
}

// hook counts effects and kills the process at some of them.
type hook struct {
	mu       sync.Mutex
	crashes  []Crash // still to come, in order
	mode     Mode    // of the last one
	check    func(kit.Effect) error
	observed func(k int, begun bool) // may be nil
	effects  []kit.Effect
	open     []int // numbers of the effects between Before and After; a Step is within its action
	fired    int
	dying    bool
	deaths   int
	broken   []error
	// trustInputs skips the checks for modified inputs, which take a quarter of a run's time.
	trustInputs bool
}

// due reports whether to crash at this stage of effect n.
func (h *hook) due(n int, begun bool) bool {
	if len(h.crashes) == 0 || h.crashes[0].K != n || (h.crashes[0].Mode == Before) != begun {
		return false
	}
	h.mode, h.crashes = h.crashes[0].Mode, h.crashes[1:]
	h.fired++
	h.dying = true
	return true
}

type killed struct{}

// Error implements error.
func (killed) Error() string { return "the process was killed" }

// Before implements kit.Hook.
func (h *hook) Before(_ context.Context, e kit.Effect) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.dying {
		return killed{}
	}
	h.effects = append(h.effects, e)
	if h.observed != nil {
		h.observed(len(h.effects), true)
	}
	if h.due(len(h.effects), true) {
		return killed{}
	}
	h.open = append(h.open, len(h.effects))
	return nil
}

// After implements kit.Hook.
func (h *hook) After(_ context.Context, e kit.Effect, err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.open[len(h.open)-1]
	h.open = h.open[:len(h.open)-1]
	if h.dying {
		if h.mode == ReplyLost {
			return nil // an effect within this one has lost its reply; the reconcile goes on until its next effect
		}
		return killed{}
	}
	if bad := h.check(e); bad != nil {
		h.broken = append(h.broken, fmt.Errorf("after effect %d (%s): %w", n, e.What, bad))
	}
	if h.observed != nil {
		h.observed(n, false)
	}
	if !h.due(n, false) {
		return nil
	}
	if h.mode == ReplyLost && err == nil {
		return &kit.ReplyLostError{Effect: e}
	}
	return killed{}
}

func (h *hook) dead() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.dying
}

func (h *hook) revive() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dying = false
	h.open = nil
	h.deaths++
}

func (h *hook) total() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.effects) + h.deaths
}
