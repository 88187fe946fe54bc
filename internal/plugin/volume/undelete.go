package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Deletion selects a deleted PVC.
type Deletion struct {
	PVC client.ObjectKey
	// Volume names the PersistentVolume. It may be "" unless several had a PVC of this name.
	Volume string
}

func (d Deletion) matches(pv *corev1.PersistentVolume) bool {
	_, ours := volumes.Of(pv)
	return ours && volumes.Deleted(pv) && volumes.Claim(pv) == d.PVC.String() && cmp.Or(d.Volume, pv.Name) == pv.Name
}

// only returns the one volume that matches.
func (d Deletion) only(found []*corev1.PersistentVolume) (*corev1.PersistentVolume, error) {
	if len(found) == 0 {
		return nil, fmt.Errorf("no volume is kept for a deleted PVC %s: see kubectl castellan volume ls --deleted", d.PVC)
	}
	if len(found) == 1 {
		return found[0], nil
	}
	var list []string
	for _, pv := range found {
		list = append(list, fmt.Sprintf("%s (created %s)", pv.Name, pv.CreationTimestamp.UTC().Format("2006-01-02 15:04 MST")))
	}
	return nil, fmt.Errorf("several deleted PVCs had the name %s; choose one with --volume: %s", d.PVC, kit.Few(list))
}

// change patches a volume, unless anything has changed it since it was read. It updates pv.
func change(ctx context.Context, c client.Client, pv *corev1.PersistentVolume, edit func(*corev1.PersistentVolume)) error {
	before := pv.DeepCopy()
	edit(pv)
	if err := c.Patch(ctx, pv, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return plugin.Explain(err, "changing PersistentVolume "+pv.Name)
	}
	return nil
}

// Undelete gives the volume of a deleted PVC to a new one, and waits until they are bound. to is its NAME or
// NAMESPACE/NAME, or "" for those of the deleted one.
func Undelete(ctx context.Context, p *plugin.Plugin, d Deletion, to string) (none plugin.Outcome, _ error) {
	key := client.ObjectKey{Namespace: d.PVC.Namespace, Name: cmp.Or(to, d.PVC.Name)}
	if namespace, name, ok := strings.Cut(to, "/"); ok {
		key = client.ObjectKey{Namespace: namespace, Name: name}
	}
	if problems := append(validation.IsDNS1123Label(key.Namespace), validation.IsDNS1123Subdomain(key.Name)...); len(problems) > 0 {
		return none, fmt.Errorf("%q is not a valid namespace and name of a PVC", key)
	}
	if err := retry.RetryOnConflict(retry.DefaultRetry, func() error { return Rebind(ctx, p, d, key) }); err != nil {
		return none, err
	}
	var pvc corev1.PersistentVolumeClaim
	if err := p.Await(ctx, func(ctx context.Context) (string, error) {
		if err := p.Client.Get(ctx, key, &pvc); err != nil || pvc.Status.Phase == corev1.ClaimBound {
			return "", err
		}
		return "Kubernetes to bind PVC " + key.String(), nil
	}); err != nil {
		return none, err
	}
	policy, err := Finish(ctx, p.Client, pvc.Spec.VolumeName)
	return plugin.Done("PVC %s is back, with PersistentVolume %s and the reclaim policy %s.", key, pvc.Spec.VolumeName, policy), err
}

// Finish gives an undeleted volume the reclaim policy that it had before the deletion, and returns that. The operator
// never does so, because somebody may have come to rely on the policy Retain of a bound volume.
func Finish(ctx context.Context, c client.Client, volume string) (corev1.PersistentVolumeReclaimPolicy, error) {
	var pv corev1.PersistentVolume
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		pv = corev1.PersistentVolume{}
		if err := c.Get(ctx, client.ObjectKey{Name: volume}, &pv); err != nil || pv.Annotations[names.UndeletingAnnotation] == "" {
			return err
		}
		if pv.Status.Phase != corev1.VolumeBound { // with Delete, the CSI driver would remove it
			return fmt.Errorf("PersistentVolume %s is %s instead of Bound: run the command again", volume, pv.Status.Phase)
		}
		return change(ctx, c, &pv, func(pv *corev1.PersistentVolume) {
			if metav1.HasLabel(pv.ObjectMeta, names.DeletedPVCLabel) && metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel) {
				pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
			}
			volumes.ClearDeletion(pv)
		})
	})
	return pv.Spec.PersistentVolumeReclaimPolicy, err
}

// Rebind is Undelete up to the wait. It first stops the expiry, then creates the PVC, and then names that by
// its UID in the volume, which is thus never open to another PVC. It continues from any of these steps.
func Rebind(ctx context.Context, p *plugin.Plugin, d Deletion, to client.ObjectKey) error {
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, p.Client, to)
	if err != nil {
		return plugin.Explain(err, "reading PVC "+to.String())
	}
	pv, err := volumeFor(ctx, p.Client, d, to, pvc)
	if err != nil || pv == nil {
		return err
	}
	if pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain || pv.DeletionTimestamp != nil {
		return fmt.Errorf("the volume of PVC %s is already being removed", d.PVC)
	}
	if pvc == nil {
		pvc = claimFor(pv, to)
		if err := holdAndCreate(ctx, p, pv, pvc); err != nil {
			return err
		}
	}
	return change(ctx, p.Client, pv, func(pv *corev1.PersistentVolume) {
		if !volumes.Temporary(pv) {
			delete(pv.Labels, names.DeletedPVCLabel) // so that Finish leaves it retained
		}
		pv.Spec.ClaimRef = &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: to.Namespace, Name: to.Name, UID: pvc.UID}
	})
}

