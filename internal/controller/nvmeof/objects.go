package nvmeof

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

const (
	app            = "rook-ceph-nvmeof"
	container      = "nvmeof-gateway"
	ownerLabel     = "app.kubernetes.io/part-of"
	userPrefix     = "nvmeof."
	externalSuffix = "-external"
	configKey      = "config"
	// cephDir is where the gateway's monitor client insists on finding ceph.conf and keyring.
	cephDir    = "/etc/ceph"
	configDir  = "/etc/nvmeof"
	configFile = configDir + "/nvmeof.conf"
)

// defaultImage returns the gateway image that cephadm uses by default in Ceph 20.2.4, or for an older Ceph, in 20.2.0. It is not
// read from Ceph's configuration, because every key with "mon allow rw" could then choose the image of a privileged container.
func defaultImage(cephVersion string) string {
	if v, _ := release.ParseLabel(cephVersion); v.AtLeast(release.V(20, 2, 4)) {
		return "quay.io/ceph/nvmeof:1.7"
	}
	return "quay.io/ceph/nvmeof:1.5"
}

// inheritedImage returns the image that a former operator chose for deployment, or "". Once this operator has rewritten
// the Deployment, an annotation keeps that image.
func inheritedImage(deployment *appsv1.Deployment) string {
	for _, c := range deployment.Spec.Template.Spec.Containers {
		if c.Name == container && rollout.Foreign(deployment) {
			return c.Image
		}
	}
	return deployment.Annotations[names.InheritedImageAnnotation]
}

// idsOf returns the IDs of the first n gateways: <name>-a, <name>-b, ...
func idsOf(gw *cephv1.CephNVMeOFGateway, n int) (ids []string) {
	for _, letter := range daemons.Letters(n) {
		ids = append(ids, gw.Name+"-"+letter)
	}
	return ids
}

// nameOf returns a gateway's name in Ceph, which is also that of its host, Deployment and Service.
func nameOf(id string) string { return app + "-" + id }

func configName(id string) string { return nameOf(id) + "-config" }

// groupOf returns the group that the gateways are registered in, even if spec.group has changed since.
func groupOf(gw *cephv1.CephNVMeOFGateway) nvmegw.Group {
	return nvmegw.Group{Pool: gw.PoolName(), Name: cmp.Or(gw.Status.Group, gw.Spec.Group)}
}

func (s *state) labels() map[string]string {
	return map[string]string{"app": app, ownerLabel: s.gw.Name}
}

// user returns a gateway's Ceph user, with the caps that cephadm gives a gateway.
func (s *state) user(id string) cephx.User {
	return cephx.User{
		Entity: "client." + userPrefix + nameOf(id), Secret: nameOf(id) + "-keyring", KeyType: s.keyType,
		Caps: auth.Caps{"mon": "profile rbd", "osd": "profile rbd"},
	}
}

// config returns a gateway's nvmeof.conf.
func (s *state) config(id string) string { return s.options.render(nameOf(id), s.gw.Spec.Group) }

func (s *state) hostNetwork() bool {
	return s.enforceHostNetwork || s.gw.Spec.UsesHostNetwork(s.clusterPods.HostNetwork)
}

// servicePorts returns the two ports for initiators, then the two for management.
func (s *state) servicePorts() []corev1.ServicePort {
	port := func(name string, n int32) corev1.ServicePort {
		return corev1.ServicePort{Name: name, Port: n, TargetPort: intstr.FromInt32(n), Protocol: corev1.ProtocolTCP}
	}
	p := ports(&s.gw.Spec)
	return []corev1.ServicePort{port("io", p.IOPort), port("discovery", p.DiscoveryPort), port("gateway", p.GatewayPort), port("monitor", p.MonitorPort)}
}

func (s *state) gatewayContainer() corev1.Container {
	spec := &s.gw.Spec
	tcp := func(port int32) corev1.ProbeHandler {
		return corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(port)}}
	}

	gateway := corev1.Container{
		Name:            container,
		Image:           cmp.Or(spec.Image, s.adoptedImage, defaultImage(s.clusterPods.CephVersion)),
		ImagePullPolicy: s.clusterPods.PullPolicy,
		Args:            []string{"-c", configFile},
		Resources:       s.userSettings.Resources,
		VolumeMounts:    []corev1.VolumeMount{{Name: "ceph", MountPath: cephDir, ReadOnly: true}, {Name: "config", MountPath: configDir}},
		SecurityContext: &corev1.SecurityContext{Privileged: new(true)}, // for SPDK
		// The management port opens once the mons know of the new process and the subsystems are loaded.
		// The I/O port stays closed until there is a listener.
		ReadinessProbe: &corev1.Probe{ProbeHandler: tcp(ports(spec).GatewayPort), PeriodSeconds: 2, TimeoutSeconds: 2, FailureThreshold: 15},
	}

	if own := s.userSettings.Liveness; own != nil {
		// A gateway has no liveness probe by default, so the user may choose the check.
		check := cmp.Or(ptr.Deref(own.Probe, corev1.Probe{}).ProbeHandler, tcp(ports(spec).IOPort))
		gateway.LivenessProbe = podspec.Override(&corev1.Probe{ProbeHandler: check, InitialDelaySeconds: 60, FailureThreshold: 10}, own)
	}

	for _, servicePort := range s.servicePorts() {
		gateway.Ports = append(gateway.Ports, corev1.ContainerPort{Name: servicePort.Name, ContainerPort: servicePort.Port, Protocol: servicePort.Protocol})
	}
	return gateway
}

