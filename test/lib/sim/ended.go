package sim

import (
	"context"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	// reasonEvicted is the status.reason of a pod that its kubelet has evicted.
	reasonEvicted = "Evicted"
	// defaultBackoffLimit is that of Kubernetes.
	defaultBackoffLimit = 6
)

// EvictByKubelet ends a pod as a kubelet does under node pressure, which asks no PodDisruptionBudget. The pod stays, in
// the phase Succeeded if its daemon has shut down cleanly, and otherwise in Failed. Its Deployment or Job creates another.
func (w *World) EvictByKubelet(ctx context.Context, p *corev1.Pod, phase corev1.PodPhase) error {
	p = p.DeepCopy()
	if len(p.Finalizers) > 0 {
		p.Finalizers = nil // it has no grace period any more
		if err := w.c.Update(ctx, p); err != nil {
			return err
		}
	}

	now := metav1.NewTime(w.now())
	exit := &corev1.ContainerStateTerminated{Reason: "Completed", StartedAt: p.CreationTimestamp, FinishedAt: now}
	if phase == corev1.PodFailed {
		exit.ExitCode, exit.Reason = 137, "Error"
	}
	p.Status = corev1.PodStatus{
		Phase: phase, Reason: reasonEvicted, Message: "The node was low on resource: ephemeral-storage.",
		Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionTrue, LastTransitionTime: p.CreationTimestamp},
			{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, Reason: corev1.PodReasonTerminationByKubelet, LastTransitionTime: now},
			{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: now},
		},
		ContainerStatuses: []corev1.ContainerStatus{{Name: p.Spec.Containers[0].Name, State: corev1.ContainerState{Terminated: exit}}},
	}
	for _, c := range p.Spec.InitContainers {
		done := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "Completed"}}
		p.Status.InitContainerStatuses = append(p.Status.InitContainerStatuses, corev1.ContainerStatus{Name: c.Name, Ready: true, State: done})
	}

	w.needsStep.Store(true)
	return w.c.Status().Update(ctx, p)
}

// AddEvictedPod adds a pod like p that an earlier eviction has left on a node.
func (w *World) AddEvictedPod(ctx context.Context, p *corev1.Pod, node string, phase corev1.PodPhase) error {
	w.mu.Lock()
	w.serial++
	name := fmt.Sprintf("%s-%d", p.Name, w.serial)
	w.mu.Unlock()

	old := &corev1.Pod{
		Namespace: p.Namespace, Name: name, Labels: p.Labels, Annotations: p.Annotations, OwnerReferences: p.OwnerReferences,
		Spec: *p.Spec.DeepCopy(),
	}
	old.Spec.NodeName = node
	if err := w.c.Create(ctx, old); err != nil {
		return err
	}
	return w.EvictByKubelet(ctx, old, phase)
}

// podOfJob returns the pod of a Job that has not been evicted, or nil, and the number of those that have.
func podOfJob(j *batchv1.Job, pods []corev1.Pod) (pod *corev1.Pod, evictions int32) {
	for i := range pods {
		switch p := &pods[i]; {
		case !slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == j.UID }):
		case p.Status.Reason == reasonEvicted:
			evictions++
		default:
			pod = p
		}
	}
	return pod, evictions
}

// finishPod gives the pod of a Job that has ended its last phase. p may be nil.
func (w *World) finishPod(ctx context.Context, p *corev1.Pod, succeeded bool) error {
	if p == nil || kube.PodEnded(p) {
		return nil
	}

	p.Status.Phase = corev1.PodFailed
	if succeeded {
		p.Status.Phase = corev1.PodSucceeded
	}
	return w.c.Status().Update(ctx, p)
}
