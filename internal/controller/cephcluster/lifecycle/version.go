package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// planVersion decides whether to accept the desired image, and adds the outcome to plan: a new status.version, a wait
// or an error. It returns the version to use, and whether the caller may go on to plan the identity and the keyrings.
//
// Three versions are involved: accepted is the one in status.version, detected is the desired image's, and from is
// the one that an upgrade would start from.
func planVersion(cl *cephv1.CephCluster, observed Observed, plan *kit.Plan) (release.Version, bool) {
	accepted, _ := release.ParseLabel(pods.Accepted(cl).Version) // zero if there is none

	// The desired image is the accepted one, so the version Job has done its work.
	if !imageChanged(cl) && !accepted.IsZero() {
		if observed.Job != nil {
			plan.Delete = append(plan.Delete, jobs.Ref(observed.Job))
		}
		return accepted, true
	}

	// While the image is unknown or refused, a running cluster keeps its current version.
	canContinue := observed.Stored.Bootstrapped && !accepted.IsZero()
	detected, err := release.Parse(observed.JobOutput)
	if err != nil {
		detectVersion(cl, observed, plan)
		return accepted, canContinue
	}

	from, err := currentVersion(observed, accepted)
	if err != nil {
		plan.Err = err
		return accepted, false
	}

	// A downgrade that safely reverts an unfinished upgrade is judged as no change of version.
	if !detected.CanFollow(from) && isSafeRevert(observed, detected) {
		from = detected
	}

	// A new default of the Helm chart must not start an upgrade to another major release.
	if pods.ImageIsDefault(cl) && !from.IsZero() && from.Major != detected.Major {
		plan.Err = kit.Terminal("spec.cephVersion.image", "the Helm chart's default is Ceph %s, but this cluster has run %s; choose a version with cephImage.tag",
			detected, from)
		return accepted, canContinue
	}

	verdict := release.Change(from, detected, cl.Spec.CephVersion.AllowUnsupported)

	// If an earlier upgrade is unfinished, the oldest daemons have to be able to make the change too.
	if oldest := observed.Running.Oldest(); verdict.OK() && oldest.Major < from.Major {
		verdict.Refusal = release.Change(oldest, detected, cl.Spec.CephVersion.AllowUnsupported).Refusal
	}

	if !verdict.OK() {
		refuseVersion(cl, observed, from, detected, verdict.Refusal, plan)
		return accepted, canContinue
	}

	if damage := newDataRisk(observed, from, detected); damage != "" && !cl.Spec.CephVersion.AllowUnsupported {
		plan.Err = kit.Terminal("spec.cephVersion.image", "%s", damage)
		return accepted, canContinue
	}

	if wait := healthGate(cl, observed, accepted, detected); wait != nil {
		plan.Await(wait)
		return accepted, true
	}

	// The first accepted version starts all other controllers, so a new cluster's network has to pass its checks first.
	if wait := network.AwaitFirst(cl); wait != nil && accepted.IsZero() {
		plan.Await(wait)
		return accepted, false
	}

	// Every check has passed, so the image is accepted.
	next := cl.DeepCopy()
	next.Status.CephVersion = &cephv1.ClusterVersion{Image: pods.DesiredImage(cl), Version: detected.Label()}
	plan.Status = next
	for _, warning := range slices.Concat(verdict.Warnings, release.KnownDefects(detected)) {
		plan.Events = append(plan.Events, kit.Event{Warning: true, Reason: "CephVersion", Message: warning})
	}
	if !accepted.IsZero() {
		plan.Events = append(plan.Events, kit.Event{Reason: "UpgradeStarted", Message: fmt.Sprintf("upgrading Ceph from %s to %s", accepted, detected)})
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
	condition := kit.Condition{Type: names.ConditionCephImagePinned}
	if image := pods.DesiredImage(cl); image != cl.Spec.CephVersion.Image {
		condition.Status = metav1.ConditionTrue
		condition.Reason = "ImageIsChartDefault"
		condition.Message = fmt.Sprintf("keeping %s because %s is only the Helm chart's default; set cephImage.tag to change the image",
			image, cl.Spec.CephVersion.Image)
	}
	return condition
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

// isSafeRevert reports whether going to target undoes an upgrade before its point of no return, which is the restart
// of the last mon: see release.Version.CanFollow.
//
// Some mon must still have target's major release according to both the Deployments and Ceph. Ceph alone would miss a
// mon that is restarting with the new image, and the Deployments alone would miss a mon that has left the monmap. Patch
// versions may differ, as they do with a floating tag.
func isSafeRevert(observed Observed, target release.Version) bool {
	mons := observed.MonVersions
	notUpgraded := func(mon release.Version) bool { return mon.Major == target.Major && target.CanFollow(mon) }
	if !slices.ContainsFunc(mons, notUpgraded) {
		return false
	}

	// Without Ceph's answer, at most one mon, the canary, may have been upgraded.
	if len(observed.Running) == 0 {
		return len(slices.DeleteFunc(slices.Clone(mons), notUpgraded)) <= 1
	}

	// Ceph must report a mon that is not upgraded, and no other daemon may be too new for target.
	otherDaemons := maps.Clone(observed.Running)
	delete(otherDaemons, names.Mon)
	return slices.ContainsFunc(observed.Running.Versions(names.Mon), notUpgraded) && target.CanFollow(otherDaemons.Newest())
}

// refuseVersion reports why a version is refused, and how to revert if that is still possible. Mons often miss a
// query during their upgrade, so a downgrade that is refused without their answer is a wait, not a terminal error.
func refuseVersion(cl *cephv1.CephCluster, observed Observed, from, to release.Version, refusal string, plan *kit.Plan) {
	// isDowngrade means that the change goes back, and that spec.cephVersion.allowUnsupported would permit it.
	const allowUnsupported = true
	isDowngrade := !to.CanFollow(from) && release.Change(from, to, allowUnsupported).OK()
	if isDowngrade && len(observed.Running) == 0 && len(observed.MonVersions) > 0 {
		plan.Await(&kit.Wait{
			Reason: rollout.ReasonHealth, Severity: cephv1.Blocked, For: 15 * time.Second,
			Message: fmt.Sprintf("spec.cephVersion.image: Ceph cannot be downgraded from %s to %s while the mons are unreachable", from, to),
			Remedy:  advice.Do("restore the quorum or, if one of the mons has never run Ceph %s, set spec.cephVersion.allowUnsupported", from.String()),
		})
		return
	}

	// During an upgrade, only a revert to the release of the oldest mon can be safe.
	old := observed.Running.Oldest(names.Mon)
	if isDowngrade && !old.CanFollow(from) && isSafeRevert(observed, old) {
		refusal = fmt.Sprintf("Ceph cannot go to %s during the upgrade to %s; revert to Ceph %s first, or finish the upgrade", to, from, old)
	}

	// Flux may cause the downgrade itself, by rolling a release back. Git then still has the new image, so the advice
	// to restore that image would not help.
	if helmRelease, byFlux := names.HelmRelease(cl); byFlux && isDowngrade {
		refusal += fmt.Sprintf("; if HelmRelease %s has rolled back after its timeout, commit spec.upgrade.strategy.name: RetryOnFailure to it", helmRelease)
	}
	plan.Err = kit.Terminal("spec.cephVersion.image", "%s", refusal)
}

// healthGate returns why Ceph's health blocks accepting a version, or nil. A return to an earlier version is not
// gated, because the current image may be the cause of the bad health; the rollout still protects running daemons.
func healthGate(cl *cephv1.CephCluster, observed Observed, accepted, detected release.Version) *kit.Wait {
	goesBack := accepted.AtLeast(detected) || slices.ContainsFunc(observed.MonVersions, detected.Same)
	if goesBack || accepted.IsZero() || !observed.Stored.Bootstrapped || cl.Spec.SkipUpgradeChecks {
		return nil
	}

	if observed.Health.Status == "" {
		return &kit.Wait{
			Reason: rollout.ReasonHealth, Severity: cephv1.Blocked, For: 15 * time.Second,
			Message: "the Ceph upgrade is blocked while the mons are unreachable",
			Remedy:  advice.Do("restore the quorum, or set spec.skipUpgradeChecks"),
		}
	}
	return rollout.HealthGate(names.Mon, observed.Health)
}

// readUpgradeState reads the daemon versions and health for the upgrade checks. If Ceph is unreachable they
// stay empty and the version change waits.
func (c *Controller) readUpgradeState(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if !observed.Stored.HasMons() || !imageChanged(cl) {
		return nil
	}

	mons, err := kube.List(ctx, c.Live, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": "rook-ceph-mon"})
	if err != nil {
		return fmt.Errorf("reading the versions of the mons: %w", err)
	}
	for i := range mons.Items {
		observed.MonVersions = append(observed.MonVersions, rollout.VersionOf(&mons.Items[i]))
	}

	statusClient := status.New(observed.Stored.Ceph)
	versions, err := statusClient.Versions(ctx)
	if _, undecodable := errors.AsType[*ceph.DecodeError](err); undecodable {
		return fmt.Errorf("reading the versions of the running daemons: %w", err)
	}
	if err != nil {
		return nil
	}
	observed.Running = release.RunningOf(versions)

	current, err := statusClient.Status(ctx)
	if err != nil {
		return nil
	}
	observed.Health = current.Health
	return nil
}

// imageChanged reports whether the desired image differs from the accepted one.
func imageChanged(cl *cephv1.CephCluster) bool {
	v := cl.Status.CephVersion
	return v == nil || v.Image != pods.DesiredImage(cl)
}
