package kit

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// A requeue with a delay of at least slowPoll is a poll, and Options.PollGap limits the rate of polls. One with a
// delay of at least driftCheck is a routine check of a healthy object. These checks are limited separately, so that
// thousands of them do not hold up the poll of an object that is waiting for something.
const (
	slowPoll   = 30 * time.Second
	driftCheck = 5 * time.Minute
)

// fairQueue is a work queue in which namespaces take turns, each with a limited number of workers.
// Within a namespace, changed objects go before those that were only listed at startup, or are polled.
// "Changed" in this file means that a request has the default priority, and not handler.LowPriority.
type fairQueue struct {
	// TypedInterface is client-go's queue, which deduplicates requests. It supplies Get, Len and ShuttingDown.
	workqueue.TypedInterface[reconcile.Request]
	// TypedRateLimiter is the backoff after errors. It supplies When, Forget and NumRequeues.
	workqueue.TypedRateLimiter[reconcile.Request]
	// turns stores the requests of TypedInterface, and decides their order.
	turns *turns
	// onAdd is called whenever a request is ready for a worker.
	onAdd func()
	// slowPolls and driftChecks hold the polls that are due. They are nil if polls are not limited.
	slowPolls, driftChecks workqueue.TypedInterface[reconcile.Request]

	mu      sync.Mutex // guards delayed
	delayed map[reconcile.Request]*delay
}

// delay is a pending requeue.
type delay struct {
	timer *time.Timer
	due   time.Time
}

var _ priorityqueue.PriorityQueue[reconcile.Request] = &fairQueue{}

// newFairQueue returns the queue of the controller that opt describes.
func newFairQueue(opt Options, backoff workqueue.TypedRateLimiter[reconcile.Request], onAdd func()) *fairQueue {
	queue := &fairQueue{TypedRateLimiter: backoff, turns: newTurns(opt.PerNamespace), onAdd: onAdd, delayed: map[reconcile.Request]*delay{}}
	queue.TypedInterface = workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[reconcile.Request]{
		Name: opt.Name, Queue: queue.turns, Clock: gaugeClock{},
	})
	if opt.PollGap > 0 {
		queue.slowPolls = queue.newPolls(opt.PollGap)
		queue.driftChecks = queue.newPolls(opt.PollGap)
	}
	return queue
}

// gaugeInterval is how often a queue updates its gauges of unfinished work. It is shorter than usual scrape intervals.
// With client-go's 500 ms, the wake-ups of sixty queues would take half of the idle operator's CPU time.
const gaugeInterval = 10 * time.Second

// gaugeClock sets the period of a queue's only ticker, for which client-go has no option.
type gaugeClock struct{ clock.RealClock }

// NewTicker implements clock.WithTicker.
func (c gaugeClock) NewTicker(time.Duration) clock.Ticker {
	return c.RealClock.NewTicker(gaugeInterval)
}

// newPolls returns a queue whose requests move to q one at a time, with the namespaces taking turns.
func (q *fairQueue) newPolls(gap time.Duration) workqueue.TypedInterface[reconcile.Request] {
	storage := newTurns(1)
	polls := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[reconcile.Request]{Queue: storage})
	go func() {
		for req, shutdown := polls.Get(); !shutdown && !q.ShuttingDown(); req, shutdown = polls.Get() {
			storage.takeChanged(req) // only to drop the request's state
			storage.release(req.Namespace)
			polls.Done(req)
			q.add(req, false)
			<-time.After(gap)
		}
	}()
	return polls
}

// add queues a request now. A changed request goes before the unchanged ones of its namespace.
func (q *fairQueue) add(req reconcile.Request, changed bool) {
	if changed {
		q.turns.markChanged(req)
	}
	q.TypedInterface.Add(req)
	q.onAdd()
}

// Add implements workqueue.TypedInterface.
func (q *fairQueue) Add(req reconcile.Request) { q.add(req, true) }

// AddAfter implements workqueue.TypedDelayingInterface.
func (q *fairQueue) AddAfter(req reconcile.Request, after time.Duration) {
	q.AddWithOpts(priorityqueue.AddOpts{After: after}, req)
}

// AddRateLimited implements workqueue.TypedRateLimitingInterface.
func (q *fairQueue) AddRateLimited(req reconcile.Request) {
	q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, req)
}

// AddWithOpts implements priorityqueue.PriorityQueue. It knows two priorities: the default, and lower.
func (q *fairQueue) AddWithOpts(opts priorityqueue.AddOpts, reqs ...reconcile.Request) {
	for _, req := range reqs {
		after := opts.After
		changed := ptr.Deref(opts.Priority, 0) >= 0
		if opts.RateLimited {
			after = q.When(req)
		}

		switch {
		case after <= 0:
			q.add(req, changed)
		case after < slowPoll || q.slowPolls == nil:
			q.addLater(req, after, func() { q.add(req, changed) })
		case after < driftCheck:
			q.addLater(req, after, func() { q.slowPolls.Add(req) })
		default:
			q.addLater(req, after, func() { q.driftChecks.Add(req) })
		}
	}
}

