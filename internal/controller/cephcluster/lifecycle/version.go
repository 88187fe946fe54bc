package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

// VersionJob is the name and app label of the Job that detects an image's Ceph version.
const VersionJob = "rook-ceph-detect-version"

// versionRetry is how long a version Job without a usable result is kept.
const versionRetry = 30 * time.Second

// planVersion updates the accepted version. It returns the version to use, and false if planning
// should stop here.
func planVersion(cl *cephv1.CephCluster, observed Observed, p *kit.Plan) (release.Version, bool) {
	accepted := release.Version{}
	if v := cl.Status.CephVersion; v != nil {
		accepted, _ = release.ParseLabel(v.Version)
	}
	if !imageChanged(cl) && !accepted.IsZero() {
		if observed.Job != nil {
			p.Delete = append(p.Delete, jobs.Ref(observed.Job))
		}
		return accepted, true
	}
	// While the image is unknown or refused, a running cluster keeps its current version.
	running := observed.Stored.Bootstrapped && !accepted.IsZero()
	detected, err := release.Parse(observed.JobOutput)
	if err != nil {
		detectVersion(cl, observed, p)
		return accepted, running
	}
	from, err := currentVersion(observed, accepted)
	if err != nil {
		p.Err = err
		return accepted, false
	}
	if !detected.CanFollow(from) && isSafeRevert(observed, detected) {
		from = detected
	}
	if pods.ImageIsDefault(cl) && !from.IsZero() && from.Major != detected.Major {
		p.Err = kit.Terminal("spec.cephVersion.image", "the Helm chart's default is Ceph %s, but this cluster has run %s; choose a version with cephImage.tag",
			detected, from)
		return accepted, running
	}
	verdict := release.Change(from, detected, cl.Spec.CephVersion.AllowUnsupported)
	if oldest := observed.Running.Oldest(); verdict.OK() && oldest.Major < from.Major { // an earlier upgrade is unfinished
		verdict.Refusal = release.Change(oldest, detected, cl.Spec.CephVersion.AllowUnsupported).Refusal
	}
	if !verdict.OK() {
		refuseVersion(observed, from, detected, verdict.Refusal, p)
		return accepted, running
	}
	if damage := newDataRisk(observed, from, detected); damage != "" && !cl.Spec.CephVersion.AllowUnsupported {
		p.Err = kit.Terminal("spec.cephVersion.image", "%s", damage)
		return accepted, running
	}
	if w := healthGate(cl, observed, accepted, detected); w != nil {
		p.Await(w)
		return accepted, true
	}
	if w := network.AwaitFirst(cl); w != nil && accepted.IsZero() {
		p.Await(w) // the first accepted version starts all other controllers
		return accepted, false
	}
	status := cl.DeepCopy()
	status.Status.CephVersion = &cephv1.ClusterVersion{Image: pods.DesiredImage(cl), Version: detected.Label()}
	p.Status = status
	for _, w := range slices.Concat(verdict.Warnings, release.KnownDefects(detected)) {
		p.Events = append(p.Events, kit.Event{Warning: true, Reason: "CephVersion", Message: w})
	}
	if !accepted.IsZero() {
		p.Events = append(p.Events, kit.Event{Reason: "UpgradeStarted", Message: fmt.Sprintf("upgrading Ceph from %s to %s", accepted, detected)})
	}
	return detected, true
}

// newDataRisk returns why a change of the version would endanger data, or "". A cluster without an earlier version is only
// warned: it is new, or is being adopted or restored with the release that it has always had.
func newDataRisk(observed Observed, from, to release.Version) string {
	if from.IsZero() {
		return ""
	}
	return release.NewDamage(to, slices.Concat([]release.Version{from}, observed.MonVersions, observed.Running.Versions())...)
}

// imagePinnedCondition returns the condition that explains why the cluster does not run the image in its spec.
func imagePinnedCondition(cl *cephv1.CephCluster) kit.Condition {
	c := kit.Condition{Type: names.ConditionCephImagePinned}
	if image := pods.DesiredImage(cl); image != cl.Spec.CephVersion.Image {
		c.Status = metav1.ConditionTrue
		c.Reason = "ImageIsChartDefault"
		c.Message = fmt.Sprintf("keeping %s because %s is only the Helm chart's default; set cephImage.tag to change the image", image, cl.Spec.CephVersion.Image)
	}
	return c
}

