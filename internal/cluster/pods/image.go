package pods

import (
	"cmp"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// ImageIsDefault reports whether spec.cephVersion.image is the chart's default, and not an image that the user chose.
func ImageIsDefault(cl *cephv1.CephCluster) bool {
	image, ok := cl.Annotations[names.DefaultImageAnnotation]
	return ok && image == cl.Spec.CephVersion.Image
}

// DesiredImage returns the Ceph image that the cluster should run: spec.cephVersion.image, unless
// that is only a default and the cluster already runs another.
func DesiredImage(cl *cephv1.CephCluster) string {
	if ImageIsDefault(cl) {
		return cmp.Or(Accepted(cl).Image, cl.Spec.CephVersion.Image)
	}
	return cl.Spec.CephVersion.Image
}

// KnownDefects warns of the defects of the Ceph versions that a cluster uses.
func KnownDefects(cl *cephv1.CephCluster) []string { return release.KnownDefects(VersionsInUse(cl)...) }

// VersionsInUse returns the Ceph versions in a CephCluster's status: status.version, which the operator has accepted for
// the cluster, and the versions that daemons run.
func VersionsInUse(cl *cephv1.CephCluster) (versions []release.Version) {
	if cl.Status.CephVersion != nil {
		accepted, _ := release.ParseLabel(cl.Status.CephVersion.Version) // an unknown version has no defects
		versions = append(versions, accepted)
	}
	if s := cl.Status.CephStatus; s != nil && s.Versions != nil {
		versions = append(versions, release.RunningOf(map[string]map[string]int{"all": s.Versions.Overall}).Versions()...)
	}
	return versions
}

// ServedVersion returns the Ceph version whose commands all mons and mgrs understand. accepted is the cluster's version as
// a label, such as "19.2.3-0". During an upgrade, the result is instead the oldest version that a mon or mgr still runs.
// cl may be nil.
func ServedVersion(cl *cephv1.CephCluster, accepted string) release.Version {
	oldest, _ := release.ParseLabel(accepted)
	if cl == nil || cl.Status.CephStatus == nil || cl.Status.CephStatus.Versions == nil {
		return oldest
	}

	running := cl.Status.CephStatus.Versions
	for _, version := range release.RunningOf(map[string]map[string]int{"mon": running.Mon, "mgr": running.Mgr}).Versions() {
		if !version.IsZero() && version.Compare(oldest) < 0 {
			oldest = version
		}
	}
	return oldest
}

// Accepted returns the image and the version that the cluster has accepted. Both are empty before the first one.
func Accepted(cl *cephv1.CephCluster) cephv1.ClusterVersion {
	return ptr.Deref(cl.Status.CephVersion, cephv1.ClusterVersion{})
}