// addLater calls add after a delay. A request has one pending requeue at most, and the earlier one wins.
func (q *fairQueue) addLater(req reconcile.Request, after time.Duration, add func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if pending := q.delayed[req]; pending != nil {
		if pending.due.After(now) && pending.due.Before(now.Add(after)) {
			return
		}
		pending.timer.Stop()
	}

	q.delayed[req] = &delay{timer: time.AfterFunc(after, add), due: now.Add(after)}
}

// GetWithPriority implements priorityqueue.PriorityQueue. It cancels a pending requeue, because the result of
// this reconcile replaces that of the last.
func (q *fairQueue) GetWithPriority() (req reconcile.Request, priority int, shutdown bool) {
	req, shutdown = q.Get()
	if shutdown || q.ShuttingDown() { // Get itself reports a shutdown only once the queue is empty
		return req, 0, true
	}
	if !q.turns.takeChanged(req) {
		priority = handler.LowPriority
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if pending := q.delayed[req]; pending != nil {
		pending.timer.Stop()
		delete(q.delayed, req)
	}
	return req, priority, false
}

// Done implements workqueue.TypedInterface. Freeing the worker may let the namespace's next request start. No idle worker is
// woken for it, because the calling worker asks for its next request at once.
func (q *fairQueue) Done(req reconcile.Request) {
	q.turns.release(req.Namespace)
	q.TypedInterface.Done(req)
}

// ShutDown implements workqueue.TypedInterface.
func (q *fairQueue) ShutDown() {
	q.TypedInterface.ShutDown()
	if q.slowPolls != nil {
		q.slowPolls.ShutDown()
		q.driftChecks.ShutDown()
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, d := range q.delayed {
		d.timer.Stop()
	}
}

// turns is the storage of a fairQueue. It implements workqueue.Queue, and hands out requests round-robin by namespace.
type turns struct {
	mu    sync.Mutex
	limit int // workers per namespace
	// due are the namespaces that have a request and may use another worker, in the order of their turns.
	due        []*backlog
	namespaces map[string]*backlog
	requests   map[reconcile.Request]*queued
}

func newTurns(limit int) *turns {
	return &turns{limit: limit, namespaces: map[string]*backlog{}, requests: map[reconcile.Request]*queued{}}
}

// backlog holds the requests of one namespace.
type backlog struct {
	changed, unchanged list.List // of reconcile.Request, oldest first
	running            int       // requests that workers are reconciling
	isDue              bool      // the backlog is in turns.due
}

func (b *backlog) len() int { return b.changed.Len() + b.unchanged.Len() }

// queued is the state of a request from when it is added until a worker takes it.
type queued struct {
	changed bool
	// element is the request's place in backlog.unchanged, or nil. Touch needs it to move the request.
	element *list.Element
}

// markChanged gives a request priority. The Push or Touch that follows puts it in the list of changed requests.
func (t *turns) markChanged(req reconcile.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requests[req] == nil {
		t.requests[req] = &queued{}
	}
	t.requests[req].changed = true
}

// takeChanged drops the state of a request that a worker has taken, and reports whether the request was marked as changed.
func (t *turns) takeChanged(req reconcile.Request) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.requests[req]
	delete(t.requests, req)
	return q != nil && q.changed
}

// Push implements workqueue.Queue.
func (t *turns) Push(req reconcile.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending := t.namespaces[req.Namespace]
	if pending == nil {
		pending = &backlog{}
		t.namespaces[req.Namespace] = pending
	}

	if state := t.requests[req]; state != nil && state.changed {
		pending.changed.PushBack(req)
	} else {
		t.requests[req] = &queued{element: pending.unchanged.PushBack(req)}
	}
	t.schedule(pending)
}

// Touch implements workqueue.Queue. It is called when a waiting request is added again. If the request has been marked as
// changed meanwhile, it moves to the list of changed requests.
func (t *turns) Touch(req reconcile.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.requests[req]
	pending := t.namespaces[req.Namespace]
	if state != nil && state.changed && state.element != nil {
		pending.changed.PushBack(pending.unchanged.Remove(state.element))
		state.element = nil
	}
}

// Len implements workqueue.Queue. It counts namespaces that are due, not requests. So it is zero, and workers wait, while
// every namespace with requests is at its limit.
func (t *turns) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.due)
}

// Pop implements workqueue.Queue.
func (t *turns) Pop() reconcile.Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending := t.due[0]
	t.due = slices.Delete(t.due, 0, 1)
	pending.isDue = false

	from := &pending.changed
	if from.Len() == 0 {
		from = &pending.unchanged
	}
	req := from.Remove(from.Front()).(reconcile.Request)

	pending.running++
	t.schedule(pending)
	return req
}

// release records that a worker has finished a request of the namespace.
func (t *turns) release(namespace string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.namespaces[namespace]
	b.running--
	if b.running == 0 && b.len() == 0 {
		delete(t.namespaces, namespace)
	}
	t.schedule(b)
}

// schedule puts a namespace at the end of the line if it has a request and may use another worker. The caller holds t.mu.
func (t *turns) schedule(b *backlog) {
	if !b.isDue && b.len() > 0 && b.running < t.limit {
		t.due = append(t.due, b)
		b.isDue = true
	}
}
