package identity

import (
	"maps"

	"github.com/castellan-storage/castellan/internal/names"
)

// Restore says which parts of a cluster's restore are unfinished. It is recorded in annotations of the Secret rook-ceph-mon,
// and not on the CephCluster, which a GitOps tool may delete and apply again at any time.
type Restore struct {
	// Ceph is true until the restore has brought the mons back. No new CephCluster starts the cluster meanwhile.
	Ceph bool
	// Volumes is true until the old volumes and buckets have their PVCs and bucket claims again. No new volume or bucket is
	// created meanwhile.
	Volumes bool
}

// RestoreOf reads the annotations of the Secret.
func RestoreOf(annotations map[string]string) Restore {
	return Restore{Ceph: annotations[names.RestoringCephAnnotation] != "", Volumes: annotations[names.RestoringVolumesAnnotation] != ""}
}

// Annotate returns a copy of the Secret's annotations that records r.
func (r Restore) Annotate(annotations map[string]string) map[string]string {
	result := map[string]string{}
	maps.Copy(result, annotations)
	for key, unfinished := range map[string]bool{names.RestoringCephAnnotation: r.Ceph, names.RestoringVolumesAnnotation: r.Volumes} {
		delete(result, key)
		if unfinished {
			result[key] = "true"
		}
	}
	return result
}
