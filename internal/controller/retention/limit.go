package retention

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// A StorageClass limits the total size of the deleted volumes that one namespace may keep. Once the limit is reached, further
// volumes get no protection, but no protection ends. So a namespace's deleted volumes exceed the limit by at most what the
// namespace had in use at one time, which its ResourceQuota bounds.

// minCapacity is the least size, 1Gi, that a volume counts as. This also limits the number of volumes.
const minCapacity = 1 << 30

var limitRemedy = advice.Do("raise " + names.KeepDeletedLimitAnnotation + " on the StorageClass, or wait for an expiry").
	Then("to give up the data of a deleted PVC now, purge its volume").Guide("guides/undelete.md#remove-a-volume-early-or-keep-it-longer")

// namespacesAtLimit returns the namespaces whose deleted volumes of a class have reached its limit.
func namespacesAtLimit(ctx context.Context, cache client.Reader, class *storagev1.StorageClass) (sets.Set[string], error) {
	deleted, err := kube.List(ctx, cache, &corev1.PersistentVolumeList{}, client.HasLabels{names.DeletedPVCLabel}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, err
	}

	limit, _ := volumes.KeptLimit(class) // Report shows an invalid limit

	// The sums are floats, because tenants choose the sizes, and could make integers overflow.
	kept := map[string]float64{}
	full := sets.New[string]()
	for i := range deleted.Items {
		pv := &deleted.Items[i]
		if pv.Spec.StorageClassName != class.Name || !volumes.Temporary(pv) {
			continue
		}

		namespace := pv.Spec.ClaimRef.Namespace
		kept[namespace] += max(pv.Spec.Capacity.Storage().AsApproximateFloat64(), minCapacity)
		if kept[namespace] >= limit {
			full.Insert(namespace)
		}
	}
	return full, nil
}
