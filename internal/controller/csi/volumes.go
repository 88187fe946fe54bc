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

// forceHint ends the remedy of a change that waits for volumes. Forcing it destroys no data.
const forceHint = "or set the annotation " + names.ForceDeletionAnnotation + "=true to go on, after which they cannot be mounted"

// volumeFinder finds the PersistentVolumes that a deletion or an edit of a CSI resource would make unusable. It reads them
// live, and only while there is such a change.
type volumeFinder struct{ cache, live client.Reader }

// inNamespace returns the matching volumes that depend on the configuration of a namespace. Those of a Driver in another
// namespace use that namespace's.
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

// ofProfile returns the volumes that need the record of a profile as it is published: all of its volumes if the profile
// is deleted, and otherwise those that an edit would send to another place in Ceph.
func (f volumeFinder) ofProfile(ctx context.Context, profile *csiv1.ClientProfile, files store.Files) (consumers.List, error) {
	published, found, _ := files.Config.Get(profile.Name) // an unreadable record serves no volume
	moved := plan.MovedDrivers(published, profile)
	deleted := profile.DeletionTimestamp != nil
	editedByUser := len(moved) > 0 && !isGenerated(profile)
	if !found || child.Forced(profile) || (!deleted && !editedByUser) {
		return nil, nil
	}

	mappings, _ := clusterconfig.ParseMappings(files.Mapping) // the drivers cannot use an unreadable file either
	return f.inNamespace(ctx, profile.Namespace, func(volume plan.Volume) bool {
		return volume.Reaches(profile.Name, mappings) && (deleted || slices.Contains(moved, volume.Driver))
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
func awaitDeletion(needing consumers.List) *kit.Wait {
	return needing.Blockers().Wait("delete them, " + forceHint)
}

// awaitEdit returns the wait of an edit of a Driver or profile, or nil if no volume needs what the edit takes away.
func awaitEdit(needing consumers.List, field, change string) *kit.Wait {
	wait := needing.WaitToEdit(field, change)
	if wait != nil {
		wait.Hint = "revert the edit, " + forceHint
	}
	return wait
}

// reportWithDeletion is the report of the kinds whose deletion waits for volumes.
func reportWithDeletion() kit.Report {
	report := kit.DefaultReport()
	report.Teardown = true
	return report
}
