package kube_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/castellan-storage/castellan/internal/kube"
)

func TestListsLeaveOutMirrorPods(t *testing.T) {
	c := fake.NewClientBuilder().WithObjects(
		&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "forged", Annotations: map[string]string{corev1.MirrorPodAnnotationKey: ""}}},
		&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "real"}},
	).Build()

	list, err := kube.List(t.Context(), c, &corev1.PodList{})
	if err != nil || len(list.Items) != 1 || list.Items[0].Name != "real" {
		t.Errorf("List = %v, %v, want only the real pod", list.Items, err)
	}

	var visited []string
	err = kube.Each(t.Context(), c, &corev1.PodList{}, func(p *corev1.Pod) { visited = append(visited, p.Name) })
	if err != nil || !slices.Equal(visited, []string{"real"}) {
		t.Errorf("Each visited %v, %v, want only the real pod", visited, err)
	}
}
