package unhandled

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

var negative = &metav1.Duration{Duration: -1}

var cases = []struct {
	path        string
	addBlocking bool
	set         func(*cephv1.ClusterSpec)
}{
	{"spec.mon.floatingMon", true, func(s *cephv1.ClusterSpec) {
		s.Mon.FloatingMon = &cephv1.FloatingMonSpec{Name: "c", ConfigMapName: "m"}
	}},
	{"spec.monitoring.externalMgrEndpoints", false, func(s *cephv1.ClusterSpec) {
		s.Monitoring.ExternalMgrEndpoints = []corev1.EndpointAddress{{IP: "192.0.2.1"}}
	}},
	{"spec.storage.nodes[1].volumeClaimTemplates", false, func(s *cephv1.ClusterSpec) {
		s.Storage.Nodes = []cephv1.Node{{Name: "a"}, {Name: "b", Selection: cephv1.Selection{VolumeClaimTemplates: make([]cephv1.VolumeClaimTemplate, 1)}}}
	}},
	{"spec.storage.volumeClaimTemplates", false, func(s *cephv1.ClusterSpec) { s.Storage.VolumeClaimTemplates = make([]cephv1.VolumeClaimTemplate, 1) }},
	{"spec.storage.storageClassDeviceSets[0].config", false, func(s *cephv1.ClusterSpec) {
		s.Storage.StorageClassDeviceSets = []cephv1.StorageClassDeviceSet{{Config: map[string]string{"osdsPerDevice": "2"}}}
	}},
	{"spec.storage.store.type", false, func(s *cephv1.ClusterSpec) { s.Storage.Store.Type = string(cephv1.StoreTypeBlueStoreRDR) }},
	{"spec.security.kms", false, func(s *cephv1.ClusterSpec) {
		s.Security.KeyManagementService.ConnectionDetails = map[string]string{"KMS_PROVIDER": "vault"}
	}},
	{"spec.mon.count", false, func(s *cephv1.ClusterSpec) { s.Mon.Count = 4 }},
	{"spec.healthCheck.daemonHealth.mon.timeout", false, func(s *cephv1.ClusterSpec) { s.HealthCheck.DaemonHealth.Monitor.Timeout = "600" }},
	{"spec.healthCheck.daemonHealth.status.interval", false, func(s *cephv1.ClusterSpec) { s.HealthCheck.DaemonHealth.Status.Interval = negative }},
	{"spec.healthCheck.daemonHealth.mon.interval", false, func(s *cephv1.ClusterSpec) { s.HealthCheck.DaemonHealth.Monitor.Interval = negative }},
	{"spec.healthCheck.daemonHealth.osd.interval", false, func(s *cephv1.ClusterSpec) { s.HealthCheck.DaemonHealth.ObjectStorageDaemon.Interval = negative }},
	{"spec.monitoring.interval", false, func(s *cephv1.ClusterSpec) { s.Monitoring.Interval = negative }},
	{"spec.crashCollector.daysToRetain", false, func(s *cephv1.ClusterSpec) { s.CrashCollector.DaysToRetain = MaxCrashDays + 1 }},
	{"spec.mgr.modules[0]", false, func(s *cephv1.ClusterSpec) { s.Mgr.Modules = []cephv1.Module{{Name: "rook", Enabled: true}} }},
	{"spec.dashboard.sslCertificateRef", false, func(s *cephv1.ClusterSpec) {
		s.Dashboard = cephv1.DashboardSpec{Enabled: true, SSLCertificateRef: "tls"}
	}},
	{"spec.mgr.modules[0]", false, func(s *cephv1.ClusterSpec) { s.Mgr.Modules = []cephv1.Module{{Name: "dashboard", Enabled: true}} }},
	{"spec.mgr.modules[0]", false, func(s *cephv1.ClusterSpec) { s.Mgr.Modules = []cephv1.Module{{Name: "prometheus"}} }},
	{"spec.mgr.modules[0]", false, func(s *cephv1.ClusterSpec) { s.Mgr.Modules = []cephv1.Module{{Name: "crash"}} }},
	{"spec.csi.cephfs.kernelMountOptions", false, func(s *cephv1.ClusterSpec) { s.CSI.CephFS.KernelMountOptions = "noatime,ms_mode=secure" }},
	{"spec.storage.config[journalSizeMB]", false, func(s *cephv1.ClusterSpec) { s.Storage.Config = map[string]string{"journalSizeMB": "1024"} }},
	{"spec.security.keyRotation", false, func(s *cephv1.ClusterSpec) { s.Security.KeyRotation.Enabled = true }},
}

