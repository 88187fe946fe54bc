package layout_test

import (
	"bytes"
	"errors"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
)

var update = flag.Bool("update", false, "write the golden files")

// TestGolden compares what is built for each driver type and option with files. A
// file of an option holds only the objects that differ from those of "base", and
// names those that are not there any more.
func TestGolden(t *testing.T) {
	for _, kind := range driverTypes() {
		base := map[string]string{}
		for _, opt := range options() {
			t.Run(string(kind)+"/"+opt.name, func(t *testing.T) {
				objects, err := layout.Build(input(kind, opt))
				if err != nil {
					t.Fatal(err)
				}
				all := render(t, objects)
				if opt.name == "base" {
					base = all
				}

				var golden bytes.Buffer
				for _, name := range slices.Sorted(maps.Keys(all)) {
					if opt.name == "base" || all[name] != base[name] {
						golden.WriteString("--- # " + name + "\n" + all[name])
					}
				}
				for _, name := range slices.Sorted(maps.Keys(base)) {
					if _, there := all[name]; !there {
						golden.WriteString("--- # " + name + " is not made\n")
					}
				}
				for _, w := range objects.Warnings {
					golden.WriteString("--- # warning: " + w + "\n")
				}
				if golden.Len() == 0 {
					golden.WriteString("# as base\n")
				}

				compareGolden(t, filepath.Join("testdata", string(kind), opt.name+".yaml"), golden.String())
			})
		}
	}
}

func compareGolden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("%s (-want +got; -update writes it):\n%s", file, d)
	}
}

// TestDeterministic builds everything often: maps must not decide an order.
func TestDeterministic(t *testing.T) {
	for _, kind := range driverTypes() {
		for _, opt := range options() {
			first, err := layout.Build(input(kind, opt))
			if err != nil {
				t.Fatal(err)
			}
			want := render(t, first)
			for range 5 {
				again, err := layout.Build(input(kind, opt))
				if err != nil {
					t.Fatal(err)
				}
				if d := cmp.Diff(want, render(t, again)); d != "" {
					t.Fatalf("%s/%s differs from one time to the next:\n%s", kind, opt.name, d)
				}
			}
		}
	}
}

// TestPodsAreSound checks the invariants of every pod, whatever the options: no shell, no mount
// without a volume, no name twice, selectors that select.
func TestPodsAreSound(t *testing.T) {
	for _, kind := range driverTypes() {
		for _, opt := range options() {
			objects, err := layout.Build(input(kind, opt))
			if err != nil {
				t.Fatal(err)
			}
			checkPod := func(name string, selector *metav1.LabelSelector, template corev1.PodTemplateSpec) {
				where := string(kind) + "/" + opt.name + "/" + name
				for k, v := range selector.MatchLabels {
					if template.Labels[k] != v || len(v) > 63 {
						t.Errorf("%s: the selector has %s=%s and the pod's label is %q, want them equal and at most 63 bytes long", where, k, v, template.Labels[k])
					}
				}

				volumes := map[string]bool{}
				for _, v := range template.Spec.Volumes {
					if volumes[v.Name] {
						t.Errorf("%s: volume %s is there twice, want it once", where, v.Name)
					}
					volumes[v.Name] = true
				}

				names := map[string]bool{}
				for _, c := range slices.Concat(template.Spec.InitContainers, template.Spec.Containers) {
					if names[c.Name] || c.Image == "" {
						t.Errorf("%s: container %s is there twice or has no image, want it once with an image", where, c.Name)
					}
					names[c.Name] = true
					for _, word := range slices.Concat(c.Command, c.Args) {
						if strings.Contains(word, "bash") || strings.HasSuffix(word, "/sh") || word == "-c" || word == "" {
							t.Errorf("%s: container %s runs %q, want no shell and no empty argument", where, c.Name, word)
						}
					}
					paths := map[string]bool{}
					for _, m := range c.VolumeMounts {
						if !volumes[m.Name] || paths[m.MountPath] {
							t.Errorf("%s: container %s mounts %s at %s, want an existing volume at a path of its own", where, c.Name, m.Name, m.MountPath)
						}
						paths[m.MountPath] = true
					}
				}
			}

			checkPod("controller", objects.Deployment.Spec.Selector, objects.Deployment.Spec.Template)
			checkPod("node", objects.DaemonSet.Spec.Selector, objects.DaemonSet.Spec.Template)
			if objects.AddonsDaemonSet != nil {
				checkPod("addons", objects.AddonsDaemonSet.Spec.Selector, objects.AddonsDaemonSet.Spec.Template)
			}
			if objects.Liveness != nil {
				for k, v := range objects.Liveness.Spec.Selector {
					if objects.DaemonSet.Spec.Template.Labels[k] != v {
						t.Errorf("%s/%s: the metrics Service does not select the node pods, want it to", kind, opt.name)
					}
				}
			}
		}
	}
}

