package kit

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
)

// Memo returns compute(), or its result from the previous reconcile of the same key if inputs is
// deeply equal to what it was then. compute must depend on nothing but inputs. Neither inputs nor the
// result may be modified afterwards. name and T identify the value. Outside a reconcile, Memo always
// computes.
//
// Use it in Observe for work that is repeated per OSD or node. Errors are not remembered.
func Memo[T any](ctx context.Context, name string, inputs any, compute func() (T, error)) (T, error) {
	id := memoID{name, reflect.TypeFor[T]()}

	// A dry run may reuse a value of the running controller.
	if borrowed, ok := ctx.Value(dryRunMemoKey{}).(*memo); ok {
		if entry := borrowed.peek(id); entry.value != nil && reflect.DeepEqual(entry.inputs, inputs) {
			return *entry.value.(*T), nil
		}
	}

	own, ok := ctx.Value(memoKey{}).(*memo)
	if !ok {
		return compute()
	}

	entry := own.entries[id]
	if entry == nil || !reflect.DeepEqual(entry.inputs, inputs) {
		own.computed.Add(1)
		value, err := compute()
		if err != nil {
			return value, err
		}
		entry = &memoEntry{value: &value}
	}

	own.mu.Lock()
	defer own.mu.Unlock()
	own.entries[id] = entry
	entry.inputs = inputs
	entry.used = true
	return *entry.value.(*T), nil
}

// pollPeriod is the longest time for which Unwatched reuses a result.
const pollPeriod = 30 * time.Second

// Unwatched limits a live read of objects that the cache omits, such as a user's or a previous
// operator's, so that a burst of events does not repeat it. The result is reused for up to 30 seconds,
// but not after a spec change or an effect of this controller. Never use it for a safety check.
func Unwatched[T any](ctx context.Context, name string, read func() (T, error)) (T, error) {
	m, ok := ctx.Value(memoKey{}).(*memo)
	if !ok {
		return read()
	}

	// The read is repeated when one of these three numbers changes.
	period := Now(ctx).Truncate(pollPeriod).Unix()
	return Memo(ctx, name, [3]int64{m.generation, m.reconcilesWithEffects, period}, read)
}

// Context keys for a *memo.
type (
	// memoKey holds the memo of a reconcile.
	memoKey struct{}
	// dryRunMemoKey holds the running controller's memo during a dry run. Memo reuses its values, but stores none.
	// Unwatched ignores it and reads again, because the dry run may see other objects.
	dryRunMemoKey struct{}
)

// Memos holds what the controllers of one process remember with Memo. The zero value is usable.
type Memos struct {
	all      sync.Map // memoOwner to *memo
	computed atomic.Int64
}

// memoOwner is one key of one controller.
type memoOwner struct {
	controller string
	key        Key
}

// Computed returns how often a reconcile has found no value to reuse. Tests of cost compare it.
func (m *Memos) Computed() int { return int(m.computed.Load()) }

// memo holds the remembered values of one key.
type memo struct {
	// mu guards changes to entries against dry runs. Reconciles of a key never overlap.
	mu      sync.Mutex
	entries map[memoID]*memoEntry

	// uid and generation are the primary resource's. A resource that is created again gets a new memo.
	uid        types.UID
	generation int64
	// reconcilesWithEffects lets Unwatched notice that the controller has changed something.
	reconcilesWithEffects int64
	// computed points to Memos.computed, which all memos share.
	computed *atomic.Int64
}

func (m *memo) peek(id memoID) memoEntry {
	m.mu.Lock()
	defer m.mu.Unlock()
	return ptr.Deref(m.entries[id], memoEntry{})
}

// memoID identifies a value by the name and the result type of its Memo call.
type memoID struct {
	name string
	of   reflect.Type
}

type memoEntry struct {
	inputs, value any
	used          bool // by the current reconcile
}

// workWithMemo is work with the key's memo. Afterwards it drops the values that were not used.
func (p *run) workWithMemo(ctx context.Context) runResult {
	key := memoOwner{p.opt.Name, p.key}
	stored, _ := p.env.Memos.all.Load(key)
	own, ok := stored.(*memo)
	if !ok || own.uid != p.obj.GetUID() {
		own = &memo{uid: p.obj.GetUID(), entries: map[memoID]*memoEntry{}, computed: &p.env.Memos.computed}
	}
	own.generation = p.obj.GetGeneration()

	result := p.work(context.WithValue(ctx, memoKey{}, own))
	if p.effectCount > 0 {
		own.reconcilesWithEffects++
	}

	own.mu.Lock()
	defer own.mu.Unlock()
	for id, entry := range own.entries {
		if !entry.used {
			delete(own.entries, id)
		}
		entry.used = false
	}

	if len(own.entries) > 0 {
		p.env.Memos.all.Store(key, own)
	} else {
		p.env.Memos.all.Delete(key)
	}
	return result
}
