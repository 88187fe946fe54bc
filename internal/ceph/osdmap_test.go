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
	// cost is how long a dump takes. The dump gets no answer if that exceeds the command's timeout.
	cost time.Duration
	// While down is set, no command gets an answer.
	down bool
	// The map has one OSD, whose up_from is the epoch, and one pool.
	epoch int
	pool  string
	// dumps counts the dumps, and busy is their total cost.
	dumps int
	busy  time.Duration
}

// newCostlyMon returns a mon at epoch 10 with the pool "old", and a cache in front of it that uses the mon's clock.
func newCostlyMon(cost time.Duration) (*costlyMon, *ceph.Sharing) {
	mon := &costlyMon{now: time.Unix(0, 0), cost: cost, epoch: 10, pool: "old"}
	shared := ceph.NewSharing(ceph.Func(mon.do))
	shared.Now = func() time.Time {
		mon.mu.Lock()
		defer mon.mu.Unlock()
		return mon.now
	}
	return mon, shared
}

func (mon *costlyMon) do(ctx context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	mon.mu.Lock()
	defer mon.mu.Unlock()
	unanswered := &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
	if mon.down || ctx.Err() != nil {
		return ceph.Reply{}, unanswered
	}
	out := fmt.Sprintf(`[{"osd":0,"up_from":%d}]`, mon.epoch)
	switch cmd.Prefix {
	case "osd stat":
		out = fmt.Sprintf(`{"epoch":%d}`, mon.epoch)
	case "osd dump":
		mon.dumps++
		mon.busy += mon.cost
		mon.now = mon.now.Add(min(mon.cost, cmp.Or(cmd.Timeout, ceph.DefaultTimeout)))
		if mon.cost > cmp.Or(cmd.Timeout, ceph.DefaultTimeout) {
			return ceph.Reply{}, unanswered
		}
		out = fmt.Sprintf(`{"epoch":%d,"osds":%s,"pools":[{"pool_name":%q}]}`, mon.epoch, out, mon.pool)
	}
	return ceph.Reply{Out: []byte(out)}, nil
}

func TestOneDumpPerEpoch(t *testing.T) {
	mon, cache := newCostlyMon(0)
	for epoch := 1; epoch <= 3; epoch++ {
		mon.epoch++
		mon.now = mon.now.Add(time.Minute)
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				live, liveErr := osd.New(ceph.WithTimeout(cache, time.Second)).Dump(t.Context())
				recent, recentErr := osd.Recent(t.Context(), ceph.Recently(cache))
				pools, poolErr := pool.Recent(t.Context(), ceph.Recently(cache))
				if live.Epoch != mon.epoch || recent.Epoch != mon.epoch || len(pools.Pools) != 1 {
					t.Errorf("read %v, %v and %v (%v, %v, %v), want epoch %d", live, recent, pools, liveErr, recentErr, poolErr, mon.epoch)
				}
			})
		}
		readers.Wait()
		if mon.dumps != epoch {
			t.Fatalf("%d dumps in %d epochs, want one in each", mon.dumps, epoch)
		}
	}
}

// The costs are those of osdmaptool for 1,000 and 3,000 OSDs.
func TestSlowDumpIsPaused(t *testing.T) {
	for _, cost := range []time.Duration{time.Second, 8 * time.Second, 22 * time.Second} {
		mon, cache := newCostlyMon(cost)
		for start := mon.now; mon.now.Sub(start) < time.Hour; mon.now = mon.now.Add(2 * time.Second) {
			mon.epoch++
			got, err := osd.Recent(t.Context(), ceph.Recently(cache))
			if err != nil || got.OSDs[0].UpFrom != mon.epoch {
				t.Fatalf("Recent = %v, %v; want the OSDs of epoch %d", got, err, mon.epoch)
			}
		}
		if mon.busy > 3*time.Minute+cost || mon.busy < 2*time.Minute {
			t.Errorf("dumps of %v took %v of an hour, want a little under a twentieth", cost, mon.busy)
		}
	}
}