// TestMerge: each field comes from the Driver, else from the defaults, else it is
// built in. It goes through all fields, so that a new one cannot be forgotten.
func TestMerge(t *testing.T) {
	// full sets every field: texts to tag, numbers to n, and booleans to whether n is 1. So the two specs below differ in
	// each value.
	full := func(tag string, n int) csiv1.DriverSpec {
		resources := requirements("1m", "1Mi")
		resources.Limits[corev1.ResourceCPU] = *resource.NewQuantity(int64(n), resource.DecimalSI)
		common := csiv1.PodCommonSpec{
			ServiceAccountName: new(tag),
			PriorityClassName:  new(tag),
			Labels:             map[string]string{tag: tag},
			Annotations:        map[string]string{tag: tag},
			Affinity:           &corev1.Affinity{},
			Tolerations:        []corev1.Toleration{{Key: tag}},
			Volumes:            []csiv1.VolumeSpec{{Volume: corev1.Volume{Name: tag}}},
			ImagePullPolicy:    corev1.PullPolicy(tag),
			ContainerExtraArgs: map[string][]string{tag: {tag}},
		}
		return csiv1.DriverSpec{
			Log: &csiv1.LogSpec{
				Verbosity: n,
				Rotation: &csiv1.LogRotationSpec{
					MaxFiles:    n,
					MaxLogSize:  resource.NewQuantity(int64(n), resource.DecimalSI),
					Periodicity: csiv1.PeriodicityType(tag),
					LogHostPath: tag,
				},
			},
			ClusterName:        new(tag),
			GRpcTimeout:        n,
			SnapshotPolicy:     csiv1.SnapshotPolicyType(tag),
			GenerateOMapInfo:   new(n == 1),
			EnableFencing:      new(n == 1),
			FsGroupPolicy:      storagev1.FSGroupPolicy(tag),
			Encryption:         &csiv1.EncryptionSpec{ConfigMapName: corev1.LocalObjectReference{Name: tag}},
			AttachRequired:     new(n == 1),
			Liveness:           &csiv1.LivenessSpec{MetricsPort: n},
			DeployCsiAddons:    new(n == 1),
			LeaderElection:     &csiv1.LeaderElectionSpec{LeaseDuration: n, RenewDeadline: n, RetryPeriod: n},
			CephFsClientType:   csiv1.CephFsClientType(tag),
			KernelMountOptions: map[string]string{tag: tag},
			FuseMountOptions:   map[string]string{tag: tag},
			NodePlugin: &csiv1.NodePluginSpec{
				PodCommonSpec:          common,
				UpdateStrategy:         &appsv1.DaemonSetUpdateStrategy{Type: appsv1.DaemonSetUpdateStrategyType(tag)},
				Resources:              csiv1.NodePluginResourcesSpec{Registrar: resources, Liveness: resources, Addons: resources, LogRotator: resources, Plugin: resources},
				KubeletDirPath:         tag,
				EnableSeLinuxHostMount: new(n == 1),
				Topology:               &csiv1.TopologySpec{DomainLabels: []string{tag}},
			},
			ControllerPlugin: &csiv1.ControllerPluginSpec{
				PodCommonSpec:      common,
				DeploymentStrategy: &appsv1.DeploymentStrategy{Type: appsv1.DeploymentStrategyType(tag)},
				Replicas:           new(int32(n)),
				Resources: csiv1.ControllerPluginResourcesSpec{
					Attacher:      resources,
					Snapshotter:   resources,
					Resizer:       resources,
					Provisioner:   resources,
					OMapGenerator: resources,
					Liveness:      resources,
					Addons:        resources,
					LogRotator:    resources,
					Plugin:        resources,
				},
				Privileged:  new(n == 1),
				HostNetwork: new(n == 1),
			},
		}
	}

	driver := full("driver", 1)
	defaults := full("defaults", 2)
	if d := cmp.Diff(driver, layout.Merge(driver, &defaults)); d != "" {
		t.Errorf("a full Driver keeps all of its own (-want +got):\n%s", d)
	}
	if d := cmp.Diff(defaults, layout.Merge(csiv1.DriverSpec{}, &defaults)); d != "" {
		t.Errorf("an empty Driver takes all of the defaults (-want +got):\n%s", d)
	}

	// Rook writes empty sections.
	empty := csiv1.DriverSpec{LeaderElection: &csiv1.LeaderElectionSpec{}, NodePlugin: &csiv1.NodePluginSpec{}, ControllerPlugin: &csiv1.ControllerPluginSpec{}}
	if d := cmp.Diff(defaults, layout.Merge(empty, &defaults)); d != "" {
		t.Errorf("empty sections take all of the defaults (-want +got):\n%s", d)
	}

	if got := layout.Merge(csiv1.DriverSpec{Log: &csiv1.LogSpec{Verbosity: 1}}, &defaults).Log; got.Rotation != nil {
		t.Errorf("the log settings are %+v, want the Driver's to turn rotation off", got)
	}

	// An empty map and an explicit false are values, and not the same as unset.
	overriding := csiv1.DriverSpec{KernelMountOptions: map[string]string{}, ControllerPlugin: &csiv1.ControllerPluginSpec{HostNetwork: new(false)}}
	merged := layout.Merge(overriding, &csiv1.DriverSpec{
		KernelMountOptions: map[string]string{"a": ""},
		ControllerPlugin:   &csiv1.ControllerPluginSpec{HostNetwork: new(true)},
	})
	if len(merged.KernelMountOptions) != 0 || *merged.ControllerPlugin.HostNetwork {
		t.Error("the merged spec keeps a default, want an empty map and false to override it")
	}

	// The two full specs must really fill every field, or the test proves nothing.
	for _, section := range []any{
		driver,
		*driver.NodePlugin,
		*driver.ControllerPlugin,
		driver.NodePlugin.PodCommonSpec,
		driver.NodePlugin.Resources,
		driver.ControllerPlugin.Resources,
		*driver.Log,
		*driver.Log.Rotation,
	} {
		v := reflect.ValueOf(section)
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; v.Field(i).IsZero() && name != "ImageSet" && name != "EnableMetadata" {
				t.Errorf("%T.%s is not set by the test", section, name)
			}
		}
	}
}

