package pods

import cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"

// DefaultImageAnnotation on a CephCluster holds a Ceph image that the Helm chart chose because the
// user set none. Under "helm template" the chart cannot tell that a cluster exists, so the operator
// keeps a new default from upgrading it.
const DefaultImageAnnotation = "castellan.ceph.io/default-image"

// ImageIsDefault reports whether spec.cephVersion.image is only the chart's default.
func ImageIsDefault(cl *cephv1.CephCluster) bool {
	image, ok := cl.Annotations[DefaultImageAnnotation]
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
