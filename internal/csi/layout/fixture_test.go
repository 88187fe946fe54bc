package layout_test

import (
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/yaml"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
)

func driverTypes() []csiv1.DriverType {
	return []csiv1.DriverType{csiv1.RBDDriver, csiv1.CephFSDriver, csiv1.NFSDriver, csiv1.NVMeoFDriver}
}

// requirements returns a CPU request and a memory limit.
func requirements(cpu, memory string) *corev1.ResourceRequirements {
	return &corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu)},
		Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)},
	}
}

// option is one thing that a user may ask for. Its name is that of its golden files.
type option struct {
	name string
	// spec edits the Driver's spec before Merge, and input edits the finished Input. images is an image set. All are
	// optional.
	spec   func(*csiv1.DriverSpec)
	input  func(*layout.Input)
	images map[string]string
}

// options returns the cases of the golden tests. "base" must come first, because TestGolden compares the others with it.
func options() []option {
	node := func(s *csiv1.DriverSpec) *csiv1.NodePluginSpec {
		if s.NodePlugin == nil {
			s.NodePlugin = &csiv1.NodePluginSpec{}
		}
		return s.NodePlugin
	}
	ctrl := func(s *csiv1.DriverSpec) *csiv1.ControllerPluginSpec {
		if s.ControllerPlugin == nil {
			s.ControllerPlugin = &csiv1.ControllerPluginSpec{}
		}
		return s.ControllerPlugin
	}

	return []option{
		{name: "base"},
		{name: "liveness", spec: func(s *csiv1.DriverSpec) { s.Liveness = &csiv1.LivenessSpec{MetricsPort: 9080} }},
		{name: "csi-addons", spec: func(s *csiv1.DriverSpec) { s.DeployCsiAddons = new(true) }},
		{
			name:  "volume-condition",
			spec:  func(s *csiv1.DriverSpec) { s.DeployCsiAddons = new(true) },
			input: func(in *layout.Input) { in.VolumeCondition = true },
		},
		{
			name: "log-rotation",
			spec: func(s *csiv1.DriverSpec) {
				s.DeployCsiAddons = new(true)
				s.Log = &csiv1.LogSpec{
					Verbosity: 4,
					Rotation:  &csiv1.LogRotationSpec{Periodicity: "daily", MaxLogSize: new(resource.MustParse("500Mi")), MaxFiles: 5},
				}
				ctrl(s).Privileged = new(true)
			},
		},
		{
			name: "topology",
			spec: func(s *csiv1.DriverSpec) {
				node(s).Topology = &csiv1.TopologySpec{DomainLabels: []string{"topology.kubernetes.io/zone", "example.com/rack"}}
			},
		},
		{name: "fencing", spec: func(s *csiv1.DriverSpec) { s.EnableFencing = new(true) }},
		{
			name: "host-network",
			spec: func(s *csiv1.DriverSpec) {
				ctrl(s).HostNetwork = new(true)
				s.Liveness = &csiv1.LivenessSpec{MetricsPort: 9080}
			},
		},
		{name: "selinux", spec: func(s *csiv1.DriverSpec) { node(s).EnableSeLinuxHostMount = new(true) }},
		{
			name: "mount-options",
			spec: func(s *csiv1.DriverSpec) {
				s.CephFsClientType = csiv1.KernelCephFsClient
				s.KernelMountOptions = map[string]string{"recover_session": "clean", "noatime": "", "ms_mode": "secure"}
				s.FuseMountOptions = map[string]string{"debug": "", "attr_timeout": "3"}
			},
		},
		{
			name:   "image-sets",
			images: map[string]string{"plugin": "registry.example/cephcsi:1", "ex-snapshotter": "registry.example/ex:1", "addons": ""},
		},
		{
			name: "resources",
			spec: func(s *csiv1.DriverSpec) {
				s.DeployCsiAddons = new(true)
				s.GenerateOMapInfo = new(true)
				s.Liveness = &csiv1.LivenessSpec{MetricsPort: 9080}
				s.Log = &csiv1.LogSpec{Rotation: &csiv1.LogRotationSpec{Periodicity: "weekly"}}
				node(s).Resources = csiv1.NodePluginResourcesSpec{
					Registrar:  requirements("1m", "1Mi"),
					Liveness:   requirements("2m", "2Mi"),
					Addons:     requirements("3m", "3Mi"),
					LogRotator: requirements("4m", "4Mi"),
					Plugin:     requirements("5m", "5Mi"),
				}
				ctrl(s).Resources = csiv1.ControllerPluginResourcesSpec{
					Attacher:      requirements("1m", "1Mi"),
					Snapshotter:   requirements("2m", "2Mi"),
					Resizer:       requirements("3m", "3Mi"),
					Provisioner:   requirements("4m", "4Mi"),
					OMapGenerator: requirements("5m", "5Mi"),
					Liveness:      requirements("6m", "6Mi"),
					Addons:        requirements("7m", "7Mi"),
					LogRotator:    requirements("8m", "8Mi"),
					Plugin:        requirements("9m", "9Mi"),
				}
			},
		},
		{
			name: "snapshot-metadata-tls",
			spec: func(s *csiv1.DriverSpec) {
				ctrl(s).Volumes = []csiv1.VolumeSpec{{
					Volume: corev1.Volume{
						Name:         "tls-key",
						VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "csi-snapshot-metadata-certs"}},
					},
					Mount: corev1.VolumeMount{Name: "tls-key", MountPath: "/tmp/certificates", ReadOnly: true},
				}}
			},
		},
		{name: "snapshots-none", spec: func(s *csiv1.DriverSpec) { s.SnapshotPolicy = csiv1.NoneSnapshotPolicy }},
		{name: "snapshots-group", spec: func(s *csiv1.DriverSpec) { s.SnapshotPolicy = csiv1.VolumeGroupSnapshotPolicy }},
		{
			name: "kms",
			spec: func(s *csiv1.DriverSpec) {
				s.Encryption = &csiv1.EncryptionSpec{ConfigMapName: corev1.LocalObjectReference{Name: "kms"}}
			},
		},
		{
			name: "pods",
			spec: func(s *csiv1.DriverSpec) {
				s.ClusterName = new("east")
				s.GenerateOMapInfo = new(true)
				s.GRpcTimeout = 30
				s.AttachRequired = new(false)
				s.FsGroupPolicy = storagev1.NoneFSGroupPolicy
				s.LeaderElection = &csiv1.LeaderElectionSpec{LeaseDuration: 60, RenewDeadline: 40, RetryPeriod: 10}
				common := csiv1.PodCommonSpec{
					ServiceAccountName: new("own-sa"),
					PriorityClassName:  new("high"),
					Labels:             map[string]string{"team": "storage", "app": "not-this"},
					Annotations:        map[string]string{"note": "x"},
					Affinity: &corev1.Affinity{
						NodeAffinity: &corev1.NodeAffinity{
							PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{
								{
									Weight: 1,
									Preference: corev1.NodeSelectorTerm{
										MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "storage", Operator: corev1.NodeSelectorOpExists}},
									},
								},
							},
						},
					},
					Tolerations:     []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
					ImagePullPolicy: corev1.PullAlways,
					Volumes: []csiv1.VolumeSpec{
						{Volume: corev1.Volume{
							Name:         "host-run-mount",
							VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/elsewhere"}},
						}},
						{
							Volume: corev1.Volume{Name: "extra", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
							Mount:  corev1.VolumeMount{Name: "extra", MountPath: "/extra"},
						},
					},
					ContainerExtraArgs: map[string][]string{"csi-provisioner": {"--kube-api-qps=50"}, "driver-registrar": {"--extra"}},
				}
				*node(s) = csiv1.NodePluginSpec{
					PodCommonSpec:  common,
					KubeletDirPath: "/opt/kubelet/",
					UpdateStrategy: &appsv1.DaemonSetUpdateStrategy{Type: appsv1.OnDeleteDaemonSetStrategyType},
				}
				*ctrl(s) = csiv1.ControllerPluginSpec{
					PodCommonSpec: common,
					Replicas:      new(int32(3)),
					DeploymentStrategy: &appsv1.DeploymentStrategy{
						Type:          appsv1.RollingUpdateDeploymentStrategyType,
						RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(0))},
					},
				}
			},
		},
	}
}

