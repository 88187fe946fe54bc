package cleanup

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// App is the app label of cleanup Jobs and their pods.
	App = "rook-ceph-cleanup"
	// container is the name of the cleanup container.
	container = "host-cleanup"
	// serviceAccount is allowed to run privileged pods.
	serviceAccount = "rook-ceph-osd"
	// reportFile becomes the termination message. The default file is in /dev, which
	// is the host's here.
	reportFile = "/castellan-report"
	dataMount  = "/castellan-host"
	// retries is the Job's backoff limit. With kubelet backoff of up to 5 minutes, it lasts
	// several days.
	retries = 1000
	// RetryAfter is how long a failed Job is kept before it is recreated.
	RetryAfter = 10 * time.Minute
)

// JobName returns the name of a host's Job, short enough for the pod name suffix.
func JobName(host string) string { return names.Fit("cluster-cleanup-job-%s", host, 52) }

// Request builds the cleanup request for a host.
func Request(cluster podspec.Cluster, host Host, sanitize cephv1.SanitizeDisksSpec) task.Request {
	req := task.Request{
		FSID: cluster.FSID, Namespace: cluster.Namespace, DataDir: cluster.DataDir, Mons: host.Mons, OSDs: host.OSDs,
		Method: string(sanitize.EffectiveMethod()), Source: string(sanitize.EffectiveDataSource()), Iterations: int(sanitize.EffectiveIteration()),
	}
	if host.Volumes != nil {
		req.PVCs = &host.Volumes.PVCs
	}
	return req
}

// Job builds the cleanup Job for one host. The pod mounts all host devices and the cluster's
// dataDir. It has no Ceph key, no API token and no access to the daemons' network.
func Job(cluster podspec.Cluster, host Host, req task.Request, spec *cephv1.ClusterSpec) *batchv1.Job {
	value := wire.Encode(req)

	user := podspec.UserOf(spec, cephv1.KeyCleanup, cephv1.ResourcesKeyCleanup)
	user.Placement.Tolerations = append(user.Placement.Tolerations, spec.Placement[cephv1.KeyMonArbiter].Tolerations...)

	pod := corev1.PodSpec{
		// Retry in the same pod, with kubelet backoff, so that failed pods do not accumulate.
		RestartPolicy: corev1.RestartPolicyOnFailure, ServiceAccountName: serviceAccount,
		NodeSelector:   map[string]string{corev1.LabelHostname: host.Name},
		HostIPC:        true, // device-mapper waits for the host's udev on a semaphore
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)},
		Containers: []corev1.Container{{
			Name: container, Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy,
			Command:                []string{podspec.Bin, "cleanup", "--data-dir", dataMount, "--report", reportFile},
			Env:                    []corev1.EnvVar{{Name: wire.Env, Value: value}},
			Resources:              user.Resources,
			TerminationMessagePath: reportFile,
			// The device cgroup only lets privileged containers open host disks.
			SecurityContext: &corev1.SecurityContext{Privileged: new(true), RunAsUser: new(int64(0))},
			VolumeMounts: []corev1.VolumeMount{
				{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true},
				{Name: "data-dir", MountPath: dataMount},
				{Name: "devices", MountPath: "/dev"},
				{Name: "run-udev", MountPath: "/run/udev", ReadOnly: true},
				{Name: "lvm-locks", MountPath: wire.LVMLockDir},
			},
		}},
		Volumes: []corev1.Volume{
			{Name: podspec.VolumeBin, EmptyDir: &corev1.EmptyDirVolumeSource{}},
			hostPathVolume("lvm-locks", wire.LVMLockDir, new(corev1.HostPathDirectoryOrCreate)),
			hostPathVolume("data-dir", cluster.DataDir, new(corev1.HostPathDirectoryOrCreate)),
			hostPathVolume("devices", "/dev", nil),
			hostPathVolume("run-udev", "/run/udev", new(corev1.HostPathDirectoryOrCreate)),
		},
	}

	// The Job must run even if the node is cordoned.
	pod.Tolerations = append([]corev1.Toleration{
		{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule},
	}, user.Placement.Tolerations...)

	// A Job for PVCs is placed like its OSD. A Job for a machine tolerates the taints of all device sets, because their
	// OSDs may have run there.
	if v := host.Volumes; v != nil {
		osdspec.AttachPVCs(&pod, v.PVCs)
		placement := osdspec.SetPodOf(spec, v.Set, nil).Placement
		pod.NodeSelector = nil // the volumes' node affinity selects the node
		podspec.Place(&pod, cephv1.Placement{NodeAffinity: placement.NodeAffinity, Tolerations: placement.Tolerations})
	} else {
		for _, set := range spec.Storage.StorageClassDeviceSets {
			pod.Tolerations = append(pod.Tolerations, set.Placement.Tolerations...)
		}
	}

	const noDeadline = 0
	job := podspec.Job(cluster, JobName(host.Name), map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}, pod, user, retries, noDeadline)

	// The hash of the request lets Progress recognize a Job that was created for another request.
	sum := sha256.Sum256([]byte(value))
	job.Annotations[names.RequestAnnotation] = hex.EncodeToString(sum[:8])
	return podspec.WritesDisks(job)
}

func hostPathVolume(name, path string, t *corev1.HostPathType) corev1.Volume {
	return corev1.Volume{Name: name, HostPath: &corev1.HostPathVolumeSource{Path: path, Type: t}}
}

// State is the cleanup progress of one host.
type State string

// The states of a host.
const (
	// Missing means that the Job does not exist.
	Missing State = "missing"
	// Stale means that the Job must be deleted: its request is outdated, or it failed at least
	// RetryAfter ago.
	Stale   State = "stale"
	Running State = "running"
	// Failing means that the last attempt failed and will be retried.
	Failing State = "failing"
	Done    State = "done"
)

// Progress returns a host's cleanup state and a message. job is the existing Job or nil; pods are
// the pods of all cleanup Jobs in the namespace.
func Progress(desired, job *batchv1.Job, pods []corev1.Pod, now time.Time) (State, string) {
	// Wiping can take days and is simply repeated, so a Job with an outdated request is interrupted.
	policy := jobs.Policy{Access: jobs.Interruptible, Retry: RetryAfter}
	if job != nil {
		policy.OtherRequest = job.Annotations[names.RequestAnnotation] != desired.Annotations[names.RequestAnnotation]
		policy.OtherSettings = podspec.SettingsChanged(job, desired)
	}

	run := jobs.Evaluate(desired.Name, job, pods, now, policy)
	switch {
	case run.State == jobs.Missing:
		return Missing, ""
	case run.State == jobs.Terminating:
		return Running, "an earlier Job or its pod is terminating"
	case run.State == jobs.Outdated:
		return Stale, "its Job is being recreated because the pod settings or the request changed"
	case run.State == jobs.Due:
		return Stale, "its Job failed and is being recreated"
	case run.State == jobs.Succeeded:
		return Done, run.Output
	case run.State == jobs.Failed:
		return Failing, fmt.Sprintf("%s; its Job failed (%s) and will be recreated at %s", run.Error, run.Failure, run.RetryAt.UTC().Format(time.TimeOnly))
	case run.Error != "":
		return Failing, run.Error
	default:
		return Running, ptr.Deref(run.Problem, cephv1.Problem{}).Message
	}
}
