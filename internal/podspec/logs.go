package podspec

import (
	"cmp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

const logDir = "/var/log/ceph"

// LogPath is the daemon's log file in its pod. The directory is shared with all
// daemons of the cluster on the node, so it names one file and never a pattern:
// "osd.1*" would also be that of osd.10.
func (d Daemon) LogPath() string {
	return logDir + "/" + cmp.Or(d.LogName, "ceph-"+d.Type.Label()+"."+d.ID+".log")
}

// addLogCollector adds the sidecar that rotates the daemon's log file. It tells
// the daemon to reopen the file through its admin socket, so it needs no view of
// the daemon's processes.
func addLogCollector(pod *corev1.PodSpec, cluster Cluster, daemon Daemon) {
	args := []string{"rotate-logs", daemon.Type.Label(), daemon.ID, "--file", daemon.LogPath(), "--period", cluster.LogCollector.Periodicity}
	// In bytes: castellan-node does not know Kubernetes' quantities.
	size, err := resource.ParseQuantity(cluster.LogCollector.MaxSize)
	if err == nil && size.Value() > 0 {
		args = append(args, "--max-size", strconv.FormatInt(size.Value(), 10))
	}

	pod.Containers = append(pod.Containers, corev1.Container{
		Name: "log-collector", Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: []string{Bin}, Args: args,
		Resources: cluster.LogCollector.Resources, SecurityContext: ConfinedSecurityContext(cluster),
		VolumeMounts: []corev1.VolumeMount{
			{Name: VolumeBin, MountPath: "/castellan", ReadOnly: true},
			{Name: VolumeLog, MountPath: logDir},
			{Name: VolumeSockets, MountPath: "/run/ceph"},
		},
	})
}
