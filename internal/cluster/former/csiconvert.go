package former

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// This file converts a Plugin to a Driver, by reading the settings back from the plugin's pod templates.

const (
	// ChartImageSet is the ConfigMap with the CSI images of the chart rook-ceph.
	ChartImageSet = "rook-csi-operator-image-set-configmap"
	// keptImageSet is the ConfigMap that is created for the images that the plugins run, if ChartImageSet has other ones.
	keptImageSet = "rook-csi-images"

	kmsConfigMap     = "rook-ceph-csi-kms-config"
	mappingConfigMap = "rook-ceph-csi-mapping-config"
	mappingKey       = "csi-mapping-config-json"
)

// Successors returns the objects that replace the plugins, in the order in which to create them: an image set and
// a ClientProfileMapping if they are needed, and the Drivers. live must not be a cache.
func (ps Plugins) Successors(ctx context.Context, live client.Reader) ([]kit.Object, error) {
	if len(ps.List) == 0 {
		return nil, nil
	}

	namespace := ps.config.Namespace
	var chartImages, peerMappings corev1.ConfigMap
	if _, err := kube.Get(ctx, live, kit.Key{Namespace: namespace, Name: ChartImageSet}, &chartImages); err != nil {
		return nil, err
	}
	if _, err := kube.Get(ctx, live, kit.Key{Namespace: namespace, Name: mappingConfigMap}, &peerMappings); err != nil {
		return nil, err
	}

	// The Drivers use the chart's image set only if it has the images that the plugins run.
	var objects []kit.Object
	imageSet := ChartImageSet
	images := map[string]string{}
	maps.Copy(images, chartImages.Data)
	maps.Copy(images, ps.Images())
	if !maps.Equal(images, chartImages.Data) {
		imageSet = keptImageSet
		objects = append(objects, &corev1.ConfigMap{Namespace: namespace, Name: imageSet, Data: images})
	}

	if mappings := convertMappings(peerMappings.Data[mappingKey]); len(mappings) > 0 {
		objects = append(objects, &csiv1.ClientProfileMapping{
			Namespace: namespace, Name: mappingConfigMap,
			Spec: csiv1.ClientProfileMappingSpec{Mappings: mappings},
		})
	}

	for _, p := range ps.List {
		driver, _ := p.Driver() // the Driver's status will report the same error, and the plugin keeps running
		driver.Spec.ImageSet = &corev1.LocalObjectReference{Name: imageSet}
		objects = append(objects, driver)
	}
	return objects, nil
}

// convertMappings converts Rook's cluster-mapping.json, which maps a mirroring peer's cluster and pool IDs to the local
// ones. One entry for each pair is enough, because Drivers apply it in both directions.
func convertMappings(text string) []csiv1.MappingsSpec {
	records, _ := clusterconfig.ParseMappings(text) // an invalid file was of no use to the plugins either
	var mappings []csiv1.MappingsSpec
	for _, record := range records {
		var pools []csiv1.BlockPoolIDPair
		for _, pairs := range record.RBDPoolIDMapping {
			for _, remote := range slices.Sorted(maps.Keys(pairs)) {
				pools = append(pools, csiv1.BlockPoolIDPair{pairs[remote], remote})
			}
		}

		for _, remote := range slices.Sorted(maps.Keys(record.ClusterIDMapping)) {
			mappings = append(mappings, csiv1.MappingsSpec{LocalClientProfile: record.ClusterIDMapping[remote], RemoteClientProfile: remote, BlockPoolIdMapping: pools})
		}
	}
	return mappings
}

// Images returns the images that the plugins run, under the keys of an image set. One map is enough, because Rook gives
// all plugins the same images.
func (ps Plugins) Images() map[string]string {
	images := map[string]string{}
	for _, plugin := range ps.List {
		keyByContainer := map[string]string{
			nodeApp(plugin.Type): layout.ImagePlugin,
			"driver-registrar":   layout.ImageRegistrar,
			"csi-provisioner":    layout.ImageProvisioner,
			"csi-attacher":       layout.ImageAttacher,
			"csi-resizer":        layout.ImageResizer,
			"csi-snapshotter":    layout.ImageSnapshotter,
			"csi-addons":         layout.ImageAddons,
		}
		for _, c := range slices.Concat(plugin.controllerPod().Spec.Containers, plugin.nodePod().Spec.Containers) {
			if key := keyByContainer[c.Name]; key != "" {
				images[key] = c.Image
			}
		}
	}
	return images
}

func (p Plugin) nodePod() corev1.PodTemplateSpec {
	return ptr.Deref(p.Node, appsv1.DaemonSet{}).Spec.Template
}

