package mon

import (
	"reflect"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// As with Rook, an even count is followed, and a timeout that is no duration means the default.
func TestQuestionableSpecIsApplied(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	usual, _ := observeWith(t, newStores(t, objs...), cl, ceph)

	cl.Spec.Mon.Count = 4
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout = "soon"
	observed, result := observeWith(t, newStores(t, objs...), cl, ceph)
	usual.State.Spec.Count = 4
	if result.Err != nil || result.Wait != nil && result.Wait.NeedsPerson() || !reflect.DeepEqual(observed.State.Spec, usual.State.Spec) {
		t.Errorf("the settings are %+v with the plan %s, want %+v and no error or block", observed.State.Spec, result, usual.State.Spec)
	}

	cl, objs = bootstrappedCluster()
	cl.Spec.Mon.Count = 2
	if _, result := observe(t, newStores(t, objs...), cl); result.Err != nil || len(result.Create)+len(result.Apply)+len(result.Do) == 0 {
		t.Errorf("the plan is %s, want it to bootstrap two mons", result)
	}
}

// A PDB left over from three mons would block eviction of the last mon forever.
func TestPDBIsDeletedOnScaleDown(t *testing.T) {
	for _, ids := range [][]string{{"a"}, {"a", "b", "c"}} {
		cl, objs, ceph := runningCluster(t, msgr2Port, ids...)
		cl.Spec.Mon.Count = len(ids)
		_, result := observeWith(t, newStores(t, objs...), cl, ceph)

		isPDB := func(o kit.Object) bool {
			_, budget := o.(*policyv1.PodDisruptionBudget)
			return budget && o.GetName() == "rook-ceph-mon-pdb"
		}
		wantDeleted := len(ids) == 1
		if slices.ContainsFunc(result.Delete, isPDB) != wantDeleted || slices.ContainsFunc(result.Apply, isPDB) == wantDeleted {
			t.Errorf("with %d mons, the plan is %s, want the PDB deleted for one mon, and applied for more", len(ids), result)
		}
	}
}

// Kubernetes denies all evictions under a PDB that selects a pod without a scalable controller.
func TestPDBExcludesCanaries(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	selector, err := metav1.LabelSelectorAsSelector(observed.Evictions.Apply[0].(*policyv1.PodDisruptionBudget).Spec.Selector)
	if err != nil {
		t.Fatal(err)
	}
	if pod := observed.desiredDeployment(cl, "a").Spec.Template; !selector.Matches(labels.Set(pod.Labels)) {
		t.Errorf("the PDB does not select %v, want it to cover a mon", pod.Labels)
	}
	if pod := spec.Canary(observed.Cluster, spec.Mon{ID: "d"}, podspec.User{}); selector.Matches(labels.Set(pod.Labels)) {
		t.Errorf("the PDB selects %v, want it to leave out a canary", pod.Labels)
	}
}

// The Deployment tracks that a removal is incomplete.
func TestDeploymentIsDeletedLast(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
	d := monDeployment("d", corev1.PodSpec{Volumes: []corev1.Volume{{
		Name:                  "ceph-daemon-data",
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "rook-ceph-mon-d"},
	}}})
	observed, _ := observeWith(t, newStores(t, append(objs, d)...), cl, ceph)

	var result kit.Plan
	if err := planStep(cl, observed, plan.Action{Kind: plan.Delete, IDs: []string{"d"}}, &result); err != nil {
		t.Fatal(err)
	}
	if len(result.Delete) != 3 {
		t.Fatalf("the plan is %s, want three deletions", result)
	}
	if _, last := result.Delete[2].(*appsv1.Deployment); !last {
		t.Errorf("the plan is %s, want the Deployment to be deleted last", result)
	}
}

func TestAdvisoryConditions(t *testing.T) {
	status := func(result kit.Plan, kind string) metav1.ConditionStatus {
		for _, c := range result.Conditions {
			if c.Type == kind {
				return c.Status
			}
		}
		return "missing"
	}

	v2 := &cephv1.ConnectionsSpec{RequireMsgr2: true}
	for name, c := range map[string]struct {
		port    string
		desired *cephv1.ConnectionsSpec
		deleted bool
		wantV1  metav1.ConditionStatus
	}{
		"all is well":                   {port: msgr2Port, desired: v2},
		"msgr1 mons, msgr2 is optional": {port: msgr1Port},
		"msgr1 mons, msgr2 is required": {port: msgr1Port, desired: v2, wantV1: metav1.ConditionTrue},
		"the endpoints are deleted":     {port: msgr2Port, deleted: true},
	} {
		cl, objs, ceph := runningCluster(t, c.port, "a", "b", "c")
		cl.Spec.Network.Connections = c.desired

		// The cache gets a copy of the endpoints with a finalizer, so that a deletion leaves them terminating.
		s := newStores(t, objs...)
		cm := &corev1.ConfigMap{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"}
		if err := s.live.Get(t.Context(), client.ObjectKeyFromObject(cm), cm); err != nil {
			t.Fatal(err)
		}
		cm.ResourceVersion = ""
		cm.Finalizers = []string{"a.b/c"}
		if err := s.cache.Create(t.Context(), cm); err != nil {
			t.Fatal(err)
		}
		want := metav1.ConditionStatus("")
		if c.deleted {
			want = metav1.ConditionTrue
			if err := s.cache.Delete(t.Context(), cm); err != nil {
				t.Fatal(err)
			}
		}

		_, result := observeWith(t, s, cl, ceph)
		if got := status(result, "MonEndpointsDeleted"); got != want {
			t.Errorf("%s: MonEndpointsDeleted is %q, want %q", name, got, want)
		}
		if got := status(result, "MonMessengerV1"); got != c.wantV1 {
			t.Errorf("%s: MonMessengerV1 is %q, want %q", name, got, c.wantV1)
		}
	}
}