// input returns the Input of a driver of this type with one option, on three nodes.
func input(kind csiv1.DriverType, o option) layout.Input {
	var spec csiv1.DriverSpec
	if o.spec != nil {
		o.spec(&spec)
	}
	in := layout.Input{
		Name:      "rook-ceph." + string(kind) + ".csi.ceph.com",
		Namespace: "rook-ceph",
		Owner: metav1.OwnerReference{
			APIVersion:         "csi.ceph.io/v1",
			Kind:               "Driver",
			Name:               "rook-ceph." + string(kind) + ".csi.ceph.com",
			UID:                "u-1",
			Controller:         new(true),
			BlockOwnerDeletion: new(true),
		},
		Spec:                 layout.Merge(spec, nil),
		Images:               layout.Overlay(o.images),
		Nodes:                3,
		ServiceAccountPrefix: "ceph-csi-operator-",
		OperatorImage:        "registry.example/castellan:1",
	}
	if o.input != nil {
		o.input(&in)
	}
	return in
}

// render returns every object as YAML, by the name of its field in Objects.
func render(t *testing.T, o *layout.Objects) map[string]string {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{appsv1.AddToScheme, corev1.AddToScheme, networkingv1.AddToScheme, storagev1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}

	out := map[string]string{}
	v := reflect.ValueOf(*o)
	for i := range v.NumField() {
		obj, ok := reflect.TypeAssert[runtime.Object](v.Field(i))
		if !ok || v.Field(i).IsNil() {
			continue
		}
		obj = obj.DeepCopyObject()
		gvk, err := apiutil.GVKForObject(obj, scheme)
		if err != nil {
			t.Fatal(err)
		}
		obj.GetObjectKind().SetGroupVersionKind(gvk)
		raw, err := yaml.Marshal(obj)
		if err != nil {
			t.Fatal(err)
		}
		out[v.Type().Field(i).Name] = string(raw)
	}
	return out
}
