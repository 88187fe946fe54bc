// Package retention keeps the volumes of deleted PVCs for the time that their StorageClass asks for, so that
// "kubectl castellan volume undelete" can bring them back.
//
// A volume in use keeps its reclaim policy. A finalizer on the PVC lets the operator change Delete to Retain at the moment
// when Kubernetes would delete the data. Only a volume retained this way expires: it gets Delete back, and the CSI driver removes it.
//
// Every change requires the PersistentVolume to be as it was read. So does an undelete, which therefore cannot
// race with an expiry.
package retention

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

type volume = corev1.PersistentVolume

// maxOverdue is how long after its expiry time a volume may still expire. A longer delay means that the operator was down or
// that etcd was restored, and the volume may have been undeleted in the lost time. Its retention then starts again.
const maxOverdue = time.Hour

// Define returns the controller that lets PersistentVolumes expire. It needs the permissions in deploy/undelete.yaml.
func Define(reader access.Reader) kit.Definition {
	return kit.Define(controller{reader}, kit.Options{Name: "retention", Concurrency: 4, Report: kit.Report{None: true}, When: predicate.Funcs{}})
}

// Cached reduces a PersistentVolume to what the controllers read, and reports whether they need it at all. Labels
// and annotations stay complete: a patch that removes the last cached entry of a map would remove the whole map.
func Cached(pv *volume) bool {
	if _, ours := volumes.Of(pv); !ours {
		return false
	}

	csi := &corev1.CSIPersistentVolumeSource{Driver: pv.Spec.CSI.Driver, VolumeHandle: pv.Spec.CSI.VolumeHandle}
	if root := pv.Spec.CSI.VolumeAttributes[volumes.RootPath]; root != "" {
		csi.VolumeAttributes = map[string]string{volumes.RootPath: root}
	}
	spec := corev1.PersistentVolumeSpec{
		CSI:                           csi,
		ClaimRef:                      pv.Spec.ClaimRef,
		StorageClassName:              pv.Spec.StorageClassName,
		PersistentVolumeReclaimPolicy: pv.Spec.PersistentVolumeReclaimPolicy,
	}
	if volumes.Temporary(pv) {
		spec.Capacity = pv.Spec.Capacity
	}
	pv.Spec = spec
	return true
}

// controller is the controller that Define returns.
type controller struct{ access.Reader }

// observed is the input to controller.Plan.
type observed struct {
	now time.Time
	// sharedWith names another volume with the same data. It is read only if the retention is about to end.
	sharedWith string
}

// New implements kit.Controller.
func (controller) New() *volume { return &volume{} }

// Observe implements kit.Controller.
func (c controller) Observe(ctx context.Context, pv *volume) (observed, error) {
	state := observed{now: kit.Now(ctx)}
	expiry, expires := volumes.Expiry(pv)
	if !expires || state.now.Before(expiry) {
		return state, nil
	}

	all, err := kube.List(ctx, c.Cache, &corev1.PersistentVolumeList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return state, err
	}
	state.sharedWith = volumes.SharedWith(pv, all.Items)
	return state, nil
}

// edit returns a plan that only patches pv. what begins the description of the patch, which the volume's name completes.
func edit(what string, pv *volume, change func(*volume)) kit.Plan {
	return kit.Plan{Do: []kit.Action{kit.Edit(what+" "+kit.Name(pv), pv, change)}}
}

// Plan implements kit.Controller.
func (controller) Plan(pv *volume, state observed) kit.Plan {
	labeled := metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel) || metav1.HasLabel(pv.ObjectMeta, names.DeletedPVCLabel)

	// The order matters: every reason to keep the data comes before the case that lets a volume expire.
	switch {
	case !labeled, pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		return kit.Plan{}
	case pv.Annotations[names.UndeletingAnnotation] != "":
		return kit.Plan{} // the plugin finishes the undelete
	case !volumes.Temporary(pv):
		// The policy Retain is the owner's choice and not the operator's, so the volume loses our labels and never expires.
		return edit("accepting the reclaim policy of", pv, volumes.Disown)
	case state.sharedWith != "":
		// Another PersistentVolume uses the same data, so the volume is retained for good.
		return edit("retaining the data that "+state.sharedWith+" shares with", pv, volumes.Disown)
	case volumes.Deleted(pv):
		return planDeleted(pv, state.now)
	}
	return kit.Plan{}
}

// planDeleted plans a volume whose PVC is gone. It sets the expiry time, waits for that time, and then lets the volume expire.
func planDeleted(pv *volume, now time.Time) kit.Plan {
	expiry, expires := volumes.Expiry(pv)
	retention, err := volumes.ParseRetention(pv.Labels[names.RetentionLabel])
	invalidRetention := err != nil
	invalidExpiry := !expires && metav1.HasAnnotation(pv.ObjectMeta, names.ExpiresAtAnnotation)

	switch {
	case expires && now.Before(expiry):
		return kit.Plan{Next: expiry.Sub(now)}
	case expires && now.Sub(expiry) <= maxOverdue:
		return edit("expiring", pv, volumes.EndRetention)
	case invalidRetention || invalidExpiry:
		return kit.Plan{} // it was edited by hand; volume ls shows it
	}

	// The volume has no expiry time yet, or has missed it by more than maxOverdue.
	return edit("setting the expiry time of", pv, func(pv *volume) {
		// Rounded up, since the format has whole seconds.
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.ExpiresAtAnnotation, now.Add(retention+time.Second-1).UTC().Format(time.RFC3339))
	})
}

// Teardown implements kit.Controller. Whoever deletes a PersistentVolume decides about its data.
func (controller) Teardown(*volume, observed) kit.Plan { return kit.Plan{} }
