package nfs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file builds the Kubernetes objects of a CephNFS's servers. It makes no API or Ceph calls.

const (
	// App is the app label of NFS servers.
	App = "rook-ceph-nfs"
	// IDLabel names the server: a, b, ...
	IDLabel = "instance"

	metricsPort  = 9587
	configVolume = "ganesha-config"
	// oldSessionIDsAnnotation marks the pod template of a server whose configuration has oldSessionIDs.
	oldSessionIDsAnnotation = "old-session-ids"
)

// Builder builds the objects of one CephNFS.
type Builder struct {
	NFS     *cephv1.CephNFS
	Cluster podspec.Cluster
	MonHost string
	// KerberosInRADOS is true if the servers include KerberosBlock from RADOS, as Rook's do.
	KerberosInRADOS bool
	// OldSessionIDs holds the IDs of the servers whose configuration has oldSessionIDs.
	OldSessionIDs map[string]bool
}

// Ganesha returns the servers' cluster in Ceph.
func (b Builder) Ganesha() ganesha.Cluster { return ganesha.Cluster(b.NFS.RADOSNamespace()) }

// Name returns the name of a server's Deployment, Service and ConfigMap.
func (b Builder) Name(id string) string { return App + "-" + b.NFS.Name + "-" + id }

// NodeID returns a server's name in the grace database.
func (b Builder) NodeID(id string) string { return b.NFS.Name + "." + id }

// hostname is the same for all servers, so that they share one Kerberos principal.
func hostname(n *cephv1.CephNFS) string { return n.Namespace + "-" + n.Name }

// Labels returns the labels that select the objects of all servers.
func (b Builder) Labels() map[string]string {
	return map[string]string{"app": App, names.NFSLabel: b.NFS.Name}
}

func (b Builder) selector(id string) map[string]string {
	return map[string]string{"app": App, names.NFSLabel: b.NFS.Name, IDLabel: id}
}

// HostNetwork reports whether the servers use the host network.
func (b Builder) HostNetwork() bool { return b.NFS.Spec.Server.UsesHostNetwork(b.Cluster.HostNetwork) }

// User returns a server's Ceph user. The exports have users of their own.
func (b Builder) User(id string) cephx.User {
	return cephx.User{
		Entity: "client.nfs-ganesha." + b.NodeID(id), Secret: b.Name(id) + "-keyring",
		Caps: auth.Caps{"mon": "allow r", "osd": "allow rw pool=" + b.NFS.RADOSPool() + " namespace=" + b.NFS.RADOSNamespace()},
	}
}

// Service builds a server's Service.
func (b Builder) Service(id string, headless bool) *corev1.Service {
	port := func(name string, number int32) corev1.ServicePort {
		return corev1.ServicePort{Name: name, Protocol: corev1.ProtocolTCP, Port: number, TargetPort: intstr.FromInt32(number)}
	}

	service := &corev1.Service{
		APIVersion: "v1", Kind: "Service",
		Name: b.Name(id), Labels: podspec.Labels(b.Cluster, b.daemon(id, "")),
		Spec: corev1.ServiceSpec{
			Selector: b.selector(id),
			// No other pod could take the traffic, and a server that lacks one export still serves the others.
			PublishNotReadyAddresses: true,
			Ports:                    []corev1.ServicePort{port("nfs", b.NFS.Spec.Server.EffectivePort()), port("nfs-metrics", metricsPort)},
		},
	}
	if headless {
		service.Spec.ClusterIP = corev1.ClusterIPNone
	}
	return service
}

func (b Builder) daemon(id, keyVersion string) podspec.Daemon {
	return podspec.Daemon{
		Type:           names.NFS,
		ID:             b.NFS.Name + "-" + id,
		Name:           b.Name(id),
		KeyringVersion: keyVersion,
		PartOf:         b.NFS.Name,
		Labels:         b.selector(id),
	}
}

