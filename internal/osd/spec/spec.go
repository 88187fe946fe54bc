// Package spec builds the Kubernetes objects of OSDs: the Jobs
// that prepare a node's disks or a set of PVCs, and the Deployment of one OSD.
//
// It is pure, and it must not decide which OSDs run: internal/controller/osd/plan does.
package spec

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Names of objects and labels, which must stay compatible with Rook.
const (
	App        = "rook-ceph-osd"
	PrepareApp = "rook-ceph-osd-prepare"
	// ServiceAccount is used by OSD and prepare pods.
	ServiceAccount = "rook-ceph-osd"
	// BootstrapSecret holds only the client.bootstrap-osd key.
	BootstrapSecret = "rook-ceph-bootstrap-osd-keyring"
)

// WeightFlag is the ceph-osd flag that sets the initial CRUSH weight.
const WeightFlag = "--osd-crush-initial-weight="

// threadCacheVariable is set from the OSDs' annotation of the same name.
const threadCacheVariable = "TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES"

// EncryptedLabel is "true" or "false" on an OSD's Deployment and pods.
const EncryptedLabel = "encrypted"

// FailedTemplateMap is the ConfigMap that exists while the OSDs' new pod template is known to fail.
const FailedTemplateMap = App + "-failed-template"

// ReasonPreparing is the reason of the component provisioning while devices are being scanned or prepared.
const ReasonPreparing = "PreparingDisks"

// ReasonDeviceMissing is the reason of the component provisioning when provisioning is complete except for
// devices in spec.storage that do not exist, or PVCs without a volume. It blocks nothing else.
const ReasonDeviceMissing = "DeviceMissing"

// ReasonNodeUnavailable is the reason of the component provisioning when provisioning is complete except for nodes
// that need a device scan but cannot accept pods. It blocks nothing else.
const ReasonNodeUnavailable = "StorageNodeUnavailable"

// ReasonOldPodRemains is the reason of an OSD whose disk has left a failed node, on which its pod cannot stop.
const ReasonOldPodRemains = "OldPodRemains"

// Bootstrap returns the Ceph user that prepares OSDs. Rook deletes it after each use.
func Bootstrap() cephx.User {
	return cephx.User{Entity: "client.bootstrap-osd", Secret: BootstrapSecret, Caps: auth.Caps{"mon": "allow profile bootstrap-osd"}}
}

// PrepareDeadline limits a prepare Job's run time. Creating an OSD takes seconds, and sixty slow
// disks take minutes, but a Job that hangs in the kernel would never finish.
const PrepareDeadline = time.Hour

// prepareDeadline is longer with a metadata device. One command creates all of its OSDs, so the next Job
// could not continue where this one was stopped.
func prepareDeadline(selection wire.Selection) time.Duration {
	hasMetadataDevice := func(n wire.Named) bool { return n.Config.MetadataDevice != "" }
	if selection.Config.MetadataDevice != "" || slices.ContainsFunc(selection.Named, hasMetadataDevice) {
		return 4 * PrepareDeadline
	}
	return PrepareDeadline
}

// Name returns the name of OSD id's Deployment.
func Name(id int) string { return App + "-" + strconv.Itoa(id) }

// StatusMap returns the name of a node's status ConfigMap. It is never shortened, because the admission
// policy castellan-node-reports derives it from the node in a token.
func StatusMap(node string) string { return App + "-" + node + "-status" }

// JobName returns the name of a node's prepare Job, leaving room for the pod name suffix.
func JobName(node string) string { return names.Fit(PrepareApp+"-%s", node, 52) }

// RequestHash identifies a request. A node is rescanned when the hash changes, so a caller forces a scan by changing reason.
func RequestHash(req wire.Provision, reason string) string {
	// Changes to these fields must not trigger a rescan.
	req.MonHost = ""
	req.Labels = nil
	req.Reserved = nil
	req.Occupants = nil
	req.Volumes = nil

	sum := sha256.Sum256([]byte(wire.Encode(req) + reason))
	return hex.EncodeToString(sum[:8])
}

// RequestOf returns the request that a Job passes to castellan-node. It is the zero value unless the Job has a request of this type.
func RequestOf[Request any](job *batchv1.Job) Request {
	for _, container := range job.Spec.Template.Spec.Containers {
		for _, env := range container.Env {
			var request Request
			if env.Name == wire.Env && wire.Decode(env.Value, &request) == nil {
				return request
			}
		}
	}

	var none Request
	return none
}

// containersNamed returns the init containers and containers of a pod that have one of the names.
func containersNamed(pod *corev1.PodSpec, wanted ...string) []*corev1.Container {
	var found []*corev1.Container
	for _, list := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range list {
			if slices.Contains(wanted, list[i].Name) {
				found = append(found, &list[i])
			}
		}
	}
	return found
}