func TestUnsupportedFieldsAreReported(t *testing.T) {
	for _, c := range cases {
		var spec cephv1.ClusterSpec
		c.set(&spec)
		got := Fields(&spec)
		if len(got) != 1 || got[0].Path != c.path || got[0].Bootstrapping != c.addBlocking || got[0].Instead == "" {
			t.Errorf("%s: got %+v", c.path, got)
		}
		if (Blocking(&spec) != nil) != c.addBlocking {
			t.Errorf("%s: blocking %v", c.path, Blocking(&spec))
		}
	}
	if got := Fields(&cephv1.ClusterSpec{}); got != nil {
		t.Errorf("nothing is set: %+v", got)
	}
}

func TestPathOfAnImageScheduleIsReported(t *testing.T) {
	schedules := []cephv1.SnapshotScheduleSpec{{Interval: "1h"}, {Interval: "1d", Path: "/"}}
	pool, namespace := &cephv1.CephBlockPool{}, &cephv1.CephBlockPoolRadosNamespace{}
	pool.Spec.Mirroring.SnapshotSchedules, namespace.Spec.Mirroring = schedules, &cephv1.RadosNamespaceMirroring{SnapshotSchedules: schedules}
	for _, obj := range []any{pool, namespace} {
		if got := OfChild(obj); len(got) != 1 || got[0].Path != "spec.mirroring.snapshotSchedules[1].path" {
			t.Errorf("%T: %v", obj, got)
		}
	}
}

func TestInvalidIntervalIsReportedForEveryKind(t *testing.T) {
	pool, filesystem := &cephv1.CephBlockPool{}, &cephv1.CephFilesystem{}
	pool.Spec.StatusCheck.Mirror.Interval, filesystem.Spec.StatusCheck.Mirror.Interval = negative, negative
	for _, obj := range []any{pool, filesystem} {
		if got := OfChild(obj); len(got) != 1 || got[0].Path != "spec.statusCheck.mirror.interval" {
			t.Errorf("%T: %v", obj, got)
		}
	}
	var external cephv1.ClusterSpec
	external.Monitoring.Interval = negative
	if got := External(&external); len(got) != 1 || got[0] != "spec.monitoring.interval" {
		t.Errorf("external cluster: %v", got)
	}
}

func TestVaultSettingsThatGatewaysLackAreReported(t *testing.T) {
	for _, c := range []struct{ engine, key, value, want string }{
		{"kv", "VAULT_NAMESPACE", "team", "rgw_crypt_sse_s3_vault_namespace"},
		{"transit", "VAULT_BACKEND_PATH", "rook", "rgw_crypt_sse_s3_vault_prefix"},
		{"transit", "VAULT_BACKEND_PATH", "transit/", ""},
		{"kv", "VAULT_BACKEND_PATH", "rook", ""},
	} {
		store := &cephv1.CephObjectStore{}
		store.Spec.Security = &cephv1.ObjectStoreSecuritySpec{}
		store.Spec.Security.ServerSideEncryptionS3.ConnectionDetails = map[string]string{"VAULT_SECRET_ENGINE": c.engine, c.key: c.value}
		if got := Join(OfChild(store)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