// Build refuses each invalid setting with a FieldError that names its field.
func TestRefused(t *testing.T) {
	long := strings.Repeat("x", 30)

	for _, tt := range []struct {
		name      string
		edit      func(*layout.Input)
		wantField string
		wantText  string
	}{
		{
			name:      "unknown type",
			edit:      func(in *layout.Input) { in.Name = "zfs.csi.ceph.com" },
			wantField: "metadata.name",
			wantText:  "invalid driver name",
		},
		{name: "no type", edit: func(in *layout.Input) { in.Name = ".csi.ceph.com" }, wantField: "metadata.name", wantText: "invalid driver name"},
		{
			name:      "name too long",
			edit:      func(in *layout.Input) { in.Name = long + long + ".rbd.csi.ceph.com" },
			wantField: "metadata.name",
			wantText:  "leaves 52",
		},
		{
			name: "name too long with addons",
			edit: func(in *layout.Input) {
				in.Name = long + ".rbd.csi.ceph.com"
				in.Spec.DeployCsiAddons = new(true)
			},
			wantField: "metadata.name",
			wantText:  "leaves 41 with deployCsiAddons",
		},
		{
			name: "name too long with liveness",
			edit: func(in *layout.Input) {
				in.Name = long + ".rbd.csi.ceph.com"
				in.Spec.Liveness = &csiv1.LivenessSpec{MetricsPort: 9000}
			},
			wantField: "metadata.name",
			wantText:  "leaves 44 with liveness",
		},
		{
			name:      "rotation without a limit",
			edit:      func(in *layout.Input) { in.Spec.Log.Rotation = &csiv1.LogRotationSpec{LogHostPath: "/x"} },
			wantField: "spec.log.rotation",
			wantText:  "never be rotated",
		},
		{
			name: "election",
			edit: func(in *layout.Input) {
				in.Spec = layout.Merge(csiv1.DriverSpec{LeaderElection: &csiv1.LeaderElectionSpec{RenewDeadline: 200}}, nil)
			},
			wantField: "spec.leaderElection",
			wantText:  "137",
		},
		{
			name:      "kubelet path",
			edit:      func(in *layout.Input) { in.Spec.NodePlugin.KubeletDirPath = "var/lib" },
			wantField: "spec.nodePlugin.kubeletDirPath",
			wantText:  "absolute",
		},
		{
			name: "log path",
			edit: func(in *layout.Input) {
				in.Spec.Log.Rotation = &csiv1.LogRotationSpec{Periodicity: "daily", LogHostPath: "/var/../etc"}
			},
			wantField: "spec.log.rotation.logHostPath",
			wantText:  "absolute",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := input(csiv1.RBDDriver, option{})
			tt.edit(&in)
			_, err := layout.Build(in)
			if fieldErr, ok := errors.AsType[*layout.FieldError](err); !ok || fieldErr.Field != tt.wantField || !strings.Contains(fieldErr.Message, tt.wantText) {
				t.Errorf("got %v, want %s: ...%s...", err, tt.wantField, tt.wantText)
			}
		})
	}

	for _, value := range []string{"yes", ""} {
		if _, err := layout.VolumeCondition(map[string]string{csiv1.VolumeConditionAnnotation: value}); err == nil {
			t.Errorf("annotation %q was accepted, want an error", value)
		}
	}
}

