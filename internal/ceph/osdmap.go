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

// This file caches the replies to queries that depend only on the OSD map, such as `osd dump` and `osd tree`. The cached
// reply to one query is a view, and sending the query to renew the view is a fetch.
//
// `osd dump` runs CRUSH for every PG on the thread that handles a mon's messages, which takes seconds with thousands
// of OSDs. So a view is normally fetched once per epoch of the map. A slow fetch also starts a pause, during which
// readers that can use an outdated reply get the cached one (see tolerance).

const (
	// idleFactor is the length of a pause as a multiple of the fetch's duration. A fetch of 1 s is followed by a pause
	// of 19 s, which leaves a mon 95 % of its time for other work.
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

// OSDMap is ReadOSDMap for plans. During the pause after a slow fetch it returns the reply of an earlier epoch, with
// current false. It does not do so if the operator has changed the map since that fetch, or if ctx comes from Unshared.
func (r Recent) OSDMap[T any](ctx context.Context, cmd Command) (value T, current bool, err error) {
	accepts := whilePaused
	if isUnshared(ctx) {
		accepts = onlyCurrent
	}
	value, held, err := readOSDMap[T](ctx, r.c, cmd, accepts)
	return value, err == nil && !held.Outdated, err
}

// HeldReply is Ceph's reply to a query of the OSD map, as the cache holds it. Out is shared and must not be modified.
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

// ignored decodes from any JSON value and keeps nothing. It is for readers that only want the raw reply.
type ignored struct{}

// UnmarshalJSON implements json.Unmarshaler.
func (*ignored) UnmarshalJSON([]byte) error { return nil }

// AwaitOSDMap waits until the fetches in progress have ended, or until ctx ends. A mon answers nothing else during
// a dump, so a command with a short timeout would wrongly find the mon unreachable.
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
		case view.lock <- struct{}{}:
			<-view.lock
		case <-ctx.Done():
			return
		}
	}
}

// osdMapViews holds the latest reply to each query of the OSD map.
type osdMapViews struct {
	mu sync.Mutex
	// views is keyed by the text of the query.
	views map[string]*osdMapView
	// events has the totals since the cache was created.
	events eventCounts
}

// eventCounts counts the events that the epoch alone does not reveal. The counts only grow, so comparing two
// copies tells whether such an event has happened between them.
type eventCounts struct {
	// outages counts the commands that the mons did not answer. After an outage the mons may have a rebuilt store,
	// in which a known epoch number stands for a different map.
	outages int
	// ownChanges counts the operator's own changes to the map, which a plan must see even during a pause.
	ownChanges int
	// fetches counts the successful fetches of all views.
	fetches int
}

// osdMapView is the latest reply to one query.
type osdMapView struct {
	// lock guards the other fields, and is held during a fetch so that one fetch serves all waiting readers.
	// It is a channel of capacity 1, so that a reader can stop waiting when its context ends.
	lock chan struct{}

	// out is the raw reply, or nil if there is none. decoded has its value for each type that a reader has requested.
	out     []byte
	decoded map[reflect.Type]any
	// epoch and eventsBeforeFetch were read just before the fetch, so out is at least as new as they are.
	epoch             int
	eventsBeforeFetch eventCounts
	// fetchNumber is eventCounts.fetches just after the fetch.
	fetchNumber int

	// currentAt is when out was last known to be current.
	currentAt time.Time
	// pausedUntil is zero unless the last fetch was slow.
	pausedUntil time.Time
	// lastErr is the error of the last fetch, or nil if that succeeded.
	lastErr        error
	failuresInARow int
}

func (m *osdMapViews) eventsSoFar() eventCounts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.events
}

// increment adds one to a field of m.events and returns the new count.
func (m *osdMapViews) increment(counter *int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	*counter++
	return *counter
}

