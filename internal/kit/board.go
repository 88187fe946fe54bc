package kit

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"
)

// BoardEntry records the wait or failure of one key of one controller.
type BoardEntry struct {
	Controller string
	// Ready is the type of the controller's ready condition, or "" if it has none.
	Ready string
	Key   Key
	// Owner is the primary resource.
	Owner Key
	Wait  Wait
	// Err is the error text if the reconcile failed, in which case Wait is empty.
	Err string
	// Terminal is true if only a spec change can fix the error.
	Terminal bool
	// Since is when this reason was first seen by this process.
	Since time.Time
}

// Board is an in-memory table of all keys that are waiting or failing. It is only a cache: each
// reconcile rewrites its entry, so it refills after a restart. Controllers with many keys per
// primary resource (OSDs, nodes) publish here, and the resource's own controller aggregates the
// entries into its status.
type Board struct {
	mu    sync.Mutex
	lines map[boardKey]BoardEntry
	// changed callbacks run outside the lock when an entry is added, removed or changed.
	changed []func(owner Key)
}

type boardKey struct {
	controller string
	key        Key
}

// NewBoard creates an empty board.
func NewBoard() *Board { return &Board{lines: map[boardKey]BoardEntry{}} }

// OnChange registers f to be called with the primary resource's key whenever an entry is added,
// removed or changed. f must not block.
func (b *Board) OnChange(f func(owner Key)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.changed = append(b.changed, f)
}

// Of returns the entries of one primary resource, sorted by controller and key. A nil Board has
// none.
func (b *Board) Of(owner Key) []BoardEntry {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var lines []BoardEntry
	for _, l := range b.lines {
		if l.Owner == owner {
			lines = append(lines, l)
		}
	}
	slices.SortFunc(lines, func(x, y BoardEntry) int {
		return cmp.Or(cmp.Compare(x.Controller, y.Controller), cmp.Compare(x.Key.String(), y.Key.String()))
	})
	return lines
}

// Source enqueues a primary resource whenever its entries change. Add it to Options.Sources of the
// controller that reads the board.
func (b *Board) Source() source.Source {
	return source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		b.OnChange(func(owner Key) { queue.Add(reconcile.Request{NamespacedName: owner}) })
		return nil
	})
}

// put stores the entry of a waiting or failing key.
func (b *Board) put(l BoardEntry) {
	if b == nil {
		return
	}
	k := boardKey{l.Controller, l.Key}
	b.mu.Lock()
	old, had := b.lines[k]
	if had && old.Wait.Reason == l.Wait.Reason && old.Err == l.Err {
		l.Since = old.Since
	}
	b.lines[k] = l
	fs := b.changed
	b.mu.Unlock()
	if had && old == l {
		return
	}
	for _, f := range fs {
		f(l.Owner)
	}
}

// drop removes the entry of a key that succeeded or was deleted.
func (b *Board) drop(controller string, key Key) {
	if b == nil {
		return
	}
	k := boardKey{controller, key}
	b.mu.Lock()
	old, had := b.lines[k]
	delete(b.lines, k)
	fs := b.changed
	b.mu.Unlock()
	if !had {
		return
	}
	for _, f := range fs {
		f(old.Owner)
	}
}
