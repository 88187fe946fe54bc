package cosi

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

const (
	// app is the label of the pod and the name of the driver's container.
	app = "ceph-cosi-driver"
	// account is the pod's ServiceAccount.
	account      = "objectstorage-provisioner"
	driverPrefix = "rook-ceph"
	driverImage  = release.COSIDriverImage
	sidecarImage = "registry.k8s.io/sig-storage/objectstorage-sidecar:v0.2.2"
	// entrypoint is the command of the driver's image.
	entrypoint = "/ceph-cosi-driver"
	// socketDir is shared by the driver and its sidecar. Both use socket by default.
	socketDir = "/var/lib/cosi"
	socket    = socketDir + "/cosi.sock"
)

func pod(spec *cephv1.CephCOSIDriverSpec, cluster podspec.Cluster) corev1.PodSpec {
	container := func(name, image string) corev1.Container {
		return corev1.Container{
			Name:            name,
			Image:           image,
			Env:             []corev1.EnvVar{podspec.FieldEnv("POD_NAMESPACE", "metadata.namespace")},
			VolumeMounts:    []corev1.VolumeMount{{Name: "socket", MountPath: socketDir}},
			SecurityContext: podspec.RestrictedSecurityContext(cluster),
		}
	}

	driver := container(app, cmp.Or(spec.Image, driverImage))
	// The driver cannot bind a socket that a killed container has left behind, so it is started through "socket serve".
	driver.Command = []string{podspec.Bin, "socket", "serve", socket, "--", entrypoint}
	driver.Args = []string{"--driver-prefix=" + driverPrefix}
	driver.VolumeMounts = append(driver.VolumeMounts, corev1.VolumeMount{Name: podspec.VolumeBin, MountPath: "/castellan", ReadOnly: true})
	driver.Resources = spec.Resources
	driver.StartupProbe = &corev1.Probe{
		Exec:          &corev1.ExecAction{Command: []string{podspec.Bin, "socket", "probe", socket}},
		PeriodSeconds: 2, TimeoutSeconds: 5, FailureThreshold: 30,
	}

	empty := corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
	pod := corev1.PodSpec{
		ServiceAccountName:           account,
		AutomountServiceAccountToken: new(true),
		HostNetwork:                  cluster.HostNetwork,
		InitContainers:               []corev1.Container{podspec.CopyBin(cluster)},
		Containers:                   []corev1.Container{driver, container("objectstorage-provisioner-sidecar", cmp.Or(spec.ObjectProvisionerImage, sidecarImage))},
		Volumes:                      []corev1.Volume{{Name: "socket", VolumeSource: empty}, {Name: podspec.VolumeBin, VolumeSource: empty}},
	}
	podspec.Place(&pod, spec.Placement)
	podspec.AddUnreachableToleration(&pod, cluster)
	return pod
}

// deployment returns the desired Deployment. The pods of an adopted one are kept as long as they match the spec.
func deployment(driver *cephv1.CephCOSIDriver, operator pods.Operator, observed state) *appsv1.Deployment {
	cluster := podspec.Cluster{
		NodeImage:          operator.Image,
		OwnPullPolicy:      operator.PullPolicy,
		HostNetwork:        observed.settings.EnforceHostNetwork,
		UnreachableSeconds: observed.settings.UnreachableSeconds,
	}

	own := labels.Set{"app": app}
	selector := &metav1.LabelSelector{MatchLabels: own}
	if observed.deployment != nil {
		selector = observed.deployment.Spec.Selector // immutable
	}

	want := &appsv1.Deployment{
		Namespace: driver.Namespace, Name: driver.Name, Labels: own, OwnerReferences: podspec.ChildOwners("CephCOSIDriver", driver),
		Spec: appsv1.DeploymentSpec{
			Replicas:             new(int32(1)),
			RevisionHistoryLimit: observed.settings.RevisionHistoryLimit,
			Selector:             selector,
			Strategy:             appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
			Template:             podspec.Template(labels.Merge(own, selector.MatchLabels), pod(&driver.Spec, cluster), podspec.User{Resources: driver.Spec.Resources}),
		},
	}

	rollout.KeepPods(want, observed.deployment, operator.Image, func(want, live corev1.PodTemplateSpec) bool {
		// Only an image that the spec sets is compared, because the default image is published in two registries.
		sidecar := driver.Spec.ObjectProvisionerImage
		hasSidecarImage := func(container corev1.Container) bool { return container.Image == sidecar }
		sidecarUpToDate := sidecar == "" || slices.ContainsFunc(live.Spec.Containers, hasSidecarImage)
		return rollout.AdoptionRestart(want.Spec.Containers[0], observed.deployment) == "" && sidecarUpToDate
	})
	return want
}
