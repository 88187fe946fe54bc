package mgr

import (
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/kit/kittest"
)

func podOf(id, node string) corev1.Pod {
	p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "mgr-" + id, UID: "u", Labels: map[string]string{"mgr": id}}, Spec: corev1.PodSpec{NodeName: node}}
	if node == "" {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "0/1 nodes are available"}}
	}
	return p
}

// An unschedulable standby is reported and blocks nothing.
func TestUnschedulableStandbyDoesNotBlock(t *testing.T) {
	for node, want := range map[string]bool{"": true, "n2": false} {
		observed := Observed{
			Live: map[string]*appsv1.Deployment{"a": deployment("a", 1), "b": deployment("b", 0)}, Stat: mgr.Stat{Active: "a"},
			Pods: []corev1.Pod{podOf("a", "n1"), podOf("b", node)},
		}
		if ids := expected(observed); slices.Contains(ids, "b") == want {
			t.Errorf("mgr b on node %q: the budget waits for %v", node, ids)
		}
		if c := unschedulableCondition(observed, 2); (c.Status == metav1.ConditionTrue) != (node == "") || node == "" && !strings.Contains(c.Message, "mgr b: 0/1 nodes") {
			t.Errorf("mgr b on node %q: %+v", node, c)
		}
	}
}

// A mgr pod stuck on a dead node could block its Deployment forever.
func TestPodOnDeadNodeIsForceDeleted(t *testing.T) {
	now := kittest.Epoch()
	for name, c := range map[string]struct {
		ready corev1.ConditionStatus // "" for no such node
		since time.Duration
		later corev1.ConditionStatus // right before the deletion
		want  bool
	}{
		"the node is unreachable":  {corev1.ConditionUnknown, time.Hour, corev1.ConditionUnknown, true},
		"the node is gone":         {"", time.Hour, "", true},
		"the node answers":         {corev1.ConditionTrue, time.Hour, corev1.ConditionTrue, false},
		"its kubelet is not ready": {corev1.ConditionFalse, time.Hour, corev1.ConditionFalse, false},
		"it has just ended":        {corev1.ConditionUnknown, time.Second, corev1.ConditionUnknown, false},
		"the node has come back":   {corev1.ConditionUnknown, time.Hour, corev1.ConditionTrue, false},
	} {
		t.Run(name, func(t *testing.T) {
			store := func(ready corev1.ConditionStatus, objs ...client.Object) client.Client {
				scheme := runtime.NewScheme()
				if err := clientgoscheme.AddToScheme(scheme); err != nil {
					t.Fatal(err)
				}
				if ready != "" {
					n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
					n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
					objs = append(objs, n)
				}
				s, err := kittest.NewStore(scheme, objs...)
				if err != nil {
					t.Fatal(err)
				}
				return s.Client()
			}
			pod := podOf("b", "n1")
			live := store(c.later, &pod)
			ctl := &Controller{Reader: access.Reader{
				Cache: store(c.ready),
				Live:  live,
			}, Write: live}
			if err := live.Get(t.Context(), client.ObjectKeyFromObject(&pod), &pod); err != nil {
				t.Fatal(err)
			}
			going := pod
			going.DeletionTimestamp = &metav1.Time{Time: now.Add(-c.since)}
			observed := Observed{Now: now, Pods: []corev1.Pod{pod, going}}
			if err := ctl.findStuckPods(t.Context(), &observed); err != nil {
				t.Fatal(err)
			}
			for _, g := range observed.StuckPods {
				if err := ctl.Do(t.Context(), &cephv1.CephCluster{}, g); err != nil {
					t.Fatal(err)
				}
			}
			err := live.Get(t.Context(), client.ObjectKeyFromObject(&pod), &corev1.Pod{})
			if client.IgnoreNotFound(err) != nil || (err != nil) != c.want {
				t.Errorf("force-deleted %v, gone %v, want %v", observed.StuckPods, err != nil, c.want)
			}
		})
	}
}

// A rejected module does not affect the others.
func TestAReservedModuleIsRefusedAlone(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "dashboard", Enabled: true}, {Name: "stats", Enabled: true}, {Name: "rook", Enabled: true}}
	want, problems := desiredModules(cl)
	if !want["stats"] || want["rook"] || want["dashboard"] || len(problems) != 2 {
		t.Errorf("%v, %v", want, problems)
	}
}
