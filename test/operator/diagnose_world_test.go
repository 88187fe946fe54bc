package operator_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/operator/dryrun"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// The fixture of the diagnose_* tests. The methods that check the plugin's answers are in diagnose_why_test.go.

// world is a cluster with the pool "vms" and three nodes, n1 to n3. Each node has two OSDs, on sdb and sdc, and the spare disk sdd.
// The operator runs only during settle.
type world struct {
	*testing.T
	// client reads and writes store, the in-memory API server.
	client client.Client
	store  *kittest.Store
	ceph   *cephtest.Cluster
	// sim simulates the nodes, their disks and their kubelets.
	sim *sim.World
	// run is the operator. run.Start is the time at which the next settle begins.
	run    *kittest.World
	plugin *plugin.Plugin
	// planner is the operator's end of "kubectl castellan plan".
	planner *dryrun.Planner
}

// connection is the fake Ceph with the tools of object stores, and the fsid that the operator generated.
type connection struct {
	rgwtest.Cluster
	fsid string
}

func (c connection) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return sim.Bootstrapped{Cluster: c.Cluster.Cluster, As: c.fsid}.Mon(ctx, cmd)
}

// withoutJobPods lists no pod of a simulated Job. Those pods have no status, also after their Job has finished.
type withoutJobPods struct{ client.Client }

func (c withoutJobPods) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := c.Client.List(ctx, list, opts...)
	if pods, ok := list.(*corev1.PodList); ok {
		pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool {
			return p.Status.Phase == "" && len(p.OwnerReferences) > 0 && p.OwnerReferences[0].Kind == "Job"
		})
	}
	return err
}

func newWorld(t *testing.T) *world { return worldOf(t, "20.2.5") }

// worldOf returns a settled world that runs the given Ceph version.
func worldOf(t *testing.T, version string) *world {
	w := unsettledWorld(t, version)
	w.settle()
	return w
}

// unsettledWorld is like worldOf, but the operator has not run yet.
func unsettledWorld(t *testing.T, version string) *world {
	store, err := kittest.NewStore(operator.Scheme(t))
	w := &world{T: t, store: store, ceph: cephtest.New(t, cephtest.StrictReads(), cephtest.Release(version))}
	w.must(err)

	w.client = store.Client()
	w.sim = sim.InMemory(t, w.client, ns, w.ceph, "n1", "n2", "n3")
	w.sim.Preferences = true
	w.sim.Versions = map[string]string{"quay.io/ceph/ceph:v" + version: version, "quay.io/ceph/ceph:v20.2.5": "20.2.5", "example.org/ceph:v20.2.5": "20.2.5"}
	for _, node := range []string{"n1", "n2", "n3"} {
		for _, disk := range []string{"sdb", "sdc", "sdd"} {
			w.sim.AddDisk(node, disk)
		}
	}

	parts := operator.Parts{
		Access: access.Reader{Live: w.client, Dial: func(_ string, cfg conn.Config) ceph.Commander {
			return connection{rgwtest.Cluster{Cluster: w.ceph, T: t}, cfg.FSID}
		}},
		Operator: pods.Operator{Image: "castellan:test", Namespace: ns, Version: "test"}, Settings: operator.DefaultSettings, Gateways: w.sim,
	}
	w.run = &kittest.World{Env: kit.Env{Client: w.client, Live: w.client, Memos: &kit.Memos{}}, Drivers: parts.Drivers(), Time: store.Clock}
	w.run.TrustInputs = testlevel.Quick()
	w.run.Step = func(ctx context.Context) (bool, error) {
		defer w.ceph.Tick(20) // PGs that are still recovering would make a rollout split its batches
		return w.sim.Step(ctx)
	}

	w.planner = &dryrun.Planner{Deps: parts.Deps(w.run.Env), Controllers: controller.Ceph}
	w.plugin = plugintest.Connect(t, withoutJobPods{w.client}, "operators", remote.Server{Preview: w.planner.Preview, Ceph: func(context.Context, string) (ceph.Commander, error) { return w.ceph, nil }})

	w.create(`
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph, namespace: rook-ceph}
spec:
  cephVersion: {image: "quay.io/ceph/ceph:v` + version + `"}
  dataDirHostPath: /var/lib/rook
  mon: {count: 3}
  crashCollector: {disable: true}
  monitoring: {metricsDisabled: true}
  storage: {useAllNodes: true, deviceFilter: "^sd[bc]"}
---
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: vms, namespace: rook-ceph}
spec: {replicated: {size: 3}}`)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) parse(manifests string) []*unstructured.Unstructured {
	w.Helper()
	objects, err := plan.Read(strings.NewReader("---\n" + manifests))
	w.must(err)
	return objects
}

func (w *world) create(manifests string) {
	w.Helper()
	for _, obj := range w.parse(manifests) {
		w.must(w.client.Create(w.Context(), obj))
	}
}

// settle runs the controllers until they have nothing left to do.
func (w *world) settle() {
	w.Helper()
	w.run.Env.Hook = nil
	_, err := kittest.Play(w, kittest.Scenario{
		World: func(testing.TB) *kittest.World { return w.run }, Settle: 35 * time.Second,
		Acts: []kittest.Act{{Name: "run", Do: func(context.Context, *kittest.World) error { return nil }}},
	}, 0, kittest.Before)
	w.must(err)
	w.run.Start = w.run.Env.Clock.Now()
	w.planner.Deps.Env.Clock = w.run.Env.Clock
}

func (w *world) cluster() *cephv1.CephCluster {
	cl, err := w.plugin.Cluster(w.Context(), plugin.Target{Namespace: ns})
	w.must(err)
	return cl
}

// readOnly fails the test if do changes Kubernetes or Ceph.
func (w *world) readOnly(do func()) {
	w.Helper()
	revision := w.store.Revision()
	w.ceph.Reset()
	do()
	if w.store.Revision() != revision || w.ceph.Counters().Mutations > 0 {
		w.Errorf("%d writes to Kubernetes and %d to Ceph, want none", w.store.Revision()-revision, w.ceph.Counters().Mutations)
	}
}
