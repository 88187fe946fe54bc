package spec

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file builds the containers and Jobs that handle the LUKS keys of encrypted OSDs on PVCs.

const (
	// RotationApp is the app label of the Jobs that rotate or check keys, or test KMS settings. It starts their
	// names and those of Rook's CronJobs.
	RotationApp = "rook-ceph-osd-key-rotation"
	// RotationDeadline limits a key rotation Job, which takes seconds.
	RotationDeadline = 10 * time.Minute

	// holdContainer is the sidecar that closes the dm-crypt mappings when the pod stops, and fetchContainer is the init
	// container that fetches the keys.
	holdContainer  = "encryption-close"
	fetchContainer = "encryption-kms-get-kek"
)

// luksContainer runs a subcommand of castellan-node luks.
func luksContainer(cluster podspec.Cluster, name, command string, args []string) corev1.Container {
	return corev1.Container{
		Name: name, Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: []string{podspec.Bin, "luks", command}, Args: args,
		SecurityContext: privileged(),
		VolumeMounts:    append(DeviceMounts(), corev1.VolumeMount{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true}),
	}
}

// cryptLocks mounts the host's directory for the locks of cryptsetup.
var cryptLocks = corev1.VolumeMount{Name: "crypt-locks", MountPath: wire.CryptLockDir}

// fetchKeys returns the container that fetches the keys of a data PVC, and the volumes that it needs. If fields are given,
// only those fields of the key's Secret are mounted.
func fetchKeys(cluster podspec.Cluster, pvc string, fields ...corev1.KeyToPath) (corev1.Container, []corev1.Volume) {
	const secretDir = "/castellan-key-secret"
	volumes := []corev1.Volume{
		{Name: "keys", EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}},
		{
			Name:   "key-secret",
			Secret: &corev1.SecretVolumeSource{SecretName: kms.Prefix + pvc, Items: fields, DefaultMode: new(int32(0o444))},
		},
		// For Vault's Kubernetes auth.
		{Name: "kms-login", Projected: &corev1.ProjectedVolumeSource{
			DefaultMode: new(int32(0o444)),
			Sources:     []corev1.VolumeProjection{{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{Path: "token", ExpirationSeconds: new(int64(3600))}}},
		}},
	}

	return corev1.Container{
		Name: fetchContainer, Image: cmp.Or(cluster.OperatorImage, cluster.NodeImage), ImagePullPolicy: cluster.OwnPullPolicy,
		Command: []string{"castellan", "fetch-key", secretDir, wire.LUKSKeyDir}, SecurityContext: podspec.RestrictedSecurityContext(cluster),
		VolumeMounts: []corev1.VolumeMount{
			{Name: "keys", MountPath: wire.LUKSKeyDir},
			{Name: "key-secret", MountPath: secretDir, ReadOnly: true},
			{Name: "kms-login", MountPath: "/var/run/secrets/kubernetes.io/serviceaccount", ReadOnly: true},
		},
	}, volumes
}

// AddKeys puts the keys of a data PVC in wire.LUKSKeyDir of one container. The pod is the same for every
// KMS. Only the unprivileged container that fetches the keys sees credentials.
func AddKeys(cluster podspec.Cluster, pod *corev1.PodSpec, pvc, container string) {
	fetch, volumes := fetchKeys(cluster, pvc)

	pod.HostIPC = true // device-mapper waits for the host's udev on a semaphore
	pod.Volumes = append(slices.Concat(pod.Volumes, volumes),
		corev1.Volume{
			Name:     cryptLocks.Name,
			HostPath: &corev1.HostPathVolumeSource{Path: wire.CryptLockDir, Type: new(corev1.HostPathDirectoryOrCreate)},
		},
	)

	// The first init container stays podspec.CopyBin.
	pod.InitContainers = slices.Insert(pod.InitContainers, 1, fetch)
	keys := corev1.VolumeMount{Name: "keys", MountPath: wire.LUKSKeyDir, ReadOnly: true}
	for _, user := range containersNamed(pod, container) {
		user.VolumeMounts = append(slices.Clone(user.VolumeMounts), cryptLocks, keys)
	}
}

// Encrypt makes an OSD's pod unlock its PVCs. A sidecar, which stops after the OSD, closes the mappings.
func Encrypt(cluster podspec.Cluster, pod *corev1.PodSpec, pvcs wire.PVCs) {
	AddKeys(cluster, pod, pvcs.Data, "activate")

	var mappings []string
	for role, name := range pvcs.All() {
		mappings = append(mappings, wire.MappingName(name, string(role)))
	}

	hold := luksContainer(cluster, holdContainer, "hold", mappings)
	hold.RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
	hold.VolumeMounts = append(hold.VolumeMounts, cryptLocks)

	// If the OSD has resources, the sidecar needs some too, to keep the pod's QoS class and to satisfy a quota.
	resources := pod.Containers[0].Resources
	if len(resources.Requests)+len(resources.Limits) > 0 {
		small := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("20m"), corev1.ResourceMemory: resource.MustParse("64Mi")}
		hold.Resources = corev1.ResourceRequirements{Requests: small, Limits: small}
	}

	pod.InitContainers = slices.Insert(pod.InitContainers, 1, hold)
}

