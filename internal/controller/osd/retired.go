package osd

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
)

// A replacement keeps the PVCs of an OSD that was not drained, because they may have the only copy of some data. Their volumes cost
// money, so this file reports them once Ceph has all its copies again.

// readRetiredPVCs sets observed.HasRetired and observed.Retired.
func (c *Provisioner) readRetiredPVCs(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *deviceset.Observed) error {
	// deviceset.Release leaves the label of the set, and removes the one that makes a PVC a member.
	list, err := kube.List(ctx, c.Cache, &corev1.PersistentVolumeClaimList{}, client.InNamespace(cl.Namespace), client.HasLabels{names.DeviceSetLabel})
	if err != nil {
		return fmt.Errorf("listing the PVCs of device sets: %w", err)
	}
	released := slices.DeleteFunc(list.Items, func(pvc corev1.PersistentVolumeClaim) bool {
		return pvc.Labels[names.DeviceSetPVCIDLabel] != "" || pvc.DeletionTimestamp != nil
	})
	observed.HasRetired = len(released) > 0
	if !observed.HasRetired {
		return nil
	}

	// Nothing is reported while Ceph does not answer.
	osdMap, mapErr := cephosd.Recent(ctx, cluster.Recent())
	stat, statErr := pg.New(cluster.Ceph).Stat(ctx)
	if mapErr == nil && statErr == nil && stat.AllClean() {
		observed.Retired = retiredPVCs(cl.Namespace, released, osdMap)
	}
	return nil
}

// retiredPVCs returns a warning for each former OSD of the cluster whose PVCs are among the released ones.
func retiredPVCs(namespace string, released []corev1.PersistentVolumeClaim, osdMap cephosd.Map) (problems []cephv1.Problem) {
	existing := sets.New[string]()
	for _, pvc := range released {
		existing.Insert(pvc.Name)
	}

	for i := range released {
		// A user can also take the PVC of a living OSD, or of another cluster's, out of its set.
		record, hasRecord := deviceset.LastRecordOf(&released[i])
		inCeph, _ := osdMap.Find(record.ID)
		if !hasRecord || record.UUID == "" || record.FSID != osdMap.FSID || inCeph.UUID == record.UUID {
			continue
		}

		var pvcs []string
		for _, name := range record.Volumes.All() {
			if existing.Has(name) {
				pvcs = append(pvcs, name)
			}
		}

		arguments := advice.List(pvcs, " ")
		problems = append(problems, cephv1.Problem{
			Reason: "UnusedPVCs", Severity: cephv1.Warning,
			Message: fmt.Sprintf("PVC %s of the former osd.%d is no longer used, and all PGs are clean without it", kit.Few(pvcs), record.ID),
			Remedy: advice.Do("delete it, and with it that OSD's outdated copies").Kubectl(namespace, "delete pvc %s", arguments).
				Then("or keep it without this warning").Kubectl(namespace, "label pvc %s %s-", arguments, names.DeviceSetLabel),
		})
	}
	return problems
}
