package v1

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestSchemeRegistersEveryKind(t *testing.T) {
	s := runtime.NewScheme()
	if err := AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{
		"CephCluster", "CephBlockPool", "CephBlockPoolRadosNamespace", "CephFilesystem", "CephFilesystemSubVolumeGroup",
		"CephFilesystemMirror", "CephRBDMirror", "CephNFS", "CephNVMeOFGateway", "CephClient", "CephObjectStore",
		"CephObjectRealm", "CephObjectZoneGroup", "CephObjectZone", "CephObjectStoreUser", "CephObjectStoreAccount",
		"CephBucketTopic", "CephBucketNotification", "CephCOSIDriver",
	} {
		if !s.Recognizes(SchemeGroupVersion.WithKind(kind)) || !s.Recognizes(SchemeGroupVersion.WithKind(kind+"List")) {
			t.Errorf("%s or its list is not in the scheme", kind)
		}
	}
}

func TestMonSpec(t *testing.T) {
	zoned := MonSpec{Zones: []MonZoneSpec{{Name: "a"}, {Name: "b", VolumeClaimTemplate: &VolumeClaimTemplate{}}}}
	stretched := MonSpec{
		Count:              5,
		FailureDomainLabel: "other",
		Zones:              []MonZoneSpec{{Name: "x"}},
		StretchCluster: &StretchClusterSpec{
			FailureDomainLabel: "example.net/hall",
			Zones:              []MonZoneSpec{{Name: "a"}, {Name: "c", Arbiter: true}, {Name: "b"}},
		},
	}

	for _, tc := range []struct {
		title       string
		mon         MonSpec
		wantCount   int
		wantZones   int
		wantLabel   string
		wantArbiter string
	}{
		{title: "an empty spec has three mons", wantCount: 3, wantLabel: corev1.LabelTopologyZone},
		{title: "an explicit count", mon: MonSpec{Count: 1}, wantCount: 1, wantLabel: corev1.LabelTopologyZone},
		{title: "zones without a stretch cluster", mon: zoned, wantCount: 3, wantZones: 2, wantLabel: corev1.LabelTopologyZone},
		{title: "a stretch cluster overrides zones and label", mon: stretched, wantCount: 5, wantZones: 3, wantLabel: "example.net/hall", wantArbiter: "c"},
	} {
		if got := tc.mon.EffectiveCount(); got != tc.wantCount {
			t.Errorf("%s: EffectiveCount = %d, want %d", tc.title, got, tc.wantCount)
		}
		if got := len(tc.mon.EffectiveZones()); got != tc.wantZones {
			t.Errorf("%s: EffectiveZones has %d zones, want %d", tc.title, got, tc.wantZones)
		}
		if got := tc.mon.EffectiveFailureDomainLabel(); got != tc.wantLabel {
			t.Errorf("%s: EffectiveFailureDomainLabel = %s, want %s", tc.title, got, tc.wantLabel)
		}
		if got := tc.mon.ArbiterZone(); got != tc.wantArbiter {
			t.Errorf("%s: ArbiterZone = %q, want %q", tc.title, got, tc.wantArbiter)
		}
	}
}

// Zone a has its own PVC template. The mons of zone b, and those without a zone, use the shared template.
func TestMonVolumeClaimTemplates(t *testing.T) {
	own := &VolumeClaimTemplate{Name: "own"}
	shared := &VolumeClaimTemplate{Name: "shared"}
	mon := MonSpec{VolumeClaimTemplate: shared, Zones: []MonZoneSpec{{Name: "a", VolumeClaimTemplate: own}, {Name: "b"}}}

	for zone, want := range map[string]*VolumeClaimTemplate{"a": own, "b": shared, "": shared} {
		if got := mon.ClaimFor(zone); got != want {
			t.Errorf("ClaimFor(%q) = %+v, want the template %q", zone, got, want.Name)
		}
	}

	if got := (*VolumeClaimTemplate)(nil).ToPVC(); got != nil {
		t.Errorf("ToPVC of a nil template = %+v, want nil", got)
	}
	if got := own.ToPVC().Name; got != "own" {
		t.Errorf("ToPVC gives the name %q, want the template's name %q", got, "own")
	}
}

func TestDevicePath(t *testing.T) {
	for _, tc := range []struct {
		device Device
		want   string
	}{
		{device: Device{Name: "sdb"}, want: "/dev/sdb"},
		{device: Device{Name: "/dev/sdb"}, want: "/dev/sdb"},
		{device: Device{Name: "a", FullPath: "/dev/disk/by-id/x"}, want: "/dev/disk/by-id/x"},
		{device: Device{}, want: ""},
	} {
		if got := tc.device.Path(); got != tc.want {
			t.Errorf("Path of %+v = %q, want %q", tc.device, got, tc.want)
		}
	}
}

