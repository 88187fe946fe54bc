package volume

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/progress"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// PurgeAll ends the retention of all deleted volumes now, as their expiry would, and removes the undelete protection from the
// PVCs. It leaves every volume without a retention time alone.
//
// A volume that is not shown to be unused stays kept, and the command then fails after it has done the rest. So it frees the
// PVCs even without an operator.
func PurgeAll(ctx context.Context, p *plugin.Plugin, confirm string) (none plugin.Outcome, _ error) {
	protected, err := findProtectedPVCs(ctx, p.Client)
	if err != nil {
		return none, err
	}

	// A deleted PVC that the operator's finalizer still holds loses its data too.
	terminating := sets.New[types.UID]()
	for _, pvc := range protected {
		if pvc.DeletionTimestamp != nil {
			terminating.Insert(pvc.UID)
		}
	}

	var deleted, others []*corev1.PersistentVolume
	if err := volumes.Each(ctx, p.Client, func(pv *corev1.PersistentVolume) {
		_, ours := volumes.Of(pv)
		isHeld := ours && pv.Spec.ClaimRef != nil && terminating.Has(pv.Spec.ClaimRef.UID)
		goesWithPVC := isHeld && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
		if goesWithPVC || volumes.Temporary(pv) {
			deleted = append(deleted, pv)
		} else if metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel) {
			others = append(others, pv)
		}
	}); err != nil {
		return none, err
	}

	all := purgeAll{p: p}
	unused := all.listUnused(ctx, deleted)
	if len(unused) > 0 {
		if err := p.Confirm(fmt.Sprintf("This removes the data of %d deleted PVC(s)", len(unused)), plugin.ConfirmDelete, confirm); err != nil {
			return none, err
		}
	}

	removed, err := all.remove(ctx, unused)
	if err != nil {
		return none, err
	}
	if err := unprotect(p.ShowProgress(ctx, "Ended the protection of %d of %d objects"), p.Client, all.kept, others, protected); err != nil {
		return none, fmt.Errorf("%w; run the command again", err)
	}

	done := fmt.Sprintf("The CSI driver removes %d deleted volume(s), and %d PVC(s) are no longer protected.", removed, len(protected))
	if len(all.kept) == 0 {
		return plugin.Done("%s", done), nil
	}
	p.Progress("%s", done)
	return none, fmt.Errorf("%d volume(s) stay: %s. Run the command again once that is solved, or keep a volume for good with `kubectl label pv NAME %s-`",
		len(all.kept), kit.FewOf(all.reasons, "; "), names.RetentionLabel)
}

// purgeAll holds the state of one call of PurgeAll.
type purgeAll struct {
	p *plugin.Plugin
	// kept has the volumes that are not shown to be unused, and reasons says why.
	kept    []*corev1.PersistentVolume
	reasons []string
}

// keep records and prints that a volume stays.
func (a *purgeAll) keep(pv *corev1.PersistentVolume, why error) {
	reason := plugin.OneLine(fmt.Sprintf("PersistentVolume %s of PVC %s: %v", pv.Name, volumes.Claim(pv), why))
	a.kept = append(a.kept, pv)
	a.reasons = append(a.reasons, reason)
	a.p.Progress("Stays: %s", reason)
}

// listUnused prints what happens to each volume, and returns those that go.
func (a *purgeAll) listUnused(ctx context.Context, deleted []*corev1.PersistentVolume) (unused []*corev1.PersistentVolume) {
	search := newSearcher(ctx, a.p)
	search.forPreview = true // remove checks again
	defer search.close()

	for _, pv := range deleted {
		loss, err := search.checkUnused(unclaimed{pv: pv}.claim(), pv)
		if err != nil {
			a.keep(pv, err)
			continue
		}
		a.p.Progress("Goes: %s", loss)
		unused = append(unused, pv)
	}
	return unused
}

// remove hands the volumes to the CSI driver. It checks each again, because the list and the prompt may have taken long.
func (a *purgeAll) remove(ctx context.Context, unused []*corev1.PersistentVolume) (removed int, _ error) {
	search := newSearcher(ctx, a.p)
	defer search.close()

	shown := a.p.ShowProgress(ctx, "Handed %d of %d volumes to the CSI driver")
	for i, pv := range unused {
		progress.Report(shown, progress.Count{Done: i, Total: len(unused)})
		if _, err := search.checkUnused(unclaimed{pv: pv}.claim(), pv); err != nil {
			a.keep(pv, err)
			continue
		}
		if err := setPolicyDelete(ctx, a.p.Client, pv); err != nil {
			return removed, err
		}
		removed++
	}
	return removed, nil
}

// findProtectedPVCs returns the PVCs with the operator's finalizer. It fails if the operator would add the finalizer again.
func findProtectedPVCs(ctx context.Context, c client.Reader) (protected []*corev1.PersistentVolumeClaim, _ error) {
	var classes storagev1.StorageClassList
	if err := c.List(ctx, &classes); err != nil {
		return nil, plugin.Explain(err, "listing StorageClasses")
	}
	for _, class := range classes.Items {
		if volumes.KeepsDeleted(&class) {
			return nil, fmt.Errorf("StorageClass %[1]s still protects its volumes: run `kubectl annotate storageclass %[1]s %[2]s-`",
				class.Name, names.KeepDeletedAnnotation)
		}
	}

	err := kube.Each(ctx, c, &corev1.PersistentVolumeClaimList{}, func(pvc *corev1.PersistentVolumeClaim) {
		if controllerutil.ContainsFinalizer(pvc, names.UndeleteFinalizer) {
			protected = append(protected, pvc)
		}
	})
	if err != nil {
		return nil, plugin.Explain(err, "listing the PVCs of all namespaces")
	}
	return protected, nil
}

// unprotect removes the operator's labels from the volumes in others, and its finalizer from the PVCs. First it retains the
// volumes in kept whose PVCs are still terminating, as the operator would have.
func unprotect(ctx context.Context, c client.Client, kept, others []*corev1.PersistentVolume, pvcs []*corev1.PersistentVolumeClaim) error {
	for _, pv := range slices.DeleteFunc(slices.Clone(kept), volumes.Temporary) {
		if err := patchVolume(ctx, c, pv, volumes.BeginRetention); err != nil {
			return err
		}
	}

	err := progress.Each(ctx, cli.Parallel, others, func(ctx context.Context, pv **corev1.PersistentVolume) error {
		return patchVolume(ctx, c, *pv, volumes.Disown)
	})
	if err != nil {
		return err
	}

	return progress.Each(ctx, cli.Parallel, pvcs, func(ctx context.Context, pvc **corev1.PersistentVolumeClaim) error {
		err := cli.Patch(ctx, c, *pvc, func(pvc *corev1.PersistentVolumeClaim) { controllerutil.RemoveFinalizer(pvc, names.UndeleteFinalizer) })
		return plugin.Explain(client.IgnoreNotFound(err), "changing "+kit.Name(*pvc))
	})
}
