package layout

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file builds the DaemonSets that run on every node: the node plugin and the csi-addons sidecar.

// kubeletPath returns a path below the kubelet's directory.
func (d driver) kubeletPath(path string) string {
	return strings.TrimSuffix(d.Spec.NodePlugin.KubeletDirPath, "/") + path
}

// stagingPathFlag returns the flag with the directory in which the kubelet stages CSI volumes.
func (d driver) stagingPathFlag() string {
	return "--stagingpath=" + d.kubeletPath("/plugins/kubernetes.io/csi/")
}

// domainLabels returns the labels of the topology, joined by commas. It returns "", which turns topology off, if there
// are none or the driver is not RBD.
func (d driver) domainLabels() string {
	return when(d.kind == csiv1.RBDDriver, strings.Join(orEmpty(d.Spec.NodePlugin.Topology).DomainLabels, ","))
}

func (d driver) updateStrategy() appsv1.DaemonSetUpdateStrategy {
	return ptr.Deref(d.Spec.NodePlugin.UpdateStrategy, appsv1.DaemonSetUpdateStrategy{
		Type:          appsv1.RollingUpdateDaemonSetStrategyType,
		RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxUnavailable: new(intstr.FromInt32(1))},
	})
}

// daemonSet is the node plugin.
func (d driver) daemonSet() *appsv1.DaemonSet {
	plugin := d.Spec.NodePlugin
	name := d.nodeName()
	volumes, mounts := d.nodeVolumes()

	extraLabels := map[string]string{}
	if d.hasLiveness() {
		extraLabels["contains"] = name + "-metrics"
		extraLabels[names.CSIMetricsLabel] = d.Name
	}

	containers := []corev1.Container{d.nodePlugin(mounts), d.registrar()}
	if d.hasLiveness() {
		liveness := d.livenessContainer(plugin.ImagePullPolicy, plugin.ContainerExtraArgs, plugin.Resources.Liveness, privileged(), "plugin-dir")
		containers = append(containers, liveness)
	}
	containers = append(containers, d.rotator(plugin.ImagePullPolicy, plugin.ContainerExtraArgs, plugin.Resources.LogRotator, privileged())...)

	return &appsv1.DaemonSet{
		ObjectMeta: d.meta(name),
		Spec: appsv1.DaemonSetSpec{
			Selector:       selector(name),
			UpdateStrategy: d.updateStrategy(),
			Template: corev1.PodTemplateSpec{ObjectMeta: podMeta(name, plugin.PodCommonSpec, extraLabels), Spec: corev1.PodSpec{
				ServiceAccountName: d.nodeAccount(),
				PriorityClassName:  ptr.Deref(plugin.PriorityClassName, ""),
				HostNetwork:        true,
				// The rbd and nvme tools watch for processes of the host.
				HostPID:        d.is(csiv1.RBDDriver, csiv1.NVMeoFDriver),
				DNSPolicy:      corev1.DNSClusterFirstWithHostNet,
				Affinity:       plugin.Affinity,
				Tolerations:    plugin.Tolerations,
				InitContainers: d.copyBin(plugin.ImagePullPolicy),
				Containers:     containers,
				Volumes:        volumes,
			}},
		},
	}
}

