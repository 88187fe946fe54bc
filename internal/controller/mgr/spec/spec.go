// Package spec builds the Kubernetes objects of mgrs: Deployment, Services and
// disruption budget.
//
// It is pure: it makes no API or Ceph calls.
package spec

import (
	"maps"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// App is the app label of mgrs.
const App = "rook-ceph-mgr"

// Name returns the name of a mgr's objects.
func Name(id string) string { return App + "-" + id }

// ID returns the ID of the i-th mgr: a, b, ...
func ID(i int) string { return endpoints.ID(i) }

// User returns a mgr's Ceph user.
func User(id string) cephx.User {
	return cephx.User{
		Entity: "mgr." + id, Secret: Name(id) + "-keyring",
		Caps: auth.Caps{"mon": "allow profile mgr", "mds": "allow *", "osd": "allow *"},
	}
}

// Daemon describes mgr id for podspec.
func Daemon(id, keyVersion string) podspec.Daemon {
	return podspec.Daemon{
		Type: names.Mgr, ID: id, Name: Name(id),
		Keyring: Name(id) + "-keyring", KeyringVersion: keyVersion,
	}
}

// Mgr is one mgr to build.
type Mgr struct {
	ID string
	// KeyVersion restarts the mgr when its key changes.
	KeyVersion           string
	HostNetwork          bool
	AllowMultiplePerNode bool
	// ZoneLabel spreads the mgrs over the mons' zones, unless it is "". OnePerZone makes that a requirement.
	ZoneLabel  string
	OnePerZone bool
	// MetricsPort is where the prometheus module serves, 0 when it is off.
	MetricsPort int32
	Dashboard   *Dashboard
}

// Dashboard is the dashboard's listener configuration.
type Dashboard struct {
	SSL bool
	// Port is where the mgr listens, and ServicePort is where its Service does.
	Port, ServicePort int32
}

// firstUnprivilegedPort is the lowest port that Ceph's user can bind everywhere.
const firstUnprivilegedPort = 1024

// ListenPort returns the port that the mgr serves the dashboard on. For a privileged port in the spec, that is the
// default port, to which the Service forwards.
func ListenPort(d cephv1.DashboardSpec) int {
	if d.Port < firstUnprivilegedPort {
		d.Port = 0
	}
	return d.EffectivePort()
}

// DashboardOf returns the dashboard configuration, or nil if it is disabled.
func DashboardOf(d cephv1.DashboardSpec) *Dashboard {
	if !d.Enabled {
		return nil
	}
	return &Dashboard{SSL: d.UsesTLS(), Port: int32(ListenPort(d)), ServicePort: int32(d.EffectivePort())}
}

// MetricsPort returns the metrics port, or 0 if metrics are disabled.
func MetricsPort(m cephv1.MonitoringSpec) int32 {
	switch {
	case m.MetricsDisabled:
		return 0
	case m.Port > 0:
		return int32(m.Port)
	}
	return cephv1.DefaultMetricsPort
}

// HTTPPortName is the name of the Service port of a dashboard without TLS.
const HTTPPortName = "http-dashboard"

// portName returns the Service port name, which users depend on.
func (d Dashboard) portName() string {
	if d.SSL {
		return "https-dashboard"
	}
	return HTTPPortName
}

// Deployment builds a mgr's Deployment.
func Deployment(cluster podspec.Cluster, mgr Mgr, user podspec.User) *appsv1.Deployment {
	daemon := Daemon(mgr.ID, mgr.KeyVersion)
	cluster.HostNetwork = mgr.HostNetwork
	pod := corev1.PodSpec{
		ServiceAccountName: App,
		// The mgr's own modules do not talk to Kubernetes.
		AutomountServiceAccountToken: new(false),
		InitContainers:               []corev1.Container{podspec.CopyBin(cluster)},
		Containers:                   []corev1.Container{container(cluster, daemon, mgr, user)},
		Volumes:                      podspec.Volumes(cluster, daemon),
	}

	podspec.Place(&pod, user.Placement)
	podspec.AddAntiAffinity(&pod, map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}, corev1.LabelHostname, !mgr.AllowMultiplePerNode)
	if mgr.ZoneLabel != "" {
		podspec.AddAntiAffinity(&pod, map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}, mgr.ZoneLabel, mgr.OnePerZone)
	}
	podspec.AddUnreachableToleration(&pod, cluster)

	daemon.Labels = map[string]string{"instance": mgr.ID}
	deployment := podspec.Deployment(cluster, daemon, pod, user)
	deployment.Spec.Selector.MatchLabels["instance"] = mgr.ID // Rook can update only its own selector

	// As with Rook, any annotation from the user replaces the default annotations for Prometheus.
	if mgr.MetricsPort > 0 && len(user.Annotations) == 0 {
		deployment.Spec.Template.Annotations["prometheus.io/scrape"] = "true"
		deployment.Spec.Template.Annotations["prometheus.io/port"] = strconv.Itoa(int(mgr.MetricsPort))
	}
	return deployment
}

