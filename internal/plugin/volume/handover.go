package volume

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file has the steps by which an undelete and a swap hand a volume over to a PVC. All their state is on the volume.
//
//  1. hold: the volume is retained and cannot expire.
//  2. volumes.Reserve: only a PVC of that name can bind it.
//  3. createPVC, unless the PVC's owner creates it.
//  4. finishOnceBound: the volume gets its reclaim policy back.

// pvcCreator is the field manager that creates a PVC again.
const pvcCreator = "castellan-volume"

// patchVolume edits pv and patches it. It fails with a conflict if the volume has changed since it was read.
func patchVolume(ctx context.Context, c client.Client, pv *corev1.PersistentVolume, edit func(*corev1.PersistentVolume)) error {
	return plugin.Explain(cli.Patch(ctx, c, pv, edit), "changing PersistentVolume "+pv.Name)
}

// readPair reads a PersistentVolume, which must exist, and a PVC, which is nil if it does not.
func readPair(ctx context.Context, c client.Reader, volume string, key client.ObjectKey) (*corev1.PersistentVolume, *corev1.PersistentVolumeClaim, error) {
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, key)
	if err != nil {
		return nil, nil, plugin.Explain(err, "reading PVC "+key.String())
	}

	pv := &corev1.PersistentVolume{}
	err = c.Get(ctx, client.ObjectKey{Name: volume}, pv)
	return pv, pvc, plugin.Explain(err, "reading PersistentVolume "+volume)
}

// isBound reports whether a volume belongs to this very PVC, which may be nil.
func isBound(pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) bool {
	return mayBind(pvc, pv) && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == pvc.UID
}

// mayBind reports whether a PVC, which may be nil, exists and names no other volume than pv.
func mayBind(pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) bool {
	return pvc != nil && (pvc.Spec.VolumeName == "" || pvc.Spec.VolumeName == pv.Name)
}

// isHeld reports whether the handover of a volume to a PVC has begun and is not finished.
func isHeld(pv *corev1.PersistentVolume, to client.ObjectKey) bool {
	return pv.Annotations[names.UndeletingAnnotation] == to.String()
}

// hold begins the handover of a volume from a PVC to another. policy is the reclaim policy that Finish sets.
func hold(pv *corev1.PersistentVolume, from string, to client.ObjectKey, policy corev1.PersistentVolumeReclaimPolicy) {
	if !isHeld(pv, to) {
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.UndeletedFromAnnotation, from)
	}
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.UndeletingAnnotation, to.String())
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.ReclaimPolicyAnnotation, string(policy))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
}

// ownersPolicy returns the reclaim policy that a volume would have if neither the operator nor hold had retained it.
func ownersPolicy(pv *corev1.PersistentVolume) corev1.PersistentVolumeReclaimPolicy {
	held := pv.Annotations[names.UndeletingAnnotation] != ""
	heldFromDelete := held && pv.Annotations[names.ReclaimPolicyAnnotation] == string(corev1.PersistentVolumeReclaimDelete)
	if heldFromDelete || volumes.Temporary(pv) {
		return corev1.PersistentVolumeReclaimDelete
	}
	return pv.Spec.PersistentVolumeReclaimPolicy
}

// checkCanMove fails if a volume cannot be reserved for the PVC to.
func checkCanMove(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume, to client.ObjectKey) error {
	isReclaimed := volumes.Deleted(pv) && pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain
	if isReclaimed || pv.DeletionTimestamp != nil {
		return fmt.Errorf("the volume of PVC %s is already being removed", volumes.Claim(pv))
	}

	// A volume that is reserved for one PVC must not go to another while the first is about to bind it.
	if key := (unclaimed{pv: pv}).claim(); volumes.Reserved(pv) && key != to {
		pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, key)
		if err != nil {
			return plugin.Explain(err, "reading PVC "+key.String())
		}
		if mayBind(pvc, pv) {
			return fmt.Errorf("PVC %s is about to bind PersistentVolume %s", key, pv.Name)
		}
	}
	return checkNoRival(ctx, c, pv, to)
}

// checkNoRival fails if another volume than pv is reserved for the PVC to, because Kubernetes could bind either.
func checkNoRival(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume, to client.ObjectKey) error {
	rivals, err := volumes.Find(ctx, c, func(other *corev1.PersistentVolume) bool {
		return other.Name != pv.Name && volumes.Reserved(other) && volumes.Claim(other) == to.String()
	})
	if len(rivals) > 0 {
		return fmt.Errorf("PersistentVolume %s is reserved for PVC %s too: finish the command that has reserved it, or undelete it under another name with --to",
			kit.Few(rivals), to)
	}
	return err
}

