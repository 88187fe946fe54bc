// Package envtestx runs a real API server for tests: one etcd and kube-apiserver per test package,
// started on first use, with the repository's CRDs and a fresh namespace per test.
//
// Such tests belong in test/integration. One that needs the internals of another package calls
// testlevel.Integration first. Otherwise it fails in make test, which has no API server.
package envtestx

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"
)

// assetsEnv names the directory that holds etcd and kube-apiserver.
const assetsEnv = "KUBEBUILDER_ASSETS"

// Server is the API server of a test package. The zero value is ready; it is kept in
// a variable of the test package and handed to Main:
//
//	var server envtestx.Server
//
//	func TestMain(m *testing.M) { os.Exit(envtestx.Main(m, &server)) }
//
//	func TestX(t *testing.T) {
//		ns := server.Namespace(t)
//		c := server.Client(t, scheme)
//	}
type Server struct {
	// CRDs are installed beside those of the repository's deploy/crds.
	CRDs []*apiextensionsv1.CustomResourceDefinition
	// NoRepositoryCRDs leaves deploy/crds out, for packages that do not need them:
	// the start is faster.
	NoRepositoryCRDs bool

	once  sync.Once
	env   *envtest.Environment
	cfg   *rest.Config
	err   error
	count atomic.Int64
}

// Main runs the tests of a package and stops the server afterwards.
func Main(m interface{ Run() int }, s *Server) int {
	defer s.Stop()
	return m.Run()
}

// Stop stops the server if it has started.
func (s *Server) Stop() {
	if s.env != nil {
		if err := s.env.Stop(); err != nil {
			fmt.Fprintln(os.Stderr, "stopping the API server:", err)
		}
	}
}

// Config returns a copy of the configuration of an administrator's client without
// rate limits. It starts the server if need be, and fails the test if there are no
// binaries.
func (s *Server) Config(t testing.TB) *rest.Config {
	t.Helper()
	if os.Getenv(assetsEnv) == "" {
		t.Fatalf("no real API server: %s is not set; a test that needs one must call testlevel.Integration", assetsEnv)
	}
	for _, binary := range []string{"etcd", "kube-apiserver"} {
		if _, err := os.Stat(filepath.Join(os.Getenv(assetsEnv), binary)); err != nil {
			t.Fatalf("no real API server: %s: %v", assetsEnv, err)
		}
	}
	s.once.Do(s.start)
	if s.err != nil {
		t.Fatalf("starting the API server: %v", s.err)
	}
	cfg := rest.CopyConfig(s.cfg)
	cfg.QPS, cfg.Burst = -1, -1
	return cfg
}

func (s *Server) start() {
	env := &envtest.Environment{
		CRDs:                     s.CRDs,
		ControlPlaneStartTimeout: 2 * time.Minute, // a machine under load is slow, not broken
		ControlPlaneStopTimeout:  30 * time.Second,
		CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: 2 * time.Minute},
	}
	if !s.NoRepositoryCRDs {
		if dir, ok := repositoryCRDs(); ok {
			env.CRDDirectoryPaths = []string{dir}
		}
	}
	env.ControlPlane.GetAPIServer().Configure().
		Set("max-requests-inflight", "0").
		Set("max-mutating-requests-inflight", "0").
		Set("enable-priority-and-fairness", "false").
		Append("enable-admission-plugins", "OwnerReferencesPermissionEnforcement") // as on OpenShift
	etcd := &envtest.Etcd{}
	etcd.Configure().Append("unsafe-no-fsync")
	env.ControlPlane.Etcd = etcd
	s.env = env
	if s.cfg, s.err = env.Start(); s.err == nil {
		s.err = restrictEndpoints(s.cfg)
	}
}

// restrictEndpoints installs the lab's imitation of OpenShift's rule for EndpointSlices.
func restrictEndpoints(cfg *rest.Config) error {
	crds, ok := repositoryCRDs()
	if !ok {
		return nil
	}
	c, err := client.New(cfg, client.Options{})
	if err != nil {
		return err
	}
	for _, name := range []string{"policy.yaml", "binding.yaml"} {
		manifest, err := fs.ReadFile(os.DirFS(filepath.Join(crds, "../../lab/manifest/openshift")), name)
		if err != nil {
			return err
		}
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal(manifest, u); err != nil {
			return err
		}
		if err := c.Create(context.Background(), u); err != nil {
			return err
		}
	}
	return nil
}

// repositoryCRDs finds deploy/crds from the directory of the test.
func repositoryCRDs() (string, bool) {
	dir, err := os.Getwd()
	if err != nil {
		return "", false
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			crds := filepath.Join(dir, "deploy", "crds")
			_, err := os.Stat(crds)
			return crds, err == nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", false
		}
		dir = parent
	}
}

// Client returns a client without a cache.
func (s *Server) Client(t testing.TB, scheme *runtime.Scheme) client.WithWatch {
	t.Helper()
	return NewClient(t, s.Config(t), scheme)
}

