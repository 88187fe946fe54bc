// Package spec builds the crash collector and exporter Deployments, the crash pruner CronJob and
// the ServiceMonitors.
//
// It is pure and does not decide which nodes they run on.
package spec

import (
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Names of objects and labels, which must stay compatible with Rook.
const (
	CrashApp       = "rook-ceph-crashcollector"
	CrashSecret    = "rook-ceph-crash-collector-keyring"
	Pruner         = "rook-ceph-crashcollector-pruner"
	ExporterApp    = "rook-ceph-exporter"
	ExporterSecret = "rook-ceph-exporter-keyring"
	// NodeLabel on Deployments and pods is the name of the node that they serve.
	NodeLabel = "node_name"
	// ExporterPort is the name of the exporter's port.
	ExporterPort = "ceph-exporter-http-metrics"
)

// maxName leaves room for what Kubernetes appends to the names of pods.
const maxName = 235

// CrashUser returns the Ceph user that posts and prunes crash reports. Every Ceph node has its key.
func CrashUser() cephx.User {
	return cephx.User{Entity: "client.crash", Secret: CrashSecret, Caps: auth.Caps{
		"mon": "allow profile crash", "mgr": `allow profile crash, allow command "crash prune"`,
	}}
}

// ExporterUser returns the exporter's read-only Ceph user.
func ExporterUser() cephx.User {
	return cephx.User{Entity: "client.ceph-exporter", Secret: ExporterSecret, Caps: auth.Caps{
		"mon": "allow profile ceph-exporter", "mgr": "allow r", "osd": "allow r", "mds": "allow r",
	}}
}

// CrashName is the name of a node's crash collector.
func CrashName(node string) string { return names.Fit(CrashApp+"-%s", node, maxName) }

// ExporterName is the name of a node's exporter.
func ExporterName(node string) string { return names.Fit(ExporterApp+"-%s", node, maxName) }

// Place is the node that a node daemon runs on.
type Place struct {
	// Node is its name, Host its label kubernetes.io/hostname.
	Node, Host string
	// Tolerations are inherited from the Ceph pods on the node.
	Tolerations []corev1.Toleration
	// IdleSince is the time, in RFC 3339, since which no Ceph daemon of the cluster is on the node, or "".
	IdleSince string
}

// Exporter holds the ceph-exporter settings.
type Exporter struct {
	Port                     int32
	PrioLimit, PeriodSeconds int64
	HostNetwork              bool
}

// ExporterOf returns the exporter settings from the spec, with defaults.
func ExporterOf(monitoring *cephv1.MonitoringSpec, hostNetwork bool) Exporter {
	exporter := Exporter{Port: monitoring.EffectiveExporterPort(), PrioLimit: 5, PeriodSeconds: 5, HostNetwork: hostNetwork}
	if custom := monitoring.Exporter; custom != nil {
		exporter.PrioLimit = custom.PerfCountersPrioLimit
		if custom.StatsPeriodSeconds > 0 {
			exporter.PeriodSeconds = custom.StatsPeriodSeconds
		}
		exporter.HostNetwork = ptr.Deref(custom.HostNetwork, hostNetwork)
	}
	return exporter
}

const (
	crashKeyDir    = "/etc/ceph/crash-collector-keyring-store"
	exporterKeyDir = "/etc/ceph/exporter-keyring-store"
	// The admin sockets of gateways are mounted at gatewaysDir, apart from the other daemons' sockets. ceph-exporter reads
	// only one directory, so castellan-node links all sockets into linksDir.
	gatewaysDir = "/run/gateways"
	linksDir    = "/run/sockets"
)

// CrashCollector is the Deployment of a node's crash collector. castellan-node
// watches the directory, and starts Ceph's own tool only when there is a dump.
func CrashCollector(cluster podspec.Cluster, place Place, keyVersion string, user podspec.User) *appsv1.Deployment {
	daemon := podspec.Daemon{
		Type:           names.CrashCollector,
		ID:             "crash",
		Name:           CrashName(place.Node),
		KeyringVersion: keyVersion,
		Stateless:      true,
	}

	pod := corev1.PodSpec{
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name:            "ceph-crash",
			Image:           cluster.CephImage,
			ImagePullPolicy: cluster.PullPolicy,
			Command:         []string{podspec.Bin},
			Args:            []string{"collect-crashes", "/var/lib/ceph/crash"},
			Env:             env(cluster, "-m $(ROOK_CEPH_MON_HOST) -k "+crashKeyDir+"/keyring"),
			Resources:       user.Resources,
			SecurityContext: podspec.ConfinedSecurityContext(cluster),
			VolumeMounts: []corev1.VolumeMount{
				{Name: podspec.VolumeConfig, MountPath: "/etc/ceph", ReadOnly: true},
				{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true},
				{Name: podspec.VolumeCrash, MountPath: "/var/lib/ceph/crash"},
				{Name: podspec.VolumeKeyring, MountPath: crashKeyDir, ReadOnly: true},
			},
		}},
		Volumes: []corev1.Volume{
			podspec.ConfigVolume(), binVolume(),
			hostVolume(podspec.VolumeCrash, cluster.DataDir+"/"+cluster.Namespace+"/crash"),
			podspec.KeyringVolume(CrashSecret),
		},
	}
	return deployment(cluster, daemon, place, pod, user)
}

