package osd

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// readVolumes reads, live, the PersistentVolumes whose devices the due nodes must leave alone.
func (c *Provisioner) readVolumes(ctx context.Context, due []string, nodes []corev1.Node) (map[string][]wire.PersistentVolume, error) {
	if len(due) == 0 {
		return nil, nil
	}
	isDue := sets.New(due...)
	attached := map[string][]storagev1.VolumeAttachment{}
	attachedNames := sets.New[string]()
	err := kube.Each(ctx, c.Live, &storagev1.VolumeAttachmentList{}, func(a *storagev1.VolumeAttachment) {
		if isDue.Has(a.Spec.NodeName) {
			attached[a.Spec.NodeName] = append(attached[a.Spec.NodeName], *a)
			attachedNames.Insert(scan.VolumeName(a))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing VolumeAttachments: %w", err)
	}
	var pvs []corev1.PersistentVolume
	err = kube.Each(ctx, c.Live, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if attachedNames.Has(pv.Name) || scan.NeedsNoAttachment(pv) {
			pvs = append(pvs, *pv)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}
	volumes := map[string][]wire.PersistentVolume{}
	for i := range nodes {
		if n := &nodes[i]; isDue.Has(n.Name) {
			volumes[n.Name] = scan.VolumesOn(n, pvs, attached[n.Name])
		}
	}
	return volumes, nil
}
