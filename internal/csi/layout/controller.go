package layout

import (
	"fmt"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file builds the Deployment of the controller plugin: the driver's own container and its sidecars.

// tlsVolume names the volume with the certificate of the snapshot metadata service. The user turns that service on by
// adding such a volume to the controller plugin.
const tlsVolume = "tls-key"

// hasControllerLiveness reports whether controller pods serve liveness metrics. With host networking
// the node plugin already uses the port.
func (d driver) hasControllerLiveness() bool {
	return d.hasLiveness() && !*d.Spec.ControllerPlugin.HostNetwork
}

// snapshotMetadata reports whether the snapshot metadata service runs, and returns the mount of
// its certificate.
func (d driver) snapshotMetadata() (corev1.VolumeMount, bool) {
	if d.kind != csiv1.RBDDriver {
		return corev1.VolumeMount{}, false
	}
	for _, v := range d.Spec.ControllerPlugin.Volumes {
		if v.Volume.Name == tlsVolume {
			m := v.Mount
			if m.Name == "" {
				m = mount(tlsVolume, "/tmp/certificates")
			}
			return m, true
		}
	}
	return corev1.VolumeMount{}, false
}

// deployment is the controller plugin.
func (d driver) deployment() *appsv1.Deployment {
	plugin := d.Spec.ControllerPlugin
	name := d.controllerName()
	volumes, mounts := d.controllerVolumes()
	extraLabels := map[string]string{}
	if d.hasControllerLiveness() {
		extraLabels[names.CSIMetricsLabel] = d.Name
	}

	strategy := ptr.Deref(plugin.DeploymentStrategy, appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType})

	pod := corev1.PodSpec{
		ServiceAccountName: d.controllerAccount(),
		PriorityClassName:  ptr.Deref(plugin.PriorityClassName, ""),
		HostNetwork:        *plugin.HostNetwork,
		DNSPolicy:          corev1.DNSClusterFirst,
		Affinity:           d.controllerAffinity(),
		Tolerations:        withUnreachableToleration(plugin.Tolerations),
		InitContainers:     d.copyBin(plugin.ImagePullPolicy),
		Containers:         d.controllerContainers(mounts),
		Volumes:            volumes,
	}
	if *plugin.HostNetwork {
		pod.DNSPolicy = corev1.DNSClusterFirstWithHostNet
	}

	return &appsv1.Deployment{
		ObjectMeta: d.meta(name),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(d.replicas()),
			Strategy: strategy,
			Selector: selector(name),
			Template: corev1.PodTemplateSpec{ObjectMeta: podMeta(name, plugin.PodCommonSpec, extraLabels), Spec: pod},
		},
	}
}

// withUnreachableToleration adds the toleration that evicts a controller pod from an unreachable node after five seconds
// instead of five minutes, unless the user's tolerations cover that taint.
func withUnreachableToleration(user []corev1.Toleration) []corev1.Toleration {
	covers := func(t corev1.Toleration) bool {
		key := t.Key == corev1.TaintNodeUnreachable || t.Key == ""
		effect := t.Effect == corev1.TaintEffectNoExecute || t.Effect == ""
		return key && effect
	}
	if slices.ContainsFunc(user, covers) {
		return user
	}
	return append(slices.Clone(user), corev1.Toleration{
		Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: new(int64(5)),
	})
}

// replicas returns the controller replica count: by default two for availability, or one on a
// single-node cluster.
func (d driver) replicas() int32 {
	if r := d.Spec.ControllerPlugin.Replicas; r != nil {
		return *r
	}
	if d.Nodes == 1 {
		return 1
	}
	return 2
}

// controllerAffinity keeps the replicas on different nodes, unless the user has
// an anti-affinity of their own.
func (d driver) controllerAffinity() *corev1.Affinity {
	affinity := orEmpty(d.Spec.ControllerPlugin.Affinity.DeepCopy())
	if affinity.PodAntiAffinity == nil {
		affinity.PodAntiAffinity = &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			LabelSelector: selector(d.controllerName()), TopologyKey: corev1.LabelHostname,
		}}}
	}
	return affinity
}

