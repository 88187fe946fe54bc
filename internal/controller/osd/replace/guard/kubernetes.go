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

// sameDeployment reads the Deployment for the other checks.
func sameDeployment(ctx context.Context, l *live) error {
	d, err := lookup[appsv1.Deployment](ctx, l, l.Name)
	if err != nil {
		return err
	}
	if d == nil || d.UID != l.UID {
		return unmet("the Deployment was deleted or recreated")
	}
	l.deployment = d
	return nil
}

// savedOn returns the saved state on the Deployment of OSD id. It is empty if it is missing or unreadable, and
// sameState then fails.
func savedOn(d *appsv1.Deployment, id int) plan.SavedState {
	saved, err := plan.ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], id)
	if err != nil || saved == nil {
		return plan.SavedState{}
	}
	return *saved
}

// sameState checks that the Deployment still holds the operation for which the step was planned.
func sameState(_ context.Context, l *live) error {
	if saved := savedOn(l.deployment, l.ID); saved.UUID == "" || saved.UUID != l.UUID || saved.Operation != l.Operation {
		return unmet("the saved replacement state is missing or has changed")
	}
	return nil
}

// hasValidRequest returns a wait unless the Deployment has a valid request.
func hasValidRequest(ctx context.Context, l *live) error {
	// An automatic request is confirmed by the CephCluster's spec, so that is read live too.
	var cl cephv1.CephCluster
	if l.Operation.Automatic(l.deployment) {
		if err := l.access.Live.Get(ctx, client.ObjectKeyFromObject(l.cluster), &cl); err != nil {
			return fmt.Errorf("reading the CephCluster: %w", err)
		}
	}

	valid := l.Operation.Requested(l.deployment, l.ID, &cl.Spec)
	if l.Set != nil {
		valid = l.Set.Kind.Requested(l.deployment.Annotations, l.ID)
	}
	revoked := l.Operation == spec.Replace && spec.SwapRevoked(l.deployment, &cl.Spec)
	if !valid || revoked {
		return unmet("the request was withdrawn")
	}
	return nil
}

// requested checks that the request is accepted and still valid.
func requested(ctx context.Context, l *live) error {
	if _, accepted := l.deployment.Annotations[names.ReplaceInProgressAnnotation]; !accepted {
		return unmet("the request was withdrawn")
	}
	return hasValidRequest(ctx, l)
}

// purgeConfirmed checks that the user has confirmed that the OSD will not return.
func purgeConfirmed(ctx context.Context, l *live) error {
	if l.Operation == spec.Remove {
		return hasValidRequest(ctx, l)
	}
	if l.deployment.Annotations[names.ReplaceAbandonAnnotation] != spec.AbandonConfirmation(l.ID) {
		return unmet("the abandon request was withdrawn")
	}
	return nil
}

// wipeRequested is purgeConfirmed for an OSD that is already purged. A removal always passes, because it
// cannot be cancelled any more.
func wipeRequested(ctx context.Context, l *live) error {
	if l.Operation == spec.Remove {
		return nil
	}
	return purgeConfirmed(ctx, l)
}

// pvcsDisposable checks that the OSD was drained before it was destroyed, and that the user does not keep its PVCs.
func pvcsDisposable(_ context.Context, l *live) error {
	if !savedOn(l.deployment, l.ID).Drained || spec.Preserved(l.deployment) {
		return unmet("the PVCs are to be kept")
	}
	return nil
}

func scaledDown(d *appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) == 0 }

// stopped checks that no daemon of the OSD runs or is about to start.
func stopped(ctx context.Context, l *live) error {
	if !scaledDown(l.deployment) {
		return unmet("the Deployment has replicas again")
	}
	return noPodOf(ctx, l, l.ID)
}

// noSecondPod checks that a stopped OSD has no pod left, even if it was stopped before the request.
func noSecondPod(ctx context.Context, l *live) error {
	if !scaledDown(l.deployment) {
		return nil
	}
	return noPodOf(ctx, l, l.ID)
}

// noPodOf checks that no pod of any owner has an OSD's id, since one could still write to the old disk.
func noPodOf(ctx context.Context, l *live, id int) error {
	ofOSD := client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)}
	list, err := kube.List(ctx, l.access.Live, &corev1.PodList{}, client.InNamespace(l.Namespace), ofOSD)
	if err != nil {
		return err
	}
	if len(list.Items) > 0 {
		return unmet("the pod %s is still there", list.Items[0].Name)
	}
	return nil
}

// succeededCloseJob returns the Job with which the node has just confirmed that no dm-crypt mapping is open.
func succeededCloseJob(ctx context.Context, l *live) (*batchv1.Job, error) {
	job, err := lookup[batchv1.Job](ctx, l, spec.CloseName(l.ID))
	if err != nil {
		return nil, err
	}
	if jobs.CloseStatus(l.ID, job, nil, l.UUID, l.deployment.Generation, kit.Now(ctx)).State != plan.Succeeded {
		return nil, unmet("the node has not confirmed that the dm-crypt mappings are closed")
	}
	return job, nil
}

// cryptClosed checks that an encrypted OSD has no open dm-crypt mapping. With one, ceph-volume would keep the old key
// for the new OSD, although Ceph discards that key in the destroy.
func cryptClosed(ctx context.Context, l *live) error {
	if !l.Encrypted {
		return nil
	}
	_, err := succeededCloseJob(ctx, l)
	return err
}

// attemptChecked checks that the node has just found the claimed disk usable, if one is claimed before the destroy.
func attemptChecked(ctx context.Context, l *live) error {
	attempt := savedOn(l.deployment, l.ID).Attempt
	if attempt == nil {
		return nil
	}

	job, err := succeededCloseJob(ctx, l)
	if err != nil {
		return err
	}
	if !jobs.ChecksAttempt(job, attempt) {
		return unmet("the node has not checked %s", attempt.Device)
	}
	return nil
}

// onSameDisk checks that the user has asked for the OSD's own disk to be erased.
func onSameDisk(_ context.Context, l *live) error {
	if !savedOn(l.deployment, l.ID).OnSameDisk(l.deployment.Annotations) {
		return unmet("the OSD is not to be recreated on its own disk")
	}
	return nil
}

// deviceLost checks that the node has just found the old device missing or unreadable.
func deviceLost(ctx context.Context, l *live) error {
	job, err := succeededCloseJob(ctx, l)
	if err != nil {
		return err
	}
	if !jobs.ChecksDeviceLost(job) {
		return unmet("the node has not confirmed that the device is lost")
	}
	return nil
}

// noScan checks that no device scan, which could take a blank disk, runs on the node.
func noScan(ctx context.Context, l *live) error {
	job, err := lookup[batchv1.Job](ctx, l, spec.JobName(l.Node))
	if err != nil {
		return err
	}
	if _, _, ended := kube.JobEnd(job); job != nil && !ended {
		return unmet("the Job %s is scanning the disks of node %s", job.Name, l.Node)
	}
	return nil
}

// noPrepareJob checks that no prepare Job of the OSD is running or has finished unobserved.
func noPrepareJob(ctx context.Context, l *live) error {
	job, err := lookup[batchv1.Job](ctx, l, spec.MakeName(l.ID))
	if err != nil {
		return err
	}
	if job == nil {
		return nil
	}

	// A Job other than the observed one may have completed the OSD that is about to be destroyed.
	if _, _, ended := kube.JobEnd(job); !ended || job.UID != l.Job {
		return unmet("the Job %s is preparing or has just prepared a disk", job.Name)
	}
	return nil
}