func TestDurations(t *testing.T) {
	// These fields have the type Duration, but hold a plain number of minutes.
	if got := (&ClusterSpec{}).EffectiveOSDWait(); got != 10*time.Minute {
		t.Errorf("EffectiveOSDWait of an empty spec = %v, want 10 minutes", got)
	}
	if got := (&ClusterSpec{WaitTimeoutForHealthyOSDInMinutes: 5}).EffectiveOSDWait(); got != 5*time.Minute {
		t.Errorf("EffectiveOSDWait of 5 = %v, want 5 minutes", got)
	}
	if got := (DisruptionManagementSpec{OSDMaintenanceTimeout: 45}).EffectiveOSDMaintenanceTimeout(); got != 45*time.Minute {
		t.Errorf("EffectiveOSDMaintenanceTimeout of 45 = %v, want 45 minutes", got)
	}

	// A health check with an unset or invalid value gets the caller's default.
	const defaultTimeout = time.Hour
	for _, tc := range []struct {
		timeout   string
		want      time.Duration
		wantValid bool
	}{
		{timeout: "", want: defaultTimeout, wantValid: true},
		{timeout: "0", want: 0, wantValid: true},
		{timeout: "0s", want: 0, wantValid: true},
		{timeout: "5m", want: 5 * time.Minute, wantValid: true},
		{timeout: "soon", want: defaultTimeout, wantValid: false},
		{timeout: "-5m", want: defaultTimeout, wantValid: false},
	} {
		got, valid := HealthCheckSpec{Timeout: tc.timeout}.EffectiveTimeout(defaultTimeout)
		if got != tc.want || valid != tc.wantValid {
			t.Errorf("EffectiveTimeout of %q = %v, %v, want %v, %v", tc.timeout, got, valid, tc.want, tc.wantValid)
		}
	}
	if got := (HealthCheckSpec{Interval: &metav1.Duration{Duration: -1}}).EffectiveInterval(time.Minute); got != time.Minute {
		t.Errorf("EffectiveInterval of a negative interval = %v, want the default of one minute", got)
	}
}

func TestNetworkSpec(t *testing.T) {
	// traits holds the results of the predicates of a NetworkSpec.
	type traits struct{ Host, Multus, Msgr2, Encrypted, Compressed bool }

	for _, tc := range []struct {
		title   string
		network NetworkSpec
		want    traits
	}{
		{title: "an empty spec uses the pod network"},
		{title: "provider host", network: NetworkSpec{Provider: "host"}, want: traits{Host: true}},
		{title: "the legacy field hostNetwork", network: NetworkSpec{HostNetwork: true}, want: traits{Host: true}},
		{title: "a provider overrides hostNetwork", network: NetworkSpec{HostNetwork: true, Provider: "multus"}, want: traits{Multus: true}},
		{
			title:   "encryption implies msgr2",
			network: NetworkSpec{Connections: &ConnectionsSpec{Encryption: &EncryptionSpec{Enabled: true}}},
			want:    traits{Msgr2: true, Encrypted: true},
		},
		{
			title:   "compression implies msgr2",
			network: NetworkSpec{Connections: &ConnectionsSpec{Compression: &CompressionSpec{Enabled: true}}},
			want:    traits{Msgr2: true, Compressed: true},
		},
		{title: "requireMsgr2 alone", network: NetworkSpec{Connections: &ConnectionsSpec{RequireMsgr2: true}}, want: traits{Msgr2: true}},
		{title: "encryption is present but not enabled", network: NetworkSpec{Connections: &ConnectionsSpec{Encryption: &EncryptionSpec{}}}},
	} {
		got := traits{
			Host:       tc.network.IsHost(),
			Multus:     tc.network.IsMultus(),
			Msgr2:      tc.network.RequiresMsgr2(),
			Encrypted:  tc.network.IsEncrypted(),
			Compressed: tc.network.IsCompressed(),
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tc.title, diff)
		}
	}
}

