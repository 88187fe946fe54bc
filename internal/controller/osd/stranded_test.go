package osd

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// An OSD that ran and cannot start again gets a new pod, once: its disk may have another name.
func TestStrandedOSDGetsNewPod(t *testing.T) {
	start := time.Unix(1790000000, 0)
	at := func(minutes int) metav1.Time { return metav1.NewTime(start.Add(time.Duration(minutes) * time.Minute)) }
	// The pod was created at time 0 and its init containers finished at 1.
	pod := func(ready corev1.ConditionStatus, since, lastStart int, waiting string) *corev1.Pod {
		s := corev1.ContainerStatus{Name: "osd", RestartCount: 3}
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, StartedAt: at(lastStart)}
		if waiting != "" {
			s.State.Waiting = &corev1.ContainerStateWaiting{Reason: waiting}
		}
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "pod", Labels: map[string]string{"app": spec.App, names.OSDIDLabel: "0"}},
			Spec:       corev1.PodSpec{NodeName: "n1"},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{s}, Conditions: []corev1.PodCondition{
				{Type: corev1.PodInitialized, Status: corev1.ConditionTrue, LastTransitionTime: at(1)},
				{Type: corev1.PodReady, Status: ready, LastTransitionTime: at(since)},
			}},
		}
	}
	onPVC := func(deleted *metav1.Time) func(*DaemonObserved) {
		return func(s *DaemonObserved) {
			s.Decisions[0].Record.Volumes = &wire.Volumes{PVCs: wire.PVCs{Data: "data"}}
			s.Sets.PVCs = map[string]*corev1.PersistentVolumeClaim{"data": {ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: deleted}}}
		}
	}
	const backoff = "CrashLoopBackOff"
	for _, c := range []struct {
		name   string
		pod    *corev1.Pod
		change func(*DaemonObserved)
		want   bool
	}{
		{"ran until 60, and failed to start since", pod(corev1.ConditionFalse, 60, 61, backoff), nil, true},
		{"never ran in this pod", pod(corev1.ConditionFalse, 0, 61, backoff), nil, false},
		{"starts each time, and dies then", pod(corev1.ConditionFalse, 60, 59, backoff), nil, false},
		{"is starting", pod(corev1.ConditionFalse, 60, 61, ""), nil, false},
		{"runs", pod(corev1.ConditionTrue, 62, 61, ""), nil, false},
		{"is up after all", pod(corev1.ConditionFalse, 60, 61, backoff), func(s *DaemonObserved) { s.setCeph(0, inventory.State{UUID: "u", Up: true}) }, false},
		{"is being replaced", pod(corev1.ConditionFalse, 60, 61, backoff), func(s *DaemonObserved) { s.Decisions[0].Action = plan.Leave }, false},
		{"is on a PVC", pod(corev1.ConditionFalse, 60, 61, backoff), onPVC(nil), true},
		{"keeps a deleted PVC", pod(corev1.ConditionFalse, 60, 61, backoff), onPVC(new(at(30))), false},
		{"its node does not answer", pod(corev1.ConditionFalse, 60, 61, backoff), func(s *DaemonObserved) { s.Nodes["n1"].Status.Conditions = nil }, false},
		{"its node would get no new pod", pod(corev1.ConditionFalse, 60, 61, backoff), func(s *DaemonObserved) { s.Nodes["n1"].Spec.Unschedulable = true }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			scheme := runtime.NewScheme()
			if err := clientgoscheme.AddToScheme(scheme); err != nil {
				t.Fatal(err)
			}
			store, err := kittest.NewStore(scheme, c.pod)
			if err != nil {
				t.Fatal(err)
			}
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
			observed := DaemonObserved{
				Objects: inventory.Objects{Nodes: nodesOf(node)}, Decisions: []plan.Decision{{ID: 0, Action: plan.Keep}},
				OSDs: inventory.Rows{0: {Ceph: inventory.State{Exists: true, UUID: "u", Booted: true}}},
			}
			if c.change != nil {
				c.change(&observed)
			}
			if err := (&Daemons{Reader: access.Reader{Cache: store.Client()}}).findStranded(t.Context(), &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}}, &observed); err != nil {
				t.Fatal(err)
			}
			var p kit.Plan
			replaceStranded(observed, &p)
			if got := len(p.Delete) == 1; got != c.want || got && (p.Delete[0].GetUID() == "" || p.Delete[0].GetResourceVersion() == "") {
				t.Errorf("%v", p)
			}
		})
	}
}
