package kit

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// A controller watches what it writes, such as its record. If something keeps undoing its actions, the event of each write would
// start the next reconcile at once, and the backoff would never apply. So such an event waits for the backoff. It is delayed
// and not dropped, because it also tells the controller that the cache has caught up.

// ownWrites remembers what the latest reconcile of each key has written.
type ownWrites struct {
	mu    sync.Mutex
	byKey map[Key]lastReconcile
}

type lastReconcile struct {
	// replaced holds the versions of the objects that it has overwritten; see versionOf. The version before a write identifies
	// the write's event, because the event may arrive before the response that has the new version.
	replaced []string
	// actions describes the actions of its plan.
	actions string
	// delay is its backoff if it has repeated the actions of the reconcile before. A workflow that advances has none.
	delay time.Duration
}

func versionOf(obj Object) string { return string(obj.GetUID()) + " " + obj.GetResourceVersion() }

// replacing records that the reconcile is about to overwrite an object. live may be nil.
func (p *run) replacing(live Object) {
	if live == nil {
		return
	}

	p.ownWrites.mu.Lock()
	defer p.ownWrites.mu.Unlock()
	p.replacedVersions = append(p.replacedVersions, versionOf(live))
	last := p.ownWrites.byKey[p.key]
	last.replaced = p.replacedVersions
	p.ownWrites.byKey[p.key] = last
}

// finished records the actions of a reconcile, and the backoff that follows it. It returns the delay that has applied to the
// events of its writes so far.
func (w *ownWrites) finished(key Key, actions string, backoff time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := w.byKey[key]
	next := lastReconcile{replaced: last.replaced, actions: actions}
	if actions == last.actions {
		next.delay = backoff
	}
	w.byKey[key] = next
	return last.delay
}

func (w *ownWrites) forget(key Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.byKey, key)
}

// delayOf returns how long the reconcile of a key waits after a version of an object was replaced.
func (w *ownWrites) delayOf(key Key, version string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := w.byKey[key]; slices.Contains(last.replaced, version) {
		return last.delay
	}
	return 0
}

// delayOwnWrites is an event handler under which the events of a controller's own writes wait for its backoff.
type delayOwnWrites struct {
	handler.EventHandler
	writes *ownWrites
}

// Update implements handler.EventHandler.
func (h delayOwnWrites) Update(ctx context.Context, e event.UpdateEvent, q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
	// A resync needs the real queue, in which it gets a low priority.
	if old := versionOf(e.ObjectOld); old != versionOf(e.ObjectNew) {
		q = delayingQueue{TypedRateLimitingInterface: q, writes: h.writes, version: old}
	}
	h.EventHandler.Update(ctx, e, q)
}

// delayingQueue receives the requests of one event, in which version was replaced.
type delayingQueue struct {
	workqueue.TypedRateLimitingInterface[reconcile.Request]
	writes  *ownWrites
	version string
}

// Add implements workqueue.TypedInterface.
func (q delayingQueue) Add(req reconcile.Request) {
	q.AddAfter(req, q.writes.delayOf(req.NamespacedName, q.version))
}
