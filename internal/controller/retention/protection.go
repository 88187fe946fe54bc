package retention

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file has the controller of PVCs. It protects a PVC in use by giving it a finalizer, and its volume a label with the
// retention time. When a protected PVC is deleted, it sets the volume to Retain, saves the PVC on it, and removes the finalizer.

// PVCs is a cache of the PVCs of all namespaces. The manager's cache has only the operator's own PVCs.
type PVCs struct {
	Reader client.Reader
	// Changes enqueues each PVC that changes. If it is nil, the manager's cache is watched.
	Changes source.Source
}

// StripPVC reduces a PVC to what the controller reads.
func StripPVC(obj client.Object) {
	if pvc, ok := obj.(*corev1.PersistentVolumeClaim); ok {
		pvc.Labels = nil
		pvc.Annotations = nil
		pvc.Spec = corev1.PersistentVolumeClaimSpec{VolumeName: pvc.Spec.VolumeName, DataSource: pvc.Spec.DataSource, DataSourceRef: pvc.Spec.DataSourceRef}
		pvc.Status = corev1.PersistentVolumeClaimStatus{}
	}
}

// DefineProtection returns the controller of names.UndeleteFinalizer. It needs the permissions in deploy/undelete.yaml.
func DefineProtection(reader access.Reader, pvcs PVCs) kit.Definition {
	options := kit.Options{
		Name:         "retention-protection",
		Concurrency:  4,
		PerNamespace: 2,
		PollGap:      50 * time.Millisecond,
		Report:       kit.Report{None: true},
		Watches:      []kit.Watch{{Object: &volume{}, Map: pvcOfVolume}, {Object: &storagev1.StorageClass{}, Map: pvcsOfClass}},
	}
	if pvcs.Changes != nil {
		options.Sources = []source.Source{pvcs.Changes}
	} else {
		options.Watches = append(options.Watches, kit.Watch{Object: &corev1.PersistentVolumeClaim{}, Map: kube.ToSelf()})
	}
	return kit.Define(protector{reader, pvcs.Reader}, options)
}

func pvcOfVolume(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
	if ref := obj.(*volume).Spec.ClaimRef; ref != nil {
		return []kit.Key{{Namespace: ref.Namespace, Name: ref.Name}}
	}
	return nil
}

func pvcsOfClass(ctx context.Context, cache client.Reader, class kit.Object) (keys []kit.Key) {
	var list corev1.PersistentVolumeList
	_ = cache.List(ctx, &list, client.UnsafeDisableDeepCopy) // fails only until the cache has synced, and then every PVC is enqueued anyway
	for i := range list.Items {
		if pv := &list.Items[i]; pv.Spec.StorageClassName == class.GetName() {
			keys = append(keys, pvcOfVolume(ctx, cache, pv)...)
		}
	}
	return keys
}

// protector is the controller that DefineProtection returns.
type protector struct {
	access.Reader
	pvcs client.Reader
}

// protection is the observed state of a PVC.
type protection struct {
	// volume is the PVC's PersistentVolume. It is nil unless Kubernetes would delete the volume with the PVC.
	volume *volume
	// retention is how long the volume is to be kept after the PVC's deletion, or "" if it is not protected.
	retention string
	// overLimit means that the volume is not protected, because the namespace's deleted volumes have reached the class's limit.
	overLimit bool
	// temporaryFor is how much longer the volume is not protected, because it seems to be a temporary copy.
	temporaryFor time.Duration
	// whole is the PVC with all that the cache strips. It is read only if the PVC is protected and deleted, and may be nil.
	whole *corev1.PersistentVolumeClaim
	// inputs are the cached objects from which this state was derived. No protection ends if one of them has changed since.
	inputs []kit.Object
}

// New implements kit.Controller.
func (protector) New() *corev1.PersistentVolumeClaim { return &corev1.PersistentVolumeClaim{} }

// Fetch implements kit.Keyed.
func (c protector) Fetch(ctx context.Context, key kit.Key) (*corev1.PersistentVolumeClaim, error) {
	pvc := c.New()
	return pvc, c.pvcs.Get(ctx, key, pvc)
}

// deletedWith reports whether the deletion of a PVC will make a Ceph CSI driver remove pv. A PersistentVolume that is
// itself being deleted cannot be kept: with Retain, the object would disappear and leave its data in Ceph.
func deletedWith(pv *volume, pvc *corev1.PersistentVolumeClaim) bool {
	_, ours := volumes.Of(pv)
	bound := pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == pvc.UID && !volumes.Deleted(pv)
	deletesData := pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
	return ours && bound && pv.DeletionTimestamp == nil && deletesData
}

