package operator

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	authenticationv1 "k8s.io/api/authentication/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

var server envtestx.Server

// TestMain runs the tests, or the operator if a benchmark has started this binary as its child process.
func TestMain(m *testing.M) {
	if dir := os.Getenv(benchDirEnv); dir != "" {
		fmt.Fprintln(os.Stderr, runBenchOperator(dir))
		os.Exit(1)
	}
	os.Exit(envtestx.Main(m, &server))
}

// freeAddress returns an address to listen on. Its loopback IP belongs to this process, so that the
// tests of other packages cannot take the port in the meantime.
func freeAddress(t *testing.T) string {
	t.Helper()
	pid := os.Getpid()
	ip := net.IPv4(127, byte(pid>>8), byte(pid), byte(2+addresses.Add(1)%250))
	l, err := net.Listen("tcp", net.JoinHostPort(ip.String(), "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

// addresses counts the calls of freeAddress, so that each gets another IP.
var addresses atomic.Int32

// start runs the operator until stop is called or the test ends. The test fails unless the operator then stops without an error.
func start(t *testing.T, f flags) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- run(ctx, f) }()
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Errorf("the operator ended with %v", err)
			}
		case <-time.After(30 * time.Second):
			t.Error("the operator has not stopped")
		}
	}
	t.Cleanup(stop)
	return stop
}

// eventually polls until ask returns nil.
func eventually(t *testing.T, what string, ask func() error) {
	t.Helper()
	deadline := time.Now().Add(60 * time.Second)
	for {
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// get sends a GET request, with a bearer token unless that is "". It returns the status code and the body.
func get(ctx context.Context, c *http.Client, url, token string) (int, string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, "", err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body), err
}

func testFlags(t *testing.T, ns string) flags {
	return flags{
		version:    "test",
		kubeconfig: envtestx.Kubeconfig(t, server.Config(t)), namespace: ns, controllers: "all", leaderElection: true,
		log: logOf(t), health: freeAddress(t), metrics: metricsOptions{address: freeAddress(t), secure: true},
	}
}

// logOf returns a buffer for the operator's log, which is shown if the test fails.
func logOf(t *testing.T) *lockedBuffer {
	b := &lockedBuffer{}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(b.String())
		}
	})
	return b
}

// waitReady waits until /readyz succeeds, and returns how long that took.
func waitReady(t *testing.T, f flags) time.Duration {
	t.Helper()
	began := time.Now()
	eventually(t, "readyz", func() error {
		code, body, err := get(t.Context(), http.DefaultClient, "http://"+f.health+"/readyz", "")
		if err == nil && code != http.StatusOK {
			err = fmt.Errorf("%d %s", code, body)
		}
		return err
	})
	return time.Since(began)
}

// TestOperator covers the life of the process: it becomes ready, reconciles a CephCluster, serves metrics only to authorized
// users, and releases the lease when it stops.
func TestOperator(t *testing.T) {
	testlevel.Integration(t)
	ns := server.Namespace(t)
	c := server.Client(t, scheme())
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv("POD_NAME", "operator-0")
	t.Setenv("POD_UID", "uid-0")
	t.Setenv(envCurrentOnly, "true")
	f := testFlags(t, ns)
	stop := start(t, f)
	t.Logf("ready after %s", waitReady(t, f))

	cl := &cephv1.CephCluster{
		Name: "rook-ceph", Namespace: ns,
		Spec: cephv1.ClusterSpec{
			CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/rook",
			Mon: cephv1.MonSpec{Count: 3},
		},
	}
	if err := c.Create(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the cluster is taken up", func() error {
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(cl), cl); err != nil {
			return err
		}
		if cl.Status.Phase == "" || len(cl.Finalizers) == 0 {
			return fmt.Errorf("phase %q, finalizers %v", cl.Status.Phase, cl.Finalizers)
		}
		return c.Get(t.Context(), types.NamespacedName{Namespace: ns, Name: "rook-ceph-detect-version"}, &batchv1.Job{})
	})

	checkMetrics(t, c, ns, f.metrics.address)
	checkGoroutines(t)

	var leaseObject coordinationv1.Lease
	key := types.NamespacedName{Namespace: ns, Name: leaseName}
	if err := c.Get(t.Context(), key, &leaseObject); err != nil {
		t.Fatal(err)
	}
	if got := *leaseObject.Spec.HolderIdentity; got != "operator-0_uid-0" {
		t.Errorf("the lease is held by %q, want the pod's name and UID", got)
	}

	stop()
	if err := c.Get(t.Context(), key, &leaseObject); err != nil {
		t.Fatal(err)
	}
	if got := *leaseObject.Spec.HolderIdentity; got != "" {
		t.Errorf("a stopped operator leaves the lease with %q, want it released", got)
	}

	// The next process becomes leader immediately.
	f = testFlags(t, ns)
	start(t, f)
	waitReady(t, f)
	began := time.Now()
	eventually(t, "the lease is taken again", func() error {
		if err := c.Get(t.Context(), key, &leaseObject); err != nil {
			return err
		}
		if *leaseObject.Spec.HolderIdentity == "" {
			return fmt.Errorf("the lease has no holder")
		}
		return nil
	})
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("taking the lease again took %s, want at most 5s", took)
	}
}

