package mon

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// readPVCs reads the PVCs of the mons that are being placed or are unschedulable. It sets observed.MissingPVCs to those that are
// missing and can safely be recreated, and observed.EmptyPVCs to those that cannot hold a store yet. It also marks a mon whose
// empty PVC was made from an earlier template: a PVC is immutable, so a wrong StorageClass can only be corrected by deleting it.
func (c *Controller) readPVCs(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	for _, id := range slices.Sorted(maps.Keys(observed.State.Mons)) {
		mon := observed.State.Mons[id]
		placing := mon.Canary.Exists && !mon.Established()
		pending := mon.Listed && mon.Unschedulable && !mon.Skipped && !mon.Leaving

		// A listed mon may get a new, empty PVC only if the cluster does not need its store, and its pod checks the joined list.
		mayGetNewPVC := pending && observed.State.MayStartEmpty(id) && guardsEmptyPVC(observed.Deployments[id])
		if !placing && !mayGetNewPVC {
			continue
		}

		pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: spec.Name(id)})
		if err != nil {
			return fmt.Errorf("looking for the volume of mon %s: %w", id, err)
		}
		if pvc == nil {
			observed.MissingPVCs = append(observed.MissingPVCs, id)
			continue
		}

		// A PVC that was not created for this CephCluster may hold the store of an earlier cluster.
		version := pvc.Annotations[names.MonClaimAnnotation]
		createdForThisCluster := strings.HasPrefix(version, string(cl.UID)+"/")
		if pvc.DeletionTimestamp != nil || !createdForThisCluster {
			continue
		}

		// A PVC has no store if its mon is still being placed, or if the PVC was never bound and its mon has never joined.
		neverUsed := pvc.Spec.VolumeName == "" && observed.State.List.NeverJoined(id)
		if placing || neverUsed {
			observed.EmptyPVCs[id] = pvc
			observed.updateMon(id, func(mon *plan.Mon) {
				mon.OutdatedPVC = version != claimVersion(observed.Cluster, observed.claimFor(cl, observed.zoneOf(cl, id)))
			})
		}
	}
	return nil
}

// desiredPVC builds a mon's PVC.
func desiredPVC(cluster podspec.Cluster, mon spec.Mon, user podspec.User) *corev1.PersistentVolumeClaim {
	pvc := spec.Claim(cluster, mon)
	pvc.Annotations = labels.Merge(labels.Set(user.Annotations), pvc.Annotations)
	pvc.Annotations = labels.Merge(pvc.Annotations, labels.Set{names.MonClaimAnnotation: claimVersion(cluster, mon.Claim)})
	return pvc
}

// claimVersion returns the value of names.MonClaimAnnotation, which says for which CephCluster and from which template a PVC
// was created. template may be nil.
func claimVersion(cluster podspec.Cluster, template *cephv1.VolumeClaimTemplate) string {
	text, _ := json.Marshal(template) //nolint:errchkjson // it was decoded from JSON
	return string(cluster.Owner.UID) + "/" + names.Hash(string(text))
}

// guardsEmptyPVC reports whether a mon uses a PVC and checks the joined list before creating a
// store on it. A previous operator's pods do not check.
func guardsEmptyPVC(deployment *appsv1.Deployment) bool {
	if deployment == nil {
		return false
	}

	pod := deployment.Spec.Template.Spec
	isDataPVC := func(v corev1.Volume) bool { return v.Name == podspec.VolumeData && v.PersistentVolumeClaim != nil }
	isJoinedFlag := func(arg string) bool { return strings.HasPrefix(arg, spec.JoinedFlag) }
	checksJoined := func(c corev1.Container) bool {
		return c.Name == spec.StoreContainer && slices.ContainsFunc(slices.Concat(c.Command, c.Args), isJoinedFlag)
	}
	return slices.ContainsFunc(pod.Volumes, isDataPVC) && slices.ContainsFunc(pod.InitContainers, checksJoined)
}