// checkVolumeMode fails if a PVC has another volumeMode than a volume. Kubernetes does not check that if the two name each
// other. If a raw block volume were then mounted as a filesystem, it could be formatted.
func checkVolumeMode(pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) error {
	const defaultMode = corev1.PersistentVolumeFilesystem
	if mode := ptr.Deref(pv.Spec.VolumeMode, defaultMode); mode != ptr.Deref(pvc.Spec.VolumeMode, defaultMode) {
		return fmt.Errorf("%s needs the volumeMode %s for this volume", kit.Name(pvc), mode)
	}
	return nil
}

// forVolume makes a PVC that is yet to be created name a volume, and returns it. Neither a provisioner nor a populator then acts on it.
func forVolume(pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) *corev1.PersistentVolumeClaim {
	pvc.Spec.VolumeName = pv.Name
	metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, names.UndeletedFromAnnotation, cmp.Or(pv.Annotations[names.UndeletedFromAnnotation], volumes.Claim(pv)))
	return pvc
}

func unstructuredPVC(pvc *corev1.PersistentVolumeClaim) *unstructured.Unstructured {
	content, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(pvc) // an API type always converts
	obj := &unstructured.Unstructured{Object: content}
	obj.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"))
	return obj
}

// createPVC creates a PVC, unless its owner has been faster.
func createPVC(ctx context.Context, c client.Client, pvc *corev1.PersistentVolumeClaim) error {
	_, _, err := recreate.Create(ctx, c, unstructuredPVC(pvc), pvcCreator)
	return plugin.Explain(err, "creating "+kit.Name(pvc))
}

// bindOnce makes a reserved volume and its PVC name each other, if that PVC exists. It returns what remains to be waited for.
// Kubernetes would usually do this alone, but not for a PVC that is Lost, or that asks for more than the volume has.
func bindOnce(ctx context.Context, c client.Client, volume string, to client.ObjectKey) (awaited string, _ error) {
	pv, pvc, err := readPair(ctx, c, volume, to)
	switch {
	case err != nil:
		return "", err
	case volumes.Claim(pv) != to.String():
		return "", fmt.Errorf("PersistentVolume %s is no longer reserved for PVC %s", volume, to)
	case pvc == nil:
		return fmt.Sprintf("the owner of PVC %s to create it, with at most %s: sync it, or apply its manifest", to, pv.Spec.Capacity.Storage()), nil
	case pvc.DeletionTimestamp != nil:
		return "", fmt.Errorf("PVC %s is being deleted", to)
	case !mayBind(pvc, pv):
		return "", fmt.Errorf("PVC %s was created with the WRONG volume, %s: do not start its application; correct the size, modes or volumeName "+
			"in its manifest, and delete that PVC", to, pvc.Spec.VolumeName)
	case isBound(pv, pvc) && pvc.Status.Phase == corev1.ClaimBound && pv.Status.Phase == corev1.VolumeBound:
		return "", nil
	}

	if err := checkVolumeMode(pv, pvc); err != nil {
		return "", err
	}
	if pvc.Spec.VolumeName == "" {
		if err := attach.Pin(ctx, c, to, volume); err != nil {
			return "", err
		}
	}

	if !isBound(pv, pvc) {
		err = patchVolume(ctx, c, pv, func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.UID = pvc.UID })
	}
	if apierrors.IsConflict(err) {
		err = nil // Kubernetes is at work too, and the next call sees the result
	}
	return "Kubernetes to bind PVC " + to.String(), err
}

// finishOnceBound waits until a reserved volume is bound to its PVC, and then calls Finish.
func finishOnceBound(ctx context.Context, p *plugin.Plugin, volume string, to client.ObjectKey) (corev1.PersistentVolumeReclaimPolicy, error) {
	if err := p.Await(ctx, func(ctx context.Context) (string, error) { return bindOnce(ctx, p.Client, volume, to) }); err != nil {
		return "", err
	}
	return Finish(ctx, p.Client, volume)
}

// Finish ends the handover of a bound volume, and returns the reclaim policy that it has given the volume. The operator
// never does this itself, because somebody may have come to rely on the policy Retain of a bound volume.
func Finish(ctx context.Context, c client.Client, volume string) (corev1.PersistentVolumeReclaimPolicy, error) {
	var pv corev1.PersistentVolume
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		pv = corev1.PersistentVolume{}
		if err := c.Get(ctx, client.ObjectKey{Name: volume}, &pv); err != nil {
			return err
		}
		if pv.Annotations[names.UndeletingAnnotation] == "" {
			return nil // already finished
		}
		if pv.Status.Phase != corev1.VolumeBound { // with Delete, the CSI driver would remove it
			return fmt.Errorf("PersistentVolume %s is %s instead of Bound", volume, pv.Status.Phase)
		}

		return patchVolume(ctx, c, &pv, func(pv *corev1.PersistentVolume) {
			pv.Spec.PersistentVolumeReclaimPolicy = ownersPolicy(pv)
			volumes.ClearDeletion(pv)
			delete(pv.Annotations, names.ReclaimPolicyAnnotation)
			delete(pv.Annotations, names.SavedPVCAnnotation)
		})
	})
	return pv.Spec.PersistentVolumeReclaimPolicy, err
}
