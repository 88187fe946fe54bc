package ceph_test

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// costlyMon answers one command at a time, on its own clock.
type costlyMon struct {
	mu  sync.Mutex
	now time.Time
	// A dump takes cost. It is not answered if that exceeds its timeout, and nothing is while down.
	cost time.Duration
	down bool
	// The map has one OSD, whose up_from is the epoch, and one pool.
	epoch int
	pool  string
	dumps int
	busy  time.Duration
}

func newCostlyMon(cost time.Duration) (*costlyMon, *ceph.Sharing) {
	m := &costlyMon{now: time.Unix(0, 0), cost: cost, epoch: 10, pool: "old"}
	shared := ceph.NewSharing(ceph.Func(m.do))
	shared.Now = func() time.Time {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.now
	}
	return m, shared
}

func (m *costlyMon) do(ctx context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	unanswered := &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
	if m.down || ctx.Err() != nil {
		return ceph.Reply{}, unanswered
	}
	out := fmt.Sprintf(`[{"osd":0,"up_from":%d}]`, m.epoch)
	switch cmd.Prefix {
	case "osd stat":
		out = fmt.Sprintf(`{"epoch":%d}`, m.epoch)
	case "osd dump":
		m.dumps++
		m.busy += m.cost
		m.now = m.now.Add(min(m.cost, cmp.Or(cmd.Timeout, ceph.DefaultTimeout)))
		if m.cost > cmp.Or(cmd.Timeout, ceph.DefaultTimeout) {
			return ceph.Reply{}, unanswered
		}
		out = fmt.Sprintf(`{"epoch":%d,"osds":%s,"pools":[{"pool_name":%q}]}`, m.epoch, out, m.pool)
	}
	return ceph.Reply{Out: []byte(out)}, nil
}

func TestOneDumpPerEpoch(t *testing.T) {
	m, c := newCostlyMon(0)
	for epoch := 1; epoch <= 3; epoch++ {
		m.epoch++
		m.now = m.now.Add(time.Minute)
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				live, liveErr := osd.New(ceph.WithTimeout(c, time.Second)).Dump(t.Context())
				recent, recentErr := osd.Recent(t.Context(), ceph.Recently(c))
				pools, poolErr := pool.Recent(t.Context(), ceph.Recently(c))
				if live.Epoch != m.epoch || recent.Epoch != m.epoch || len(pools.Pools) != 1 {
					t.Errorf("read %v, %v and %v (%v, %v, %v), want epoch %d", live, recent, pools, liveErr, recentErr, poolErr, m.epoch)
				}
			})
		}
		readers.Wait()
		if m.dumps != epoch {
			t.Fatalf("%d dumps in %d epochs, want one in each", m.dumps, epoch)
		}
	}
}

// The costs are those of osdmaptool for 1,000 and 3,000 OSDs.
func TestSlowDumpIsPaused(t *testing.T) {
	for _, cost := range []time.Duration{time.Second, 8 * time.Second, 22 * time.Second} {
		m, c := newCostlyMon(cost)
		for start := m.now; m.now.Sub(start) < time.Hour; m.now = m.now.Add(2 * time.Second) {
			m.epoch++
			got, err := osd.Recent(t.Context(), ceph.Recently(c))
			if err != nil || got.OSDs[0].UpFrom != m.epoch {
				t.Fatalf("Recent = %v, %v; want the OSDs of epoch %d", got, err, m.epoch)
			}
		}
		if m.busy > 3*time.Minute+cost || m.busy < 2*time.Minute {
			t.Errorf("dumps of %v took %v of an hour, want a little under a twentieth", cost, m.busy)
		}
	}
}

func TestPauseEndsForThoseWhoNeedTheMap(t *testing.T) {
	recent := func(ctx context.Context, c *ceph.Sharing) (osd.Map, error) { return osd.Recent(ctx, ceph.Recently(c)) }
	for name, test := range map[string]struct {
		read func(context.Context, *costlyMon, *ceph.Sharing) (osd.Map, error)
		want string
	}{
		"a plan": {want: "old", read: func(ctx context.Context, _ *costlyMon, c *ceph.Sharing) (osd.Map, error) { return recent(ctx, c) }},
		"a guard": {want: "new", read: func(ctx context.Context, _ *costlyMon, c *ceph.Sharing) (osd.Map, error) {
			return osd.New(c).Dump(ctx)
		}},
		"a plan that is checked again": {want: "new", read: func(ctx context.Context, _ *costlyMon, c *ceph.Sharing) (osd.Map, error) {
			return recent(ceph.Unshared(ctx), c)
		}},
		"a plan after the operator's change": {want: "new", read: func(ctx context.Context, _ *costlyMon, c *ceph.Sharing) (osd.Map, error) {
			_ = osd.Out(0).Do(ctx, c)
			return recent(ctx, c)
		}},
		"a plan after a tool has run": {want: "new", read: func(ctx context.Context, _ *costlyMon, c *ceph.Sharing) (osd.Map, error) {
			ceph.Recently(c).Invalidate()
			return recent(ctx, c)
		}},
		"a store that has gone back": {want: "new", read: func(ctx context.Context, m *costlyMon, c *ceph.Sharing) (osd.Map, error) {
			m.epoch = 3
			return recent(ctx, c)
		}},
		"a rebuilt store that repeats the epoch": {want: "new", read: func(ctx context.Context, m *costlyMon, c *ceph.Sharing) (osd.Map, error) {
			m.down = true
			_, _ = c.Mon(ctx, ceph.Query("status"))
			m.down = false
			m.epoch = 10
			return osd.New(c).Dump(ctx)
		}},
	} {
		m, c := newCostlyMon(5 * time.Second)
		if _, err := recent(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		m.epoch++
		m.pool = "new"
		if got, err := test.read(t.Context(), m, c); err != nil || got.Pools[0].Name != test.want {
			t.Errorf("%s read %v, %v; want pool %s", name, got.Pools, err, test.want)
		}
	}
}

func TestDumpThatTimesOutIsNotRepeatedAtOnce(t *testing.T) {
	m, c := newCostlyMon(90 * time.Second)
	for range 10 {
		if _, err := osd.New(c).Dump(t.Context()); !ceph.Unreachable(err) {
			t.Fatalf("error = %v, want a timeout", err)
		}
	}
	if m.dumps != 1 {
		t.Errorf("%d dumps, want 1", m.dumps)
	}
	m.cost = 0
	m.now = m.now.Add(time.Minute)
	if _, err := osd.New(c).Dump(t.Context()); err != nil {
		t.Errorf("error after the pause = %v, want none", err)
	}
}

func TestCallersCannotChangeTheSharedMap(t *testing.T) {
	_, c := newCostlyMon(0)
	first, _ := osd.New(c).Dump(t.Context())
	first.OSDs[0].ID = 7
	if second, err := osd.New(c).Dump(t.Context()); err != nil || second.OSDs[0].ID != 0 {
		t.Errorf("Dump = %v, %v; want osd.0", second, err)
	}
}

func TestDumpThatAlwaysTimesOutIsAskedForLessOften(t *testing.T) {
	m, c := newCostlyMon(90 * time.Second)
	for start := m.now; m.now.Sub(start) < time.Hour; m.now = m.now.Add(2 * time.Second) {
		_, _ = osd.Recent(t.Context(), ceph.Recently(c))
	}
	if m.dumps > 8 {
		t.Errorf("%d dumps in an hour, want at most 8", m.dumps)
	}
}