func (p Plugin) controllerPod() corev1.PodTemplateSpec {
	return ptr.Deref(p.Controller, appsv1.Deployment{}).Spec.Template
}

// WritesLogFiles reports whether the plugin also writes log files on its nodes. The Driver that replaces it will not:
// rotating the files needs the operator's image, which each node would have to pull between the end of its old pod and
// the start of the new one.
func (p Plugin) WritesLogFiles() bool {
	return flagOf(containerOf(p.nodePod().Spec, p.driverContainer()), "--log_file") != ""
}

// Driver returns a Driver with the plugin's settings, but without an image set. The error says why that Driver could not
// run; the Driver is returned even then.
//
// The settings come from the workloads, and not from the operator's ConfigMap. That ConfigMap lacks the defaults of Rook's
// release, and the migration overwrites it.
func (p Plugin) Driver() (*csiv1.Driver, error) {
	driver := &csiv1.Driver{Namespace: p.Namespace, Name: p.Name, Spec: p.driverSpec()}
	built, err := layout.Build(layout.Input{Name: p.Name, Namespace: p.Namespace, Spec: layout.Merge(driver.Spec, nil), Images: layout.BuiltInImages()})
	if err != nil {
		return driver, err
	}

	// built holds the workloads that the Driver's regular fields lead to. Whatever the plugin's pods have beyond those is
	// added to the Driver as extra volumes and arguments.
	node := built.DaemonSet.Spec.Template.Spec
	if built.AddonsDaemonSet != nil {
		node.Containers = append(node.Containers, built.AddonsDaemonSet.Spec.Template.Spec.Containers...)
	}
	driver.Spec.NodePlugin.Volumes = p.missingVolumes(p.nodePod().Spec, node)
	driver.Spec.NodePlugin.ContainerExtraArgs = missingArgs(p.nodePod().Spec, node)

	controller := built.Deployment.Spec.Template.Spec
	driver.Spec.ControllerPlugin.Volumes = p.missingVolumes(p.controllerPod().Spec, controller)
	driver.Spec.ControllerPlugin.ContainerExtraArgs = missingArgs(p.controllerPod().Spec, controller)
	return driver, nil
}

// driverContainer returns the name of ceph-csi's container, which is the same in node and controller pods.
func (p Plugin) driverContainer() string { return nodeApp(p.Type) }

// driverSpec returns the Driver fields that correspond to the flags and containers of the plugin's pods.
func (p Plugin) driverSpec() csiv1.DriverSpec {
	node := p.nodePod().Spec
	controller := p.controllerPod().Spec
	plugin := containerOf(node, p.driverContainer())
	provisioner := containerOf(controller, "csi-provisioner")

	spec := csiv1.DriverSpec{
		Log:              &csiv1.LogSpec{Verbosity: min(numberOf(plugin, "--v"), 5)},
		ClusterName:      unlessEmpty(flagOf(containerOf(controller, p.driverContainer()), "--clustername")),
		GRpcTimeout:      secondsOf(provisioner, "--timeout"),
		SnapshotPolicy:   snapshotPolicy(containerOf(controller, "csi-snapshotter")),
		GenerateOMapInfo: new(containerOf(controller, "csi-omap-generator").Name != ""),
		DeployCsiAddons:  new(containerOf(controller, "csi-addons").Name != ""),
		LeaderElection: &csiv1.LeaderElectionSpec{
			LeaseDuration: secondsOf(provisioner, "--leader-election-lease-duration"),
			RenewDeadline: secondsOf(provisioner, "--leader-election-renew-deadline"),
			RetryPeriod:   secondsOf(provisioner, "--leader-election-retry-period"),
		},
		CephFsClientType: csiv1.AutoDetectCephFsClient,
		NodePlugin:       p.nodeSpec(),
		ControllerPlugin: p.controllerSpec(),
	}

	if flagOf(plugin, "--forcecephkernelclient") == "true" {
		spec.CephFsClientType = csiv1.KernelCephFsClient
	}
	if port := numberOf(containerOf(node, "liveness-prometheus"), "--metricsport"); port != 0 {
		spec.Liveness = &csiv1.LivenessSpec{MetricsPort: port}
	}
	if mountsConfigMap(node, kmsConfigMap) {
		spec.Encryption = &csiv1.EncryptionSpec{ConfigMapName: corev1.LocalObjectReference{Name: kmsConfigMap}}
	}
	if p.CSIDriver != nil {
		spec.AttachRequired = p.CSIDriver.Spec.AttachRequired
		spec.FsGroupPolicy = ptr.Deref(p.CSIDriver.Spec.FSGroupPolicy, "")
	}
	return spec
}

