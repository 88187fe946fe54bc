package podspec

import (
	"cmp"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// User holds the user's pod settings for a daemon.
type User struct {
	Placement     cephv1.Placement
	Resources     corev1.ResourceRequirements
	Labels        cephv1.Labels
	Annotations   cephv1.Annotations
	PriorityClass string
	// Startup, Liveness and Readiness are the user's probe settings, to pass to Override. Jobs have no probes, so the JSON
	// tag keeps them out of User.hash.
	Startup, Liveness, Readiness *cephv1.ProbeSpec `json:"-"`
}

// UserOf returns the spec's pod settings for a daemon type; resources is its key in spec.resources.
// Helper pods, such as the Jobs that prepare OSDs, also tolerate the taints of the daemons they serve, so that they
// run wherever those do.
func UserOf(spec *cephv1.ClusterSpec, key cephv1.KeyType, resources string) User {
	user := User{
		Placement:     spec.Placement.ForDaemon(key),
		Resources:     spec.Resources[resources],
		Labels:        spec.Labels.ForDaemon(key),
		Annotations:   spec.Annotations.ForDaemon(key),
		PriorityClass: spec.PriorityClassNames.ForDaemon(key),
	}

	mon := spec.Placement[cephv1.KeyMon]
	osd := spec.Placement[cephv1.KeyOSD]
	var inherited []corev1.Toleration
	switch key {
	case cephv1.KeyCmdReporter:
		inherited = mon.Tolerations
		user.Placement.NodeAffinity = cmp.Or(user.Placement.NodeAffinity, mon.NodeAffinity.DeepCopy())
	case cephv1.KeyOSDPrepare:
		inherited = osd.Tolerations
	case cephv1.KeyCleanup, cephv1.KeyCrashCollector:
		inherited = slices.Concat(mon.Tolerations, osd.Tolerations)
	}
	user.Placement.Tolerations = append(user.Placement.Tolerations, inherited...)

	user.Startup = spec.HealthCheck.StartupProbe[key]
	user.Liveness = spec.HealthCheck.LivenessProbe[key]
	return user
}

// UserOfChild is UserOf for the daemons of any other kind than CephCluster. As in Rook, they inherit
// nothing from the CephCluster, not even its key "all". A kind without daemons has no settings.
func UserOfChild(owner any) User {
	switch o := owner.(type) {
	case *cephv1.CephFilesystem:
		s := &o.Spec.MetadataServer
		return User{
			Placement: s.Placement, Resources: s.Resources, Labels: s.Labels, Annotations: s.Annotations, PriorityClass: s.PriorityClassName,
			Startup: s.StartupProbe, Liveness: s.LivenessProbe,
		}
	case *cephv1.CephObjectStore:
		s := &o.Spec.Gateway
		return User{
			Placement: s.Placement, Resources: s.Resources, Labels: s.Labels, Annotations: s.Annotations, PriorityClass: s.PriorityClassName,
			Startup: o.Spec.HealthCheck.StartupProbe, Readiness: o.Spec.HealthCheck.ReadinessProbe,
		}
	case *cephv1.CephNFS:
		s := &o.Spec.Server
		return User{
			Placement: s.Placement, Resources: s.Resources, Labels: s.Labels, Annotations: s.Annotations, PriorityClass: s.PriorityClassName,
			Liveness: s.LivenessProbe,
		}
	case *cephv1.CephNVMeOFGateway:
		s := &o.Spec
		return User{
			Placement: s.Placement, Resources: s.Resources, Labels: s.Labels, Annotations: s.Annotations, PriorityClass: s.PriorityClassName,
			Liveness: s.LivenessProbe,
		}
	case *cephv1.CephRBDMirror:
		s := &o.Spec
		return User{
			Placement: s.Placement, Resources: s.Resources, Labels: s.Labels, Annotations: s.Annotations, PriorityClass: s.PriorityClassName,
		}
	case *cephv1.CephFilesystemMirror:
		s := &o.Spec
		return User{
			Placement: s.Placement, Resources: s.Resources, Labels: s.Labels, Annotations: s.Annotations, PriorityClass: s.PriorityClassName,
		}
	}
	return User{}
}

// KeyAnnotation restarts a pod when its key changes.
const KeyAnnotation = "cephx-key-identifier"

// Deployment wraps a daemon's pod spec in a Deployment. User labels are added to the pods and the
// Deployment, never to the selector.
func Deployment(cluster Cluster, daemon Daemon, pod corev1.PodSpec, user User) *appsv1.Deployment {
	pod.RestartPolicy = corev1.RestartPolicyAlways
	pod.HostNetwork = pod.HostNetwork || cluster.HostNetwork

	// The kernel drops signals that PID 1 has no handler for, and Ceph daemons install handlers
	// late in startup. As PID 1, a daemon stopped during startup would run until it is killed
	// after the 30 s grace period.
	pod.ShareProcessNamespace = new(true)

	if daemon.Type == names.Mon || daemon.Type == names.OSD || daemon.Type == names.Exporter || daemon.Type == names.CrashCollector {
		tolerateFence(&pod)
	}
	if cluster.LogCollector != nil {
		addLogCollector(&pod, cluster, daemon)
	}

	user.PriorityClass = cmp.Or(user.PriorityClass, cluster.PriorityClasses[daemon.Type])

	// The Deployment gets only the user's annotations, so they are copied before the pod's own are added.
	template := Template(Labels(cluster, daemon), pod, user)
	userAnnotations := maps.Clone(template.Annotations)
	connect(cluster, daemon, &template)
	if daemon.KeyringVersion != "" {
		template.Annotations[KeyAnnotation] = daemon.KeyringVersion
	}

	// The versions are labels of the Deployment only. On the pods, they would cause a restart at every operator upgrade.
	labels := maps.Clone(template.Labels)
	for k, v := range map[string]string{"rook-version": cluster.OperatorVersion, "ceph-version": cluster.CephVersion} {
		if v != "" {
			labels[k] = v
		}
	}

	return &appsv1.Deployment{
		APIVersion: "apps/v1", Kind: "Deployment",
		Name: daemon.Name, Namespace: cluster.Namespace, Labels: labels, Annotations: userAnnotations,
		OwnerReferences: owners(cluster),
		Spec: appsv1.DeploymentSpec{
			Replicas:             new(int32(1)),
			RevisionHistoryLimit: cluster.RevisionHistoryLimit,
			Strategy:             appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
			Selector:             &metav1.LabelSelector{MatchLabels: Selector(cluster, daemon)},
			Template:             template,
		},
	}
}

func owners(c Cluster) []metav1.OwnerReference {
	if c.Owner == (metav1.OwnerReference{}) {
		return nil
	}
	return []metav1.OwnerReference{c.Owner}
}

// ChildOwners returns the owner references for the objects of a child resource, such as a CephFilesystem. kind is the
// child's.
func ChildOwners(kind string, child metav1.Object) []metav1.OwnerReference {
	return []metav1.OwnerReference{{
		APIVersion: cephv1.SchemeGroupVersion.String(), Kind: kind, Name: child.GetName(), UID: child.GetUID(), Controller: new(true),
	}}
}
