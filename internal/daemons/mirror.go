package daemons

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Mirror builds the Deployment of a mirror daemon, which runs program as a client of Ceph and keeps no
// data. d needs Type, ID, Name, KeyringVersion and PartOf.
func Mirror(cluster access.Cluster, d podspec.Daemon, user cephx.User, u podspec.User, program string, flags ...string) *appsv1.Deployment {
	c := cluster.Pods
	d.Keyring = user.Secret
	d.Stateless = true
	d.LogName = "ceph-" + user.Entity + ".log"
	command, args := podspec.ChownCommand(d, slices.Concat([]string{program}, podspec.Flags(c, d), []string{"--foreground", "--name=" + user.Entity}, flags)...)
	pod := corev1.PodSpec{
		InitContainers: []corev1.Container{podspec.CopyBin(c)},
		Containers: []corev1.Container{{
			Name: d.Type.Row().Container, Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: command, Args: args, Env: podspec.Env(c),
			VolumeMounts: podspec.Mounts(d), WorkingDir: "/var/log/ceph", Resources: u.Resources, SecurityContext: podspec.ChownSecurityContext(c),
		}},
		Volumes: podspec.Volumes(c, d),
	}
	podspec.Place(&pod, u.Placement)
	podspec.AddAntiAffinity(&pod, map[string]string{"app": d.Type.App()}, corev1.LabelHostname, false)
	podspec.AddUnreachableToleration(&pod, c)
	dep := podspec.Deployment(c, d, pod, u)
	dep.Spec.Selector.MatchLabels = podspec.Labels(c, d) // as in Rook, but the user's labels stay editable
	return dep
}
