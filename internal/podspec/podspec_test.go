package podspec

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

var update = flag.Bool("update", false, "update the golden files")

func golden(t *testing.T, name string, got any) {
	t.Helper()
	out, err := yaml.Marshal(got)
	if err != nil {
		t.Fatal(err)
	}

	file := filepath.Join("testdata", name+".yaml")
	if *update {
		if err := os.WriteFile(file, out, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v (run with -update to write it)", err)
	}
	if diff := cmp.Diff(string(want), string(out)); diff != "" {
		t.Errorf("%s (-want +got; run with -update if it is meant):\n%s", file, diff)
	}
}

func cluster() Cluster {
	return Cluster{
		Namespace: "rook-ceph", Name: "my-cluster", FSID: "e9e2a1c4-0000-4000-8000-000000000001", DataDir: "/var/lib/rook",
		CephImage: "quay.io/ceph/ceph:v20.2.4", NodeImage: "example.com/castellan:v1",
		PullPolicy: corev1.PullIfNotPresent, OwnPullPolicy: corev1.PullIfNotPresent,
		CephVersion: "20.2.4-0", OperatorVersion: "v1", OperatorNamespace: "rook-system", UnreachableSeconds: 5,
		Owner: metav1.OwnerReference{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "my-cluster", UID: "1"},
	}
}

func mgr() Daemon {
	return Daemon{
		Type: names.Mgr, ID: "a", Name: "rook-ceph-mgr-a",
		Keyring: "rook-ceph-mgr-a-keyring", KeyringVersion: "42",
	}
}

// pod assembles a pod the way a daemon's package does.
func pod(c Cluster, d Daemon, u User) corev1.PodSpec {
	startup, liveness := Probes(d, 60)
	p := corev1.PodSpec{
		InitContainers: []corev1.Container{CopyBin(c), Prepare(c, d, "chown-container-data-dir")},
		Containers: []corev1.Container{{
			Name: d.Type.Label(), Image: c.CephImage, ImagePullPolicy: c.PullPolicy,
			Command: []string{"ceph-" + d.Type.Label()}, Args: append(Flags(c, d), "--foreground"),
			Env: Env(c), VolumeMounts: Mounts(d), Resources: u.Resources, StartupProbe: startup, LivenessProbe: liveness, SecurityContext: DaemonSecurityContext(c),
		}},
		Volumes: Volumes(c, d),
	}

	Place(&p, u.Placement)
	AddUnreachableToleration(&p, c)
	return p
}

func TestDeploymentGolden(t *testing.T) {
	full := cluster()
	full.HostNetwork = true
	full.IPv6 = true
	full.CephUID = 167
	full.Connections = &Connections{Msgr2: true, Encryption: true}
	full.RevisionHistoryLimit = new(int32(3))
	full.LogCollector = &LogCollector{Periodicity: "daily", MaxSize: "500M", Resources: corev1.ResourceRequirements{
		Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("100Mi")},
	}}
	privileged := cluster()
	privileged.Privileged = true
	privileged.LogCollector = &LogCollector{Periodicity: "hourly"}

	for _, tc := range []struct {
		name    string
		cluster Cluster
		daemon  Daemon
		user    User
	}{
		{name: "plain", cluster: cluster(), daemon: mgr()},
		{
			name: "full", cluster: full,
			daemon: Daemon{
				Type: names.MDS, ID: "myfs-a", Name: "rook-ceph-mds-myfs-a", Keyring: "rook-ceph-mds-myfs-a-keyring", KeyringVersion: "7",
				PartOf: "myfs", Labels: map[string]string{"rook_file_system": "myfs", "app": "no"},
			},
			user: User{
				Placement: cephv1.Placement{
					NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
						MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "role", Operator: corev1.NodeSelectorOpIn, Values: []string{"storage"}}},
					}}}},
					Tolerations:               []corev1.Toleration{{Key: "storage", Operator: corev1.TolerationOpExists}},
					TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{MaxSkew: 1, TopologyKey: "topology.kubernetes.io/zone", WhenUnsatisfiable: corev1.ScheduleAnyway}},
				},
				Resources:     corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("4Gi")}},
				Labels:        cephv1.Labels{"team": "storage", "rook_cluster": "not-ours"},
				Annotations:   cephv1.Annotations{"note": "hello", KeyAnnotation: "not-ours"},
				PriorityClass: "system-cluster-critical",
			},
		},
		{
			name: "privileged", cluster: privileged,
			daemon: Daemon{
				Type: names.Mon, ID: "b", Name: "rook-ceph-mon-b", Keyring: "rook-ceph-mons-keyring", DataSubPath: "data",
				Data: &corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "rook-ceph-mon-b"}},
			},
		},
		{
			name: "stateless", cluster: cluster(),
			daemon: Daemon{
				Type: names.RGW, ID: "my-store", Name: "rook-ceph-rgw-my-store-a", Keyring: "rook-ceph-rgw-my-store-a-keyring",
				Stateless: true, LogName: "ceph-client.rgw.my.store.a.log",
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			golden(t, tc.name, Deployment(tc.cluster, tc.daemon, pod(tc.cluster, tc.daemon, tc.user), tc.user))
		})
	}
}

