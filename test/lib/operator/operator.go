// Package operator assembles the CephCluster controllers for whole-cluster tests, either in a
// manager on a real API server or driven one reconcile at a time. The test supplies Ceph, the
// settings and randomness.
package operator

import (
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/networks"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cached"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// FSID is the fsid generated from FixedRandom.
const FSID = "07070707-0707-4707-8707-070707070707"

// FixedRandom is a constant source of random bytes, so that every run has the same identity.
type FixedRandom struct{}

// Read implements io.Reader.
func (FixedRandom) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 7
	}
	return len(p), nil
}

// Scheme has the kinds that a CephCluster's controllers use.
func Scheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme, csiv1.AddToScheme, bucketv1alpha1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// DefaultSettings are those of an operator without a ConfigMap.
func DefaultSettings(context.Context) (settings.Settings, error) { return settings.Default(), nil }

// Cache returns the operator's cache options limited to one namespace, because tests share the API
// server.
func Cache(t testing.TB, namespace string) cache.Options {
	t.Helper()
	return cached.Options(namespace)
}

// ManagerOptions are those of a manager that listens nowhere and may run beside others.
func ManagerOptions(t testing.TB, c cache.Options) ctrl.Options {
	t.Helper()
	return ctrl.Options{
		Scheme: Scheme(t), Metrics: server.Options{BindAddress: "0"}, HealthProbeBindAddress: "0",
		Controller: ctrlconfig.Controller{SkipNameValidation: new(true)}, Cache: c,
	}
}

// Start runs a manager until stop is called, which waits for its end.
func Start(t testing.TB, m ctrl.Manager) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := m.Start(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("the operator ended: %v", err)
		}
	}()
	return func() { cancel(); <-done }
}

// EnvOf returns the kit.Env of a manager.
func EnvOf(m ctrl.Manager) kit.Env {
	return kit.Env{Client: m.GetClient(), Live: m.GetAPIReader(), Recorder: m.GetEventRecorder("castellan"), Writers: kit.NewWriters()}
}

// Parts holds the controllers' dependencies other than kit.Env.
type Parts struct {
	// Access needs only Live and Dial.
	Access   access.Reader
	Operator pods.Operator
	Settings func(ctx context.Context) (settings.Settings, error)
	// Random is nil for real randomness.
	Random io.Reader
	// Gateways carries the requests to object stores.
	Gateways http.RoundTripper
	// Net is required for a cluster with dedicated networks or exported Services.
	Net networks.Net
	// RetainsVolumes adds the controllers for undelete.
	RetainsVolumes bool
	// MayNotTaint takes away the permission to patch Nodes.
	MayNotTaint bool
}

// Controllers returns the operator's Ceph controllers.
func (p Parts) Controllers(env kit.Env) []kit.Definition { return controller.Ceph(p.Deps(env)) }

// Deps returns what those controllers are built from.
func (p Parts) Deps(env kit.Env) controller.Deps {
	r := p.Access
	r.Cache, r.Operator, r.Settings = env.Client, p.Operator, p.Settings
	r.Inventory = cmp.Or(r.Inventory, &inventory.Parser{})
	dial := func(cfg conn.Config) (ceph.Commander, func()) { return r.Dial("", cfg), func() {} }
	deps := controller.Deps{Env: env, Access: r, Random: p.Random, Net: p.Net, Peers: dial, Gateways: p.Gateways, RetainsVolumes: p.RetainsVolumes}
	deps.PVCs.Reader = r.Live
	deps.TaintsNodes = !p.MayNotTaint
	return deps
}

// Register registers all controllers with a manager.
func (p Parts) Register(t testing.TB, m ctrl.Manager, env kit.Env) {
	t.Helper()
	for _, c := range p.Controllers(env) {
		if err := c.Register(m, env); err != nil {
			t.Fatal(err)
		}
	}
}

// Drivers returns the kittest drivers of all controllers.
func (p Parts) Drivers() []kittest.Driver { return Drivers(func() Parts { return p }) }

// Drivers is Parts.Drivers for parts that change between processes.
func Drivers(parts func() Parts) []kittest.Driver {
	var list []kittest.Driver
	// unused holds the controllers that were built for the current process.
	unused := map[int]kit.Definition{}
	for i := range parts().Controllers(kit.Env{}) {
		list = append(list, func(env kit.Env) kittest.Runner {
			if _, ok := unused[i]; !ok {
				unused = maps.Collect(slices.All(parts().Controllers(env)))
			}
			defer delete(unused, i)
			return kittest.RunnerOf(unused[i], env)
		})
	}
	return list
}
