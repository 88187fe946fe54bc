package rollout

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
)

// startLimit is how long an OSD's startup probe waits.
const startLimit = 2 * time.Hour

// StartupDuration returns how long a daemon has been starting, counted from when a rollout stopped it. A daemon is
// starting while its new pod runs, has not failed, and has yet to pass its startup probe. StartupDuration returns 0
// for any other daemon, and after startLimit. pods are the Deployment's pods.
func StartupDuration(deployment *appsv1.Deployment, pods []corev1.Pod, now time.Time) time.Duration {
	stopped, err := time.Parse(time.RFC3339, deployment.Annotations[names.RolloutStoppedAnnotation])
	if err != nil {
		return 0 // no rollout has stopped it
	}

	if now.Sub(stopped) >= startLimit || !AwaitsStartupProbe(deployment, pods) {
		return 0
	}
	return max(now.Sub(stopped), 0)
}

// AwaitsStartupProbe reports whether one of a Deployment's pods runs, has not failed, and has yet to pass its startup probe.
func AwaitsStartupProbe(deployment *appsv1.Deployment, pods []corev1.Pod) bool {
	runs := func(c corev1.ContainerStatus) bool { return c.State.Running != nil }
	hasNotStarted := func(c corev1.ContainerStatus) bool {
		return c.Name == daemonContainer(deployment).Name && runs(c) && !ptr.Deref(c.Started, false)
	}

	for i := range pods {
		pod := &pods[i]
		initializing := pod.Status.Phase == corev1.PodPending && slices.ContainsFunc(pod.Status.InitContainerStatuses, runs)
		starting := initializing || slices.ContainsFunc(pod.Status.ContainerStatuses, hasNotStarted)
		if starting && pod.DeletionTimestamp == nil && diagnose.Pod(pod) == nil {
			return true
		}
	}
	return false
}
