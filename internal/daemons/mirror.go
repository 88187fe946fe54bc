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
// data. daemon needs Type, ID, Name, KeyringVersion and PartOf.
func Mirror(cluster access.Cluster, daemon podspec.Daemon, user cephx.User, settings podspec.User, program string) *appsv1.Deployment {
	inputs := cluster.Pods
	daemon.Keyring = user.Secret
	daemon.Stateless = true
	daemon.LogName = "ceph-" + user.Entity + ".log"

	commandLine := slices.Concat([]string{program}, podspec.Flags(inputs, daemon), []string{"--foreground", "--name=" + user.Entity})
	command, args := podspec.ChownCommand(daemon, commandLine...)
	pod := corev1.PodSpec{
		InitContainers: []corev1.Container{podspec.CopyBin(inputs)},
		Containers: []corev1.Container{{
			Name: daemon.Type.Row().Container, Image: inputs.CephImage, ImagePullPolicy: inputs.PullPolicy, Command: command, Args: args,
			Env:          podspec.Env(inputs),
			VolumeMounts: podspec.Mounts(daemon), WorkingDir: "/var/log/ceph", Resources: settings.Resources,
			SecurityContext: podspec.ChownSecurityContext(inputs),
		}},
		Volumes: podspec.Volumes(inputs, daemon),
	}

	podspec.Place(&pod, settings.Placement)
	podspec.AddAntiAffinity(&pod, map[string]string{"app": daemon.Type.App()}, corev1.LabelHostname, false)
	podspec.AddUnreachableToleration(&pod, inputs)

	deployment := podspec.Deployment(inputs, daemon, pod, settings)

	// The selector is Rook's, but without the user's labels. A selector is immutable, so those could never be edited.
	deployment.Spec.Selector.MatchLabels = podspec.Labels(inputs, daemon)
	return deployment
}