// currentVersion returns the version an upgrade starts from: the newest running one, since data
// may already be in its format. If nothing runs and the status is empty, as during adoption, it
// uses the version recorded with the mon endpoints.
func currentVersion(observed Observed, accepted release.Version) (release.Version, error) {
	if v := observed.Running.Newest(); !v.IsZero() {
		return v, nil
	}
	recorded := observed.Stored.List.CephVersion
	if !accepted.IsZero() || recorded == "" {
		return accepted, nil
	}
	v, err := release.ParseLabel(recorded)
	if err != nil {
		return v, fmt.Errorf("reading the previous Ceph version from %s of ConfigMap %s: %w", endpoints.VersionKey, endpoints.ConfigMap, err)
	}
	return v, nil
}

// isSafeRevert reports whether going to v undoes an upgrade before its point of no return, which is the restart
// of the last mon: see release.Version.CanFollow. A mon must still have v's release both in its Deployment, because it
// may be restarting, and according to Ceph, because it may have left the monmap. With a floating tag, the patch versions differ.
func isSafeRevert(observed Observed, v release.Version) bool {
	mons := observed.MonVersions
	old := func(mon release.Version) bool { return mon.Major == v.Major && v.CanFollow(mon) }
	if !slices.ContainsFunc(mons, old) {
		return false
	}
	if len(observed.Running) == 0 { // without Ceph's answer, only the canary may have changed
		return len(slices.DeleteFunc(slices.Clone(mons), old)) <= 1
	}
	others := maps.Clone(observed.Running)
	delete(others, names.Mon)
	return slices.ContainsFunc(observed.Running.Versions(names.Mon), old) && v.CanFollow(others.Newest())
}

// refuseVersion reports a refusal, and the way back if one may be left. Mons often miss a query during their upgrade,
// so a refusal that lacks their answer is not final.
func refuseVersion(observed Observed, from, to release.Version, refusal string, p *kit.Plan) {
	back := !to.CanFollow(from) && release.Change(from, to, true).OK()
	if back && len(observed.Running) == 0 && len(observed.MonVersions) > 0 {
		p.Await(&kit.Wait{
			Reason: rollout.ReasonHealth, Blocked: true, For: 15 * time.Second,
			Message: fmt.Sprintf("spec.cephVersion.image: Ceph cannot be downgraded from %s to %s while the mons are unreachable", from, to),
			Hint:    fmt.Sprintf("restore the quorum or, if one of the mons has never run Ceph %s, set spec.cephVersion.allowUnsupported", from),
		})
		return
	}
	if old := observed.Running.Oldest(names.Mon); back && !old.CanFollow(from) && isSafeRevert(observed, old) {
		refusal = fmt.Sprintf("Ceph cannot go to %s during the upgrade to %s; revert to Ceph %s first, or finish the upgrade", to, from, old)
	}
	p.Err = kit.Terminal("spec.cephVersion.image", "%s", refusal)
}

// healthGate returns why Ceph's health blocks accepting a version, or nil. Going back needs no
// health, because the current image may be the cause; the rollout still protects running daemons.
func healthGate(cl *cephv1.CephCluster, observed Observed, accepted, detected release.Version) *kit.Wait {
	back := accepted.AtLeast(detected) || slices.ContainsFunc(observed.MonVersions, detected.Same)
	if back || accepted.IsZero() || !observed.Stored.Bootstrapped || cl.Spec.SkipUpgradeChecks {
		return nil
	}
	if observed.Health.Status == "" {
		return &kit.Wait{Reason: rollout.ReasonHealth, Message: "the Ceph upgrade is blocked while the mons are unreachable", Blocked: true, For: 15 * time.Second,
			Hint: "restore the quorum, or set spec.skipUpgradeChecks"}
	}
	return rollout.HealthGate(names.Mon, observed.Health)
}