// CephExporter is the Deployment of a node's exporter.
func CephExporter(cluster podspec.Cluster, exporter Exporter, place Place, keyVersion string, user podspec.User) *appsv1.Deployment {
	daemon := podspec.Daemon{
		Type:           names.Exporter,
		ID:             "exporter",
		Name:           ExporterName(place.Node),
		KeyringVersion: keyVersion,
		Stateless:      true,
	}
	cluster.HostNetwork = exporter.HostNetwork

	// The arguments before "--" are for castellan-node, and those after it are the command that it runs.
	args := []string{
		"exporter", "/run/ceph", gatewaysDir, linksDir, "--", "ceph-exporter", "--sock-dir", linksDir, "--port", strconv.Itoa(int(exporter.Port)),
		"--prio-limit", strconv.FormatInt(exporter.PrioLimit, 10), "--stats-period", strconv.FormatInt(exporter.PeriodSeconds, 10),
	}
	if cluster.IPv6 || cluster.DualStack {
		args = append(args, "--addrs", "::")
	}

	pod := corev1.PodSpec{
		TerminationGracePeriodSeconds: new(int64(2)),
		InitContainers:                []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name:            "ceph-exporter",
			Image:           cluster.CephImage,
			ImagePullPolicy: cluster.PullPolicy,
			Command:         []string{podspec.Bin},
			Args:            args,
			Env:             env(cluster, "-m $(ROOK_CEPH_MON_HOST) -n "+ExporterUser().Entity+" -k "+exporterKeyDir+"/keyring"),
			Ports: []corev1.ContainerPort{
				{Name: "http-metrics", ContainerPort: exporter.Port, Protocol: corev1.ProtocolTCP},
			},
			Resources:       user.Resources,
			SecurityContext: podspec.ConfinedSecurityContext(cluster),
			VolumeMounts: []corev1.VolumeMount{
				{Name: podspec.VolumeConfig, MountPath: "/etc/ceph", ReadOnly: true},
				// A read-only mount protects the directory but still allows connecting to sockets.
				{Name: podspec.VolumeSockets, MountPath: "/run/ceph", ReadOnly: true},
				{Name: "gateway-sockets", MountPath: gatewaysDir, ReadOnly: true},
				{Name: "socket-links", MountPath: linksDir},
				{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true},
				{Name: podspec.VolumeKeyring, MountPath: exporterKeyDir, ReadOnly: true},
			},
		}},
		Volumes: []corev1.Volume{
			podspec.ConfigVolume(),
			hostVolume(podspec.VolumeSockets, cluster.DataDir+"/exporter"),
			podspec.KeyringVolume(ExporterSecret),
			hostVolume("gateway-sockets", cluster.GatewaySockets()),
			binVolume(),
			{Name: "socket-links", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		},
	}
	return deployment(cluster, daemon, place, pod, user)
}

// deployment wraps a node daemon's pod in a Deployment.
func deployment(cluster podspec.Cluster, daemon podspec.Daemon, place Place, pod corev1.PodSpec, user podspec.User) *appsv1.Deployment {
	cluster.LogCollector = nil // they write no log files
	pod.NodeSelector = map[string]string{corev1.LabelHostname: place.Host}
	// The node is fixed, so only the tolerations of the user's placement apply.
	pod.Tolerations = mergeTolerations(place.Tolerations, user.Placement.Tolerations)

	node := names.LabelValue(place.Node)
	daemon.Labels = map[string]string{NodeLabel: node, corev1.LabelHostname: place.Host}
	result := podspec.Deployment(cluster, daemon, pod, user)
	result.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": daemon.Type.App(), corev1.LabelHostname: place.Host, NodeLabel: node}}

	metav1.SetMetaDataAnnotation(&result.ObjectMeta, names.NodeAnnotation, place.Node)
	if place.IdleSince != "" {
		result.Annotations[names.IdleSinceAnnotation] = place.IdleSince
	}
	return result
}

