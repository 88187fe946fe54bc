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
	fsid      = "11111111-2222-4333-8444-555555555555"
	withStore = `{"stores":{"c":"` + fsid + `"},"osdsOf":["` + fsid + `"]}`
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// scene has the ready nodes n0 and n1, and no pods.
type scene struct {
	cluster *cephv1.CephCluster
	nodes   []corev1.Node
	pods    []corev1.Pod
	elapsed time.Duration
}

func newScene() *scene {
	s := &scene{cluster: &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c", UID: "uid"}}}
	s.cluster.Spec.DataDirHostPath = "/d"
	for _, name := range []string{"n0", "n1"} {
		n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}}
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		s.nodes = append(s.nodes, n)
	}
	return s
}

// answer adds a node's pod, which has ended with a message unless that is "".
func (s *scene) answer(node int, message string) *corev1.Pod {
	pod := newPod(s.cluster, podspec.Cluster{}, s.nodes[node].Name)
	pod.CreationTimestamp.Time = start
	if message != "" {
		end := &corev1.ContainerStateTerminated{Message: message, FinishedAt: metav1.NewTime(start)}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: container, LastTerminationState: corev1.ContainerState{Terminated: end}}}
	}
	s.pods = append(s.pods, *pod)
	return &s.pods[len(s.pods)-1]
}

func (s *scene) stop(node int) { s.nodes[node].Status.Conditions[0].Status = corev1.ConditionUnknown }

func (s *scene) confirm(uid string) {
	s.cluster.Annotations = map[string]string{names.StartEmptyAnnotation: uid}
}

func (s *scene) outcome() string {
	c := evaluate(s.cluster, podspec.Cluster{}, s.nodes, s.pods, start.Add(s.elapsed))
	p := c.Plan()
	text := fmt.Sprintf("create %d, delete %d, first mon %d, unchecked %v: ", len(p.Create), len(p.Delete), c.FirstMon(), c.Unchecked())
	if w := c.Wait(); w != nil {
		return text + w.Reason + ": " + w.Message + "; " + w.Hint
	}
	return text + "bootstrap"
}

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		name string
		set  func(*scene)
		want string
	}{
		{"new", func(*scene) {}, "create 2, delete 0, first mon 0, unchecked [n0 n1]: CheckingNodes"},
		{"clean", func(s *scene) { s.answer(0, "{}"); s.answer(1, "{}") }, "create 0, delete 0, first mon 0, unchecked []: bootstrap"},
		{
			"a store", func(s *scene) { s.answer(1, withStore) },
			"EarlierClusterFound: no new cluster is started, because /d on the nodes holds the mon stores of Ceph cluster " + fsid +
				": mon c on n1, whose OSDs were on the disks of n1; to get that cluster and its volumes back, run kubectl castellan -n ns restore; to start an empty",
		},
		{"a store never times out", func(s *scene) { s.answer(1, withStore); s.elapsed = 100 * time.Hour }, "EarlierClusterFound"},
		{"the cluster with data first", func(s *scene) { s.answer(0, `{"stores":{"a":""}}`); s.answer(1, withStore) }, "holds the mon stores of Ceph cluster " + fsid},
		{"a damaged store", func(s *scene) { s.answer(1, `{"stores":{"a":""}}`) }, "cluster with an unreadable fsid"},
		{
			"the disks would be wiped",
			func(s *scene) {
				s.answer(1, withStore)
				s.cluster.Spec.CleanupPolicy.WipeDevicesFromOtherClusters = true
			}, "WIPES the old disks",
		},
		{"confirmed", func(s *scene) { s.answer(0, "{}"); s.answer(1, withStore); s.confirm("uid") }, "first mon 3, unchecked []: bootstrap"},
		{"confirmed for an earlier CephCluster", func(s *scene) { s.answer(1, withStore); s.confirm("old") }, "EarlierClusterFound"},
		{"confirmed in advance", func(s *scene) { s.confirm("uid") }, "CheckingNodes"},
		{"confirmed, and nothing answers", func(s *scene) { s.answer(0, ""); s.stop(1); s.confirm("uid"); s.elapsed = confirmedTimeout }, "bootstrap"},

		{"a node is down", func(s *scene) { s.answer(0, "{}"); s.stop(1) }, "create 0, delete 0, first mon 0, unchecked [n1]: CheckingNodes"},
		{"it is named", func(s *scene) { s.answer(0, "{}"); s.stop(1) }, "node n1 is not ready; a node that is down is passed over 5m0s"},
		{"it stays down", func(s *scene) { s.answer(0, "{}"); s.stop(1); s.elapsed = nodeTimeout }, "unchecked [n1]: bootstrap"},
		{"it has just come back", func(s *scene) {
			s.answer(0, "{}")
			s.elapsed = time.Hour
			s.nodes[1].Status.Conditions[0].LastTransitionTime.Time = start.Add(time.Hour)
		}, "create 1, delete 0, first mon 0, unchecked [n1]: CheckingNodes"},
		{"it has just gone down", func(s *scene) {
			s.answer(0, "{}")
			s.stop(1)
			s.elapsed = time.Hour
			s.nodes[1].Status.Conditions[0].LastTransitionTime.Time = start.Add(time.Hour)
		}, "unchecked [n1]: CheckingNodes"},
		{"its disks would be wiped", func(s *scene) {
			s.answer(0, "{}")
			s.stop(1)
			s.elapsed = time.Hour
			s.cluster.Spec.CleanupPolicy.WipeDevicesFromOtherClusters = true
		}, "to start an empty cluster regardless, which WIPES the old disks"},
		{"the user has deleted a pod", func(s *scene) { s.answer(0, "{}"); s.elapsed = time.Hour }, "create 1, delete 0, first mon 0, unchecked [n1]: CheckingNodes"},
		{"a ready node does not answer", func(s *scene) { s.answer(0, "{}"); s.answer(1, ""); s.elapsed = time.Hour }, "has not answered; repair these nodes"},
		{"no pod runs", func(s *scene) { s.answer(0, ""); s.answer(1, ""); s.elapsed = time.Hour }, "CheckingNodes"},
		{"an evicted pod", func(s *scene) { s.answer(0, "").Status.Phase = corev1.PodFailed; s.elapsed = retryAfter }, "create 0, delete 1"},
		{"the answer to an earlier CephCluster", func(s *scene) { s.answer(0, "{}"); s.cluster.UID = "new" }, "delete 1, first mon 0, unchecked [n0 n1]"},
		{"an ID that would use up all others", func(s *scene) { s.answer(0, `{"stores":{"zzzzzzzz":""}}`) }, "first mon 0, unchecked [n0 n1]"},
		{"text for an fsid", func(s *scene) { s.answer(0, `{"stores":{"a":"run this"}}`) }, "unchecked [n0 n1]: CheckingNodes"},

		{"a cordoned node", func(s *scene) {
			s.nodes[0].Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}}
		}, "unchecked [n0 n1]"},
		{"a node for others", func(s *scene) {
			s.nodes[0].Spec.Taints = []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}
		}, "unchecked [n1]"},
		{"mons on PVCs", func(s *scene) {
			s.cluster.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
			s.cluster.Spec.Storage.Nodes = []cephv1.Node{{Name: "n1"}}
		}, "unchecked [n1]"},
	} {
		s := newScene()
		tc.set(s)
		if got := s.outcome(); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestDecisions(t *testing.T) {
	type facts struct {
		*scene
		decisiontest.Fault
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		New: func() *facts {
			s := newScene()
			s.answer(0, "{}")
			s.answer(1, "{}")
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
