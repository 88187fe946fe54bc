package spec

import (
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// mountLinks lets a prepare pod follow the links that local PersistentVolumes name, such as
// /mnt/disks/a. It returns the mounts of their directories and changes the paths in pvs to match.
func mountLinks(pvs *[]wire.PersistentVolume) (volumes []corev1.Volume, mounts []corev1.VolumeMount) {
	*pvs = slices.Clone(*pvs)
	for i, pv := range *pvs {
		if pv.Path == "" || strings.HasPrefix(pv.Path, "/dev/") {
			continue
		}

		dir := path.Dir(pv.Path)
		j := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.HostPath.Path == dir })
		if j < 0 {
			j = len(volumes)
			name := "local-volumes-" + strconv.Itoa(j)
			volumes = append(volumes, corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: dir}}})
			mounts = append(mounts, corev1.VolumeMount{Name: name, MountPath: "/" + name, ReadOnly: true})
		}
		(*pvs)[i].Path = path.Join(mounts[j].MountPath, path.Base(pv.Path))
	}
	return volumes, mounts
}
