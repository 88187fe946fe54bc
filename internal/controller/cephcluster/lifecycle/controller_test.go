package lifecycle

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Two clusters using one directory on a node would share a mon store. The second reports the
// conflict before creating anything.
func TestOneDirectoryForTwoClusters(t *testing.T) {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}

	inZone := func(zone string) cephv1.PlacementSpec {
		return cephv1.PlacementSpec{cephv1.KeyAll: {NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "zone", Operator: corev1.NodeSelectorOpIn, Values: []string{zone}}}}},
		}}}}
	}

	for _, c := range []struct {
		name string
		// change edits two clusters that begin with the same directory, of which ours is the younger.
		change func(other, ours *cephv1.CephCluster)
		// wantText is part of the reported conflict, or "" if there must be none.
		wantText string
		// hasIdentity means that our namespace already holds an identity and mon endpoints.
		hasIdentity bool
	}{
		{name: "same directory", change: func(*cephv1.CephCluster, *cephv1.CephCluster) {}, wantText: "spec.dataDirHostPath"},
		{
			name:     "same directory with a trailing slash",
			change:   func(_, ours *cephv1.CephCluster) { ours.Spec.DataDirHostPath = "/var/lib/rook/" },
			wantText: "CephCluster one/rook-ceph, which may run on node n1",
		},
		{name: "another directory", change: func(_, ours *cephv1.CephCluster) { ours.Spec.DataDirHostPath = "/var/lib/rook2" }},
		{
			name: "on other nodes",
			change: func(other, ours *cephv1.CephCluster) {
				other.Spec.Placement, ours.Spec.Placement = inZone("a"), inZone("b")
			},
		},
		{
			name: "mons apart, OSDs on one node",
			change: func(other, ours *cephv1.CephCluster) {
				other.Spec.Placement = cephv1.PlacementSpec{cephv1.KeyMon: inZone("a")[cephv1.KeyAll], cephv1.KeyMgr: inZone("a")[cephv1.KeyAll]}
				ours.Spec.Placement = cephv1.PlacementSpec{cephv1.KeyMon: inZone("b")[cephv1.KeyAll], cephv1.KeyMgr: inZone("b")[cephv1.KeyAll]}
				other.Spec.Storage.Nodes = []cephv1.Node{{Name: "n2"}}
			},
			wantText: "n2",
		},
		{name: "the other is external", change: func(other, _ *cephv1.CephCluster) { other.Spec.External.Enable = true }},
		{
			name: "ours runs already",
			change: func(_, ours *cephv1.CephCluster) {
				ours.Status.CephVersion = &cephv1.ClusterVersion{Image: "x", Version: "20.2.4-0"}
			},
			hasIdentity: true,
		},
		{
			name: "ours adopts a retained cluster",
			change: func(other, _ *cephv1.CephCluster) {
				other.Status.CephVersion = &cephv1.ClusterVersion{Image: "x", Version: "20.2.4-0"}
			},
			wantText:    "CephCluster one/rook-ceph, which may run on node n1",
			hasIdentity: true,
		},
		{
			name: "ours is older",
			change: func(other, ours *cephv1.CephCluster) {
				other.CreationTimestamp, ours.CreationTimestamp = ours.CreationTimestamp, other.CreationTimestamp
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			store, err := kittest.NewStore(scheme)
			if err != nil {
				t.Fatal(err)
			}
			api := store.Client()

			newCluster := func(ns string, at time.Time) *cephv1.CephCluster {
				cl := &cephv1.CephCluster{Namespace: ns, Name: "rook-ceph", CreationTimestamp: metav1.NewTime(at)}
				cl.Spec.DataDirHostPath, cl.Spec.CephVersion.Image = "/var/lib/rook", "quay.io/ceph/ceph:v20.2.4"
				return cl
			}
			other, ours := newCluster("one", kittest.Epoch()), newCluster("two", kittest.Epoch().Add(time.Hour))
			c.change(other, ours)

			for _, o := range []client.Object{
				&corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1", "zone": "a"}},
				&corev1.Node{Name: "n2", Labels: map[string]string{corev1.LabelHostname: "n2", "zone": "b"}},
			} {
				if err := api.Create(t.Context(), o); err != nil {
					t.Fatal(err)
				}
			}
			if c.hasIdentity {
				for _, o := range childtest.Bootstrapped(t, "two") {
					if err := api.Create(t.Context(), o); err != nil {
						t.Fatal(err)
					}
				}
			}

			for _, cl := range []*cephv1.CephCluster{other, ours} {
				at, savedStatus := cl.CreationTimestamp.Time, cl.Status
				store.Clock(func() time.Time { return at })
				if err := api.Create(t.Context(), cl); err != nil {
					t.Fatal(err)
				}
				cl.Status = savedStatus
				if err := api.Status().Update(t.Context(), cl); err != nil {
					t.Fatal(err)
				}
			}

			controller := &Controller{Reader: childtest.Reader(api, cephtest.New(t), pods.Operator{}), Random: strings.NewReader(strings.Repeat("x", 500))}
			observed, err := controller.Observe(kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch()}), ours)
			if err != nil {
				t.Fatal(err)
			}
			plan := controller.Plan(ours, observed)

			if c.wantText == "" {
				if observed.DataDirConflict != "" {
					t.Fatalf("DataDirConflict = %q, want none", observed.DataDirConflict)
				}
				return
			}
			if plan.Wait == nil || !strings.Contains(plan.Wait.Message, c.wantText) || len(plan.Create)+len(plan.Apply)+len(plan.Do) > 0 {
				t.Errorf("plan = %s, want only a wait that mentions %q", plan, c.wantText)
			}
		})
	}
}

