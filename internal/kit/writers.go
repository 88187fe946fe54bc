package kit

import (
	"context"
	"reflect"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// Writers serializes status writes by controllers that share an object, basing each write on the
// result of the previous one. Without it, concurrent controllers patch stale cached copies: over
// half the status writes for a new cluster conflicted, each after the API server had validated the
// whole object.
//
// It is only an optimization. Every write still carries a resourceVersion, and other processes may
// write at any time. An object's entry is dropped when its last running reconcile ends.
type Writers struct {
	mu    sync.Mutex
	locks map[types.UID]*statusLock
}

// statusLock serializes the status writes of one object.
type statusLock struct {
	// reconciles counts the running reconciles of the object. Writers.mu guards it.
	reconciles int
	// turn is the lock, which is held while the channel is full. Unlike a mutex, it lets a waiter give up.
	turn chan struct{}
	// latest is the result of the last write. Only the lock holder may use it.
	latest Object
}

// NewWriters creates a Writers for the controllers of one process.
func NewWriters() *Writers { return &Writers{locks: map[types.UID]*statusLock{}} }

// join registers a reconcile of the object and must be paired with leave. A nil Writers returns a
// nil lock, which never blocks.
func (w *Writers) join(uid types.UID) *statusLock {
	if w == nil {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	lock := w.locks[uid]
	if lock == nil {
		lock = &statusLock{turn: make(chan struct{}, 1)}
		w.locks[uid] = lock
	}
	lock.reconciles++
	return lock
}

// leave unregisters a reconcile.
func (w *Writers) leave(uid types.UID) {
	if w == nil {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	lock := w.locks[uid]
	lock.reconciles--
	if lock.reconciles == 0 {
		delete(w.locks, uid)
	}
}

// acquire waits for the lock or returns ctx's error. On success, call release.
func (l *statusLock) acquire(ctx context.Context) error {
	if l == nil {
		return nil
	}
	select {
	case l.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// release unlocks. written is the updated object, or nil if unknown.
func (l *statusLock) release(written Object) {
	if l == nil {
		return
	}
	if written != nil {
		l.latest = written
	}
	<-l.turn
}

// newest returns the newer of obj and the last written object. The caller must hold the lock.
func newest(lock *statusLock, obj Object) Object {
	if lock == nil || lock.latest == nil || lock.latest.GetUID() != obj.GetUID() {
		return obj
	}
	latest := lock.latest
	if reflect.TypeOf(latest) != reflect.TypeOf(obj) {
		return obj
	}
	order, err := resourceversion.CompareResourceVersion(latest.GetResourceVersion(), obj.GetResourceVersion())
	if err != nil || order <= 0 {
		return obj
	}
	return latest
}
