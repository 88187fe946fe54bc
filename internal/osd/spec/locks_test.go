package spec

import (
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

func TestPodsShareTheHostsLVMLocks(t *testing.T) {
	prepare, prepareErr := Job(podspec.Cluster{}, Prepare{})
	replace, replaceErr := NodeJobOf(podspec.Cluster{}, NodeJob{Command: "replace"})
	if err := errors.Join(prepareErr, replaceErr); err != nil {
		t.Fatal(err)
	}
	osd := Deployment(podspec.Cluster{}, OSD{Record: wire.OSD{Mode: "lvm"}}, podspec.User{})
	pods := map[string]corev1.PodSpec{"provision": prepare.Spec.Template.Spec, "replace": replace.Spec.Template.Spec, "activate": osd.Spec.Template.Spec}
	for name, pod := range pods {
		containers := slices.Concat(pod.InitContainers, pod.Containers)
		container := containers[slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == name })]
		shared := false
		for _, m := range container.VolumeMounts {
			v := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
			if m.MountPath == wire.LVMLockDir {
				shared = !m.ReadOnly && v.HostPath != nil && v.HostPath.Path == "/run/lock/lvm"
			}
		}
		if !shared {
			t.Errorf("the container %s cannot write to the host's LVM locks", name)
		}
	}
}
