package volumes

import (
	"fmt"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/castellan-storage/castellan/internal/names"
)

const (
	defaultKeptLimit = 100 << 30 // 100Gi
	leastKeptLimit   = 1 << 30
)

// KeptLimit returns names.KeepDeletedLimitAnnotation of a class of volumes or buckets, in bytes. With an error, it returns
// the default.
func KeptLimit(class *storagev1.StorageClass) (float64, error) {
	text, set := class.Annotations[names.KeepDeletedLimitAnnotation]
	if !set {
		return defaultKeptLimit, nil
	}

	limit, err := resource.ParseQuantity(text)
	if err != nil || limit.AsApproximateFloat64() < leastKeptLimit {
		return defaultKeptLimit, fmt.Errorf("%.20q is not a size of at least 1Gi", text)
	}
	return limit.AsApproximateFloat64(), nil
}
