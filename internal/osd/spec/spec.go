// Package spec builds the Kubernetes objects of OSDs: the Jobs
// that prepare a node's disks or a set of PVCs, and the Deployment of one OSD.
//
// It is pure, and it must not decide which OSDs run: internal/controller/osd/plan does.
package spec

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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

// Bootstrap returns the Ceph user that prepares OSDs. Rook deletes it after each use.
func Bootstrap() cephx.User {
	return cephx.User{Entity: "client.bootstrap-osd", Secret: BootstrapSecret, Caps: auth.Caps{"mon": "allow profile bootstrap-osd"}}
}

// PrepareDeadline limits a prepare Job's run time. Creating an OSD takes seconds, and sixty slow
// disks take minutes, but a Job that hangs in the kernel would never finish.
const PrepareDeadline = time.Hour

// prepareDeadline is longer with a metadata device. One command creates all of its OSDs, so the next Job
// could not continue where this one was stopped.
func prepareDeadline(s wire.Selection) time.Duration {
	shares := func(n wire.Named) bool { return n.Config.MetadataDevice != "" }
	if s.Config.MetadataDevice != "" || slices.ContainsFunc(s.Named, shares) {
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

// RequestHash identifies a request. A node is rescanned when the hash changes.
func RequestHash(req wire.Provision, reason string) string {
	req.MonHost = ""
	req.Labels = nil
	req.Reserved = nil
	req.Occupants = nil
	req.Volumes = nil // changes to these must not trigger a rescan
	b, err := json.Marshal(req)
	if err != nil {
		// Unreachable: a request contains only plain values.
		panic("encoding a request: " + err.Error())
	}
	sum := sha256.Sum256(append(b, reason...))
	return hex.EncodeToString(sum[:8])
}

// Prepare holds the inputs for one node's prepare Job.
type Prepare struct {
	Node, Host string
	Request    wire.Provision
	User       podspec.User
}

// Job builds a node's prepare Job. It has access to all of the node's devices. Its credentials are
// the bootstrap key and a ServiceAccount token for storing its report.
func Job(c podspec.Cluster, p Prepare) (*batchv1.Job, error) {
	volumes, mounts := mountLinks(&p.Request.Volumes)
	pod, err := preparePod(c, "provision", p.Request, p.User)
	if err != nil {
		return nil, err
	}
	pod.Volumes = append(pod.Volumes, volumes...)
	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, mounts...)
	labels := map[string]string{"app": PrepareApp, names.ClusterLabel: c.Namespace, names.RequestLabel: p.Request.Labels[names.RequestLabel]}
	if restart := p.Request.Labels[names.AfterRestartLabel]; restart != "" {
		labels[names.AfterRestartLabel] = restart
	}
	pod.AutomountServiceAccountToken = ptr.To(true)
	pod.NodeSelector = map[string]string{corev1.LabelHostname: p.Host}
	podspec.Place(&pod, cephv1.Placement{Tolerations: p.User.Placement.Tolerations})
	return podspec.WritesDisks(podspec.Job(c, JobName(p.Node), labels, pod, p.User, 2, prepareDeadline(p.Request.Selection))), nil
}

// preparePod returns a pod that creates OSDs with a castellan-node command.
func preparePod(c podspec.Cluster, command string, request any, u podspec.User) (corev1.PodSpec, error) {
	value, err := wire.Encode(request)
	return corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, ServiceAccountName: ServiceAccount,
		HostNetwork:    c.HostNetwork,
		HostIPC:        true, // device-mapper waits for the host's udev on a semaphore
		InitContainers: []corev1.Container{podspec.CopyBin(c)},
		Containers: []corev1.Container{{
			Name: "provision", Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: []string{podspec.Bin, command},
			Env:             append([]corev1.EnvVar{{Name: wire.Env, Value: value}}, podspec.MonEnv()...),
			Resources:       u.Resources,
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
			corev1.Volume{Name: podspec.VolumeBin, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			corev1.Volume{Name: "ceph-conf", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			podspec.ConfigVolume(),
			// In memory, because it briefly holds the keys of new OSDs.
			corev1.Volume{Name: "osd-dirs", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}},
			corev1.Volume{Name: "bootstrap", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
				SecretName: BootstrapSecret, DefaultMode: ptr.To[int32](0o400), Items: []corev1.KeyToPath{{Key: "keyring", Path: "ceph.keyring"}},
			}}},
		),
	}, err
}