// volumeFor returns the volume to undelete, or nil if pvc has received it. pvc is nil while the name is free.
func volumeFor(ctx context.Context, c client.Reader, d Deletion, to client.ObjectKey, pvc *corev1.PersistentVolumeClaim) (*corev1.PersistentVolume, error) {
	resumed := pvc != nil && pvc.DeletionTimestamp == nil && pvc.Annotations[names.UndeletedFromAnnotation] == d.PVC.String() &&
		cmp.Or(d.Volume, pvc.Spec.VolumeName) == pvc.Spec.VolumeName
	var found []*corev1.PersistentVolume
	received := false
	if err := volumes.Each(ctx, c, func(pv *corev1.PersistentVolume) {
		if resumed && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == pvc.UID {
			received = true
		}
		if d.matches(pv) {
			found = append(found, pv)
		}
	}); err != nil {
		return nil, err
	}
	// The PVC's annotation proves nothing, since its namespace's users can write it.
	held := slices.IndexFunc(found, func(pv *corev1.PersistentVolume) bool {
		return resumed && pv.Name == pvc.Spec.VolumeName && pv.Annotations[names.UndeletingAnnotation] == to.String()
	})
	switch {
	case held >= 0:
		return found[held], nil
	case received:
		return nil, nil
	case pvc != nil && len(found) > 0:
		return nil, fmt.Errorf("there is a PVC %s again: delete it, or choose another name with --to", to)
	}
	return d.only(found)
}

func claimFor(pv *corev1.PersistentVolume, key client.ObjectKey) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Annotations: map[string]string{names.UndeletedFromAnnotation: volumes.Claim(pv)}},
		Spec: corev1.PersistentVolumeClaimSpec{
			VolumeName: pv.Name, StorageClassName: new(pv.Spec.StorageClassName), VolumeAttributesClassName: pv.Spec.VolumeAttributesClassName,
			AccessModes: pv.Spec.AccessModes, VolumeMode: pv.Spec.VolumeMode, Resources: corev1.VolumeResourceRequirements{Requests: pv.Spec.Capacity},
		},
	}
}

// holdAndCreate changes nothing if the API server would refuse the PVC, as for a quota or a terminating namespace.
func holdAndCreate(ctx context.Context, p *plugin.Plugin, pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) error {
	create := []client.Object{pvc}
	err := p.Client.Create(ctx, pvc.DeepCopy(), client.DryRunAll)
	if apierrors.IsNotFound(err) {
		create = []client.Object{&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: pvc.Namespace}}, pvc}
		err = p.Client.Create(ctx, create[0].DeepCopyObject().(client.Object), client.DryRunAll)
	}
	if err != nil {
		return fmt.Errorf("cannot create %s: %w", kit.Name(create[0]), err)
	}
	if to := client.ObjectKeyFromObject(pvc).String(); pv.Annotations[names.UndeletingAnnotation] != to {
		err := change(ctx, p.Client, pv, func(pv *corev1.PersistentVolume) {
			metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.UndeletingAnnotation, to)
		})
		if err != nil {
			return err
		}
	}
	for _, obj := range create {
		p.Progress("Creating %s", kit.Name(obj))
		if err := p.Client.Create(ctx, obj); err != nil {
			return fmt.Errorf("creating %s: %w; the volume does not expire until this command has succeeded", kit.Name(obj), err)
		}
	}
	return nil
}

// Purge ends the retention of one deleted volume or, if d is nil, of all volumes, also those in use. It needs no operator.
func Purge(ctx context.Context, p *plugin.Plugin, d *Deletion, confirm string) (none plugin.Outcome, _ error) {
	var list corev1.PersistentVolumeList
	if err := p.Client.List(ctx, &list); err != nil {
		return none, plugin.Explain(err, "listing PersistentVolumes")
	}
	var chosen []*corev1.PersistentVolume
	var deleted, retained []string
	for i := range list.Items {
		pv := &list.Items[i]
		if d != nil && !d.matches(pv) {
			continue
		}
		if !volumes.Temporary(pv) {
			retained = append(retained, pv.Name)
			continue
		}
		chosen = append(chosen, pv)
		deleted = append(deleted, volumes.Claim(pv))
	}
	if d != nil {
		if len(chosen) == 0 && len(retained) > 0 {
			return none, fmt.Errorf("PersistentVolume %s has no retention time: to remove its data, set its persistentVolumeReclaimPolicy to Delete", kit.Few(retained))
		}
		if _, err := d.only(chosen); err != nil {
			return none, err
		}
	}
	for _, pv := range chosen {
		if other := volumes.SharedWith(pv, list.Items); other != "" {
			return none, fmt.Errorf("PersistentVolume %s uses the data of %s: delete it, or keep the data with kubectl label pv %[2]s %[3]s-",
				other, pv.Name, names.RetentionLabel)
		}
	}
	var protected []*corev1.PersistentVolumeClaim
	if d == nil {
		var err error
		if protected, err = findProtectedPVCs(ctx, p.Client); err != nil {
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
		err := change(ctx, p.Client, pv, volumes.EndRetention)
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

// findProtectedPVCs returns the PVCs with the operator's finalizer. It fails if the operator would add that again.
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
		if err := change(ctx, c, &pvs[i], volumes.Disown); err != nil {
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
