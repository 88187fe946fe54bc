package kit

import (
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Backoff for failed reconciles. controller-runtime's default grows to 16 minutes, which is too
// long to wait once the cause is fixed.
const (
	backOffMin = 50 * time.Millisecond
	backOffMax = time.Minute
)

// EnvOf creates the Env of a manager: cached client, uncached reader, events as
// "castellan", metrics in controller-runtime's registry, and a board.
func EnvOf(mgr ctrl.Manager) (Env, error) {
	m, err := NewMetrics(metrics.Registry)
	if err != nil {
		return Env{}, err
	}
	return Env{
		Client:   mgr.GetClient(),
		Live:     mgr.GetAPIReader(),
		Recorder: mgr.GetEventRecorder(kube.FieldOwner),
		Served:   kube.Served(mgr.GetConfig()),
		Metrics:  m,
		Board:    NewBoard(),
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
	r := newReconciler(ctl, env, opt)
	opt = r.opt
	if opt.Name == "" {
		return fmt.Errorf("registering a controller of %T: it has no name", ctl.New())
	}
	b := ctrl.NewControllerManagedBy(mgr).Named(opt.Name).WithOptions(controller.Options{
		MaxConcurrentReconciles: opt.Concurrency,
		RateLimiter:             workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](backOffMin, backOffMax),
	})
	if ctl.Fetch == nil {
		when := opt.When
		if when == nil {
			when = kube.SpecChanged()
		}
		b = b.For(ctl.New(), builder.WithPredicates(when))
		free, err := opt.unownedMapper(mgr.GetScheme(), ctl.New())
		if err != nil {
			return fmt.Errorf("registering %s: %w", opt.Name, err)
		}
		for _, owned := range opt.Owns {
			b = b.Owns(owned, builder.MatchEveryOwner, builder.WithPredicates(opt.OwnsWhen()))
			b = b.Watches(owned, mapped(env.Client, toAnchored(KindOf(ctl.New()))), builder.WithPredicates(opt.OwnsWhen()))
			if free != nil {
				b = b.Watches(owned, mapped(env.Client, free), builder.WithPredicates(opt.OwnsWhen()))
			}
		}
	} else if len(opt.Owns) > 0 {
		return fmt.Errorf("registering %s: a keyed controller cannot have Owns, only Watches", opt.Name)
	}
	for _, dep := range opt.Dependents {
		if !installed(dep.Object) {
			continue
		}
		b = b.Watches(dep.Object, mapped(env.Client, dep.Parents), builder.WithPredicates(kube.Gone()))
	}
	for _, w := range opt.Watches {
		if w.Optional && !installed(w.Object) {
			continue
		}
		when := w.When
		if when == nil {
			when = predicate.Funcs{}
		}
		opts := []builder.WatchesOption{builder.WithPredicates(when)}
		if w.MetadataOnly {
			opts = append(opts, builder.OnlyMetadata)
		}
		b = b.Watches(w.Object, mapped(env.Client, w.Map), opts...)
	}
	for _, s := range opt.Sources {
		b = b.WatchesRawSource(s)
	}
	if err := b.Complete(&paced{next: r, clock: r.env.Clock}); err != nil {
		return fmt.Errorf("registering %s: %w", opt.Name, err)
	}
	return nil
}

func mapped(cache client.Reader, keys func(context.Context, client.Reader, Object) []Key) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, obj client.Object) []reconcile.Request {
		var reqs []reconcile.Request
		for _, key := range keys(ctx, cache, obj) {
			reqs = append(reqs, reconcile.Request{NamespacedName: key})
		}
		return reqs
	})
}
