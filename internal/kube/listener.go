package kube

import (
	"sync"

	toolscache "k8s.io/client-go/tools/cache"
)

// oneListener is an informer that calls all its event handlers in turn, from one listener.
//
// By default, client-go gives each handler its own listener, with two goroutines and a buffer. That adds up: the
// controllers add about 650 handlers, and each watched namespace has its own informers.
//
// Handlers only fill queues, so no handler has to wait long for the others. Handlers cannot be removed.
type oneListener struct {
	toolscache.SharedIndexInformer

	mu       sync.Mutex
	handlers []toolscache.ResourceEventHandler
	// registration is that of the oneListener itself, the only handler that the embedded informer knows.
	// It is nil until the first handler is added.
	registration toolscache.ResourceEventHandlerRegistration
}

// AddEventHandlerWithOptions implements toolscache.SharedInformer. The options of the first handler apply to all.
func (l *oneListener) AddEventHandlerWithOptions(
	handler toolscache.ResourceEventHandler, opts toolscache.HandlerOptions,
) (_ toolscache.ResourceEventHandlerRegistration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.registration == nil {
		l.registration, err = l.SharedIndexInformer.AddEventHandlerWithOptions(l, opts)
		if err != nil {
			return nil, err
		}
	} else {
		// A later handler has missed the events so far, so it gets an add event for each cached object.
		// The store is ahead of the listener, so the handler may get an event twice, but misses none.
		for _, obj := range l.GetStore().List() {
			handler.OnAdd(obj, true)
		}
	}

	l.handlers = append(l.handlers, handler)
	return l.registration, nil
}

func (l *oneListener) each(call func(toolscache.ResourceEventHandler)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.handlers {
		call(h)
	}
}

// OnAdd implements toolscache.ResourceEventHandler.
func (l *oneListener) OnAdd(obj any, initial bool) {
	l.each(func(h toolscache.ResourceEventHandler) { h.OnAdd(obj, initial) })
}

// OnUpdate implements toolscache.ResourceEventHandler.
func (l *oneListener) OnUpdate(before, after any) {
	l.each(func(h toolscache.ResourceEventHandler) { h.OnUpdate(before, after) })
}

// OnDelete implements toolscache.ResourceEventHandler.
func (l *oneListener) OnDelete(obj any) {
	l.each(func(h toolscache.ResourceEventHandler) { h.OnDelete(obj) })
}
