package cephwatch

import (
	"context"
	"errors"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/util/workqueue"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// The test takes one cluster through a series of events, and polls it once after each. It checks which subscribers are
// woken, and when the next poll is due.
func TestWatcher(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	clock := clocktesting.NewFakeClock(time.Unix(1790000000, 0))
	fakeCeph := cephtest.Healthy(t, 3, 1)
	cl := childtest.Cluster()
	cl.CreationTimestamp = metav1.NewTime(clock.Now())
	cl.Status.ObservedGeneration = 1 // not a new cluster, so the first poll wakes nobody
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(append(childtest.Bootstrapped(t, cl.Namespace), cl)...).Build()

	// The connection counts the commands. Each takes latency, and fails with failure if that is set.
	var commands int
	var latency time.Duration
	var failure error
	sharing := ceph.NewSharing(ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		commands++
		clock.Step(latency)
		if failure != nil {
			return ceph.Reply{}, failure
		}
		return ceph.Do(ctx, fakeCeph, to, cmd)
	}))
	sharing.Now = func() time.Time { return time.Unix(1, 0) } // shared reads never expire by age

	reader := childtest.Reader(api, nil, pods.Operator{})
	reader.Dial = func(string, conn.Config) ceph.Commander { return sharing }
	watcher := New(reader)
	watcher.clock = clock

	// Each kind of change has a subscriber of its own.
	queues := map[Change]workqueue.TypedRateLimitingInterface[reconcile.Request]{}
	for _, change := range []Change{Mons, Mgr, OSDs} {
		queues[change] = workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
		defer queues[change].ShutDown()
		if err := watcher.Source(change).Start(t.Context(), queues[change]); err != nil {
			t.Fatal(err)
		}
	}

	// sharedReadRepeats reports whether the shared reads have been expired since its last call.
	sharedReadRepeats := func() (repeated bool) {
		_, _ = ceph.Recently(sharing).Shared(t.Context(), "x", func(context.Context, ceph.Commander) (int, error) {
			repeated = true
			return 0, nil
		})
		return repeated
	}
	sharedReadRepeats()

	timeout := &ceph.UnreachableError{Prefix: "status", Err: context.DeadlineExceeded}
	for _, step := range []struct {
		name      string
		event     func()
		wantWoken Change
		wantNext  time.Duration
	}{
		{name: "the first answer", event: func() {}, wantWoken: 0, wantNext: shortestInterval},
		{name: "nothing changes", event: func() {}, wantWoken: 0, wantNext: shortestInterval},
		{name: "a mon leaves", event: func() { fakeCeph.StopMon("c") }, wantWoken: Mons, wantNext: shortestInterval},
		{name: "an OSD stops", event: func() { fakeCeph.StopOSD(1) }, wantWoken: OSDs, wantNext: shortestInterval},
		{name: "the cluster is old", event: func() { clock.Step(time.Hour) }, wantWoken: 0, wantNext: longestInterval},
		{name: "the mons are slow", event: func() { latency = 2 * time.Second }, wantWoken: 0, wantNext: 20 * time.Second},
		{name: "the mons do not answer", event: func() { failure = timeout }, wantWoken: Mons | Mgr | OSDs, wantNext: longestInterval},
		{name: "the mons still do not answer", event: func() {}, wantWoken: 0, wantNext: longestInterval},
		{name: "the mons answer again", event: func() { failure = nil }, wantWoken: Mons | Mgr | OSDs, wantNext: longestInterval},
		{name: "the cluster is deleted", event: func() { _ = api.Delete(t.Context(), cl) }, wantWoken: 0, wantNext: 0},
	} {
		step.event()
		commands = 0

		result, err := watcher.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cl)})
		if err != nil || result.RequeueAfter != step.wantNext || commands > 1 {
			t.Errorf("%s: %d commands, next after %v, error %v; want at most one, and the next after %v", step.name, commands, result.RequeueAfter, err, step.wantNext)
		}

		var woken Change
		for change, queue := range queues {
			if queue.Len() > 0 {
				woken |= change
				req, _ := queue.Get()
				queue.Done(req)
			}
		}
		if woken != step.wantWoken {
			t.Errorf("%s: woke %04b, want %04b", step.name, woken, step.wantWoken)
		}

		if repeated := sharedReadRepeats(); repeated != (woken != 0) {
			t.Errorf("%s: a shared read was repeated: %v; want that exactly if a controller is woken", step.name, repeated)
		}
	}
}

// Peering and a backfill leave the health and the counts of OSDs as they are.
func TestEndOfARecoveryIsAChange(t *testing.T) {
	var reply status.Status
	reply.PGMap = status.PGMap{NumPGs: 8, ByState: []status.StateCount{{State: "peering", Count: 8}}}
	peering := summarize(reply)
	reply.PGMap.ByState[0].State = "active+clean"

	if got := summarize(reply).changesSince(peering); got != PGs {
		t.Errorf("the changes are %05b, want only PGs", got)
	}
}
