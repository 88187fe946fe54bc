package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// versionRetry is how long a version Job without a usable result is kept.
const versionRetry = 30 * time.Second

// detectVersion runs the version Job for the desired image.
func detectVersion(cl *cephv1.CephCluster, observed Observed, plan *kit.Plan) {
	next := observed.JobStatus.Plan(NewVersionJob(cl, observed.Cluster), observed.Now)
	plan.Create = append(plan.Create, next.Create...)
	plan.Delete = append(plan.Delete, next.Delete...)

	image := pods.DesiredImage(cl)
	wait := &kit.Wait{Reason: "DetectingVersion", Message: "detecting the Ceph version of " + image, Subject: "Job " + names.VersionJob, For: next.Next}
	if status := observed.JobStatus; status.Problem != nil || status.Failure != "" {
		wait.Message = "the Ceph version of " + image + " cannot be found"
		wait.Severity = cephv1.Blocked
		wait.Remedy = advice.Do("check spec.cephVersion.image")
		wait.Problem = wait.Because(cmp.Or(status.Problem, &cephv1.Problem{Message: status.Failure}))
	}
	plan.Await(wait)
}

// NewVersionJob runs castellan-node in the desired image. The result is the pod's termination
// message, so the pod needs no RBAC.
func NewVersionJob(cl *cephv1.CephCluster, cluster podspec.Cluster) *batchv1.Job {
	user := podspec.UserOf(&cl.Spec, "cmdreporter", cephv1.ResourcesKeyCmdReporter)
	pod := corev1.PodSpec{
		RestartPolicy:  corev1.RestartPolicyNever,
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name: "version", Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: []string{podspec.Bin, "ceph-version"},
			VolumeMounts:    []corev1.VolumeMount{{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true}},
			SecurityContext: podspec.RestrictedSecurityContext(cluster), Resources: user.Resources,
		}},
		Volumes: []corev1.Volume{{Name: podspec.VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}}},
	}
	podspec.Place(&pod, user.Placement)

	const retries, deadline = 3, 15 * time.Minute
	jobLabels := map[string]string{"app": names.VersionJob, names.ClusterLabel: cluster.Namespace}
	job := podspec.Job(cluster, names.VersionJob, jobLabels, pod, user, retries, deadline)
	job.Annotations[names.ImageAnnotation] = cluster.CephImage
	return job
}

// readVersionJob reads the version Job's result.
func (c *Controller) readVersionJob(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	var job batchv1.Job
	from := c.Cache
	if imageChanged(cl) {
		from = kube.CacheFirst(c.Cache, c.Live) // Rook may have left a Job of this name
	}
	found, err := kube.Get(ctx, from, types.NamespacedName{Namespace: cl.Namespace, Name: names.VersionJob}, &job)
	if err != nil {
		return fmt.Errorf("reading the version Job: %w", err)
	}
	if !found {
		return nil
	}

	list, err := kube.List(ctx, c.Cache, &corev1.PodList{},
		client.InNamespace(cl.Namespace), client.MatchingLabels{"app": names.VersionJob}, kube.WithEndedPods{})
	if err != nil {
		return fmt.Errorf("listing the version Job's pods: %w", err)
	}

	policy := jobs.Policy{
		Access: jobs.ReadOnly, Retry: versionRetry, NoResult: true,
		OtherRequest:  job.Annotations[names.ImageAnnotation] != pods.DesiredImage(cl),
		OtherSettings: podspec.SettingsChanged(&job, NewVersionJob(cl, observed.Cluster)),
	}
	run := jobs.Evaluate(names.VersionJob, &job, list.Items, observed.Now, policy)
	if policy.OtherRequest {
		// The Job ran another image, so its output and its problems say nothing about the desired one.
		run = jobs.Status{State: run.State, Delete: run.Delete}
	}

	observed.Job = &job
	observed.JobStatus = run
	observed.JobOutput = firstLine(run.Output)
	return nil
}

// rookVersionJobs finds the version Jobs that Rook's controllers were running when it stopped. Without
// their Role they would restart forever. The cache omits them, so the search needs a live read,
// and ends once the lifecycle component is ready.
func (c *Controller) rookVersionJobs(ctx context.Context, cl *cephv1.CephCluster) (found []kit.Object, err error) {
	if cl.Status.Components[names.ComponentLifecycle].State == cephv1.ComponentReady {
		return nil, nil
	}

	foreign, _ := labels.Parse("!" + names.OwnedLabel) // the constant is valid
	list, err := kube.List(ctx, c.Live, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabelsSelector{Selector: foreign})
	if err != nil {
		return nil, fmt.Errorf("looking for Rook's version Jobs: %w", err)
	}

	for i := range list.Items {
		job := &list.Items[i]
		if strings.HasSuffix(job.Name, "-detect-version") && job.Spec.Template.Spec.ServiceAccountName == "rook-ceph-cmd-reporter" {
			found = append(found, jobs.Ref(job))
		}
	}
	return found, nil
}

// firstLine returns the first line of s.
func firstLine(s string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(s), "\n")
	return line
}
