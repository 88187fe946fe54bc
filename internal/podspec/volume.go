package podspec

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
)

// GatewaySockets is the host directory with a directory of admin sockets for each object store. It is apart from the sockets
// of other daemons, because gateways serve untrusted clients, and an admin socket gives control of its daemon without a key.
func (c Cluster) GatewaySockets() string { return c.DataDir + "/" + c.Namespace + "/gateway-sockets" }

// Volumes returns the volumes common to all daemons.
func Volumes(cluster Cluster, daemon Daemon) []corev1.Volume {
	host := func(name, path string) corev1.Volume {
		return corev1.Volume{
			Name:     name,
			HostPath: &corev1.HostPathVolumeSource{Path: path, Type: new(corev1.HostPathDirectoryOrCreate)},
		}
	}

	sockets := cluster.DataDir + "/exporter"
	if daemon.Type == names.RGW {
		sockets = cluster.GatewaySockets() + "/" + daemon.ID
	}

	volumes := []corev1.Volume{
		ConfigVolume(),
		{Name: VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}},
		host(VolumeSockets, sockets),
		host(VolumeLog, cluster.DataDir+"/"+cluster.Namespace+"/log"),
		host(VolumeCrash, cluster.DataDir+"/"+cluster.Namespace+"/crash"),
	}

	if daemon.Keyring != "" {
		volumes = append(volumes, KeyringVolume(daemon.Keyring))
	}
	if !daemon.Stateless {
		data := corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
		if daemon.Data != nil {
			data = *daemon.Data
		}
		volumes = append(volumes, corev1.Volume{Name: VolumeData, VolumeSource: data})
	}
	return volumes
}

// ConfigVolume is the user's ceph.conf.
func ConfigVolume() corev1.Volume {
	return corev1.Volume{Name: VolumeConfig, Projected: &corev1.ProjectedVolumeSource{
		DefaultMode: new(int32(0o644)),
		Sources: []corev1.VolumeProjection{{ConfigMap: &corev1.ConfigMapProjection{
			Name:  ConfigOverride,
			Items: []corev1.KeyToPath{{Key: "config", Path: "ceph.conf", Mode: new(int32(0o444))}},
		}}},
	}}
}

// KeyringVolume is a Secret with a keyring in it.
func KeyringVolume(secret string) corev1.Volume {
	return corev1.Volume{
		Name:   VolumeKeyring,
		Secret: &corev1.SecretVolumeSource{SecretName: secret, DefaultMode: new(int32(0o444))},
	}
}

// Mounts returns the volume mounts of a daemon's containers.
func Mounts(daemon Daemon) []corev1.VolumeMount {
	mounts := []corev1.VolumeMount{
		{Name: VolumeConfig, MountPath: "/etc/ceph", ReadOnly: true},
		{Name: VolumeBin, MountPath: "/castellan", ReadOnly: true},
		{Name: VolumeSockets, MountPath: "/run/ceph"},
		{Name: VolumeLog, MountPath: logDir},
		{Name: VolumeCrash, MountPath: "/var/lib/ceph/crash"},
	}
	if daemon.Keyring != "" {
		mounts = append(mounts, corev1.VolumeMount{Name: VolumeKeyring, MountPath: "/etc/ceph/keyring-store/", ReadOnly: true})
	}
	if !daemon.Stateless {
		mounts = append(mounts, corev1.VolumeMount{Name: VolumeData, MountPath: daemon.DataDir(), SubPath: daemon.DataSubPath})
	}
	return mounts
}
