package childtest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Strand leaves every Deployment with one pod, which no node can run. The fixture no longer starts pods afterwards.
func Strand() kittest.Act {
	return Step("strand the pods", func(ctx context.Context, f *Fixture) error {
		f.World.Step = func(context.Context) (bool, error) { return false, nil }

		pods, err := kube.List(ctx, f.Client, &corev1.PodList{})
		for i := range pods.Items {
			err = cmp.Or(err, f.Client.Delete(ctx, &pods.Items[i]))
		}

		deployments, listErr := kube.List(ctx, f.Client, &appsv1.DeploymentList{})
		for _, d := range deployments.Items {
			pod := &corev1.Pod{Namespace: d.Namespace, Name: d.Name + "-stranded", Labels: d.Spec.Template.Labels, Spec: d.Spec.Template.Spec}
			err = cmp.Or(err, f.Client.Create(ctx, pod))
			pod.Status.Conditions = []corev1.PodCondition{{
				Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "Insufficient memory",
			}}
			d.Status.ReadyReplicas = 0
			err = cmp.Or(err, f.Client.Status().Update(ctx, pod), f.Client.Status().Update(ctx, &d))
		}
		return cmp.Or(err, listErr)
	})
}

// ExpectOutage verifies that obj reports exactly one outage, with all words in its message or its remedy.
func ExpectOutage(obj kit.Object, words ...string) kittest.Act {
	return Verify(obj, func(stored kit.Object) error {
		var outages []string
		for _, problem := range kube.Problems(stored) {
			if problem.Severity == cephv1.Outage {
				outages = append(outages, problem.String())
			}
		}
		if len(outages) != 1 || slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(outages[0], word) }) {
			return fmt.Errorf("%s has the problems %v, want one outage with %q", kit.Name(obj), kube.Problems(stored), words)
		}
		return nil
	})
}
