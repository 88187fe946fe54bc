//go:build lab

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// Environment of the tests.
const (
	// envBin overrides the directory of the operator binaries (default: the repository's bin).
	envBin = "CASTELLAN_BIN"
	// envAttach, if set, uses the running lab named by CASTELLAN_LAB_NAME as it is: its operator is
	// neither replaced nor restarted, and Ceph need not be healthy.
	envAttach = "CASTELLAN_E2E_ATTACH"
	// envPrevious names the commit that TestSelfUpgrade upgrades from (default: firstRelease).
	envPrevious = "CASTELLAN_E2E_PREVIOUS"
	// envSeed sets the random seed to reproduce an earlier run.
	envSeed = "CASTELLAN_E2E_SEED"
)

// repository is the repository root, relative to this package.
const repository = "../.."

var clusters = schema.GroupVersionResource{Group: "ceph.rook.io", Version: "v1", Resource: "cephclusters"}

// cluster is a CephCluster in a lab.
type cluster struct {
	lab  *testlab.Lab
	ceph ceph.Lab
	dyn  dynamic.Interface
	// preexisting is true if the CephCluster existed before the test.
	preexisting bool
	// token may read the operator's metrics.
	token string
	// log accumulates the logs of terminated operator processes.
	log bytes.Buffer
	// canary is the content of an object that must always be readable.
	canary []byte
}

// volumeNodes returns the nodes on which volumes can be mounted.
func volumeNodes() []string {
	if build.OtherCSI() {
		return kernelnode.Names()
	}
	return []string{"node1", "node2", "node3"}
}

// nextVolumeNode returns another one of volumeNodes, which has to read from Ceph what node has written.
func nextVolumeNode(node string) string {
	nodes := volumeNodes()
	return nodes[(slices.Index(nodes, node)+1)%len(nodes)]
}

// start starts a lab with the operator image. Each node has one disk, plus one per mention in
// more. If CASTELLAN_LAB_NAME is set, that lab is reused and left running, so that subtests can be
// rerun.
func start(t testing.TB, name string, nodes int, more ...string) *cluster {
	t.Helper()
	return startWith(t, name, testlab.Options{Nodes: nodes, Disks: 1}, more...)
}

// startWith is like start with custom lab options.
func startWith(t testing.TB, name string, opts testlab.Options, more ...string) *cluster {
	t.Helper()
	if os.Getenv(envAttach) == "" {
		loadOperator(t)
	} else if _, err := labstate.Running(os.Getenv(labstate.EnvName)); err != nil {
		t.Fatalf("%s needs the name of a running lab in %s: %v", envAttach, labstate.EnvName, err)
	}
	var lab *testlab.Lab
	if os.Getenv(labstate.EnvName) != "" {
		lab = testlab.Start(t, opts)
	} else {
		lab = testlab.StartNamed(t, name, opts)
	}
	c := &cluster{lab: lab, ceph: ceph.Lab{
		Kubeconfig: lab.Kubeconfig, Deploy: filepath.Join(repository, "deploy"),
		OSDs: opts.Nodes + len(more), Out: lineWriter{t}, Begun: time.Now(),
		ShortSoak: true, // tests of faults during a rollout turn it off
	}}
	t.Cleanup(func() { c.bundleOnFailure(t) })
	var err error
	if c.dyn, err = dynamic.NewForConfig(lab.Config()); err != nil {
		t.Fatal(err)
	}
	_, err = c.state(t.Context())
	if c.preexisting = err == nil; c.preexisting {
		return c
	}
	if !apierrors.IsNotFound(err) {
		t.Fatalf("looking for a CephCluster: %v", err)
	}
	// A lab of an earlier run may have had a cluster that was deleted since.
	for _, n := range more {
		if len(lab.Disks(t, n)) < 2 {
			lab.AddDisk(t, n, "10Gi")
		}
	}
	c.ceph.OSDs = 0
	for _, n := range lab.Status(t).Nodes {
		c.ceph.OSDs += len(n.Disks)
	}
	return c
}

// bundleOnFailure adds the plugin's support bundle to the diagnostics of a failed test.
func (c *cluster) bundleOnFailure(t testing.TB) {
	if !t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	dir := c.lab.ArtifactDir(t)
	bundle := filepath.Join(dir, "support-bundle.tar.gz")
	err := errors.Join(os.MkdirAll(dir, 0o755), os.RemoveAll(bundle)) // the plugin does not overwrite that of an earlier run
	if err == nil {
		_, err = diagnosis{c}.try(ctx, "", "-n "+c.ceph.ClusterNamespace()+" support-bundle "+bundle, 0, "Wrote")
	}
	if err != nil {
		t.Logf("no support bundle: %v", err)
	}
}