// Observe implements kit.Controller.
func (c protector) Observe(ctx context.Context, pvc *corev1.PersistentVolumeClaim) (protection, error) {
	state, err := c.readProtection(ctx, pvc)
	if state.retention != "" && pvc.DeletionTimestamp != nil {
		state.whole, err = kube.Lookup[corev1.PersistentVolumeClaim](ctx, c.Live, client.ObjectKeyFromObject(pvc))
	}
	return state, err
}

// readProtection decides whether the PVC is to be protected, and returns an empty retention if not.
func (c protector) readProtection(ctx context.Context, pvc *corev1.PersistentVolumeClaim) (state protection, _ error) {
	if pvc.Spec.VolumeName == "" {
		return state, nil
	}

	// A missing volume would end the protection, so for a protected PVC, a volume that the cache lacks is read live.
	from := c.Cache
	if controllerutil.ContainsFinalizer(pvc, names.UndeleteFinalizer) {
		from = kube.CacheFirst(c.Cache, c.Live)
	}
	pv, err := kube.Lookup[volume](ctx, from, kit.Key{Name: pvc.Spec.VolumeName})
	if err != nil {
		return state, err
	}
	if pv == nil {
		return state, nil
	}

	state.inputs = []kit.Object{pvc, pv}
	if !deletedWith(pv, pvc) {
		return state, nil
	}
	state.volume = pv
	if pv.Spec.StorageClassName == "" {
		return state, nil
	}

	class, err := kube.Lookup[storagev1.StorageClass](ctx, c.Cache, kit.Key{Name: pv.Spec.StorageClassName})
	if err != nil {
		return state, err
	}

	// A protected volume keeps the retention time on its label if the class is missing. The class may be in the middle of being
	// replaced, or have been deleted by the same mistake as the PVC.
	labeledRetention := pv.Labels[names.RetentionLabel]
	if class == nil {
		state.retention = labeledRetention
		return state, nil
	}

	state.inputs = append(state.inputs, class)
	if !metav1.HasAnnotation(class.ObjectMeta, names.KeepDeletedAnnotation) {
		return state, nil
	}

	// Three kinds of volumes get no protection: ephemeral ones, temporary copies, and those over the namespace's limit. A volume
	// that has the label already stays protected, so a user can overrule these exceptions by setting the label.
	if labeledRetention == "" {
		if isEphemeral(pvc) {
			return state, nil
		}
		state.temporaryFor = temporaryFor(pvc, kit.Now(ctx))
		if state.temporaryFor > 0 {
			return state, nil
		}

		full, err := namespacesAtLimit(ctx, c.Cache, class)
		if err != nil {
			return state, err
		}
		state.overLimit = full.Has(pvc.Namespace)
	}

	// If the class's time is invalid, the volume keeps the time that it has.
	if !state.overLimit {
		state.retention = cmp.Or(validRetention(class), labeledRetention)
	}
	return state, nil
}

// isEphemeral reports whether a PVC is a pod's generic ephemeral volume, which is meant to go with the pod. Keeping one
// for every job would use up the namespace's limit.
func isEphemeral(pvc *corev1.PersistentVolumeClaim) bool {
	owner := metav1.GetControllerOf(pvc)
	return owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod"
}

// temporaryAge is the age up to which a copy counts as temporary.
const temporaryAge = 24 * time.Hour

// temporaryFor returns how much longer a PVC counts as a temporary copy, or 0.
//
// Backup tools create a PVC from a snapshot for every run. Keeping those would use up the namespace's limit, and leave its real
// volumes unprotected. A database that its operator has restored looks the same, but it stays, so it is protected after a day.
func temporaryFor(pvc *corev1.PersistentVolumeClaim, now time.Time) time.Duration {
	isCopy := pvc.Spec.DataSource != nil || pvc.Spec.DataSourceRef != nil
	if !isCopy || metav1.GetControllerOf(pvc) == nil {
		return 0
	}
	return max(pvc.CreationTimestamp.Add(temporaryAge).Sub(now), 0)
}

// validRetention returns the class's retention time, or "" if it is invalid.
func validRetention(class *storagev1.StorageClass) string {
	text := class.Annotations[names.KeepDeletedAnnotation]
	if _, err := volumes.ParseRetention(text); err != nil {
		return ""
	}
	return text
}

