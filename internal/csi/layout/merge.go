package layout

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Built-in defaults for fields that neither the Driver nor the OperatorConfig sets.
const (
	defaultGRPCTimeout = 150 // seconds
	defaultMaxFiles    = 7
	defaultLogHostPath = "/var/lib/cephcsi"
	defaultKubeletDir  = "/var/lib/kubelet"
)

// Timings of leader election, in seconds.
var (
	// defaultElection lets a standby attach volumes about a minute after the leader's node was lost.
	defaultElection = csiv1.LeaderElectionSpec{LeaseDuration: 40, RenewDeadline: 30, RetryPeriod: 5}
	// formerElection is ceph-csi-operator's default. If the user sets only some timings, it supplies the others, because the
	// user's values were chosen to fit it.
	formerElection = csiv1.LeaderElectionSpec{LeaseDuration: 137, RenewDeadline: 107, RetryPeriod: 26}
)

// Merge returns a driver's effective settings. Each field comes from the Driver, else the
// OperatorConfig defaults (which may be nil), else the built-in default. Fields within
// leaderElection, nodePlugin, controllerPlugin and resources are merged
// individually; log, lists, maps, affinity, strategies, topology, encryption and liveness are atomic.
// imageSet is not merged: both sets are used, see Overlay.
//
// Numeric 0 counts as unset.
func Merge(driver csiv1.DriverSpec, defaults *csiv1.DriverSpec) csiv1.DriverSpec {
	shared := orEmpty(defaults.DeepCopy())
	own := *driver.DeepCopy()
	return csiv1.DriverSpec{
		Log:                mergeLog(own.Log, shared.Log),
		ImageSet:           own.ImageSet,
		ClusterName:        cmp.Or(own.ClusterName, shared.ClusterName),
		GRpcTimeout:        cmp.Or(own.GRpcTimeout, shared.GRpcTimeout, defaultGRPCTimeout),
		SnapshotPolicy:     cmp.Or(own.SnapshotPolicy, shared.SnapshotPolicy, csiv1.VolumeSnapshotPolicy),
		GenerateOMapInfo:   cmp.Or(own.GenerateOMapInfo, shared.GenerateOMapInfo, new(false)),
		EnableFencing:      cmp.Or(own.EnableFencing, shared.EnableFencing, new(false)),
		FsGroupPolicy:      cmp.Or(own.FsGroupPolicy, shared.FsGroupPolicy, storagev1.FileFSGroupPolicy),
		Encryption:         cmp.Or(own.Encryption, shared.Encryption),
		AttachRequired:     cmp.Or(own.AttachRequired, shared.AttachRequired, new(true)),
		Liveness:           cmp.Or(own.Liveness, shared.Liveness),
		LeaderElection:     mergeElection(own.LeaderElection, shared.LeaderElection),
		DeployCsiAddons:    cmp.Or(own.DeployCsiAddons, shared.DeployCsiAddons, new(false)),
		CephFsClientType:   cmp.Or(own.CephFsClientType, shared.CephFsClientType, csiv1.AutoDetectCephFsClient),
		KernelMountOptions: nonNil(own.KernelMountOptions, shared.KernelMountOptions),
		FuseMountOptions:   nonNil(own.FuseMountOptions, shared.FuseMountOptions),
		NodePlugin:         mergeNode(own.NodePlugin, shared.NodePlugin),
		ControllerPlugin:   mergeController(own.ControllerPlugin, shared.ControllerPlugin),
	}
}

// WithSafeDefaults completes the result of Merge for a new driver. A node without the node plugin can neither mount nor
// unmount a volume, so that pod must outlast both a new taint and a shortage of memory.
func WithSafeDefaults(merged csiv1.DriverSpec) csiv1.DriverSpec {
	return Merge(merged, &csiv1.DriverSpec{
		NodePlugin: &csiv1.NodePluginSpec{
			PriorityClassName: new(names.NodeCritical),
			Tolerations:       []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		},
		ControllerPlugin: &csiv1.ControllerPluginSpec{PriorityClassName: new(names.ClusterCritical)},
	})
}

// mergeLog takes the section whole, since omitting rotation is the only way to turn it off.
func mergeLog(own, shared *csiv1.LogSpec) *csiv1.LogSpec {
	merged := orEmpty(cmp.Or(own, shared))
	merged.Verbosity = min(max(merged.Verbosity, 0), 5)
	if rotation := merged.Rotation; rotation != nil {
		rotation.MaxFiles = cmp.Or(rotation.MaxFiles, defaultMaxFiles)
		rotation.LogHostPath = cmp.Or(rotation.LogHostPath, defaultLogHostPath)
	}
	return merged
}

func mergeElection(own, shared *csiv1.LeaderElectionSpec) *csiv1.LeaderElectionSpec {
	own = orEmpty(own)
	shared = orEmpty(shared)
	if unset := (csiv1.LeaderElectionSpec{}); *own == unset && *shared == unset {
		return new(defaultElection)
	}
	return &csiv1.LeaderElectionSpec{
		LeaseDuration: cmp.Or(own.LeaseDuration, shared.LeaseDuration, formerElection.LeaseDuration),
		RenewDeadline: cmp.Or(own.RenewDeadline, shared.RenewDeadline, formerElection.RenewDeadline),
		RetryPeriod:   cmp.Or(own.RetryPeriod, shared.RetryPeriod, formerElection.RetryPeriod),
	}
}

