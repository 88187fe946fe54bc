package guard

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file has the checks that read only Kubernetes objects. checksOf says which step requires which checks.

// sameDeployment checks that the Deployment has not been deleted or recreated, and keeps it in target for the other checks.
func sameDeployment(ctx context.Context, target *live) error {
	deployment, err := target.lookup[appsv1.Deployment](ctx, target.Name)
	if err != nil {
		return err
	}
	if deployment == nil || deployment.UID != target.UID {
		return unmet("the Deployment was deleted or recreated")
	}
	target.deployment = deployment
	return nil
}

// savedOn returns the saved state on the Deployment of OSD id. It is empty if it is missing or unreadable, and
// sameState then fails.
func savedOn(deployment *appsv1.Deployment, id int) plan.SavedState {
	saved, err := plan.ParseSavedState(deployment.Annotations[names.ReplacementStateAnnotation], id)
	if err != nil || saved == nil {
		return plan.SavedState{}
	}
	return *saved
}

// sameState checks that the Deployment still holds the operation for which the step was planned.
func sameState(_ context.Context, target *live) error {
	saved := savedOn(target.deployment, target.ID)
	if saved.UUID == "" || saved.UUID != target.UUID || saved.Operation != target.Operation {
		return unmet("the saved replacement state is missing or has changed")
	}
	return nil
}

// hasValidRequest returns a wait unless the Deployment has a valid request.
func hasValidRequest(ctx context.Context, target *live) error {
	// An automatic request is confirmed by the CephCluster's spec, so that is read live too.
	var cl cephv1.CephCluster
	if target.Operation.Automatic(target.deployment) {
		if err := target.access.Live.Get(ctx, client.ObjectKeyFromObject(target.cluster), &cl); err != nil {
			return fmt.Errorf("reading the CephCluster: %w", err)
		}
	}

	valid := target.Operation.Requested(target.deployment, target.ID, &cl.Spec)
	if target.Set != nil {
		valid = target.Set.Kind.Requested(target.deployment.Annotations, target.ID)
	}
	revoked := target.Operation == spec.Replace && spec.SwapRevoked(target.deployment, &cl.Spec)
	if !valid || revoked {
		return unmet("the request was withdrawn")
	}
	return nil
}

// requested checks that the request is accepted and still valid.
func requested(ctx context.Context, target *live) error {
	if _, accepted := target.deployment.Annotations[names.ReplaceInProgressAnnotation]; !accepted {
		return unmet("the request was withdrawn")
	}
	return hasValidRequest(ctx, target)
}

// purgeConfirmed checks that the user has confirmed that the OSD will not return.
func purgeConfirmed(ctx context.Context, target *live) error {
	if target.Operation == spec.Remove {
		return hasValidRequest(ctx, target)
	}
	if target.deployment.Annotations[names.ReplaceAbandonAnnotation] != spec.AbandonConfirmation(target.ID) {
		return unmet("the abandon request was withdrawn")
	}
	return nil
}

// wipeRequested is purgeConfirmed for an OSD that is already purged. A removal always passes, because it
// cannot be cancelled any more.
func wipeRequested(ctx context.Context, target *live) error {
	if target.Operation == spec.Remove {
		return nil
	}
	return purgeConfirmed(ctx, target)
}

// pvcsDisposable checks that the OSD was drained before it was destroyed, and that the user does not keep its PVCs.
func pvcsDisposable(_ context.Context, target *live) error {
	if !savedOn(target.deployment, target.ID).Drained || spec.Preserved(target.deployment) {
		return unmet("the PVCs are to be kept")
	}
	return nil
}

func scaledDown(d *appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) == 0 }

// stopped checks that no daemon of the OSD runs or is about to start.
func stopped(ctx context.Context, target *live) error {
	if !scaledDown(target.deployment) {
		return unmet("the Deployment has replicas again")
	}
	return noPodOf(ctx, target, target.ID)
}

