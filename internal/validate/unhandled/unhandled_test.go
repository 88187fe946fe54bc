package unhandled

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

var negativeInterval = &metav1.Duration{Duration: -1}

// Each case changes an empty spec so that Fields must report exactly the field at path.
var unsupportedFields = []struct {
	path            string
	blocksBootstrap bool
	set             func(*cephv1.ClusterSpec)
}{
	{path: "spec.mon.floatingMon", blocksBootstrap: true, set: func(s *cephv1.ClusterSpec) {
		s.Mon.FloatingMon = &cephv1.FloatingMonSpec{Name: "c", ConfigMapName: "m"}
	}},
	{path: "spec.monitoring.externalMgrEndpoints", set: func(s *cephv1.ClusterSpec) {
		s.Monitoring.ExternalMgrEndpoints = []corev1.EndpointAddress{{IP: "192.0.2.1"}}
	}},
	{path: "spec.storage.nodes[1].volumeClaimTemplates", set: func(s *cephv1.ClusterSpec) {
		s.Storage.Nodes = []cephv1.Node{{Name: "a"}, {Name: "b", VolumeClaimTemplates: make([]cephv1.VolumeClaimTemplate, 1)}}
	}},
	{path: "spec.storage.volumeClaimTemplates", set: func(s *cephv1.ClusterSpec) {
		s.Storage.VolumeClaimTemplates = make([]cephv1.VolumeClaimTemplate, 1)
	}},
	{path: "spec.storage.storageClassDeviceSets[0].config", set: func(s *cephv1.ClusterSpec) {
		s.Storage.StorageClassDeviceSets = []cephv1.StorageClassDeviceSet{{Config: map[string]string{"osdsPerDevice": "2"}}}
	}},
	{path: "spec.storage.store.type", set: func(s *cephv1.ClusterSpec) {
		s.Storage.Store.Type = string(cephv1.StoreTypeBlueStoreRDR)
	}},
	{path: "spec.security.kms", set: func(s *cephv1.ClusterSpec) {
		s.Security.KeyManagementService.ConnectionDetails = map[string]string{"KMS_PROVIDER": "vault"}
	}},
	{path: "spec.mon.count", set: func(s *cephv1.ClusterSpec) {
		s.Mon.Count = 4
	}},
	{path: "spec.healthCheck.daemonHealth.mon.timeout", set: func(s *cephv1.ClusterSpec) {
		s.HealthCheck.DaemonHealth.Monitor.Timeout = "600"
	}},
	{path: "spec.healthCheck.daemonHealth.status.interval", set: func(s *cephv1.ClusterSpec) {
		s.HealthCheck.DaemonHealth.Status.Interval = negativeInterval
	}},
	{path: "spec.healthCheck.daemonHealth.mon.interval", set: func(s *cephv1.ClusterSpec) {
		s.HealthCheck.DaemonHealth.Monitor.Interval = negativeInterval
	}},
	{path: "spec.healthCheck.daemonHealth.osd.interval", set: func(s *cephv1.ClusterSpec) {
		s.HealthCheck.DaemonHealth.ObjectStorageDaemon.Interval = negativeInterval
	}},
	{path: "spec.monitoring.interval", set: func(s *cephv1.ClusterSpec) {
		s.Monitoring.Interval = negativeInterval
	}},
	{path: "spec.crashCollector.daysToRetain", set: func(s *cephv1.ClusterSpec) {
		s.CrashCollector.DaysToRetain = MaxCrashDays + 1
	}},
	{path: "spec.mgr.modules[0]", set: func(s *cephv1.ClusterSpec) {
		s.Mgr.Modules = []cephv1.Module{{Name: "rook", Enabled: true}}
	}},
	{path: "spec.dashboard.sslCertificateRef", set: func(s *cephv1.ClusterSpec) {
		s.Dashboard = cephv1.DashboardSpec{Enabled: true, SSL: new(false), SSLCertificateRef: "tls"}
	}},
	{path: "spec.mgr.modules[0]", set: func(s *cephv1.ClusterSpec) {
		s.Mgr.Modules = []cephv1.Module{{Name: "dashboard", Enabled: true}}
	}},
	{path: "spec.mgr.modules[0]", set: func(s *cephv1.ClusterSpec) {
		s.Mgr.Modules = []cephv1.Module{{Name: "prometheus"}}
	}},
	{path: "spec.mgr.modules[0]", set: func(s *cephv1.ClusterSpec) {
		s.Mgr.Modules = []cephv1.Module{{Name: "crash"}}
	}},
	{path: "spec.csi.cephfs.kernelMountOptions", set: func(s *cephv1.ClusterSpec) {
		s.CSI.CephFS.KernelMountOptions = "noatime,ms_mode=secure"
	}},
	{path: "spec.storage.config[journalSizeMB]", set: func(s *cephv1.ClusterSpec) {
		s.Storage.Config = map[string]string{"journalSizeMB": "1024"}
	}},
	{path: "spec.security.keyRotation", set: func(s *cephv1.ClusterSpec) {
		s.Security.KeyRotation.Enabled = true
	}},
}

