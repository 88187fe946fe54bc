package sim

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Evict is one attempt of kubectl drain on a cordoned node. It deletes the daemon pods whose eviction the
// API server would admit, and returns their names. Like kubectl drain, it fails for a pod with two budgets.
func (w *World) Evict(ctx context.Context, node string) (evicted []string, err error) {
	var budgets policyv1.PodDisruptionBudgetList
	var deployments appsv1.DeploymentList
	var pods corev1.PodList
	for _, list := range []client.ObjectList{&budgets, &deployments, &pods} {
		if err := w.c.List(ctx, list, client.InNamespace(w.ns), client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
	}
	kube.FilterPods(&pods) // a pod that has ended needs no budget

	for i := range pods.Items {
		p := &pods.Items[i]
		if p.Spec.NodeName != node || p.DeletionTimestamp != nil || daemonOf(p) == "" {
			continue
		}
		b, err := budgetOf(p, budgets.Items)
		if err != nil {
			return evicted, err
		}
		if b != nil && !evictable(p, b, deployments.Items, pods.Items) {
			continue
		}
		if err := w.c.Delete(ctx, p); err != nil {
			return evicted, err
		}
		p.DeletionTimestamp, evicted = &metav1.Time{}, append(evicted, daemonOf(p))
	}
	return evicted, nil
}

// CheckBudgets returns an error if an eviction would fail now because a pod has two budgets.
func (w *World) CheckBudgets(ctx context.Context) error {
	var budgets policyv1.PodDisruptionBudgetList
	var pods corev1.PodList
	for _, list := range []client.ObjectList{&budgets, &pods} {
		if err := w.c.List(ctx, list, client.InNamespace(w.ns), client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
	}

	for i := range pods.Items {
		if _, err := budgetOf(&pods.Items[i], budgets.Items); err != nil {
			return err
		}
	}
	return nil
}

// budgetOf returns the budget that covers a pod, or nil. The eviction API fails if there are several.
func budgetOf(p *corev1.Pod, budgets []policyv1.PodDisruptionBudget) (found *policyv1.PodDisruptionBudget, _ error) {
	for i := range budgets {
		b := &budgets[i]
		if !covers(b, p.Labels) {
			continue
		}
		if found != nil {
			return nil, fmt.Errorf("pod %s has more than one PodDisruptionBudget: %s and %s", p.Name, found.Name, b.Name)
		}
		found = b
	}
	return found, nil
}

// evictable follows the eviction API and the disruption controller, for a budget that is given as a number.
func evictable(p *corev1.Pod, b *policyv1.PodDisruptionBudget, deployments []appsv1.Deployment, pods []corev1.Pod) bool {
	if !healthy(p) && ptr.Deref(b.Spec.UnhealthyPodEvictionPolicy, "") == policyv1.AlwaysAllow {
		return true
	}
	current, expected := 0, 0
	for i := range deployments {
		d := &deployments[i]
		// Only a Deployment that has a pod is counted.
		j := slices.IndexFunc(pods, func(o corev1.Pod) bool { return len(o.OwnerReferences) > 0 && o.OwnerReferences[0].UID == d.UID })
		if j < 0 || !covers(b, pods[j].Labels) {
			continue
		}
		if expected += int(ptr.Deref(d.Spec.Replicas, 1)); healthy(&pods[j]) {
			current++
		}
	}
	var desired int
	if b.Spec.MaxUnavailable != nil {
		desired = expected - b.Spec.MaxUnavailable.IntValue()
	} else {
		desired = b.Spec.MinAvailable.IntValue()
	}
	return current > desired || !healthy(p) && current == desired && desired > 0
}

func covers(b *policyv1.PodDisruptionBudget, podLabels labels.Set) bool {
	selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	return err == nil && selector.Matches(podLabels)
}

func healthy(p *corev1.Pod) bool {
	ready := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, ready)
}
