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
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestWatcher(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	clock := clocktesting.NewFakeClock(time.Unix(1790000000, 0))
	cluster := cephtest.Healthy(t, 3, 1)
	cl := childtest.Cluster()
	cl.CreationTimestamp = metav1.NewTime(clock.Now())
	cl.Status.ObservedGeneration = 1
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(append(childtest.Bootstrapped(t, cl.Namespace), cl)...).Build()

	var commands int
	var cost time.Duration
	var failure error
	sharing := ceph.NewSharing(ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		commands++
		clock.Step(cost)
		if failure != nil {
			return ceph.Reply{}, failure
		}
		return ceph.Do(ctx, cluster, to, cmd)
	}))
	sharing.Now = func() time.Time { return time.Unix(1, 0) }
	reader := childtest.Reader(api, nil, pods.Operator{})
	reader.Dial = func(string, conn.Config) ceph.Commander { return sharing }
	w := New(reader)
	w.clock = clock

	queues := map[Change]workqueue.TypedRateLimitingInterface[reconcile.Request]{}
	for _, change := range []Change{Mons, Mgr, OSDs} {
		queues[change] = workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
		defer queues[change].ShutDown()
		if err := w.Source(change).Start(t.Context(), queues[change]); err != nil {
			t.Fatal(err)
		}
	}
	sharedReadRepeats := func() (repeated bool) {
		_, _ = ceph.Shared(t.Context(), ceph.Recently(sharing), "x", func(context.Context, ceph.Commander) (int, error) {
			repeated = true
			return 0, nil
		})
		return repeated
	}
	sharedReadRepeats()

	timeout := &ceph.UnreachableError{Prefix: "status", Err: context.DeadlineExceeded}
	for _, step := range []struct {
		name   string
		change func()
		woken  Change
		next   time.Duration
	}{
		{"the first answer", func() {}, 0, shortestInterval},
		{"nothing changes", func() {}, 0, shortestInterval},
		{"a mon leaves", func() { cluster.StopMon("c") }, Mons, shortestInterval},
		{"an OSD stops", func() { cluster.StopOSD(1) }, OSDs, shortestInterval},
		{"the cluster is old", func() { clock.Step(time.Hour) }, 0, longestInterval},
		{"the mons are slow", func() { cost = 2 * time.Second }, 0, 20 * time.Second},
		{"the mons do not answer", func() { failure = timeout }, Mons | Mgr | OSDs, longestInterval},
		{"they still do not", func() {}, 0, longestInterval},
		{"they return", func() { failure = nil }, Mons | Mgr | OSDs, longestInterval},
		{"the cluster is deleted", func() { _ = api.Delete(t.Context(), cl) }, 0, 0},
	} {
		step.change()
		commands = 0
		result, err := w.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cl)})
		if err != nil || result.RequeueAfter != step.next || commands > 1 {
			t.Errorf("%s: %d commands, next after %v, error %v; want at most one, and the next after %v", step.name, commands, result.RequeueAfter, err, step.next)
		}
		var woken Change
		for change, queue := range queues {
			if queue.Len() > 0 {
				woken |= change
				req, _ := queue.Get()
				queue.Done(req)
			}
		}
		if woken != step.woken {
			t.Errorf("%s: woke %04b, want %04b", step.name, woken, step.woken)
		}
		if repeated := sharedReadRepeats(); repeated != (woken != 0) {
			t.Errorf("%s: a shared read was repeated: %v; want that exactly if a controller is woken", step.name, repeated)
		}
	}
}
