package kit

import (
	"container/list"
	"slices"
	"sync"

	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// fairQueue is a work queue in which namespaces take turns, each with a limited number of workers.
// Within a namespace, changed objects go before those that were only listed at startup.
type fairQueue struct {
	workqueue.TypedRateLimitingInterface[reconcile.Request]
	turns *turns
}

var _ priorityqueue.PriorityQueue[reconcile.Request] = fairQueue{}

func newFairQueue(name string, backoff workqueue.TypedRateLimiter[reconcile.Request], perNamespace int) fairQueue {
	t := &turns{limit: perNamespace, namespaces: map[string]*backlog{}, requests: map[reconcile.Request]*queued{}}
	queue := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[reconcile.Request]{Name: name, Queue: t})
	delaying := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[reconcile.Request]{Name: name, Queue: queue})
	config := workqueue.TypedRateLimitingQueueConfig[reconcile.Request]{DelayingQueue: delaying}
	return fairQueue{workqueue.NewTypedRateLimitingQueueWithConfig(backoff, config), t}
}

// Add implements workqueue.TypedInterface.
func (q fairQueue) Add(req reconcile.Request) { q.AddWithOpts(priorityqueue.AddOpts{}, req) }

// AddWithOpts implements priorityqueue.PriorityQueue. It knows two priorities: the default, and lower.
func (q fairQueue) AddWithOpts(o priorityqueue.AddOpts, reqs ...reconcile.Request) {
	for _, req := range reqs {
		if ptr.Deref(o.Priority, 0) >= 0 {
			q.turns.markChanged(req)
		}
		if o.RateLimited {
			q.AddRateLimited(req)
		} else {
			q.AddAfter(req, o.After)
		}
	}
}

// GetWithPriority implements priorityqueue.PriorityQueue.
func (q fairQueue) GetWithPriority() (req reconcile.Request, priority int, shutdown bool) {
	if req, shutdown = q.Get(); shutdown || q.ShuttingDown() { // Get would hand out the whole backlog first
		return req, 0, true
	}
	if !q.turns.takeChanged(req) {
		priority = handler.LowPriority
	}
	return req, priority, false
}

// Done implements workqueue.TypedInterface. The calling worker then gets the namespace's next request,
// so no other needs waking.
func (q fairQueue) Done(req reconcile.Request) {
	q.turns.release(req.Namespace)
	q.TypedRateLimitingInterface.Done(req)
}

// turns is the storage of a fairQueue. It implements workqueue.Queue.
type turns struct {
	mu    sync.Mutex
	limit int
	// due are the namespaces that have a request and may use another worker, in the order of their turns.
	due        []*backlog
	namespaces map[string]*backlog
	requests   map[reconcile.Request]*queued
}

// backlog holds the requests of one namespace.
type backlog struct {
	changed, unchanged list.List
	running            int
	isDue              bool
}

func (b *backlog) len() int { return b.changed.Len() + b.unchanged.Len() }

// queued is the state of a request that has changed, or that is in its backlog's list of unchanged ones.
type queued struct {
	changed bool
	element *list.Element
}

func (t *turns) markChanged(req reconcile.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requests[req] == nil {
		t.requests[req] = &queued{}
	}
	t.requests[req].changed = true
}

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
	b := t.namespaces[req.Namespace]
	if b == nil {
		b = &backlog{}
		t.namespaces[req.Namespace] = b
	}
	if q := t.requests[req]; q != nil && q.changed {
		b.changed.PushBack(req)
	} else {
		t.requests[req] = &queued{element: b.unchanged.PushBack(req)}
	}
	t.schedule(b)
}

// Touch implements workqueue.Queue. It is called when a waiting request is added again.
func (t *turns) Touch(req reconcile.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q, b := t.requests[req], t.namespaces[req.Namespace]; q != nil && q.changed && q.element != nil {
		b.changed.PushBack(b.unchanged.Remove(q.element))
		q.element = nil
	}
}

// Len implements workqueue.Queue. It is zero while no request may start.
func (t *turns) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.due)
}

// Pop implements workqueue.Queue.
func (t *turns) Pop() reconcile.Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.due[0]
	t.due, b.isDue = slices.Delete(t.due, 0, 1), false
	from := &b.changed
	if from.Len() == 0 {
		from = &b.unchanged
	}
	req := from.Remove(from.Front()).(reconcile.Request)
	b.running++
	t.schedule(b)
	return req
}

func (t *turns) release(namespace string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.namespaces[namespace]
	if b.running--; b.running == 0 && b.len() == 0 {
		delete(t.namespaces, namespace)
	}
	t.schedule(b)
}

func (t *turns) schedule(b *backlog) {
	if !b.isDue && b.len() > 0 && b.running < t.limit {
		t.due, b.isDue = append(t.due, b), true
	}
}
