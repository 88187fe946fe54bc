package volume

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Purge ends the retention of one deleted volume, so that the CSI driver removes its data. If d is nil, it does so for all deleted
// volumes, and also removes the undelete protection from the PVCs in use. It needs no operator.
func Purge(ctx context.Context, p *plugin.Plugin, d *Deletion, confirm string) (none plugin.Outcome, _ error) {
	var list corev1.PersistentVolumeList
	if err := p.Client.List(ctx, &list); err != nil {
		return none, plugin.Explain(err, "listing PersistentVolumes")
	}
	chosen, err := chooseVolumesToPurge(list.Items, d)
	if err != nil {
		return none, err
	}
	var deleted []string // the PVCs that lose their data
	for _, pv := range chosen {
		deleted = append(deleted, volumes.Claim(pv))
	}
	var protected []*corev1.PersistentVolumeClaim
	if d == nil {
		protected, err = findProtectedPVCs(ctx, p.Client)
		if err != nil {
			return none, err
		}
	}
	for _, pvc := range protected {
		if pvc.DeletionTimestamp != nil {
			deleted = append(deleted, client.ObjectKeyFromObject(pvc).String())
		}
	}
	if len(deleted) > 0 {
		if err := p.Confirm("the data of the deleted PVC "+kit.Few(deleted)+" will be removed", "yes-really-delete", confirm); err != nil {
			return none, err
		}
	}
	for _, pv := range chosen {
		err := patchVolume(ctx, p.Client, pv, volumes.EndRetention)
		if apierrors.IsConflict(err) {
			err = errors.New("PersistentVolume " + pv.Name + " has changed meanwhile: run the command again")
		}
		if err != nil {
			return none, err
		}
	}
	if d != nil {
		return plugin.Done("The CSI driver removes PersistentVolume %s.", chosen[0].Name), nil
	}
	if err := unprotect(ctx, p.Client, list.Items, protected); err != nil {
		return none, fmt.Errorf("%w; run the command again", err)
	}
	return plugin.Done("The CSI driver removes %d deleted volume(s), and %d PVC(s) are no longer protected.", len(deleted), len(protected)), nil
}

// chooseVolumesToPurge returns the temporarily retained volume that d selects or, if d is nil, all such volumes.
// It fails if another PersistentVolume uses the data of one.
func chooseVolumesToPurge(all []corev1.PersistentVolume, d *Deletion) (chosen []*corev1.PersistentVolume, _ error) {
	var retainedForGood []string
	for i := range all {
		pv := &all[i]
		if d != nil && !d.matches(pv) {
			continue
		}
		if volumes.Temporary(pv) {
			chosen = append(chosen, pv)
		} else {
			retainedForGood = append(retainedForGood, pv.Name)
		}
	}
	if d != nil {
		if len(chosen) == 0 && len(retainedForGood) > 0 {
			return nil, fmt.Errorf("PersistentVolume %s has no retention time: to remove its data, set its persistentVolumeReclaimPolicy to Delete",
				kit.Few(retainedForGood))
		}
		if _, err := d.exactlyOne(chosen); err != nil {
			return nil, err
		}
	}
	for _, pv := range chosen {
		if other := volumes.SharedWith(pv, all); other != "" {
			return nil, fmt.Errorf("PersistentVolume %s uses the data of %s: keep the data with kubectl label pv %[2]s %[3]s-, or delete that volume",
				other, pv.Name, names.RetentionLabel)
		}
	}
	return chosen, nil
}

// findProtectedPVCs returns the PVCs with the operator's finalizer. It fails if the operator would add the finalizer again.
func findProtectedPVCs(ctx context.Context, c client.Reader) (protected []*corev1.PersistentVolumeClaim, _ error) {
	var classes storagev1.StorageClassList
	if err := c.List(ctx, &classes); err != nil {
		return nil, plugin.Explain(err, "listing StorageClasses")
	}
	for _, class := range classes.Items {
		if metav1.HasAnnotation(class.ObjectMeta, names.KeepDeletedAnnotation) {
			return nil, fmt.Errorf("StorageClass %s still protects its volumes: run kubectl annotate storageclass --all %s-", class.Name, names.KeepDeletedAnnotation)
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

// unprotect removes the operator's labels and finalizers. It changes no reclaim policy.
func unprotect(ctx context.Context, c client.Client, pvs []corev1.PersistentVolume, pvcs []*corev1.PersistentVolumeClaim) error {
	for i := range pvs {
		if !metav1.HasLabel(pvs[i].ObjectMeta, names.RetentionLabel) {
			continue
		}
		if err := patchVolume(ctx, c, &pvs[i], volumes.Disown); err != nil {
			return err
		}
	}
	for _, pvc := range pvcs {
		before := pvc.DeepCopy()
		controllerutil.RemoveFinalizer(pvc, names.UndeleteFinalizer)
		if err := c.Patch(ctx, pvc, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); client.IgnoreNotFound(err) != nil {
			return plugin.Explain(err, "changing "+kit.Name(pvc))
		}
	}
	return nil
}
