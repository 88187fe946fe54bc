package operator

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var (
	benchUsers         = flag.Int("users", 200, "number of object users in BenchmarkManyTenants")
	benchClaims        = flag.Int("claims", 100, "number of bucket claims in BenchmarkManyTenants and BenchmarkVolumes")
	benchIdle          = flag.Int("idle", 0, "minutes for which BenchmarkManyTenants counts the requests of the idle operator; polls begin after five")
	benchAllNamespaces = flag.Bool("all-namespaces", false, "in BenchmarkManyTenants, watch the tenant's namespace too, and so cache its Secrets")
)

// tenantRig is a benchRig with an object store.
type tenantRig struct {
	*benchRig
	// c is benchRig.c, with the ability to watch.
	c               client.WithWatch
	gatewayRequests atomic.Int64
	// store is the benchmark's own connection to the gateway, for the baseline.
	store *objectstore.Store
}

// BenchmarkManyTenants measures the creation of users and claims, and then an idle operator, a restart and a slow API server.
// Run it with make bench-tenants.
//
// It compares the creation with a baseline, in which the benchmark sends the necessary requests itself, without the operator.
func BenchmarkManyTenants(b *testing.B) {
	ctrl.SetLogger(logr.Discard())
	c := server.Client(b, scheme())
	r := &tenantRig{benchRig: &benchRig{B: b, c: c, dir: b.TempDir(), allNamespaces: *benchAllNamespaces}, c: c}
	for _, name := range []string{benchNamespace, "tenant", "baseline"} {
		r.must(c.Create(b.Context(), &corev1.Namespace{Name: name}))
	}

	count := func(*httputil.ProxyRequest) { r.gatewayRequests.Add(1) }
	gateway := httptest.NewServer(&httputil.ReverseProxy{Rewrite: count, Transport: rgwtest.NewGateway("admin", "a", "s")})
	defer gateway.Close()
	r.must(os.Rename(envtestx.Kubeconfig(b, server.Config(b)), filepath.Join(r.dir, "kubeconfig")))
	r.must(serveRPC(filepath.Join(r.dir, "ceph"), FakeCeph{cluster: cephtest.New(b)}))

	r.serveStore(benchNamespace, "healthy", gateway.URL)
	store := &cephv1.CephObjectStore{Namespace: benchNamespace, Name: "healthy"}
	store.Spec.AllowUsersInNamespaces = []string{"tenant"}
	r.must(c.Create(b.Context(), store))
	var err error
	r.store, err = (&objectstore.Opener{}).Connect(store, objectstore.Connection{URL: gateway.URL, AccessKey: ceph.NewSecret("a"), SecretKey: ceph.NewSecret("s")})
	r.must(err)

	r.start()
	b.Cleanup(r.stop)
	r.awaitQuiet()

	var usersTook, claimsTook time.Duration
	r.step("users", func() {
		usersTook = r.timeAll("tenant", benchUser("", 0), *benchUsers, func(i int) { r.check(c.Create(b.Context(), benchUser("tenant", i))) })
	})
	r.step("claims", func() {
		claimsTook = r.timeAll("tenant", numberedClaim("", 0), *benchClaims, func(i int) { r.check(c.Create(b.Context(), numberedClaim("tenant", i))) })
	})

	for minute := range *benchIdle {
		r.gatewayRequests.Store(0)
		time.Sleep(time.Minute)
		fmt.Printf("idle minute %d: %d gateway requests\n", minute+1, r.gatewayRequests.Load())
	}

	r.restartWithNewClaim()
	r.step("slow", r.slowAPIServer)
	r.checkMemory()

	r.stop()
	r.compare("users", usersTook, benchUser("", 0), *benchUsers, r.baselineUser)
	r.compare("claims", claimsTook, numberedClaim("", 0), *benchClaims, r.baselineClaim)
}

// step is measure, and also prints the number of requests to the gateway.
func (r *tenantRig) step(name string, run func()) {
	r.gatewayRequests.Store(0)
	r.measure(name, run)
	fmt.Printf("  %d gateway requests\n", r.gatewayRequests.Load())
}

func (r *tenantRig) checkMemory() {
	if memory := r.peakMB(); memory > memoryLimitMB {
		r.Errorf("the peak RSS is %d MB, want at most %d", memory, memoryLimitMB)
	}
}