// A Deployment that has the do-not-reconcile label from an OSD replacement is deleted with the cluster. One that the user
// has labeled is kept and reported.
func TestReplacementDoesNotBlockDeletion(t *testing.T) {
	fenced := func(name string, annotations map[string]string) *appsv1.Deployment {
		return &appsv1.Deployment{Namespace: "rook-ceph", Name: name, Labels: map[string]string{names.DoNotReconcileLabel: "true"}, Annotations: annotations}
	}
	byReplacement := fenced("rook-ceph-osd-0", map[string]string{names.ReplaceInProgressAnnotation: "true"})
	byUser := fenced("rook-ceph-osd-1", nil)

	plan := stopDaemons(&Deletion{Workloads: []kit.Object{byReplacement, byUser}}, []remainingPod{{name: "rook-ceph-osd-0-x"}})

	ignoresLabel := map[string]bool{}
	for _, action := range plan.Do {
		guarded, ok := action.(kit.Confirmed)
		deletion, isDelete := guarded.Then.(kit.Delete)
		if !ok || !isDelete {
			t.Fatalf("%s is no deletion that the user has confirmed", action)
		}
		ignoresLabel[deletion.Object.GetName()] = deletion.IgnoreSkipLabel
	}
	if diff := cmp.Diff(map[string]bool{"rook-ceph-osd-0": true, "rook-ceph-osd-1": false}, ignoresLabel); diff != "" {
		t.Errorf("deletions that ignore the label (-want +got):\n%s", diff)
	}
	if plan.Wait == nil || !strings.Contains(plan.Wait.Message, "rook-ceph-osd-1 (has label") || !strings.Contains(plan.Wait.Hint(), "remove the label") || strings.Contains(plan.Wait.Message, "rook-ceph-osd-0 (") {
		t.Errorf("wait = %+v, want it to ask for the removal of the label from osd-1 only", plan.Wait)
	}
}

// A blocking unsupported field prevents bootstrap. A running cluster continues and reports the
// field in its status.
func TestUnsupportedFieldBlocksBootstrap(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.DataDirHostPath, cl.Spec.CephVersion.Image = "/var/lib/rook", "quay.io/ceph/ceph:v20.2.4"
	cl.Spec.Mon.FloatingMon = &cephv1.FloatingMonSpec{Name: "c", ConfigMapName: "drbd"}
	plan := (&Controller{}).Plan(cl, Observed{})
	if plan.Err == nil || !strings.Contains(plan.Err.Error(), "spec.mon.floatingMon") || len(plan.Create)+len(plan.Apply)+len(plan.Do) > 0 {
		t.Errorf("new cluster: plan = %s, want only an error about spec.mon.floatingMon", plan)
	}

	var observed Observed
	observed.Stored.Bootstrapped = true
	if plan := (&Controller{}).Plan(cl, observed); plan.Err != nil {
		t.Errorf("running cluster: error %v, want none", plan.Err)
	}
}