// checkGoroutines counts the two kinds of goroutines that could grow with the number of controllers. Most controllers
// have had no request, and so no workers. Each informer has one listener for all controllers.
func checkGoroutines(t *testing.T) {
	t.Helper()
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		t.Fatal(err)
	}
	for function, limit := range map[string]int{".processNextWorkItem(": 250, "(*processorListener).run(": 70} {
		if n := strings.Count(stacks.String(), function); n == 0 || n > limit {
			t.Errorf("%d goroutines are in %s, want 1 to %d", n, function, limit)
		}
	}
}

// checkMetrics requests metrics as an anonymous, an unauthorized and an authorized user.
func checkMetrics(t *testing.T, c client.Client, ns, address string) {
	t.Helper()
	tlsClient := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	url := "https://" + address + "/metrics"
	want := map[string]int{"nobody": http.StatusUnauthorized, "stranger": http.StatusForbidden, "scraper": http.StatusOK}

	// Only the scraper may get /metrics. The stranger has a valid token, and "nobody" sends none.
	if err := c.Create(t.Context(), &rbacv1.ClusterRole{
		Name:  ns + "-metrics",
		Rules: []rbacv1.PolicyRule{{NonResourceURLs: []string{"/metrics"}, Verbs: []string{"get"}}},
	}); err != nil {
		t.Fatal(err)
	}
	if err := c.Create(t.Context(), &rbacv1.ClusterRoleBinding{
		Name:     ns + "-metrics",
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: ns + "-metrics"},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: ns, Name: "scraper"}},
	}); err != nil {
		t.Fatal(err)
	}

	got := map[string]int{}
	for who := range want {
		token := ""
		if who != "nobody" {
			token = tokenOf(t, c, ns, who)
		}
		eventually(t, "metrics as "+who, func() error {
			code, _, err := get(t.Context(), tlsClient, url, token)
			got[who] = code
			return err
		})
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("metrics (-want +got):\n%s", diff)
	}

	if code, _, err := get(t.Context(), tlsClient, url, "forged"); err != nil || code < http.StatusBadRequest {
		t.Errorf("metrics with an invalid token: status %d, %v, want a refusal", code, err)
	}
	if _, _, err := get(t.Context(), http.DefaultClient, "http://"+address+"/metrics", ""); err == nil {
		code, _, _ := get(t.Context(), http.DefaultClient, "http://"+address+"/metrics", "")
		if code == http.StatusOK {
			t.Error("metrics are served in the clear")
		}
	}
}

// tokenOf returns a token of a ServiceAccount, which it creates if necessary.
func tokenOf(t *testing.T, c client.Client, ns, name string) string {
	t.Helper()
	sa := &corev1.ServiceAccount{Name: name, Namespace: ns}
	if err := c.Create(t.Context(), sa); err != nil && !apierrors.IsAlreadyExists(err) {
		t.Fatal(err)
	}
	req := &authenticationv1.TokenRequest{}
	if err := c.SubResource("token").Create(t.Context(), sa, req); err != nil {
		t.Fatal(err)
	}
	return req.Status.Token
}

// The settings first limit the operator to its own namespace. Once they no longer do, the same process also reconciles a
// CephCluster in another namespace.
func TestScopeChanges(t *testing.T) {
	testlevel.Integration(t)
	ns, other := server.Namespace(t), server.Namespace(t)
	c := server.Client(t, scheme())
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envWatch, other)
	f := testFlags(t, ns)

	cm := &corev1.ConfigMap{
		Name: settings.ConfigMap, Namespace: ns,
		Data: map[string]string{envCurrentOnly: "true"},
	}
	if err := c.Create(t.Context(), cm); err != nil {
		t.Fatal(err)
	}
	start(t, f)
	waitReady(t, f)

	outside := &cephv1.CephCluster{
		Name: "x", Namespace: other,
		Spec: cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/rook", Mon: cephv1.MonSpec{Count: 1}},
	}
	if err := c.Create(t.Context(), outside); err != nil {
		t.Fatal(err)
	}
	inside := outside.DeepCopy()
	inside.Namespace, inside.ResourceVersion, inside.UID = ns, "", ""
	if err := c.Create(t.Context(), inside); err != nil {
		t.Fatal(err)
	}

	eventually(t, "the cluster in the operator's namespace is taken up", func() error {
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(inside), inside); err != nil {
			return err
		}
		if len(inside.Finalizers) == 0 {
			return fmt.Errorf("no finalizer")
		}
		return nil
	})
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(outside), outside); err != nil {
		t.Fatal(err)
	}
	if len(outside.Finalizers) > 0 {
		t.Error("the operator has touched a cluster outside of its namespaces")
	}

	cm.Data = map[string]string{envCurrentOnly: "false"}
	if err := c.Update(t.Context(), cm); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the other namespace is taken up", func() error {
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(outside), outside); err != nil {
			return err
		}
		if len(outside.Finalizers) == 0 {
			return fmt.Errorf("no finalizer")
		}
		return nil
	})
}
