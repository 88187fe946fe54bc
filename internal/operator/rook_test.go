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

// With Rook's operator.yaml, only the image tells this operator from Rook.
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
	for i, obj := range []client.Object{own, &corev1.Pod{ObjectMeta: meta, Spec: runs("mirror/rook:v1")}} {
		if err := p.live.Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
		if got, err := p.conflict(t.Context(), scope{namespaces: []string{"ns"}}, []entry{{}}); err != nil || strings.Contains(got, "Deployment ns") || (got == "") != (i == 0) {
			t.Errorf("with %T: %q, %v", obj, got, err)
		}
	}
}
