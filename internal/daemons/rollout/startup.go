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

// Starting returns how long ago a rollout stopped a daemon whose new pod runs, has not failed, and has yet to pass
// its startup probe. It returns 0 for any other daemon, and after startLimit. pods are those of d.
func Starting(d *appsv1.Deployment, pods []corev1.Pod, now time.Time) time.Duration {
	stopped, err := time.Parse(time.RFC3339, d.Annotations[names.RolloutStoppedAnnotation])
	if err != nil {
		return 0 // no rollout has stopped it
	}
	if now.Sub(stopped) >= startLimit {
		return 0
	}
	runs := func(c corev1.ContainerStatus) bool { return c.State.Running != nil }
	loads := func(c corev1.ContainerStatus) bool {
		return c.Name == daemonContainer(d).Name && runs(c) && !ptr.Deref(c.Started, false)
	}
	for i := range pods {
		p := &pods[i]
		initializing := p.Status.Phase == corev1.PodPending && slices.ContainsFunc(p.Status.InitContainerStatuses, runs)
		busy := initializing || slices.ContainsFunc(p.Status.ContainerStatuses, loads)
		if busy && p.DeletionTimestamp == nil && diagnose.Pod(p) == "" {
			return max(now.Sub(stopped), 0)
		}
	}
	return 0
}
