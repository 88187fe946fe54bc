package volumes

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/names"
)

// This file has the one way in which a volume gets to another PVC: it is reserved for the PVC's name. Kubernetes binds it to
// the next PVC of that name, whoever creates that PVC, and whatever its class, binding mode and data source are.

// boundByController lets Kubernetes clear a volume's claimRef, and so offer the volume to every PVC.
const boundByController = "pv.kubernetes.io/bound-by-controller"

// Reserve makes a volume wait for a PVC of a name, which need not exist. The volume is retained, so it survives that PVC too.
func Reserve(pv *corev1.PersistentVolume, pvc types.NamespacedName) {
	pv.Spec.ClaimRef = &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: pvc.Namespace, Name: pvc.Name}
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	delete(pv.Annotations, boundByController)
}

// Reserved reports whether the volume waits for a PVC of a certain name, and has not been bound to it.
func Reserved(pv *corev1.PersistentVolume) bool {
	return pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == ""
}

// BindingAnnotations returns the annotations in which Kubernetes records how it has provisioned and bound a PVC. A PVC that is
// created again must not have them.
func BindingAnnotations() []string {
	return []string{
		"pv.kubernetes.io/bind-completed", boundByController, "volume.kubernetes.io/selected-node",
		"volume.kubernetes.io/storage-provisioner", "volume.beta.kubernetes.io/storage-provisioner", "volume.kubernetes.io/storage-resizer",
	}
}

// SavePVC stores on a volume what is needed to create a PVC again.
func SavePVC(pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) {
	text, _ := json.Marshal(manifestOf(pvc)) // an API type always encodes
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.SavedPVCAnnotation, string(text))
}

// SavedPVC returns the PVC that SavePVC has stored on a volume, or nil if there is none with this name.
func SavedPVC(pv *corev1.PersistentVolume, key types.NamespacedName) *corev1.PersistentVolumeClaim {
	var pvc corev1.PersistentVolumeClaim
	if json.Unmarshal([]byte(pv.Annotations[names.SavedPVCAnnotation]), &pvc) != nil || pvc.Namespace != key.Namespace || pvc.Name != key.Name {
		return nil
	}
	return manifestOf(&pvc)
}

// manifestOf returns a copy of a PVC without its status, its finalizers and the traces of its binding.
func manifestOf(pvc *corev1.PersistentVolumeClaim) *corev1.PersistentVolumeClaim {
	pvc = pvc.DeepCopy()
	for _, key := range BindingAnnotations() {
		delete(pvc.Annotations, key)
	}
	return &corev1.PersistentVolumeClaim{
		Namespace: pvc.Namespace, Name: pvc.Name, Labels: pvc.Labels, Annotations: pvc.Annotations,
		OwnerReferences: pvc.OwnerReferences, ManagedFields: pvc.ManagedFields, Spec: pvc.Spec,
	}
}