// OSDNames returns "osd.3" and so on for OSD IDs.
func OSDNames(ids []int) []string {
	osds := make([]string, len(ids))
	for i, id := range ids {
		osds[i] = ceph.OSDName(id)
	}
	return osds
}

// Prepare holds the inputs for one node's prepare Job.
type Prepare struct {
	// Node is the name of the Node, and Host is its kubernetes.io/hostname label.
	Node, Host string
	Request    wire.Provision
	User       podspec.User
}

// Job builds a node's prepare Job. It has access to all of the node's devices. Its credentials are
// the bootstrap key and a ServiceAccount token for storing its report.
func Job(cluster podspec.Cluster, prepare Prepare) *batchv1.Job {
	// mountLinks changes paths in the request, so it has to run before preparePod encodes the request.
	volumes, mounts := mountLinks(&prepare.Request.Volumes)
	pod := preparePod(cluster, "provision", prepare.Request, prepare.User)

	pod.Volumes = append(pod.Volumes, volumes...)
	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, mounts...)

	labels := map[string]string{"app": PrepareApp, names.ClusterLabel: cluster.Namespace, names.RequestLabel: prepare.Request.Labels[names.RequestLabel]}
	if restart := prepare.Request.Labels[names.AfterRestartLabel]; restart != "" {
		labels[names.AfterRestartLabel] = restart
	}

	pod.AutomountServiceAccountToken = new(true)
	pod.NodeSelector = map[string]string{corev1.LabelHostname: prepare.Host}
	podspec.Place(&pod, cephv1.Placement{Tolerations: prepare.User.Placement.Tolerations})

	const retries = 2
	job := podspec.Job(cluster, JobName(prepare.Node), labels, pod, prepare.User, retries, prepareDeadline(prepare.Request.Selection))
	return podspec.WritesDisks(job)
}

// preparePod returns a pod that creates OSDs with a castellan-node command.
func preparePod(cluster podspec.Cluster, command string, request any, user podspec.User) corev1.PodSpec {
	return corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, ServiceAccountName: ServiceAccount,
		HostNetwork:    cluster.HostNetwork,
		HostIPC:        true, // device-mapper waits for the host's udev on a semaphore
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name: "provision", Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: []string{podspec.Bin, command},
			Env:             append([]corev1.EnvVar{{Name: wire.Env, Value: wire.Encode(request)}}, podspec.MonEnv()...),
			Resources:       user.Resources,
			SecurityContext: privileged(),
			VolumeMounts: append(DeviceMounts(),
				corev1.VolumeMount{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true},
				corev1.VolumeMount{Name: "ceph-conf", MountPath: "/etc/ceph"},
				corev1.VolumeMount{Name: podspec.VolumeConfig, MountPath: "/etc/castellan/override", ReadOnly: true},
				corev1.VolumeMount{Name: "bootstrap", MountPath: "/var/lib/ceph/bootstrap-osd", ReadOnly: true},
				corev1.VolumeMount{Name: "osd-dirs", MountPath: "/var/lib/ceph/osd"},
			),
		}},
		Volumes: append(DeviceVolumes(),
			corev1.Volume{Name: podspec.VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}},
			corev1.Volume{Name: "ceph-conf", EmptyDir: &corev1.EmptyDirVolumeSource{}},
			podspec.ConfigVolume(),
			// In memory, because it briefly holds the keys of new OSDs.
			corev1.Volume{Name: "osd-dirs", EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}},
			corev1.Volume{Name: "bootstrap", Secret: &corev1.SecretVolumeSource{
				SecretName: BootstrapSecret, DefaultMode: new(int32(0o400)), Items: []corev1.KeyToPath{{Key: "keyring", Path: "ceph.keyring"}},
			}},
		),
	}
}

// privileged is required because the device cgroup denies unprivileged containers access to host
// disks.
func privileged() *corev1.SecurityContext {
	return &corev1.SecurityContext{Privileged: new(true), RunAsUser: new(int64(0))}
}

// DeviceMounts mounts DeviceVolumes.
func DeviceMounts() []corev1.VolumeMount {
	return []corev1.VolumeMount{
		{Name: "devices", MountPath: "/dev"},
		{Name: "run-udev", MountPath: "/run/udev", ReadOnly: true},
		{Name: "lvm-locks", MountPath: wire.LVMLockDir},
	}
}

