package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// findUnknownKeys returns the warnings about the unknown keys of the objects on which users set keys, and which have no
// condition of ours to show them. No tenant can edit any of these objects.
func (c *Controller) findUnknownKeys(ctx context.Context, namespace string) (warnings []cephv1.Problem, _ error) {
	inCluster := client.InNamespace(namespace)
	lists := map[client.ObjectList][]client.ListOption{
		&appsv1.DeploymentList{}:            {inCluster},
		&corev1.PersistentVolumeClaimList{}: {inCluster, client.HasLabels{names.OwnedLabel}},
		&corev1.SecretList{}:                {inCluster, client.HasLabels{names.KMSLabel}},
		&corev1.NodeList{}:                  nil,
		&storagev1.StorageClassList{}:       nil,
	}
	if c.RetainsVolumes {
		lists[&corev1.PersistentVolumeList{}] = []client.ListOption{client.HasLabels{names.DeletedPVCLabel}}
	}

	for list, options := range lists {
		if err := c.Cache.List(ctx, list, append(options, client.UnsafeDisableDeepCopy)...); err != nil {
			return nil, fmt.Errorf("looking for unknown annotations and labels: %w", err)
		}
		_ = meta.EachListItem(list, func(item runtime.Object) error { // it fails only for what is no list
			warnings = append(warnings, kit.UnknownKeys(item.(kit.Object))...)
			return nil
		})
	}

	slices.SortFunc(warnings, func(a, b cephv1.Problem) int { return strings.Compare(a.Message, b.Message) })
	return warnings, nil
}