// The same values give the same object: a difference would restart daemons.
func TestDeploymentIsStable(t *testing.T) {
	c := cluster()
	d := mgr()
	u := User{Labels: cephv1.Labels{"a": "1", "b": "2", "c": "3"}, Annotations: cephv1.Annotations{"d": "4", "e": "5"}}
	first := Deployment(c, d, pod(c, d, u), u)

	for range 20 {
		if diff := cmp.Diff(first, Deployment(c, d, pod(c, d, u), u)); diff != "" {
			t.Fatalf("two builds differ:\n%s", diff)
		}
	}
}

// A selector cannot be changed, so nothing that a user or an upgrade may change
// has a place in it.
func TestSelectorHasOnlyImmutableLabels(t *testing.T) {
	c := cluster()
	d := mgr()
	want := map[string]string{"app": "rook-ceph-mgr", "rook_cluster": "rook-ceph", "mgr": "a", "ceph_daemon_id": "a"}
	changed := c
	changed.CephVersion = "21.2.0-0"
	changed.OperatorVersion = "v2"
	changed.OperatorNamespace = "elsewhere"
	changed.Name = "other"
	d.Labels = map[string]string{"more": "labels"}
	u := User{Labels: cephv1.Labels{"app": "mine", "ceph_daemon_id": "z", "new": "label"}}
	dep := Deployment(changed, d, pod(changed, d, u), u)
	if diff := cmp.Diff(want, dep.Spec.Selector.MatchLabels); diff != "" {
		t.Errorf("selector (-want +got):\n%s", diff)
	}

	for k, v := range want {
		if got := dep.Spec.Template.Labels[k]; got != v {
			t.Errorf("pods have %s=%q, the selector wants %q", k, got, v)
		}
	}

	for _, k := range []string{"rook-version", "ceph-version"} {
		if _, ok := dep.Spec.Template.Labels[k]; ok {
			t.Errorf("label %s on pods would restart them at every upgrade of the operator", k)
		}
		if _, ok := dep.Labels[k]; !ok {
			t.Errorf("the Deployment lacks label %s", k)
		}
	}
}

// Built pods run no shell or Python, drop all unlisted capabilities, and mount no token.
func TestLeastPrivilege(t *testing.T) {
	c := cluster()
	c.LogCollector = &LogCollector{Periodicity: "daily"}

	for _, uid := range []int64{0, 167} {
		c.CephUID = uid
		dep := Deployment(c, mgr(), pod(c, mgr(), User{}), User{})
		spec := dep.Spec.Template.Spec
		if spec.AutomountServiceAccountToken == nil || *spec.AutomountServiceAccountToken {
			t.Error("the pod gets an API token")
		}

		allowed := map[corev1.Capability]bool{"CHOWN": true, "DAC_OVERRIDE": true, "FOWNER": true, "SETGID": true, "SETUID": true}
		for _, container := range append(spec.InitContainers, spec.Containers...) {
			commandLines := [][]string{container.Command, container.Args}
			for _, p := range []*corev1.Probe{container.StartupProbe, container.LivenessProbe, container.ReadinessProbe} {
				if p != nil && p.Exec != nil {
					commandLines = append(commandLines, p.Exec.Command)
				}
			}
			for _, words := range commandLines {
				for i, word := range words {
					// The ceph command is a Python program.
					shell := word == "sh" || word == "bash" || word == "ceph" || word == "-c" || strings.ContainsAny(word, ";|&`\n")
					program := filepath.Base(word)
					startsInterpreter := i == 0 && (program == "sh" || program == "bash" || program == "ceph" || program == "env")
					if shell || startsInterpreter {
						t.Errorf("%s: found %q in %q, want no shell and no Python", container.Name, word, words)
					}
				}
			}
			security := container.SecurityContext
			if security == nil || security.Capabilities == nil || !cmp.Equal(security.Capabilities.Drop, []corev1.Capability{"ALL"}) ||
				security.AllowPrivilegeEscalation == nil || *security.AllowPrivilegeEscalation || security.SeccompProfile == nil {
				t.Errorf("%s: security context = %+v, want all capabilities dropped, no privilege escalation and a seccomp profile", container.Name, security)
				continue
			}
			for _, capability := range security.Capabilities.Add {
				if !allowed[capability] {
					t.Errorf("%s: has the capability %s, which is not allowed", container.Name, capability)
				}
			}
			runsAsCeph := uid != 0 && (container.Name == "mgr" || container.Name == "log-collector")
			if runsAsCeph && (security.RunAsNonRoot == nil || !*security.RunAsNonRoot || *security.RunAsUser != uid || len(security.Capabilities.Add) > 0) {
				t.Errorf("%s: should run as user %d without capabilities, got %+v", container.Name, uid, security)
			}
		}
	}
}