func benchUser(namespace string, n int) client.Object {
	u := &cephv1.CephObjectStoreUser{Namespace: namespace, Name: fmt.Sprint(namespace, "-user-", n)}
	u.Spec.Store, u.Spec.ClusterNamespace = "healthy", benchNamespace
	return u
}

func numberedClaim(namespace string, n int) client.Object {
	obc := benchClaim(namespace, "app", "healthy-bucket")
	obc.Name = fmt.Sprint(namespace, "-claim-", n)
	return obc
}

// timeAll calls create n times, and returns the time until n objects of a kind are ready.
func (r *tenantRig) timeAll(namespace string, kind client.Object, n int, create func(int)) time.Duration {
	gvk, err := r.c.GroupVersionKindFor(kind)
	r.must(err)
	list := &unstructured.UnstructuredList{}
	ready := sets.New[string]()
	began := time.Now()
	list.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
	go workqueue.ParallelizeUntil(r.Context(), rgwuser.Workers, n, create)

	// The API server ends a watch that falls behind, so this may take several.
	for ready.Len() < n && !r.Failed() {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Minute)
		watch, err := r.c.Watch(ctx, list, client.InNamespace(namespace))
		r.must(err)
		before := ready.Len()
		for e := range watch.ResultChan() {
			if u, ok := e.Object.(*unstructured.Unstructured); ok {
				if phase, _, _ := unstructured.NestedString(u.Object, "status", "phase"); phase == "Ready" || phase == "Bound" {
					ready.Insert(u.GetName())
					if ready.Len() == n {
						break
					}
				}
			}
		}
		watch.Stop()
		cancel()

		if ready.Len() == before && time.Since(began) > 30*time.Minute {
			r.Fatalf("%d of %d are ready", before, n)
		}
	}
	return time.Since(began)
}

// check is must for other goroutines than the benchmark's, which may not call Fatal.
func (r *tenantRig) check(err error) {
	if err != nil {
		r.Error(err)
	}
}

func (r *tenantRig) awaitBound(obc *bucketv1alpha1.ObjectBucketClaim) {
	sim.Eventually(r, 10*time.Minute, "binding "+obc.Name, func() error {
		if err := r.c.Get(r.Context(), client.ObjectKeyFromObject(obc), obc); err != nil || obc.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound {
			return err
		}
		return fmt.Errorf("its status is %v", obc.Status)
	})
}

// restartWithNewClaim measures how soon a restarted operator binds a claim that was created while it was down. The operator
// then finds that claim in its first list, among all the bound ones.
func (r *tenantRig) restartWithNewClaim() {
	r.checkMemory()
	obc := benchClaim("tenant", "zzz", "healthy-bucket")
	var began time.Time
	r.whileDown = func() {
		r.must(r.c.Create(r.Context(), obc))
		began = time.Now()
	}
	r.step("restart", func() {
		r.awaitBound(obc)
		took := time.Since(began).Seconds()
		used, _ := r.cpu()
		fmt.Printf("a new claim is bound %.1f s after the start, and after %.2f CPU s of the operator and %d gateway requests\n", took, used, r.gatewayRequests.Load())
		r.ReportMetric(took, "restart-to-bound-s")
	})
}

// slowAPIServer delays every request other than a watch, and expects the operator to bind a claim without exiting.
func (r *tenantRig) slowAPIServer() {
	const latency = 2 * time.Second
	r.must(r.probe.Call("Probe.SetLatency", latency, nil))
	obc, began := benchClaim("tenant", "slow", "healthy-bucket"), time.Now()
	r.must(r.c.Create(r.Context(), obc))
	r.awaitBound(obc)
	fmt.Printf("with %s for each API request, a claim is bound in %.0f s\n", latency, time.Since(began).Seconds())
	r.must(r.probe.Call("Probe.SetLatency", time.Duration(0), nil))
}

// compare creates n objects with create, which is baselineUser or baselineClaim, and reports the ratio of took to that time.
// The baseline has as many workers and gateway connections as the operator.
func (r *tenantRig) compare(name string, took time.Duration, kind client.Object, n int, create func(n int)) {
	_, before := r.cpu()
	baseline := r.timeAll("baseline", kind, n, create)
	_, after := r.cpu()
	fmt.Printf("%d %s: %.1f s, baseline %.1f s (API server and etcd %.1f CPU s), ratio %.2f\n",
		n, name, took.Seconds(), baseline.Seconds(), after-before, took.Seconds()/baseline.Seconds())
	r.ReportMetric(took.Seconds()/baseline.Seconds(), name+"-ratio")
}

