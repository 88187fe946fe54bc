package maintenance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery"
)

const (
	// wasStopped and wasLabeled are the values in StoppedForRepairAnnotation. They record that, before Pause, a Deployment was
	// already scaled to zero, or already had DoNotReconcileLabel.
	wasStopped = "stopped"
	wasLabeled = "labeled"
	// copySuffix ends the name of a maintenance Deployment, as with Rook's plugin.
	copySuffix = "-maintenance"
)

// PodsByDeployment returns the pods of Ceph daemons that have not ended, by the name of their Deployment. A maintenance pod has
// its daemon's labels, so its name tells it apart. The mons' canary pods are left out.
func PodsByDeployment(ctx context.Context, c recovery.Cluster) (map[string][]corev1.Pod, error) {
	list, err := c.Pods(ctx, c.Namespace, client.HasLabels{"ceph_daemon_id"})
	pods := map[string][]corev1.Pod{}
	for _, pod := range list {
		name := recovery.DeploymentOf(&pod)
		if strings.HasPrefix(pod.Name, name+copySuffix+"-") {
			name += copySuffix
		}

		if pod.Labels[names.MonCanaryLabel] == "" {
			pods[name] = append(pods[name], pod)
		}
	}
	return pods, err
}

// IsPaused reports whether Pause has stopped a daemon, or found it stopped.
func IsPaused(d *appsv1.Deployment) bool {
	return metav1.HasAnnotation(d.ObjectMeta, names.StoppedForRepairAnnotation)
}

// Pause stops daemons and keeps the operator away from them, in one write each.
func Pause(ctx context.Context, cluster recovery.Cluster, daemons ...*appsv1.Deployment) error {
	return cli.Each(daemons, func(daemon *appsv1.Deployment) error {
		return cli.Edit(ctx, cluster.Client, daemon, func(daemon *appsv1.Deployment) error {
			// The earlier state is recorded only once. A repeated pause would otherwise record its own changes, and
			// Resume would keep them.
			var was []string
			if recovery.Stopped(daemon) {
				was = append(was, wasStopped)
			}
			if metav1.HasLabel(daemon.ObjectMeta, names.DoNotReconcileLabel) {
				was = append(was, wasLabeled)
			}
			if !IsPaused(daemon) {
				metav1.SetMetaDataAnnotation(&daemon.ObjectMeta, names.StoppedForRepairAnnotation, strings.Join(was, ","))
			}

			daemon.Labels[names.DoNotReconcileLabel] = "true"
			daemon.Spec.Replicas = new(int32(0))
			return nil
		})
	})
}

// RanUntilPaused reports whether a daemon is paused and was running before that.
func RanUntilPaused(d *appsv1.Deployment) bool {
	return IsPaused(d) && !strings.Contains(d.Annotations[names.StoppedForRepairAnnotation], wasStopped)
}

// Resume undoes Pause, and deletes the maintenance Deployments. Only the daemons for which start returns true are scaled up, once
// their maintenance pods are gone.
func Resume(ctx context.Context, cluster recovery.Cluster, start func(*appsv1.Deployment) bool, daemons ...*appsv1.Deployment) error {
	// A daemon and its maintenance pod must never have the store open at the same time.
	if err := DeleteCopies(ctx, cluster, daemons...); err != nil {
		return err
	}
	starting := slices.DeleteFunc(slices.Clone(daemons), func(daemon *appsv1.Deployment) bool { return !start(daemon) })
	if err := awaitPodsGone(ctx, cluster, copySuffix, starting...); err != nil {
		return err
	}

	return cli.Each(daemons, func(daemon *appsv1.Deployment) error {
		return cli.Edit(ctx, cluster.Client, daemon, func(daemon *appsv1.Deployment) error {
			if start(daemon) {
				daemon.Spec.Replicas = new(int32(1))
			}

			// A label that was there before the pause is somebody else's, and stays.
			if IsPaused(daemon) && !strings.Contains(daemon.Annotations[names.StoppedForRepairAnnotation], wasLabeled) {
				delete(daemon.Labels, names.DoNotReconcileLabel)
			}
			delete(daemon.Annotations, names.StoppedForRepairAnnotation)
			return nil
		})
	})
}

// DeleteCopies deletes the maintenance Deployments of daemons, without waiting for their pods.
func DeleteCopies(ctx context.Context, c recovery.Cluster, daemons ...*appsv1.Deployment) error {
	return cli.Each(daemons, func(d *appsv1.Deployment) error {
		return client.IgnoreNotFound(c.Client.Delete(ctx, &appsv1.Deployment{ObjectMeta: c.Meta(d.Name + copySuffix)}))
	})
}

// awaitPodsGone waits until the daemons, or with copySuffix their copies, have no pods.
func awaitPodsGone(ctx context.Context, cluster recovery.Cluster, suffix string, daemons ...*appsv1.Deployment) error {
	return cluster.Await(ctx, func(ctx context.Context) (string, error) {
		pods, err := PodsByDeployment(ctx, cluster)
		var left []string
		hint := ""
		for _, daemon := range daemons {
			for _, pod := range pods[daemon.Name+suffix] {
				left = append(left, pod.Name)
				if pod.DeletionTimestamp != nil && cluster.Now().After(pod.DeletionTimestamp.Time) {
					hint = fmt.Sprintf(" (if node %s is powered off, delete its pods with --force)", pod.Spec.NodeName)
				}
			}
		}
		return recovery.Pending("pods to stop"+hint, left), err
	})
}

