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

// observer is a controller that executes the plan for the pods that it returns.
type observer func(context.Context) (LostPods, error)

func (observer) New() *cephv1.CephNFS { return &cephv1.CephNFS{} }

func (o observer) Observe(ctx context.Context, _ *cephv1.CephNFS, _ access.Cluster) (LostPods, error) {
	return o(ctx)
}

func (observer) Plan(_ *cephv1.CephNFS, _ access.Cluster, lost LostPods) kit.Plan { return lost.Plan() }

func (observer) Teardown(*cephv1.CephNFS, access.Cluster, LostPods) kit.Plan { return kit.Plan{} }

func TestPodOnDeadNodeIsForceDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		ready corev1.ConditionStatus // "" for no such node
		since time.Duration          // 0 if the pod is not terminating
		later corev1.ConditionStatus // right before the deletion
		want  bool
	}{
		"the node is unreachable":  {corev1.ConditionUnknown, time.Hour, corev1.ConditionUnknown, true},
		"the node is gone":         {"", time.Hour, "", true},
		"the node answers":         {corev1.ConditionTrue, time.Hour, corev1.ConditionTrue, false},
		"its kubelet is not ready": {corev1.ConditionFalse, time.Hour, corev1.ConditionFalse, false},
		"it is not terminating":    {corev1.ConditionUnknown, 0, corev1.ConditionUnknown, false},
		"it has just ended":        {corev1.ConditionUnknown, time.Second, corev1.ConditionUnknown, false},
		"the node has come back":   {corev1.ConditionUnknown, time.Hour, corev1.ConditionTrue, false},
	} {
		t.Run(name, func(t *testing.T) {
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: childtest.Namespace, Name: "p"}, Spec: corev1.PodSpec{NodeName: node.Name}}
			var f *childtest.Fixture
			report := func(ready corev1.ConditionStatus) {
				node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
				check(t, f.Client.Status().Update(t.Context(), node))
			}
			f = childtest.New(t, func(r access.Reader) kit.Definition {
				return child.Define(r, observer(func(ctx context.Context) (LostPods, error) {
					observed := *pod
					if c.since > 0 {
						observed.DeletionTimestamp = &metav1.Time{Time: kit.Now(ctx).Add(-c.since)}
					}
					lost, err := ObserveLostPods(ctx, r, []corev1.Pod{observed}, time.Minute)
					if c.later != c.ready {
						report(c.later)
					}
					return lost, err
				}), kit.Options{})
			})
			check(t, f.Client.Create(t.Context(), pod))
			if c.ready != "" {
				check(t, f.Client.Create(t.Context(), node))
				report(c.ready)
			}
			f.Play(t, childtest.Create(&cephv1.CephNFS{ObjectMeta: metav1.ObjectMeta{Name: "my"}}))
			err := f.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), &corev1.Pod{})
			if check(t, client.IgnoreNotFound(err)); (err != nil) != c.want {
				t.Errorf("gone %v, want %v", err != nil, c.want)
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

func TestPodWithAnExclusiveVolumeStays(t *testing.T) {
	for mode, stays := range map[corev1.PersistentVolumeAccessMode]bool{
		corev1.ReadWriteOnce: true, corev1.ReadWriteOncePod: true, corev1.ReadWriteMany: false, corev1.ReadOnlyMany: false,
	} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "data"}}
		pvc.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{mode}
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p"}}
		pod.Spec.NodeName = node.Name
		pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc.Name}}}}
		store, err := kittest.NewStore(scheme.Scheme, node, pvc, pod.DeepCopy())
		check(t, err)
		cached.Strip(&pod)
		pod.DeletionTimestamp = &metav1.Time{Time: kittest.Epoch()}

		ctx := kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch().Add(time.Hour)})
		lost, err := ObserveLostPods(ctx, access.Reader{Cache: store.Client(), Live: store.Client()}, []corev1.Pod{pod}, 0)
		check(t, err)
		p := lost.PlanInBackground()
		namesStep := p.Wait != nil && strings.Contains(p.Wait.Hint, "kubectl taint node n1 ")
		if deleted := len(p.Do) > 0; deleted == stays || namesStep != stays {
			t.Errorf("%s: deleted: %t, wait: %+v; want it to stay with a hint: %t", mode, deleted, p.Wait, stays)
		}
	}
}
