package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
)

const (
	// startGrace is how long a pod may take to appear and start before its events are read.
	startGrace = 20 * time.Second
	// failureRelevance is how long a failed Job is reported. A controller that needs the Job runs it again, or reports
	// the failure itself. Any other Job is a leftover, such as the last failure that a CronJob keeps.
	failureRelevance = time.Hour
	// maxEventReads bounds the live reads of one reconcile.
	maxEventReads = 3
)

// diagnosisChanged matches pods and Deployments whose reason for not running has changed.
func diagnosisChanged() predicate.Predicate {
	diagnosis := func(obj client.Object) string {
		switch o := obj.(type) {
		case *corev1.Pod:
			return diagnose.Pod(o)
		case *appsv1.Deployment:
			return diagnose.Deployment(o, nil)
		}
		return ""
	}

	matches := predicate.NewPredicateFuncs(func(obj client.Object) bool { return diagnosis(obj) != "" })
	matches.UpdateFunc = func(e event.UpdateEvent) bool { return diagnosis(e.ObjectOld) != diagnosis(e.ObjectNew) }
	return matches
}

// observePods diagnoses all pods of the cluster, whichever controller created them. It sets observed.PodProblems and
// observed.SkippedDeployments.
func (c *Controller) observePods(ctx context.Context, namespace string, observed *Observed) error {
	pods := &corev1.PodList{}
	deployments := &appsv1.DeploymentList{}
	jobs := &batchv1.JobList{}
	for _, list := range []client.ObjectList{pods, deployments, jobs} {
		ofCluster := client.MatchingLabels{names.ClusterLabel: namespace}
		if _, err := kube.List(ctx, c.Cache, list, client.InNamespace(namespace), ofCluster, kube.WithEndedPods{}); err != nil {
			return fmt.Errorf("listing the cluster's workloads: %w", err)
		}
	}

	problems := sets.New[string]()
	podsOfJob := map[string][]corev1.Pod{}
	var unexplained []client.Object // not started, and only their events can say why
	for i := range pods.Items {
		pod := &pods.Items[i]
		if jobName := pod.Labels[batchv1.JobNameLabel]; jobName != "" {
			podsOfJob[jobName] = append(podsOfJob[jobName], *pod)
		}

		switch why := diagnose.Pod(pod); {
		case pod.Status.Phase == corev1.PodFailed:
			continue // it has been replaced, or is reported with its Job
		case pod.Labels["app"] == earlier.App && pod.Status.Phase == corev1.PodRunning:
			continue // this search fails on purpose if it finds an earlier cluster, which the lifecycle controller reports
		case why != "":
			problems.Insert(why)
		case withoutSandbox(pod):
			unexplained = append(unexplained, pod)
		}
	}

	for i := range deployments.Items {
		deployment := &deployments.Items[i]
		problems.Insert(diagnose.Deployment(deployment, nil))
		// An OSD replacement sets the label too, which is no problem.
		if kube.Skipped(deployment) && !spec.Replacing(deployment.Annotations) {
			observed.SkippedDeployments = append(observed.SkippedDeployments, deployment.Name)
		}
	}

	for i := range jobs.Items {
		job := &jobs.Items[i]
		endedAt, succeeded, ended := kube.JobEnd(job)
		isLeftover := ended && observed.Now.Sub(endedAt) > failureRelevance
		switch {
		case succeeded, isLeftover:
			continue
		case len(podsOfJob[job.Name]) == 0:
			unexplained = append(unexplained, job)
		default:
			problems.Insert(diagnose.Job(job, podsOfJob[job.Name]).String())
		}
	}

	stuck, err := c.stuckOnLostNodes(ctx, deployments.Items, pods.Items)
	if err != nil {
		return err
	}

	// A diagnosis of "" means that there is no problem.
	problems.Insert(c.explainFromEvents(ctx, unexplained, observed.Now)...)
	observed.PodProblems = slices.Concat(stuck, sets.List(problems.Delete("")))
	slices.Sort(observed.SkippedDeployments)
	return nil
}

// withoutSandbox reports whether the kubelet is still setting up a pod's volumes or network. Mon
// canaries never get further, by design.
func withoutSandbox(pod *corev1.Pod) bool {
	canary := pod.Labels[names.MonCanaryLabel] != ""
	return pod.Status.Phase == corev1.PodPending && !canary && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReadyToStartContainers && c.Status == corev1.ConditionFalse
	})
}

// explainFromEvents returns, for the first few Jobs or pods, the latest warning that explains why each has not started, or "".
func (c *Controller) explainFromEvents(ctx context.Context, objects []client.Object, now time.Time) []string {
	objects = slices.DeleteFunc(objects, func(obj client.Object) bool {
		return now.Sub(obj.GetCreationTimestamp().Time) < startGrace || obj.GetDeletionTimestamp() != nil
	})
	slices.SortFunc(objects, func(a, b client.Object) int { return strings.Compare(a.GetName(), b.GetName()) })

	var out []string
	for _, obj := range objects[:min(len(objects), maxEventReads)] {
		var events corev1.EventList
		why := ""
		err := c.Live.List(ctx, &events, client.InNamespace(obj.GetNamespace()), client.MatchingFields{"involvedObject.uid": string(obj.GetUID())})
		if err != nil {
			why = fmt.Sprintf("%s has not started, and its events cannot be read: %v", kit.Name(obj), err)
		}

		slices.SortStableFunc(events.Items, func(a, b corev1.Event) int { return b.LastTimestamp.Compare(a.LastTimestamp.Time) })
		for i := range events.Items {
			why = cmp.Or(why, diagnose.Event(&events.Items[i], obj.GetLabels()))
		}
		out = append(out, why)
	}
	return out
}
