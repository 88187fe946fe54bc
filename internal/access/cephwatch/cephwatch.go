// Package cephwatch polls `ceph status` of each cluster, because Ceph has no watch as Kubernetes does. When the status
// changes, it enqueues the cluster in the controllers that subscribe to that change. They would otherwise notice the
// change only with their own, slower poll.
//
// It only saves time: no decision depends on it, and it passes on no data. Each controller reads Ceph itself.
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
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Change is a set of parts of a cluster that have changed.
type Change uint

const (
	// Mons means that the mons have begun or ceased to answer, or that the quorum has another size.
	Mons Change = 1 << iota
	// Mgr means that a mgr has become available, or that none is.
	Mgr
	// OSDs means that the number of OSDs, or of those that are up or in, has changed. The counts are compared instead of
	// the epoch of the OSD map, because the epoch also changes with every step of a backfill.
	OSDs
	// Health means that Ceph's overall health has changed.
	Health
	// PGs means that all PGs have become clean, or have ceased to be. The health need not change with that.
	PGs
)

const (
	// The interval between two polls is 1% of the cluster's age, within these limits, because a new cluster changes
	// quickly. A cluster that is 100 s old is polled every second.
	shortestInterval = 200 * time.Millisecond
	longestInterval  = 5 * time.Second

	// Slow mons are polled less often. The interval is at least slowFactor times as long as the last reply took, but not
	// longer than slowInterval. After a reply that took 2 s, the next poll follows in 20 s.
	slowFactor   = 10
	slowInterval = time.Minute
)

// Watcher watches all CephClusters of a manager.
type Watcher struct {
	reader access.Reader
	clock  clock.PassiveClock
	// lastSummaries maps the reconcile.Request of each polled cluster to the summary of its last poll.
	lastSummaries sync.Map

	mu          sync.Mutex
	subscribers []subscriber
}

// subscriber is the work queue of a controller, with the changes that the controller wants to be woken for.
type subscriber struct {
	changes Change
	queue   workqueue.TypedRateLimitingInterface[reconcile.Request]
}

// summary holds the parts of `ceph status` that are compared between polls. It is zero while the mons do not answer.
type summary struct {
	inQuorum     int
	mgrAvailable bool
	osds         osdCounts
	health       string
	pgsClean     bool
}

type osdCounts struct{ total, up, in int }

func summarize(reply status.Status) summary {
	return summary{
		inQuorum:     len(reply.Quorum),
		mgrAvailable: reply.MgrMap.Available,
		osds:         osdCounts{total: reply.OSDMap.NumOSDs, up: reply.OSDMap.NumUp, in: reply.OSDMap.NumIn},
		health:       reply.Health.Status,
		pgsClean:     reply.PGMap.AllClean(),
	}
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
	if s.pgsClean != old.pgsClean {
		changes |= PGs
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
	err := kit.NewBuilder(mgr, kit.Options{Name: "ceph-watch", Concurrency: 16, PerNamespace: 16}).
		For(&cephv1.CephCluster{}, builder.WithPredicates(access.When())).
		Complete(w)
	if err != nil {
		return fmt.Errorf("watching Ceph: %w", err)
	}
	return nil
}

// Source returns a source for a controller. It enqueues a CephCluster whenever a poll finds any of the changes in it.
func (w *Watcher) Source(changes Change) source.Source {
	return source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.subscribers = append(w.subscribers, subscriber{changes: changes, queue: queue})
		return nil
	})
}

// Reconcile implements reconcile.Reconciler. It polls one cluster once, and requeues it for the next poll. It returns no
// errors, because the other controllers meet the same errors and report them.
func (w *Watcher) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	// cl is nil if the cluster is gone, and also if the lookup fails. Without a requeue, the polling stops until the next
	// change of the CephCluster that access.When accepts.
	cl, _ := kube.Lookup[cephv1.CephCluster](ctx, w.reader.Cache, req.NamespacedName)
	if cl == nil || !shouldPoll(cl) {
		w.lastSummaries.Delete(req)
		return reconcile.Result{}, nil
	}

	interval := min(max(w.clock.Since(cl.CreationTimestamp.Time)/100, shortestInterval), longestInterval)
	cluster, err := w.reader.Open(ctx, cl)
	if err != nil {
		return reconcile.Result{RequeueAfter: interval}, nil
	}

	var current summary
	pollStart := w.clock.Now()
	reply, err := status.New(cluster.Ceph).Status(ctx)
	if err == nil {
		current = summarize(reply)
	}

	stored, polledBefore := w.lastSummaries.Swap(req, current)
	previous, _ := stored.(summary)

	// Slow mons are polled less often. The first reply after an outage is not measured, because it includes the time to connect.
	if previous.answered() && current.answered() {
		interval = max(interval, min(slowFactor*w.clock.Since(pollStart), slowInterval))
	}

	// The first poll of a cluster has nothing to compare with. It wakes the controllers only if the cluster is new. For an
	// older cluster it usually means that the operator has just started, and then all controllers reconcile anyway.
	isNew := cl.Status.ObservedGeneration == 0
	if current != previous && (polledBefore || isNew) {
		cluster.Recent().Expire() // the woken controllers must not reuse reads from before the change
		w.wake(req, current.changesSince(previous))
	}
	return reconcile.Result{RequeueAfter: interval}, nil
}

// shouldPoll reports whether the operator runs this cluster, and has bootstrapped it.
func shouldPoll(cl *cephv1.CephCluster) bool {
	if cl.Spec.IsExternal() || kube.Skipped(cl) {
		return false
	}

	// IfBootstrapped is a gate: it returns nil to let a cluster through, and a plan to skip it.
	skip := access.IfBootstrapped(cl)
	return skip == nil
}

// wake enqueues the cluster in every controller that subscribes to any of the changes.
func (w *Watcher) wake(req reconcile.Request, changes Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.subscribers {
		if s.changes&changes != 0 {
			s.queue.Add(req)
		}
	}
}