func TestUnsupportedFieldsAreReported(t *testing.T) {
	for _, c := range unsupportedFields {
		var spec cephv1.ClusterSpec
		c.set(&spec)
		got := Fields(&spec)
		if len(got) != 1 || got[0].Path != c.path || got[0].Bootstrapping != c.blocksBootstrap || got[0].Instead == "" {
			t.Errorf("Fields = %+v, want only %s, with an explanation and Bootstrapping = %v", got, c.path, c.blocksBootstrap)
		}
		if (Blocking(&spec) != nil) != c.blocksBootstrap {
			t.Errorf("%s: Blocking = %v, want a field: %v", c.path, Blocking(&spec), c.blocksBootstrap)
		}
	}
	if got := Fields(&cephv1.ClusterSpec{}); got != nil {
		t.Errorf("Fields of an empty spec = %+v, want nil", got)
	}
}

func TestPathOfAnImageScheduleIsReported(t *testing.T) {
	schedules := []cephv1.SnapshotScheduleSpec{{Interval: "1h"}, {Interval: "1d", Path: "/"}}
	pool, namespace := &cephv1.CephBlockPool{}, &cephv1.CephBlockPoolRadosNamespace{}
	pool.Spec.Mirroring.SnapshotSchedules = schedules
	namespace.Spec.Mirroring = &cephv1.RadosNamespaceMirroring{SnapshotSchedules: schedules}

	for _, obj := range []any{pool, namespace} {
		if got := OfChild(obj); len(got) != 1 || got[0].Path != "spec.mirroring.snapshotSchedules[1].path" {
			t.Errorf("OfChild(%T) = %v, want only the path of the second schedule", obj, got)
		}
	}
}

func TestInvalidIntervalIsReportedForEveryKind(t *testing.T) {
	pool, filesystem := &cephv1.CephBlockPool{}, &cephv1.CephFilesystem{}
	pool.Spec.StatusCheck.Mirror.Interval = negativeInterval
	filesystem.Spec.StatusCheck.Mirror.Interval = negativeInterval

	for _, obj := range []any{pool, filesystem} {
		if got := OfChild(obj); len(got) != 1 || got[0].Path != "spec.statusCheck.mirror.interval" {
			t.Errorf("OfChild(%T) = %v, want only spec.statusCheck.mirror.interval", obj, got)
		}
	}

	var external cephv1.ClusterSpec
	external.Monitoring.Interval = negativeInterval
	if got := External(&external); len(got) != 1 || got[0] != "spec.monitoring.interval" {
		t.Errorf("External = %v, want only spec.monitoring.interval", got)
	}
}

// The report must name the RGW option to set instead. A case without want has nothing to report.
func TestVaultSettingsThatGatewaysLackAreReported(t *testing.T) {
	for _, c := range []struct{ engine, key, value, want string }{
		{engine: "kv", key: "VAULT_NAMESPACE", value: "team", want: "rgw_crypt_sse_s3_vault_namespace"},
		{engine: "transit", key: "VAULT_BACKEND_PATH", value: "rook", want: "rgw_crypt_sse_s3_vault_prefix"},
		{engine: "transit", key: "VAULT_BACKEND_PATH", value: "transit/"},
		{engine: "kv", key: "VAULT_BACKEND_PATH", value: "rook"},
	} {
		store := &cephv1.CephObjectStore{}
		store.Spec.Security = &cephv1.ObjectStoreSecuritySpec{}
		store.Spec.Security.ServerSideEncryptionS3.ConnectionDetails = map[string]string{"VAULT_SECRET_ENGINE": c.engine, c.key: c.value}
		if got := Join(OfChild(store)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s=%s with the engine %s is reported as %q, want %q in it (no report if empty)", c.key, c.value, c.engine, got, c.want)
		}
	}
}
