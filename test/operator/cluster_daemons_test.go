package operator_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/disruption"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	nodediscover "github.com/castellan-storage/castellan/internal/node/pod/discover"
)

// objectNames returns the sorted names of the objects of a kind with the given app label. Node names in them are shortened to n1, n2
// and so on.
func (r *clusterRig) objectNames(list client.ObjectList, app string) ([]string, error) {
	if err := r.Client.List(r.T.Context(), list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": app}); err != nil {
		return nil, err
	}
	var out []string
	items, err := runtime.DefaultUnstructuredConverter.ToUnstructured(list)
	if err != nil {
		return nil, err
	}
	all, _, _ := unstructured.NestedSlice(items, "items")
	for _, i := range all {
		if m, ok := i.(map[string]any); ok {
			name, _, _ := unstructured.NestedString(m, "metadata", "name")
			out = append(out, strings.ReplaceAll(name, r.Namespace+"-n", "n"))
		}
	}
	slices.Sort(out)
	return out, nil
}

// awaitObjects waits until the objects of a kind with the given app label are exactly the wanted ones.
func (r *clusterRig) awaitObjects(list client.ObjectList, app string, want ...string) {
	r.T.Helper()
	r.Eventually(30*time.Second, app, func() error {
		got, err := r.objectNames(list, app)
		if err != nil {
			return err
		}
		if diff := cmp.Diff(want, got); diff != "" {
			return fmt.Errorf("(-want +got):\n%s", diff)
		}
		return nil
	})
}

// A cluster with two OSDs on each node gets crash collectors, exporters, discovery and a disruption budget. Then a disk is added,
// and a node is drained.
func TestDaemonsOfNodes(t *testing.T) {
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 2})
	r.Settings.EnableDiscovery = true
	r.Create(func(cl *cephv1.CephCluster) {
		cl.Spec.CrashCollector = cephv1.CrashCollectorSpec{DaysToRetain: 30}
		cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)
		cl.Spec.Storage.Config = map[string]string{"primaryAffinity": "0.5"}
	})
	r.Ready(6)

	r.awaitObjects(&appsv1.DeploymentList{}, spec.CrashApp, "rook-ceph-crashcollector-n1", "rook-ceph-crashcollector-n2", "rook-ceph-crashcollector-n3")
	r.awaitObjects(&appsv1.DeploymentList{}, spec.ExporterApp, "rook-ceph-exporter-n1", "rook-ceph-exporter-n2", "rook-ceph-exporter-n3")
	r.awaitObjects(&corev1.ServiceList{}, spec.ExporterApp, "rook-ceph-exporter")
	r.awaitObjects(&batchv1.CronJobList{}, spec.CrashApp, spec.Pruner)
	r.awaitObjects(&appsv1.DaemonSetList{}, nodediscover.App, "rook-discover")
	r.awaitObjects(&policyv1.PodDisruptionBudgetList{}, disruption.App, "rook-ceph-osd")
	r.awaitPrimaryAffinity(6)
	r.Settle()

	// Discovery reports a new disk without a manual rescan.
	r.Sim.AddDisk(r.Node(1), "sdd")
	discovered := nodediscover.Map(r.Namespace, r.Node(1), []byte(`[{"name":"sdd"}]`))
	if err := r.Client.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(withLabels(discovered)), client.FieldOwner(statusmap.FieldManager), client.ForceOwnership); err != nil {
		t.Fatal(err)
	}
	r.Ready(7)
	r.awaitPrimaryAffinity(7)

	// Draining one node blocks draining the others.
	r.drain(r.Node(2))
	r.awaitOSDBudget(osdBudget{maxUnavailable: 0, nodes: []int{1, 3}})

	r.undoDrain(r.Node(2))
	r.Ready(7)
	r.awaitObjects(&policyv1.PodDisruptionBudgetList{}, disruption.App, "rook-ceph-osd")
	r.awaitOSDBudget(osdBudget{maxUnavailable: 1, nodes: []int{1, 2, 3}})
	r.Settle()
}

// osdBudget describes the OSDs' PodDisruptionBudget.
type osdBudget struct {
	maxUnavailable int
	// nodes are the numbers of the nodes whose OSDs it covers. It covers no others.
	nodes []int
}

