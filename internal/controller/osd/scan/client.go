package scan

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ReadVolumes reads the PersistentVolumes whose devices the due nodes must leave alone.
func ReadVolumes(ctx context.Context, live client.Reader, due []string, nodes []corev1.Node) (map[string][]wire.PersistentVolume, error) {
	if len(due) == 0 {
		return nil, nil
	}
	isDue := sets.New(due...)
	attached := map[string][]storagev1.VolumeAttachment{}
	attachedNames := sets.New[string]()
	err := kube.Each(ctx, live, &storagev1.VolumeAttachmentList{}, func(a *storagev1.VolumeAttachment) {
		if isDue.Has(a.Spec.NodeName) {
			attached[a.Spec.NodeName] = append(attached[a.Spec.NodeName], *a)
			attachedNames.Insert(VolumeName(a))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing VolumeAttachments: %w", err)
	}
	var pvs []corev1.PersistentVolume
	err = kube.Each(ctx, live, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if attachedNames.Has(pv.Name) || NeedsNoAttachment(pv) {
			pvs = append(pvs, *pv)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}
	volumes := map[string][]wire.PersistentVolume{}
	for i := range nodes {
		if n := &nodes[i]; isDue.Has(n.Name) {
			volumes[n.Name] = VolumesOn(n, pvs, attached[n.Name])
		}
	}
	return volumes, nil
}
