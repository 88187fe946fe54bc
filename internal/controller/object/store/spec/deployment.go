package spec

import (
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

// Deployment builds the gateways' Deployment. A change of startupOptions, the options that gateways
// read only once, replaces the pods. mimeTypes is the content of the MIME types ConfigMap, or "".
// pods are the store's current pods.
func (b Builder) Deployment(startupOptions map[string]string, mimeTypes string, pods []corev1.Pod) *appsv1.Deployment {
	cluster := b.Cluster
	daemon := b.daemon()
	gateway := &b.Store.Spec.Gateway
	cluster.HostNetwork = b.hostNetwork()
	user := podspec.UserOfChild(b.Store)

	pod := corev1.PodSpec{
		ServiceAccountName:            App,
		InitContainers:                []corev1.Container{podspec.CopyBin(cluster)},
		Containers:                    []corev1.Container{b.container(daemon, user, mimeTypes != "")},
		Volumes:                       podspec.Volumes(cluster, daemon),
		TerminationGracePeriodSeconds: new(int64(drainSeconds + idleSeconds + exitSeconds)),
	}

	b.addFiles(&pod)
	if mimeTypes != "" {
		source := &corev1.ConfigMapVolumeSource{Name: MIMETypesName(b.Store), Optional: new(true)}
		mount(&pod, "mime-types", mimeTypesDir, corev1.VolumeSource{ConfigMap: source})
	}
	for i, additional := range gateway.AdditionalVolumeMounts {
		mount(&pod, fmt.Sprintf("additional-%d", i), path.Join(additionalDir, additional.SubPath), additional.VolumeSource.ToVolumeSource())
	}

	if gateway.OpsLogSidecar != nil {
		// A native sidecar stops after the gateway, so the last requests are printed too.
		sidecar := b.helper("ops-log", []string{"ops-log", opsLog(daemon)}, corev1.VolumeMount{Name: podspec.VolumeData, MountPath: daemon.DataDir()})
		sidecar.RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
		sidecar.Resources = gateway.OpsLogSidecar.Resources
		pod.InitContainers = append(pod.InitContainers, sidecar)
	}

	podspec.Place(&pod, user.Placement)
	podspec.AddAntiAffinity(&pod, Selector(b.Store), corev1.LabelHostname, cluster.HostNetwork)
	cluster.PreferOtherZones(&pod, Selector(b.Store))
	podspec.AddUnreachableToleration(&pod, cluster)

	deployment := podspec.Deployment(cluster, daemon, pod, user)
	deployment.OwnerReferences = b.meta(daemon.Name).OwnerReferences
	deployment.Spec.Selector.MatchLabels = Selector(b.Store)
	deployment.Spec.Replicas = new(gateway.EffectiveInstances())
	deployment.Spec.Strategy = strategy(gateway.EffectiveInstances(), pods)
	deployment.Spec.Template.Annotations[names.ConfigVersionAnnotation] = b.fingerprint(startupOptions, mimeTypes, b.Config.Mounted)
	if b.Zone.RestartedAt != "" {
		deployment.Spec.Template.Annotations[names.SyncRestartAnnotation] = b.Zone.RestartedAt
	}
	return deployment
}

const mimeTypesDir = "/var/lib/ceph/mime"

func opsLog(d podspec.Daemon) string { return d.DataDir() + "/ops.log" }

// strategy returns an update strategy that keeps a gateway in service. A single gateway is stopped only once its replacement is
// ready, unless anti-affinity leaves no node for the replacement.
func strategy(instances int32, pods []corev1.Pod) appsv1.DeploymentStrategy {
	var unscheduled, antiAffinity bool
	for _, pod := range pods {
		unschedulable := func(condition corev1.PodCondition) bool { return condition.Reason == corev1.PodReasonUnschedulable }
		unscheduled = unscheduled || slices.ContainsFunc(pod.Status.Conditions, unschedulable)
		if affinity := pod.Spec.Affinity; affinity != nil && affinity.PodAntiAffinity != nil {
			antiAffinity = antiAffinity || len(affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution) > 0
		}
	}

	update := &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(1)), MaxUnavailable: new(intstr.FromInt32(0))}
	noNodeForSuccessor := unscheduled && antiAffinity
	if instances > 1 || noNodeForSuccessor {
		update.MaxUnavailable = new(intstr.FromInt32(1))
	}
	return appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: update}
}

