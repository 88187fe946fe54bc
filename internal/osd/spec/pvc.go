package spec

import (
	"cmp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file has what differs for the OSDs of storageClassDeviceSets, which keep their data on PVCs. A portable OSD may follow
// its volumes to another node. Any other is pinned to the node that prepared it.

// Preserved reports whether an OSD's PVCs are to be kept. A mistyped value keeps them too.
func Preserved(d *appsv1.Deployment) bool {
	value, set := d.Annotations[names.PreservePVCAnnotation]
	return set && value != "false"
}

// SetOf returns the device set with the given name, or nil unless there is exactly one.
func SetOf(cluster *cephv1.ClusterSpec, name string) *cephv1.StorageClassDeviceSet {
	var found *cephv1.StorageClassDeviceSet
	for i := range cluster.Storage.StorageClassDeviceSets {
		if set := &cluster.Storage.StorageClassDeviceSets[i]; set.Name == name {
			if found != nil {
				return nil
			}
			found = set
		}
	}
	return found
}

// SetPod holds the pod settings that come from an OSD's device set.
type SetPod struct {
	Placement cephv1.Placement
	Scheduler string
	// Flags are further arguments of ceph-osd.
	Flags []string
	// Sizes lists the capacity of each PVC. It becomes an annotation of the pod, so that the OSD restarts when a PVC has grown.
	Sizes string
}

// The flags of tuneDeviceClass and tuneFastDeviceClass. The latter are Ceph's defaults for SSDs, for
// volumes that claim to be rotational.
const (
	slowFlags = "--osd-recovery-sleep=0.1 --osd-snap-trim-sleep=2 --osd-delete-sleep=2"
	fastFlags = "--osd-op-num-threads-per-shard=2 --osd-op-num-shards=8 --osd-recovery-sleep=0 --osd-snap-trim-sleep=0 --osd-delete-sleep=0 " +
		"--bluestore-prefer-deferred-size-hdd=0 --bluestore-throttle-cost-per-io=4000 --bluestore-deferred-batch-ops=16 --bluestore-cache-size=3221225472"
)

// SetPodOf returns the pod settings of an OSD in the named set. If the spec does
// not define that set, the OSD keeps those of live, which may be nil.
func SetPodOf(cluster *cephv1.ClusterSpec, name string, live *appsv1.Deployment) SetPod {
	set := SetOf(cluster, name)
	if set == nil && live != nil {
		return setPodFrom(&live.Spec.Template.Spec)
	}

	set = cmp.Or(set, &cephv1.StorageClassDeviceSet{Name: name})

	// The terms of setPlacement count prepare pods like OSDs, and an OSD's own prepare pod is still there when the OSD is
	// scheduled. That could keep the OSD off the very node that has no OSD yet. This heavier term counts only real OSDs.
	avoidOtherOSDs := avoid(100, &metav1.LabelSelector{MatchLabels: map[string]string{"app": App, names.DeviceSetLabel: name}}, corev1.LabelHostname)
	pod := SetPod{
		Placement: setPlacement(cluster, name, set.Placement, avoidOtherOSDs),
		Scheduler: cmp.Or(set.SchedulerName, corev1.DefaultSchedulerName),
	}

	if set.TuneSlowDeviceClass {
		pod.Flags = strings.Fields(slowFlags)
	} else if set.TuneFastDeviceClass {
		pod.Flags = strings.Fields(fastFlags)
	}
	return pod
}

// setPodFrom reads the settings of a device set back from the pod of an existing OSD.
func setPodFrom(pod *corev1.PodSpec) SetPod {
	affinity := ptr.Deref(pod.Affinity, corev1.Affinity{})
	tuning := strings.Fields(slowFlags + " " + fastFlags)
	return SetPod{
		Placement: cephv1.Placement{
			NodeAffinity: affinity.NodeAffinity, PodAffinity: affinity.PodAffinity, PodAntiAffinity: affinity.PodAntiAffinity,
			Tolerations: pod.Tolerations, TopologySpreadConstraints: pod.TopologySpreadConstraints,
		},
		Scheduler: cmp.Or(pod.SchedulerName, corev1.DefaultSchedulerName),
		Flags:     slices.DeleteFunc(slices.Clone(pod.Containers[0].Args), func(arg string) bool { return !slices.Contains(tuning, arg) }),
	}
}

// setPlacement completes a set's placement. Unless the user spreads the pods, they prefer the zone
// and then the node with the fewest OSDs of the set, and of all sets. That uses anti-affinity: soft
// spread constraints ignore nodes without a zone, and their score fades as the counts grow.
func setPlacement(cluster *cephv1.ClusterSpec, set string, placement cephv1.Placement, more ...corev1.WeightedPodAffinityTerm) cephv1.Placement {
	placement = Placement(cluster, placement)
	if placement.PodAntiAffinity != nil || len(placement.TopologySpreadConstraints) > 0 {
		return placement
	}

	sameSet := &metav1.LabelSelector{MatchLabels: map[string]string{names.DeviceSetLabel: set}}
	anySet := &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: names.DeviceSetLabel, Operator: metav1.LabelSelectorOpExists}}}
	placement.PodAntiAffinity = &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: append([]corev1.WeightedPodAffinityTerm{
		avoid(100, sameSet, corev1.LabelTopologyZone),
		avoid(25, sameSet, corev1.LabelHostname),
		avoid(4, anySet, corev1.LabelTopologyZone),
		avoid(1, anySet, corev1.LabelHostname),
	}, more...)}
	return placement
}