// controllerVolumes returns the volumes of the pod and the mounts of the driver's own container.
func (d driver) controllerVolumes() ([]corev1.Volume, []corev1.VolumeMount) {
	volumes := slices.Concat([]corev1.Volume{memoryVolume("socket-dir")}, hostVolumes(), []corev1.Volume{memoryVolume("keys-tmp-dir"), clusterConfigVolume()})
	mounts := []corev1.VolumeMount{
		mount("socket-dir", "/csi"), mount("host-dev", "/dev"), mount("host-sys", "/sys"), readOnly("lib-modules", "/lib/modules"),
		mount("keys-tmp-dir", "/tmp/csi/keys"), mount("ceph-csi-config", "/etc/ceph-csi-config"),
	}

	kmsVolumes, kmsMounts := d.kms()
	volumes = append(volumes, kmsVolumes...)
	mounts = append(mounts, kmsMounts...)
	if d.kind == csiv1.RBDDriver {
		volumes = append(volumes, oidcToken())
		mounts = append(mounts, readOnly("oidc-token", "/run/secrets/tokens"))
	}
	if d.rotatesLogs() {
		volumes = append(volumes, d.rotateVolumes(d.controllerName())...)
		mounts = append(mounts, mount("logs-dir", "/csi-logs"))
	}

	return withUserVolumes(volumes, mounts, d.Spec.ControllerPlugin.Volumes)
}

// logWriterSecurity is the security context of controller containers that write log files to the host, which some hosts
// allow only to privileged containers. It is nil unless logs are rotated and spec.controllerPlugin.privileged is set.
func (d driver) logWriterSecurity() *corev1.SecurityContext {
	p := d.Spec.ControllerPlugin.Privileged
	if p == nil || !d.rotatesLogs() {
		return nil
	}
	s := privileged()
	s.Privileged = new(*p)
	return s
}

func (d driver) controllerContainers(mounts []corev1.VolumeMount) []corev1.Container {
	plugin := d.Spec.ControllerPlugin
	list := []corev1.Container{d.controllerPlugin(mounts), d.provisioner(), d.resizer(), d.attacher()}
	if d.Spec.SnapshotPolicy != csiv1.NoneSnapshotPolicy {
		list = append(list, d.snapshotter())
		if d.kind == csiv1.CephFSDriver && d.Images[ImageExtSnapshotter] != "" {
			list = append(list, d.extSnapshotter())
		}
	}

	if d.hasAddons() {
		list = append(list, d.controllerAddons())
	}
	if *d.Spec.GenerateOMapInfo && d.is(csiv1.RBDDriver, csiv1.CephFSDriver) {
		list = append(list, d.omapGenerator())
	}
	if d.hasControllerLiveness() {
		list = append(list, d.livenessContainer(plugin.ImagePullPolicy, plugin.ContainerExtraArgs, plugin.Resources.Liveness, nil, "socket-dir"))
	}

	list = append(list, d.rotator(plugin.ImagePullPolicy, plugin.ContainerExtraArgs, plugin.Resources.LogRotator, d.logWriterSecurity())...)
	if certificate, ok := d.snapshotMetadata(); ok {
		list = append(list, d.snapshotMetadataContainer(certificate))
	}
	return list
}