func container(cluster podspec.Cluster, daemon podspec.Daemon, mgr Mgr, user podspec.User) corev1.Container {
	argv := append([]string{"ceph-mgr"}, podspec.Flags(cluster, daemon)...)
	argv = append(argv, "--client-mount-uid=0", "--client-mount-gid=0", "--foreground")
	argv = append(argv, podspec.AddressFlags(cluster, daemon)...)
	// Chown in the main container: starting an init container would slow down failover.
	command, args := podspec.ChownCommand(daemon, argv...)

	ports := []corev1.ContainerPort{{Name: "mgr", ContainerPort: 6800, Protocol: corev1.ProtocolTCP}}
	if mgr.MetricsPort > 0 {
		ports = append(ports, corev1.ContainerPort{Name: "http-metrics", ContainerPort: mgr.MetricsPort, Protocol: corev1.ProtocolTCP})
	}
	if mgr.Dashboard != nil {
		ports = append(ports, corev1.ContainerPort{Name: "dashboard", ContainerPort: mgr.Dashboard.Port, Protocol: corev1.ProtocolTCP})
	}

	startup, liveness := podspec.Probes(daemon, 60)
	return corev1.Container{
		Name:            "mgr",
		Image:           cluster.CephImage,
		ImagePullPolicy: cluster.PullPolicy,
		Command:         command,
		Args:            args,
		Env: append(podspec.Env(cluster),
			corev1.EnvVar{Name: "ROOK_OPERATOR_NAMESPACE", Value: cluster.OperatorNamespace},
			corev1.EnvVar{Name: "ROOK_CEPH_CLUSTER_CRD_VERSION", Value: "v1"},
			corev1.EnvVar{Name: "ROOK_CEPH_CLUSTER_CRD_NAME", Value: cluster.Name},
			podspec.FieldEnv("ROOK_POD_IP", "status.podIP"),
		),
		Ports:           ports,
		VolumeMounts:    podspec.Mounts(daemon),
		WorkingDir:      "/var/log/ceph",
		Resources:       user.Resources,
		StartupProbe:    podspec.Override(startup, user.Startup),
		LivenessProbe:   podspec.Override(liveness, user.Liveness),
		SecurityContext: podspec.ChownSecurityContext(cluster),
	}
}

// Services builds the Services that lead to the active mgr: one for metrics unless metricsPort is 0, and one for the dashboard
// unless dash is nil. The dashboard's Service gets the labels and annotations of user.
func Services(cluster podspec.Cluster, metricsPort int32, dash *Dashboard, user podspec.User) []*corev1.Service {
	selector := map[string]string{"app": App, names.ClusterLabel: cluster.Namespace, names.MgrRoleLabel: "active"}
	service := func(name, port string, number int32) *corev1.Service {
		return &corev1.Service{
			APIVersion: "v1", Kind: "Service",
			Name:            name,
			Namespace:       cluster.Namespace,
			Labels:          map[string]string{"app": App, names.ClusterLabel: cluster.Namespace},
			OwnerReferences: []metav1.OwnerReference{cluster.Owner},
			Spec: corev1.ServiceSpec{
				Selector: selector,
				Ports:    []corev1.ServicePort{{Name: port, Port: number, TargetPort: intstr.FromInt32(number), Protocol: corev1.ProtocolTCP}},
			},
		}
	}

	var list []*corev1.Service
	if metricsPort > 0 {
		list = append(list, service(App, "http-metrics", metricsPort))
	}
	if dash != nil {
		dashboard := service(App+"-dashboard", dash.portName(), dash.Port)
		dashboard.Spec.Ports[0].Port = dash.ServicePort
		dashboard.Labels = labels.Merge(labels.Set(user.Labels), dashboard.Labels)
		dashboard.Annotations = maps.Clone(user.Annotations)
		list = append(list, dashboard)
	}
	return list
}

// Budget builds a PDB that allows one mgr to be unavailable. It returns nil for a single mgr,
// which may be drained.
func Budget(cluster podspec.Cluster, count int) *policyv1.PodDisruptionBudget {
	if count < 2 {
		return nil
	}
	return &policyv1.PodDisruptionBudget{
		APIVersion: "policy/v1", Kind: "PodDisruptionBudget",
		Name: App + "-pdb", Namespace: cluster.Namespace, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}},
		},
	}
}

// ReasonModuleFailed is the reason of the component mgr when the mgrs run but Ceph refuses a change to a
// module. It blocks nothing else.
const ReasonModuleFailed = "MgrModuleFailed"
