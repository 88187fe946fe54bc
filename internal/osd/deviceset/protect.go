package deviceset

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// heldByFinalizer reports whether a PVC has been deleted, and the operator's finalizer keeps it.
func heldByFinalizer(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.DeletionTimestamp != nil && slices.Contains(pvc.Finalizers, names.DisasterProtectionFinalizer)
}

// protect adds the finalizer to the PVCs that may hold data. It reports the PVCs that someone has deleted, and that only the
// finalizer keeps.
func (p *planner) protect() {
	p.protecting = sets.New[string]()
	leaving := sets.New[string]()

	for _, member := range p.Members {
		if member.UUID == "" && member.Template != "" {
			continue // created here, and still without an OSD
		}
		if member.Deployment != nil && spec.Replacing(member.Deployment.Annotations) {
			leaving.Insert(member.Volumes.Data, member.Volumes.DB, member.Volumes.WAL)
		}
		for _, pvc := range p.Remaining(member.OSD) {
			if !slices.Contains(pvc.Finalizers, names.DisasterProtectionFinalizer) && !kube.Skipped(pvc) {
				p.do(patch("protecting", pvc, func(to *claim) { controllerutil.AddFinalizer(to, names.DisasterProtectionFinalizer) }))
				p.protecting.Insert(member.Volumes.Data)
			}
		}
	}

	// The PVCs of an OSD that is being replaced or removed are deleted on purpose, so they are not reported.
	deleted := slices.DeleteFunc(slices.Sorted(maps.Keys(p.PVCs)), func(name string) bool { return !heldByFinalizer(p.PVCs[name]) || leaving.Has(name) })
	if len(deleted) > 0 {
		p.reportDifference("the finalizer %s keeps the deleted PVC %s, which no new pod can use; "+
			"replace or remove the OSD, or recreate the PVC as described in "+names.DocsURL+"guides/osds-on-pvcs.md",
			names.DisasterProtectionFinalizer, kit.Few(deleted))
	}
}

// Delete returns the next action that gets rid of one of the PVCs from Remaining, under the conditions of osdkey.DeletePVC.
// That takes two steps: the deletion, and then the removal of the finalizer. In this order protect cannot put the finalizer
// back, because the API server lets nobody add one to a deleted object.
func Delete(pvc *corev1.PersistentVolumeClaim) kit.Action {
	if osdkey.HasKey(pvc) || !heldByFinalizer(pvc) || kube.Skipped(pvc) {
		return osdkey.DeletePVC(pvc)
	}
	return patch("removing the finalizer of", pvc, func(to *claim) { controllerutil.RemoveFinalizer(to, names.DisasterProtectionFinalizer) })
}

// Release returns the patch after which a PVC is no longer the operator's. Its data is to be kept, so a PVC that has been
// deleted keeps the finalizer, without which it would vanish.
func Release(pvc *corev1.PersistentVolumeClaim) kit.Patch {
	return patch("releasing", pvc, func(to *claim) {
		delete(to.Labels, names.DeviceSetPVCIDLabel)
		if !heldByFinalizer(pvc) {
			controllerutil.RemoveFinalizer(to, names.DisasterProtectionFinalizer)
		}
	})
}