// No ConfigMap may reach the privileged rotator.
func TestRotatorIsConfiguredByArguments(t *testing.T) {
	objects, err := layout.Build(input(csiv1.RBDDriver, option{spec: func(s *csiv1.DriverSpec) {
		s.Log = &csiv1.LogSpec{Rotation: &csiv1.LogRotationSpec{Periodicity: "daily", MaxLogSize: new(resource.MustParse("1Mi"))}}
	}}))
	if err != nil {
		t.Fatal(err)
	}

	pod := objects.DaemonSet.Spec.Template.Spec
	rotator := pod.Containers[len(pod.Containers)-1]
	const wantArgs = "rotate-csi-logs --max-files=7 --period=daily --max-bytes=1048576"
	if got := strings.Join(rotator.Args, " "); got != wantArgs {
		t.Errorf("the arguments are %q, want %q", got, wantArgs)
	}
	for _, v := range pod.Volumes {
		if v.ConfigMap != nil && slices.ContainsFunc(rotator.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name }) {
			t.Errorf("the rotator mounts ConfigMap %s, want none", v.ConfigMap.Name)
		}
	}
}

// Each key is the expected description of the changes. restarts says whether they replace the pods at adoption. The first
// case differs only in spelling and defaults, which is no change.
func TestChanges(t *testing.T) {
	live := corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i", Args: []string{"--options=b=1,a="}}}}}
	setArgs := func(list ...string) func(*corev1.PodSpec) {
		return func(p *corev1.PodSpec) { p.Containers[0].Args = list }
	}

	for want, tc := range map[string]struct {
		edit     func(*corev1.PodSpec)
		restarts bool
	}{
		"": {edit: func(p *corev1.PodSpec) {
			setArgs("--options=a,b=1", "--enable-fencing=false", "--feature-gates=Topology=false")(p)
			p.TerminationGracePeriodSeconds = new(int64(30))
			p.Containers[0].ImagePullPolicy = corev1.PullIfNotPresent
		}},
		"flag --options of container c changes from a,b=1 to a,b=2": {edit: setArgs("--options=a,b=2"), restarts: true},
		"flag --options of container c is removed":                  {edit: setArgs()},
		"feature gate X of container c is set to true":              {edit: setArgs("--options=a,b=1", "--feature-gates=X=true")},
		"serviceAccountName is set to x":                            {edit: func(p *corev1.PodSpec) { p.ServiceAccountName = "x" }, restarts: true},
		"priorityClassName is set to x":                             {edit: func(p *corev1.PodSpec) { p.PriorityClassName = "x" }, restarts: true},
		`tolerations is set to [{"key":"x"}]`: {
			edit:     func(p *corev1.PodSpec) { p.Tolerations = []corev1.Toleration{{Key: "x"}} },
			restarts: true,
		},
		"hostNetwork is set to true":                   {edit: func(p *corev1.PodSpec) { p.HostNetwork = true }},
		"container c is removed":                       {edit: func(p *corev1.PodSpec) { p.Containers = nil }},
		"container c is removed; container x is added": {edit: func(p *corev1.PodSpec) { p.Containers[0].Name = "x" }, restarts: true},
		"image of container c changes from i to x":     {edit: func(p *corev1.PodSpec) { p.Containers[0].Image = "x" }, restarts: true},
		`resources of container c is set to {"limits":{"memory":"1Mi"},"requests":{"cpu":"1m"}}`: {
			edit:     func(p *corev1.PodSpec) { p.Containers[0].Resources = *requirements("1m", "1Mi") },
			restarts: true,
		},
		"mount /a of container c is set to hostPath /b": {edit: func(p *corev1.PodSpec) {
			p.Volumes = []corev1.Volume{{Name: "v", HostPath: &corev1.HostPathVolumeSource{Path: "/b/"}}}
			p.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "v", MountPath: "/a"}}
		}},
	} {
		desired := live.DeepCopy()
		tc.edit(&desired.Spec)
		if got := layout.Describe(layout.Changes(*desired, live)); got != want {
			t.Errorf("the changes are %q, want %q", got, want)
		}
		if restarts := layout.Difference(*desired, live) != ""; restarts != tc.restarts {
			t.Errorf("%s: the pods restart: %t, want %t", want, restarts, tc.restarts)
		}
	}
}

