// Package retention keeps the volumes of deleted PVCs for the time that their StorageClass asks for, so that
// "kubectl castellan volume undelete" can bring them back. It changes only the reclaim policy and its own label
// and annotations, and leaves the removal to the CSI driver.
//
// Every change requires the PersistentVolume to be as it was read. So does an undelete, which therefore cannot
// race with an expiry.
package retention

import (
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/volumes"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

type volume = corev1.PersistentVolume

const (
	// setByUser, as the status.reason of a cached volume, stands in for the managedFields that the cache removes.
	setByUser = "PolicySetByUser"
	// maxOverdue is how late an expiry may be. Beyond it, the operator was down or etcd was restored, and the volume may have
	// been undeleted in the lost time. Its retention then starts again.
	maxOverdue = time.Hour
)

// Define returns the controller of PersistentVolumes. It needs the permissions in deploy/undelete.yaml.
func Define(r access.Reader) kit.Definition {
	return kit.Define(controller{r}, kit.Options{
		Name: "retention", Concurrency: 4, Report: kit.Report{None: true}, When: predicate.Funcs{},
		Watches: []kit.Watch{{Object: &storagev1.StorageClass{}, Map: volumesOfClass}},
	})
}

func volumesOfClass(ctx context.Context, cache client.Reader, class kit.Object) (keys []kit.Key) {
	var list corev1.PersistentVolumeList
	_ = cache.List(ctx, &list, client.UnsafeDisableDeepCopy) // fails only before the first list, which enqueues all
	for i := range list.Items {
		if pv := &list.Items[i]; pv.Spec.StorageClassName == class.GetName() {
			keys = append(keys, kit.Key{Name: pv.Name})
		}
	}
	return keys
}

// Cached reduces a PersistentVolume to what the controller reads, and reports whether it needs it at all. Labels
// and annotations stay complete: a patch that removes the last one seen would remove all.
func Cached(pv *volume) bool {
	if _, ours := volumes.Of(pv); !ours {
		return false
	}
	if volumes.PolicySetByUser(pv) {
		pv.Status.Reason = setByUser
	}
	csi := &corev1.CSIPersistentVolumeSource{Driver: pv.Spec.CSI.Driver, VolumeHandle: pv.Spec.CSI.VolumeHandle}
	if root := pv.Spec.CSI.VolumeAttributes[volumes.RootPath]; root != "" {
		csi.VolumeAttributes = map[string]string{volumes.RootPath: root}
	}
	pv.Spec = corev1.PersistentVolumeSpec{
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: csi},
		ClaimRef:               pv.Spec.ClaimRef, StorageClassName: pv.Spec.StorageClassName, PersistentVolumeReclaimPolicy: pv.Spec.PersistentVolumeReclaimPolicy,
	}
	return true
}

type controller struct{ access.Reader }

type observed struct {
	now time.Time
	// class is nil if the volume has none, or it is deleted.
	class *storagev1.StorageClass
	// setByUser is read only if it is likely, or the retention may end.
	setByUser bool
	// sharedWith names another volume with the same data. It is read only if the retention is about to end.
	sharedWith string
}

// turnedOff is false for a deleted class, which may be in the middle of being replaced.
func (s observed) turnedOff() bool {
	return s.class != nil && !metav1.HasAnnotation(s.class.ObjectMeta, names.KeepDeletedAnnotation)
}

// retention returns the class's retention time, or "" if it has no valid one.
func (s observed) retention() string {
	if s.class == nil {
		return ""
	}
	text := s.class.Annotations[names.KeepDeletedAnnotation]
	if _, err := volumes.ParseRetention(text); err != nil {
		return ""
	}
	return text
}

// New implements kit.Controller.
func (controller) New() *volume { return &volume{} }