// avoid returns an anti-affinity term against the selected pods. key is the topology key.
func avoid(weight int32, pods *metav1.LabelSelector, key string) corev1.WeightedPodAffinityTerm {
	return corev1.WeightedPodAffinityTerm{Weight: weight, PodAffinityTerm: corev1.PodAffinityTerm{LabelSelector: pods, TopologyKey: key}}
}

// nodeSelector returns the labels of the nodes that an OSD on PVCs may run on.
func nodeSelector(volumes *wire.Volumes) map[string]string {
	if volumes.Host != "" {
		return map[string]string{corev1.LabelHostname: volumes.Host}
	}
	if label, value, ok := strings.Cut(volumes.Topology, "="); ok {
		return map[string]string{label: value}
	}
	return nil
}

// AttachPVCs adds block volumes to a pod whose first init container is podspec.CopyBin. That
// container publishes them for the others; see package internal/node/osd/pvc.
func AttachPVCs(pod *corev1.PodSpec, pvcs wire.PVCs) {
	first := &pod.InitContainers[0]
	first.SecurityContext = podspec.RestrictedSecurityContext(podspec.Cluster{})
	for role, name := range pvcs.All() {
		volumeDevice := corev1.VolumeDevice{Name: "osd-" + string(role), DevicePath: "/dev/castellan/" + string(role)}
		first.VolumeDevices = append(first.VolumeDevices, volumeDevice)
		first.Command = append(first.Command, volumeDevice.DevicePath)
		pod.Volumes = append(pod.Volumes, corev1.Volume{
			Name:                  volumeDevice.Name,
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name},
		})
	}
}

// onPVCs turns the pod of a host OSD into that of an OSD on PVCs.
func onPVCs(cluster podspec.Cluster, pod *corev1.PodSpec, osd OSD) {
	volumes := osd.Record.Volumes
	daemon := &pod.Containers[0]
	AttachPVCs(pod, volumes.PVCs)
	if osd.Record.Encrypted {
		Encrypt(cluster, pod, volumes.PVCs)
	}

	pod.NodeSelector = nodeSelector(volumes)
	pod.SchedulerName = osd.Set.Scheduler
	daemon.Args = append(daemon.Args, osd.Set.Flags...)
	daemon.Env = append(daemon.Env, corev1.EnvVar{Name: "ROOK_PVC_BACKED_OSD", Value: "true"})

	if !volumes.Portable {
		// The pod is pinned, so a required constraint could only keep it off its node. The preferred anti-affinity stays, because
		// the scheduler also applies the terms of running pods when it places new ones. Without those terms, a running OSD would
		// repel a new prepare pod only half as much as another prepare pod does.
		placement := cephv1.Placement{Tolerations: osd.Set.Placement.Tolerations}
		terms := ptr.Deref(osd.Set.Placement.PodAntiAffinity, corev1.PodAntiAffinity{}).PreferredDuringSchedulingIgnoredDuringExecution
		if len(terms) > 0 {
			placement.PodAntiAffinity = &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: terms}
		}
		podspec.Place(pod, placement)
		return
	}

	podspec.Place(pod, osd.Set.Placement)
	podspec.AddUnreachableToleration(pod, cluster)
}

