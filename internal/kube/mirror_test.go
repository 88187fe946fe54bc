package kube_test

import (
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/castellan-storage/castellan/internal/kube"
)

func TestListsLeaveOutMirrorPods(t *testing.T) {
	c := fake.NewClientBuilder().WithObjects(
		&corev1.Pod{Name: "forged", Annotations: map[string]string{corev1.MirrorPodAnnotationKey: ""}},
		&corev1.Pod{Name: "real"},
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

func TestListsLeaveOutEndedPodsUnlessAsked(t *testing.T) {
	builder := fake.NewClientBuilder()
	for _, phase := range []corev1.PodPhase{corev1.PodFailed, corev1.PodPending, corev1.PodRunning, corev1.PodSucceeded} {
		builder.WithObjects(&corev1.Pod{Name: string(phase), Status: corev1.PodStatus{Phase: phase}})
	}
	c := builder.Build()

	optionsByWantedCount := map[int][]client.ListOption{
		2: nil, // the pending and the running pod
		4: {kube.WithEndedPods{}},
	}
	for want, opts := range optionsByWantedCount {
		list, listErr := kube.List(t.Context(), c, &corev1.PodList{}, opts...)
		objects, objectsErr := kube.Objects(t.Context(), c, c.Scheme(), &corev1.Pod{}, opts...)
		visited := 0
		eachErr := kube.Each(t.Context(), c, &corev1.PodList{}, func(*corev1.Pod) { visited++ }, opts...)
		if err := errors.Join(listErr, objectsErr, eachErr); err != nil {
			t.Fatal(err)
		}

		if len(list.Items) != want || len(objects) != want || visited != want {
			t.Errorf("with %v, List found %d pods, Objects %d and Each %d; want %d", opts, len(list.Items), len(objects), visited, want)
		}
	}
}