// DeviceVolumes returns what a privileged container needs to find the node's disks.
func DeviceVolumes() []corev1.Volume {
	host := func(name, path string, t *corev1.HostPathType) corev1.Volume {
		return corev1.Volume{Name: name, HostPath: &corev1.HostPathVolumeSource{Path: path, Type: t}}
	}
	return []corev1.Volume{
		host("devices", "/dev", nil), host("run-udev", "/run/udev", new(corev1.HostPathDirectoryOrCreate)),
		host("lvm-locks", wire.LVMLockDir, new(corev1.HostPathDirectoryOrCreate)),
	}
}

// OSD holds the inputs for one OSD's Deployment.
type OSD struct {
	Record wire.OSD
	// Set applies to an OSD on PVCs.
	Set SetPod
	// Host is the hostname label of the node the OSD is pinned to.
	Host string
	// Location is the CRUSH location, such as "root=default host=node1 zone=a".
	Location          string
	DeviceClass       string
	InitialWeight     string
	Startup, Liveness *cephv1.ProbeSpec
	// Exported is the address of the OSD's Service in the cluster set, or "".
	Exported string
	// FlappingHours delays the restart of an OSD that shut itself down; 0 for no delay.
	FlappingHours int
}

// Daemon describes an OSD for podspec.
func Daemon(cluster podspec.Cluster, osd OSD) podspec.Daemon {
	id := strconv.Itoa(osd.Record.ID)
	daemon := podspec.Daemon{
		Type: names.OSD, ID: id, Name: Name(osd.Record.ID),
		Data: &corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{
			Path: fmt.Sprintf("%s/%s/%s_%s", cluster.DataDir, cluster.Namespace, cluster.FSID, osd.Record.UUID), Type: new(corev1.HostPathDirectoryOrCreate),
		}},
	}
	if osd.Record.Volumes != nil {
		// The directory is rebuilt at every start, so the OSD leaves no key on the nodes it has run on.
		daemon.Data = &corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}
	}
	return daemon
}

const (
	// stopSeconds lets an OSD wait 20 s for the mons and then save its allocation map. One that is killed before
	// rebuilds the map from all objects at its next start, which can take 20 minutes.
	stopSeconds = 300
	// hungStopSeconds applies after a failed liveness probe, when waiting only prolongs the outage.
	hungStopSeconds = 30
)

// Deployment builds an OSD's Deployment.
func Deployment(cluster podspec.Cluster, osd OSD, user podspec.User) *appsv1.Deployment {
	daemon := Daemon(cluster, osd)

	request := wire.Activate{ID: osd.Record.ID, UUID: osd.Record.UUID, FSID: cluster.FSID, Mode: osd.Record.Mode}
	if volumes := osd.Record.Volumes; volumes != nil {
		request.PVCs = &volumes.PVCs
		request.Encrypted = osd.Record.Encrypted
	}

	mounts := append(podspec.Mounts(daemon), DeviceMounts()...)
	env := append(podspec.Env(cluster), podspec.FieldEnv("ROOK_POD_IP", "status.podIP"))
	activate := corev1.Container{
		// activate also chowns the daemon directories to the ceph user. A separate container would
		// take longer to start than to run.
		Name: "activate", Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy,
		Command:      append([]string{podspec.Bin, "activate"}, podspec.SharedDirs()...),
		Env:          append([]corev1.EnvVar{{Name: wire.Env, Value: wire.Encode(request)}}, env...),
		VolumeMounts: mounts, SecurityContext: privileged(),
	}

	pod := corev1.PodSpec{
		ServiceAccountName: ServiceAccount, HostIPC: osd.Record.Mode == "lvm",
		NodeSelector:   map[string]string{corev1.LabelHostname: osd.Host},
		InitContainers: []corev1.Container{podspec.CopyBin(cluster), activate},
		Containers:     []corev1.Container{osdContainer(cluster, daemon, osd, env, mounts, user)},
		Volumes:        append(podspec.Volumes(cluster, daemon), DeviceVolumes()...),
	}
	pod.TerminationGracePeriodSeconds = new(int64(stopSeconds))
	podspec.Place(&pod, cephv1.Placement{Tolerations: user.Placement.Tolerations})
	if osd.Record.Volumes != nil {
		onPVCs(cluster, &pod, osd)
	}

	deployment := podspec.Deployment(cluster, daemon, pod, user)
	addLabels(deployment, osd)
	metav1.SetMetaDataAnnotation(&deployment.ObjectMeta, names.OSDRecordAnnotation, wire.Encode(osd.Record))
	deployment.Annotations[names.CrushLocationAnnotation] = osd.Location
	return deployment
}

// topology returns one label per level of a CRUSH location, skipping bucket names that are not
// valid label values.
func topology(location string) map[string]string {
	labels := map[string]string{}
	for level := range strings.FieldsSeq(location) {
		name, value, ok := strings.Cut(level, "=")
		if ok && len(validation.IsValidLabelValue(value)) == 0 {
			labels["topology-location-"+name] = value
		}
	}
	return labels
}