// Observe implements kit.Controller.
func (c controller) Observe(ctx context.Context, pv *volume) (s observed, err error) {
	s.now = kit.Now(ctx)
	if pv.Spec.StorageClassName != "" {
		if s.class, err = kube.Lookup[storagev1.StorageClass](ctx, c.Cache, kit.Key{Name: pv.Spec.StorageClassName}); err != nil {
			return s, err
		}
	}
	at, expires := volumes.Expiry(pv)
	if expires && !s.now.Before(at) || volumes.Protected(pv) && pv.Status.Phase == corev1.VolumeBound && s.turnedOff() {
		all, err := kube.List(ctx, c.Cache, &corev1.PersistentVolumeList{}, client.UnsafeDisableDeepCopy)
		if err != nil {
			return s, err
		}
		s.sharedWith = volumes.SharedWith(pv, all.Items)
	}
	if volumes.Protected(pv) && (volumes.Deleted(pv) || s.turnedOff() || pv.Status.Reason == setByUser) {
		// If this is newer than pv, no patch of the plan succeeds.
		var live volume
		_, err = kube.Get(ctx, c.Live, client.ObjectKeyFromObject(pv), &live)
		s.setByUser = volumes.PolicySetByUser(&live)
	}
	return s, err
}

func edit(what string, pv *volume, change func(*volume)) kit.Plan {
	return kit.Plan{Do: []kit.Action{kit.Edit(what+" "+kit.Name(pv), pv, change)}}
}

// Plan implements kit.Controller.
func (controller) Plan(pv *volume, s observed) kit.Plan {
	bound := pv.Status.Phase == corev1.VolumeBound
	switch {
	case bound && unprotected(pv) && s.retention() != "":
		return edit("protecting", pv, func(pv *volume) {
			pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
			metav1.SetMetaDataLabel(&pv.ObjectMeta, names.RetentionLabel, s.retention())
		})
	case !volumes.Protected(pv):
		return kit.Plan{}
	case s.setByUser:
		return edit("accepting the user's reclaim policy of", pv, volumes.Disown)
	case s.sharedWith != "":
		return edit("retaining the data that "+s.sharedWith+" shares with", pv, volumes.Disown)
	case volumes.Deleted(pv):
		return planDeleted(pv, s.now)
	case bound:
		return planBound(pv, s)
	}
	return kit.Plan{}
}

// unprotected is false for a labelled volume with the policy Delete, which a user has set back.
func unprotected(pv *volume) bool {
	_, ours := volumes.Of(pv)
	return ours && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete && !metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel)
}

func planBound(pv *volume, s observed) kit.Plan {
	if s.turnedOff() {
		plan := edit("ending the protection of", pv, volumes.EndRetention)
		plan.IfUnchanged = []kit.Object{s.class}
		return plan
	}
	want := pv.DeepCopy()
	volumes.ClearDeletion(want)
	if s.retention() != "" {
		want.Labels[names.RetentionLabel] = s.retention()
	}
	if maps.Equal(want.Labels, pv.Labels) && maps.Equal(want.Annotations, pv.Annotations) {
		return kit.Plan{}
	}
	return kit.Plan{Do: []kit.Action{kit.Patch{What: "updating the retention of " + kit.Name(pv), From: pv, To: want}}}
}

func planDeleted(pv *volume, now time.Time) kit.Plan {
	at, expires := volumes.Expiry(pv)
	claim := string(pv.Spec.ClaimRef.UID)
	recorded := pv.Annotations[names.DeletedClaimAnnotation] == claim && metav1.HasAnnotation(pv.ObjectMeta, names.ExpiresAtAnnotation)
	retention, err := volumes.ParseRetention(pv.Labels[names.RetentionLabel])
	switch {
	case expires && now.Before(at):
		return kit.Plan{Next: at.Sub(now)}
	case expires && now.Sub(at) <= maxOverdue:
		return edit("expiring", pv, volumes.EndRetention)
	case err != nil, recorded && !expires:
		return kit.Plan{} // it is being undeleted, or was edited by hand; volume ls shows it
	}
	return edit("setting the expiry time of", pv, func(pv *volume) {
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.DeletedClaimAnnotation, claim)
		// Rounded up, since the format has whole seconds.
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.ExpiresAtAnnotation, now.Add(retention+time.Second-1).UTC().Format(time.RFC3339))
	})
}

// Teardown implements kit.Controller. Whoever deletes a PersistentVolume decides about its data.
func (controller) Teardown(*volume, observed) kit.Plan { return kit.Plan{} }
