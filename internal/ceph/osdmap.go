package ceph

import (
	"context"
	"maps"
	"reflect"
	"slices"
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
	value, _, err := readOSDMap[T](ctx, c, cmd, onlyCurrent)
	return value, err
}

// RecentOSDMap is ReadOSDMap for plans. While a slow query is paused it returns an earlier reply, with current false,
// unless the operator has changed the map since.
func RecentOSDMap[T any](ctx context.Context, r Recent, cmd Command) (value T, current bool, err error) {
	accepts := whilePaused
	if ctx.Value(unsharedKey{}) != nil {
		accepts = onlyCurrent
	}
	value, held, err := readOSDMap[T](ctx, r.c, cmd, accepts)
	return value, err == nil && !held.Outdated, err
}

// HeldReply is Ceph's reply to a query of the OSD map. Out is shared and must not be modified.
type HeldReply struct {
	Out []byte
	// Outdated means that the map may have changed since. The reply was then last known to be current Age ago.
	Outdated bool
	Age      time.Duration
}

// HeldOSDMap is ReadOSDMap for reports to a user. If mayLag, it returns an outdated reply instead of repeating a slow
// query. It does send the query if no reply is held, or if nobody has renewed the reply for ten minutes.
func HeldOSDMap(ctx context.Context, c Commander, cmd Command, mayLag bool) (HeldReply, error) {
	accepts := onlyCurrent
	if mayLag {
		accepts = whileSlow
	}
	_, held, err := readOSDMap[ignored](ctx, c, cmd, accepts)
	return held, err
}

// ignored decodes from any JSON value.
type ignored struct{}

// UnmarshalJSON implements json.Unmarshaler.
func (*ignored) UnmarshalJSON([]byte) error { return nil }

// AwaitOSDMap returns when the queries of the OSD map that are under way have ended, or ctx has. A mon answers nothing
// else during a dump, so a command with a short timeout would take it for unreachable.
func AwaitOSDMap(ctx context.Context, c Commander) {
	sharing := sharingOf(c)
	if sharing == nil {
		return
	}

	sharing.osdMap.mu.Lock()
	views := slices.Collect(maps.Values(sharing.osdMap.views))
	sharing.osdMap.mu.Unlock()

	for _, view := range views {
		select {
		case view.turn <- struct{}{}:
			<-view.turn
		case <-ctx.Done():
			return
		}
	}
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

// osdMapView is the latest reply to one query.
type osdMapView struct {
	// turn is held while the other fields are used, so that one fetch serves all who wait for it.
	turn chan struct{}

	out     []byte
	decoded map[reflect.Type]any
	// epoch and counts are from just before out was fetched, and fetch is its number.
	epoch, fetch int
	counts       viewCounts
	// currentAt is when out was last known to be current.
	currentAt time.Time
	// pausedUntil is zero unless the last fetch was slow.
	pausedUntil time.Time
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

// tolerance says when a reader accepts the reply of an earlier epoch.
type tolerance int

const (
	onlyCurrent tolerance = iota
	// whilePaused is for plans, which must also see the operator's own changes.
	whilePaused
	// whileSlow is for reports, which leave a slow fetch to the controllers.
	whileSlow
)

func readOSDMap[T any](ctx context.Context, c Commander, cmd Command, accepts tolerance) (value T, _ HeldReply, _ error) {
	sharing := sharingOf(c)
	if sharing == nil {
		reply, err := c.Mon(ctx, cmd)
		value, err := decoded[T](cmd.Prefix, reply, err)
		return value, HeldReply{Out: reply.Out}, err
	}

	asked := sharing.Now()
	before := sharing.osdMap.counts()
	stat, err := MonJSON[struct{ Epoch int }](ctx, c, Query("osd stat"))
	if err != nil {
		return value, HeldReply{}, err
	}
	roundTrip := sharing.Now().Sub(asked)

	view := sharing.osdMap.view(cmd)
	select {
	case view.turn <- struct{}{}:
		defer func() { <-view.turn }()
	case <-ctx.Done():
		return value, HeldReply{}, &UnreachableError{Prefix: cmd.Prefix, Err: ctx.Err()}
	}

	// An epoch that has gone back means that the mons have a rebuilt store, unless the reply was fetched during the wait.
	fetchedMeanwhile := view.fetch > before.fetches
	wentBack := stat.Epoch < view.epoch && !fetchedMeanwhile
	if wentBack {
		view.out = nil
	}
	trusted := view.out != nil && view.counts.outages >= before.outages
	current := trusted && stat.Epoch <= view.epoch

	if !current && !view.mayLag(accepts, sharing.Now(), before) {
		if view.paused(sharing.Now()) && view.failure != nil {
			return value, HeldReply{}, view.failure
		}

		// The mon finishes the work even if the caller gives up, so the reply is awaited for the next one.
		started := sharing.Now()
		reply, err := sharing.Mon(context.WithoutCancel(ctx), cmd.WithTimeout(fetchTimeout))
		value, err = decoded[T](cmd.Prefix, reply, err)
		view.pause(sharing.Now(), sharing.Now().Sub(started)-roundTrip, err)
		if err != nil {
			return value, HeldReply{}, err
		}

		view.out = reply.Out
		view.decoded = map[reflect.Type]any{reflect.TypeFor[T](): value}
		view.epoch = stat.Epoch
		view.currentAt = asked
		view.counts = before
		view.fetch = sharing.osdMap.count(&sharing.osdMap.fetches)
		return value, HeldReply{Out: view.out}, nil
	}

	value, ok := view.decoded[reflect.TypeFor[T]()].(T)
	if !ok {
		value, err = Decode[T](cmd.Prefix, view.out)
		if err != nil {
			return value, HeldReply{}, err
		}
		view.decoded[reflect.TypeFor[T]()] = value
	}

	if !current {
		return value, HeldReply{Out: view.out, Outdated: true, Age: sharing.Now().Sub(view.currentAt)}, nil
	}
	view.currentAt = asked
	return value, HeldReply{Out: view.out}, nil
}

func (v *osdMapView) paused(now time.Time) bool { return now.Before(v.pausedUntil) }

// mayLag reports whether a reader accepts the view's reply although it is not current.
func (v *osdMapView) mayLag(accepts tolerance, now time.Time, before viewCounts) bool {
	if v.out == nil {
		return false
	}

	switch accepts {
	case whilePaused:
		hasOurChanges := v.counts.changes >= before.changes
		return v.paused(now) && hasOurChanges
	case whileSlow:
		// No controller renews the view in a standby operator, so a report does once the reply is too old.
		slow := !v.pausedUntil.IsZero()
		tooOld := !v.paused(now) && now.Sub(v.currentAt) > longestPause
		return slow && !tooOld
	}
	return false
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
