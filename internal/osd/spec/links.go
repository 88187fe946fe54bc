package spec

import (
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// mountLinks lets a pod follow the symbolic links, such as /mnt/disks/a, by which local PersistentVolumes name their devices.
// It returns a volume and a mount for each directory of such links, and replaces *pvs with a copy that has the paths inside
// the pod. Paths under /dev need neither, because the pod mounts /dev.
func mountLinks(pvs *[]wire.PersistentVolume) (volumes []corev1.Volume, mounts []corev1.VolumeMount) {
	*pvs = slices.Clone(*pvs)
	for i, pv := range *pvs {
		if pv.Path == "" || strings.HasPrefix(pv.Path, "/dev/") {
			continue
		}

		dir := path.Dir(pv.Path)
		mountIndex := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.HostPath.Path == dir })
		if mountIndex < 0 {
			mountIndex = len(volumes)
			name := "local-volumes-" + strconv.Itoa(mountIndex)
			volumes = append(volumes, corev1.Volume{Name: name, HostPath: &corev1.HostPathVolumeSource{Path: dir}})
			mounts = append(mounts, corev1.VolumeMount{Name: name, MountPath: "/" + name, ReadOnly: true})
		}
		(*pvs)[i].Path = path.Join(mounts[mountIndex].MountPath, path.Base(pv.Path))
	}
	return volumes, mounts
}
