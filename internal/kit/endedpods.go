package kit

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// deleteEndedPods deletes the ended pods of a Deployment with the strategy Recreate that is about to be changed. It does
// nothing for other objects.
//
// Kubernetes starts the new pod when the Deployment's last pod has been deleted, and counts evicted pods too. With such a
// pod, the daemon would stay down until the Deployment's progress deadline, which is ten minutes by default.
func (p *run) deleteEndedPods(ctx context.Context, live Object) error {
	deployment, ok := live.(*appsv1.Deployment)
	if !ok || deployment.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType || deployment.Spec.Selector == nil || p.isDryRun() {
		return nil
	}

	// The cache has only pods with names.ClusterLabel, so other pods are listed from the API server.
	from := p.env.Live
	if deployment.Spec.Template.Labels[names.ClusterLabel] != "" {
		from = p.env.Client
	}
	pods, err := kube.List(ctx, from, &corev1.PodList{},
		client.InNamespace(deployment.Namespace), client.MatchingLabels(deployment.Spec.Selector.MatchLabels), kube.WithEndedPods{})
	if err != nil {
		return err
	}

	for i := range pods.Items {
		pod := &pods.Items[i]
		if !kube.PodEnded(pod) || pod.DeletionTimestamp != nil || !kube.BelongsTo(pod, deployment) {
			continue
		}
		ref := &corev1.Pod{Namespace: pod.Namespace, Name: pod.Name}
		err := p.effect(ctx, "delete", "deleting the ended "+Name(ref), func(ctx context.Context) error {
			return client.IgnoreNotFound(p.env.Client.Delete(ctx, ref, client.Preconditions{UID: &pod.UID}))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
