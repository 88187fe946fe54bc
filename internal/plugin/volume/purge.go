package volume

import (
	"cmp"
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
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// confirmPurge is the word with which the user confirms the deletion of data.
const confirmPurge = "yes-really-delete"

// Purge makes the CSI driver remove the data of a volume that no PVC uses. It refuses while anything else uses that data.
// confirm is the value of --confirm, or "" to prompt.
func Purge(ctx context.Context, p *plugin.Plugin, d Deletion, confirm string) (none plugin.Outcome, _ error) {
	found, err := d.find(ctx, p)
	if err != nil {
		return none, err
	}
	if found == nil {
		return none, d.notFound()
	}

	// The driver removes only what a PersistentVolume names. So an orphan gets a new one, which is created after the
	// confirmation.
	pv := found.pv
	isOrphan := pv == nil
	if isOrphan {
		pv, err = found.inputs.ForRemoval(found.orphan)
		if err != nil {
			return none, err
		}
	}
	if attach.IsStatic(pv) {
		return none, fmt.Errorf("PersistentVolume %s is static, so the CSI driver does not remove its data: delete both yourself", pv.Name)
	}

	usage, err := d.newUsageCheck(ctx, p, pv, isOrphan)
	if err != nil {
		return none, err
	}
	checkUnused := func() error {
		if err := usage.checkNoObject(ctx); err != nil {
			return err
		}
		return usage.checkNoClient(ctx)
	}

	if err := checkUnused(); err != nil {
		return none, err
	}

	claim := attach.DescribeClaim(found.claim())
	what := fmt.Sprintf("%s, the data of the former PVC %s, will be removed; to look inside first, undelete it", usage.storedAs(), claim)
	if err := p.Confirm(plugin.OneLine(what), confirmPurge, confirm); err != nil {
		return none, err
	}

	// The prompt may have been open for long, and something may have begun to use the data meanwhile.
	if confirm == "" {
		if err := checkUnused(); err != nil {
			return none, err
		}
	}

	if isOrphan {
		err = p.Client.Create(ctx, pv)
	} else {
		err = setPolicyDelete(ctx, p.Client, pv)
	}
	if err != nil {
		return none, err
	}
	return plugin.Done("The CSI driver removes PersistentVolume %s.", pv.Name), nil
}

// setPolicyDelete gives a volume that no PVC uses the policy Delete. It fails if the volume has changed since it was checked.
func setPolicyDelete(ctx context.Context, c client.Client, pv *corev1.PersistentVolume) error {
	err := patchVolume(ctx, c, pv, func(pv *corev1.PersistentVolume) {
		volumes.EndRetention(pv)

		// Kubernetes releases a volume only if its claimRef has the UID of a PVC that does not exist. A reserved volume has
		// no UID there, so it gets the volume's own, which no PVC can have.
		pv.Spec.ClaimRef.UID = cmp.Or(pv.Spec.ClaimRef.UID, pv.UID)
	})
	if apierrors.IsConflict(err) {
		return errors.New("PersistentVolume " + pv.Name + " has changed meanwhile: run the command again")
	}
	return err
}

// PurgeAll ends the retention of all deleted volumes now, as their expiry would, and removes the undelete protection from the
// PVCs in use. It needs no operator, and leaves every volume without a retention time alone.
func PurgeAll(ctx context.Context, p *plugin.Plugin, confirm string) (none plugin.Outcome, _ error) {
	var list corev1.PersistentVolumeList
	if err := p.Client.List(ctx, &list); err != nil {
		return none, plugin.Explain(err, "listing PersistentVolumes")
	}

	var chosen []*corev1.PersistentVolume
	var deleted []string // the PVCs that lose their data
	for i := range list.Items {
		pv := &list.Items[i]
		if !volumes.Temporary(pv) {
			continue
		}
		if other := volumes.SharedWith(pv, list.Items); other != "" {
			return none, fmt.Errorf("PersistentVolume %s uses the data of %s: keep the data with kubectl label pv %[2]s %[3]s-, or delete that volume",
				other, pv.Name, names.RetentionLabel)
		}
		chosen = append(chosen, pv)
		deleted = append(deleted, volumes.Claim(pv))
	}

	protected, err := findProtectedPVCs(ctx, p.Client)
	if err != nil {
		return none, err
	}

	// A deleted PVC that only the operator's finalizer holds loses its data too.
	for _, pvc := range protected {
		if pvc.DeletionTimestamp != nil {
			deleted = append(deleted, client.ObjectKeyFromObject(pvc).String())
		}
	}

	if len(deleted) > 0 {
		if err := p.Confirm("the data of the deleted PVC "+kit.Few(deleted)+" will be removed", confirmPurge, confirm); err != nil {
			return none, err
		}
	}

	for _, pv := range chosen {
		if err := setPolicyDelete(ctx, p.Client, pv); err != nil {
			return none, err
		}
	}
	if err := unprotect(ctx, p.Client, list.Items, protected); err != nil {
		return none, fmt.Errorf("%w; run the command again", err)
	}
	return plugin.Done("The CSI driver removes %d deleted volume(s), and %d PVC(s) are no longer protected.", len(deleted), len(protected)), nil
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