// noSecondPod checks that an OSD which is scaled down has no pod left, so that scaling it up cannot run the OSD twice. It also
// applies to an OSD that was stopped before the request.
func noSecondPod(ctx context.Context, target *live) error {
	if !scaledDown(target.deployment) {
		return nil
	}
	return noPodOf(ctx, target, target.ID)
}

// noPodOf checks that no pod of any owner has an OSD's id, since one could still write to the old disk.
func noPodOf(ctx context.Context, target *live, id int) error {
	ofOSD := client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)}
	list, err := kube.List(ctx, target.access.Live, &corev1.PodList{}, client.InNamespace(target.Namespace), ofOSD)
	if err != nil {
		return err
	}
	if len(list.Items) > 0 {
		return unmet("the pod %s is still there", list.Items[0].Name)
	}
	return nil
}

// succeededCloseJob returns the Job with which the node has just confirmed that no dm-crypt mapping is open.
func succeededCloseJob(ctx context.Context, target *live) (*batchv1.Job, error) {
	job, err := target.lookup[batchv1.Job](ctx, spec.CloseName(target.ID))
	if err != nil {
		return nil, err
	}
	if jobs.CloseStatus(target.ID, job, nil, target.UUID, target.deployment.Generation, kit.Now(ctx)).State != plan.Succeeded {
		return nil, unmet("the node has not confirmed that the dm-crypt mappings are closed")
	}
	return job, nil
}

// cryptClosed checks that an encrypted OSD has no open dm-crypt mapping. With one, ceph-volume would keep the old key
// for the new OSD, although Ceph discards that key in the destroy.
func cryptClosed(ctx context.Context, target *live) error {
	if !target.Encrypted {
		return nil
	}
	_, err := succeededCloseJob(ctx, target)
	return err
}

// attemptChecked checks that the node has just found the claimed disk usable, if one is claimed before the destroy.
func attemptChecked(ctx context.Context, target *live) error {
	attempt := savedOn(target.deployment, target.ID).Attempt
	if attempt == nil {
		return nil
	}

	job, err := succeededCloseJob(ctx, target)
	if err != nil {
		return err
	}
	if !jobs.ChecksAttempt(job, attempt) {
		return unmet("the node has not checked %s", attempt.Device)
	}
	return nil
}

// onSameDisk checks that the user has asked for the OSD's own disk to be erased.
func onSameDisk(_ context.Context, target *live) error {
	if !savedOn(target.deployment, target.ID).OnSameDisk(target.deployment.Annotations) {
		return unmet("the OSD is not to be recreated on its own disk")
	}
	return nil
}

// deviceLost checks that the node has just found the old device missing or unreadable.
func deviceLost(ctx context.Context, target *live) error {
	job, err := succeededCloseJob(ctx, target)
	if err != nil {
		return err
	}
	if !jobs.ChecksDeviceLost(job) {
		return unmet("the node has not confirmed that the device is lost")
	}
	return nil
}

// noScan checks that no device scan, which could take a blank disk, runs on the node.
func noScan(ctx context.Context, target *live) error {
	job, err := target.lookup[batchv1.Job](ctx, spec.JobName(target.Node))
	if err != nil {
		return err
	}
	_, _, ended := kube.JobEnd(job)
	if job != nil && !ended {
		return unmet("the Job %s is scanning the disks of node %s", job.Name, target.Node)
	}
	return nil
}

// noPrepareJob checks that the OSD has no prepare Job, or only the ended one that the planner has seen.
func noPrepareJob(ctx context.Context, target *live) error {
	job, err := target.lookup[batchv1.Job](ctx, spec.MakeName(target.ID))
	if err != nil {
		return err
	}
	if job == nil {
		return nil
	}

	// A Job other than the observed one may have completed the OSD that is about to be destroyed.
	_, _, ended := kube.JobEnd(job)
	if !ended || job.UID != target.Job {
		return unmet("the Job %s is preparing or has just prepared a disk", job.Name)
	}
	return nil
}