// addLabels adds the labels that users and the kubectl plugin select OSDs by, and sets the selector.
func addLabels(deployment *appsv1.Deployment, osd OSD) {
	id := strconv.Itoa(osd.Record.ID)
	added := map[string]string{
		names.OSDIDLabel: id, "osd": id, names.FailureDomainLabel: osd.Host, "portable": "false", "osd-store": "bluestore",
		EncryptedLabel: strconv.FormatBool(osd.Record.Encrypted),
	}
	if osd.DeviceClass != "" && len(validation.IsValidLabelValue(osd.DeviceClass)) == 0 {
		added[names.DeviceClassLabel] = osd.DeviceClass
	}
	if volumes := osd.Record.Volumes; volumes != nil {
		added[names.PVCLabel] = volumes.Data
		added[names.DeviceSetLabel] = volumes.Set
		added[names.FailureDomainLabel] = cmp.Or(volumes.Host, volumes.Data)
		added["portable"] = strconv.FormatBool(volumes.Portable)
		deployment.Spec.Template.Annotations[names.PVCSizesAnnotation] = osd.Set.Sizes
	}
	maps.Copy(added, topology(osd.Location))

	maps.Copy(deployment.Labels, added)
	maps.Copy(deployment.Spec.Template.Labels, added)
	deployment.Spec.Selector.MatchLabels = map[string]string{"app": App, names.ClusterLabel: deployment.Namespace, names.OSDIDLabel: id}
}

// osdContainer builds the container that runs ceph-osd.
func osdContainer(
	cluster podspec.Cluster, daemon podspec.Daemon, osd OSD, env []corev1.EnvVar, mounts []corev1.VolumeMount, user podspec.User,
) corev1.Container {
	args := []string{"--foreground", "--id", daemon.ID, "--fsid", cluster.FSID, "--setuser", "ceph", "--setgroup", "ceph", LocationFlag + osd.Location}
	if osd.InitialWeight != "" {
		args = append(args, WeightFlag+osd.InitialWeight)
	}
	args = append(args,
		"--mon-host=$(ROOK_CEPH_MON_HOST)",
		"--default-log-to-stderr=true", "--default-err-to-stderr=true", "--default-mon-cluster-log-to-stderr=true",
		"--default-log-stderr-prefix=debug ", "--default-log-to-file=false", "--default-mon-cluster-log-to-file=false",
	)
	if !cluster.HostNetwork {
		args = append(args, "--ms-learn-addr-from-peer=false")
	}
	args = append(args, addressFlags(cluster, daemon, osd)...)
	args = append(args, podspec.BindFlags(cluster)...)

	const maxStartupSeconds = 7200
	startup, liveness := podspec.Probes(daemon, maxStartupSeconds)
	liveness.TerminationGracePeriodSeconds = new(int64(hungStopSeconds))

	command := podspec.ExecCommand("ceph-osd")
	var readiness *corev1.Probe
	if osd.FlappingHours > 0 {
		// hold-flapping keeps the container running while it delays the restart of an OSD that has shut itself down. The pod must
		// be unready meanwhile: a PodDisruptionBudget counts ready pods, and would let a drain stop a second copy of the data.
		notHeld := &corev1.ExecAction{Command: []string{"test", "!", "-e", wire.HeldMarker}}
		readiness = &corev1.Probe{Exec: notHeld, PeriodSeconds: 5, TimeoutSeconds: 10, SuccessThreshold: 1, FailureThreshold: 2}
		command = []string{podspec.Bin, "hold-flapping", strconv.Itoa(min(osd.FlappingHours, 365*24)) + "h", "ceph-osd"}
	}

	if size := user.Annotations[threadCacheVariable]; size != "" {
		env = append(env, corev1.EnvVar{Name: threadCacheVariable, Value: size})
	}
	return corev1.Container{
		Name: "osd", Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: command, Args: args,
		Env: append(env,
			corev1.EnvVar{Name: "ROOK_OSD_UUID", Value: osd.Record.UUID}, corev1.EnvVar{Name: "ROOK_OSD_ID", Value: daemon.ID},
			corev1.EnvVar{Name: "ROOK_CV_MODE", Value: osd.Record.Mode},
		),
		VolumeMounts: mounts, WorkingDir: "/var/log/ceph", Resources: user.Resources, SecurityContext: privileged(),
		StartupProbe: podspec.Override(startup, osd.Startup), LivenessProbe: podspec.Override(liveness, osd.Liveness), ReadinessProbe: readiness,
	}
}