// Plan implements kit.Controller. The label is added last and removed first, because it tells users that the volume is protected.
func (protector) Plan(pvc *corev1.PersistentVolumeClaim, state protection) (plan kit.Plan) {
	if state.retention == "" {
		return state.unprotect(pvc)
	}

	if !controllerutil.ContainsFinalizer(pvc, names.UndeleteFinalizer) {
		plan.Do = append(plan.Do, kit.Edit("protecting "+kit.Name(pvc), pvc, func(pvc *corev1.PersistentVolumeClaim) {
			controllerutil.AddFinalizer(pvc, names.UndeleteFinalizer)
		}))
	}

	// A volume in use that still has the label of a deleted PVC is left over from an undelete.
	if state.volume.Labels[names.RetentionLabel] != state.retention || metav1.HasLabel(state.volume.ObjectMeta, names.DeletedPVCLabel) {
		plan.Do = append(plan.Do, kit.Edit("setting the retention time of "+kit.Name(state.volume), state.volume, state.setRetentionLabel))
	}
	return plan
}

// setRetentionLabel labels pv with the retention time, and removes the traces of an earlier deletion.
func (s protection) setRetentionLabel(pv *volume) {
	volumes.ClearDeletion(pv)
	metav1.SetMetaDataLabel(&pv.ObjectMeta, names.RetentionLabel, s.retention)
}

// unprotect removes the volume's label and the PVC's finalizer. For a temporary copy, and at the limit, it also tells the user why.
func (s protection) unprotect(pvc *corev1.PersistentVolumeClaim) kit.Plan {
	plan := kit.Plan{IfUnchanged: s.inputs}
	if s.volume != nil && metav1.HasLabel(s.volume.ObjectMeta, names.RetentionLabel) {
		plan.Do = append(plan.Do, kit.Edit("ending the protection of "+kit.Name(s.volume), s.volume, volumes.Disown))
	}
	if controllerutil.ContainsFinalizer(pvc, names.UndeleteFinalizer) {
		plan.Do = append(plan.Do, removeFinalizer(pvc))
	}

	if s.temporaryFor > 0 {
		plan.Wait = &kit.Wait{
			Reason:  "TemporaryCopy",
			For:     s.temporaryFor,
			Message: "this PVC cannot be undeleted during its first 24 hours, because it has a data source and a controller, like the copies of a backup tool",
			Remedy:  advice.Do("to protect it now").Command("kubectl label pv %s %s=1d", s.volume.Name, names.RetentionLabel),
		}
	}
	if s.overLimit {
		plan.Wait = &kit.Wait{Reason: reasonLimit, Severity: cephv1.Blocked, For: time.Minute, Remedy: limitRemedy, Message: fmt.Sprintf(
			"this PVC cannot be undeleted, because the namespace's deleted volumes have reached the limit of StorageClass %s", s.volume.Spec.StorageClassName)}
	}
	return plan
}

func removeFinalizer(pvc *corev1.PersistentVolumeClaim) kit.Action {
	patch := kit.Edit("releasing "+kit.Name(pvc), pvc, func(pvc *corev1.PersistentVolumeClaim) {
		controllerutil.RemoveFinalizer(pvc, names.UndeleteFinalizer)
	})
	patch.IfExists = true
	return patch
}

// Teardown implements kit.Controller. It sets the volume of a deleted, protected PVC to Retain, and then lets the PVC go.
func (protector) Teardown(pvc *corev1.PersistentVolumeClaim, state protection) kit.Plan {
	if state.retention == "" || !controllerutil.ContainsFinalizer(pvc, names.UndeleteFinalizer) {
		return state.unprotect(pvc)
	}
	if len(pvc.Finalizers) > 1 {
		// Wait for the other finalizers, such as the one held while a pod uses the PVC. Until then, the owner can
		// still rescue the volume by setting Retain.
		return kit.Plan{}
	}

	retain := kit.Edit("retaining "+kit.Name(state.volume), state.volume, func(pv *volume) {
		state.setRetentionLabel(pv)
		volumes.BeginRetention(pv)
	})
	plan := kit.Plan{IfUnchanged: state.inputs, Do: []kit.Action{retain}}

	// The PVC is saved by a write of its own, because the deletion must go on even if that write is refused, as by the admission
	// policy of an earlier release. The next reconcile then finds the volume retained, and releases the PVC.
	if state.whole != nil && state.whole.Size() <= maxSavedSize {
		save := kit.Edit("saving "+kit.Name(pvc), state.volume, func(pv *volume) { volumes.SavePVC(pv, state.whole) })
		save.Unconditional = true
		plan.Do = append(plan.Do, save)
	}

	plan.Do = append(plan.Do, removeFinalizer(pvc))
	return plan
}

// maxSavedSize limits the bytes of a PVC that is saved on its volume, because tenants choose the size, and the cache holds it.
const maxSavedSize = 16 << 10
