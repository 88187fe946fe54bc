// Package pvcguard protects the PVCs of mons and OSDs with a finalizer, and describes those that someone has deleted. Callers
// decide only whether a PVC's data is still needed. It does no I/O.
package pvcguard

import (
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Guide is the page that describes how to get back a PVC that is held.
const Guide = "guides/osds-on-pvcs.md#recover-a-deleted-pvc"

// Held reports whether a PVC has been deleted, and the operator's finalizer keeps it.
func Held(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.DeletionTimestamp != nil && controllerutil.ContainsFinalizer(pvc, names.DisasterProtectionFinalizer)
}

// Unprotected reports whether a PVC lacks the finalizer and can get it. Kubernetes adds none to a deleted object.
func Unprotected(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.DeletionTimestamp == nil && !kube.Skipped(pvc) && !controllerutil.ContainsFinalizer(pvc, names.DisasterProtectionFinalizer)
}

// Protect returns the patch that adds the finalizer.
func Protect(pvc *corev1.PersistentVolumeClaim) kit.Patch {
	return kit.Edit("protecting PVC "+pvc.Name, pvc, func(to *corev1.PersistentVolumeClaim) {
		controllerutil.AddFinalizer(to, names.DisasterProtectionFinalizer)
	})
}

// GiveUp returns the patch that removes the finalizer. For a PVC that is held, that may destroy the volume.
func GiveUp(pvc *corev1.PersistentVolumeClaim) kit.Patch {
	return kit.Edit("removing the finalizer of PVC "+pvc.Name, pvc, func(to *corev1.PersistentVolumeClaim) {
		controllerutil.RemoveFinalizer(to, names.DisasterProtectionFinalizer)
	})
}

// Report returns the problem of the named PVCs, which are deleted but still needed. replace is the remedy that does
// without them, such as "replace or remove the OSD". The caller sets the reason.
func Report(pvcs []string, replace advice.Remedy) cephv1.Problem {
	return cephv1.Problem{
		Message: "only a finalizer keeps the deleted PVC " + kit.Few(pvcs) + ", which no new pod can use",
		Remedy:  advice.Do("recreate the PVC").Guide(Guide).Otherwise(replace),
	}
}
