package kit

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

func requestFor(namespace string, n int) reconcile.Request {
	return reconcile.Request{Namespace: namespace, Name: fmt.Sprint(n)}
}

// newTestQueue returns a queue without backoff, and with a PollGap of 200 ms.
func newTestQueue(t *testing.T, perNamespace int) *fairQueue {
	opt := Options{PerNamespace: perNamespace, PollGap: 200 * time.Millisecond}
	queue := newFairQueue(opt, workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](0, 0), func() {})
	t.Cleanup(queue.ShutDown)
	return queue
}

// Two namespaces have 10,000 requests each, which all fail and are retried at once. A request of a third namespace must
// wait for at most one of each.
func TestFailingTenantsDoNotStarveAnother(t *testing.T) {
	queue := newTestQueue(t, 4)
	flooding := []string{"a", "b"}
	for _, namespace := range flooding {
		for n := range 10000 {
			queue.Add(requestFor(namespace, n))
		}
	}

	for step := range 100 {
		queue.Add(requestFor("quiet", step))
		for ahead := 0; ; ahead++ {
			req, _, _ := queue.GetWithPriority()
			if req.Namespace == "quiet" {
				queue.Done(req)
				break
			}
			if ahead == len(flooding) {
				t.Fatalf("request %d waits for more than one request of each other namespace", step)
			}

			queue.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, req)
			queue.Done(req)
		}
	}
}

func TestANamespaceThatHangsLeavesRoomForOthers(t *testing.T) {
	queue := newTestQueue(t, 2)

	for n := range 3 {
		queue.Add(requestFor("hangs", n))
	}

	first, _, _ := queue.GetWithPriority()
	queue.GetWithPriority()
	if queue.Len() != 0 {
		t.Fatal("a third request may start, want the limit of two workers per namespace")
	}

	queue.Add(requestFor("other", 0))
	if req, _, _ := queue.GetWithPriority(); req.Namespace != "other" {
		t.Errorf("got %s, want the request of the other namespace", req)
	}

	queue.Done(first)
	if req, _, _ := queue.GetWithPriority(); req != requestFor("hangs", 2) {
		t.Errorf("got %s, want the third request of the namespace once one of its workers is free", req)
	}
}

func TestChangedObjectsGoFirst(t *testing.T) {
	queue := newTestQueue(t, 1)

	// Objects 0 to 2 are only listed. Then 2 changes, and 3 is created.
	for n := range 3 {
		queue.AddWithOpts(priorityqueue.AddOpts{Priority: new(handler.LowPriority)}, requestFor("a", n))
	}

	queue.Add(requestFor("a", 2))
	queue.Add(requestFor("a", 3))
	var got string
	for queue.Len() > 0 {
		req, priority, _ := queue.GetWithPriority()
		got += fmt.Sprint(req.Name, ":", priority, " ")
		queue.Done(req)
	}
	if want := "2:0 3:0 0:-100 1:-100 "; got != want {
		t.Errorf("the order of name:priority is %s, want %s", got, want)
	}
	if left := len(queue.turns.requests) + len(queue.turns.namespaces); left > 0 {
		t.Errorf("the empty queue still has %d map entries, want none", left)
	}

	queue.Add(requestFor("a", 0))
	queue.ShutDown()
	if _, _, shutdown := queue.GetWithPriority(); !shutdown {
		t.Error("got a request after ShutDown, want the shutdown signal")
	}
}

// runWorker takes requests until the shutdown. It requeues each request after the delay that next returns, if that is not 0.
func runWorker(queue *fairQueue, next func(reconcile.Request) time.Duration) {
	for req, _, shutdown := queue.GetWithPriority(); !shutdown; req, _, shutdown = queue.GetWithPriority() {
		if after := next(req); after > 0 {
			queue.AddAfter(req, after)
		}
		queue.Done(req)
	}
}