// env returns the environment of a node daemon. args becomes CEPH_ARGS, which Ceph's tools add to their command line.
func env(c podspec.Cluster, args string) []corev1.EnvVar {
	return append([]corev1.EnvVar{
		{Name: "CONTAINER_IMAGE", Value: c.CephImage},
		podspec.FieldEnv("POD_NAME", "metadata.name"),
		podspec.FieldEnv("NODE_NAME", "spec.nodeName"),
	}, append(podspec.MonEnv(), corev1.EnvVar{Name: "CEPH_ARGS", Value: args})...)
}

func binVolume() corev1.Volume {
	return corev1.Volume{Name: podspec.VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}}
}

func hostVolume(name, path string) corev1.Volume {
	return corev1.Volume{
		Name:     name,
		HostPath: &corev1.HostPathVolumeSource{Path: path, Type: new(corev1.HostPathDirectoryOrCreate)},
	}
}

// mergeTolerations merges tolerations without duplicates.
func mergeTolerations(first, second []corev1.Toleration) []corev1.Toleration {
	var merged []corev1.Toleration
	for _, toleration := range slices.Concat(first, second) {
		if !slices.ContainsFunc(merged, func(other corev1.Toleration) bool { return other.MatchToleration(&toleration) }) {
			merged = append(merged, toleration)
		}
	}
	return merged
}

// CrashPruner builds the CronJob that deletes crash reports older than days.
func CrashPruner(cluster podspec.Cluster, days uint, user podspec.User) *batchv1.CronJob {
	labels := map[string]string{"app": CrashApp, names.ClusterLabel: cluster.Namespace}
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever,
		HostNetwork:   cluster.HostNetwork,
		Containers: []corev1.Container{{
			Name:            "ceph-crash-pruner",
			Image:           cluster.CephImage,
			ImagePullPolicy: cluster.PullPolicy,
			Command:         []string{"ceph"},
			Args:            []string{"-n", CrashUser().Entity, "crash", "prune", strconv.FormatUint(uint64(days), 10)},
			Env:             env(cluster, "-m $(ROOK_CEPH_MON_HOST) -k "+crashKeyDir+"/keyring"),
			Resources:       user.Resources,
			SecurityContext: podspec.ConfinedSecurityContext(cluster),
			VolumeMounts: []corev1.VolumeMount{
				{Name: podspec.VolumeConfig, MountPath: "/etc/ceph", ReadOnly: true},
				{Name: podspec.VolumeKeyring, MountPath: crashKeyDir, ReadOnly: true},
			},
		}},
		Volumes: []corev1.Volume{podspec.ConfigVolume(), podspec.KeyringVolume(CrashSecret)},
	}
	podspec.Place(&pod, user.Placement)

	return &batchv1.CronJob{
		APIVersion: "batch/v1", Kind: "CronJob",
		Name: Pruner, Namespace: cluster.Namespace, Labels: labels, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Spec: batchv1.CronJobSpec{
			Schedule:                   "0 0 * * *",
			ConcurrencyPolicy:          batchv1.ForbidConcurrent,
			StartingDeadlineSeconds:    new(int64(60)),
			SuccessfulJobsHistoryLimit: new(int32(1)),
			FailedJobsHistoryLimit:     new(int32(1)),
			JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{
				BackoffLimit:          new(int32(2)),
				ActiveDeadlineSeconds: new(int64(600)),
				Template:              podspec.Template(labels, pod, user),
			}},
		},
	}
}

// ExporterService builds the Service through which Prometheus reaches the exporters.
func ExporterService(cluster podspec.Cluster, exporter Exporter) *corev1.Service {
	labels := map[string]string{"app": ExporterApp, names.ClusterLabel: cluster.Namespace}
	return &corev1.Service{
		APIVersion: "v1", Kind: "Service",
		Name: ExporterApp, Namespace: cluster.Namespace, Labels: labels, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Spec: corev1.ServiceSpec{
			Selector: labels,
			Ports:    []corev1.ServicePort{{Name: ExporterPort, Port: exporter.Port, TargetPort: intstr.FromInt32(exporter.Port), Protocol: corev1.ProtocolTCP}},
		},
	}
}