// up creates the cluster and writes the canary object. An existing cluster is switched to the
// operator under test.
func (c *cluster) up(t testing.TB) {
	t.Helper()
	if !c.preexisting {
		testBringUp(t, c)
		return
	}
	var ids []int
	if err := c.cephJSON(t.Context(), &ids, "osd", "ls"); err != nil {
		t.Fatal(err)
	}
	c.ceph.OSDs = len(ids)
	c.readMetrics(t)
	if os.Getenv(envAttach) != "" {
		c.writeCanary(t)
		return
	}
	if _, _, err := load.Image(t.Context(), ceph.OperatorImage, build.BaseCluster, ceph.OperatorConfig(), binaries(t),
		build.Options{NoInstall: true}); err != nil {
		t.Fatal(err)
	}
	c.restartOperator(t, true)
	c.idle(t, stepTimeout)
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
	c.writeCanary(t)
}

func binDir() string { return cmp.Or(os.Getenv(envBin), filepath.Join(repository, "bin")) }

// binaries returns the operator binaries and toolbox.sh as additions to the Ceph image.
func binaries(t testing.TB) []image.Add {
	t.Helper()
	adds, err := ceph.OperatorFiles(binDir(), filepath.Join(repository, "deploy"))
	if err != nil {
		unavailable(t, err)
	}
	return adds
}

// unavailable skips the test, or fails it where a lab is required.
func unavailable(t testing.TB, why error) {
	t.Helper()
	if os.Getenv(testlab.EnvRequire) != "" {
		t.Fatalf("no operator, and %s is set: %v", testlab.EnvRequire, why)
	}
	t.Skipf("no operator: %v", why)
}

// loadOperator makes the operator image available to new nodes.
func loadOperator(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		unavailable(t, errors.New("a lab needs root"))
	}
	if _, err := build.Lookup("bin", "golden", "images"); err != nil {
		unavailable(t, err)
	}
	if _, _, err := build.Load(t.Context(), ceph.OperatorImage, build.BaseCluster, ceph.OperatorConfig(), binaries(t),
		build.Options{NoInstall: true}); err != nil {
		t.Fatal(err)
	}
}

// lineWriter writes to a test's log.
type lineWriter struct{ t testing.TB }

func (w lineWriter) Write(b []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(b)))
	return len(b), nil
}

// measured prints a measurement.
func measured(t testing.TB, name string, value any) {
	t.Helper()
	if d, ok := value.(time.Duration); ok {
		value = fmt.Sprintf("%.1fs", d.Seconds())
	}
	t.Logf("MEASURED %s %v", name, value)
}

// measuredStages prints when the stages of a bring-up were reached.
func measuredStages(t testing.TB, stages []ceph.Stage) {
	t.Helper()
	for _, s := range stages {
		if !s.Milestone {
			t.Logf("%6.1fs  %s", s.At.Seconds(), s.Name)
			continue
		}
		measured(t, "bring-up/"+strings.ReplaceAll(s.Name, " ", "-"), s.At)
	}
}

// state is the subset of a CephCluster that the tests inspect.
type state struct {
	Metadata metav1.ObjectMeta
	Status   struct {
		Phase, Message     string
		ObservedGeneration int64
		Ceph               struct{ Health string }
		OSD                struct{ Up, In, Total int }
		Mon                struct{ InQuorum int }
		Conditions         []condition
		Components         map[string]struct{ State, Reason, Message, Hint, Also string }
	}
}

type condition struct{ Type, Status, Reason, Message string }

// reports returns the conditions, and the components in the same form.
func (s *state) reports() []condition {
	all := slices.Clone(s.Status.Conditions)
	for name, c := range s.Status.Components {
		if c.State == "Ready" {
			all = append(all, condition{Type: name, Status: "True", Reason: "ReconcileSucceeded"})
		} else {
			all = append(all, condition{Type: name, Status: "False", Reason: c.Reason, Message: strings.TrimSpace(c.Message + " " + c.Hint + " " + c.Also)})
		}
	}
	return all
}

func (s *state) condition(kind string) (status, message string) {
	for _, c := range s.reports() {
		if c.Type == kind {
			return c.Status, c.Message
		}
	}
	return "", ""
}

func (c *cluster) state(ctx context.Context) (state, error) {
	return c.stateOf(ctx, "rook-ceph")
}

func (c *cluster) stateOf(ctx context.Context, name string) (state, error) {
	var s state
	u, err := c.dyn.Resource(clusters).Namespace(ceph.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return s, err
	}
	b, err := u.MarshalJSON()
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(b, &s)
}

// patch changes the CephCluster's spec or metadata.
func (c *cluster) patch(t testing.TB, merge string) {
	t.Helper()
	if _, err := c.dyn.Resource(clusters).Namespace(ceph.Namespace).Patch(t.Context(), "rook-ceph", types.MergePatchType, []byte(merge), metav1.PatchOptions{}); err != nil {
		t.Fatalf("patching the CephCluster with %s: %v", merge, err)
	}
}

// cephJSON runs a Ceph command in the toolbox and decodes its output.
func (c *cluster) cephJSON(ctx context.Context, into any, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	out, err := c.ceph.Tool(ctx, nil, append(append([]string{"ceph"}, args...), "-f", "json")...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("reading the answer to ceph %s: %w", strings.Join(args, " "), err)
	}
	return nil
}

