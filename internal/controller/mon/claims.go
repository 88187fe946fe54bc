package mon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/mon/spec"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// claims finds mons that are unschedulable because their PVC was deleted and that can safely start
// on an empty volume.
func (c *Controller) claims(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	for _, id := range observed.State.List.IDs() {
		if m := observed.State.Mons[id]; !observed.Unschedulable[id] || m.Skipped || m.Leaving {
			continue
		}
		safeOnEmptyVolume := observed.State.MayStartEmpty(id) && guardsEmptyPVC(observed.Live[id])
		if !safeOnEmptyVolume {
			continue
		}
		found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: spec.Name(id)}, &corev1.PersistentVolumeClaim{})
		if err != nil {
			return fmt.Errorf("looking for the volume of mon %s: %w", id, err)
		}
		if !found {
			observed.MissingPVCs = append(observed.MissingPVCs, id)
		}
	}
	return nil
}

// guardsEmptyPVC reports whether a mon uses a PVC and checks the joined list before creating a
// store on it. A previous operator's pods do not check.
func guardsEmptyPVC(d *appsv1.Deployment) bool {
	if d == nil {
		return false
	}
	pod := d.Spec.Template.Spec
	isDataPVC := func(v corev1.Volume) bool { return v.Name == podspec.VolumeData && v.PersistentVolumeClaim != nil }
	isJoinedFlag := func(arg string) bool { return strings.HasPrefix(arg, spec.JoinedFlag) }
	checksJoined := func(c corev1.Container) bool {
		return c.Name == spec.StoreContainer && slices.ContainsFunc(slices.Concat(c.Command, c.Args), isJoinedFlag)
	}
	return slices.ContainsFunc(pod.Volumes, isDataPVC) && slices.ContainsFunc(pod.InitContainers, checksJoined)
}