// privileged is required because the device cgroup denies unprivileged containers access to host
// disks.
func privileged() *corev1.SecurityContext {
	return &corev1.SecurityContext{Privileged: ptr.To(true), RunAsUser: ptr.To[int64](0)}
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
		return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path, Type: t}}}
	}
	return []corev1.Volume{
		host("devices", "/dev", nil), host("run-udev", "/run/udev", ptr.To(corev1.HostPathDirectoryOrCreate)),
		host("lvm-locks", wire.LVMLockDir, ptr.To(corev1.HostPathDirectoryOrCreate)),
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
	Location                       string
	DeviceClass                    string
	InitialWeight, PrimaryAffinity string
	Startup, Liveness              *cephv1.ProbeSpec
	// Exported is the address of the OSD's Service in the cluster set, or "".
	Exported string
	// FlappingHours delays the restart of an OSD that shut itself down; 0 for no delay.
	FlappingHours int
}

// Daemon describes an OSD for podspec.
func Daemon(c podspec.Cluster, o OSD) podspec.Daemon {
	id := strconv.Itoa(o.Record.ID)
	d := podspec.Daemon{
		Type: names.OSD, ID: id, Name: Name(o.Record.ID), Key: cephv1.KeyOSD,
		Data: &corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{
			Path: fmt.Sprintf("%s/%s/%s_%s", c.DataDir, c.Namespace, c.FSID, o.Record.UUID), Type: ptr.To(corev1.HostPathDirectoryOrCreate),
		}},
	}
	if o.Record.Volumes != nil {
		// The directory is rebuilt at every start, so the OSD leaves no key on the nodes it has run on.
		d.Data = &corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}
	}
	return d
}

const (
	// stopSeconds lets an OSD wait 20 s for the mons and then save its allocation map. One that is killed before
	// rebuilds the map from all objects at its next start, which can take 20 minutes.
	stopSeconds = 300
	// hungStopSeconds applies after a failed liveness probe, when waiting only prolongs the outage.
	hungStopSeconds = 30
)

// Deployment builds an OSD's Deployment.
func Deployment(c podspec.Cluster, o OSD, u podspec.User) *appsv1.Deployment {
	d := Daemon(c, o)
	request := wire.Activate{ID: o.Record.ID, UUID: o.Record.UUID, FSID: c.FSID, Mode: o.Record.Mode}
	if v := o.Record.Volumes; v != nil {
		request.PVCs = &v.PVCs
		request.Encrypted = o.Record.Encrypted
	}
	value, err := wire.Encode(request)
	if err != nil {
		panic("encoding a request: " + err.Error()) // it contains only plain values
	}
	record, err := json.Marshal(o.Record)
	if err != nil {
		panic("encoding a record: " + err.Error()) // it contains only plain values
	}
	mounts := append(podspec.Mounts(d), DeviceMounts()...)
	env := append(podspec.Env(c), podspec.FieldEnv("ROOK_POD_IP", "status.podIP"))
	activate := corev1.Container{
		// activate also chowns the daemon directories to the ceph user. A separate container would
		// take longer to start than to run.
		Name: "activate", Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: append([]string{podspec.Bin, "activate"}, podspec.SharedDirs()...),
		Env:          append([]corev1.EnvVar{{Name: wire.Env, Value: value}}, env...),
		VolumeMounts: mounts, SecurityContext: privileged(),
	}
	pod := corev1.PodSpec{
		ServiceAccountName: ServiceAccount, HostIPC: o.Record.Mode == "lvm",
		NodeSelector:   map[string]string{corev1.LabelHostname: o.Host},
		InitContainers: []corev1.Container{podspec.CopyBin(c), activate},
		Containers:     []corev1.Container{container(c, d, o, env, mounts, u)},
		Volumes:        append(podspec.Volumes(c, d), DeviceVolumes()...),
	}
	pod.TerminationGracePeriodSeconds = ptr.To[int64](stopSeconds)
	podspec.Place(&pod, cephv1.Placement{Tolerations: u.Placement.Tolerations})
	if o.Record.Volumes != nil {
		onPVCs(c, &pod, o)
	}
	dep := podspec.Deployment(c, d, pod, u)
	labels(dep, o)
	if dep.Annotations == nil {
		dep.Annotations = map[string]string{}
	}
	dep.Annotations[names.OSDRecordAnnotation] = string(record)
	dep.Annotations[names.CrushLocationAnnotation] = o.Location
	return dep
}