// A daemon gets the settings under the key "all", with those under its own key on top.
func TestPerDaemon(t *testing.T) {
	placement := PlacementSpec{
		KeyAll: {
			NodeAffinity:              &corev1.NodeAffinity{},
			Tolerations:               []corev1.Toleration{{Key: "all"}},
			TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{MaxSkew: 1}},
		},
		KeyOSD: {PodAntiAffinity: &corev1.PodAntiAffinity{}, Tolerations: []corev1.Toleration{{Key: "osd"}}},
	}
	osd := placement.ForDaemon(KeyOSD)
	if osd.NodeAffinity == nil || osd.PodAntiAffinity == nil || len(osd.Tolerations) != 2 || len(osd.TopologySpreadConstraints) != 1 {
		t.Errorf("placement of OSDs = %+v, want both affinities, both tolerations and the spread constraint", osd)
	}
	if got := placement[KeyAll].Tolerations; len(got) != 1 {
		t.Errorf("after ForDaemon, the spec has the tolerations %+v for all, want its one toleration unchanged", got)
	}

	labels := LabelsSpec{KeyAll: {"a": "1", "b": "1"}, KeyMon: {"b": "2"}}
	if diff := cmp.Diff(Labels{"a": "1", "b": "2"}, labels.ForDaemon(KeyMon)); diff != "" {
		t.Errorf("labels of mons (-want +got):\n%s", diff)
	}
	if got := labels.ForDaemon(KeyOSD); got["b"] != "1" {
		t.Errorf("labels of OSDs = %v, want b=1 from the key all", got)
	}
	if got := (LabelsSpec{}).ForDaemon(KeyMon); got != nil {
		t.Errorf("labels from an empty spec = %v, want nil", got)
	}

	classes := PriorityClassNamesSpec{KeyAll: "low", KeyMon: "high"}
	for daemon, want := range map[KeyType]string{KeyMon: "high", KeyOSD: "low"} {
		if got := classes.ForDaemon(daemon); got != want {
			t.Errorf("priority class of %s = %q, want %q", daemon, got, want)
		}
	}
}

func TestPorts(t *testing.T) {
	for dashboard, want := range map[DashboardSpec]int{
		{}:                8443,
		{SSL: new(false)}: 7000,
		{SSL: new(true)}:  8443,
		{Port: 9}:         9,
	} {
		if got := dashboard.EffectivePort(); got != want {
			t.Errorf("EffectivePort of %+v = %d, want %d", dashboard, got, want)
		}
	}

	type metricsPorts struct{ externalMgr, exporter int }
	for _, tc := range []struct {
		title string
		spec  MonitoringSpec
		want  metricsPorts
	}{
		{title: "default ports", want: metricsPorts{externalMgr: 9283, exporter: 9926}},
		{
			title: "explicit ports",
			spec:  MonitoringSpec{ExternalMgrPrometheusPort: 2, Exporter: &CephExporterSpec{Port: new(int32(3))}},
			want:  metricsPorts{externalMgr: 2, exporter: 3},
		},
	} {
		got := metricsPorts{externalMgr: tc.spec.EffectiveExternalPort(), exporter: int(tc.spec.EffectiveExporterPort())}
		if got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.title, got, tc.want)
		}
	}
}

func TestLogPeriodicity(t *testing.T) {
	for given, want := range map[string]string{"": "daily", "1d": "daily", "24h": "daily", "1h": "hourly", "weekly": "weekly"} {
		if got := (LogCollectorSpec{Periodicity: given}).EffectivePeriodicity(); got != want {
			t.Errorf("EffectivePeriodicity of %q = %q, want %q", given, got, want)
		}
	}
}

func TestConditions(t *testing.T) {
	list := []Condition{{Type: ConditionReady, Status: corev1.ConditionFalse}}
	if IsConditionTrue(list, ConditionReady) {
		t.Error("IsConditionTrue = true for a false condition")
	}
	list[0].Status = corev1.ConditionTrue
	if !IsConditionTrue(list, ConditionReady) {
		t.Error("IsConditionTrue = false for a true condition")
	}
	if got := FindCondition(list, ConditionDeleting); got != nil {
		t.Errorf("FindCondition = %+v for an absent type, want nil", got)
	}
}

func TestRotationWanted(t *testing.T) {
	for _, tc := range []struct {
		title  string
		policy CephxKeyRotationPolicy
		// desired is the key generation in the spec, and current the one in the status.
		desired, current uint32
		want             bool
	}{
		{title: "an empty spec"},
		{title: "no policy", desired: 2, current: 1},
		{title: "rotation is disabled", policy: "Disabled", desired: 2, current: 1},
		{title: "the key is behind the spec", policy: "KeyGeneration", desired: 2, current: 1, want: true},
		{title: "the key matches the spec", policy: "KeyGeneration", desired: 2, current: 2},
		{title: "the key is ahead of the spec", policy: "KeyGeneration", desired: 2, current: 3},
	} {
		config := CephxConfig{KeyRotationPolicy: tc.policy, KeyGeneration: tc.desired}
		if got := config.RotationWanted(CephxStatus{KeyGeneration: tc.current}); got != tc.want {
			t.Errorf("%s: RotationWanted = %v, want %v", tc.title, got, tc.want)
		}
	}
}