// Two namespaces poll 10,000 objects each for 40 minutes. The rate stays limited, every object gets its turn, and the one
// object of a third namespace is still polled every minute.
func TestPollsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := newTestQueue(t, 4)
		began := time.Now()
		delays := map[string]time.Duration{"many": driftCheck, "flood": slowPoll, "few": time.Minute}
		perMinute := map[int]int{}
		perRequest := map[reconcile.Request]int{}
		for n := range 10000 {
			queue.AddAfter(requestFor("many", n), driftCheck)
			queue.AddAfter(requestFor("flood", n), slowPoll)
		}
		queue.AddAfter(requestFor("few", 0), time.Minute)
		go runWorker(queue, func(req reconcile.Request) time.Duration {
			perMinute[int(time.Since(began).Minutes())]++
			perRequest[req]++
			return delays[req.Namespace]
		})
		time.Sleep(40 * time.Minute)
		queue.ShutDown()
		time.Sleep(time.Second)
		synctest.Wait()
		for minute, n := range perMinute {
			if n > 600 { // slow polls and drift checks each start at most every 200 ms
				t.Errorf("%d polls in minute %d, want at most 600", n, minute)
			}
		}
		if few := perRequest[requestFor("few", 0)]; len(perRequest) != 20001 || few < 39 {
			t.Errorf("%d objects were polled, and that of the quiet namespace %d times; want all 20001, and at least 39 times", len(perRequest), few)
		}
	})
}

func TestAReconcileCancelsThePendingRequeue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := newTestQueue(t, 1)
		reconciles := 0
		queue.AddAfter(requestFor("a", 0), time.Second)
		queue.Add(requestFor("a", 0))
		go runWorker(queue, func(reconcile.Request) time.Duration { reconciles++; return 0 })
		time.Sleep(time.Minute)
		synctest.Wait()
		if reconciles != 1 {
			t.Errorf("%d reconciles, want 1", reconciles)
		}
	})
}

// Each update of the gauges wakes the process, also while the queue is empty.
func TestGaugesAreUpdatedSixTimesAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := newFairQueue(Options{Name: t.Name(), PerNamespace: 1}, nil, func() {})
		defer queue.ShutDown()
		queue.Add(requestFor("hangs", 0))
		queue.GetWithPriority()

		var values []float64
		for range 60 {
			time.Sleep(time.Second)
			synctest.Wait()
			values = append(values, unfinishedSeconds(t, t.Name()))
		}
		if got, want := slices.Compact(values), []float64{0, 10, 20, 30, 40, 50, 60}; !slices.Equal(got, want) {
			t.Errorf("the gauge of unfinished work goes through %v, want %v", got, want)
		}
	})
}

// unfinishedSeconds reads a queue's gauge of unfinished work.
func unfinishedSeconds(t *testing.T, queue string) float64 {
	t.Helper()
	families, err := metrics.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if family.GetName() == "workqueue_unfinished_work_seconds" && metric.GetLabel()[0].GetValue() == queue {
				return metric.GetGauge().GetValue()
			}
		}
	}
	t.Fatalf("the queue %s has no gauge", queue)
	return 0
}

func TestWorkersFollowTheWatchedNamespaces(t *testing.T) {
	for namespaces, want := range map[int]int{0: 16, 1: 4, 2: 8, 100: 16} {
		if got := newReconciler(untyped{}, Env{Namespaces: namespaces}, Options{}).opt.Concurrency; got != want {
			t.Errorf("%d namespaces get %d workers, want %d", namespaces, got, want)
		}
	}
}

func TestWhatChangedDuringARestartGoesFirst(t *testing.T) {
	queue := newTestQueue(t, 1)
	enqueue := pendingFirst{&handler.EnqueueRequestForObject{}}

	for _, o := range []struct {
		name                 string
		generation, observed int64
		deleted              *metav1.Time
	}{
		{name: "same", generation: 1, observed: 1},
		{name: "new", generation: 1, observed: 0},
		{name: "edited", generation: 2, observed: 1},
		{name: "deleted", generation: 2, observed: 2, deleted: new(metav1.Now())},
	} {
		pod := &corev1.Pod{Name: o.name, Generation: o.generation, DeletionTimestamp: o.deleted}
		pod.Status.ObservedGeneration = o.observed
		enqueue.Create(t.Context(), event.CreateEvent{Object: pod, IsInInitialList: true}, queue)
	}

	var got string
	for queue.Len() > 0 {
		req, _, _ := queue.GetWithPriority()
		got += req.Name + " "
		queue.Done(req)
	}
	if want := "new edited deleted same "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEventHandlersSurviveAPanic(t *testing.T) {
	queue := newTestQueue(t, 1)
	created := event.CreateEvent{Object: &corev1.ConfigMap{}}
	enqueueMapped(nil, func(context.Context, client.Reader, Object) []Key { panic("mapping") }).Create(t.Context(), created, queue)
	if !acceptOnPanic(predicate.NewPredicateFuncs(func(Object) bool { panic("filtering") })).Create(created) {
		t.Error("a predicate that panics rejected the event, want it accepted")
	}
}