// snapshotPolicy returns the policy that matches the snapshotter's container c, which is zero if there is none.
//
// Only the feature gate leads to the policy for group snapshots. A snapshotter before version 8.2 would reject that gate.
// It enables group snapshots with a flag instead, which missingArgs carries over.
func snapshotPolicy(c corev1.Container) csiv1.SnapshotPolicyType {
	switch {
	case c.Name == "":
		return csiv1.NoneSnapshotPolicy
	case slices.Contains(c.Args, "--feature-gates=CSIVolumeGroupSnapshot=true"):
		return csiv1.VolumeGroupSnapshotPolicy
	}
	return csiv1.VolumeSnapshotPolicy
}

func (p Plugin) nodeSpec() *csiv1.NodePluginSpec {
	pod := p.nodePod().Spec
	socket := flagOf(containerOf(pod, "driver-registrar"), "--kubelet-registration-path")
	spec := &csiv1.NodePluginSpec{
		PodCommonSpec:          p.podSpec(p.nodePod(), "plugin"),
		KubeletDirPath:         strings.TrimSuffix(socket, "/plugins/"+p.Name+"/csi.sock"),
		EnableSeLinuxHostMount: new(mountAt(containerOf(pod, p.driverContainer()), "/etc/selinux").Name != ""),
		Resources: csiv1.NodePluginResourcesSpec{
			Plugin:    resourcesOf(pod, p.driverContainer()),
			Registrar: resourcesOf(pod, "driver-registrar"),
			Liveness:  resourcesOf(pod, "liveness-prometheus"),
			Addons:    resourcesOf(pod, "csi-addons"),
		},
	}

	if p.Node != nil {
		spec.UpdateStrategy = &p.Node.Spec.UpdateStrategy
	}
	if labels := flagOf(containerOf(pod, p.driverContainer()), "--domainlabels"); labels != "" {
		spec.Topology = &csiv1.TopologySpec{DomainLabels: strings.Split(labels, ",")}
	}
	return spec
}

func (p Plugin) controllerSpec() *csiv1.ControllerPluginSpec {
	pod := p.controllerPod().Spec
	spec := &csiv1.ControllerPluginSpec{
		PodCommonSpec: p.podSpec(p.controllerPod(), "provisioner"),
		HostNetwork:   new(pod.HostNetwork),
		Resources: csiv1.ControllerPluginResourcesSpec{
			Plugin:        resourcesOf(pod, p.driverContainer()),
			Provisioner:   resourcesOf(pod, "csi-provisioner"),
			Attacher:      resourcesOf(pod, "csi-attacher"),
			Resizer:       resourcesOf(pod, "csi-resizer"),
			Snapshotter:   resourcesOf(pod, "csi-snapshotter"),
			OMapGenerator: resourcesOf(pod, "csi-omap-generator"),
			Liveness:      resourcesOf(pod, "liveness-prometheus"),
			Addons:        resourcesOf(pod, "csi-addons"),
		},
	}
	if p.Controller != nil {
		spec.Replicas = new(max(ptr.Deref(p.Controller.Spec.Replicas, 1), 1))
	}
	return spec
}

// podSpec returns the settings that node and controller pods have in common. role is "plugin" or "provisioner", as in the
// names of Rook's ServiceAccounts. The ServiceAccount is kept, because Vault roles and SecurityContextConstraints name it.
func (p Plugin) podSpec(pod corev1.PodTemplateSpec, role string) csiv1.PodCommonSpec {
	spec := csiv1.PodCommonSpec{
		ServiceAccountName: new(cmp.Or(pod.Spec.ServiceAccountName, fmt.Sprintf("rook-csi-%s-%s-sa", p.Type, role))),
		PriorityClassName:  unlessEmpty(pod.Spec.PriorityClassName),
		Labels:             maps.Clone(pod.Labels),
		Annotations:        pod.Annotations,
		Tolerations:        pod.Spec.Tolerations,
		ImagePullPolicy:    containerOf(pod.Spec, p.driverContainer()).ImagePullPolicy,
	}

	delete(spec.Labels, "app")
	delete(spec.Labels, "contains")
	if a := pod.Spec.Affinity; a != nil && a.NodeAffinity.Size() > 0 {
		spec.Affinity = &corev1.Affinity{NodeAffinity: a.NodeAffinity}
	}
	return spec
}

