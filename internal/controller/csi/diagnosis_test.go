package csi

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestDriverPodIsDiagnosed(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", Labels: map[string]string{"app": "rbd.csi.ceph.com-ctrlplugin"}}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}}}}
	api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
	if err != nil {
		t.Fatal(err)
	}
	d := &csiv1.Driver{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}}
	s := driverState{deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}}}}
	for _, stuck := range []bool{false, true} {
		if err := (&driverController{live: api.Client()}).observePods(t.Context(), d, &s); err != nil {
			t.Fatal(err)
		}
		if s.report(&kit.Plan{}, d); strings.Contains(d.Status.Message, "ErrImagePull (check spec.imageSet") != stuck {
			t.Errorf("stuck %v: %s", stuck, d.Status.Message)
		}
	}
}
