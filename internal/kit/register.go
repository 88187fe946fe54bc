package kit

import (
	"context"
	"fmt"
	"runtime/debug"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kube"
)

// EnvOf creates the Env of a manager: cached client, uncached reader, events as
// "castellan", and metrics in controller-runtime's registry.
func EnvOf(mgr ctrl.Manager) (Env, error) {
	m, err := NewMetrics(metrics.Registry)
	if err != nil {
		return Env{}, err
	}
	return Env{
		Client:   kube.GuardedClient(mgr.GetClient()),
		Live:     kube.GuardedReader(kube.Paged(mgr.GetAPIReader())),
		Recorder: mgr.GetEventRecorder(kube.FieldOwner),
		Served:   kube.Served(mgr.GetConfig()),
		Metrics:  m,
		Writers:  NewWriters(),
		Memos:    &Memos{},
	}, nil
}

// Register adds a controller to a manager, with all its watches.
func Register[T Object, S any](mgr ctrl.Manager, env Env, ctl Controller[T, S], opt Options) error {
	return Define(ctl, opt).Register(mgr, env)
}

// register skips the watches of the dependents and optional kinds for which installed is false.
func register(mgr ctrl.Manager, env Env, ctl untyped, opt Options, installed func(Object) bool) error {
	reconciler := newReconciler(ctl, env, opt)
	opt = reconciler.opt
	if opt.Name == "" {
		return fmt.Errorf("registering a controller of %T: it has no name", ctl.New())
	}

	if opt.IndexByName {
		name := func(obj Object) []string { return []string{obj.GetName()} }
		if err := mgr.GetFieldIndexer().IndexField(context.Background(), ctl.New(), metav1.ObjectNameField, name); err != nil {
			return fmt.Errorf("registering %s: %w", opt.Name, err)
		}
	}

	watches, err := Definition{Options: opt, ctl: ctl}.Watches(mgr.GetScheme())
	if err != nil {
		return fmt.Errorf("registering %s: %w", opt.Name, err)
	}

	build := NewBuilder(mgr, opt)
	for _, watch := range watches {
		if watch.Optional && !installed(watch.Object) {
			continue
		}

		opts := []builder.WatchesOption{builder.WithPredicates(acceptOnPanic(watch.When))}
		if watch.MetadataOnly {
			opts = append(opts, builder.OnlyMetadata)
		}
		enqueue := enqueueMapped(env.Client, watch.Map)
		if KindOf(watch.Object) == KindOf(ctl.New()) {
			enqueue = pendingFirst{enqueue}
		}
		build = build.Watches(watch.Object, delayOwnWrites{enqueue, &reconciler.ownWrites}, opts...)
	}
	for _, s := range opt.Sources {
		build = build.WatchesRawSource(s)
	}

	if err := build.Complete(&paced{next: reconciler, clock: reconciler.env.Clock}); err != nil {
		return fmt.Errorf("registering %s: %w", opt.Name, err)
	}
	return nil
}

// logPanic recovers from and logs the panic of an event handler, which would otherwise end the process. Defer it.
func logPanic(obj Object) {
	if v := recover(); v != nil {
		log.Log.Error(&PanicError{Value: v}, "handling an event", "object", Name(obj), "stack", string(debug.Stack()))
	}
}

// acceptOnPanic wraps a predicate so that a panic is logged and the event is accepted. A needless reconcile is harmless, but
// a lost event is not.
func acceptOnPanic(when predicate.Predicate) predicate.Predicate {
	try := func(obj Object, filter func() bool) (accepted bool) {
		accepted = true // the result if filter panics
		defer logPanic(obj)
		return filter()
	}
	return predicate.Funcs{
		CreateFunc:  func(e event.CreateEvent) bool { return try(e.Object, func() bool { return when.Create(e) }) },
		UpdateFunc:  func(e event.UpdateEvent) bool { return try(e.ObjectNew, func() bool { return when.Update(e) }) },
		DeleteFunc:  func(e event.DeleteEvent) bool { return try(e.Object, func() bool { return when.Delete(e) }) },
		GenericFunc: func(e event.GenericEvent) bool { return try(e.Object, func() bool { return when.Generic(e) }) },
	}
}

// pendingFirst sets the order of reconciles after a restart. controller-runtime gives every object of the initial list a low
// priority. pendingFirst gives the normal priority to those that were created, edited or deleted while the operator was
// down, so that they do not wait until all others have been checked.
type pendingFirst struct{ handler.EventHandler }

// Create implements handler.EventHandler.
func (h pendingFirst) Create(ctx context.Context, e event.CreateEvent, q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
	if e.IsInInitialList {
		status, _ := statusOf(e.Object) // an unreadable status has no generation
		upToDate := status["observedGeneration"] == e.Object.GetGeneration() && !isDeleting(e.Object)
		e.IsInInitialList = upToDate // the wrapped handler derives the priority from this field
	}
	h.EventHandler.Create(ctx, e, q)
}

// enqueueMapped returns the event handler that enqueues the keys from a Watch.Map function, and survives its panics.
func enqueueMapped(cache client.Reader, keys func(context.Context, client.Reader, Object) []Key) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, obj client.Object) (reqs []reconcile.Request) {
		defer logPanic(obj)
		for _, key := range keys(kube.AcceptUnreadable(ctx), cache, obj) {
			reqs = append(reqs, reconcile.Request{NamespacedName: key})
		}
		return reqs
	})
}