// detectVersion runs the version Job for the desired image.
func detectVersion(cl *cephv1.CephCluster, observed Observed, p *kit.Plan) {
	image := pods.DesiredImage(cl)
	wait := &kit.Wait{Reason: "DetectingVersion", Message: "detecting the Ceph version of " + image, Object: "Job " + VersionJob}
	next := observed.JobStatus.Plan(NewVersionJob(cl, observed.Cluster), observed.Now)
	p.Create = append(p.Create, next.Create...)
	p.Delete = append(p.Delete, next.Delete...)
	wait.For = next.Next
	if problem := cmp.Or(observed.JobStatus.Problem, observed.JobStatus.Failure); problem != "" {
		wait.Message = fmt.Sprintf("the Ceph version of %s cannot be found: %s", image, problem)
		if !observed.JobStatus.HasRemedy {
			wait.Hint = "check spec.cephVersion.image"
		}
		wait.Blocked = true
	}
	p.Await(wait)
}

// NewVersionJob runs castellan-node in the desired image. The result is the pod's termination
// message, so the pod needs no RBAC.
func NewVersionJob(cl *cephv1.CephCluster, c podspec.Cluster) *batchv1.Job {
	u := podspec.UserOf(&cl.Spec, "cmdreporter", cephv1.ResourcesKeyCmdReporter)
	pod := corev1.PodSpec{
		RestartPolicy:  corev1.RestartPolicyNever,
		InitContainers: []corev1.Container{podspec.CopyBin(c)},
		Containers: []corev1.Container{{
			Name: "version", Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: []string{podspec.Bin, "ceph-version"},
			VolumeMounts:    []corev1.VolumeMount{{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true}},
			SecurityContext: podspec.RestrictedSecurityContext(c), Resources: u.Resources,
		}},
		Volumes: []corev1.Volume{{Name: podspec.VolumeBin, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}},
	}
	podspec.Place(&pod, u.Placement)
	job := podspec.Job(c, VersionJob, map[string]string{"app": VersionJob, names.ClusterLabel: c.Namespace}, pod, u, 3, 15*time.Minute)
	job.Annotations[names.ImageAnnotation] = c.CephImage
	return job
}

// readVersionJob reads the version Job's result.
func (c *Controller) readVersionJob(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	var job batchv1.Job
	from := c.Cache
	if imageChanged(cl) {
		from = kube.CacheFirst(c.Cache, c.Live) // Rook may have left a Job of this name
	}
	found, err := kube.Get(ctx, from, types.NamespacedName{Namespace: cl.Namespace, Name: VersionJob}, &job)
	if err != nil {
		return fmt.Errorf("reading the version Job: %w", err)
	}
	if !found {
		return nil
	}
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": VersionJob})
	if err != nil {
		return fmt.Errorf("listing the version Job's pods: %w", err)
	}
	policy := jobs.Policy{
		Access: jobs.ReadOnly, Retry: versionRetry, NoResult: true,
		OtherRequest:  job.Annotations[names.ImageAnnotation] != pods.DesiredImage(cl),
		OtherSettings: podspec.SettingsChanged(&job, NewVersionJob(cl, observed.Cluster)),
	}
	run := jobs.Evaluate(VersionJob, &job, list.Items, observed.Now, policy)
	if policy.OtherRequest {
		run = jobs.Status{State: run.State, Delete: run.Delete} // the rest is about another image
	}
	observed.Job = &job
	observed.JobStatus = run
	observed.JobOutput = firstLine(run.Output)
	return nil
}

// rookVersionJobs finds the version Jobs that Rook's controllers were running when it stopped. Without
// their Role they would restart forever. The cache omits them, so the search ends once the cluster is adopted.
func (c *Controller) rookVersionJobs(ctx context.Context, cl *cephv1.CephCluster) (found []kit.Object, err error) {
	if cl.Status.Components[names.ComponentLifecycle].State == cephv1.ComponentReady {
		return nil, nil
	}
	foreign, err := labels.Parse("!" + names.OwnedLabel)
	if err != nil {
		return nil, err
	}
	list, err := kube.List(ctx, c.Live, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabelsSelector{Selector: foreign})
	if err != nil {
		return nil, fmt.Errorf("looking for Rook's version Jobs: %w", err)
	}
	for i := range list.Items {
		if j := &list.Items[i]; strings.HasSuffix(j.Name, "-detect-version") && j.Spec.Template.Spec.ServiceAccountName == "rook-ceph-cmd-reporter" {
			found = append(found, jobs.Ref(j))
		}
	}
	return found, nil
}