// nodeVolumes returns the volumes of the pod and the mounts of the driver's own container.
func (d driver) nodeVolumes() ([]corev1.Volume, []corev1.VolumeMount) {
	pluginDir := d.kubeletPath("/plugins/" + d.Name)
	volumes := slices.Concat(hostVolumes(), []corev1.Volume{
		hostPath("host-run-mount", "/run/mount", ""), memoryVolume("keys-tmp-dir"),
		hostPath("plugin-dir", pluginDir, corev1.HostPathDirectoryOrCreate),
		hostPath("plugin-mount-dir", d.kubeletPath("/plugins"), corev1.HostPathDirectory),
		hostPath("pods-mount-dir", d.kubeletPath("/pods"), corev1.HostPathDirectory),
		hostPath("registration-dir", d.kubeletPath("/plugins_registry"), corev1.HostPathDirectory),
		clusterConfigVolume(),
	})

	mounts := []corev1.VolumeMount{
		mount("host-dev", "/dev"), mount("host-sys", "/sys"), mount("host-run-mount", "/run/mount"), readOnly("lib-modules", "/lib/modules"),
		mount("keys-tmp-dir", "/tmp/csi/keys"), mount("plugin-dir", "/csi"), mount("ceph-csi-config", "/etc/ceph-csi-config"),
		bidirectional("plugin-mount-dir", d.kubeletPath("/plugins")), bidirectional("pods-mount-dir", d.kubeletPath("/pods")),
	}

	if *d.Spec.NodePlugin.EnableSeLinuxHostMount {
		volumes = append(volumes, hostPath("etc-selinux", "/etc/selinux", ""))
		mounts = append(mounts, readOnly("etc-selinux", "/etc/selinux"))
	}

	kmsVolumes, kmsMounts := d.kms()
	volumes = append(volumes, kmsVolumes...)
	mounts = append(mounts, kmsMounts...)
	if d.kind == csiv1.CephFSDriver {
		volumes = append(volumes, hostPath("ceph-csi-mountinfo", pluginDir+"/mountinfo", corev1.HostPathDirectoryOrCreate))
		mounts = append(mounts, mount("ceph-csi-mountinfo", "/csi/mountinfo"))
	}
	if d.is(csiv1.RBDDriver, csiv1.NVMeoFDriver) {
		volumes = append(volumes, oidcToken())
		mounts = append(mounts, readOnly("oidc-token", "/run/secrets/tokens"))
	}
	if d.rotatesLogs() {
		volumes = append(volumes, d.rotateVolumes(d.nodeName())...)
		mounts = append(mounts, mount("logs-dir", "/csi-logs"))
	}
	return withUserVolumes(volumes, mounts, d.Spec.NodePlugin.Volumes)
}

func (d driver) nodePlugin(mounts []corev1.VolumeMount) corev1.Container {
	plugin := d.Spec.NodePlugin
	name := d.pluginName()
	flags := []string{
		d.verbosityFlag(), "--type=" + string(d.kind), "--nodeserver=true", "--nodeid=$(NODE_ID)", "--drivername=" + d.Name, d.fencingFlag(),
		"--endpoint=" + csiSocket, "--pidlimit=-1", when(d.forcesKernelClient(), "--forcecephkernelclient=true"),
		when(d.hasAddons(), "--csi-addons-endpoint="+addonsSocket), when(d.is(csiv1.RBDDriver, csiv1.NVMeoFDriver), d.stagingPathFlag()),
	}
	if d.kind == csiv1.CephFSDriver {
		kernel := clusterconfig.MountOptions(d.Spec.KernelMountOptions)
		fuse := clusterconfig.MountOptions(d.Spec.FuseMountOptions)
		flags = append(flags, when(kernel != "", "--kernelmountoptions="+kernel), when(fuse != "", "--fusemountoptions="+fuse))
	}
	flags = append(flags, when(d.domainLabels() != "", "--domainlabels="+d.domainLabels()))

	return corev1.Container{
		Name: name, Image: d.Images[ImagePlugin], ImagePullPolicy: plugin.ImagePullPolicy,
		Args:      args(name, plugin.ContainerExtraArgs, append(flags, d.logFileFlags(name)...)...),
		Env:       []corev1.EnvVar{fieldEnv("POD_IP", "status.podIP"), fieldEnv("NODE_ID", "spec.nodeName"), fieldEnv("POD_NAMESPACE", "metadata.namespace")},
		Resources: resources(plugin.Resources.Plugin),
		SecurityContext: &corev1.SecurityContext{
			Privileged: new(true), AllowPrivilegeEscalation: new(true),
			Capabilities: &corev1.Capabilities{Add: []corev1.Capability{"SYS_ADMIN"}, Drop: []corev1.Capability{"ALL"}},
		},
		VolumeMounts: mounts,
	}
}

