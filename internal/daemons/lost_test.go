package daemons

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cached"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// observer is a minimal controller. Its Observe calls the function, and its Plan is that of the lost pods which that returns.
type observer func(context.Context) (LostPods, error)

func (observer) New() *cephv1.CephNFS { return &cephv1.CephNFS{} }

func (o observer) Observe(ctx context.Context, _ *cephv1.CephNFS, _ access.Cluster) (LostPods, error) {
	return o(ctx)
}

func (observer) Plan(_ *cephv1.CephNFS, _ access.Cluster, lost LostPods) kit.Plan { return lost.Plan() }

func (observer) Teardown(*cephv1.CephNFS, access.Cluster, LostPods) kit.Plan { return kit.Plan{} }

func TestPodOnDeadNodeIsForceDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		// nodeReady is the node's Ready condition when the pod is observed, and nodeReadyLater right before the deletion. Both
		// are "" if the node does not exist.
		nodeReady, nodeReadyLater corev1.ConditionStatus
		// terminatingFor is 0 if the pod is not terminating.
		terminatingFor time.Duration
		wantDeleted    bool
	}{
		"the node is unreachable":  {nodeReady: corev1.ConditionUnknown, nodeReadyLater: corev1.ConditionUnknown, terminatingFor: time.Hour, wantDeleted: true},
		"the node is gone":         {terminatingFor: time.Hour, wantDeleted: true},
		"the node answers":         {nodeReady: corev1.ConditionTrue, nodeReadyLater: corev1.ConditionTrue, terminatingFor: time.Hour},
		"its kubelet is not ready": {nodeReady: corev1.ConditionFalse, nodeReadyLater: corev1.ConditionFalse, terminatingFor: time.Hour},
		"it is not terminating":    {nodeReady: corev1.ConditionUnknown, nodeReadyLater: corev1.ConditionUnknown},
		"it has just ended":        {nodeReady: corev1.ConditionUnknown, nodeReadyLater: corev1.ConditionUnknown, terminatingFor: time.Second},
		"the node has come back":   {nodeReady: corev1.ConditionUnknown, nodeReadyLater: corev1.ConditionTrue, terminatingFor: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			node := &corev1.Node{Name: "n1"}
			pod := &corev1.Pod{Namespace: childtest.Namespace, Name: "p", Spec: corev1.PodSpec{NodeName: node.Name}}
			var fixture *childtest.Fixture
			setNodeReady := func(ready corev1.ConditionStatus) {
				node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
				check(t, fixture.Client.Status().Update(t.Context(), node))
			}
			fixture = childtest.New(t, func(r access.Reader) kit.Definition {
				return child.Define(r, observer(func(ctx context.Context) (LostPods, error) {
					observed := *pod
					if c.terminatingFor > 0 {
						observed.DeletionTimestamp = &metav1.Time{Time: kit.Now(ctx).Add(-c.terminatingFor)}
					}
					lost, err := ObserveLostPods(ctx, r, []corev1.Pod{observed}, time.Minute)
					if c.nodeReadyLater != c.nodeReady {
						setNodeReady(c.nodeReadyLater)
					}
					return lost, err
				}), kit.Options{})
			})

			check(t, fixture.Client.Create(t.Context(), pod))
			if c.nodeReady != "" {
				check(t, fixture.Client.Create(t.Context(), node))
				setNodeReady(c.nodeReady)
			}

			// Creating a resource makes the controller reconcile.
			fixture.Play(t, childtest.Create(&cephv1.CephNFS{Name: "my"}))

			err := fixture.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), &corev1.Pod{})
			check(t, client.IgnoreNotFound(err))
			if (err != nil) != c.wantDeleted {
				t.Errorf("the pod is deleted: %v, want %v", err != nil, c.wantDeleted)
			}
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A lost pod is not deleted by force if only one node may use its PVC. The user is told to taint the node instead.
func TestPodWithAnExclusiveVolumeStays(t *testing.T) {
	for mode, stays := range map[corev1.PersistentVolumeAccessMode]bool{
		corev1.ReadWriteOnce: true, corev1.ReadWriteOncePod: true, corev1.ReadWriteMany: false, corev1.ReadOnlyMany: false,
	} {
		node := &corev1.Node{Name: "n1"}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		pvc := &corev1.PersistentVolumeClaim{Namespace: "ns", Name: "data"}
		pvc.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{mode}
		pod := corev1.Pod{Namespace: "ns", Name: "p"}
		pod.Spec.NodeName = node.Name
		pod.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc.Name}}}
		store, err := kittest.NewStore(scheme.Scheme, node, pvc, pod.DeepCopy())
		check(t, err)

		// The pod is passed in as the cache has it, without its volumes.
		cached.Strip(&pod)
		pod.DeletionTimestamp = &metav1.Time{Time: kittest.Epoch()}

		ctx := kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch().Add(time.Hour)})
		lost, err := ObserveLostPods(ctx, access.Reader{Cache: store.Client(), Live: store.Client()}, []corev1.Pod{pod}, 0)
		check(t, err)
		plan := lost.PlanInBackground()
		hasTaintHint := plan.Wait != nil && strings.Contains(plan.Wait.Hint(), "kubectl taint node n1 ")
		if deleted := len(plan.Do) > 0; deleted == stays || hasTaintHint != stays {
			t.Errorf("%s: deleted: %t, wait: %+v; want it to stay with a hint: %t", mode, deleted, plan.Wait, stays)
		}
	}
}
