// Package spec builds the Kubernetes objects of mgrs: Deployment, Services and
// disruption budget.
//
// It is pure.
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
	"k8s.io/utils/ptr"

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
		Type: names.Mgr, ID: id, Name: Name(id), Key: cephv1.KeyMgr,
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
	// Port is the mgr's, and ServicePort the Service's.
	Port, ServicePort int32
}

// firstUnprivilegedPort is the lowest port that Ceph's user can bind everywhere.
const firstUnprivilegedPort = 1024

// ListenPort returns the port that the mgr serves the dashboard on.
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
	return &Dashboard{SSL: d.SSL, Port: int32(ListenPort(d)), ServicePort: int32(d.EffectivePort())}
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

// portName returns the Service port name, which users depend on.
func (d Dashboard) portName() string {
	if d.SSL {
		return "https-dashboard"
	}
	return "http-dashboard"
}

// Deployment builds a mgr's Deployment.
func Deployment(c podspec.Cluster, m Mgr, u podspec.User) *appsv1.Deployment {
	d := Daemon(m.ID, m.KeyVersion)
	c.HostNetwork = m.HostNetwork
	pod := corev1.PodSpec{
		ServiceAccountName: App,
		// The mgr's own modules do not talk to Kubernetes.
		AutomountServiceAccountToken: ptr.To(false),
		InitContainers:               []corev1.Container{podspec.CopyBin(c)},
		Containers:                   []corev1.Container{container(c, d, m, u)},
		Volumes:                      podspec.Volumes(c, d),
	}
	podspec.Place(&pod, u.Placement)
	podspec.AddAntiAffinity(&pod, map[string]string{"app": App, names.ClusterLabel: c.Namespace}, corev1.LabelHostname, !m.AllowMultiplePerNode)
	if m.ZoneLabel != "" {
		podspec.AddAntiAffinity(&pod, map[string]string{"app": App, names.ClusterLabel: c.Namespace}, m.ZoneLabel, m.OnePerZone)
	}
	podspec.AddUnreachableToleration(&pod, c)
	d.Labels = map[string]string{"instance": m.ID}
	dep := podspec.Deployment(c, d, pod, u)
	dep.Spec.Selector.MatchLabels["instance"] = m.ID // Rook can update only its own selector
	if m.MetricsPort > 0 && len(u.Annotations) == 0 {
		dep.Spec.Template.Annotations["prometheus.io/scrape"] = "true"
		dep.Spec.Template.Annotations["prometheus.io/port"] = strconv.Itoa(int(m.MetricsPort))
	}
	return dep
}

func container(c podspec.Cluster, d podspec.Daemon, m Mgr, u podspec.User) corev1.Container {
	mgr := append([]string{"ceph-mgr"}, podspec.Flags(c, d)...)
	mgr = append(mgr, "--client-mount-uid=0", "--client-mount-gid=0", "--foreground")
	mgr = append(mgr, podspec.AddressFlags(c, d)...)
	// Chown in the main container: starting an init container would slow down failover.
	command, args := podspec.ChownCommand(d, mgr...)
	ports := []corev1.ContainerPort{{Name: "mgr", ContainerPort: 6800, Protocol: corev1.ProtocolTCP}}
	if m.MetricsPort > 0 {
		ports = append(ports, corev1.ContainerPort{Name: "http-metrics", ContainerPort: m.MetricsPort, Protocol: corev1.ProtocolTCP})
	}
	if m.Dashboard != nil {
		ports = append(ports, corev1.ContainerPort{Name: "dashboard", ContainerPort: m.Dashboard.Port, Protocol: corev1.ProtocolTCP})
	}
	startup, liveness := podspec.Probes(d, 60)
	return corev1.Container{
		Name: "mgr", Image: c.CephImage, ImagePullPolicy: c.PullPolicy, Command: command, Args: args,
		Env: append(podspec.Env(c),
			corev1.EnvVar{Name: "ROOK_OPERATOR_NAMESPACE", Value: c.OperatorNamespace},
			corev1.EnvVar{Name: "ROOK_CEPH_CLUSTER_CRD_VERSION", Value: "v1"},
			corev1.EnvVar{Name: "ROOK_CEPH_CLUSTER_CRD_NAME", Value: c.Name},
			podspec.FieldEnv("ROOK_POD_IP", "status.podIP"),
		),
		Ports: ports, VolumeMounts: podspec.Mounts(d), WorkingDir: "/var/log/ceph", Resources: u.Resources,
		StartupProbe: podspec.Override(startup, u.Startup), LivenessProbe: podspec.Override(liveness, u.Liveness),
		SecurityContext: podspec.ChownSecurityContext(c),
	}
}

// Services builds the active mgr's metrics and dashboard Services, if enabled. The latter gets the labels and
// annotations of u.
func Services(c podspec.Cluster, metricsPort int32, dash *Dashboard, u podspec.User) []*corev1.Service {
	selector := map[string]string{"app": App, names.ClusterLabel: c.Namespace, names.MgrRoleLabel: "active"}
	service := func(name, port string, n int32) *corev1.Service {
		return &corev1.Service{
			TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
			ObjectMeta: metav1.ObjectMeta{
				Name:            name,
				Namespace:       c.Namespace,
				Labels:          map[string]string{"app": App, names.ClusterLabel: c.Namespace},
				OwnerReferences: []metav1.OwnerReference{c.Owner},
			},
			Spec: corev1.ServiceSpec{
				Selector: selector,
				Ports:    []corev1.ServicePort{{Name: port, Port: n, TargetPort: intstr.FromInt32(n), Protocol: corev1.ProtocolTCP}},
			},
		}
	}
	var list []*corev1.Service
	if metricsPort > 0 {
		list = append(list, service(App, "http-metrics", metricsPort))
	}
	if dash != nil {
		s := service(App+"-dashboard", dash.portName(), dash.Port)
		s.Spec.Ports[0].Port = dash.ServicePort
		s.Labels = labels.Merge(labels.Set(u.Labels), s.Labels)
		s.Annotations = maps.Clone(u.Annotations)
		list = append(list, s)
	}
	return list
}

// Budget builds a PDB that allows one mgr to be unavailable. It returns nil for a single mgr,
// which may be drained.
func Budget(c podspec.Cluster, count int) *policyv1.PodDisruptionBudget {
	if count < 2 {
		return nil
	}
	return &policyv1.PodDisruptionBudget{
		TypeMeta:   metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"},
		ObjectMeta: metav1.ObjectMeta{Name: App + "-pdb", Namespace: c.Namespace, OwnerReferences: []metav1.OwnerReference{c.Owner}},
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: ptr.To(intstr.FromInt(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: map[string]string{"app": App, names.ClusterLabel: c.Namespace}},
		},
	}
}

// ReasonModuleFailed is the reason of the component mgr when the mgrs run but Ceph refuses a change to a
// module. It blocks nothing else.
const ReasonModuleFailed = "MgrModuleFailed"
