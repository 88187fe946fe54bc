// Package cephwatch stands in for the watch that Ceph lacks. It asks each cluster for its status, and wakes the
// controllers that a change concerns, which would otherwise notice it only with their next poll.
//
// It only saves time: no decision depends on it. The maps themselves are fetched by their first reader, once per
// epoch; see ceph.ReadOSDMap.
package cephwatch

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Change is a set of parts of a cluster that have changed.
type Change uint

const (
	// Mons means that the mons have begun or ceased to answer, or that the quorum has another size.
	Mons Change = 1 << iota
	// Mgr means that a mgr has become available, or that none is.
	Mgr
	// OSDs means that the number of OSDs, or of those that are up or in, has changed. The epoch of the OSD map would
	// also change with every step of a backfill.
	OSDs
	// Health means that Ceph's overall health has changed.
	Health
)

// A cluster is asked at intervals of a hundredth of its age, within these limits, because a new one changes quickly.
const (
	shortestInterval = 200 * time.Millisecond
	longestInterval  = 5 * time.Second
	// slowFactor is how many times the duration of an answer passes before the next question, up to slowInterval.
	slowFactor   = 10
	slowInterval = time.Minute
)

// Watcher watches all CephClusters of a manager.
type Watcher struct {
	reader access.Reader
	clock  clock.PassiveClock
	// seen maps the key of each cluster to its last summary.
	seen sync.Map

	mu          sync.Mutex
	subscribers []subscriber
}

type subscriber struct {
	changes Change
	queue   workqueue.TypedRateLimitingInterface[reconcile.Request]
}

// summary is what Change is about. It is zero while the mons do not answer.
type summary struct {
	inQuorum     int
	mgrAvailable bool
	osds         [3]int
	health       string
}

func (s summary) answered() bool { return s != summary{} }

func (s summary) changesSince(old summary) Change {
	var changes Change
	if s.inQuorum != old.inQuorum {
		changes |= Mons
	}
	if s.mgrAvailable != old.mgrAvailable {
		changes |= Mgr
	}
	if s.osds != old.osds {
		changes |= OSDs
	}
	if s.health != old.health {
		changes |= Health
	}
	return changes
}

// New returns a Watcher that reads Kubernetes only from the reader's cache.
func New(reader access.Reader) *Watcher {
	reader.Live = reader.Cache
	return &Watcher{reader: reader, clock: clock.RealClock{}}
}

// Register adds the Watcher to a manager.
func (w *Watcher) Register(mgr ctrl.Manager) error {
	err := ctrl.NewControllerManagedBy(mgr).Named("ceph-watch").
		For(&cephv1.CephCluster{}, builder.WithPredicates(access.When())).
		WithOptions(controller.Options{MaxConcurrentReconciles: 16}).
		Complete(w)
	if err != nil {
		return fmt.Errorf("watching Ceph: %w", err)
	}
	return nil
}

// Source enqueues a CephCluster whenever it has one of the changes.
func (w *Watcher) Source(changes Change) source.Source {
	return source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.subscribers = append(w.subscribers, subscriber{changes, queue})
		return nil
	})
}

// Reconcile implements reconcile.Reconciler. It ignores errors, which the controllers report.
func (w *Watcher) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	cl, _ := kube.Lookup[cephv1.CephCluster](ctx, w.reader.Cache, req.NamespacedName)
	if cl == nil || cl.Spec.IsExternal() || kube.Skipped(cl) || access.IfBootstrapped(cl) != nil {
		w.seen.Delete(req)
		return reconcile.Result{}, nil
	}

	interval := min(max(w.clock.Since(cl.CreationTimestamp.Time)/100, shortestInterval), longestInterval)
	cluster, err := w.reader.Open(ctx, cl)
	if err != nil {
		return reconcile.Result{RequeueAfter: interval}, nil
	}

	var now summary
	asked := w.clock.Now()
	reply, err := status.New(cluster.Ceph).Status(ctx)
	if err == nil {
		now = summary{
			inQuorum:     len(reply.Quorum),
			mgrAvailable: reply.MgrMap.Available,
			osds:         [3]int{reply.OSDMap.NumOSDs, reply.OSDMap.NumUp, reply.OSDMap.NumIn},
			health:       reply.Health.Status,
		}
	}

	stored, known := w.seen.Swap(req, now)
	old, _ := stored.(summary)
	// A slow cluster is asked less often. The first answer after an outage does not count: it includes the time to connect.
	if old.answered() && now.answered() {
		interval = max(interval, min(slowFactor*w.clock.Since(asked), slowInterval))
	}

	// The first answer is news only in a new cluster. Otherwise the operator has just started, and with it all controllers.
	isNew := cl.Status.ObservedGeneration == 0
	if now != old && (known || isNew) {
		cluster.Recent().Expire()
		w.wake(req, now.changesSince(old))
	}
	return reconcile.Result{RequeueAfter: interval}, nil
}

func (w *Watcher) wake(req reconcile.Request, changes Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.subscribers {
		if s.changes&changes != 0 {
			s.queue.Add(req)
		}
	}
}
