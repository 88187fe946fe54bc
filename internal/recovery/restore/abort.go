package restore

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// Abort implements "restore cancel", which ends an unfinished restore. It changes no disk.
//
// Once Ceph is back, it only resumes the operator. Before that, it stops the daemons and removes the CephCluster with its
// resources, so that any backup can be restored. It needs the backup as proof that the keys which it removes exist elsewhere.
//
// archive is nil for a restore without a backup. The user's resources then stay. The identity is removed, because the next restore
// can read it from the mons' stores again.
func Abort(ctx context.Context, env recovery.Env, archive *backup.Archive) (none cli.Outcome, _ error) {
	restore, err := load(ctx, env, archive, plan.Options{})
	if err != nil {
		return none, err
	}

	switch {
	case restore.Step == "" && restore.unfinished.Volumes && !restore.unfinished.Ceph:
		return cli.Done("Ceph is back, so there is nothing to cancel. All claims stay pending until `restore` has attached or skipped the old data."), nil
	case restore.Step == "":
		return cli.Done("No restore is in progress."), nil

	// Ceph is back and may be in use, so nothing is stopped. The record lets a later run create what is missing.
	case restore.Step == stepApplications || restore.resumedByHand():
		restore.record.Incomplete = !restore.plan.FromDisks
		restore.record.Missing = nil
		done := cli.Done("Nothing was stopped, and the operator takes over. All claims stay pending until you run `restore` again.")
		done.Notes = slices.Concat(restore.Notes, restore.Repair.Notes)
		return done, restore.resumeOperator(ctx)
	}

	if err := restore.undo(ctx); err != nil {
		return none, fmt.Errorf("%w; run `restore cancel` again", err)
	}

	if restore.plan.FromDisks {
		return cli.Done("The restore is cancelled. The mons' stores and the data on the disks remain, and `restore` can start over."),
			restore.SaveProgress(ctx, nil, "")
	}
	done := cli.Done("The restore is cancelled. The cluster's identity, the PVCs of its mons and OSDs, and the data on its disks remain.")
	done.Notes = []string{"Run `restore` with this backup or another one."}
	return done, nil
}

// undo stops the daemons and removes what the restore has created in Kubernetes.
func (r *run) undo(ctx context.Context) error {
	groups, _, err := r.plan.Split()
	if err != nil {
		return err
	}

	if err := r.Require(ctx, r.Namespace, "patch,delete cephclusters.ceph.rook.io", "delete deployments.apps", "delete secrets"); err != nil {
		return err
	}

	// A repeated abort must not overwrite the step that the restore had reached, which decides what the abort may do.
	if r.Step != monrepair.StepAbort {
		r.AbortedAt = r.Step
	}
	r.Step = monrepair.StepAbort
	if err := r.SaveProgress(ctx, r.progress, r.command()); err != nil {
		return err
	}

	// The restore was to replace a running cluster, but has not got as far as removing its identity. That cluster keeps running.
	hasOtherIdentity := r.identityFSID != "" && r.identityFSID != r.RestoringFSID
	if r.plan.FromDisks && r.AbortedAt == stepObjects && hasOtherIdentity {
		return nil
	}

	if err := r.stopDaemons(ctx); err != nil {
		return err
	}

	if r.plan.FromDisks {
		return r.forgetCluster(ctx)
	}

	// The objects go in the reverse order of their creation. One that existed before the restore is not the abort's to remove.
	for _, group := range slices.Backward(groups) {
		if err := cli.Each(group, func(saved *unstructured.Unstructured) error {
			return r.removeIf(ctx, saved, func(live *unstructured.Unstructured) bool {
				created := slices.ContainsFunc(live.GetManagedFields(), func(m metav1.ManagedFieldsEntry) bool { return m.Manager == creator })
				return created && r.plan.Removable(saved, live)
			})
		}); err != nil {
			return err
		}
	}

	// The CephCluster goes last, because its annotation keeps the operator paused.
	return r.removeIf(ctx, r.plan.Archive.Find(clusterKind, r.Namespace, r.Object.Name), func(live *unstructured.Unstructured) bool {
		return live.GetUID() == r.Object.UID
	})
}

// stopDaemons stops the mons and OSDs, waits for their pods to end, and deletes their Deployments.
func (r *run) stopDaemons(ctx context.Context) error {
	daemons, err := r.Daemons(ctx, monspec.App, osdspec.App)
	if err != nil {
		return err
	}

	// The Deployments stay until their pods are gone, so that a repeated abort still finds the daemons to wait for.
	if err := maintenance.Pause(ctx, r.Cluster, daemons...); err != nil {
		return err
	}
	if err := maintenance.AwaitStopped(ctx, r.Cluster, daemons...); err != nil {
		return err
	}
	return r.deleteDaemons(ctx)
}

// removeIf deletes the live object with the name of saved, if removable agrees. It removes the finalizers first, and deletes only
// that version of the object. So the operator never sees a pending deletion, for which it would tear down pools or data.
func (r *run) removeIf(ctx context.Context, saved *unstructured.Unstructured, removable func(live *unstructured.Unstructured) bool) error {
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		live := reference(saved)
		if err := r.Client.Get(ctx, client.ObjectKeyFromObject(live), live); err != nil {
			return err
		}
		if !removable(live) {
			return nil
		}

		if err := cli.Patch(ctx, r.Client, live, func(live *unstructured.Unstructured) { live.SetFinalizers(nil) }); err != nil {
			return err
		}
		return r.Client.Delete(ctx, live, client.Preconditions{ResourceVersion: new(live.GetResourceVersion())})
	})
	if client.IgnoreNotFound(kube.IgnoreUninstalled(err)) != nil {
		return cli.Explain(err, "removing "+plan.Describe(saved))
	}
	return nil
}
