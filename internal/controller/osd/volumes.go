package osd

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// volumes reads, live, the PersistentVolumes whose devices the due nodes must leave alone.
func (c *Provisioner) volumes(ctx context.Context, due []string, nodes []corev1.Node) (map[string][]wire.PersistentVolume, error) {
	if len(due) == 0 {
		return nil, nil
	}
	attachments, err := kube.List(ctx, c.Live, &storagev1.VolumeAttachmentList{})
	if err != nil {
		return nil, fmt.Errorf("listing VolumeAttachments: %w", err)
	}
	pvs, err := kube.List(ctx, c.Live, &corev1.PersistentVolumeList{})
	if err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}
	attached := map[string][]storagev1.VolumeAttachment{}
	for _, a := range attachments.Items {
		attached[a.Spec.NodeName] = append(attached[a.Spec.NodeName], a)
	}
	volumes := map[string][]wire.PersistentVolume{}
	for i := range nodes {
		if n := &nodes[i]; slices.Contains(due, n.Name) {
			volumes[n.Name] = scan.VolumesOn(n, pvs.Items, attached[n.Name])
		}
	}
	return volumes, nil
}
