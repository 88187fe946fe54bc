package operator

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// If Castellan is installed with Rook's operator.yaml, it has Rook's name and arguments. Only the image tells the two apart.
func TestRooksArgumentsAreNoConflictWithItself(t *testing.T) {
	store, err := kittest.NewStore(clientgoscheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}
	meta := metav1.ObjectMeta{Namespace: "ns", Name: "rook-ceph-operator", Labels: map[string]string{"app": "rook-ceph-operator"}}
	runs := func(image string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: image, Args: []string{"ceph", "operator"}}}}
	}
	p := &process{live: store.Client(), operator: pods.Operator{Namespace: "ns", Image: "node:v1", FullImage: "mirror/storage:v1"}}
	own := &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{Spec: runs("mirror/storage:v1")}}}
	rookPod := &corev1.Pod{ObjectMeta: meta, Spec: runs("mirror/rook:v1")}

	for _, step := range []struct {
		create       client.Object
		wantConflict bool
	}{
		{create: own, wantConflict: false},
		{create: rookPod, wantConflict: true},
	} {
		if err := p.live.Create(t.Context(), step.create); err != nil {
			t.Fatal(err)
		}

		got, err := p.conflict(t.Context(), scope{namespaces: []string{"ns"}}, []entry{{}})
		blamesItself := strings.Contains(got, "Deployment ns")
		if err != nil || blamesItself || (got != "") != step.wantConflict {
			t.Errorf("with %T: conflict = %q, %v; want a conflict: %t, and never with its own Deployment", step.create, got, err, step.wantConflict)
		}
	}
}
