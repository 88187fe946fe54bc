package kit

import (
	"context"
	"fmt"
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
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

func requestFor(namespace string, n int) reconcile.Request {
	return reconcile.Request{NamespacedName: Key{Namespace: namespace, Name: fmt.Sprint(n)}}
}

func newTestQueue(t *testing.T, perNamespace int) *fairQueue {
	q := newFairQueue("", workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](0, 0), perNamespace, 200*time.Millisecond)
	t.Cleanup(q.ShutDown)
	return q
}

func TestFailingTenantsDoNotStarveAnother(t *testing.T) {
	q, flooding := newTestQueue(t, 4), []string{"a", "b"}
	for _, namespace := range flooding {
		for n := range 10000 {
			q.Add(requestFor(namespace, n))
		}
	}
	for step := range 100 {
		q.Add(requestFor("quiet", step))
		for ahead := 0; ; ahead++ {
			req, _, _ := q.GetWithPriority()
			if req.Namespace == "quiet" {
				q.Done(req)
				break
			}
			if ahead == len(flooding) {
				t.Fatalf("request %d waits for more than one request of each other namespace", step)
			}
			q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, req)
			q.Done(req)
		}
	}
}

func TestANamespaceThatHangsLeavesRoomForOthers(t *testing.T) {
	q := newTestQueue(t, 2)
	for n := range 3 {
		q.Add(requestFor("hangs", n))
	}
	first, _, _ := q.GetWithPriority()
	q.GetWithPriority()
	if q.Len() != 0 {
		t.Fatal("the namespace may use a third worker")
	}
	q.Add(requestFor("other", 0))
	if req, _, _ := q.GetWithPriority(); req.Namespace != "other" {
		t.Errorf("got %s", req)
	}
	q.Done(first)
	if req, _, _ := q.GetWithPriority(); req != requestFor("hangs", 2) {
		t.Errorf("got %s", req)
	}
}

func TestChangedObjectsGoFirst(t *testing.T) {
	q := newTestQueue(t, 1)
	for n := range 3 {
		q.AddWithOpts(priorityqueue.AddOpts{Priority: new(handler.LowPriority)}, requestFor("a", n))
	}
	q.Add(requestFor("a", 2))
	q.Add(requestFor("a", 3))
	var got string
	for q.Len() > 0 {
		req, priority, _ := q.GetWithPriority()
		got += fmt.Sprint(req.Name, ":", priority, " ")
		q.Done(req)
	}
	if want := "2:0 3:0 0:-100 1:-100 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if left := len(q.turns.requests) + len(q.turns.namespaces); left > 0 {
		t.Errorf("%d entries remain", left)
	}
	q.Add(requestFor("a", 0))
	q.ShutDown()
	if _, _, shutdown := q.GetWithPriority(); !shutdown {
		t.Error("the backlog is worked off after the shutdown")
	}
}

// work runs a worker that requeues each request after the delay that next returns, if that is not 0.
func work(q *fairQueue, next func(reconcile.Request) time.Duration) {
	for req, _, shutdown := q.GetWithPriority(); !shutdown; req, _, shutdown = q.GetWithPriority() {
		if after := next(req); after > 0 {
			q.AddAfter(req, after)
		}
		q.Done(req)
	}
}

func TestPollsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := newTestQueue(t, 4), time.Now()
		delays := map[string]time.Duration{"many": driftCheck, "flood": slowPoll, "few": time.Minute}
		perMinute, perRequest := map[int]int{}, map[reconcile.Request]int{}
		for n := range 10000 {
			q.AddAfter(requestFor("many", n), driftCheck)
			q.AddAfter(requestFor("flood", n), slowPoll)
		}
		q.AddAfter(requestFor("few", 0), time.Minute)
		go work(q, func(req reconcile.Request) time.Duration {
			perMinute[int(time.Since(began).Minutes())]++
			perRequest[req]++
			return delays[req.Namespace]
		})
		time.Sleep(40 * time.Minute)
		q.ShutDown()
		time.Sleep(time.Second)
		synctest.Wait()
		for minute, n := range perMinute {
			if n > 600 {
				t.Errorf("%d polls in minute %d", n, minute)
			}
		}
		if few := perRequest[requestFor("few", 0)]; len(perRequest) != 20001 || few < 39 {
			t.Errorf("%d objects were polled, and that of the quiet namespace %d times", len(perRequest), few)
		}
	})
}

func TestAReconcileCancelsThePendingRequeue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, reconciles := newTestQueue(t, 1), 0
		q.AddAfter(requestFor("a", 0), time.Second)
		q.Add(requestFor("a", 0))
		go work(q, func(reconcile.Request) time.Duration { reconciles++; return 0 })
		time.Sleep(time.Minute)
		synctest.Wait()
		if reconciles != 1 {
			t.Errorf("%d reconciles", reconciles)
		}
	})
}

func TestWhatChangedDuringARestartGoesFirst(t *testing.T) {
	q, enqueue := newTestQueue(t, 1), pendingFirst{&handler.EnqueueRequestForObject{}}
	for _, o := range []struct {
		name                 string
		generation, observed int64
		deleted              *metav1.Time
	}{{"same", 1, 1, nil}, {"new", 1, 0, nil}, {"edited", 2, 1, nil}, {"deleted", 2, 2, new(metav1.Now())}} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: o.name, Generation: o.generation, DeletionTimestamp: o.deleted}}
		pod.Status.ObservedGeneration = o.observed
		enqueue.Create(t.Context(), event.CreateEvent{Object: pod, IsInInitialList: true}, q)
	}
	var got string
	for q.Len() > 0 {
		req, _, _ := q.GetWithPriority()
		got += req.Name + " "
		q.Done(req)
	}
	if want := "new edited deleted same "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEventHandlersSurviveAPanic(t *testing.T) {
	q, created := newTestQueue(t, 1), event.CreateEvent{Object: &corev1.ConfigMap{}}
	enqueueMapped(nil, func(context.Context, client.Reader, Object) []Key { panic("mapping") }).Create(t.Context(), created, q)
	if !acceptOnPanic(predicate.NewPredicateFuncs(func(Object) bool { panic("filtering") })).Create(created) {
		t.Error("the event is lost")
	}
}
