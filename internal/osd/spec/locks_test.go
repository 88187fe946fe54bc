package spec

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Every container that runs LVM commands must mount the host's lock directory, or its commands would not exclude the host's.
func TestPodsShareTheHostsLVMLocks(t *testing.T) {
	prepare := Job(podspec.Cluster{}, Prepare{})
	replace := NodeJobOf(podspec.Cluster{}, NodeJob{Command: "replace"})
	osd := Deployment(podspec.Cluster{}, OSD{Record: wire.OSD{Mode: "lvm"}}, podspec.User{})

	podOfContainer := map[string]corev1.PodSpec{"provision": prepare.Spec.Template.Spec, "replace": replace.Spec.Template.Spec, "activate": osd.Spec.Template.Spec}
	for name, pod := range podOfContainer {
		containers := slices.Concat(pod.InitContainers, pod.Containers)
		container := containers[slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == name })]

		shared := false
		for _, mount := range container.VolumeMounts {
			volume := pod.Volumes[slices.IndexFunc(pod.Volumes, func(volume corev1.Volume) bool { return volume.Name == mount.Name })]
			if mount.MountPath == wire.LVMLockDir {
				shared = !mount.ReadOnly && volume.HostPath != nil && volume.HostPath.Path == "/run/lock/lvm"
			}
		}
		if !shared {
			t.Errorf("the container %s cannot write to the host's LVM locks", name)
		}
	}
}