// A retired flag in containerExtraArgs is dropped, with a warning, only if the image's tag shows that the program no
// longer takes it.
func TestNewerImagesGetNoRetiredFlags(t *testing.T) {
	retiredFlags := map[string][]string{
		"csi-rbdplugin":   {"--setmetadata=true"},
		"csi-provisioner": {"--feature-gates=HonorPVReclaimPolicy=true"},
		"csi-snapshotter": {"--enable-volume-group-snapshots=true"},
		"csi-addons":      {"--v=0"},
	}
	spec := func(s *csiv1.DriverSpec) {
		s.DeployCsiAddons = new(true)
		s.ControllerPlugin = &csiv1.ControllerPluginSpec{ContainerExtraArgs: retiredFlags}
	}

	for name, tc := range map[string]struct {
		images       map[string]string
		wantPassed   bool
		wantWarnings int
	}{
		"default images": {wantWarnings: len(retiredFlags)},
		"old images": {
			images:       map[string]string{"plugin": "a:v3.16.2", "provisioner": "b:v4.0.1", "snapshotter": "c:v7.0.2", "addons": "d:v0.8.0"},
			wantPassed:   true,
			wantWarnings: 1, // that ceph-csi is outdated
		},
		"unknown versions": {
			images:     map[string]string{"plugin": "a:canary", "provisioner": "b@sha256:12", "snapshotter": "c", "addons": "d:main"},
			wantPassed: true,
		},
	} {
		objects, err := layout.Build(input(csiv1.RBDDriver, option{spec: spec, images: tc.images}))
		if err != nil {
			t.Fatal(err)
		}

		for _, container := range objects.Deployment.Spec.Template.Spec.Containers {
			if args := retiredFlags[container.Name]; args != nil && slices.Contains(container.Args, args[0]) != tc.wantPassed {
				t.Errorf("%s: %s has %v, want %s passed: %t", name, container.Name, container.Args, args[0], tc.wantPassed)
			}
		}
		if len(objects.Warnings) != tc.wantWarnings {
			t.Errorf("%s: the warnings are %q, want %d", name, objects.Warnings, tc.wantWarnings)
		}
	}
}

// Leaving out --v is the same as --v=0, so it restarts no pod.
func TestDifferenceOfOmittedVerbosity(t *testing.T) {
	sidecar := func(args string) corev1.PodTemplateSpec {
		return corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "csi-addons", Args: strings.Fields(args)}}}}
	}
	for live, kept := range map[string]bool{"--v=0": true, "--v=4": false} {
		if got := layout.Difference(sidecar(""), sidecar(live)); (got == "") != kept {
			t.Errorf("a sidecar with %s: the difference is %q, want it kept: %t", live, got, kept)
		}
	}
}

