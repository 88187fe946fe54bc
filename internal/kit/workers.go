package kit

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// Backoff for failed reconciles. controller-runtime's default grows to 16 minutes, which is too
// long to wait once the cause is fixed.
const (
	backOffMin = 50 * time.Millisecond
	backOffMax = time.Minute
)

// NewBuilder returns the builder of a controller with kit's queue, for a plain reconcile.Reconciler. Of opt, it uses
// Name, Concurrency, PerNamespace and PollGap, without defaults.
//
// The controller's workers start with its first request. Most clusters use few of the kinds, and the stacks of the other
// kinds' workers would take megabytes.
func NewBuilder(mgr ctrl.Manager, opt Options) *builder.Builder {
	requested := make(chan struct{})
	onAdd := sync.OnceFunc(func() { close(requested) })

	return ctrl.NewControllerManagedBy(lazyManager{mgr, requested}).Named(opt.Name).WithOptions(controller.Options{
		MaxConcurrentReconciles: opt.Concurrency,
		// A warm-up starts the watches without the workers. It also lets a standby sync its caches, for a fast failover.
		EnableWarmup: new(true),
		RateLimiter:  workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](backOffMin, backOffMax),
		NewQueue: func(_ string, backoff workqueue.TypedRateLimiter[reconcile.Request]) workqueue.TypedRateLimitingInterface[reconcile.Request] {
			return newFairQueue(opt, backoff, onAdd)
		},
	})
}

// lazyManager is a manager for one builder. It wraps the builder's controller in a lazyController.
type lazyManager struct {
	ctrl.Manager
	requested <-chan struct{}
}

// Add implements ctrl.Manager.
func (m lazyManager) Add(ctl manager.Runnable) error {
	return m.Manager.Add(lazyController{ctl.(warmController), m.requested})
}

// warmController has the methods by which a manager runs a controller.
type warmController interface {
	manager.Runnable
	manager.LeaderElectionRunnable
	Warmup(ctx context.Context) error
}

// lazyController starts its workers once requested is closed.
type lazyController struct {
	warmController
	requested <-chan struct{}
}

// Start implements manager.Runnable.
func (c lazyController) Start(ctx context.Context) error {
	select {
	case <-c.requested:
		return c.warmController.Start(ctx)
	case <-ctx.Done():
		return nil
	}
}
