package shutdown

import (
	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// inReplacement reports whether the replacement of an OSD has been accepted, and its new OSD is not up yet.
func inReplacement(obj client.Object) bool {
	accepted, ok := spec.AcceptedOf(obj.GetAnnotations())
	replacing := ok && accepted.Operation == spec.Replace
	return replacing || obj.GetAnnotations()[names.ReplacedAnnotation] != ""
}

// undrainedOSDs names those of the OSDs in a replacement that it has stopped without a drain, or is about to. Their data
// does not fit on the other OSDs, so Ceph must not mark them out.
//
// An OSD that has only died gets no flag. Whatever redundancy Ceph can restore for it is welcome.
func (s cephState) undrainedOSDs(replacing []appsv1.Deployment) (undrained []string) {
	for i := range replacing {
		deployment := &replacing[i]
		id, err := spec.IDOf(deployment)
		osd, _ := s.OSDs.Find(id)
		if err != nil || !bool(osd.In) {
			continue
		}

		accepted, _ := spec.AcceptedOf(deployment.Annotations)
		aboutToStop := accepted.InPlace && spec.ConsentOf(deployment.Annotations, id) == spec.OneCopyFewer

		// The flag lasts as long as the replacement, even if the OSD is scaled up again: its disk may have been pulled.
		hold, recorded := s.Changes.NoOut[ceph.OSDName(id)]
		held := recorded && hold.Released.IsZero()

		if aboutToStop || replicas(deployment) == 0 || held {
			undrained = append(undrained, ceph.OSDName(id))
		}
	}
	return undrained
}