func (d driver) registrar() corev1.Container {
	plugin := d.Spec.NodePlugin
	const name = "driver-registrar"
	return corev1.Container{
		Name: name, Image: d.Images[ImageRegistrar], ImagePullPolicy: plugin.ImagePullPolicy,
		Args: args(name, plugin.ContainerExtraArgs, d.verbosityFlag(),
			"--kubelet-registration-path="+d.kubeletPath("/plugins/"+d.Name+"/csi.sock"), "--csi-address=/csi/csi.sock"),
		Resources: resources(plugin.Resources.Registrar), SecurityContext: privileged(),
		VolumeMounts: []corev1.VolumeMount{mount("plugin-dir", "/csi"), mount("registration-dir", "/registration")},
	}
}

// addonsDaemonSet runs the csi-addons sidecar on every node. It is apart from the
// node plugin since it does not need the host's network.
func (d driver) addonsDaemonSet() *appsv1.DaemonSet {
	plugin := d.Spec.NodePlugin
	name := d.addonsName()

	volumes := []corev1.Volume{hostPath("plugin-dir", d.kubeletPath("/plugins/"+d.Name), corev1.HostPathDirectoryOrCreate)}
	mounts := []corev1.VolumeMount{mount("plugin-dir", "/csi")}
	if d.VolumeCondition {
		volumes = append(volumes, hostPath("plugin-mount-dir", d.kubeletPath("/plugins"), corev1.HostPathDirectory),
			hostPath("pods-mount-dir", d.kubeletPath("/pods"), corev1.HostPathDirectory))
		mounts = append(mounts, bidirectional("plugin-mount-dir", d.kubeletPath("/plugins")), bidirectional("pods-mount-dir", d.kubeletPath("/pods")))
	}
	if d.rotatesLogs() {
		volumes = append(volumes, d.rotateVolumes(name)...)
		mounts = append(mounts, mount("logs-dir", "/csi-logs"))
	}

	const container = "csi-addons"
	sidecar := corev1.Container{
		Name: container, Image: d.Images[ImageAddons], ImagePullPolicy: plugin.ImagePullPolicy,
		Args: args(container, plugin.ContainerExtraArgs, "--node-id=$(NODE_ID)", d.addonsVerbosityFlag(), "--csi-addons-address="+addonsSocket,
			fmt.Sprintf("--controller-port=%d", addonsPortNode), "--pod=$(POD_NAME)", "--namespace=$(POD_NAMESPACE)", "--pod-uid=$(POD_UID)",
			d.stagingPathFlag(), when(d.rotatesLogs(), "--log_file=csi-logs/csi-addons.log"), when(d.VolumeCondition, "--enable-volume-condition=true")),
		Env: addonsEnv(), Ports: []corev1.ContainerPort{{ContainerPort: addonsPortNode, Protocol: corev1.ProtocolTCP}},
		Resources: resources(plugin.Resources.Addons), SecurityContext: privileged(), VolumeMounts: mounts,
	}
	rotator := d.rotator(plugin.ImagePullPolicy, plugin.ContainerExtraArgs, plugin.Resources.LogRotator, privileged())

	return &appsv1.DaemonSet{
		ObjectMeta: d.meta(name),
		Spec: appsv1.DaemonSetSpec{
			Selector:       selector(name),
			UpdateStrategy: d.updateStrategy(),
			Template: corev1.PodTemplateSpec{ObjectMeta: podMeta(name, plugin.PodCommonSpec, nil), Spec: corev1.PodSpec{
				ServiceAccountName: d.nodeAccount(),
				PriorityClassName:  ptr.Deref(plugin.PriorityClassName, ""),
				DNSPolicy:          corev1.DNSClusterFirstWithHostNet,
				Affinity:           plugin.Affinity,
				Tolerations:        plugin.Tolerations,
				InitContainers:     d.copyBin(plugin.ImagePullPolicy),
				Containers:         append([]corev1.Container{sidecar}, rotator...),
				Volumes:            volumes,
			}},
		},
	}
}
