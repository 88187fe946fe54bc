package earlier

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

const (
	fsid = "11111111-2222-4333-8444-555555555555"
	// withStore is the answer of a node that has the store of mon c and OSDs of the cluster fsid.
	withStore = `{"stores":{"c":"` + fsid + `"},"osdsOf":["` + fsid + `"]}`
)

const (
	// noStore is the answer of a node that has found nothing.
	noStore = "{}"
	// noAnswer stands for a pod that has not reported yet.
	noAnswer = ""
)

// The indexes of a scene's two nodes.
const (
	n0 = iota
	n1
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// scene is the input of a check. A new one has the ready nodes n0 and n1, and no pods.
type scene struct {
	cluster *cephv1.CephCluster
	nodes   []corev1.Node
	pods    []corev1.Pod
	// elapsed is the time since the pods were created and answered.
	elapsed time.Duration
}

func newScene() *scene {
	s := &scene{cluster: &cephv1.CephCluster{Namespace: "ns", Name: "c", UID: "uid"}}
	s.cluster.Spec.DataDirHostPath = "/d"
	for _, name := range []string{"n0", "n1"} {
		n := corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		s.nodes = append(s.nodes, n)
	}
	return s
}

// addPod adds a node's pod, which has reported message unless that is noAnswer.
func (s *scene) addPod(node int, message string) *corev1.Pod {
	pod := newPod(s.cluster, podspec.Cluster{}, s.nodes[node].Name)
	pod.CreationTimestamp.Time = start
	if message != noAnswer {
		end := &corev1.ContainerStateTerminated{Message: message, FinishedAt: metav1.NewTime(start)}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: container, LastTerminationState: corev1.ContainerState{Terminated: end}}}
	}
	s.pods = append(s.pods, *pod)
	return &s.pods[len(s.pods)-1]
}

// stop makes a node not ready.
func (s *scene) stop(node int) { s.nodes[node].Status.Conditions[0].Status = corev1.ConditionUnknown }

// confirm asks for an empty cluster, as the user would. The scene's CephCluster has the UID "uid".
func (s *scene) confirm(uid string) {
	s.cluster.Annotations = map[string]string{names.StartEmptyAnnotation: uid}
}