// NewClient returns a client without a cache for a configuration that the test has
// changed (a wrapped transport, an impersonated user).
func NewClient(t testing.TB, cfg *rest.Config, scheme *runtime.Scheme) client.WithWatch {
	t.Helper()
	c, err := client.NewWithWatch(cfg, client.Options{Scheme: scheme})
	if err != nil {
		t.Fatalf("creating a client: %v", err)
	}
	return c
}

// Kubeconfig writes cfg as a kubeconfig file and returns its path.
func Kubeconfig(t testing.TB, cfg *rest.Config) string {
	t.Helper()
	api := clientcmdapi.NewConfig()
	api.Clusters["c"] = &clientcmdapi.Cluster{Server: cfg.Host, CertificateAuthorityData: cfg.CAData}
	api.AuthInfos["u"] = &clientcmdapi.AuthInfo{ClientCertificateData: cfg.CertData, ClientKeyData: cfg.KeyData}
	api.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	api.CurrentContext = "x"
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*api, path); err != nil {
		t.Fatal(err)
	}
	return path
}

// Namespace creates a namespace for the test and deletes it at its end. There is no
// namespace controller, so what the test has left in it stays until the server
// stops.
func (s *Server) Namespace(t testing.TB) string {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := corev1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	c := s.Client(t, scheme)
	name := regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(t.Name()), "-")
	if len(name) > 40 {
		name = name[:40]
	}
	ns := &corev1.Namespace{Name: fmt.Sprintf("%s-%d", strings.Trim(name, "-"), s.count.Add(1))}
	if err := c.Create(t.Context(), ns); err != nil {
		t.Fatalf("creating the namespace of the test: %v", err)
	}
	t.Cleanup(func() {
		if err := c.Delete(context.Background(), ns); err != nil {
			t.Logf("deleting the namespace of the test: %v", err)
		}
	})
	return ns.Name
}

// Writes records a client's mutating requests, excluding events and leases.
//
//	cfg, writes := envtestx.CountWrites(server.Config(t))
type Writes struct {
	mu    sync.Mutex
	lines []string
	// Fault, if set, may answer a request in the API server's place: a status code
	// of 400 or more with an optional Retry-After, or an error of the transport.
	fault func(*http.Request) (code int, err error)
}

// CountWrites returns a copy of a configuration whose writes are counted.
func CountWrites(cfg *rest.Config) (*rest.Config, *Writes) {
	w := &Writes{}
	cfg = rest.CopyConfig(cfg)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(req *http.Request) (*http.Response, error) { return w.roundTrip(next, req) })
	})
	return cfg, w
}

// Lines returns the writes so far: "PATCH /apis/apps/v1/namespaces/x/deployments/y".
func (w *Writes) Lines() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]string(nil), w.lines...)
}

// Reset forgets the writes so far.
func (w *Writes) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = nil
}

// Fail injects faults. f is called for every request; a code of 400 or more, or an error, is
// returned to the client without contacting the API server. nil disables injection.
func (w *Writes) Fail(f func(*http.Request) (code int, err error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fault = f
}

func (w *Writes) roundTrip(next http.RoundTripper, req *http.Request) (*http.Response, error) {
	w.mu.Lock()
	fault := w.fault
	w.mu.Unlock()
	if fault != nil {
		code, err := fault(req)
		if err != nil {
			return nil, err
		}
		if code >= 400 {
			return answer(req, code), nil
		}
	}
	counted := req.Method != http.MethodGet && req.Method != http.MethodHead && req.Method != http.MethodOptions
	for _, other := range []string{"/events", "/leases", "/selfsubject"} {
		counted = counted && !strings.Contains(req.URL.Path, other)
	}
	if counted {
		w.mu.Lock()
		w.lines = append(w.lines, req.Method+" "+req.URL.Path)
		w.mu.Unlock()
	}
	return next.RoundTrip(req)
}

// answer builds an error response in the API server's format.
func answer(req *http.Request, code int) *http.Response {
	reason := map[int]metav1.StatusReason{
		http.StatusTooManyRequests:     metav1.StatusReasonTooManyRequests,
		http.StatusInternalServerError: metav1.StatusReasonInternalError,
		http.StatusServiceUnavailable:  metav1.StatusReasonServiceUnavailable,
		http.StatusGatewayTimeout:      metav1.StatusReasonTimeout,
		http.StatusConflict:            metav1.StatusReasonConflict,
		http.StatusForbidden:           metav1.StatusReasonForbidden,
	}[code]
	body := fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","message":"injected fault","reason":%q,"code":%d}`, reason, code)
	return &http.Response{
		StatusCode: code, Status: http.StatusText(code), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {"application/json"}}, Request: req,
		Body: readCloser{strings.NewReader(body)}, ContentLength: int64(len(body)),
	}
}

type readCloser struct{ *strings.Reader }

func (readCloser) Close() error { return nil }

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }
