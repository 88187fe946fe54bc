package ceph

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"time"
)

// `osd dump` runs CRUSH for every PG on the thread that handles a mon's messages, which takes seconds with thousands
// of OSDs. So a view of the OSD map is fetched once per epoch, and less often if that is slow.
const (
	// idleFactor is how many times its cost a view is not fetched again, which leaves a mon 95 % of its time.
	idleFactor = 19
	// A fetch below negligibleCost starts no pause, and no pause exceeds longestPause.
	negligibleCost = 100 * time.Millisecond
	longestPause   = 10 * time.Minute
	// fetchTimeout is the longest that librados waits. Giving up sooner would not spare the mon the work: a dump of
	// 3,000 OSDs on 300 hosts without racks took a real mon 22 s.
	fetchTimeout = time.Minute
)

// ReadOSDMap returns the reply to a query that depends only on the OSD map, such as `osd dump`. Through a Sharing it
// first asks for the epoch, and reuses the reply of that epoch, which is as good as a live read. The value is then
// shared and must not be modified.
func ReadOSDMap[T any](ctx context.Context, c Commander, cmd Command) (T, error) {
	value, _, err := readOSDMap[T](ctx, c, cmd, false)
	return value, err
}

// RecentOSDMap is ReadOSDMap for plans. While a slow query is paused it returns an earlier reply, with current false,
// unless the operator has changed the map since.
func RecentOSDMap[T any](ctx context.Context, r Recent, cmd Command) (value T, current bool, err error) {
	return readOSDMap[T](ctx, r.c, cmd, ctx.Value(unsharedKey{}) == nil)
}

// osdMapViews holds the latest reply to each query of the OSD map.
type osdMapViews struct {
	mu    sync.Mutex
	views map[string]*osdMapView
	// outages counts the commands that the mons did not answer. They may come back with a rebuilt store, which
	// repeats epochs. changes counts the operator's own changes to the map.
	outages, changes int
	// fetches numbers the replies.
	fetches int
}

type osdMapView struct {
	// turn is held while the other fields are used, so that one fetch serves all who wait for it.
	turn chan struct{}

	out     []byte
	decoded map[reflect.Type]any
	// epoch and counts are from just before out was fetched, and fetch is its number.
	epoch, fetch int
	counts       viewCounts
	pausedUntil  time.Time
	// failure is the error of the fetch that started the pause, if any, and failures counts those in a row.
	failure  error
	failures int
}

type viewCounts struct{ outages, changes, fetches int }

func (m *osdMapViews) counts() viewCounts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return viewCounts{m.outages, m.changes, m.fetches}
}

func (m *osdMapViews) count(counter *int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	*counter++
	return *counter
}

func (m *osdMapViews) view(cmd Command) *osdMapView {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := cmd.String()
	if m.views[key] == nil {
		m.views[key] = &osdMapView{turn: make(chan struct{}, 1)}
	}
	return m.views[key]
}

// changesOSDMap reports whether a command that is not read-only may change pools, flags or OSDs.
func changesOSDMap(cmd Command) bool {
	subject, _, _ := strings.Cut(cmd.Prefix, " ")
	return subject == "osd" || subject == "fs" || subject == "mon" || subject == "nfs"
}

// sharingOf returns the Sharing behind a Commander, or nil.
func sharingOf(c Commander) *Sharing {
	if t, ok := c.(withTimeout); ok {
		return sharingOf(t.next)
	}
	s, _ := c.(*Sharing)
	return s
}

func readOSDMap[T any](ctx context.Context, c Commander, cmd Command, mayLag bool) (value T, current bool, _ error) {
	s := sharingOf(c)
	if s == nil {
		value, err := MonJSON[T](ctx, c, cmd)
		return value, true, err
	}
	asked := s.Now()
	before := s.osdMap.counts()
	stat, err := MonJSON[struct{ Epoch int }](ctx, c, Query("osd stat"))
	if err != nil {
		return value, false, err
	}
	roundTrip := s.Now().Sub(asked)

	v := s.osdMap.view(cmd)
	select {
	case v.turn <- struct{}{}:
		defer func() { <-v.turn }()
	case <-ctx.Done():
		return value, false, &UnreachableError{Prefix: cmd.Prefix, Err: ctx.Err()}
	}
	fetchedMeanwhile := v.fetch > before.fetches
	wentBack := stat.Epoch < v.epoch && !fetchedMeanwhile
	if wentBack {
		v.out = nil
	}
	trusted := v.out != nil && v.counts.outages >= before.outages
	current = trusted && stat.Epoch <= v.epoch
	paused := s.Now().Before(v.pausedUntil)
	hasOurChanges := v.out != nil && v.counts.changes >= before.changes
	lagIsAcceptable := mayLag && paused && hasOurChanges
	if !current && !lagIsAcceptable {
		if paused && v.failure != nil {
			return value, false, v.failure
		}
		// The mon finishes the work even if the caller gives up, so the reply is awaited for the next one.
		started := s.Now()
		reply, err := s.Mon(context.WithoutCancel(ctx), cmd.WithTimeout(fetchTimeout))
		value, err = decoded[T](cmd.Prefix, reply, err)
		v.pause(s.Now(), s.Now().Sub(started)-roundTrip, err)
		if err != nil {
			return value, false, err
		}
		v.out = reply.Out
		v.decoded = map[reflect.Type]any{reflect.TypeFor[T](): value}
		v.epoch = stat.Epoch
		v.counts = before
		v.fetch = s.osdMap.count(&s.osdMap.fetches)
		return value, true, nil
	}
	value, ok := v.decoded[reflect.TypeFor[T]()].(T)
	if !ok {
		if value, err = Decode[T](cmd.Prefix, v.out); err != nil {
			return value, false, err
		}
		v.decoded[reflect.TypeFor[T]()] = value
	}
	return value, current, nil
}

// pause follows a fetch. One that has failed is at first paused only for as long as it took: it may have met an
// election, and nothing can be decided without it.
func (v *osdMapView) pause(now time.Time, cost time.Duration, err error) {
	v.failure = err
	factor := time.Duration(idleFactor)
	if err == nil {
		v.failures = 0
	} else {
		v.failures++
		factor = min(factor, time.Duration(v.failures*v.failures))
	}
	v.pausedUntil = time.Time{}
	if cost >= negligibleCost {
		v.pausedUntil = now.Add(min(factor*cost, longestPause))
	}
}