// Mappings returns the dm-crypt mappings of an OSD's pod. There are none in Rook's Deployment.
func Mappings(deployment *appsv1.Deployment) []string {
	for _, container := range deployment.Spec.Template.Spec.InitContainers {
		if container.Name == holdContainer {
			return container.Args
		}
	}
	return nil
}

// FetchesKey reports whether an OSD's pod fetches its key. Rook's pods do so only from a KMS.
func FetchesKey(deployment *appsv1.Deployment) bool {
	return slices.ContainsFunc(deployment.Spec.Template.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == fetchContainer })
}

// RotationJobName names the Job that installs a key. The name includes the key's fingerprint, so that the success of an
// earlier rotation cannot be mistaken for the success of this one.
func RotationJobName(osd *appsv1.Deployment, fingerprint string) string {
	return RotationApp + "-" + osd.Labels[names.OSDIDLabel] + "-" + fingerprint
}

// RotationJob builds the Job that installs the next key on the volumes of a running OSD.
func RotationJob(cluster podspec.Cluster, osd *appsv1.Deployment, fingerprint string, user podspec.User) *batchv1.Job {
	pod := luksPod(cluster, osd, "key-rotation", "rotate", fingerprint, user)
	return jobBeside(cluster, osd, RotationJobName(osd, fingerprint), pod, user)
}

// KeyCheckJob builds the Job that tests the current key on the volumes of a running OSD. It fails with
// the reason PodFailurePolicy only if the key is wrong.
func KeyCheckJob(cluster podspec.Cluster, osd *appsv1.Deployment, name, fingerprint string, user podspec.User) *batchv1.Job {
	const container = "key-check"
	job := jobBeside(cluster, osd, name, luksPod(cluster, osd, container, "check", fingerprint, user), user)

	job.Spec.PodFailurePolicy = &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
		Action: batchv1.PodFailurePolicyActionFailJob,
		OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{
			ContainerName: new(container), Operator: batchv1.PodFailurePolicyOnExitCodesOpIn, Values: []int32{wire.WrongKeyExitCode},
		},
	}}}
	return job
}

// luksPod runs a subcommand of castellan-node luks with an OSD's keys and mappings.
func luksPod(cluster podspec.Cluster, osd *appsv1.Deployment, container, command, fingerprint string, user podspec.User) corev1.PodSpec {
	main := luksContainer(cluster, container, command, append([]string{fingerprint}, Mappings(osd)...))
	main.Resources = user.Resources

	pod := corev1.PodSpec{
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)}, Containers: []corev1.Container{main},
		Volumes: append(DeviceVolumes(), corev1.Volume{Name: podspec.VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}}),
	}
	AddKeys(cluster, &pod, osd.Labels[names.PVCLabel], container)
	return pod
}

// KMSTestJob builds a Job that tests new KMS settings. It fetches an OSD's key as the OSD's pod would, but with the record in
// osdkey.ProposedField, and does nothing else.
func KMSTestJob(cluster podspec.Cluster, osd *appsv1.Deployment, name string, user podspec.User) *batchv1.Job {
	fetch, volumes := fetchKeys(cluster, osd.Labels[names.PVCLabel], corev1.KeyToPath{Key: osdkey.ProposedField, Path: osdkey.RecordField})
	fetch.Resources = user.Resources
	return jobBeside(cluster, osd, name, corev1.PodSpec{Containers: []corev1.Container{fetch}, Volumes: volumes}, user)
}

// jobBeside builds a Job that runs on an OSD's node with its ServiceAccount.
func jobBeside(cluster podspec.Cluster, osd *appsv1.Deployment, name string, pod corev1.PodSpec, user podspec.User) *batchv1.Job {
	pod.RestartPolicy = corev1.RestartPolicyNever
	pod.ServiceAccountName = ServiceAccount
	pod.HostNetwork = cluster.HostNetwork

	cordon := []corev1.Toleration{{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}}
	podspec.Place(&pod, cephv1.Placement{
		Tolerations: slices.Concat(user.Placement.Tolerations, osd.Spec.Template.Spec.Tolerations, cordon),
		PodAffinity: &corev1.PodAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{LabelSelector: osd.Spec.Selector, TopologyKey: corev1.LabelHostname}},
		},
	})

	const retries = 2
	return podspec.Job(cluster, name, map[string]string{"app": RotationApp, names.ClusterLabel: cluster.Namespace}, pod, user, retries, RotationDeadline)
}
