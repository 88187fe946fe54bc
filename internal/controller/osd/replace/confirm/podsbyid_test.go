package confirm_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/act"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/confirm"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit/kittest"
	"github.com/castellan-storage/castellan/internal/names"
)

// Pods are selected by OSD id, even if the Deployment is relabeled after planning.
func TestPodsAreThoseOfTheOSDAndNotOfALabel(t *testing.T) {
	for name, label := range map[string]string{"its own": "0", "another's": "9", "none": ""} {
		t.Run(name, func(t *testing.T) {
			d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(0), Labels: map[string]string{"app": spec.App}}}
			if label != "" {
				d.Labels[names.OSDIDLabel] = label
			}
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph-osd-0-x", Labels: map[string]string{names.OSDIDLabel: "0"}}}
			scheme := runtime.NewScheme()
			if err := clientgoscheme.AddToScheme(scheme); err != nil {
				t.Fatal(err)
			}
			store, err := kittest.NewStore(scheme, d, pod)
			if err != nil {
				t.Fatal(err)
			}
			c := confirm.Checker{Access: access.Reader{Live: store.Client()}}
			w, err := confirm.CheckPods(c, t.Context(), confirm.Precondition{Needs: act.Needs(plan.MarkReadyForSwap), ID: 0, Namespace: "ns", Name: d.Name}, d)
			if err != nil || w == nil || !strings.Contains(w.Message, pod.Name) {
				t.Errorf("%+v, %v", w, err)
			}
		})
	}
}

// The node is rechecked before a step: a running prepare Job would take the new disk, and wiping
// is skipped only for a deleted node.
func TestNodePreconditions(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	running := endedJob("", begun, true)
	running.Namespace, running.Name, running.Status = "ns", spec.JobName("n1"), batchv1.JobStatus{}
	ended := endedJob("", begun, true)
	ended.Namespace, ended.Name = "ns", spec.JobName("n1")
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
	for _, c := range []struct {
		name  string
		still confirm.Precondition
		there []client.Object
		waits bool
	}{
		{"the disk may be pulled", confirm.Precondition{Needs: act.Needs(plan.MarkReadyForSwap)}, nil, false},
		{"a prepare Job has ended", confirm.Precondition{Needs: act.Needs(plan.MarkReadyForSwap)}, []client.Object{ended}, false},
		{"a prepare Job runs", confirm.Precondition{Needs: act.Needs(plan.MarkReadyForSwap)}, []client.Object{running}, true},
		{"another step, and a prepare Job runs", confirm.Precondition{Needs: act.Needs(plan.Destroy)}, []client.Object{running}, false},
		{"the node is gone", confirm.Precondition{Needs: act.Needs(plan.DeleteDeployment), NodeGone: true}, nil, false},
		{"the node is back", confirm.Precondition{Needs: act.Needs(plan.DeleteDeployment), NodeGone: true}, []client.Object{node}, true},
		{"the volumes were wiped", confirm.Precondition{Needs: act.Needs(plan.DeleteDeployment)}, []client.Object{node}, false},
	} {
		store, err := kittest.NewStore(scheme, c.there...)
		if err != nil {
			t.Fatal(err)
		}
		c.still.Namespace, c.still.Node = "ns", "n1"
		w, err := confirm.CheckNode(confirm.Checker{Access: access.Reader{Live: store.Client()}}, t.Context(), c.still)
		if err != nil || (w != nil) != c.waits {
			t.Errorf("%s: %+v, %v", c.name, w, err)
		}
	}
}

// A cancel does not scale up a stopped OSD that still has a pod, as on an unreachable node. A
// running OSD is released unchanged.
func TestCancelStartsNoSecondPod(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph-osd-0-x", Labels: map[string]string{names.OSDIDLabel: "0"}}}
	store, err := kittest.NewStore(scheme, pod)
	if err != nil {
		t.Fatal(err)
	}
	for replicas, waits := range map[int32]bool{0: true, 1: false} {
		c := confirm.Checker{Access: access.Reader{Live: store.Client()}}
		w, err := confirm.CheckPods(c, t.Context(), confirm.Precondition{Needs: act.Needs(plan.Release), ID: 0, Namespace: "ns"}, &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Replicas: &replicas}})
		if err != nil || (w != nil) != waits {
			t.Errorf("%d replicas: %+v, %v", replicas, w, err)
		}
	}
}