// missingVolumes returns the volumes that the driver's container mounts in old, the plugin's pod, and that are absent or
// have another host path in built, the Driver's pod. The log directory is left out; see WritesLogFiles.
func (p Plugin) missingVolumes(old, built corev1.PodSpec) []csiv1.VolumeSpec {
	plugin := containerOf(old, p.driverContainer())
	builtPlugin := containerOf(built, plugin.Name)
	logDir := path.Dir(flagOf(plugin, "--log_file"))

	var missing []csiv1.VolumeSpec
	for i, mount := range plugin.VolumeMounts {
		volume := volumeOf(old, mount.Name)
		builtMount := mountAt(builtPlugin, mount.MountPath)
		builtVolume := volumeOf(built, builtMount.Name)
		present := builtVolume.Name != "" && hostPathOf(builtVolume) == hostPathOf(volume)
		if present || path.Clean(mount.MountPath) == logDir {
			continue
		}

		// An extra volume of a Driver has exactly one mount, and replaces the built-in volume of the same name. So a volume
		// takes the name of the built-in one at its mount path, if there is one. Otherwise it needs a name that is not in use.
		repeated := slices.ContainsFunc(missing, func(v csiv1.VolumeSpec) bool { return v.Volume.Name == volume.Name })
		if builtVolume.Name != "" {
			volume.Name = builtVolume.Name
		} else if repeated || volumeOf(built, volume.Name).Name != "" {
			volume.Name = fmt.Sprintf("%s-%d", volume.Name, i)
		}

		mount.Name = volume.Name
		missing = append(missing, csiv1.VolumeSpec{Volume: volume, Mount: mount})
	}
	return missing
}

// missingArgs returns, by container, the arguments of old that built lacks and that are still needed. old is the former
// operator's pod, and built is the Driver's.
func missingArgs(old, built corev1.PodSpec) map[string][]string {
	missing := map[string][]string{}
	for _, builtContainer := range built.Containers {
		oldContainer := containerOf(old, builtContainer.Name)
		for _, arg := range oldContainer.Args {
			if !slices.Contains(builtContainer.Args, arg) && stillNeeded(arg, oldContainer.Image, builtContainer) {
				missing[builtContainer.Name] = append(missing[builtContainer.Name], arg)
			}
		}
	}
	return missing
}

var beforeVersion5 = regexp.MustCompile(`:v[0-4]\.`)

// stillNeeded reports whether an argument of an old container must be carried over to built, the container that replaces
// it. image is that of the old container.
func stillNeeded(arg, image string, built corev1.Container) bool {
	name, value, _ := strings.Cut(arg, "=")
	switch name {
	case "--v": // the sidecars have a level of their own, which is 0 without the flag
		return value != cmp.Or(flagOf(built, name), "0")
	case "--log_file", "--logtostderr", "--alsologtostderr": // see WritesLogFiles
		return false
	case "--forcecephkernelclient", "--domainlabels", "--clustername", "--enable-fencing": // a Driver has fields for these
		return false
	case "--feature-gates":
		// Newer sidecars reject a gate that has become the default, so only gates that are still optional are kept.
		optIn := value == "HonorPVReclaimPolicy=true" && beforeVersion5.MatchString(image)
		return optIn || value == "CrossNamespaceVolumeDataSource=true"
	}

	// Any other flag is kept unless the Driver sets it itself, or it refers to a $(VARIABLE) of the old container.
	usesOldEnvironment := strings.Contains(value, "$(")
	return flagOf(built, name) == "" && !usesOldEnvironment
}

// mountAt returns the container's mount at dir, or the zero value.
func mountAt(c corev1.Container, dir string) corev1.VolumeMount {
	return first(c.VolumeMounts, func(m corev1.VolumeMount) bool { return path.Clean(m.MountPath) == path.Clean(dir) })
}

// volumeOf returns the pod's volume with a name, or the zero value.
func volumeOf(pod corev1.PodSpec, name string) corev1.Volume {
	return first(pod.Volumes, func(v corev1.Volume) bool { return v.Name == name })
}

func hostPathOf(v corev1.Volume) string {
	if v.HostPath == nil {
		return ""
	}
	return path.Clean(v.HostPath.Path)
}

func resourcesOf(pod corev1.PodSpec, container string) *corev1.ResourceRequirements {
	resources := containerOf(pod, container).Resources
	if resources.Size() == 0 {
		return nil
	}
	return &resources
}

// numberOf returns the value of a numeric flag. A missing flag gives 0, which selects the Driver's default. Parse errors
// are ignored, because the container would not have started with an invalid value.
func numberOf(c corev1.Container, flag string) int {
	n, _ := strconv.Atoi(flagOf(c, flag))
	return n
}

// secondsOf is numberOf for a flag that holds a duration.
func secondsOf(c corev1.Container, flag string) int {
	d, _ := time.ParseDuration(flagOf(c, flag))
	return int(d.Seconds())
}

func unlessEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
