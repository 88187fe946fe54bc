// Package podspec builds the parts common to all Ceph pods: flags, environment, volumes, init
// containers, probes, placement, labels and the Deployment.
//
// It is pure and deterministic. Daemon-specific logic belongs in that daemon's package. No
// container runs a shell; castellan-node does all in-pod work.
//
// Starting a container costs about half a second of CPU, so setup steps share a container where
// they can.
package podspec

import (
	"cmp"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Cluster holds the cluster-wide pod settings.
type Cluster struct {
	Namespace string
	// Name of the CephCluster.
	Name string
	FSID string
	// DataDir is dataDirHostPath.
	DataDir string
	// CephImage runs the daemons, NodeImage holds castellan-node.
	CephImage, NodeImage string
	// OperatorImage holds castellan, which only pods that need a KMS run. Empty means NodeImage.
	OperatorImage string
	// PullPolicy is for CephImage, OwnPullPolicy for the other two.
	PullPolicy, OwnPullPolicy corev1.PullPolicy
	// CephVersion and OperatorVersion are labels of Deployments; empty leaves them
	// out.
	CephVersion, OperatorVersion string
	// OperatorNamespace is set as a pod label, for dashboards.
	OperatorNamespace string
	HostNetwork       bool
	// IPv6 and DualStack select the address families. If both are false, daemons use Ceph's
	// default, IPv4.
	IPv6, DualStack bool
	Network         Network
	// Connections is set if the spec configures connections. It is put in the environment so that
	// pods restart when it changes.
	Connections *Connections
	// Privileged makes containers privileged, which they need to use host paths on OpenShift or under SELinux.
	Privileged bool
	// CephUID is the UID of the ceph user in CephImage (167 for quay.io/ceph). Daemons start as
	// that user with no capabilities. If 0 (unknown), they start as root and drop to the ceph user
	// themselves, which works with any image.
	CephUID int64
	// UnreachableSeconds is the delay before a pod is evicted from an unreachable node.
	UnreachableSeconds int64
	// PriorityClasses are for the daemons whose resource names none.
	PriorityClasses map[names.DaemonType]string
	// ZoneLabel is the node label for PreferOtherZones. It is empty in a cluster whose pods were created without that preference.
	ZoneLabel string
	// RevisionHistoryLimit of Deployments, nil for Kubernetes' own.
	RevisionHistoryLimit *int32
	// LogCollector is nil when no log files are kept.
	LogCollector *LogCollector
	// Metadata holds the annotations for the mon endpoints and the mon and admin Secrets.
	Metadata cephv1.Annotations
	// Owner becomes the owner of Deployments and Jobs. The zero value means none.
	Owner metav1.OwnerReference
}

// Connections are the messenger settings that pods restart for.
type Connections struct{ Msgr2, Encryption, Compression bool }

// LogCollector rotates the log files of a daemon.
type LogCollector struct {
	// Periodicity is the value of logCollector.periodicity: hourly, daily, ...
	Periodicity string
	// MaxSize of a file as a Kubernetes quantity; empty for no bound.
	MaxSize   string
	Resources corev1.ResourceRequirements
}

// Daemon is one Ceph daemon.
type Daemon struct {
	// Type gives the labels app, ceph_daemon_type and app.kubernetes.io/component.
	Type names.DaemonType
	// ID as Ceph names it: a, 3, myfs-a.
	ID string
	// Name of the Deployment, and of other objects of the daemon.
	Name string
	// Keyring names the Secret with the daemon's key. A change of KeyringVersion restarts the pod; see KeyAnnotation.
	Keyring, KeyringVersion string
	// Data is where the daemon keeps its state; nil gives an emptyDir.
	Data *corev1.VolumeSource
	// DataSubPath within Data.
	DataSubPath string
	// Stateless daemons have no data directory at all.
	Stateless bool
	// PartOf is the name of the child resource that runs the daemon; empty means the CephCluster's.
	PartOf string
	// Labels are extra labels, such as rook_file_system, for the pods and the Deployment but not
	// the selector.
	Labels map[string]string
	// LogName is the name of its log file, where that is not "ceph-<type>.<id>.log".
	LogName string
}

// DataDir is the daemon's directory in its pod.
func (d Daemon) DataDir() string { return "/var/lib/ceph/" + d.Type.Label() + "/ceph-" + d.ID }

// Bin is the path of castellan-node in every pod.
const Bin = "/castellan/castellan-node"

// Names of volumes that daemons' own code refers to.
const (
	VolumeData    = "ceph-daemon-data"
	VolumeConfig  = "rook-config-override"
	VolumeKeyring = "keyring"
	VolumeBin     = "castellan-bin"
	VolumeSockets = "ceph-daemons-sock-dir"
	VolumeLog     = "rook-ceph-log"
	VolumeCrash   = "rook-ceph-crash"
)

// ConfigOverride is the ConfigMap with the user's ceph.conf.
const ConfigOverride = "rook-config-override"

// Selector returns the Deployment's selector labels, which never change for a daemon.
func Selector(c Cluster, d Daemon) map[string]string {
	return map[string]string{"app": d.Type.App(), names.ClusterLabel: c.Namespace, d.Type.Label(): d.ID, "ceph_daemon_id": d.ID}
}

// Labels of the daemon's pods.
func Labels(cluster Cluster, daemon Daemon) map[string]string {
	// The operator's labels are copied last, so that an extra label cannot override one of them.
	labels := map[string]string{}
	maps.Copy(labels, daemon.Labels)
	maps.Copy(labels, Selector(cluster, daemon))
	maps.Copy(labels, map[string]string{
		"ceph_daemon_type":             daemon.Type.Label(),
		"app.kubernetes.io/name":       "ceph-" + daemon.Type.Label(),
		"app.kubernetes.io/instance":   daemon.ID,
		"app.kubernetes.io/component":  cmp.Or(daemon.Type.Row().OwnerResource, "cephclusters") + ".ceph.rook.io",
		"app.kubernetes.io/part-of":    cmp.Or(daemon.PartOf, cluster.Name),
		"app.kubernetes.io/managed-by": "rook-ceph-operator",
		"app.kubernetes.io/created-by": "rook-ceph-operator",
	})
	if cluster.OperatorNamespace != "" {
		labels[names.OperatorNamespaceLabel] = cluster.OperatorNamespace
	}
	return labels
}

// HostLabel converts a node name to a CRUSH bucket name by replacing dots with dashes.
func HostLabel(node string) string { return strings.ReplaceAll(node, ".", "-") }
