// Package retention keeps the volumes of deleted PVCs for the time that their StorageClass asks for, so that
// "kubectl castellan volume undelete" can bring them back.
//
// A volume in use keeps its reclaim policy. A finalizer on the PVC lets the operator change Delete to Retain at the moment
// when Kubernetes would delete the data. Only a volume retained this way expires: it gets Delete back, and the CSI driver removes it.
// Package usage must find the volume unused first, as for a purge.
//
// Every change requires the PersistentVolume to be as it was read. So does an undelete, which therefore cannot
// race with an expiry.
package retention

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

type volume = corev1.PersistentVolume

// recheck is how often a volume that may not expire yet is checked again. Each check lists all volumes and PVCs.
const recheck = 15 * time.Minute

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

	spec := corev1.PersistentVolumeSpec{
		CSI:                           &corev1.CSIPersistentVolumeSource{Driver: pv.Spec.CSI.Driver, VolumeHandle: pv.Spec.CSI.VolumeHandle},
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
	// refusal says why the volume may not be removed, or is nil. It is read only if the retention is about to end.
	refusal *usage.Refusal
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

	err := c.checkUnused(ctx, pv.Name)
	if refusal, ok := errors.AsType[*usage.Refusal](err); ok {
		state.refusal = refusal
		return state, nil
	}
	return state, err
}

// checkUnused fails unless nothing uses the data of the volume with this name.
func (c controller) checkUnused(ctx context.Context, name string) error {
	// The cached volume lacks the attributes that say where the data is.
	pv := &volume{}
	if err := c.Live.Get(ctx, kit.Key{Name: name}, pv); err != nil {
		return err
	}

	found, err := usage.Locate(ctx, c.Cache, pv, func(_ context.Context, namespace string) (consumers.Resolver, error) {
		return consumers.Resolver{Live: c.Live, Namespace: namespace, OperatorNamespace: c.Operator.Namespace}, nil
	})
	if err != nil {
		return err
	}

	for _, data := range found {
		cluster, err := c.ReadingProviders().Open(ctx, data.Cluster)
		if err != nil {
			return err
		}

		search := usage.Search{
			Cluster: data.Cluster, Ceph: cluster.Ceph,
			References: func(ctx context.Context) (*usage.References, error) { return usage.ReadReferences(ctx, c.Live) },
			Activity: func(ctx context.Context, at consumers.Location) (usage.Activity, error) {
				return usage.ReadActivity(ctx, cluster.Ceph, at)
			},
		}
		if _, err := search.CheckUnused(ctx, data.Data); err != nil {
			return err
		}
	}
	return nil
}

// edit returns a plan that only patches pv. what begins the description of the patch, which the volume's name completes.
func edit(what string, pv *volume, change func(*volume)) kit.Plan {
	return kit.Plan{Do: []kit.Action{kit.Edit(what+" "+kit.Name(pv), pv, change)}}
}

// Plan implements kit.Controller.
func (controller) Plan(pv *volume, state observed) kit.Plan {
	labeled := metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel) || metav1.HasLabel(pv.ObjectMeta, names.DeletedPVCLabel)
	hold := kit.HoldDestruction(pv)

	// The order matters: every reason to keep the data comes before the case that lets a volume expire.
	switch {
	case !labeled, pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		return kit.Plan{}
	case pv.Annotations[names.UndeletingAnnotation] != "":
		return kit.Plan{} // the plugin finishes the undelete
	case !volumes.Temporary(pv):
		// The policy Retain is the owner's choice and not the operator's, so the volume loses our labels and never expires.
		return edit("accepting the reclaim policy of", pv, volumes.Disown)
	case hold != nil:
		return kit.Plan{Wait: hold}
	case state.refusal != nil:
		return planRefused(pv, state.refusal)
	case volumes.Deleted(pv):
		return planDeleted(pv, state.now)
	}
	return kit.Plan{}
}

// planRefused plans a volume that has reached its expiry time, and is not shown to be unused.
func planRefused(pv *volume, refusal *usage.Refusal) kit.Plan {
	// Whoever has made another PersistentVolume of the data relies on the policy Retain, so the volume is retained for good.
	if refusal.SharedWith != "" {
		return edit("retaining the data that "+refusal.SharedWith+" shares with", pv, volumes.Disown)
	}

	return kit.Plan{Wait: &kit.Wait{
		Reason: "ExpiryBlocked", Severity: cephv1.Blocked, For: recheck,
		Message: "the volume of the deleted PVC " + volumes.Claim(pv) + " does not expire: " + refusal.Message,
		Remedy:  advice.Do("undelete or purge the volume").Guide("guides/undelete.md#when-a-volume-counts-as-used"),
	}}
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
	case expires && now.Sub(expiry) <= volumes.MaxOverdue:
		return edit("expiring", pv, volumes.EndRetention)
	case invalidRetention || invalidExpiry:
		return kit.Plan{} // it was edited by hand; volume ls shows it
	}

	// The volume has no expiry time yet, or has missed it by more than volumes.MaxOverdue.
	return edit("setting the expiry time of", pv, func(pv *volume) {
		// Rounded up, since the format has whole seconds.
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.ExpiresAtAnnotation, now.Add(retention+time.Second-1).UTC().Format(time.RFC3339))
	})
}

// Teardown implements kit.Controller. Whoever deletes a PersistentVolume decides about its data.
func (controller) Teardown(*volume, observed) kit.Plan { return kit.Plan{} }
