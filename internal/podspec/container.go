package podspec

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Flags returns the command-line flags common to all daemons.
func Flags(cluster Cluster, daemon Daemon) []string {
	flags := []string{
		"--fsid=" + cluster.FSID,
		"--keyring=/etc/ceph/keyring-store/keyring",
		"--default-log-to-stderr=true",
		"--default-err-to-stderr=true",
		"--default-mon-cluster-log-to-stderr=true",
		"--default-log-stderr-prefix=debug ",
		"--default-log-to-file=false",
		"--default-mon-cluster-log-to-file=false",
		"--mon-host=$(ROOK_CEPH_MON_HOST)",
		"--mon-initial-members=$(ROOK_CEPH_MON_INITIAL_MEMBERS)",
		"--id=" + daemon.ID,
		"--setuser=ceph",
		"--setgroup=ceph",
	}
	return append(flags, BindFlags(cluster)...)
}

// BindFlags returns the flags that select the address families and connection modes.
func BindFlags(cluster Cluster) []string {
	flags := encryptionFlags(cluster)
	switch {
	case cluster.DualStack && cluster.Network.SelectPodIP && !cluster.IPv6:
		// This is a dual-stack cluster whose main family is IPv4. Peers use only a daemon's first address, and by default
		// that is the IPv6 one, even if it is "::".
		return append(flags, "--ms-bind-ipv4=true", "--ms-bind-ipv6=true", "--ms-bind-prefer-ipv4=true")
	case cluster.DualStack:
		return append(flags, "--ms-bind-ipv4=true", "--ms-bind-ipv6=true")
	case cluster.IPv6:
		return append(flags, "--ms-bind-ipv4=false", "--ms-bind-ipv6=true")
	}
	return flags
}

// Env returns the environment common to all daemons.
func Env(cluster Cluster) []corev1.EnvVar {
	env := []corev1.EnvVar{
		{Name: "CONTAINER_IMAGE", Value: cluster.CephImage},
		FieldEnv("POD_NAME", "metadata.name"),
		FieldEnv("POD_NAMESPACE", "metadata.namespace"),
		FieldEnv("NODE_NAME", "spec.nodeName"),
		resourceEnv("POD_MEMORY_LIMIT", "limits.memory"),
		resourceEnv("POD_MEMORY_REQUEST", "requests.memory"),
		resourceEnv("POD_CPU_LIMIT", "limits.cpu"),
		resourceEnv("POD_CPU_REQUEST", "requests.cpu"),
		{Name: "CEPH_USE_RANDOM_NONCE", Value: "true"},
	}
	if modes := cluster.Connections; modes != nil {
		// With the modes in the pod template, a change of them restarts the pod.
		env = append(env, corev1.EnvVar{
			Name:  "ROOK_MSGR2",
			Value: fmt.Sprintf("msgr2_%t_encryption_%t_compression_%t", modes.Msgr2, modes.Encryption, modes.Compression),
		})
	}
	return append(env, MonEnv()...)
}

// MonEnv returns the environment variables with the mon endpoints.
func MonEnv() []corev1.EnvVar {
	return []corev1.EnvVar{
		configEnv("ROOK_CEPH_MON_HOST", "mon_host"),
		configEnv("ROOK_CEPH_MON_INITIAL_MEMBERS", "mon_initial_members"),
	}
}

// FieldEnv is a variable from a field of the pod.
func FieldEnv(name, field string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: field}}}
}

func resourceEnv(name, res string) corev1.EnvVar {
	return corev1.EnvVar{
		Name:      name,
		ValueFrom: &corev1.EnvVarSource{ResourceFieldRef: &corev1.ResourceFieldSelector{Resource: res, Divisor: resource.MustParse("0")}},
	}
}

func configEnv(name, key string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
		Name: "rook-ceph-config", Key: key,
	}}}
}

// CopyBin is the init container that puts castellan-node into the pod.
func CopyBin(c Cluster) corev1.Container {
	return corev1.Container{
		Name: "copy-castellan-node", Image: c.NodeImage, ImagePullPolicy: c.OwnPullPolicy,
		Command:         []string{"castellan-node", "copy", "/castellan"},
		VolumeMounts:    []corev1.VolumeMount{{Name: VolumeBin, MountPath: "/castellan"}},
		SecurityContext: RestrictedSecurityContext(c),
	}
}

// SharedDirs returns the directories in a pod that the daemons of a node share, and that must belong to the ceph user.
func SharedDirs() []string { return []string{logDir, "/var/lib/ceph/crash", "/run/ceph"} }

// ExecCommand returns the command of a daemon that needs no preparation. Every daemon starts through
// castellan-node, which raises its limit of open files.
func ExecCommand(program string) []string { return []string{Bin, "exec", program} }

// ChownCommand returns a command line that chowns the daemon's directories to the ceph user and
// then execs command, if any. It needs ChownSecurityContext.
func ChownCommand(d Daemon, command ...string) (name, args []string) {
	args = append([]string{"chown"}, SharedDirs()...)
	if !d.Stateless {
		args = append(args, d.DataDir())
	}
	if len(command) > 0 {
		args = append(append(args, "--"), command...)
	}
	return []string{Bin}, args
}

// Prepare returns the init container that chowns the daemon's directories to the ceph user and
// then runs command, if any.
func Prepare(c Cluster, d Daemon, name string, command ...string) corev1.Container {
	bin, args := ChownCommand(d, command...)
	return corev1.Container{
		Name: name, Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: bin, Args: args,
		Env: Env(c), VolumeMounts: Mounts(d), SecurityContext: ChownSecurityContext(c),
	}
}