func mergePod(own, shared csiv1.PodCommonSpec) csiv1.PodCommonSpec {
	return csiv1.PodCommonSpec{
		ServiceAccountName: cmp.Or(own.ServiceAccountName, shared.ServiceAccountName),
		PriorityClassName:  cmp.Or(own.PriorityClassName, shared.PriorityClassName),
		Labels:             nonNil(own.Labels, shared.Labels),
		Annotations:        nonNil(own.Annotations, shared.Annotations),
		Affinity:           cmp.Or(own.Affinity, shared.Affinity),
		Tolerations:        nonNilList(own.Tolerations, shared.Tolerations),
		Volumes:            nonNilList(own.Volumes, shared.Volumes),
		ImagePullPolicy:    cmp.Or(own.ImagePullPolicy, shared.ImagePullPolicy, corev1.PullIfNotPresent),
		ContainerExtraArgs: nonNil(own.ContainerExtraArgs, shared.ContainerExtraArgs),
	}
}

func mergeNode(own, shared *csiv1.NodePluginSpec) *csiv1.NodePluginSpec {
	own = orEmpty(own)
	shared = orEmpty(shared)
	return &csiv1.NodePluginSpec{
		PodCommonSpec:          mergePod(own.PodCommonSpec, shared.PodCommonSpec),
		UpdateStrategy:         cmp.Or(own.UpdateStrategy, shared.UpdateStrategy),
		KubeletDirPath:         cmp.Or(own.KubeletDirPath, shared.KubeletDirPath, defaultKubeletDir),
		EnableSeLinuxHostMount: cmp.Or(own.EnableSeLinuxHostMount, shared.EnableSeLinuxHostMount, new(false)),
		Topology:               cmp.Or(own.Topology, shared.Topology),
		Resources: csiv1.NodePluginResourcesSpec{
			Registrar:  cmp.Or(own.Resources.Registrar, shared.Resources.Registrar),
			Liveness:   cmp.Or(own.Resources.Liveness, shared.Resources.Liveness),
			Addons:     cmp.Or(own.Resources.Addons, shared.Resources.Addons),
			LogRotator: cmp.Or(own.Resources.LogRotator, shared.Resources.LogRotator),
			Plugin:     cmp.Or(own.Resources.Plugin, shared.Resources.Plugin),
		},
	}
}

func mergeController(own, shared *csiv1.ControllerPluginSpec) *csiv1.ControllerPluginSpec {
	own = orEmpty(own)
	shared = orEmpty(shared)
	return &csiv1.ControllerPluginSpec{
		PodCommonSpec:      mergePod(own.PodCommonSpec, shared.PodCommonSpec),
		DeploymentStrategy: cmp.Or(own.DeploymentStrategy, shared.DeploymentStrategy),
		Replicas:           cmp.Or(own.Replicas, shared.Replicas),
		Privileged:         cmp.Or(own.Privileged, shared.Privileged),
		HostNetwork:        cmp.Or(own.HostNetwork, shared.HostNetwork, new(false)),
		Resources: csiv1.ControllerPluginResourcesSpec{
			Attacher:      cmp.Or(own.Resources.Attacher, shared.Resources.Attacher),
			Snapshotter:   cmp.Or(own.Resources.Snapshotter, shared.Resources.Snapshotter),
			Resizer:       cmp.Or(own.Resources.Resizer, shared.Resources.Resizer),
			Provisioner:   cmp.Or(own.Resources.Provisioner, shared.Resources.Provisioner),
			OMapGenerator: cmp.Or(own.Resources.OMapGenerator, shared.Resources.OMapGenerator),
			Liveness:      cmp.Or(own.Resources.Liveness, shared.Resources.Liveness),
			Addons:        cmp.Or(own.Resources.Addons, shared.Resources.Addons),
			LogRotator:    cmp.Or(own.Resources.LogRotator, shared.Resources.LogRotator),
			Plugin:        cmp.Or(own.Resources.Plugin, shared.Resources.Plugin),
		},
	}
}

// nonNil returns own unless it is nil, so an empty map clears the defaults.
func nonNil[V any](own, shared map[string]V) map[string]V {
	if own != nil {
		return own
	}
	return shared
}

// nonNilList is nonNil for lists.
func nonNilList[T any](own, shared []T) []T {
	if own != nil {
		return own
	}
	return shared
}

func orEmpty[T any](p *T) *T { return cmp.Or(p, new(T)) }

// NeedsDefaults reports whether a driver's objects would change without the OperatorConfig. It also returns true if they
// cannot be built, with or without it. in includes the defaults. own and ownImages are the Driver's own spec and the
// content of its own image set, if it has one.
func NeedsDefaults(in Input, own csiv1.DriverSpec, ownImages map[string]string) bool {
	with, err := Build(in)
	if err != nil {
		return true
	}

	in.Spec = Merge(own, nil)
	in.Images = Overlay(ownImages)
	without, err := Build(in)
	return err != nil || !equality.Semantic.DeepEqual(with, without)
}