// healthy returns nil if Ceph is HEALTH_OK with the given number of OSDs up and in and all PGs
// active+clean.
func (c *cluster) healthy(ctx context.Context, osds int) error {
	var s struct {
		Health struct {
			Status string                     `json:"status"`
			Checks map[string]json.RawMessage `json:"checks"`
		} `json:"health"`
		OSDs struct {
			Up int `json:"num_up_osds"`
			In int `json:"num_in_osds"`
		} `json:"osdmap"`
		PGs struct {
			States []struct {
				Name string `json:"state_name"`
			} `json:"pgs_by_state"`
		} `json:"pgmap"`
	}
	if err := c.cephJSON(ctx, &s, "status"); err != nil {
		return err
	}
	if s.Health.Status != "HEALTH_OK" || s.OSDs.Up != osds || s.OSDs.In != osds {
		return fmt.Errorf("%s %v, %d OSDs up, %d in", s.Health.Status, slices.Sorted(maps.Keys(s.Health.Checks)), s.OSDs.Up, s.OSDs.In)
	}
	if len(s.PGs.States) != 1 || s.PGs.States[0].Name != "active+clean" {
		return fmt.Errorf("PGs are %+v", s.PGs.States)
	}
	return nil
}

// ready returns nil if the operator reports the latest spec as reconciled.
func (c *cluster) ready(ctx context.Context) error {
	s, err := c.state(ctx)
	if err != nil {
		return err
	}
	if s.Status.Phase != "Ready" || s.Status.ObservedGeneration != s.Metadata.Generation {
		return fmt.Errorf("phase %s of generation %d/%d: %s", s.Status.Phase, s.Status.ObservedGeneration, s.Metadata.Generation, s.Status.Message)
	}
	return nil
}

// untilHealthy waits until the cluster is both healthy and ready.
func (c *cluster) untilHealthy(t testing.TB, limit time.Duration, osds int) {
	t.Helper()
	testlab.Until(t, limit, fmt.Sprintf("Ready, HEALTH_OK with %d OSDs and all PGs active+clean", osds), func(ctx context.Context) error {
		return errors.Join(c.ready(ctx), c.healthy(ctx, osds))
	})
}

// writeCanary writes an object that is read back later.
func (c *cluster) writeCanary(t testing.TB) {
	t.Helper()
	c.canary = make([]byte, 1<<20)
	r := rand.NewChaCha8([32]byte([]byte("castellan keeps what it is given")))
	_, _ = r.Read(c.canary) // never fails
	if _, err := c.ceph.Tool(t.Context(), c.canary, "rados", "-p", "lab", "put", "kept", "-"); err != nil {
		t.Fatal(err)
	}
	c.readBack(t)
}

// readBack verifies the canary object.
func (c *cluster) readBack(t testing.TB) {
	t.Helper()
	testlab.Until(t, time.Minute, "the object is read back", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		got, err := c.ceph.Tool(ctx, nil, "rados", "-p", "lab", "get", "kept", "-")
		if err == nil && !bytes.Equal(got, c.canary) {
			t.Fatalf("the object has %d bytes that are not the %d written", len(got), len(c.canary))
		}
		return err
	})
}

// written are the kinds that the operator writes.
var written = [...]schema.GroupVersionResource{
	clusters,
	{Group: "apps", Version: "v1", Resource: "deployments"},
	{Group: "apps", Version: "v1", Resource: "daemonsets"},
	{Group: "batch", Version: "v1", Resource: "jobs"},
	{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"},
	{Group: "discovery.k8s.io", Version: "v1", Resource: "endpointslices"},
	{Version: "v1", Resource: "configmaps"},
	{Version: "v1", Resource: "secrets"},
	{Version: "v1", Resource: "services"},
	{Version: "v1", Resource: "serviceaccounts"},
	{Version: "v1", Resource: "pods"},
}

// objects returns a fingerprint, computed by of, for each object of those kinds.
func (c *cluster) objects(t testing.TB, of func(u *unstructured.Unstructured) string) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, gvr := range written {
		list, err := c.dyn.Resource(gvr).Namespace(ceph.Namespace).List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for i := range list.Items {
			if list.Items[i].GetLabels()["endpointslice.kubernetes.io/managed-by"] == "endpointslice-controller.k8s.io" {
				continue // Kubernetes' own, made from a Service
			}
			out[gvr.Resource+"/"+list.Items[i].GetName()] = of(&list.Items[i])
		}
	}
	return out
}

func version(u *unstructured.Unstructured) string { return u.GetResourceVersion() }

// desiredState fingerprints the fields the operator sets, ignoring status.
func desiredState(u *unstructured.Unstructured) string {
	return fmt.Sprint(u.GetUID(), u.GetGeneration(), u.GetLabels(), u.GetAnnotations())
}

// changes lists the objects that differ.
func changes(before, after map[string]string) []string {
	var out []string
	for name, v := range before {
		if after[name] != v {
			out = append(out, fmt.Sprintf("%s: %s, then %s", name, v, after[name]))
		}
	}
	for name := range after {
		if before[name] == "" {
			out = append(out, name+" is new")
		}
	}
	slices.Sort(out)
	return out
}
