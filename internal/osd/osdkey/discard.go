package osdkey

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// DiscardConfirmation is the value of names.DiscardKeyAnnotation that permits deleting the key's Secret.
const DiscardConfirmation = "yes-really-destroy-data"

// Discarded reports whether a key's Secret permits its deletion.
func Discarded(secret metav1.Object) bool {
	return secret.GetAnnotations()[names.DiscardKeyAnnotation] == DiscardConfirmation
}

// HasKey reports whether DeletePVC discards a key with the PVC: it is an encrypted data PVC without the do-not-reconcile label.
func HasKey(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.Labels["encrypted"] == "true" && !kube.Skipped(pvc)
}

// DeletePVC returns the action that deletes an OSD's PVC, unless the PVC has changed since it was read. Use it only if the
// data was destroyed with confirmation, or never existed.
//
// If HasKey is true, the action first annotates the key's Secret to permit its deletion. If such a PVC is terminating already,
// the action then removes its finalizer instead of deleting it again.
func DeletePVC(pvc *corev1.PersistentVolumeClaim) kit.Action {
	var remove kit.Action = kit.Delete{Object: pvc}
	if !HasKey(pvc) {
		return remove
	}

	if pvc.DeletionTimestamp != nil && controllerutil.ContainsFinalizer(pvc, names.DisasterProtectionFinalizer) {
		released := pvc.DeepCopy()
		controllerutil.RemoveFinalizer(released, names.DisasterProtectionFinalizer)
		remove = kit.Patch{What: "deleting " + kit.Name(pvc), From: pvc, To: released, IfExists: true}
	}

	what := "discarding the key of PVC " + pvc.Name
	secret := &corev1.Secret{Namespace: pvc.Namespace, Name: SecretName(pvc.Name)}
	annotate := kit.Edit(what, secret, func(s *corev1.Secret) {
		s.Annotations = map[string]string{names.DiscardKeyAnnotation: DiscardConfirmation, names.DiscardPVCVersionAnnotation: pvc.ResourceVersion}
	})
	annotate.Unconditional = true
	annotate.IfExists = true
	return kit.Sequence{What: what, Steps: []kit.Action{annotate, remove}}
}
