package block

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"testing"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/controller/cephclient"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// populate adds n pools and n clients that already exist in Ceph, and reconciles them.
func populate(t testing.TB, f *childtest.Fixture, n int) {
	ctx := t.Context()
	names := make([]string, n)
	for i := range names {
		names[i] = "n" + strconv.Itoa(i)
	}
	f.Ceph.AddRBDPools(names...)

	for _, name := range names {
		cephClient := parse[cephv1.CephClient](name, "caps: {mon: profile rbd}")
		record := []byte(fmt.Sprintf(`{"poolID":%d,"settledPlacement":"from *, by host"}`, f.Ceph.PoolID(name)))
		err := errors.Join(
			f.Client.Create(ctx, blockPool(name, size3)),
			config.SetKey("castellan/pools/"+name, record).Do(ctx, f.Ceph),
			config.SetKey("castellan/protected-pools/"+name, fmt.Appendf(nil, `{"poolID":%d,"nodelete":true}`, f.Ceph.PoolID(name))).Do(ctx, f.Ceph),
			pool.Set(name, "nodelete", "true").Do(ctx, f.Ceph),
			f.Client.Create(ctx, cephClient),
			auth.Create(cephClient.EntityName(), cephClient.Spec.Caps, "").Do(ctx, f.Ceph),
		)
		cephClient.Status.ObservedGeneration = 1
		if err = errors.Join(err, f.Client.Status().Update(ctx, cephClient)); err != nil {
			t.Fatal(err)
		}
	}

	reconcileAll(t, f)
	last := names[n-1]
	if err := errors.Join(ready(blockPool(last, "")).Do(ctx, f.World), ready(parse[cephv1.CephClient](last, "")).Do(ctx, f.World)); err != nil {
		t.Fatal(err)
	}

	f.Store.ResetWrites()
	f.Ceph.Reset()
}

// reconcileAll reconciles every object once, as a restarted operator would. It returns the
// operator's state.
func reconcileAll(t testing.TB, f *childtest.Fixture) (state []reconcile.Reconciler) {
	ctx := logr.NewContext(t.Context(), logr.Discard())
	shared := ceph.NewSharing(f.Ceph)
	shared.Now = kittest.Epoch
	reader := childtest.Reader(f.Client, shared, f.Reader().Operator)

	for _, definition := range []kit.Definition{DefinePool(reader), DefineHousekeeping(reader), cephclient.Define(reader)} {
		reconciler := definition.Reconciler(f.World.Env)
		keys, err := definition.Keys(ctx, f.Client, f.Client.Scheme())
		for i := 0; err == nil && i < len(keys); i++ {
			_, err = reconciler.Reconcile(ctx, reconcile.Request{NamespacedName: keys[i]})
		}
		if err != nil {
			t.Fatal(err)
		}
		state = append(state, reconciler)
	}
	return state
}

// Reconciling unchanged pools and clients costs eight Ceph reads and no write, however many of them there are.
func TestSteadyStateIsIndependentOfTheCount(t *testing.T) {
	for _, n := range []int{1, 30, 1000} {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			if n == 1000 {
				testlevel.Slow(t)
			}

			f := childtest.New(t)
			populate(t, f, n)
			reconcileAll(t, f)
			// The fake counts a subprocess as a mutation.
			if got := f.Ceph.Counters(); got != (cephtest.Counters{Reads: 8}) || len(f.Store.Writes()) > 0 {
				t.Errorf("Ceph: %+v, want 8 reads; API writes: %v", got, f.Store.Writes())
			}
		})
	}
}

// BenchmarkSteadyState reconciles 1,000 pools and 1,000 clients. heap-MB is what the operator keeps
// for them: its reconcilers, the shared Ceph reads, and one copy of each object, as in its cache.
func BenchmarkSteadyState(b *testing.B) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}

	f := childtest.New(b)
	populate(b, f, 1000)
	before := heap()
	var state []reconcile.Reconciler
	for b.Loop() {
		state = reconcileAll(b, f)
	}

	blockPools := &cephv1.CephBlockPoolList{}
	clients := &cephv1.CephClientList{}
	secrets := &corev1.SecretList{}
	if err := errors.Join(f.Client.List(b.Context(), blockPools), f.Client.List(b.Context(), clients), f.Client.List(b.Context(), secrets)); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(heap()-before, "heap-MB")
	runtime.KeepAlive([]any{f, state, blockPools, clients, secrets})
}