func (d driver) controllerPlugin(mounts []corev1.VolumeMount) corev1.Container {
	plugin := d.Spec.ControllerPlugin
	name := d.pluginName()
	clusterName := ptr.Deref(d.Spec.ClusterName, "")
	flags := []string{
		"--type=" + string(d.kind), d.verbosityFlag(), "--endpoint=" + csiSocket, "--nodeid=$(NODE_ID)", "--controllerserver=true",
		"--drivername=" + d.Name, "--pidlimit=-1", d.fencingFlag(), when(clusterName != "", "--clustername="+clusterName),
		when(d.forcesKernelClient(), "--forcecephkernelclient=true"), when(d.hasAddons(), "--csi-addons-endpoint="+addonsSocket),
	}

	return corev1.Container{
		Name: name, Image: d.Images[ImagePlugin], ImagePullPolicy: plugin.ImagePullPolicy,
		Args:      args(name, plugin.ContainerExtraArgs, append(flags, d.logFileFlags(name)...)...),
		Env:       []corev1.EnvVar{fieldEnv("POD_IP", "status.podIP"), fieldEnv("NODE_ID", "spec.nodeName"), fieldEnv("POD_NAMESPACE", "metadata.namespace")},
		Resources: resources(plugin.Resources.Plugin), SecurityContext: d.logWriterSecurity(), VolumeMounts: mounts,
	}
}

// fencingFlag returns the flag only if enabled: drivers default to false, and images that do not know
// the flag would fail to start.
func (d driver) fencingFlag() string { return when(*d.Spec.EnableFencing, "--enable-fencing=true") }

func (d driver) leaderElectionFlags() []string {
	return append([]string{"--leader-election-namespace=" + d.Namespace}, electionFlags(*d.Spec.LeaderElection)...)
}

func electionFlags(e csiv1.LeaderElectionSpec) []string {
	return []string{
		fmt.Sprintf("--leader-election-lease-duration=%ds", e.LeaseDuration),
		fmt.Sprintf("--leader-election-renew-deadline=%ds", e.RenewDeadline),
		fmt.Sprintf("--leader-election-retry-period=%ds", e.RetryPeriod),
	}
}

func (d driver) timeoutFlag() string { return "--timeout=" + strconv.Itoa(d.Spec.GRpcTimeout) + "s" }

// sidecar builds a container that talks to the driver through its socket. image is a key of d.Images.
func (d driver) sidecar(name, image string, requirements *corev1.ResourceRequirements, flags ...string) corev1.Container {
	plugin := d.Spec.ControllerPlugin
	return corev1.Container{
		Name: name, Image: d.Images[image], ImagePullPolicy: plugin.ImagePullPolicy,
		Args: args(name, plugin.ContainerExtraArgs, flags...), Resources: resources(requirements),
		VolumeMounts: []corev1.VolumeMount{mount("socket-dir", "/csi")},
	}
}

// electedSidecarFlags returns the arguments common to all leader-elected sidecars.
func (d driver) electedSidecarFlags() []string {
	return append(d.leaderElectionFlags(), "--leader-election=true", d.verbosityFlag(), "--csi-address="+csiSocket, d.timeoutFlag())
}

func (d driver) provisioner() corev1.Container {
	flags := append(d.electedSidecarFlags(),
		"--retry-interval-start=500ms", "--default-fstype=ext4", "--prevent-volume-mode-conversion=true",
		fmt.Sprintf("--feature-gates=Topology=%t", d.domainLabels() != ""), when(d.kind != csiv1.NFSDriver, "--extra-create-metadata=true"))
	return d.sidecar("csi-provisioner", ImageProvisioner, d.Spec.ControllerPlugin.Resources.Provisioner, flags...)
}

// resizer omits the feature gate RecoverVolumeExpansionFailure: it is on by default since
// external-resizer 1.13, and 2.3 exits if it is set.
func (d driver) resizer() corev1.Container {
	flags := append(d.electedSidecarFlags(), "--handle-volume-inuse-error=false")
	return d.sidecar("csi-resizer", ImageResizer, d.Spec.ControllerPlugin.Resources.Resizer, flags...)
}

func (d driver) attacher() corev1.Container {
	flags := append(d.electedSidecarFlags(), when(d.is(csiv1.RBDDriver, csiv1.NVMeoFDriver), "--default-fstype=ext4"))
	return d.sidecar("csi-attacher", ImageAttacher, d.Spec.ControllerPlugin.Resources.Attacher, flags...)
}