// send sends requests such as "GET /admin/user?uid=ann" to the gateway.
func (r *tenantRig) send(accessKey string, requests ...string) {
	key := r.store.AdminKey()
	key.Access = ceph.NewSecret(accessKey)
	for _, request := range requests {
		method, target, _ := strings.Cut(request, " ")
		if _, err := r.store.Request(r.Context(), key, method, target, nil); method != http.MethodGet {
			r.check(err)
		}
	}
}

// merge returns a merge patch.
func merge(format string, args ...any) client.Patch {
	return client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
}

const readyConditionsJSON = `"observedGeneration":1,"conditions":[{"type":"Ready","status":"True","reason":"ReconcileSucceeded",` +
	`"message":"reconciled successfully","lastTransitionTime":"2026-01-01T00:00:00Z"}]`

// ownedBy returns the metadata of an object that has owner's name and is controlled by it.
func (r *tenantRig) ownedBy(owner client.Object) metav1.ObjectMeta {
	gvk, err := r.c.GroupVersionKindFor(owner)
	r.check(err)
	return metav1.ObjectMeta{Namespace: owner.GetNamespace(), Name: owner.GetName(), OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(owner, gvk)}}
}

// baselineUser sends the operator's gateway requests, and writes the user, its finalizer, its Secret and its status.
func (r *tenantRig) baselineUser(n int) {
	ctx, u := r.Context(), benchUser("baseline", n)
	user := "/admin/user?uid=" + u.GetName()
	r.check(r.c.Create(ctx, u))
	r.check(r.c.Patch(ctx, u, merge(`{"metadata":{"finalizers":["cephobjectstoreuser.ceph.rook.io"]}}`)))
	r.send("a", "GET "+user, "PUT "+user+"&display-name=u", "GET "+user)
	r.check(r.c.Create(ctx, &corev1.Secret{ObjectMeta: r.ownedBy(u), StringData: map[string]string{"AccessKey": "a", "SecretKey": "s", "Endpoint": r.store.URL}}))
	r.check(r.c.Status().Patch(ctx, u, merge(`{"status":{"phase":"Ready","info":{"secretName":%q},%s}}`, u.GetName(), readyConditionsJSON)))
}

// baselineClaim is baselineUser for a claim, which also has an ObjectBucket with a status, and a ConfigMap.
func (r *tenantRig) baselineClaim(n int) {
	ctx, obc := r.Context(), numberedClaim("baseline", n)
	name := obc.GetName()
	user, bucket := "/admin/user?uid="+name, "/admin/bucket?bucket="+name
	r.check(r.c.Create(ctx, obc))
	r.send("a", "GET "+user, "GET "+bucket)
	r.check(r.c.Patch(ctx, obc, merge(`{"metadata":{"finalizers":[%q]},"spec":{"bucketName":%[2]q,"objectBucketName":%[2]q}}`, bucketv1alpha1.Finalizer, name)))
	ob := &bucketv1alpha1.ObjectBucket{Name: name, Finalizers: []string{bucketv1alpha1.Finalizer}}
	ob.Spec = bucketv1alpha1.ObjectBucketSpec{
		StorageClassName: "healthy-bucket", ClaimRef: &corev1.ObjectReference{Namespace: "baseline", Name: name, UID: obc.GetUID()},
		Endpoint: &bucketv1alpha1.Endpoint{BucketName: name}, AdditionalState: map[string]string{bucketnames.StateUser: name},
	}
	r.check(r.c.Create(ctx, ob))
	r.send("a", "PUT "+user+"&display-name=u&secret-key=s&access-key="+name, "GET "+user)
	r.send(name, "PUT /"+name)
	r.send("a", "GET "+user, "GET "+bucket)
	r.check(r.c.Status().Patch(ctx, ob, merge(`{"status":{"phase":"Bound"}}`)))
	r.check(r.c.Create(ctx, &corev1.ConfigMap{ObjectMeta: r.ownedBy(obc), Data: map[string]string{"BUCKET_NAME": name, "BUCKET_HOST": "h", "BUCKET_PORT": "80"}}))
	r.check(r.c.Create(ctx, &corev1.Secret{ObjectMeta: r.ownedBy(obc), StringData: map[string]string{"AWS_ACCESS_KEY_ID": name, "AWS_SECRET_ACCESS_KEY": "s"}}))
	r.check(r.c.Status().Patch(ctx, obc, merge(`{"status":{"phase":"Bound",%s}}`, readyConditionsJSON)))
}
