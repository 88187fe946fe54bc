package operator

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var benchFlood = flag.Int("flood", 0, "number of failing claims in a last step of BenchmarkTenants")

// memoryLimitMB is that of deploy/operator.yaml.
const memoryLimitMB = 512

// hangingCalls blocks calls until it is released, and counts them.
type hangingCalls struct {
	released chan struct{}
	calls    atomic.Int64
}

func (h *hangingCalls) wait() {
	h.calls.Add(1)
	<-h.released
}

// BenchmarkTenants measures how long a claim takes to bind, first alone and then beside one broken and
// one hanging object of every kind. Run it with make bench-flood.
func BenchmarkTenants(b *testing.B) {
	ctrl.SetLogger(logr.Discard())
	looseAPI, broken := looseServer(b, "broken")
	c, ctx := looseAPI.Client(b, scheme()), b.Context()
	r := &benchRig{B: b, c: c, dir: b.TempDir(), allNamespaces: true}
	for _, name := range []string{benchNamespace, "healthy", "tenant", "broken", "flood"} {
		r.must(c.Create(ctx, &corev1.Namespace{Name: name}))
	}

	released := make(chan struct{})
	hungCeph, hungGateway := &hangingCalls{released: released}, &hangingCalls{released: released}
	gateway := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: rgwtest.NewGateway("admin", "a", "s")})
	unresponsiveServer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { hungGateway.wait() }))
	defer gateway.Close()
	defer unresponsiveServer.Close()
	defer close(released)

	var hanging atomic.Bool
	fake := cephtest.New(b)
	r.must(os.Rename(envtestx.Kubeconfig(b, looseAPI.Config(b)), filepath.Join(r.dir, "kubeconfig")))
	r.must(serveRPC(filepath.Join(r.dir, "ceph"), FakeCeph{cluster: fake, before: func(CephCall) error {
		if !hanging.Load() {
			return nil
		}
		hungCeph.wait()
		return &ceph.UnreachableError{Err: errors.New("the benchmark has ended")}
	}}))
	const nodes, disksPerNode, racks = 3, 1, 0
	sim.Large(b, looseAPI.Config(b), c, benchNamespace, fake, nodes, disksPerNode, racks)

	r.start()
	b.Cleanup(r.stop)
	r.create(nodes * disksPerNode)
	r.serveStore("healthy", "healthy", gateway.URL)
	r.must(c.Create(ctx, &cephv1.CephObjectStore{Namespace: "healthy", Name: "healthy"}))
	r.awaitQuiet()

	r.bindTime(c) // opens the connections
	usual := r.bindTime(c)
	b.ReportMetric(usual.Seconds()*1000, "usual-ms")

	measure := func(step string) time.Duration {
		took, memory := r.bindTime(c), r.peakMB()
		b.ReportMetric(took.Seconds()*1000, step+"-ms")
		b.ReportMetric(float64(memory), step+"-peak-MB")
		if memory > memoryLimitMB {
			b.Errorf("%s: the peak RSS is %d MB, want at most %d", step, memory, memoryLimitMB)
		}
		return took
	}

	// From now on the cluster's Ceph and the gateway of the examples' store never answer.
	hanging.Store(true)
	r.patch(`{"metadata":{"labels":{"bench":"hanging"}}}`)
	r.serveStore(benchNamespace, "my-store", unresponsiveServer.URL)
	for _, obj := range slices.Concat(broken, exampleOfEachKind(b)) {
		r.must(c.Create(ctx, obj))
	}
	sim.Eventually(b, time.Minute, "breaking and hanging", func() error {
		for _, obj := range broken {
			if _, got := conditionsOf(b, c, obj); !strings.Contains(got, "until this is corrected") {
				return fmt.Errorf("%s is not reported", obj.GetKind())
			}
		}
		if hungCeph.calls.Load() == 0 || hungGateway.calls.Load() < 3 { // the claim, the user and the topic
			return errors.New("too few calls hang")
		}
		return nil
	})

	if took := measure("disturbed"); took > 2*usual {
		b.Errorf("a claim binds in %s, want at most twice the usual %s", took, usual)
	}
	b.ReportMetric(float64(hungCeph.calls.Load()+hungGateway.calls.Load()), "hung-calls")

	for n := range *benchFlood {
		r.must(c.Create(ctx, benchClaim("flood", fmt.Sprint("c", n), "my-store-bucket")))
	}
	if *benchFlood > 0 {
		measure("flooded") // slower, because the flood keeps its share of the workers busy
	}
}

// exampleOfEachKind returns one object of each custom kind from deploy/examples, for the benchmark's namespace. It leaves out
// the CephCluster, which exists already, and the ObjectBucket, which the operator creates for the claim.
func exampleOfEachKind(t testing.TB) (objs []*unstructured.Unstructured) {
	seen := sets.New("CephCluster", "ObjectBucket")
	preferred := manifests[unstructured.Unstructured](t, "examples/object-store.yaml")
	for _, obj := range slices.Concat(preferred, manifests[unstructured.Unstructured](t, "examples/*.yaml")) {
		if gvk := obj.GroupVersionKind(); slices.Contains(customGroups(), gvk.Group) && !seen.Has(gvk.Kind) {
			seen.Insert(gvk.Kind)
			obj.SetNamespace(benchNamespace)
			objs = append(objs, obj)
		}
	}
	if want := len(manifests[unstructured.Unstructured](t, "crds/*.yaml")); seen.Len() != want {
		t.Fatalf("there are examples of %d of %d kinds", seen.Len(), want)
	}
	return objs
}

// serveStore creates a store's connection Secret, and the StorageClass "<name>-bucket".
func (r *benchRig) serveStore(namespace, name, endpoint string) {
	r.must(r.c.Create(r.Context(), &corev1.Secret{
		Namespace: namespace, Name: objectstore.SecretName(name), Labels: map[string]string{names.OwnedLabel: "true"},
		StringData: map[string]string{"endpoint": endpoint, "accessKey": "a", "secretKey": "s"},
	}))
	r.must(r.c.Create(r.Context(), &storagev1.StorageClass{
		Name:        name + "-bucket",
		Provisioner: namespace + ".ceph.rook.io/bucket", Parameters: map[string]string{"objectStoreName": name},
	}))
}

func benchClaim(namespace, prefix, class string) *bucketv1alpha1.ObjectBucketClaim {
	return &bucketv1alpha1.ObjectBucketClaim{
		Namespace: namespace, GenerateName: prefix + "-",
		Spec: bucketv1alpha1.ObjectBucketClaimSpec{StorageClassName: class, GenerateBucketName: prefix},
	}
}

// bindTime returns the median time from the creation of a claim until it is Bound.
func (r *benchRig) bindTime(c client.WithWatch) time.Duration {
	claims, err := c.Watch(r.Context(), &bucketv1alpha1.ObjectBucketClaimList{}, client.InNamespace("tenant"))
	r.must(err)
	defer claims.Stop()

	times := make([]time.Duration, 51)
	for i := range times {
		obc, began := benchClaim("tenant", "app", "healthy-bucket"), time.Now()
		r.must(c.Create(r.Context(), obc))
		for times[i] == 0 {
			select {
			case e := <-claims.ResultChan():
				if now, ok := e.Object.(*bucketv1alpha1.ObjectBucketClaim); ok && now.UID == obc.UID && now.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound {
					times[i] = time.Since(began)
				}
			case <-time.After(time.Minute):
				r.Fatalf("claim %s is not bound", obc.Name)
			}
		}
	}

	slices.Sort(times)
	return times[len(times)/2]
}