func (d driver) snapshotter() corev1.Container {
	flags := append(d.electedSidecarFlags(),
		when(d.kind != csiv1.NFSDriver, "--extra-create-metadata=true"),
		when(d.Spec.SnapshotPolicy == csiv1.VolumeGroupSnapshotPolicy, "--feature-gates=CSIVolumeGroupSnapshot=true"))
	return d.sidecar("csi-snapshotter", ImageSnapshotter, d.Spec.ControllerPlugin.Resources.Snapshotter, flags...)
}

// extSnapshotter serves the group snapshots of another API group, for
// distributions that have one.
func (d driver) extSnapshotter() corev1.Container {
	flags := append(d.electedSidecarFlags(), "--extra-create-metadata=true", "--feature-gates=CSIVolumeGroupSnapshot=true")
	container := d.sidecar("ex-csi-snapshotter", ImageExtSnapshotter, d.Spec.ControllerPlugin.Resources.Snapshotter, flags...)
	container.SecurityContext = privileged()
	return container
}

func (d driver) addonsPort() int32 {
	if d.kind == csiv1.CephFSDriver {
		return addonsPortCephFS
	}
	return addonsPortController
}

func addonsEnv() []corev1.EnvVar {
	return []corev1.EnvVar{
		fieldEnv("NODE_ID", "spec.nodeName"), fieldEnv("POD_UID", "metadata.uid"),
		fieldEnv("POD_NAME", "metadata.name"), fieldEnv("POD_NAMESPACE", "metadata.namespace"),
	}
}

func (d driver) controllerAddons() corev1.Container {
	flags := append(d.leaderElectionFlags(),
		d.addonsVerbosityFlag(), "--node-id=$(NODE_ID)", "--pod=$(POD_NAME)", "--pod-uid=$(POD_UID)", "--csi-addons-address="+addonsSocket,
		fmt.Sprintf("--controller-port=%d", d.addonsPort()), "--namespace=$(POD_NAMESPACE)",
		when(d.rotatesLogs(), "--log_file=csi-logs/csi-addons.log"))

	container := d.sidecar("csi-addons", ImageAddons, d.Spec.ControllerPlugin.Resources.Addons, flags...)
	container.Env = addonsEnv()
	container.Ports = []corev1.ContainerPort{{ContainerPort: d.addonsPort(), Protocol: corev1.ProtocolTCP}}
	container.SecurityContext = d.logWriterSecurity()
	if d.rotatesLogs() {
		container.VolumeMounts = append(container.VolumeMounts, mount("logs-dir", "/csi-logs"))
	}
	return container
}

func (d driver) omapGenerator() corev1.Container {
	clusterName := ptr.Deref(d.Spec.ClusterName, "")
	c := d.sidecar("csi-omap-generator", ImagePlugin, d.Spec.ControllerPlugin.Resources.OMapGenerator,
		d.verbosityFlag(), "--type=controller", "--drivernamespace=$(DRIVER_NAMESPACE)", "--drivername="+d.Name,
		when(clusterName != "", "--clustername="+clusterName))
	c.Env = []corev1.EnvVar{fieldEnv("DRIVER_NAMESPACE", "metadata.namespace")}
	c.VolumeMounts = []corev1.VolumeMount{mount("ceph-csi-config", "/etc/ceph-csi-config"), mount("keys-tmp-dir", "/tmp/csi/keys")}
	return c
}

func (d driver) snapshotMetadataContainer(tls corev1.VolumeMount) corev1.Container {
	c := d.sidecar("csi-snapshot-metadata", ImageSnapshotMetadata, nil,
		d.verbosityFlag(), d.timeoutFlag(), fmt.Sprintf("--port=%d", snapshotMetadataPort), "--csi-address="+csiSocket,
		"--tls-cert=/tmp/certificates/tls.crt", "--tls-key=/tmp/certificates/tls.key", "--audience="+d.Name)
	c.Ports = []corev1.ContainerPort{{Name: "http-endpoint", ContainerPort: snapshotMetadataPort, Protocol: corev1.ProtocolTCP}}
	c.VolumeMounts = append(c.VolumeMounts, tls)
	return c
}
