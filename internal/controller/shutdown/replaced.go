package shutdown

import (
	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// inReplacement reports whether the operator has begun to replace the OSD of a Deployment, and the new OSD is not up yet.
func inReplacement(obj client.Object) bool {
	accepted, ok := spec.AcceptedOf(obj.GetAnnotations())
	replacing := ok && accepted.Operation == spec.Replace
	return replacing || obj.GetAnnotations()[names.ReplacedAnnotation] != ""
}

// undrainedOSDs names the OSDs that a replacement has stopped, or is about to stop, without moving their data away first. Their
// data does not fit on the other OSDs, so Ceph must not mark them out. replacing holds the Deployments that are inReplacement.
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

		// The OSD is about to be stopped if it is replaced in place, and the user has agreed to run with one copy fewer.
		accepted, _ := spec.AcceptedOf(deployment.Annotations)
		aboutToStop := accepted.InPlace && spec.ConsentOf(deployment.Annotations, id) == spec.OneCopyFewer

		// The flag lasts as long as the replacement, even if the OSD is scaled up again: its disk may have been pulled.
		hold, recorded := s.Changes.NoOut[ceph.OSDName(id)]
		alreadyFlagged := recorded && hold.Released.IsZero()

		if aboutToStop || replicas(deployment) == 0 || alreadyFlagged {
			undrained = append(undrained, ceph.OSDName(id))
		}
	}
	return undrained
}