// By default, controller pods tolerate an unreachable node only briefly and have a short lease. These two defaults alone
// do not replace the pods of ceph-csi-operator.
func TestControllerLeavesALostNode(t *testing.T) {
	build := func(spec csiv1.DriverSpec) corev1.PodTemplateSpec {
		in := input(csiv1.RBDDriver, option{})
		in.Spec = layout.Merge(spec, nil)
		o, err := layout.Build(in)
		if err != nil {
			t.Fatal(err)
		}
		return o.Deployment.Spec.Template
	}
	tolerating := func(list ...corev1.Toleration) csiv1.DriverSpec {
		return csiv1.DriverSpec{ControllerPlugin: &csiv1.ControllerPluginSpec{Tolerations: list}}
	}
	timed := func(e csiv1.LeaderElectionSpec) csiv1.DriverSpec { return csiv1.DriverSpec{LeaderElection: &e} }
	fiveSeconds := corev1.Toleration{Key: corev1.TaintNodeUnreachable, Operator: "Exists", Effect: "NoExecute", TolerationSeconds: new(int64(5))}
	everyTaint := corev1.Toleration{Operator: "Exists"}
	otherTaint := corev1.Toleration{Key: "storage"}
	type list = []corev1.Toleration

	// These are the pods of ceph-csi-operator.
	former := build(timed(csiv1.LeaderElectionSpec{LeaseDuration: 137, RenewDeadline: 107, RetryPeriod: 26}))
	former.Spec.Tolerations = nil
	for name, tc := range map[string]struct {
		spec            csiv1.DriverSpec
		wantTolerations list
		wantLease       string
		wantFormerKept  bool
	}{
		"defaults":          {spec: csiv1.DriverSpec{}, wantTolerations: list{fiveSeconds}, wantLease: "40s", wantFormerKept: true},
		"empty timing":      {spec: timed(csiv1.LeaderElectionSpec{}), wantTolerations: list{fiveSeconds}, wantLease: "40s", wantFormerKept: true},
		"partial timing":    {spec: timed(csiv1.LeaderElectionSpec{RenewDeadline: 100}), wantTolerations: list{fiveSeconds}, wantLease: "137s"},
		"another taint":     {spec: tolerating(otherTaint), wantTolerations: list{otherTaint, fiveSeconds}, wantLease: "40s"},
		"all are tolerated": {spec: tolerating(everyTaint), wantTolerations: list{everyTaint}, wantLease: "40s"},
	} {
		got := build(tc.spec)
		if d := cmp.Diff(tc.wantTolerations, got.Spec.Tolerations); d != "" {
			t.Errorf("%s: tolerations (-want +got):\n%s", name, d)
		}
		if !strings.Contains(got.String(), "--leader-election-lease-duration="+tc.wantLease) {
			t.Errorf("%s: no container has the lease duration %s, want it in the sidecars' arguments", name, tc.wantLease)
		}
		if d := layout.Difference(got, former); (d == "") != tc.wantFormerKept {
			t.Errorf("%s: the difference to ceph-csi-operator's pods is %q, want them kept: %t", name, d, tc.wantFormerKept)
		}
	}
	if layout.Difference(build(csiv1.DriverSpec{}), build(timed(csiv1.LeaderElectionSpec{LeaseDuration: 200}))) == "" {
		t.Error("pods with a timing that the user has removed are kept, want them replaced")
	}
}

// TestAbsent: what an option made is named for deletion when the option is gone.
func TestAbsent(t *testing.T) {
	in := input(csiv1.RBDDriver, option{})
	objects, err := layout.Build(in)
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, obj := range objects.Absent(in) {
		got = append(got, strings.TrimPrefix(reflect.TypeOf(obj).String(), "*")+" "+obj.GetName())
	}
	want := []string{
		"v1.Service rook-ceph-rbd-csi-ceph-com-liveness",
		"v1.DaemonSet rook-ceph.rbd.csi.ceph.com-nodeplugin-csi-addons",
		"v1.NetworkPolicy rook-ceph.rbd.csi.ceph.com-nodeplugin-csi-addons",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("absent (-want +got):\n%s", d)
	}

	// The CSIDriver names its Driver in the format of ceph-csi-operator.
	ns, name, ok := layout.OwnerOf(objects.CSIDriver.Annotations)
	if !ok || ns != "rook-ceph" || name != in.Name {
		t.Errorf("OwnerOf = %s/%s, %t; want rook-ceph/%s", ns, name, ok, in.Name)
	}
	if want := `{"Namespace":"rook-ceph","Name":"rook-ceph.rbd.csi.ceph.com"}`; objects.CSIDriver.Annotations[layout.OwnerRefAnnotation] != want {
		t.Errorf("annotation %s, want %s", objects.CSIDriver.Annotations[layout.OwnerRefAnnotation], want)
	}
}
