package osdkey

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// DiscardConfirmation is the value of names.DiscardKeyAnnotation that permits deleting the key.
const DiscardConfirmation = "yes-really-destroy-data"

// Discarded reports whether a key's Secret permits its deletion.
func Discarded(s metav1.Object) bool {
	return s.GetAnnotations()[names.DiscardKeyAnnotation] == DiscardConfirmation
}

// DeletePVC returns the action that deletes an OSD's PVC, and with it any key. Use it only if the data
// was destroyed with confirmation, or never existed. The controller must execute Discard.
func DeletePVC(pvc *corev1.PersistentVolumeClaim) kit.Action {
	if pvc.Labels["encrypted"] != "true" || kube.Skipped(pvc) {
		return kit.Delete{Object: pvc}
	}
	return Discard{pvc}
}

// Discard is the action that marks a key for deletion and deletes its data PVC. If that is deleted
// already, it removes the finalizer.
type Discard struct{ PVC *corev1.PersistentVolumeClaim }

// String implements kit.Action.
func (d Discard) String() string { return "discarding the key of PVC " + d.PVC.Name }

// Writer is the part of the API client that Discard needs.
type Writer interface {
	Patch(ctx context.Context, obj client.Object, patch client.Patch, opts ...client.PatchOption) error
	Delete(ctx context.Context, obj client.Object, opts ...client.DeleteOption) error
}

// Send executes the action. It fails if the PVC has changed since it was read.
func (d Discard) Send(ctx context.Context, c Writer) error {
	pvc := d.PVC.DeepCopy()
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q,%q:%q}}}`, names.DiscardKeyAnnotation, DiscardConfirmation, names.DiscardPVCVersionAnnotation, pvc.ResourceVersion)
	s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: pvc.Namespace, Name: SecretName(pvc.Name)}}
	if err := c.Patch(ctx, s, client.RawPatch(types.MergePatchType, patch), client.FieldOwner(kube.FieldOwner)); client.IgnoreNotFound(err) != nil {
		return err
	}
	return kit.Step(ctx, "delete", "deleting "+kit.Name(pvc), func(ctx context.Context) error {
		if pvc.DeletionTimestamp != nil && controllerutil.RemoveFinalizer(pvc, names.DisasterProtectionFinalizer) {
			return client.IgnoreNotFound(c.Patch(ctx, pvc, client.MergeFromWithOptions(d.PVC, client.MergeFromWithOptimisticLock{}), client.FieldOwner(kube.FieldOwner)))
		}
		return client.IgnoreNotFound(c.Delete(ctx, pvc, client.Preconditions{UID: &pvc.UID, ResourceVersion: &pvc.ResourceVersion}))
	})
}