// container returns the radosgw container. mimeTypes means that the ConfigMap with MIME types is mounted.
func (b Builder) container(daemon podspec.Daemon, user podspec.User, mimeTypes bool) corev1.Container {
	cluster := b.Cluster
	gateway := &b.Store.Spec.Gateway

	// Without tcp_nodelay, a small response on a reused connection waits 40 ms for a delayed ACK.
	var frontend strings.Builder
	frontend.WriteString("beast tcp_nodelay=1")
	var ports []corev1.ContainerPort
	for _, port := range b.ports() {
		ports = append(ports, corev1.ContainerPort{Name: port.Name, ContainerPort: port.TargetPort.IntVal, Protocol: port.Protocol})
		if port.Name == "http" {
			frontend.WriteString(" port=" + port.TargetPort.String())
		} else {
			frontend.WriteString(" ssl_port=" + port.TargetPort.String() + tlsFrontend(b.Store.Spec.Security))
		}
	}

	var argv []string
	if gateway.ReadAffinity != nil && gateway.ReadAffinity.Type == "localize" {
		argv = []string{podspec.Bin, "gateway", "localize", "$(NODE_NAME)", "--"}
	}
	argv = slices.Concat(argv, []string{"radosgw"}, podspec.Flags(cluster, podspec.Daemon{ID: clientID(b.Store)}), []string{
		"--foreground", "--host=$(POD_NAME)", "--rgw-frontends=" + frontend.String(),
		"--rgw-realm=" + b.Zone.Site.Realm, "--rgw-zonegroup=" + b.Zone.Site.Group, "--rgw-zone=" + b.Zone.Site.Zone,
	})
	if b.Version().AtLeast(release.V(20, 0, 0)) {
		argv = append(argv, "--default-rgw-graceful-stop=true")
	}
	if mimeTypes {
		argv = append(argv, "--rgw-mime-types-file="+mimeTypesDir+"/"+MIMETypesKey)
	}
	if gateway.OpsLogSidecar != nil {
		argv = append(argv, "--rgw-enable-ops-log=true", "--rgw-ops-log-file-path="+opsLog(daemon))
	}
	command, args := podspec.ChownCommand(daemon, append(argv, b.Config.Flags...)...)

	security := podspec.ChownSecurityContext(cluster)
	if security.Capabilities != nil { // radosgw binds its ports before it drops root
		security.Capabilities.Add = append(security.Capabilities.Add, "NET_BIND_SERVICE")
	}

	startup, readiness := b.probes(ports[0])
	preStop := []string{podspec.Bin, "gateway", "await-idle", fmt.Sprintf("--after=%ds", drainSeconds), fmt.Sprintf("--timeout=%ds", idleSeconds)}
	return corev1.Container{
		Name:            "rgw",
		Image:           cluster.CephImage,
		ImagePullPolicy: cluster.PullPolicy,
		Command:         command,
		Args:            args,
		Env:             podspec.Env(cluster),
		Ports:           ports,
		VolumeMounts:    podspec.Mounts(daemon),
		WorkingDir:      "/var/log/ceph",
		Resources:       user.Resources,
		SecurityContext: security,
		StartupProbe:    podspec.Override(startup, user.Startup),
		ReadinessProbe:  podspec.Override(readiness, user.Readiness),
		Lifecycle:       &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: preStop}}},
	}
}

// Version returns the Ceph version that the cluster's daemons are to run.
func (b Builder) Version() release.Version {
	v, _ := release.ParseLabel(b.Cluster.CephVersion) // unknown counts as old
	return v
}

// probes returns the startup and readiness probes. There is no liveness probe, because restarts only add load when the cluster
// is the cause.
func (b Builder) probes(port corev1.ContainerPort) (startup, readiness *corev1.Probe) {
	listens := corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(port.ContainerPort)}}
	answers := listens
	if healthPath := objectstore.HealthPath(b.Store); healthPath != "" {
		url := fmt.Sprintf("%s://127.0.0.1:%d%s", port.Name, port.ContainerPort, healthPath)
		answers = corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{podspec.Bin, "gateway", "probe", url}}}
	}

	// radosgw listens once it is initialized, and gives up after rgw_init_timeout, 300 s.
	startup = &corev1.Probe{ProbeHandler: listens, PeriodSeconds: 1, TimeoutSeconds: 5, FailureThreshold: 330}
	readiness = &corev1.Probe{ProbeHandler: answers, PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 3}
	return startup, readiness
}

// helper returns a container that runs a gateway command of castellan-node.
func (b Builder) helper(name string, args []string, mounts ...corev1.VolumeMount) corev1.Container {
	return corev1.Container{
		Name:            name,
		Image:           b.Cluster.CephImage,
		ImagePullPolicy: b.Cluster.PullPolicy,
		Command:         []string{podspec.Bin, "gateway"},
		Args:            args,
		VolumeMounts:    append(mounts, corev1.VolumeMount{Name: podspec.VolumeBin, MountPath: path.Dir(podspec.Bin), ReadOnly: true}),
		SecurityContext: podspec.ChownSecurityContext(b.Cluster),
	}
}

// mount adds a volume to the gateway's container.
func mount(pod *corev1.PodSpec, name, dir string, source corev1.VolumeSource) corev1.VolumeMount {
	m := corev1.VolumeMount{Name: name, MountPath: dir}
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, m)
	return m
}

// addFiles gives the gateway Config.Files. An init container installs them from their Secret into a volume in memory.
func (b Builder) addFiles(pod *corev1.PodSpec) {
	if len(b.Config.Files) == 0 {
		return
	}

	from := corev1.VolumeMount{Name: "files-secret", MountPath: "/files", ReadOnly: true}
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: from.Name,
		Secret: &corev1.SecretVolumeSource{SecretName: b.Files().Name, DefaultMode: new(int32(0o400))}})
	to := mount(pod, "files", filesDir, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}})
	pod.InitContainers = append(pod.InitContainers, b.helper("install-files", []string{"install", from.MountPath, to.MountPath}, from, to))

	// A newer gateway takes the CA bundle from an environment variable. For an older one, it replaces the image's bundle.
	main := &pod.Containers[0]
	switch {
	case b.Config.Files[caBundleFile] == nil:
		return
	case b.Version().Has(release.CABundleByEnvironment):
		main.Env = append(main.Env, corev1.EnvVar{Name: "CURL_CA_BUNDLE", Value: filesDir + "/" + caBundleFile})
	default:
		main.VolumeMounts = append(main.VolumeMounts, corev1.VolumeMount{
			Name: to.Name, SubPath: caBundleFile, MountPath: "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", ReadOnly: true,
		})
	}
}