func (s *state) daemon(id string) podspec.Daemon {
	return podspec.Daemon{Type: names.NVMeOF, ID: id, Name: nameOf(id), PartOf: s.gw.Name}
}

func (s *state) deployment(id, keyVersion string) *appsv1.Deployment {
	cluster := s.clusterPods
	daemon := s.daemon(id)
	gateway := s.gatewayContainer()
	cluster.HostNetwork = s.hostNetwork()
	cluster.LogCollector = nil
	daemon.KeyringVersion = keyVersion

	pod := corev1.PodSpec{
		ServiceAccountName: app,
		Hostname:           daemon.Name,
		Containers:         []corev1.Container{gateway},
		InitContainers: []corev1.Container{{
			Name:            "write-config",
			Image:           cluster.NodeImage,
			ImagePullPolicy: cluster.OwnPullPolicy,
			Command:         []string{"castellan-node", "substitute", cephDir + "/" + configKey, configFile, placeholderIP, "$(POD_IP)"},
			Env:             []corev1.EnvVar{podspec.FieldEnv("POD_IP", "status.podIP")},
			VolumeMounts:    gateway.VolumeMounts,
			SecurityContext: podspec.RestrictedSecurityContext(cluster),
		}},
		Volumes: []corev1.Volume{
			// The gateway keeps opening new connections, so its ceph.conf must follow the mons.
			{Name: "ceph", Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
				{ConfigMap: &corev1.ConfigMapProjection{Name: configName(id)}},
				{Secret: &corev1.SecretProjection{Name: s.user(id).Secret}},
			}}},
			{Name: "config", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		},
	}
	podspec.Place(&pod, s.userSettings.Placement)
	podspec.AddAntiAffinity(&pod, s.labels(), corev1.LabelHostname, false)
	podspec.AddUnreachableToleration(&pod, cluster)

	deployment := podspec.Deployment(cluster, daemon, pod, s.userSettings)
	deployment.Spec.Template.Annotations[names.ConfigHashAnnotation] = names.Hash(s.config(id))
	if s.adoptedImage != "" {
		metav1.SetMetaDataAnnotation(&deployment.ObjectMeta, names.InheritedImageAnnotation, s.adoptedImage)
	}
	return deployment
}

func (s *state) service(id, suffix string, ports []corev1.ServicePort) *corev1.Service {
	return &corev1.Service{
		Namespace: s.gw.Namespace, Name: nameOf(id) + suffix,
		Spec: corev1.ServiceSpec{Selector: map[string]string{"app": app, "ceph_daemon_id": id}, Ports: ports},
	}
}

// externalService omits the management ports, which have no authentication.
func (s *state) externalService(id string) *corev1.Service {
	service := s.service(id, externalSuffix, s.servicePorts()[:2])
	service.Spec.Type = s.gw.Spec.ExternalServiceType
	return service
}

// objects returns the ConfigMap, Services and NetworkPolicy of a gateway.
func (s *state) objects(id string) []kit.Object {
	list := []kit.Object{s.policy(id)}
	if s.gw.Spec.ExternalServiceType != "" {
		list = append(list, s.externalService(id))
	}

	// A gateway that still runs Rook's pod keeps Rook's ConfigMap and Service until it is due to be updated. That pod has
	// another key, and could not restart with our configuration.
	deployment := s.daemons.Deployments[id]
	fromRook := deployment != nil && deployment.Spec.Template.Annotations[names.ConfigHashAnnotation] == ""
	if fromRook && !s.daemons.Outdated(id) {
		return list
	}

	service := s.service(id, "", s.servicePorts())
	// A new Service is headless on the host network. An existing one stays as it is, because clusterIP is immutable,
	// and initiators have stored the address.
	headless := s.hostNetwork()
	if live := s.services[service.Name]; live != nil {
		headless = live.Spec.ClusterIP == corev1.ClusterIPNone
	}
	if headless {
		service.Spec.ClusterIP = corev1.ClusterIPNone
	}

	return append(list, service, &corev1.ConfigMap{
		Name: configName(id),
		Data: map[string]string{configKey: s.config(id), "ceph.conf": s.cephConf},
	})
}

// address returns where initiators reach a gateway, or "" if it has no stable address.
func (s *state) address(id string) string {
	if external := s.services[nameOf(id)+externalSuffix]; external != nil && len(external.Status.LoadBalancer.Ingress) > 0 {
		ingress := external.Status.LoadBalancer.Ingress[0]
		return cmp.Or(ingress.IP, ingress.Hostname)
	}
	if service := s.services[nameOf(id)]; service != nil && service.Spec.ClusterIP != corev1.ClusterIPNone {
		return service.Spec.ClusterIP
	}
	return ""
}
