package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

const (
	clusterKind = "CephCluster"
	// wasStopped and wasLabeled record in StoppedForRepairAnnotation how pauseDaemons has found a Deployment.
	wasStopped = "stopped"
	wasLabeled = "labeled"
	// copySuffix ends the name of a maintenance Deployment, as with Rook's plugin.
	copySuffix = "-maintenance"
)

// cluster is a CephCluster that the operator runs itself.
type cluster struct {
	Env
	object    *cephv1.CephCluster
	namespace string
}

func open(ctx context.Context, env Env) (cluster, error) {
	c, err := env.LocalCluster(ctx)
	if err != nil {
		return cluster{}, err
	}
	return cluster{env, c, c.Namespace}, nil
}

func (c cluster) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: c.namespace, Name: name}
}

func (c cluster) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: c.namespace, Name: name}
}

// readIdentity returns the cluster's identity and its Secret.
func (c cluster) readIdentity(ctx context.Context) (identity.Identity, *corev1.Secret, error) {
	secret := &corev1.Secret{}
	if err := c.Client.Get(ctx, c.key(identity.Secret), secret); err != nil {
		return identity.Identity{}, nil, cli.Explain(err, "reading the cluster's identity")
	}
	id, err := identity.Parse(secret.Data)
	return id, secret, err
}

// deploymentOf returns the name of the Deployment of the daemon that a pod or a maintenance copy runs.
func deploymentOf(obj client.Object) string {
	return obj.GetLabels()["app"] + "-" + obj.GetLabels()["ceph_daemon_id"]
}

// daemons lists the Deployments with one of the app labels, without maintenance copies.
func (c cluster) daemons(ctx context.Context, apps ...string) (found []*appsv1.Deployment, _ error) {
	for _, app := range apps {
		var list appsv1.DeploymentList
		if err := c.Client.List(ctx, &list, client.InNamespace(c.namespace), client.MatchingLabels{"app": app}); err != nil {
			return nil, cli.Explain(err, "listing Deployments in namespace "+c.namespace)
		}
		for i := range list.Items {
			if d := &list.Items[i]; d.Name == deploymentOf(d) {
				found = append(found, d)
			}
		}
	}
	return found, nil
}

// pods returns the unfinished pods of Ceph daemons by the name of their Deployment.
func (c cluster) pods(ctx context.Context) (map[string][]corev1.Pod, error) {
	list, err := c.Pods(ctx, c.namespace, client.HasLabels{"ceph_daemon_id"})
	pods := map[string][]corev1.Pod{}
	for _, pod := range list {
		name := deploymentOf(&pod)
		if strings.HasPrefix(pod.Name, name+copySuffix+"-") {
			name += copySuffix
		}

		if pod.Labels[names.MonCanaryLabel] == "" {
			pods[name] = append(pods[name], pod)
		}
	}
	return pods, err
}

// isPaused reports whether pauseDaemons has stopped a daemon, or found it stopped.
func isPaused(d *appsv1.Deployment) bool {
	return metav1.HasAnnotation(d.ObjectMeta, names.StoppedForRepairAnnotation)
}

func stopped(d *appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) == 0 }

// pauseDaemons stops daemons and keeps the operator away from them, in one write each.
func (c cluster) pauseDaemons(ctx context.Context, daemons ...*appsv1.Deployment) error {
	return cli.Each(daemons, func(d *appsv1.Deployment) error {
		return cli.Edit(ctx, c.Client, d, func(d *appsv1.Deployment) error {
			// The earlier state is recorded only once. A repeated pause would otherwise record its own changes, and
			// resumeDaemons would keep them.
			var was []string
			if stopped(d) {
				was = append(was, wasStopped)
			}
			if metav1.HasLabel(d.ObjectMeta, names.DoNotReconcileLabel) {
				was = append(was, wasLabeled)
			}
			if !isPaused(d) {
				metav1.SetMetaDataAnnotation(&d.ObjectMeta, names.StoppedForRepairAnnotation, strings.Join(was, ","))
			}

			d.Labels[names.DoNotReconcileLabel] = "true"
			d.Spec.Replicas = new(int32(0))
			return nil
		})
	})
}

// ranUntilPaused reports whether a daemon is paused and was running before that.
func ranUntilPaused(d *appsv1.Deployment) bool {
	return isPaused(d) && !strings.Contains(d.Annotations[names.StoppedForRepairAnnotation], wasStopped)
}

func always(*appsv1.Deployment) bool { return true }