// view returns the view of a query, which is empty at the first call.
func (m *osdMapViews) view(cmd Command) *osdMapView {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := cmd.String()
	if m.views[key] == nil {
		m.views[key] = &osdMapView{lock: make(chan struct{}, 1)}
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
	// onlyCurrent never accepts one. Safety checks read this way.
	onlyCurrent tolerance = iota
	// whilePaused accepts one during a pause, unless it predates a change by the operator. Plans read this way.
	whilePaused
	// whileSlow accepts one even after the pause, and so leaves slow fetches to the controllers. Reports read this way.
	whileSlow
)

// readOSDMap returns the cached reply to cmd if it is current or the reader tolerates its age, and otherwise fetches it.
// Without a Sharing there is no cache, and it always sends cmd.
func readOSDMap[T any](ctx context.Context, c Commander, cmd Command, accepts tolerance) (value T, _ HeldReply, _ error) {
	sharing := sharingOf(c)
	if sharing == nil {
		reply, err := c.Mon(ctx, cmd)
		value, err := decoded[T](cmd.Prefix, reply, err)
		return value, HeldReply{Out: reply.Out}, err
	}

	// `osd stat` is cheap and tells the mons' current epoch. Its duration estimates the network's share of a fetch.
	readStarted := sharing.Now()
	eventsBeforeRead := sharing.osdMap.eventsSoFar()
	stat, err := MonJSON[struct{ Epoch int }](ctx, c, Query("osd stat"))
	if err != nil {
		return value, HeldReply{}, err
	}
	roundTrip := sharing.Now().Sub(readStarted)

	view := sharing.osdMap.view(cmd)
	select {
	case view.lock <- struct{}{}:
		defer func() { <-view.lock }()
	case <-ctx.Done():
		return value, HeldReply{}, &UnreachableError{Prefix: cmd.Prefix, Err: ctx.Err()}
	}

	// The view can have a higher epoch than the mons have just reported, for two reasons. Another reader may have
	// fetched a newer map while this one waited. Otherwise the mons have a rebuilt store, and the cached reply is void.
	fetchedMeanwhile := view.fetchNumber > eventsBeforeRead.fetches
	storeRebuilt := stat.Epoch < view.epoch && !fetchedMeanwhile
	if storeRebuilt {
		view.out = nil
	}

	// A rebuilt store can also repeat the view's epoch, so epochs prove nothing across an outage.
	noOutageSinceFetch := view.eventsBeforeFetch.outages >= eventsBeforeRead.outages
	current := view.out != nil && noOutageSinceFetch && stat.Epoch <= view.epoch

	if !current && !view.usableWhileOutdated(accepts, sharing.Now(), eventsBeforeRead) {
		// No reader repeats a failed fetch during its pause.
		if view.paused(sharing.Now()) && view.lastErr != nil {
			return value, HeldReply{}, view.lastErr
		}

		// The mon finishes the work even if the caller gives up, so wait for the reply and cache it for the next reader.
		started := sharing.Now()
		reply, err := sharing.Mon(context.WithoutCancel(ctx), cmd.WithTimeout(fetchTimeout))
		value, err = decoded[T](cmd.Prefix, reply, err)
		view.recordFetch(sharing.Now(), sharing.Now().Sub(started)-roundTrip, err)
		if err != nil {
			return value, HeldReply{}, err
		}

		view.out = reply.Out
		view.decoded = map[reflect.Type]any{reflect.TypeFor[T](): value}
		view.epoch = stat.Epoch
		view.currentAt = readStarted
		view.eventsBeforeFetch = eventsBeforeRead
		view.fetchNumber = sharing.osdMap.increment(&sharing.osdMap.events.fetches)
		return value, HeldReply{Out: view.out}, nil
	}

	// The cached reply will do. It is decoded once for each type.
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
	view.currentAt = readStarted
	return value, HeldReply{Out: view.out}, nil
}

func (v *osdMapView) paused(now time.Time) bool { return now.Before(v.pausedUntil) }

// usableWhileOutdated reports whether a reader accepts the view's reply although it is not current.
func (v *osdMapView) usableWhileOutdated(accepts tolerance, now time.Time, eventsBeforeRead eventCounts) bool {
	if v.out == nil {
		return false
	}

	switch accepts {
	case whilePaused:
		hasOurChanges := v.eventsBeforeFetch.ownChanges >= eventsBeforeRead.ownChanges
		return v.paused(now) && hasOurChanges
	case whileSlow:
		// No controller renews the view in a standby operator, so a report does once the reply is too old.
		slow := !v.pausedUntil.IsZero()
		tooOld := !v.paused(now) && now.Sub(v.currentAt) > longestPause
		return slow && !tooOld
	}
	return false
}

// recordFetch records the result of a fetch that kept the mon busy for cost, and starts a pause if that was long.
//
// The pause after a failure is shorter, because the cause may have been just an election and nothing can be decided
// without the map. It grows with the square of the failures in a row (1, 4, 9 and 16 times the cost) up to
// idleFactor, so that a query that always times out does not keep the mon busy.
func (v *osdMapView) recordFetch(now time.Time, cost time.Duration, err error) {
	v.lastErr = err
	factor := time.Duration(idleFactor)
	if err == nil {
		v.failuresInARow = 0
	} else {
		v.failuresInARow++
		factor = min(factor, time.Duration(v.failuresInARow*v.failuresInARow))
	}

	v.pausedUntil = time.Time{}
	if cost >= negligibleCost {
		v.pausedUntil = now.Add(min(factor*cost, longestPause))
	}
}
