package kittest

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// informers turns the changes of a store into reconciles, through the controllers' own watches.
type informers struct {
	r     *running
	store *Store
	omits func(client.Object) bool
	kinds []*informer
}

// informer watches one kind.
type informer struct {
	gk schema.GroupKind
	// empty is an object of the Go type that the watches expect.
	empty    client.Object
	handlers []handler
	// delivered is the state that the handlers have seen.
	delivered *kindOf
}

type handler struct {
	kit.Watch
	controller string
}

// startInformers starts the watches of a new process. Their first delivery has every existing object.
func startInformers(ctx context.Context, r *running, store *Store, omits func(client.Object) bool) (*informers, error) {
	all := &informers{r: r, store: store, omits: omits}
	for _, runner := range r.runners {
		watches, err := runner.Watches()
		if err != nil {
			return nil, fmt.Errorf("listing the watches of %s: %w", runner.Name, err)
		}
		for _, w := range watches {
			gvk, err := apiutil.GVKForObject(w.Object, store.scheme)
			if err != nil {
				return nil, err
			}
			i := slices.IndexFunc(all.kinds, func(k *informer) bool {
				return k.gk == gvk.GroupKind() && reflect.TypeOf(k.empty) == reflect.TypeOf(w.Object)
			})
			if i < 0 {
				i, all.kinds = len(all.kinds), append(all.kinds, &informer{gk: gvk.GroupKind(), empty: w.Object})
			}
			all.kinds[i].handlers = append(all.kinds[i].handlers, handler{w, runner.Name})
		}
		// This stands in for Options.Sources.
		keys, err := runner.Keys(ctx, r.keyReader())
		if err != nil {
			return nil, fmt.Errorf("finding the keys of %s: %w", runner.Name, err)
		}
		for _, key := range keys {
			r.due[workItem{runner.Name, key}] = r.clock.Now()
		}
	}
	return all, nil
}

// advance lets a lagging cache move on in the kinds that no controller reads.
func (all *informers) advance() {
	all.store.mu.Lock()
	defer all.store.mu.Unlock()
	for _, k := range all.kinds {
		if c := all.r.w.Cache; c != nil && c.current(k.gk) != all.store.objects[k.gk] {
			c.view(k.gk)
		}
	}
}

// deliver passes the changes since its last call to the watches, and reports whether a key became due.
func (all *informers) deliver(ctx context.Context) (triggered bool, err error) {
	for _, k := range all.kinds {
		all.store.mu.Lock()
		was, now := k.delivered, all.store.objects[k.gk]
		if c := all.r.w.Cache; c != nil && now != was {
			now = c.current(k.gk)
		}
		all.store.mu.Unlock()
		k.delivered = now
		for _, key := range changedKeys(was, now) {
			old, err := all.cachedForm(was.get(key), k.empty)
			if err != nil {
				return false, err
			}
			current, err := all.cachedForm(now.get(key), k.empty)
			if err != nil {
				return false, err
			}
			for _, h := range k.handlers {
				for _, obj := range h.accepted(old, current) {
					for _, key := range h.Map(kube.AcceptUnreadable(ctx), all.r.keyReader(), obj) {
						all.r.due[workItem{h.controller, key}], triggered = all.r.clock.Now(), true
					}
				}
			}
		}
	}
	return triggered, nil
}

func changedKeys(was, now *kindOf) (keys []types.NamespacedName) {
	if was == now {
		return nil
	}
	for _, v := range was.all() {
		if now.get(v.key) == nil {
			keys = append(keys, v.key)
		}
	}
	for _, v := range now.all() {
		if was.get(v.key) != v {
			keys = append(keys, v.key)
		}
	}
	return keys
}

// cachedForm returns an object as the operator's cache holds it, or nil.
func (all *informers) cachedForm(v *version, like client.Object) (client.Object, error) {
	if v == nil {
		return nil, nil
	}
	obj, err := v.as(reflect.TypeOf(like).Elem(), true)
	if err != nil || all.omits(obj) {
		return nil, err
	}
	return obj, nil
}

// accepted returns the objects to map for a change. Either may be nil.
func (h handler) accepted(old, current client.Object) (objs []client.Object) {
	if old != nil && current != nil && old.GetUID() == current.GetUID() {
		if h.When.Update(event.UpdateEvent{ObjectOld: old, ObjectNew: current}) {
			return []client.Object{old, current}
		}
		return nil
	}
	if old != nil && h.When.Delete(event.DeleteEvent{Object: old}) {
		objs = append(objs, old)
	}
	if current != nil && h.When.Create(event.CreateEvent{Object: current}) {
		objs = append(objs, current)
	}
	return objs
}