func TestBindFlags(t *testing.T) {
	for _, tc := range []struct {
		ipv6, dualStack bool
		want            []string
	}{
		{},
		{ipv6: true, want: []string{"--ms-bind-ipv4=false", "--ms-bind-ipv6=true"}},
		{dualStack: true, want: []string{"--ms-bind-ipv4=true", "--ms-bind-ipv6=true"}},
		{ipv6: true, dualStack: true, want: []string{"--ms-bind-ipv4=true", "--ms-bind-ipv6=true"}},
	} {
		c := Cluster{IPv6: tc.ipv6, DualStack: tc.dualStack}
		if diff := cmp.Diff(tc.want, BindFlags(c)); diff != "" {
			t.Errorf("IPv6 %v, dual stack %v (-want +got):\n%s", tc.ipv6, tc.dualStack, diff)
		}
	}
}

func TestOverride(t *testing.T) {
	defaultProbe := &corev1.Probe{
		Exec:          &corev1.ExecAction{Command: []string{Bin, "probe", "mgr", "a"}},
		PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 3,
	}

	tcp := corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{}}

	for _, tc := range []struct {
		name         string
		defaultProbe *corev1.Probe
		spec         *cephv1.ProbeSpec
		want         *corev1.Probe
	}{
		{name: "unset", defaultProbe: defaultProbe, want: defaultProbe},
		{name: "an empty spec", defaultProbe: defaultProbe, spec: &cephv1.ProbeSpec{}, want: defaultProbe},
		{name: "disabled", defaultProbe: defaultProbe, spec: &cephv1.ProbeSpec{Disabled: true}, want: nil},
		{
			name:         "disabled wins over timings",
			defaultProbe: defaultProbe,
			spec:         &cephv1.ProbeSpec{Disabled: true, Probe: &corev1.Probe{PeriodSeconds: 1}},
			want:         nil,
		},
		{
			name:         "the user's timings apply",
			defaultProbe: defaultProbe,
			spec:         &cephv1.ProbeSpec{Probe: &corev1.Probe{PeriodSeconds: 30, InitialDelaySeconds: 9}},
			want:         &corev1.Probe{ProbeHandler: defaultProbe.ProbeHandler, PeriodSeconds: 30, TimeoutSeconds: 5, FailureThreshold: 3, InitialDelaySeconds: 9},
		},
		{name: "the user's handler is ignored", defaultProbe: defaultProbe, spec: &cephv1.ProbeSpec{Probe: &corev1.Probe{ProbeHandler: tcp}}, want: defaultProbe},
	} {
		t.Run(tc.name, func(t *testing.T) {
			before := tc.spec.DeepCopy()
			if diff := cmp.Diff(tc.want, Override(tc.defaultProbe, tc.spec)); diff != "" {
				t.Errorf("Override (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(before, tc.spec); diff != "" {
				t.Errorf("the spec was changed:\n%s", diff)
			}
		})
	}
}

func TestProbesAllowTheStartupAskedFor(t *testing.T) {
	for _, seconds := range []int32{1, 60, 7200} {
		startup, liveness := Probes(mgr(), seconds)

		// Otherwise the kubelet probes immediately, before any daemon can be up.
		if startup.InitialDelaySeconds < 1 {
			t.Error("the startup probe has no initial delay, want at least a second")
		}
		if got := startup.PeriodSeconds * startup.FailureThreshold; got < min(seconds, 2) || (seconds > 2 && got != seconds) {
			t.Errorf("the startup probe allows %d s, want %d s", got, seconds)
		}
		if startup.TimeoutSeconds < 1 || liveness.TimeoutSeconds < 1 {
			t.Error("a probe has no timeout, want one on both")
		}
	}
}

