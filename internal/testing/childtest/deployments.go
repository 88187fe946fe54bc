package childtest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// RunDeployments makes the world run one pod for each Deployment. An outdated pod disappears in one
// step, and its successor starts in the next. A pod is ready unless its image contains "broken".
func (f *Fixture) RunDeployments() *Fixture {
	step := f.World.Step
	f.World.Step = func(ctx context.Context) (bool, error) {
		before := len(f.Store.Writes())
		changed, err := step(ctx)
		err = cmp.Or(err, f.runDeployments(ctx))
		return changed || len(f.Store.Writes()) > before, err
	}
	return f
}

func (f *Fixture) runDeployments(ctx context.Context) error {
	deployments, running := &appsv1.DeploymentList{}, &corev1.PodList{}
	err := cmp.Or(f.Client.List(ctx, deployments), f.Client.List(ctx, running))
	podName := func(d appsv1.Deployment) string { return d.Name + "-" + pods.Hash(d.Spec.Template, "") }
	exists, stopped := map[string]bool{}, false
	for _, pod := range running.Items {
		exists[pod.Name] = true
		if pod.DeletionTimestamp == nil && !slices.ContainsFunc(deployments.Items, func(d appsv1.Deployment) bool { return podName(d) == pod.Name }) {
			stopped, err = true, cmp.Or(err, f.Client.Delete(ctx, &pod))
		}
	}
	for _, d := range deployments.Items {
		n, template := ptr.Deref(d.Spec.Replicas, 1), d.Spec.Template.DeepCopy()
		status := appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: n, UpdatedReplicas: n}
		template.Namespace, template.Name = d.Namespace, podName(d)
		if !exists[template.Name] && !stopped {
			err = cmp.Or(err, f.Client.Create(ctx, &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}))
		} else if exists[template.Name] && !strings.Contains(template.Spec.Containers[0].Image, "broken") {
			status.ReadyReplicas = n
		}
		if !reflect.DeepEqual(d.Status, status) {
			d.Status = status
			err = cmp.Or(err, f.Client.Status().Update(ctx, &d))
		}
	}
	return err
}

// FormerDeployment returns a Deployment as a former operator leaves it. Its container runs the
// cluster's image with the command "former".
func FormerDeployment(name, container string, selector map[string]string) *appsv1.Deployment {
	d := &appsv1.Deployment{Namespace: Namespace, Name: name, Labels: maps.Clone(selector)}
	d.Labels["ceph-version"] = Cluster().Status.CephVersion.Version
	d.Spec.Selector, d.Spec.Template.Labels = &metav1.LabelSelector{MatchLabels: selector}, selector
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: container, Image: Cluster().Spec.CephVersion.Image, Command: []string{"former"}}}
	return d
}

// Runs verifies that the pod template of a Deployment contains all words.
func Runs(deployment string, words ...string) kittest.Act {
	return Verify(&appsv1.Deployment{Name: deployment}, func(d *appsv1.Deployment) error {
		for _, word := range words {
			if template := d.Spec.Template.String(); !strings.Contains(template, word) {
				return fmt.Errorf("no %q in %s", word, template)
			}
		}
		return nil
	})
}