// PVCJob builds the Job that creates an OSD on the volumes. The Job reads the OSD's key from the Secret of its own name, and
// does not use the API. names.RequestLabel holds the hash of its pod. It does not run on the nodes whose hostname labels are
// in refused.
func PVCJob(
	podInputs podspec.Cluster, cluster *cephv1.ClusterSpec, set *cephv1.StorageClassDeviceSet,
	volumes *wire.Volumes, req wire.PreparePVC, refused ...string,
) *batchv1.Job {
	user := PrepareUser(cluster)
	name := JobName(volumes.Data)
	pod := preparePod(podInputs, "prepare-pvc", req, user)

	AttachPVCs(&pod, volumes.PVCs)
	if req.Encrypted {
		AddKeys(podInputs, &pod, volumes.Data, pod.Containers[0].Name)
	}

	pod.NodeSelector = nodeSelector(volumes)
	pod.SchedulerName = set.SchedulerName
	placement := setPlacement(cluster, set.Name, ptr.Deref(set.PreparePlacement, set.Placement))
	placement.NodeAffinity = bothAffinities(placement.NodeAffinity, notOn(refused))
	// A pod that is pinned to a node needs only the tolerations.
	if volumes.Host != "" {
		placement = cephv1.Placement{Tolerations: placement.Tolerations}
	}
	podspec.Place(&pod, placement)
	if layout := zones.Of(cluster); layout != nil {
		zones.Require(&pod, layout.Label, layout.Data...)
	}

	main := &pod.Containers[0]
	main.TerminationMessagePath = wire.ReportFile
	main.VolumeMounts = append(main.VolumeMounts, corev1.VolumeMount{Name: "osd-key", MountPath: wire.KeyDir, ReadOnly: true})
	pod.Volumes = append(pod.Volumes, corev1.Volume{
		Name:   "osd-key",
		Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: new(int32(0o400))},
	})

	labels := map[string]string{"app": PrepareApp, names.ClusterLabel: podInputs.Namespace, names.PVCLabel: volumes.Data, names.DeviceSetLabel: set.Name}
	if req.DeviceClass != "" {
		labels[names.DeviceClassLabel] = req.DeviceClass
	}
	const retries = 2
	job := podspec.Job(podInputs, name, labels, pod, user, retries, PrepareDeadline)
	job.Spec.PodReplacementPolicy = new(batchv1.Failed) // two pods must not write at once
	job.Labels[names.RequestLabel] = pods.Hash(job.Spec.Template, podInputs.NodeImage)
	return job
}

// rookVolumes completes the record of an OSD that Rook runs on PVCs. It leaves record.Volumes nil unless it
// knows the role of every PVC and where the OSD may run. OSDs in LVM mode need Rook's program to start.
func rookVolumes(deployment *appsv1.Deployment, record *wire.OSD) {
	volumes := wire.Volumes{
		Set:      deployment.Labels[names.DeviceSetLabel],
		Portable: deployment.Labels["portable"] == "true",
		Topology: envOf(deployment, "ROOK_TOPOLOGY_AFFINITY"),
		Location: LocationOf(deployment),
	}

	// The name of the init container that attaches a PVC tells the PVC's role. unassignedPVCs maps the pod's volume names to the
	// PVCs whose role is not known yet.
	unassignedPVCs := map[string]string{}
	for _, volume := range deployment.Spec.Template.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			unassignedPVCs[volume.Name] = volume.PersistentVolumeClaim.ClaimName
		}
	}
	fieldOfContainer := map[string]*string{"blkdevmapper": &volumes.Data, "blkdevmapper-metadata": &volumes.DB, "blkdevmapper-wal": &volumes.WAL}
	for _, container := range deployment.Spec.Template.Spec.InitContainers {
		record.Encrypted = record.Encrypted || container.Name == "encryption-open"
		if field := fieldOfContainer[container.Name]; field != nil && len(container.VolumeDevices) == 1 {
			*field = unassignedPVCs[container.VolumeDevices[0].Name]
			delete(unassignedPVCs, container.VolumeDevices[0].Name)
		}
	}

	if !volumes.Portable {
		volumes.Host = HostOf(deployment)
	}

	allRolesKnown := len(unassignedPVCs) == 0 && volumes.Data == deployment.Labels[names.PVCLabel]
	placeKnown := volumes.Location != "" && (volumes.Portable || volumes.Host != "")
	if record.Mode == "raw" && volumes.Set != "" && allRolesKnown && placeKnown {
		record.Volumes = &volumes
		record.Data.Path = PVCPath(volumes.Data)
	}
}

// PVCPath is the device path that Rook records for an OSD on a PVC.
func PVCPath(pvc string) string { return "/mnt/" + pvc }