func TestAddUnreachableToleration(t *testing.T) {
	const key = "node.kubernetes.io/unreachable"
	ours := corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: new(int64(5))}
	longer := corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: new(int64(600))}
	other := corev1.Toleration{Key: "storage", Operator: corev1.TolerationOpExists}
	onlySchedule := corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule}
	everything := corev1.Toleration{Operator: corev1.TolerationOpExists}

	for _, tc := range []struct {
		name           string
		existing, want []corev1.Toleration
	}{
		{name: "none", want: []corev1.Toleration{ours}},
		{name: "another taint", existing: []corev1.Toleration{other}, want: []corev1.Toleration{other, ours}},
		{name: "the user's own time", existing: []corev1.Toleration{longer}, want: []corev1.Toleration{longer}},
		{name: "another effect", existing: []corev1.Toleration{onlySchedule}, want: []corev1.Toleration{onlySchedule, ours}},
		{name: "a toleration of every taint", existing: []corev1.Toleration{everything}, want: []corev1.Toleration{everything}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := corev1.PodSpec{Tolerations: tc.existing}
			AddUnreachableToleration(&p, cluster())
			if diff := cmp.Diff(tc.want, p.Tolerations); diff != "" {
				t.Errorf("tolerations (-want +got):\n%s", diff)
			}
		})
	}
}

// Placement is deep-copied, so changing the pod cannot modify the cached object.
func TestPlaceDoesNotShare(t *testing.T) {
	spec := cephv1.Placement{PodAntiAffinity: &corev1.PodAntiAffinity{}, Tolerations: make([]corev1.Toleration, 1, 8)}
	var p corev1.PodSpec
	Place(&p, spec)
	AddAntiAffinity(&p, map[string]string{"app": "rook-ceph-mon"}, corev1.LabelHostname, true)
	AddAntiAffinity(&p, map[string]string{"app": "rook-ceph-mon"}, corev1.LabelTopologyZone, false)
	AddUnreachableToleration(&p, cluster())
	if diff := cmp.Diff(cephv1.Placement{PodAntiAffinity: &corev1.PodAntiAffinity{}, Tolerations: make([]corev1.Toleration, 1)}, spec); diff != "" {
		t.Errorf("the spec was changed:\n%s", diff)
	}

	anti := p.Affinity.PodAntiAffinity
	if len(anti.RequiredDuringSchedulingIgnoredDuringExecution) != 1 || len(anti.PreferredDuringSchedulingIgnoredDuringExecution) != 1 {
		t.Errorf("anti-affinity = %+v, want one required and one preferred term", anti)
	}
}

func TestUsers(t *testing.T) {
	tolerate := func(key string) []corev1.Toleration { return []corev1.Toleration{{Key: key}} }
	memory := func(s string) corev1.ResourceRequirements {
		return corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(s)}}
	}

	spec := &cephv1.ClusterSpec{
		Placement:          cephv1.PlacementSpec{cephv1.KeyAll: {Tolerations: tolerate("all")}, cephv1.KeyMgr: {Tolerations: tolerate("mgr")}},
		Resources:          cephv1.ResourceSpec{"mgr": memory("1Gi")},
		Labels:             cephv1.LabelsSpec{cephv1.KeyAll: {"a": "all", "b": "all"}, cephv1.KeyMgr: {"b": "mgr"}},
		Annotations:        cephv1.AnnotationsSpec{cephv1.KeyAll: {"c": "all"}},
		PriorityClassNames: cephv1.PriorityClassNamesSpec{cephv1.KeyAll: "low", cephv1.KeyMgr: "high"},
	}
	if diff := cmp.Diff(User{
		Placement: cephv1.Placement{Tolerations: append(tolerate("all"), tolerate("mgr")...)}, Resources: memory("1Gi"),
		Labels: cephv1.Labels{"a": "all", "b": "mgr"}, Annotations: cephv1.Annotations{"c": "all"}, PriorityClass: "high",
	}, UserOf(spec, cephv1.KeyMgr, "mgr")); diff != "" {
		t.Errorf("UserOf (-want +got):\n%s", diff)
	}
}

func TestHostLabel(t *testing.T) {
	if got := HostLabel("node1.example.com"); got != "node1-example-com" {
		t.Errorf("HostLabel = %q, want node1-example-com", got)
	}
}
