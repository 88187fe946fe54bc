package deviceset

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/pvcguard"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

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
			if pvcguard.Unprotected(pvc) {
				p.do(pvcguard.Protect(pvc))
				p.protecting.Insert(member.Volumes.Data)
			}
		}
	}

	// The PVCs of an OSD that is being replaced or removed are deleted on purpose, so they are not reported.
	deleted := slices.DeleteFunc(slices.Sorted(maps.Keys(p.PVCs)), func(name string) bool { return !pvcguard.Held(p.PVCs[name]) || leaving.Has(name) })
	if len(deleted) > 0 {
		problem := pvcguard.Report(deleted, advice.Do("replace or remove the OSD"))
		problem.Reason = reasonDiffers
		p.differs = append(p.differs, problem)
	}
}

// Delete returns the next action that gets rid of one of the PVCs from Remaining, under the conditions of osdkey.DeletePVC.
// That takes two steps: the deletion, and then the removal of the finalizer. In this order protect cannot put the finalizer
// back, because the API server lets nobody add one to a deleted object.
func Delete(pvc *corev1.PersistentVolumeClaim) kit.Action {
	if osdkey.HasKey(pvc) || !pvcguard.Held(pvc) || kube.Skipped(pvc) {
		return osdkey.DeletePVC(pvc)
	}
	return pvcguard.GiveUp(pvc)
}

// Release returns the patch after which a PVC is no longer the operator's. Its data is to be kept, so a PVC that has been
// deleted keeps the finalizer, without which it would vanish.
func Release(pvc *corev1.PersistentVolumeClaim) kit.Patch {
	return patch("releasing", pvc, func(to *claim) {
		delete(to.Labels, names.DeviceSetPVCIDLabel)
		if !pvcguard.Held(pvc) {
			controllerutil.RemoveFinalizer(to, names.DisasterProtectionFinalizer)
		}
	})
}
