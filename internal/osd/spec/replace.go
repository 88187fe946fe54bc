package spec

import (
	"fmt"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file has the annotation values with which a user steers the replacement of an OSD, and builds the Jobs that carry it
// out on the OSD's node.

// Confirmation returns the value names.ReplaceAnnotation must have for OSD id.
func Confirmation(id int) string { return Replace.Confirmation(id) }

// MetadataConfirmation returns the names.ReplaceMetadataDeviceAnnotation value that requests replacement of OSD id's
// metadata device.
func MetadataConfirmation(id int) string {
	return "yes-really-replace-metadata-of-osd-" + strconv.Itoa(id)
}

// Consent is a risk that a user accepts beyond the replacement itself. Its value is appended to the confirmation, as in
// yes-really-replace-osd-3-with-one-copy-fewer. It has no effect while the OSD can be drained.
type Consent string

// The values of Consent.
const (
	NoConsent Consent = ""
	// OneCopyFewer allows stopping a working OSD whose data has nowhere to go.
	OneCopyFewer Consent = "-with-one-copy-fewer"
	// AcceptLoss allows destroying an OSD that PGs still need, if its device is lost.
	AcceptLoss Consent = "-accept-data-on-it-is-lost"
)

// Added returns the confirmation with the consent appended.
func (c Consent) Added(confirmation string) string { return confirmation + string(c) }

// ParseConsent returns the consent in an annotation's value, and whether the value is the confirmation at all.
// AutoReplace stands for the confirmation, and never has a consent.
func ParseConsent(value, confirmation string) (Consent, bool) {
	for _, consent := range []Consent{NoConsent, OneCopyFewer, AcceptLoss} {
		if value == consent.Added(confirmation) {
			return consent, true
		}
	}
	return NoConsent, value == AutoReplace
}

// ConsentOf returns the consent in the request to replace the disk or the metadata device of OSD id.
func ConsentOf(annotations map[string]string, id int) Consent {
	if consent, ok := ParseConsent(annotations[names.ReplaceMetadataDeviceAnnotation], MetadataConfirmation(id)); ok {
		return consent
	}
	consent, _ := ParseConsent(annotations[names.ReplaceAnnotation], Confirmation(id))
	return consent
}

// SameDisk is the value of names.ReplaceWithAnnotation that has an OSD erased and rebuilt on its own disk. A path never means
// that, because it can be meant for the next disk in the slot.
const SameDisk = "same-disk"

// OnSameDisk reports whether the annotations of an OSD ask for it to be rebuilt on its own disk.
func OnSameDisk(annotations map[string]string) bool {
	_, metadata := annotations[names.ReplaceMetadataDeviceAnnotation]
	return annotations[names.ReplaceWithAnnotation] == SameDisk && !metadata
}

// SeenDown returns the value of names.ReplaceSeenDownAnnotation for an OSD whose last start was in the OSD map epoch upFrom. The value
// therefore no longer matches once the OSD has started again.
func SeenDown(id, upFrom int) string { return fmt.Sprintf("osd-%d-up-from-%d", id, upFrom) }

// AwaitingSwap is the reason of the wait for the user to swap the disk. Its message names the node.
const AwaitingSwap = "AwaitingSwap"

// InsufficientCapacity is the reason of a refusal because an OSD's data has nowhere to go.
const InsufficientCapacity = "InsufficientCapacity"

// AwaitingRoom replaces InsufficientCapacity for the removal of a whole node, which waits for the node's successor instead of being refused.
const AwaitingRoom = "AwaitingRoom"

// AbandonConfirmation returns the value names.ReplaceAbandonAnnotation must have for OSD id.
func AbandonConfirmation(id int) string { return "yes-really-purge-osd-" + strconv.Itoa(id) }

// Replacing reports whether an OSD's Deployment is part of an accepted replacement, removal or
// migration. Other controllers must not modify such a Deployment, regardless of its labels.
func Replacing(annotations map[string]string) bool {
	return HasAny(annotations, names.ReplaceInProgressAnnotation, names.ReadyForSwapAnnotation, names.ReplacementStateAnnotation)
}

// MetadataRequested reports whether the annotations of OSD id request the replacement of its metadata device.
func MetadataRequested(annotations map[string]string, id int) bool {
	_, ok := ParseConsent(annotations[names.ReplaceMetadataDeviceAnnotation], MetadataConfirmation(id))
	return ok
}

// DiskRequested reports whether the annotations of OSD id request the replacement of its data disk or PVCs.
func DiskRequested(annotations map[string]string, id int) bool {
	_, ok := ParseConsent(annotations[names.ReplaceAnnotation], Confirmation(id))
	return ok
}

// App labels and name prefixes of replacement Jobs.
const (
	CloseApp = "rook-ceph-osd-crypt-close"
	MakeApp  = "rook-ceph-osd-replace"
	ZapApp   = "rook-ceph-osd-zap"
	WatchApp = "rook-ceph-osd-watch"
)

// StalledRemedy is the advice for a Job on a storage node that does not end.
var StalledRemedy = advice.Do("a process is blocked on an unresponsive disk, which dmesg on that node names: " +
	"reconnect or pull that disk, or restart the node")

// CloseName returns the name of the Job that closes OSD id's dm-crypt mappings and checks its new disk.
func CloseName(id int) string { return CloseApp + "-" + strconv.Itoa(id) }

// MakeName returns the name of the Job that prepares OSD id's new disk.
func MakeName(id int) string { return MakeApp + "-" + strconv.Itoa(id) }

// ZapName returns the name of the Job that wipes OSD id's leftovers on a shared device.
func ZapName(id int) string { return ZapApp + "-" + strconv.Itoa(id) }

// WatchName returns the name of the Job that watches a node for disk changes.
func WatchName(node string) string { return names.Fit(WatchApp+"-%s", node, 52) }

// NodeJob describes a Job that runs castellan-node on one node.
type NodeJob struct {
	Name, App string
	// Host is the node's hostname label.
	Host string
	// Command is the castellan-node subcommand, and Request is its input.
	Command string
	Request any
	// Volumes points to the PersistentVolumes in Request, if it has any. Their paths are changed to those in the pod.
	Volumes *[]wire.PersistentVolume
	// UUID identifies the target OSD, if any.
	UUID string
	User podspec.User
	// Writes mounts the bootstrap key, needed to create an OSD or read the OSD map. Reports mounts
	// a ServiceAccount token, needed to store a report.
	Writes, Reports bool
	// Retries is the Job's backoff limit. Deadline limits its total run time; 0 means no limit.
	Retries  int32
	Deadline time.Duration
}

// JobUUID returns the UUID of the Job's target OSD.
func JobUUID(j *batchv1.Job) string { return j.Labels[names.OSDUUIDLabel] }

// NodeJobOf builds the Job that nodeJob describes. Like the prepare Job, it mounts the host's devices.
func NodeJobOf(cluster podspec.Cluster, nodeJob NodeJob) *batchv1.Job {
	// mountLinks changes paths in the request, so it has to run before the request is encoded.
	var linkVolumes []corev1.Volume
	var linkMounts []corev1.VolumeMount
	if nodeJob.Volumes != nil {
		linkVolumes, linkMounts = mountLinks(nodeJob.Volumes)
	}
	request := wire.Encode(nodeJob.Request)

	labels := map[string]string{"app": nodeJob.App, names.ClusterLabel: cluster.Namespace}
	if nodeJob.UUID != "" {
		labels[names.OSDUUIDLabel] = nodeJob.UUID
	}

	mounts := append(DeviceMounts(),
		corev1.VolumeMount{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true},
		corev1.VolumeMount{Name: "ceph-conf", MountPath: "/etc/ceph"},
		corev1.VolumeMount{Name: podspec.VolumeConfig, MountPath: "/etc/castellan/override", ReadOnly: true},
	)
	volumes := append(DeviceVolumes(),
		corev1.Volume{Name: podspec.VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}},
		corev1.Volume{Name: "ceph-conf", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		podspec.ConfigVolume(),
	)
	mounts = append(mounts, linkMounts...)
	volumes = append(volumes, linkVolumes...)

	env := []corev1.EnvVar{{Name: wire.Env, Value: request}}
	if nodeJob.Writes {
		env = append(env, podspec.MonEnv()...)
		mounts = append(mounts, corev1.VolumeMount{Name: "bootstrap", MountPath: "/var/lib/ceph/bootstrap-osd", ReadOnly: true})
		volumes = append(volumes, corev1.Volume{Name: "bootstrap", Secret: &corev1.SecretVolumeSource{
			SecretName: BootstrapSecret, DefaultMode: new(int32(0o400)), Items: []corev1.KeyToPath{{Key: "keyring", Path: "ceph.keyring"}},
		}})
	}

	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, ServiceAccountName: ServiceAccount,
		AutomountServiceAccountToken: new(nodeJob.Reports),
		NodeSelector:                 map[string]string{corev1.LabelHostname: nodeJob.Host},
		HostNetwork:                  cluster.HostNetwork,
		HostIPC:                      true, // device-mapper waits for the host's udev on a semaphore
		InitContainers:               []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name: nodeJob.Command, Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: []string{podspec.Bin, nodeJob.Command},
			Env: env, Resources: nodeJob.User.Resources, SecurityContext: privileged(), VolumeMounts: mounts,
		}},
		Volumes: volumes,
	}

	// The Job must reach the disk even if the node is cordoned.
	cordon := []corev1.Toleration{{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}}
	tolerations := append(cordon, nodeJob.User.Placement.Tolerations...)
	podspec.Place(&pod, cephv1.Placement{Tolerations: tolerations})
	return podspec.Job(cluster, nodeJob.Name, labels, pod, nodeJob.User, nodeJob.Retries, nodeJob.Deadline)
}

// HostOf returns the hostname label of the node an OSD's Deployment is pinned to.
func HostOf(d *appsv1.Deployment) string {
	return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
}

// IDOf returns the OSD ID from a Deployment's label. It returns an error for anything but the
// OSD's own Deployment, such as a maintenance copy.
func IDOf(deployment *appsv1.Deployment) (int, error) {
	id, err := strconv.Atoi(deployment.Labels[names.OSDIDLabel])
	if err != nil || deployment.Name != Name(id) || deployment.Labels["app"] != App {
		return 0, fmt.Errorf("the Deployment %s is not an OSD Deployment", deployment.Name)
	}
	return id, nil
}
