package compat

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	csistore "github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rig"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

const namespace = "rook-ceph"

var drivers = []string{"rbd", "cephfs", "nfs", "nvmeof"}

// expectedApps returns the label "app" of each type of daemon.
func expectedApps() []string {
	apps := []string{"rook-discover", "ceph-cosi-driver"}
	for _, daemon := range names.Daemons() {
		apps = append(apps, daemon.Type.App())
	}
	for _, driver := range drivers {
		apps = append(apps, driver+".csi.ceph.com-ctrlplugin", driver+".csi.ceph.com-nodeplugin")
	}
	return apps
}

// addPods adds the pod templates of a cluster with every type of daemon, by their label "app". It returns the daemons whose
// templates change with the operator's image alone.
func addPods(t *testing.T, all inventory) (alwaysRestarted []string) {
	ctrl.SetLogger(logr.Discard())

	// Release 0.1.0 did not set this annotation, so its clusters keep other defaults.
	asCreatedByFirstRelease := func(_ context.Context, want *unstructured.Unstructured, _ kit.Object) error {
		unstructured.RemoveNestedField(want.Object, "metadata", "annotations", "castellan.ceph.io/safe-defaults")
		return nil
	}

	for kind, env := range map[string]kit.Env{"pods": {}, "pods-since-0.1.0": {BeforeWrite: asCreatedByFirstRelease}} {
		c := newCluster(t, env)
		for stage := range strings.SplitSeq(read(t, "testdata/cluster.yaml"), "\n# Then:\n") {
			c.apply(stage)
			c.runOperator("old")
		}
		before := c.podTemplates()
		c.runOperator("new")
		after := c.podTemplates()

		for _, app := range expectedApps() {
			if before[app] == "" {
				t.Errorf("testdata/cluster.yaml starts no %s; the cluster says: %s", app, c.Get().Status.Message)
			}
		}
		for app, templates := range before {
			all[entry{kind, app}] = fmt.Sprintf("%.8x", sha256.Sum256([]byte(templates)))
			if after[app] != templates {
				alwaysRestarted = append(alwaysRestarted, app)
			}
			if testing.Verbose() {
				t.Logf("%s %s:\n%s", kind, app, templates)
			}
		}
	}
	return alwaysRestarted
}

// cluster is one simulated node. Its operator runs only during runOperator.
type cluster struct {
	*rig.Rig
	store *kittest.Store
	env   kit.Env
	now   time.Time
}

func newCluster(t *testing.T, env kit.Env) *cluster {
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	env.Client = store.Client()
	env.Live = env.Client

	r := rig.New(t, env.Client, namespace, sim.InMemory(t, env.Client, namespace, cephtest.New(t)), 1, 1)
	r.ObjectStores = true
	r.Settings, _ = settings.Parse(map[string]string{"ROOK_ENABLE_DISCOVERY_DAEMON": "true"})
	c := &cluster{Rig: r, store: store, env: env, now: kittest.Epoch()}

	accounts := []string{"objectstorage-provisioner"}
	for _, driver := range drivers {
		accounts = append(accounts, driver+"-ctrlplugin-sa", driver+"-nodeplugin-sa")
	}
	for _, name := range accounts {
		c.must(c.Client.Create(t.Context(), &corev1.ServiceAccount{Namespace: namespace, Name: name}))
	}
	return c
}

func (c *cluster) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// apply creates objects, or merges them into those that exist.
func (c *cluster) apply(manifests string) {
	for manifest := range strings.SplitSeq(manifests, "\n---\n") {
		obj := &unstructured.Unstructured{}
		c.must(yaml.Unmarshal([]byte(manifest), obj))
		obj.SetNamespace(namespace)

		err := c.Client.Create(c.T.Context(), obj.DeepCopy())
		if apierrors.IsAlreadyExists(err) {
			err = c.Client.Patch(c.T.Context(), obj, client.Merge)
		}
		c.must(err)
	}
}

// runOperator runs an operator with the image of a version until it has nothing left to do.
func (c *cluster) runOperator(version string) {
	parts := c.Parts(c.Client)
	parts.Random = operator.FixedRandom{}
	parts.Operator.Image = "castellan:" + version
	parts.Operator.Version = version

	world := &kittest.World{Env: c.env, Drivers: parts.Drivers(), Start: c.now, Time: c.store.Clock, TrustInputs: true}
	world.Step = func(ctx context.Context) (bool, error) {
		defer c.Ceph.Tick(20)
		return c.Sim.Step(ctx)
	}
	options := csi.Options{OperatorNamespace: namespace, OperatorImage: parts.Operator.Image}
	for _, d := range controller.CSI(parts.Deps(c.env), csistore.Direct(c.Client, c.Client), options) {
		if d.Options.Name == "csi-driver" {
			world.Drivers = append(world.Drivers, func(env kit.Env) kittest.Runner { return kittest.RunnerOf(d, env) })
		}
	}

	_, err := kittest.Play(c.T, kittest.Scenario{
		World: func(testing.TB) *kittest.World { return world }, Settle: 35 * time.Second, Rounds: 600,
		Acts: []kittest.Act{{Name: "run", Do: func(context.Context, *kittest.World) error { return nil }}},
	}, 0, kittest.Before)
	c.must(err)
	c.now = world.Env.Clock.Now()
}

// assigned matches what the simulation hands out in the order of the requests: UUIDs, UIDs and addresses.
var assigned = regexp.MustCompile(`\b([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|uid-\d+|10(\.\d+){3})\b`)

// podTemplates returns the pod templates of all Deployments and DaemonSets as YAML, by their label "app".
func (c *cluster) podTemplates() map[string]string {
	var deployments appsv1.DeploymentList
	var daemonSets appsv1.DaemonSetList
	c.must(errors.Join(c.Client.List(c.T.Context(), &deployments), c.Client.List(c.T.Context(), &daemonSets)))

	byName := map[string]corev1.PodTemplateSpec{}
	for _, d := range deployments.Items {
		byName[d.Name] = d.Spec.Template
	}
	for _, d := range daemonSets.Items {
		byName[d.Name] = d.Spec.Template
	}

	byApp := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		text, err := yaml.Marshal(byName[name])
		c.must(err)
		app := strings.TrimPrefix(byName[name].Labels["app"], namespace+".") // the name of a CSI driver begins with its namespace
		byApp[app] += assigned.ReplaceAllString(string(text), "ASSIGNED")
	}
	return byApp
}