// awaitOSDBudget waits until the OSDs' PodDisruptionBudget is as described.
func (r *clusterRig) awaitOSDBudget(want osdBudget) {
	r.T.Helper()
	covered := map[string]bool{}
	for _, n := range want.nodes {
		covered[r.Node(n)] = true
	}

	r.Eventually(90*time.Second, "OSD budget", func() error {
		var pdb policyv1.PodDisruptionBudget
		if err := r.Client.Get(r.T.Context(), client.ObjectKey{Namespace: r.Namespace, Name: disruption.App}, &pdb); err != nil {
			return err
		}
		if got := pdb.Spec.MaxUnavailable.IntValue(); got != want.maxUnavailable {
			return fmt.Errorf("maxUnavailable is %d, want %d", got, want.maxUnavailable)
		}

		selector, err := metav1.LabelSelectorAsSelector(pdb.Spec.Selector)
		if err != nil {
			return err
		}
		var deps appsv1.DeploymentList
		if err := r.Client.List(r.T.Context(), &deps, client.InNamespace(r.Namespace), client.MatchingLabels{"app": disruption.App}); err != nil {
			return err
		}
		for _, d := range deps.Items {
			pod := d.Spec.Template
			if got := selector.Matches(labels.Set(pod.Labels)); got != covered[pod.Spec.NodeSelector[corev1.LabelHostname]] {
				return fmt.Errorf("the budget covers %s: %t, want %t", d.Name, got, !got)
			}
		}
		return nil
	})
}

// withLabels converts a node's ConfigMap to an unstructured object with correctly typed labels.
func withLabels(m map[string]any) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: m}
	labels := map[string]string{}
	if meta, ok := m["metadata"].(map[string]any); ok {
		if l, ok := meta["labels"].(map[string]any); ok {
			for k, v := range l {
				labels[k] = fmt.Sprint(v)
			}
		}
	}
	u.SetLabels(labels)
	return u
}

// awaitPrimaryAffinity waits until this many OSDs have the primary affinity 0.5, which TestDaemonsOfNodes puts in the spec.
func (r *clusterRig) awaitPrimaryAffinity(osds int) {
	r.T.Helper()
	r.Eventually(30*time.Second, "primary affinity", func() error {
		m, err := cephosd.New(r.Ceph).Dump(r.T.Context())
		if err != nil {
			return err
		}
		n := 0
		for _, o := range m.OSDs {
			if o.PrimaryAffinity > 0.49 && o.PrimaryAffinity < 0.51 {
				n++
			}
		}
		if n != osds {
			return fmt.Errorf("%d OSDs have the primary affinity 0.5, want %d", n, osds)
		}
		return nil
	})
}

// drain cordons a node, and takes its OSDs down.
func (r *clusterRig) drain(node string) {
	r.T.Helper()
	r.setUnschedulable(node, true)
	r.setOSDsDown(node, true)
}

func (r *clusterRig) undoDrain(node string) {
	r.T.Helper()
	r.setUnschedulable(node, false)
	r.setOSDsDown(node, false)
}

func (r *clusterRig) setUnschedulable(node string, on bool) {
	r.T.Helper()
	n := &corev1.Node{Name: node}
	patch := client.RawPatch("application/merge-patch+json", []byte(`{"spec":{"unschedulable":`+strconv.FormatBool(on)+`}}`))
	if err := r.Client.Patch(r.T.Context(), n, patch); err != nil {
		r.T.Fatal(err)
	}
}

// setOSDsDown lets the OSDs of a node go down, or come back.
func (r *clusterRig) setOSDsDown(node string, down bool) {
	r.T.Helper()
	var deps appsv1.DeploymentList
	if err := r.Client.List(r.T.Context(), &deps, client.InNamespace(r.Namespace), client.MatchingLabels{"app": disruption.App}); err != nil {
		r.T.Fatal(err)
	}
	for _, d := range deps.Items {
		if d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname] == node {
			r.Sim.Break("osd."+d.Labels["ceph-osd-id"], down)
		}
	}
}