// A slow dump starts a pause, and then the pool "old" is renamed to "new". Only an ordinary plan may still see "old".
func TestPauseEndsForThoseWhoNeedTheMap(t *testing.T) {
	recent := func(ctx context.Context, cache *ceph.Sharing) (osd.Map, error) {
		return osd.Recent(ctx, ceph.Recently(cache))
	}
	for name, test := range map[string]struct {
		read func(context.Context, *costlyMon, *ceph.Sharing) (osd.Map, error)
		want string
	}{
		"a plan": {want: "old", read: func(ctx context.Context, _ *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			return recent(ctx, cache)
		}},
		"a guard": {want: "new", read: func(ctx context.Context, _ *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			return osd.New(cache).Dump(ctx)
		}},
		"a plan that is checked again": {want: "new", read: func(ctx context.Context, _ *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			return recent(ceph.Unshared(ctx), cache)
		}},
		"a plan after the operator's change": {want: "new", read: func(ctx context.Context, _ *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			_ = osd.Out(0).Do(ctx, cache)
			return recent(ctx, cache)
		}},
		"a plan after a tool has run": {want: "new", read: func(ctx context.Context, _ *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			ceph.Recently(cache).Invalidate()
			return recent(ctx, cache)
		}},
		"a store that has gone back": {want: "new", read: func(ctx context.Context, mon *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			mon.epoch = 3
			return recent(ctx, cache)
		}},
		"a rebuilt store that repeats the epoch": {want: "new", read: func(ctx context.Context, mon *costlyMon, cache *ceph.Sharing) (osd.Map, error) {
			mon.down = true
			_, _ = cache.Mon(ctx, ceph.Query("status"))
			mon.down = false
			mon.epoch = 10
			return osd.New(cache).Dump(ctx)
		}},
	} {
		mon, cache := newCostlyMon(5 * time.Second)
		if _, err := recent(t.Context(), cache); err != nil {
			t.Fatal(err)
		}
		mon.epoch++
		mon.pool = "new"
		if got, err := test.read(t.Context(), mon, cache); err != nil || got.Pools[0].Name != test.want {
			t.Errorf("%s read %v, %v; want pool %s", name, got.Pools, err, test.want)
		}
	}
}

func TestDumpThatTimesOutIsNotRepeatedAtOnce(t *testing.T) {
	mon, cache := newCostlyMon(90 * time.Second)
	for range 10 {
		if _, err := osd.New(cache).Dump(t.Context()); !ceph.Unreachable(err) {
			t.Fatalf("error = %v, want a timeout", err)
		}
	}
	if mon.dumps != 1 {
		t.Errorf("%d dumps, want 1", mon.dumps)
	}
	mon.cost = 0
	mon.now = mon.now.Add(time.Minute)
	if _, err := osd.New(cache).Dump(t.Context()); err != nil {
		t.Errorf("error after the pause = %v, want none", err)
	}
}

func TestCallersCannotChangeTheSharedMap(t *testing.T) {
	_, cache := newCostlyMon(0)
	first, _ := osd.New(cache).Dump(t.Context())
	first.OSDs[0].ID = 7
	if second, err := osd.New(cache).Dump(t.Context()); err != nil || second.OSDs[0].ID != 0 {
		t.Errorf("Dump = %v, %v; want osd.0", second, err)
	}
}

func TestDumpThatAlwaysTimesOutIsAskedForLessOften(t *testing.T) {
	mon, cache := newCostlyMon(90 * time.Second)
	for start := mon.now; mon.now.Sub(start) < time.Hour; mon.now = mon.now.Add(2 * time.Second) {
		_, _ = osd.Recent(t.Context(), ceph.Recently(cache))
	}
	if mon.dumps > 8 {
		t.Errorf("%d dumps in an hour, want at most 8", mon.dumps)
	}
}