// AwaitStopped waits until paused daemons have no pods.
func AwaitStopped(ctx context.Context, c recovery.Cluster, daemons ...*appsv1.Deployment) error {
	return awaitPodsGone(ctx, c, "", daemons...)
}

// StopPods deletes the maintenance Deployments of daemons, and waits until their pods are gone.
func StopPods(ctx context.Context, c recovery.Cluster, daemons ...*appsv1.Deployment) error {
	if err := DeleteCopies(ctx, c, daemons...); err != nil {
		return err
	}
	return awaitPodsGone(ctx, c, copySuffix, daemons...)
}

// Delete deletes the Deployments of stopped daemons, once their maintenance pods are gone.
func Delete(ctx context.Context, c recovery.Cluster, daemons ...*appsv1.Deployment) error {
	if err := StopPods(ctx, c, daemons...); err != nil {
		return err
	}
	return cli.Each(daemons, func(d *appsv1.Deployment) error { return client.IgnoreNotFound(c.Client.Delete(ctx, d)) })
}

// HasCopy reports whether a daemon has a maintenance Deployment.
func HasCopy(ctx context.Context, c recovery.Cluster, d *appsv1.Deployment) (bool, error) {
	return kube.Get(ctx, c.Client, c.Key(d.Name+copySuffix), &appsv1.Deployment{})
}

// maintenanceCopy returns a Deployment with a daemon's volumes and placement whose main container sleeps.
func maintenanceCopy(daemon *appsv1.Deployment) *appsv1.Deployment {
	copied := &appsv1.Deployment{
		Namespace: daemon.Namespace, Name: daemon.Name + copySuffix, Labels: maps.Clone(daemon.Labels), OwnerReferences: daemon.OwnerReferences,
		Spec: *daemon.Spec.DeepCopy(),
	}

	copied.Labels[names.DoNotReconcileLabel] = "true"
	copied.Spec.Replicas = new(int32(1))
	pod := &copied.Spec.Template.Spec
	// A ready pod would count as a working daemon in the disruption budgets.
	pod.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: names.ServingReadinessGate}}
	pod.ShareProcessNamespace = new(!pod.HostPID) // as PID 1, sleep would ignore SIGTERM

	// This init container refuses a lost store or, in Rook's pods, creates an empty one.
	pod.InitContainers = slices.DeleteFunc(pod.InitContainers, func(c corev1.Container) bool { return c.Name == monspec.StoreContainer })

	// The daemon does not run, so its sidecars have nothing to do and its probes would fail.
	pod.Containers = pod.Containers[:1]
	main := &pod.Containers[0]
	main.Command = []string{"sleep", "infinity"}
	main.Args = nil
	main.StartupProbe = nil
	main.LivenessProbe = nil
	main.ReadinessProbe = nil
	main.Lifecycle = nil
	return copied
}

// AdjustPod changes the maintenance pod of a daemon.
type AdjustPod func(daemon *appsv1.Deployment, pod *corev1.PodSpec)

// StartPods starts the maintenance pods of paused daemons once their own pods are gone, and returns them by
// the name of the daemon's Deployment. It fails as soon as an init container has failed twice.
func StartPods(ctx context.Context, cluster recovery.Cluster, adjust AdjustPod, daemons ...*appsv1.Deployment) (map[string]*corev1.Pod, error) {
	// The daemon must have closed its store before anything else opens it.
	if err := AwaitStopped(ctx, cluster, daemons...); err != nil {
		return nil, err
	}

	if err := cli.Each(daemons, func(daemon *appsv1.Deployment) error {
		copied := maintenanceCopy(daemon)
		adjust(daemon, &copied.Spec.Template.Spec)
		return client.IgnoreAlreadyExists(cluster.Client.Create(ctx, copied))
	}); err != nil {
		return nil, err
	}

	running := map[string]*corev1.Pod{}
	err := cluster.Await(ctx, func(ctx context.Context) (string, error) {
		pods, err := PodsByDeployment(ctx, cluster)
		var left []string
		for _, daemon := range daemons {
			state := daemon.Name
			for _, pod := range pods[daemon.Name+copySuffix] {
				if problem := diagnose.Pod(&pod); problem != nil {
					state = problem.String()
				}
				if pod.DeletionTimestamp != nil {
					continue // it belongs to an earlier maintenance
				}

				switch {
				case pod.Status.Phase == corev1.PodRunning:
					running[daemon.Name] = &pod
				case slices.ContainsFunc(pod.Status.InitContainerStatuses, crashLooping):
					return "", fmt.Errorf("the maintenance pod cannot start: %s", state)
				}
			}

			if running[daemon.Name] == nil {
				left = append(left, state)
			}
		}
		return recovery.Pending("maintenance pods", left), err
	})
	return running, err
}

func crashLooping(s corev1.ContainerStatus) bool { return s.RestartCount > 0 && s.State.Waiting != nil }

// All selects every daemon in Resume.
func All(*appsv1.Deployment) bool { return true }
