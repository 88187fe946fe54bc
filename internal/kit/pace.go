package kit

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kube"
)

// A reconcile that listed n objects is followed by a pause of n*pausePerObject, up to maxPause.
// Pauses below minPause are skipped, so small clusters have none.
const (
	pausePerObject = time.Millisecond
	minPause       = 100 * time.Millisecond
	maxPause       = 5 * time.Second
)

// paced batches the events of large clusters. Without it, n OSDs that change together cause n
// reconciles of n objects each. The first event after a quiet period is handled at once.
type paced struct {
	next      reconcile.Reconciler
	clock     clock.PassiveClock
	notBefore sync.Map // Key to time.Time
}

// Reconcile implements reconcile.Reconciler.
func (p *paced) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	if at, ok := p.notBefore.Load(req.NamespacedName); ok {
		if left := at.(time.Time).Sub(p.clock.Now()); left > 0 {
			return reconcile.Result{RequeueAfter: left}, nil
		}
		p.notBefore.Delete(req.NamespacedName)
	}

	var pause time.Duration
	ctx = kube.OnSharedList(ctx, func(list client.ObjectList) { pause += time.Duration(meta.LenList(list)) * pausePerObject })

	result, err := p.next.Reconcile(ctx, req)

	// No pause follows an error. The retry would fall into the pause and be answered with a RequeueAfter, which resets the
	// queue's backoff.
	if err == nil && pause >= minPause {
		p.notBefore.Store(req.NamespacedName, p.clock.Now().Add(min(pause, maxPause)))
	}
	return result, err
}
