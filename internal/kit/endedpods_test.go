package kit_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// deployer applies one Deployment.
type deployer struct{ want *appsv1.Deployment }

func (deployer) New() *corev1.ConfigMap                                  { return &corev1.ConfigMap{} }
func (deployer) Observe(context.Context, *corev1.ConfigMap) (int, error) { return 0, nil }
func (deployer) Teardown(*corev1.ConfigMap, int) kit.Plan                { return kit.Plan{} }
func (d deployer) Plan(*corev1.ConfigMap, int) kit.Plan {
	return kit.Plan{Apply: []kit.Object{d.want.DeepCopy()}}
}

func TestEndedPodsAreDeletedBeforeARecreate(t *testing.T) {
	labels := map[string]string{"app": "daemon"}
	store, err := kittest.NewStore(scheme.Scheme, &corev1.ConfigMap{Namespace: "ns", Name: "a"})
	if err != nil {
		t.Fatal(err)
	}

	apiClient := store.Client()
	want := &appsv1.Deployment{Namespace: "ns", Name: "daemon"}
	want.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	want.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType

	// reconcile applies the Deployment with this minReadySeconds, and returns the names of the remaining pods.
	reconcile := func(minReady int32) (left []string) {
		t.Helper()
		want.Spec.MinReadySeconds = minReady
		r := kit.NewReconciler(deployer{want}, kit.Env{Client: apiClient}, kit.Options{Name: "deployer", Report: kit.Report{None: true}})
		if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
			t.Fatal(err)
		}

		var pods corev1.PodList
		must(t, apiClient.List(t.Context(), &pods))
		for _, p := range pods.Items {
			left = append(left, p.Name)
		}
		return left
	}

	reconcile(1)

	// The ReplicaSet daemon-abc is the Deployment's. Only its failed pod may be deleted.
	for _, p := range []struct {
		owner string
		phase corev1.PodPhase
	}{
		{owner: "daemon-abc", phase: corev1.PodFailed},
		{owner: "daemon-abc", phase: corev1.PodRunning},
		{owner: "other", phase: corev1.PodFailed},
	} {
		owner := &appsv1.ReplicaSet{Namespace: "ns", Name: p.owner}
		_ = apiClient.Create(t.Context(), owner) // it may exist
		_ = apiClient.Get(t.Context(), kit.Key{Namespace: "ns", Name: p.owner}, owner)

		pod := &corev1.Pod{
			Namespace: "ns", Name: fmt.Sprint(p.owner, "-", p.phase), Labels: map[string]string{"app": "daemon", "pod-template-hash": "abc"},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: p.owner, UID: owner.UID}}}
		must(t, apiClient.Create(t.Context(), pod))
		pod.Status.Phase = p.phase
		must(t, apiClient.Status().Update(t.Context(), pod))
	}

	if left := reconcile(1); len(left) != 3 {
		t.Errorf("the pods are %v, want all three to stay while nothing changes", left)
	}
	if left, want := reconcile(2), []string{"daemon-abc-Running", "other-Failed"}; !slices.Equal(left, want) {
		t.Errorf("the pods are %v after a change, want %v", left, want)
	}
}
