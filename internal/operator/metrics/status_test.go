package metrics

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// conditions parses "type/status/reason ...". Each began at second 100 and last changed at 200.
func conditions(text string) (list []cephv1.Condition) {
	for c := range strings.FieldsSeq(text) {
		f := strings.Split(c, "/")
		list = append(list, cephv1.Condition{
			Type: cephv1.ConditionType(f[0]), Status: corev1.ConditionStatus(f[1]), Reason: cephv1.ConditionReason(f[2]),
			LastTransitionTime: metav1.Unix(100, 0), LastHeartbeatTime: metav1.Unix(200, 0),
		})
	}
	return list
}

func TestStates(t *testing.T) {
	for _, c := range []struct {
		conditions, wantState string
		// wantProgress is the second in which a rollout last advanced, or 0 if none is under way.
		wantProgress int64
	}{
		{conditions: "", wantState: progressing},
		{conditions: "Ready/True/x", wantState: ready},
		{conditions: "Ready/True/x DeletionIsBlocked/True/x", wantState: blocked},
		{conditions: "Ready/True/x OperatorConflict/True/NewerState", wantState: blocked},
		{conditions: "Ready/True/x MirroringReady/True/x", wantState: ready},
		{conditions: "Ready/True/x MirroringReady/False/SyncFailed", wantState: blocked},
		{conditions: "Ready/True/x CertificateExpiring/True/CertificateExpiresSoon", wantState: blocked},
		{conditions: "Ready/False/x Progressing/True/x", wantState: progressing},
		{conditions: "Ready/False/x Progressing/False/Stalled", wantState: blocked},
		{conditions: "Ready/False/ReconcileFailed Progressing/True/x", wantState: blocked},
		{conditions: "Ready/False/UpgradeOrder Progressing/False/Stalled", wantState: progressing},
		{conditions: "Ready/False/DaemonNotRecovered Progressing/False/x", wantState: progressing, wantProgress: 100},
	} {
		state, _ := stateOf(&cephv1.CephFilesystem{}, conditions(c.conditions))
		at, _ := rolloutProgress(resultsOf(&cephv1.CephFilesystem{}, conditions(c.conditions)))
		if state != c.wantState || max(at.Unix(), 0) != c.wantProgress {
			t.Errorf("%q: the state is %s with progress at %v, want %s and second %d", c.conditions, state, at, c.wantState, c.wantProgress)
		}
	}
}

// components parses "name/reason ...". Each began to wait at second 100 and last changed at 200.
func components(text string) map[string]cephv1.ComponentStatus {
	all := map[string]cephv1.ComponentStatus{}
	for c := range strings.FieldsSeq(text) {
		name, reason, _ := strings.Cut(c, "/")
		all[name] = cephv1.ComponentStatus{State: cephv1.ComponentWaiting, Reason: reason, Since: metav1.Unix(100, 0), Updated: metav1.Unix(200, 0)}
	}
	return all
}

func TestRolloutProgressOfACluster(t *testing.T) {
	for text, want := range map[string]int64{"disruption/PGsNotClean": 0, "osd/OSDNotOkToStop": 100, "mgr/RollingOut osd/PGsNotClean": 200} {
		cluster := &cephv1.CephCluster{Status: cephv1.ClusterStatus{Components: components(text)}}
		if at, _ := rolloutProgress(resultsOf(cluster, nil)); max(at.Unix(), 0) != want {
			t.Errorf("%s: the last progress was at %v, want second %d", text, at, want)
		}
	}
}

func TestCephHealth(t *testing.T) {
	for _, c := range []struct{ health, code, message, conditions, want string }{
		{health: "HEALTH_OK", want: "ok"},
		{health: "HEALTH_OK", conditions: "MgrUnresponsive/True/x", want: "unknown"},
		{health: "HEALTH_UNKNOWN", want: "unknown"},
		{health: "", want: "unknown"},
		{health: "HEALTH_WARN", code: "OSDMAP_FLAGS", message: "noout flag(s) set", want: "warning"},
		{health: "HEALTH_WARN", code: "OSDMAP_FLAGS", message: "pauserd,pausewr flag(s) set", want: "problem"},
		{health: "HEALTH_WARN", code: "PG_AVAILABILITY", want: "problem"},
		{health: "HEALTH_ERR", code: "NEW_IN_CEPH_99", want: "problem"},
	} {
		cluster := &cephv1.CephCluster{}
		cluster.Status.Conditions = conditions(c.conditions)
		cluster.Status.CephStatus = &cephv1.CephStatus{Health: c.health}
		if c.code != "" {
			cluster.Status.CephStatus.Details = map[string]cephv1.CephHealthMessage{c.code: {Severity: c.health, Message: c.message}}
		}
		if got := cephHealth(cluster); got != c.want {
			t.Errorf("%+v: cephHealth = %q, want %q", c, got, c.want)
		}
	}
}

func TestConditionsOfEveryKind(t *testing.T) {
	scheme := runtime.NewScheme()
	must(t, cephv1.AddToScheme(scheme))
	for gvk := range scheme.AllKnownTypes() {
		created, err := scheme.New(gvk)
		must(t, err)
		if obj, ok := created.(kit.Object); ok {
			before := conditionsOf(obj)
			must(t, json.Unmarshal([]byte(`{"status":{"conditions":[{"type":"Ready"}]}}`), obj))
			if after := conditionsOf(obj); len(before) != 0 || len(after) != 1 {
				t.Errorf("%s: %v without a status, %v with one; want no condition and one", gvk.Kind, before, after)
			}
		}
	}
}

