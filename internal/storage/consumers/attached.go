package consumers

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Claims returns the PVCs of the cluster's volumes, by the name of the PersistentVolume. An unbound volume has the zero key.
func (r Resolver) Claims(ctx context.Context) (map[string]kit.Key, error) {
	routes, err := r.routes(ctx)
	if err != nil {
		return nil, err
	}

	claims := map[string]kit.Key{}
	err = volumes.Each(ctx, r.Live, func(pv *corev1.PersistentVolume) {
		consumer := Consumer{places: routes.placesOf(pv)}
		if !consumer.Uses(Cluster()) {
			return
		}
		ref := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
		claims[pv.Name] = kit.Key{Namespace: ref.Namespace, Name: ref.Name}
	})
	return claims, err
}

// Attached returns a sorted description of the cluster's volumes that are attached to a node, such as "PVC shop/data on n1".
// It reads VolumeAttachments, and so misses the volumes of a driver without attachRequired.
func (r Resolver) Attached(ctx context.Context) (found []string, err error) {
	claims, err := r.Claims(ctx)
	if err != nil {
		return nil, err
	}

	err = kube.Each(ctx, r.Live, &storagev1.VolumeAttachmentList{}, func(attachment *storagev1.VolumeAttachment) {
		name := ptr.Deref(attachment.Spec.Source.PersistentVolumeName, "")
		claim, inThisCluster := claims[name]
		if !inThisCluster {
			return
		}
		if claim.Name != "" {
			name = "PVC " + claim.String()
		}
		found = append(found, name+" on "+attachment.Spec.NodeName)
	})
	if err != nil {
		return nil, fmt.Errorf("listing VolumeAttachments: %w", err)
	}

	slices.Sort(found)
	return found, nil
}
