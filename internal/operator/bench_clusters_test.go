package operator

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var benchClusters = flag.Int("clusters", 4, "number of CephClusters in BenchmarkClusters, each with one node and three OSDs")

// BenchmarkClusters measures how long an edit of a small cluster takes, before and while the Ceph of another
// never answers. Run it with make bench-clusters.
func BenchmarkClusters(b *testing.B) {
	ctrl.SetLogger(logr.Discard())
	r := &benchRig{B: b, c: server.Client(b, scheme()), dir: b.TempDir(), allNamespaces: true}
	r.must(r.c.Create(b.Context(), &corev1.Namespace{Name: benchNamespace}))

	// Each cluster has its own namespace, node and fake Ceph.
	fakes := map[string]*cephtest.Cluster{}
	clusters := make([]*cephv1.CephCluster, max(2, *benchClusters))
	for i := range clusters {
		name := fmt.Sprint("ceph-", i)
		fakes[name] = cephtest.New(b)
		clusters[i] = smallCluster(name)
		r.watched = append(r.watched, name)
		r.must(r.c.Create(b.Context(), &corev1.Namespace{Name: name}))
		world := sim.Stepped(b, r.c, name, fakes[name], name)
		for _, disk := range []string{"sdb", "sdc", "sdd"} {
			world.AddDisk(name, disk)
		}
		sim.Watching(b, server.Config(b), r.c, world, 100*time.Millisecond)
	}

	// Once hanging is set, the first cluster's Ceph never answers.
	hung, others := clusters[0], clusters[1:]
	var hanging atomic.Bool
	hungCalls := &hangingCalls{released: make(chan struct{})}
	defer close(hungCalls.released)
	r.must(os.Rename(envtestx.Kubeconfig(b, server.Config(b)), filepath.Join(r.dir, "kubeconfig")))
	r.must(serveRPC(filepath.Join(r.dir, "ceph"), FakeCeph{byNamespace: fakes, before: func(call CephCall) error {
		if !hanging.Load() || call.Namespace != hung.Namespace {
			return nil
		}
		hungCalls.wait()
		return &ceph.UnreachableError{Err: errors.New("the benchmark has ended")}
	}}))

	r.start()
	b.Cleanup(r.stop)
	r.awaitQuiet()

	r.measure("first", func() {
		began := time.Now()
		r.must(r.c.Create(b.Context(), hung))
		r.awaitObserved(hung)
		fmt.Printf("the first cluster, whose pods start at once, is Ready after %.1f s\n", time.Since(began).Seconds())
	})
	r.measure("others", func() {
		for _, cl := range others {
			r.must(r.c.Create(b.Context(), cl))
		}
		for _, cl := range others {
			r.awaitObserved(cl)
		}
	})

	var usualEdit, editBesideHung time.Duration
	r.measure("edit", func() { usualEdit = r.editTime(others) })

	// The hung cluster gets more pools than the pool controller has workers.
	hanging.Store(true)
	r.edit(hung)
	for i := range 64 {
		pool := &cephv1.CephBlockPool{Namespace: hung.Namespace, Name: fmt.Sprint("pool-", i)}
		pool.Spec.Replicated.Size = 3
		r.must(r.c.Create(b.Context(), pool))
	}
	r.awaitQuiet()
	r.measure("edit-beside-hung", func() {
		editBesideHung = r.editTime(others)
		pool := &cephv1.CephBlockPool{Namespace: others[0].Namespace, Name: "pool"}
		pool.Spec.Replicated.Size, pool.Spec.FailureDomain = 3, "osd"
		r.must(r.c.Create(b.Context(), pool))
		// The pool of a healthy cluster must still get its ID. It does not become Ready, because the fake in another process cannot run rbd.
		sim.Eventually(b, time.Minute, "creating a pool", func() error {
			if err := r.c.Get(b.Context(), client.ObjectKeyFromObject(pool), pool); err != nil || pool.Status.PoolID != 0 {
				return err
			}
			return fmt.Errorf("its status is %v", pool.Status)
		})
	})

	fmt.Printf("%d clusters: an edit takes %d ms, and %d ms while %d calls hang\n", len(clusters), usualEdit.Milliseconds(), editBesideHung.Milliseconds(), hungCalls.calls.Load())
	b.ReportMetric(editBesideHung.Seconds()/usualEdit.Seconds(), "slowdown")
	if hungCalls.calls.Load() == 0 || editBesideHung > 2*usualEdit || r.peakMB() > memoryLimitMB {
		b.Error("want calls that hang, edits at most twice as slow as usual, and the operator within its memory limit")
	}
}

// smallCluster returns a cluster whose namespace and only node have the same name.
func smallCluster(name string) *cephv1.CephCluster {
	return &cephv1.CephCluster{Namespace: name, Name: name, Spec: cephv1.ClusterSpec{
		CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/" + name,
		Mon: cephv1.MonSpec{Count: 1}, Mgr: cephv1.MgrSpec{Count: 1},
		Storage: cephv1.StorageScopeSpec{Nodes: []cephv1.Node{{Name: name}}, Selection: cephv1.Selection{UseAllDevices: new(true)}},
	}}
}

// edit makes a small change to a cluster's spec, with a new value each time.
func (r *benchRig) edit(cl *cephv1.CephCluster) {
	r.must(r.c.Patch(r.Context(), cl, merge(`{"spec":{"cephConfig":{"osd":{"osd_max_backfills":"%d"}}}}`, cl.Generation+1)))
}

// awaitObserved waits until every controller of the cluster has reconciled its spec.
func (r *benchRig) awaitObserved(cl *cephv1.CephCluster) {
	sim.Eventually(r, 30*time.Minute, "reconciling "+cl.Name, func() error {
		if err := r.c.Get(r.Context(), client.ObjectKeyFromObject(cl), cl); err != nil {
			return err
		}
		if cl.Status.Phase != cephv1.ConditionReady || cl.Status.ObservedGeneration != cl.Generation {
			return errors.New(cl.Status.Message)
		}
		return nil
	})
}

// editTime edits the clusters in turn, each at least once and at least nine times in all. It returns the median time until
// an edit is reconciled.
func (r *benchRig) editTime(clusters []*cephv1.CephCluster) time.Duration {
	times := make([]time.Duration, max(9, len(clusters)))
	for i := range times {
		cl, began := clusters[i%len(clusters)], time.Now()
		r.edit(cl)
		r.awaitObserved(cl)
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2]
}