// outcome describes the pods to create and delete, FirstMon and Unchecked, and then either the wait or "bootstrap".
func (s *scene) outcome() string {
	check := evaluate(s.cluster, podspec.Cluster{}, s.nodes, s.pods, start.Add(s.elapsed))
	plan := check.Plan()
	text := fmt.Sprintf("create %d, delete %d, first mon %d, unchecked %v: ", len(plan.Create), len(plan.Delete), check.FirstMon(), check.Unchecked())
	if wait := check.Wait(); wait != nil {
		return text + wait.Reason + ": " + wait.Message + "; " + wait.Hint()
	}
	return text + "bootstrap"
}

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		name  string
		setup func(*scene)
		// want is a part of the scene's outcome.
		want string
	}{
		{name: "no pod exists yet", setup: func(*scene) {}, want: "create 2, delete 0, first mon 0, unchecked [n0 n1]: CheckingNodes"},
		{
			name: "no node has a store",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.addPod(n1, noStore)
			},
			want: "create 0, delete 0, first mon 0, unchecked []: bootstrap",
		},
		{
			name:  "a store",
			setup: func(s *scene) { s.addPod(n1, withStore) },
			want: "EarlierClusterFound: no new cluster is started, because /d on the nodes holds the mon stores of Ceph cluster " + fsid +
				": mon c on n1, whose OSDs were on the disks of n1; get that cluster and its volumes back: kubectl castellan -n ns restore; otherwise start an empty",
		},
		{
			name: "a store never times out",
			setup: func(s *scene) {
				s.addPod(n1, withStore)
				s.elapsed = 100 * time.Hour
			},
			want: "EarlierClusterFound",
		},
		{
			name: "the cluster with data first",
			setup: func(s *scene) {
				s.addPod(n0, `{"stores":{"a":""}}`)
				s.addPod(n1, withStore)
			},
			want: "holds the mon stores of Ceph cluster " + fsid,
		},
		{name: "a damaged store", setup: func(s *scene) { s.addPod(n1, `{"stores":{"a":""}}`) }, want: "cluster with an unreadable fsid"},
		{
			name: "the disks would be wiped",
			setup: func(s *scene) {
				s.addPod(n1, withStore)
				s.cluster.Spec.CleanupPolicy.WipeDevicesFromOtherClusters = true
			},
			want: "WIPES the old disks",
		},
		{
			name: "confirmed",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.addPod(n1, withStore)
				s.confirm("uid")
			},
			want: "first mon 3, unchecked []: bootstrap",
		},
		{
			name: "confirmed for an earlier CephCluster",
			setup: func(s *scene) {
				s.addPod(n1, withStore)
				s.confirm("old")
			},
			want: "EarlierClusterFound",
		},
		{name: "confirmed in advance", setup: func(s *scene) { s.confirm("uid") }, want: "CheckingNodes"},
		{
			name: "confirmed, and nothing answers",
			setup: func(s *scene) {
				s.addPod(n0, noAnswer)
				s.stop(n1)
				s.confirm("uid")
				s.elapsed = confirmedTimeout
			},
			want: "bootstrap",
		},

		{
			name: "a node is down",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.stop(n1)
			},
			want: "create 0, delete 0, first mon 0, unchecked [n1]: CheckingNodes",
		},
		{
			name: "the wait names the node that is down",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.stop(n1)
			},
			want: "node n1 is not ready; a node that is down is passed over 5m0s",
		},
		{
			name: "a node stays down until the timeout",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.stop(n1)
				s.elapsed = nodeTimeout
			},
			want: "unchecked [n1]: bootstrap",
		},
		{
			name: "a node has just come back",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.elapsed = time.Hour
				s.nodes[n1].Status.Conditions[0].LastTransitionTime.Time = start.Add(time.Hour)
			},
			want: "create 1, delete 0, first mon 0, unchecked [n1]: CheckingNodes",
		},
		{
			name: "a node has just gone down",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.stop(n1)
				s.elapsed = time.Hour
				s.nodes[n1].Status.Conditions[0].LastTransitionTime.Time = start.Add(time.Hour)
			},
			want: "unchecked [n1]: CheckingNodes",
		},
		{
			name: "a node is down, and its disks would be wiped",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.stop(n1)
				s.elapsed = time.Hour
				s.cluster.Spec.CleanupPolicy.WipeDevicesFromOtherClusters = true
			},
			want: "otherwise start an empty cluster, which WIPES the old disks",
		},
		{
			name: "the user has deleted a pod",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.elapsed = time.Hour
			},
			want: "create 1, delete 0, first mon 0, unchecked [n1]: CheckingNodes",
		},
		{
			name: "a ready node does not answer",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.addPod(n1, noAnswer)
				s.elapsed = time.Hour
			},
			want: "has not answered; repair these nodes",
		},
		{
			name: "no pod runs",
			setup: func(s *scene) {
				s.addPod(n0, noAnswer)
				s.addPod(n1, noAnswer)
				s.elapsed = time.Hour
			},
			want: "CheckingNodes",
		},
		{
			name: "an evicted pod",
			setup: func(s *scene) {
				s.addPod(n0, noAnswer).Status.Phase = corev1.PodFailed
				s.elapsed = retryAfter
			},
			want: "create 0, delete 1",
		},
		{
			name: "the answer to an earlier CephCluster",
			setup: func(s *scene) {
				s.addPod(n0, noStore)
				s.cluster.UID = "new"
			},
			want: "delete 1, first mon 0, unchecked [n0 n1]",
		},
		{
			name:  "an ID that would use up all others",
			setup: func(s *scene) { s.addPod(n0, `{"stores":{"zzzzzzzz":""}}`) },
			want:  "first mon 0, unchecked [n0 n1]",
		},
		{name: "an fsid that is no UUID", setup: func(s *scene) { s.addPod(n0, `{"stores":{"a":"run this"}}`) }, want: "unchecked [n0 n1]: CheckingNodes"},

		{
			name: "a cordoned node",
			setup: func(s *scene) {
				s.nodes[n0].Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}}
			},
			want: "unchecked [n0 n1]",
		},
		{
			name: "a node with a taint that mons do not tolerate",
			setup: func(s *scene) {
				s.nodes[n0].Spec.Taints = []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}
			},
			want: "unchecked [n1]",
		},
		{
			name: "mons on PVCs",
			setup: func(s *scene) {
				s.cluster.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
				s.cluster.Spec.Storage.Nodes = []cephv1.Node{{Name: "n1"}}
			},
			want: "unchecked [n1]",
		},
	} {
		s := newScene()
		tc.setup(s)
		if got := s.outcome(); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

// The cases are in testdata/decisions.txt. Each one edits a scene in which both nodes have found no store.
func TestDecisions(t *testing.T) {
	type facts struct {
		*scene
		decisiontest.Fault
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		New: func() *facts {
			s := newScene()
			s.addPod(n0, noStore)
			s.addPod(n1, noStore)
			return &facts{scene: s}
		},
		Names: map[string]any{"withStore": withStore, "foundStore": int32(monmap.ExitStoreForeign), "anHourLater": metav1.NewTime(start.Add(time.Hour))},
		Decide: func(f *facts) string {
			ctx := kit.WithRequest(t.Context(), kit.Request{Now: start.Add(f.elapsed)})
			c, err := Observe(ctx, f.Reader(&f.nodes[0], &f.nodes[1], &f.pods[0], &f.pods[1]), f.cluster, podspec.Cluster{})
			return fmt.Sprintf("delete %d, %s", len(c.Plan().Delete), decisiontest.Wait(c.Wait(), err))
		},
	})
}
