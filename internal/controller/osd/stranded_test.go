package osd

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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

	// history describes a pod. Times are in minutes since its creation, and its init containers finished at minute 1.
	type history struct {
		// ready is the status of the condition Ready, and since is when that last changed.
		ready corev1.ConditionStatus
		since int
		// lastStart is when the last run of the OSD's container that has ended began.
		lastStart int
		// waiting is why the container is waiting, or "".
		waiting string
	}
	pod := func(h history) *corev1.Pod {
		s := corev1.ContainerStatus{Name: "osd", RestartCount: 3}
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, StartedAt: at(h.lastStart)}
		if h.waiting != "" {
			s.State.Waiting = &corev1.ContainerStateWaiting{Reason: h.waiting}
		}
		return &corev1.Pod{
			Namespace: "ns", Name: "pod", Labels: map[string]string{"app": spec.App, names.OSDIDLabel: "0"},
			Spec: corev1.PodSpec{NodeName: "n1"},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{s}, Conditions: []corev1.PodCondition{
				{Type: corev1.PodInitialized, Status: corev1.ConditionTrue, LastTransitionTime: at(1)},
				{Type: corev1.PodReady, Status: h.ready, LastTransitionTime: at(h.since)},
			}},
		}
	}
	onPVC := func(deleted *metav1.Time) func(*DaemonObserved) {
		return func(s *DaemonObserved) {
			s.Decisions[0].Record.Volumes = &wire.Volumes{Data: "data"}
			s.Sets.PVCs = map[string]*corev1.PersistentVolumeClaim{"data": {ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: deleted}}}
		}
	}

	const backoff = "CrashLoopBackOff"
	stranded := history{ready: corev1.ConditionFalse, since: 60, lastStart: 61, waiting: backoff}
	for _, c := range []struct {
		name       string
		pod        *corev1.Pod
		change     func(*DaemonObserved)
		wantNewPod bool
	}{
		{name: "ran until 60, and failed to start since", pod: pod(stranded), wantNewPod: true},
		{
			name:       "never ran in this pod",
			pod:        pod(history{ready: corev1.ConditionFalse, since: 0, lastStart: 61, waiting: backoff}),
			wantNewPod: false,
		},
		{
			name:       "starts each time, and dies then",
			pod:        pod(history{ready: corev1.ConditionFalse, since: 60, lastStart: 59, waiting: backoff}),
			wantNewPod: false,
		},
		{name: "is starting", pod: pod(history{ready: corev1.ConditionFalse, since: 60, lastStart: 61}), wantNewPod: false},
		{name: "runs", pod: pod(history{ready: corev1.ConditionTrue, since: 62, lastStart: 61}), wantNewPod: false},
		{
			name:       "is up after all",
			pod:        pod(stranded),
			change:     func(s *DaemonObserved) { s.setCeph(0, inventory.State{UUID: "u", Up: true}) },
			wantNewPod: false,
		},
		{
			name:       "is being replaced",
			pod:        pod(stranded),
			change:     func(s *DaemonObserved) { s.Decisions[0].Action = plan.Leave },
			wantNewPod: false,
		},
		{name: "is on a PVC", pod: pod(stranded), change: onPVC(nil), wantNewPod: true},
		{name: "keeps a deleted PVC", pod: pod(stranded), change: onPVC(new(at(30))), wantNewPod: false},
		{
			name:       "its node does not answer",
			pod:        pod(stranded),
			change:     func(s *DaemonObserved) { s.Nodes["n1"].Status.Conditions = nil },
			wantNewPod: false,
		},
		{
			name:       "its node would get no new pod",
			pod:        pod(stranded),
			change:     func(s *DaemonObserved) { s.Nodes["n1"].Spec.Unschedulable = true },
			wantNewPod: false,
		},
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

			node := &corev1.Node{Name: "n1"}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
			observed := DaemonObserved{
				Nodes: nodesOf(node), Decisions: []plan.Decision{{ID: 0, Action: plan.Keep}},
				OSDs: inventory.Rows{0: {Ceph: inventory.State{Exists: true, UUID: "u", Booted: true}}},
			}
			if c.change != nil {
				c.change(&observed)
			}

			if err := (&Daemons{Cache: store.Client()}).inspectPodsOfDownOSDs(t.Context(), &cephv1.CephCluster{Namespace: "ns"}, &observed); err != nil {
				t.Fatal(err)
			}

			var result kit.Plan
			replaceStranded(observed, &result)

			deleted := len(result.Delete) == 1
			if deleted != c.wantNewPod {
				t.Errorf("plan = %v, want the pod to be deleted: %t", result, c.wantNewPod)
			}
			if deleted && (result.Delete[0].GetUID() == "" || result.Delete[0].GetResourceVersion() == "") {
				t.Errorf("deleted %+v, want a UID and a resourceVersion as preconditions", result.Delete[0])
			}
		})
	}
}
