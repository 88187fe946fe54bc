package filesystem

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file builds the Kubernetes objects of a filesystem's MDS daemons. It is pure.

const (
	// mdsApp is the app label of MDS daemons.
	mdsApp = "rook-ceph-mds"
	// mdsIDLabel names the daemon.
	mdsIDLabel = "mds"
)

// mdsID returns the ID of a filesystem's i-th daemon: myfs-a, myfs-b, ...
func mdsID(filesystem string, i int) string { return filesystem + "-" + endpoints.ID(i) }

// mdsIndex is the inverse of mdsID. It returns -1 for other IDs.
func mdsIndex(filesystem, id string) int {
	letters, ok := strings.CutPrefix(id, filesystem+"-")
	if i, err := endpoints.Index(letters); ok && err == nil {
		return i
	}
	return -1
}

// mdsName returns the name of a daemon's Deployment.
func mdsName(id string) string { return mdsApp + "-" + id }

// mdsLabels returns the labels that select the objects of a filesystem's daemons.
func mdsLabels(f *cephv1.CephFilesystem) map[string]string {
	return map[string]string{"app": mdsApp, names.FilesystemLabel: f.Name}
}

// mdsUser returns a daemon's Ceph user.
func mdsUser(id string) cephx.User {
	return cephx.User{
		Entity: "mds." + id, Secret: mdsName(id) + "-keyring",
		Caps: auth.Caps{"mon": "allow profile mds", "mds": "allow", "osd": "allow *"},
	}
}

// joinFlag returns the argument that ties a daemon to its filesystem.
func joinFlag(f *cephv1.CephFilesystem) string { return "--mds-join-fs=" + f.Name }

// MDSDeployment builds a daemon's Deployment. keyVersion restarts it when its key changes.
func MDSDeployment(cluster podspec.Cluster, filesystem *cephv1.CephFilesystem, id, keyVersion string) *appsv1.Deployment {
	user := podspec.UserOfChild(filesystem)
	daemon := podspec.Daemon{
		Type:           names.MDS,
		ID:             id,
		Name:           mdsName(id),
		Keyring:        mdsUser(id).Secret,
		KeyringVersion: keyVersion,
		PartOf:         filesystem.Name,
		Labels:         mdsLabels(filesystem),
	}

	pod := corev1.PodSpec{
		InitContainers: []corev1.Container{podspec.CopyBin(cluster)},
		Containers:     []corev1.Container{mdsContainer(cluster, daemon, filesystem, user)},
		Volumes:        podspec.Volumes(cluster, daemon),
	}
	podspec.Place(&pod, user.Placement)
	podspec.AddAntiAffinity(&pod, mdsLabels(filesystem), corev1.LabelHostname, false)
	cluster.PreferOtherZones(&pod, mdsLabels(filesystem))
	podspec.AddUnreachableToleration(&pod, cluster)

	deployment := podspec.Deployment(cluster, daemon, pod, user)
	deployment.Spec.Selector.MatchLabels[names.FilesystemLabel] = filesystem.Name
	return deployment
}

func mdsContainer(cluster podspec.Cluster, daemon podspec.Daemon, filesystem *cephv1.CephFilesystem, user podspec.User) corev1.Container {
	mds := &filesystem.Spec.MetadataServer
	argv := append([]string{podspec.Bin, "mds", "start", daemon.ID, "--", "ceph-mds"}, podspec.Flags(cluster, daemon)...)
	// The tick interval is shortened because an fsync that a failover interrupted returns only at the new MDS's next tick, by
	// default after up to 5 s.
	argv = append(argv, "--foreground", joinFlag(filesystem), "--default-mds-tick-interval=0.5")
	argv = append(argv, podspec.AddressFlags(cluster, daemon)...)
	if limit := mds.CacheMemoryLimit(); limit > 0 {
		// As a default, the cache limit yields to any value set in Ceph. As an argument, it changes together with the pod's
		// memory.
		argv = append(argv, fmt.Sprintf("--default-mds-cache-memory-limit=%d", limit))
	}
	command, args := podspec.ChownCommand(daemon, argv...)

	startup, liveness := podspec.Probes(daemon, 60)
	// The mons replace an unresponsive MDS within 15 s, so there is no hurry to kill it.
	liveness.PeriodSeconds = 30
	liveness.FailureThreshold = 10

	return corev1.Container{
		Name:            "mds",
		Image:           cluster.CephImage,
		ImagePullPolicy: cluster.PullPolicy,
		Command:         command,
		Args:            args,
		Env:             append(podspec.Env(cluster), podspec.FieldEnv("ROOK_POD_IP", "status.podIP")),
		VolumeMounts:    podspec.Mounts(daemon),
		WorkingDir:      "/var/log/ceph",
		Resources:       user.Resources,
		StartupProbe:    podspec.Override(startup, user.Startup),
		LivenessProbe:   podspec.Override(liveness, user.Liveness),
		SecurityContext: podspec.ChownSecurityContext(cluster),
		Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{
			Exec: &corev1.ExecAction{Command: []string{podspec.Bin, "mds", "await-handover", daemon.ID}},
		}},
	}
}

// mdsBudget builds the PodDisruptionBudget that lets a drain evict one daemon at a time.
func mdsBudget(c podspec.Cluster, filesystem *cephv1.CephFilesystem) *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		APIVersion: "policy/v1", Kind: "PodDisruptionBudget",
		Name:            mdsName(filesystem.Name),
		Namespace:       filesystem.Namespace,
		Labels:          mdsLabels(filesystem),
		OwnerReferences: podspec.ChildOwners("CephFilesystem", filesystem),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable:               new(intstr.FromInt32(int32(filesystem.Spec.MetadataServer.DaemonCount() - 1))),
			Selector:                   &metav1.LabelSelector{MatchLabels: map[string]string{names.FilesystemLabel: filesystem.Name}},
			UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
		},
	}
}