// Deployment builds a server's Deployment.
func (b Builder) Deployment(id, keyVersion string) *appsv1.Deployment {
	cluster := b.Cluster
	cluster.HostNetwork = b.HostNetwork()
	cluster.LogCollector = nil // Ganesha writes no log file
	user := podspec.UserOfChild(b.NFS)
	configMapVolume := func(name string, items ...corev1.KeyToPath) corev1.Volume {
		return corev1.Volume{Name: name, ConfigMap: &corev1.ConfigMapVolumeSource{
			Name: b.Name(id), Items: items,
		}}
	}

	// The files are mounted one by one with subPath, which fails if the kubelet rewrites their volume at that moment.
	// So ceph.conf, which changes with the mons, has a volume of its own.
	var files []corev1.KeyToPath
	for _, name := range slices.Sorted(maps.Keys(b.files(id))) {
		files = append(files, corev1.KeyToPath{Key: name, Path: name})
	}

	pod := corev1.PodSpec{Hostname: hostname(b.NFS), Containers: []corev1.Container{b.container(user)}, Volumes: []corev1.Volume{
		configMapVolume(configVolume, files...),
		configMapVolume("ceph-config", corev1.KeyToPath{Key: "ceph.conf", Path: "ceph.conf"}),
		podspec.KeyringVolume(b.User(id).Secret),
		emptyDir("run"),
		emptyDir(podspec.VolumeBin),
	}}
	pod.InitContainers = []corev1.Container{podspec.CopyBin(cluster)}
	b.addSecurity(&pod)

	podspec.Place(&pod, user.Placement)
	// The servers prefer different nodes.
	podspec.AddAntiAffinity(&pod, b.Labels(), corev1.LabelHostname, false)
	// Two pods of one server must never run at once, because both have the same ID in the grace database. The strategy Recreate
	// does not ensure that for a pod that is deleted or evicted. A required anti-affinity on the OS label, which all nodes
	// share, keeps the new pod off every node until the old one has stopped.
	podspec.AddAntiAffinity(&pod, b.selector(id), corev1.LabelOSStable, true)
	podspec.AddUnreachableToleration(&pod, cluster)

	deployment := podspec.Deployment(cluster, b.daemon(id, keyVersion), pod, user)
	maps.Copy(deployment.Spec.Selector.MatchLabels, b.selector(id))
	deployment.Spec.Template.Annotations["config-hash"] = names.Hash(fmt.Sprint(b.files(id), b.KerberosBlock()))
	if b.OldSessionIDs[id] {
		deployment.Spec.Template.Annotations[oldSessionIDsAnnotation] = "true"
	}
	return deployment
}

func emptyDir(name string) corev1.Volume {
	return corev1.Volume{Name: name, EmptyDir: &corev1.EmptyDirVolumeSource{}}
}

func configFile(key, path string) corev1.VolumeMount {
	return corev1.VolumeMount{Name: configVolume, SubPath: key, MountPath: path, ReadOnly: true}
}

func (b Builder) container(user podspec.User) corev1.Container {
	server := &b.NFS.Spec.Server
	port := server.EffectivePort()

	// pingCommand calls the NULL procedure of NFS 4, which is RPC program 100003. The address is a universal address (RFC 5665),
	// which ends with the two bytes of the port. readyCommand also checks that the server has all its exports.
	pingCommand := []string{"rpcinfo", "-a", fmt.Sprintf("127.0.0.1.%d.%d", port>>8, port&0xff), "-T", "tcp", "100003", "4"}
	readyCommand := append([]string{podspec.Bin, "nfs", "ready"}, pingCommand...)
	probe := func(command []string, period, failures int32) *corev1.Probe {
		handler := corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: command}}
		return &corev1.Probe{PeriodSeconds: period, FailureThreshold: failures, TimeoutSeconds: 5, ProbeHandler: handler}
	}

	container := corev1.Container{
		Name:            "nfs-ganesha",
		Image:           cmp.Or(server.Image, b.Cluster.CephImage),
		ImagePullPolicy: cmp.Or(server.ImagePullPolicy, b.Cluster.PullPolicy),
		Command:         []string{podspec.Bin, "nfs", "run", fmt.Sprint(port), "ganesha.nfsd"},
		Args:            []string{"-F", "-L", "STDERR", "-p", "/run/ganesha/ganesha.pid", "-N", logLevel(server)},
		Ports:           []corev1.ContainerPort{{Name: "nfs", Protocol: corev1.ProtocolTCP, ContainerPort: port}},
		VolumeMounts: []corev1.VolumeMount{
			configFile("config", "/etc/ganesha/ganesha.conf"),
			{Name: "ceph-config", MountPath: "/etc/ceph", ReadOnly: true},
			{Name: podspec.VolumeKeyring, MountPath: "/etc/ceph/keyring-store", ReadOnly: true},
			{Name: "run", MountPath: "/run/ganesha"},
			{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true},
		},
		// A server listens only once it has mounted all exports, which may wait for an MDS.
		StartupProbe:    probe(pingCommand, 1, 600),
		ReadinessProbe:  probe(readyCommand, 10, 3),
		LivenessProbe:   podspec.Override(probe(pingCommand, 10, 10), user.Liveness),
		Resources:       user.Resources,
		SecurityContext: podspec.ChownSecurityContext(b.Cluster),
	}

	if caps := container.SecurityContext.Capabilities; caps != nil && port < 1024 {
		caps.Add = append(caps.Add, "NET_BIND_SERVICE")
	}
	return container
}

func logLevel(server *cephv1.GaneshaServerSpec) string {
	return "NIV_" + strings.TrimPrefix(strings.ToUpper(cmp.Or(server.LogLevel, "INFO")), "NIV_")
}