// TestCollect scrapes a CephCluster with many problems at once, and two zones that are not in sync. Only the zone that is
// behind needs attention, and not the one that is in its initial sync.
func TestCollect(t *testing.T) {
	scheme := runtime.NewScheme()
	must(t, cephv1.AddToScheme(scheme))
	must(t, corev1.AddToScheme(scheme))
	store, err := kittest.NewStore(scheme)
	must(t, err)

	cluster := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	cluster.Spec.Backup = &cephv1.BackupSpec{SecretName: "s3"}
	notOfCeph := &corev1.ConfigMap{ObjectMeta: cluster.ObjectMeta}
	must(t, store.Client().Create(t.Context(), notOfCeph))
	must(t, store.Client().Create(t.Context(), cluster))
	cluster.Status.Conditions = conditions("Ready/False/InvalidSpec Degraded/True/PodNotRunning")
	cluster.Status.Components = components("osd/DaemonNotRecovered")
	cluster.Status.CephStorage = &cephv1.CephStorage{Replacements: []cephv1.OSDReplacement{
		{ID: 1, Node: "n", Phase: cephv1.OSDReplacementReadyForSwap, Disk: &cephv1.OSDDisk{Serial: "S"}},
		{ID: 2, Node: "n", Phase: "Draining", Operation: "Remove"},
	}}
	cluster.Status.DiskHealth.Failing = []cephv1.FailingDisk{
		{OSDs: []int{3, 4}, Node: "n", Serial: "S", Slot: "ata-2"},
		// These two disks have the same labels, and must give one series.
		{OSDs: []int{5}},
		{OSDs: []int{5}, MetadataDevice: true},
	}
	cluster.Status.LostNodes = []cephv1.LostNode{{Name: "a", State: cephv1.NodeLost}, {Name: "b", State: cephv1.NodeFenced}}
	must(t, store.Client().Status().Update(t.Context(), cluster))

	for name, synced := range map[string]string{"new": "InitialSync", "slow": "Behind"} {
		zone := &cephv1.CephObjectZone{Namespace: "ns", Name: name}
		must(t, store.Client().Create(t.Context(), zone))
		zone.Status = &cephv1.Status{Conditions: conditions("Ready/True/x Synced/False/" + synced)}
		zone.Status.Conditions[1].LastHeartbeatTime = metav1.Now()
		must(t, store.Client().Status().Update(t.Context(), zone))
	}

	// NewStatus must ignore the duplicate and the ConfigMap.
	status, err := NewStatus(store.Client(), []kit.Object{cluster, cluster, notOfCeph, &cephv1.CephObjectZone{}}, func() int64 { return 1024 })
	must(t, err)
	registry := prometheus.NewPedanticRegistry()
	must(t, registry.Register(status))
	families, err := registry.Gather()
	must(t, err)

	var got string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			got += "\n" + family.GetName()
			for _, l := range m.GetLabel() {
				got += " " + l.GetName() + "=" + l.GetValue()
			}
			got += fmt.Sprint(" ", m.GetGauge().GetValue())
		}
	}
	const want = `
castellan_backup_stale cluster_namespace=ns name=c 1
castellan_ceph_health cluster_namespace=ns name=c state=unknown 1
castellan_cluster_degraded cluster_namespace=ns name=c reason=PodNotRunning 1
castellan_disk_failing ceph_daemon=osd.3 cluster_namespace=ns hostname=n name=c serial=S slot=ata-2 1
castellan_disk_failing ceph_daemon=osd.4 cluster_namespace=ns hostname=n name=c serial=S slot=ata-2 1
castellan_disk_failing ceph_daemon=osd.5 cluster_namespace=ns hostname= name=c serial= slot= 1
castellan_lost_node cluster_namespace=ns name=c node=a state=Lost 1
castellan_lost_node cluster_namespace=ns name=c node=b state=Fenced 1
castellan_mirror_unprotected cluster_namespace=ns kind=CephObjectZone name=slow reason=Behind 1
castellan_operator_memory_wanted_bytes cluster_namespace=ns name=c 1024
castellan_osd_operation ceph_daemon=osd.1 cluster_namespace=ns hostname=n name=c operation=Replace phase=ReadyForSwap serial=S 1
castellan_osd_operation ceph_daemon=osd.2 cluster_namespace=ns hostname=n name=c operation=Remove phase=Draining serial= 1
castellan_resource_blocked cluster_namespace=ns kind=CephCluster name=c reason=InvalidSpec 1
castellan_resource_blocked cluster_namespace=ns kind=CephObjectZone name=slow reason=Behind 1
castellan_resources cluster_namespace=ns kind=CephCluster state=blocked 1
castellan_resources cluster_namespace=ns kind=CephCluster state=progressing 0
castellan_resources cluster_namespace=ns kind=CephCluster state=ready 0
castellan_resources cluster_namespace=ns kind=CephObjectZone state=blocked 1
castellan_resources cluster_namespace=ns kind=CephObjectZone state=progressing 0
castellan_resources cluster_namespace=ns kind=CephObjectZone state=ready 1
castellan_rollout_last_progress_timestamp_seconds cluster_namespace=ns kind=CephCluster name=c reason=DaemonNotRecovered 100`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("series (-want +got):\n%s", diff)
	}
}

func TestBackupOfAnUnreadableClusterIsStale(t *testing.T) {
	cluster := &cephv1.CephCluster{}
	cluster.Status.Conditions = conditions("BackupCurrent/True/BackupWritten")
	if !backupIsCurrent(cluster) {
		t.Error("backupIsCurrent = false, want it to follow the condition")
	}

	cluster.Annotations = map[string]string{names.UnreadableAnnotation: "spec.mon.count is invalid"}
	if backupIsCurrent(cluster) {
		t.Error("backupIsCurrent = true, want false while no backup is written")
	}
}
