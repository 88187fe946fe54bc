package kit

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kube"
)

// manyNodes lists as many nodes as it is told.
type manyNodes struct {
	client.Reader
	n int
}

func (m manyNodes) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.(*corev1.NodeList).Items = make([]corev1.Node, m.n)
	return nil
}

// An event arrives every 100 ms for 10 s. The more nodes a reconcile lists, the fewer reconciles run.
func TestEventsOfLargeClustersAreBatched(t *testing.T) {
	reconcilesByNodes := map[int]int{10: 100, 1000: 10, 10000: 2}
	for nodes, want := range reconcilesByNodes {
		clock := clocktesting.NewFakeClock(time.Unix(1790000000, 0))
		runs := 0
		p := &paced{clock: clock, next: reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
			runs++
			_, err := kube.List(ctx, manyNodes{n: nodes}, &corev1.NodeList{})
			return reconcile.Result{}, err
		})}
		for range 100 {
			before := runs
			res, err := p.Reconcile(t.Context(), reconcile.Request{})
			dropped := runs == before && res.RequeueAfter == 0
			if err != nil || dropped {
				t.Fatalf("an event was neither reconciled nor requeued (error %v)", err)
			}

			clock.Step(100 * time.Millisecond)
		}
		if runs != want {
			t.Errorf("%d nodes: %d reconciles for 100 events in 10 s, want %d", nodes, runs, want)
		}
	}
}
