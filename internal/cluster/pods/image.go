package pods

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// ImageIsDefault reports whether spec.cephVersion.image is only the chart's default.
func ImageIsDefault(cl *cephv1.CephCluster) bool {
	image, ok := cl.Annotations[names.DefaultImageAnnotation]
	return ok && image == cl.Spec.CephVersion.Image
}

// DesiredImage returns the Ceph image that the cluster should run: spec.cephVersion.image, unless
// that is only a default and the cluster already runs another.
func DesiredImage(cl *cephv1.CephCluster) string {
	if v := cl.Status.CephVersion; v != nil && v.Image != "" && ImageIsDefault(cl) {
		return v.Image
	}
	return cl.Spec.CephVersion.Image
}
