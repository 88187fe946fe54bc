package csi

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// volumePoll is how often the volumes that hold a change back are read again. They are not watched.
const volumePoll = 10 * time.Second

// orForce ends the remedy of a change that waits for volumes. Forcing it destroys no data.
const orForce = "or set the annotation " + names.ForceDeletionAnnotation + "=true to go on, after which they cannot be mounted"

// volumeFinder finds the PersistentVolumes that a deletion or an edit of a CSI resource would make unusable. It reads them
// live, and only while there is such a change.
type volumeFinder struct{ cache, live client.Reader }

// inNamespace returns the matching volumes that depend on the ceph-csi-config of a namespace. That excludes only the
// volumes whose Driver is known to be in another namespace.
func (f volumeFinder) inNamespace(ctx context.Context, namespace string, match func(plan.Volume) bool) (consumers.List, error) {
	drivers, err := kube.List(ctx, f.cache, &csiv1.DriverList{})
	if err != nil {
		return nil, err
	}
	here := sets.New[string]()
	elsewhere := sets.New[string]()
	for _, driver := range drivers.Items {
		if driver.Namespace == namespace {
			here.Insert(driver.Name)
		} else {
			elsewhere.Insert(driver.Name)
		}
	}
	foreign := elsewhere.Difference(here)

	return consumers.Volumes(ctx, f.live, func(pv *corev1.PersistentVolume) bool {
		volume, ofCeph := plan.VolumeOf(pv)
		return ofCeph && !foreign.Has(pv.Spec.CSI.Driver) && match(volume)
	})
}

// ofProfile returns the volumes that need a profile's record to stay as it is published:
//   - If the profile is being deleted, these are all of its volumes.
//   - If the user has changed its subvolume group or a RADOS namespace, these are the volumes of the affected drivers,
//     which would be looked up in the wrong place.
//   - Otherwise, or if the user forces the change, there are none.
func (f volumeFinder) ofProfile(ctx context.Context, profile *csiv1.ClientProfile, files store.Files) (consumers.List, error) {
	published, found, _ := files.Config.Get(profile.Name) // an unreadable record serves no volume
	movedDrivers := plan.MovedDrivers(published, profile)
	deleted := profile.DeletionTimestamp != nil
	editedByUser := len(movedDrivers) > 0 && !isGenerated(profile)
	if !found || child.Forced(profile) || (!deleted && !editedByUser) {
		return nil, nil
	}

	mappings, _ := clusterconfig.ParseMappings(files.Mapping) // the drivers cannot use an unreadable file either
	return f.inNamespace(ctx, profile.Namespace, func(volume plan.Volume) bool {
		return volume.Reaches(profile.Name, mappings) && (deleted || slices.Contains(movedDrivers, volume.Driver))
	})
}

// isGenerated reports whether the operator has created a resource, and would create it again.
func isGenerated(obj client.Object) bool { return obj.GetLabels()[names.OwnedLabel] == "true" }

// ofDriver returns the volumes of a Driver that match, unless the user forces the change.
func (f volumeFinder) ofDriver(ctx context.Context, driver *csiv1.Driver, match func(volumes.Volume) bool) (consumers.List, error) {
	if child.Forced(driver) {
		return nil, nil
	}
	return consumers.Volumes(ctx, f.live, func(pv *corev1.PersistentVolume) bool {
		volume, ofCeph := volumes.Of(pv)
		return ofCeph && pv.Spec.CSI.Driver == driver.Name && match(volume)
	})
}

// awaitDeletion returns the wait of a Driver or profile that is being deleted, or nil if no volume needs it.
func awaitDeletion(blockingVolumes consumers.List) *kit.Wait {
	return blockingVolumes.Blockers().Wait(advice.Do("delete them, " + orForce))
}

// awaitEdit returns the wait of an edit of a Driver or profile, or nil if no volume needs what the edit takes away.
func awaitEdit(blockingVolumes consumers.List, field, change string) *kit.Wait {
	wait := blockingVolumes.WaitToEdit(field, change)
	if wait != nil {
		wait.Remedy = advice.Do("revert the edit, " + orForce)
	}
	return wait
}

// reportWithDeletion makes kit report the status during a deletion too, so that the user sees which volumes block it.
func reportWithDeletion() kit.Report {
	report := kit.DefaultReport()
	report.Teardown = true
	return report
}
