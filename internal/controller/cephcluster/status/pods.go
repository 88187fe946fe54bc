package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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
	diagnosis := func(obj client.Object) *cephv1.Problem {
		switch o := obj.(type) {
		case *corev1.Pod:
			return diagnose.Pod(o)
		case *appsv1.Deployment:
			return diagnose.Deployment(o, nil)
		}
		return nil
	}

	matches := predicate.NewPredicateFuncs(func(obj client.Object) bool { return diagnosis(obj) != nil })
	matches.UpdateFunc = func(e event.UpdateEvent) bool {
		return !reflect.DeepEqual(diagnosis(e.ObjectOld), diagnosis(e.ObjectNew))
	}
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

	// A pod and its Job may have the same diagnosis, so the problems are kept by their messages.
	problems := map[string]cephv1.Problem{}
	add := func(obj client.Object, problem *cephv1.Problem) {
		if problem != nil {
			problem.Severity = cephv1.Blocked
			problem.Subject = subjectOf(obj)
			problems[problem.Message] = *problem
		}
	}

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
		case why != nil:
			add(pod, why)
		case withoutSandbox(pod):
			unexplained = append(unexplained, pod)
		}
	}

	for i := range deployments.Items {
		deployment := &deployments.Items[i]
		add(deployment, diagnose.Deployment(deployment, nil))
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
			add(job, diagnose.Job(job, podsOfJob[job.Name]).AsProblem())
		}
	}

	stuck, err := c.stuckOnLostNodes(ctx, deployments.Items, pods.Items)
	if err != nil {
		return err
	}

	for _, obj := range overdue(unexplained, observed.Now) {
		add(obj, c.explainFromEvents(ctx, obj))
	}

	byMessage := func(a, b cephv1.Problem) int { return strings.Compare(a.Message, b.Message) }
	observed.PodProblems = slices.Concat(stuck, slices.SortedFunc(maps.Values(problems), byMessage))
	slices.Sort(observed.SkippedDeployments)
	return nil
}

// subjectOf returns the name of the mon, mgr or OSD that a pod or Deployment runs, and otherwise "".
func subjectOf(obj client.Object) string {
	daemonType := names.DaemonType(obj.GetLabels()["ceph_daemon_type"])
	if !slices.Contains([]names.DaemonType{names.Mon, names.Mgr, names.OSD}, daemonType) {
		return ""
	}
	return daemonName(obj.GetLabels())
}

// withoutSandbox reports whether the kubelet is still setting up a pod's volumes or network. Mon
// canaries never get further, by design.
func withoutSandbox(pod *corev1.Pod) bool {
	canary := pod.Labels[names.MonCanaryLabel] != ""
	return pod.Status.Phase == corev1.PodPending && !canary && kube.PodCondition(pod, corev1.PodReadyToStartContainers).Status == corev1.ConditionFalse
}

// overdue returns the first few Jobs or pods that should have started by now.
func overdue(objects []client.Object, now time.Time) []client.Object {
	objects = slices.DeleteFunc(objects, func(obj client.Object) bool {
		return now.Sub(obj.GetCreationTimestamp().Time) < startGrace || obj.GetDeletionTimestamp() != nil
	})
	slices.SortFunc(objects, func(a, b client.Object) int { return strings.Compare(a.GetName(), b.GetName()) })
	return objects[:min(len(objects), maxEventReads)]
}

// explainFromEvents returns the latest warning that explains why a Job or pod has not started, or nil.
func (c *Controller) explainFromEvents(ctx context.Context, obj client.Object) (why *cephv1.Problem) {
	var events corev1.EventList
	err := c.Live.List(ctx, &events, client.InNamespace(obj.GetNamespace()), client.MatchingFields{"involvedObject.uid": string(obj.GetUID())})
	if err != nil {
		message := fmt.Sprintf("%s has not started, and its events cannot be read: %v", kit.Name(obj), err)
		return &cephv1.Problem{Reason: diagnose.ReasonPodNotRunning, Message: message}
	}

	slices.SortStableFunc(events.Items, func(a, b corev1.Event) int { return b.LastTimestamp.Compare(a.LastTimestamp.Time) })
	for i := range events.Items {
		why = cmp.Or(why, diagnose.Event(&events.Items[i], obj.GetLabels()))
	}
	return why
}