// resumeDaemons undoes pauseDaemons, and starts the daemons that start selects once their maintenance pods are gone.
func (c cluster) resumeDaemons(ctx context.Context, start func(*appsv1.Deployment) bool, daemons ...*appsv1.Deployment) error {
	// A daemon and its maintenance pod must never have the store open at the same time.
	if err := c.deleteMaintenanceCopies(ctx, daemons...); err != nil {
		return err
	}
	starting := slices.DeleteFunc(slices.Clone(daemons), func(d *appsv1.Deployment) bool { return !start(d) })
	if err := c.awaitPodsGone(ctx, copySuffix, starting...); err != nil {
		return err
	}

	return cli.Each(daemons, func(d *appsv1.Deployment) error {
		return cli.Edit(ctx, c.Client, d, func(d *appsv1.Deployment) error {
			if start(d) {
				d.Spec.Replicas = new(int32(1))
			}

			// A label that was there before the pause is somebody else's, and stays.
			if isPaused(d) && !strings.Contains(d.Annotations[names.StoppedForRepairAnnotation], wasLabeled) {
				delete(d.Labels, names.DoNotReconcileLabel)
			}
			delete(d.Annotations, names.StoppedForRepairAnnotation)
			return nil
		})
	})
}

func (c cluster) deleteMaintenanceCopies(ctx context.Context, daemons ...*appsv1.Deployment) error {
	return cli.Each(daemons, func(d *appsv1.Deployment) error {
		return client.IgnoreNotFound(c.Client.Delete(ctx, &appsv1.Deployment{ObjectMeta: c.meta(d.Name + copySuffix)}))
	})
}

// awaitPodsGone waits until the daemons, or with copySuffix their copies, have no pods.
func (c cluster) awaitPodsGone(ctx context.Context, suffix string, daemons ...*appsv1.Deployment) error {
	return c.Await(ctx, func(ctx context.Context) (string, error) {
		pods, err := c.pods(ctx)
		var left []string
		hint := ""
		for _, d := range daemons {
			for _, pod := range pods[d.Name+suffix] {
				left = append(left, pod.Name)
				if pod.DeletionTimestamp != nil && c.Now().After(pod.DeletionTimestamp.Time) {
					hint = fmt.Sprintf(" (if node %s is powered off, delete its pods with --force)", pod.Spec.NodeName)
				}
			}
		}
		return pending("pods to stop"+hint, left), err
	})
}

// pending formats the answer to Await.
func pending(what string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return what + ": " + kit.Few(names)
}

// maintenanceCopy returns a Deployment with a daemon's volumes and placement whose main container sleeps.
func maintenanceCopy(d *appsv1.Deployment) *appsv1.Deployment {
	copied := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: d.Namespace, Name: d.Name + copySuffix, Labels: maps.Clone(d.Labels), OwnerReferences: d.OwnerReferences},
		Spec:       *d.Spec.DeepCopy(),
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

// adjustPod changes the maintenance pod of a daemon.
type adjustPod func(daemon *appsv1.Deployment, pod *corev1.PodSpec)

// startMaintenancePods starts the maintenance pods of paused daemons once their own pods are gone, and returns them by
// the name of the daemon's Deployment. It fails as soon as an init container has failed twice.
func (c cluster) startMaintenancePods(ctx context.Context, adjust adjustPod, daemons ...*appsv1.Deployment) (map[string]*corev1.Pod, error) {
	// The daemon must have closed its store before anything else opens it.
	if err := c.awaitPodsGone(ctx, "", daemons...); err != nil {
		return nil, err
	}

	if err := cli.Each(daemons, func(d *appsv1.Deployment) error {
		m := maintenanceCopy(d)
		adjust(d, &m.Spec.Template.Spec)
		return client.IgnoreAlreadyExists(c.Client.Create(ctx, m))
	}); err != nil {
		return nil, err
	}

	running := map[string]*corev1.Pod{}
	err := c.Await(ctx, func(ctx context.Context) (string, error) {
		pods, err := c.pods(ctx)
		var left []string
		for _, d := range daemons {
			state := d.Name
			for _, pod := range pods[d.Name+copySuffix] {
				state = cmp.Or(diagnose.Pod(&pod), state)
				if pod.DeletionTimestamp != nil {
					continue // it belongs to an earlier maintenance
				}

				switch {
				case pod.Status.Phase == corev1.PodRunning:
					running[d.Name] = &pod
				case slices.ContainsFunc(pod.Status.InitContainerStatuses, crashLooping):
					return "", fmt.Errorf("the maintenance pod cannot start: %s", state)
				}
			}

			if running[d.Name] == nil {
				left = append(left, state)
			}
		}
		return pending("maintenance pods", left), err
	})
	return running, err
}

func crashLooping(s corev1.ContainerStatus) bool { return s.RestartCount > 0 && s.State.Waiting != nil }