// topology returns one label per level of a CRUSH location, skipping bucket names that are not
// valid label values.
func topology(location string) map[string]string {
	out := map[string]string{}
	for _, level := range strings.Fields(location) {
		name, value, ok := strings.Cut(level, "=")
		if ok && len(validation.IsValidLabelValue(value)) == 0 {
			out["topology-location-"+name] = value
		}
	}
	return out
}

// labels adds the labels that users and the kubectl plugin select OSDs by.
func labels(dep *appsv1.Deployment, o OSD) {
	id := strconv.Itoa(o.Record.ID)
	add := map[string]string{
		names.OSDIDLabel: id, "osd": id, names.FailureDomainLabel: o.Host, "portable": "false", "osd-store": "bluestore",
		EncryptedLabel: strconv.FormatBool(o.Record.Encrypted),
	}
	if o.DeviceClass != "" && len(validation.IsValidLabelValue(o.DeviceClass)) == 0 {
		add[names.DeviceClassLabel] = o.DeviceClass
	}
	if v := o.Record.Volumes; v != nil {
		add[names.PVCLabel] = v.Data
		add[names.DeviceSetLabel] = v.Set
		add[names.FailureDomainLabel] = cmp.Or(v.Host, v.Data)
		add["portable"] = strconv.FormatBool(v.Portable)
		dep.Spec.Template.Annotations[names.PVCSizesAnnotation] = o.Set.Sizes
	}
	maps.Copy(add, topology(o.Location))
	for k, v := range add {
		dep.Labels[k] = v
		dep.Spec.Template.Labels[k] = v
	}
	dep.Spec.Selector.MatchLabels = map[string]string{"app": App, names.ClusterLabel: dep.Namespace, names.OSDIDLabel: id}
}

func container(c podspec.Cluster, d podspec.Daemon, o OSD, env []corev1.EnvVar, mounts []corev1.VolumeMount, u podspec.User) corev1.Container {
	args := []string{"--foreground", "--id", d.ID, "--fsid", c.FSID, "--setuser", "ceph", "--setgroup", "ceph", LocationFlag + o.Location}
	if o.InitialWeight != "" {
		args = append(args, WeightFlag+o.InitialWeight)
	}
	args = append(args,
		"--mon-host=$(ROOK_CEPH_MON_HOST)",
		"--default-log-to-stderr=true", "--default-err-to-stderr=true", "--default-mon-cluster-log-to-stderr=true",
		"--default-log-stderr-prefix=debug ", "--default-log-to-file=false", "--default-mon-cluster-log-to-file=false",
	)
	if !c.HostNetwork {
		args = append(args, "--ms-learn-addr-from-peer=false")
	}
	args = append(args, addressFlags(c, d, o)...)
	args = append(args, podspec.BindFlags(c)...)
	startup, liveness := podspec.Probes(d, 7200)
	liveness.TerminationGracePeriodSeconds = ptr.To[int64](hungStopSeconds)
	command := podspec.ExecCommand("ceph-osd")
	var readiness *corev1.Probe
	if o.FlappingHours > 0 {
		// Disruption budgets count ready pods, and would let a drain stop a second copy.
		notHeld := &corev1.ExecAction{Command: []string{"test", "!", "-e", wire.HeldMarker}}
		readiness = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: notHeld}, PeriodSeconds: 5, TimeoutSeconds: 10, SuccessThreshold: 1, FailureThreshold: 2}
		command = []string{podspec.Bin, "hold-flapping", strconv.Itoa(min(o.FlappingHours, 365*24)) + "h", "ceph-osd"}
	}
	if size := u.Annotations[threadCacheVariable]; size != "" {
		env = append(env, corev1.EnvVar{Name: threadCacheVariable, Value: size})
	}
	return corev1.Container{
		Name: "osd", Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: command, Args: args,
		Env: append(env,
			corev1.EnvVar{Name: "ROOK_OSD_UUID", Value: o.Record.UUID}, corev1.EnvVar{Name: "ROOK_OSD_ID", Value: d.ID},
			corev1.EnvVar{Name: "ROOK_CV_MODE", Value: o.Record.Mode},
		),
		VolumeMounts: mounts, WorkingDir: "/var/log/ceph", Resources: u.Resources, SecurityContext: privileged(),
		StartupProbe: podspec.Override(startup, o.Startup), LivenessProbe: podspec.Override(liveness, o.Liveness), ReadinessProbe: readiness,
	}
}
