package status

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// essentialComponents are those that must have reported before a cluster is ready.
var essentialComponents = []string{"lifecycle", "mon", "mgr", "provisioning", "osd"}

// readyCluster returns a cluster whose components are all ready, and its observed state.
func readyCluster(t *testing.T) (*cephv1.CephCluster, Observed) {
	t.Helper()
	cl := &cephv1.CephCluster{Generation: 2}
	cl.Status.Components = map[string]cephv1.ComponentStatus{}
	for _, name := range essentialComponents {
		cl.Status.Components[name] = cephv1.ComponentStatus{State: cephv1.ComponentReady, ObservedGeneration: 2}
	}
	observed := Observed{Now: time.Unix(1790000000, 0), Reachable: true, Interval: time.Minute}
	observed.Health.Status = cephstatus.HealthOK
	observed.Versions = cephstatus.Versions{"mon": {"ceph version 20.2.4": 3}, "overall": {"ceph version 20.2.4": 3}}
	observed.Ceph.OSDMap.NumOSDs, observed.Ceph.OSDMap.NumUp, observed.Ceph.OSDMap.NumIn = 3, 3, 3
	observed.Ceph.PGMap.BytesTotal, observed.Ceph.PGMap.BytesUsed, observed.Ceph.PGMap.BytesAvail = 1000, 100, 900
	return cl, observed
}

// waiting returns the result of a component that waits at the generation of readyCluster.
func waiting(reason, message string) cephv1.ComponentStatus {
	return cephv1.ComponentStatus{State: cephv1.ComponentWaiting, ObservedGeneration: 2, Reason: reason, Message: message}
}

// outdate makes a component's result one of an earlier generation.
func outdate(cl *cephv1.CephCluster, name string) {
	c := cl.Status.Components[name]
	c.ObservedGeneration--
	cl.Status.Components[name] = c
}

// planned returns the object after a reconcile.
func planned(t *testing.T, cl *cephv1.CephCluster, observed Observed) *cephv1.CephCluster {
	t.Helper()
	next, ok := (&Controller{}).Plan(cl, observed).Status.(*cephv1.CephCluster)
	if !ok {
		t.Fatal("no status")
	}
	return next
}

// If the mons reject the operator's key, the message names the command that recovers it. A timeout must not suggest that command.
func TestRejectedKeyNamesTheRemedy(t *testing.T) {
	cl, observed := readyCluster(t)
	cl.Status.Components["mon"] = waiting("NoQuorum", "")
	observed.Reachable = false
	for cause, want := range map[error]bool{conn.ErrKeyRejected: true, context.DeadlineExceeded: false} {
		observed.LockedOut = access.Cluster{Object: cl}.LockedOut(&ceph.UnreachableError{Err: cause})
		if message := planned(t, cl, observed).Status.Message; strings.Contains(message, "mons recover-keys") != want {
			t.Errorf("%v: message %q, want the recovery command in it: %t", cause, message, want)
		}
	}
}

// The warning sets a condition without making the cluster unready. No warning removes the condition, by an empty status.
func TestMemoryWarningComesAndGoes(t *testing.T) {
	cl, observed := readyCluster(t)
	cl.Status.Conditions = append(cl.Status.Conditions, cephv1.Condition{Type: "OperatorMemoryLow", Status: "True"})
	for warning, status := range map[string]metav1.ConditionStatus{"set it to 768Mi": metav1.ConditionTrue, "": ""} {
		observed.MemoryWarning = nil
		if warning != "" {
			observed.MemoryWarning = &cephv1.Problem{Message: warning}
		}
		plan := (&Controller{}).Plan(cl, observed)
		if plan.Wait != nil || !slices.ContainsFunc(plan.Conditions, func(c kit.Condition) bool {
			return c.Type == "OperatorMemoryLow" && c.Status == status && c.Message == warning
		}) {
			t.Errorf("%q: wait %v, conditions %+v; want no wait and OperatorMemoryLow=%q", warning, plan.Wait, plan.Conditions, status)
		}
	}
}

// The status is unchanged by time and by a usage change below 1%, but a larger change is recorded.
func TestTimestampAloneCausesNoWrite(t *testing.T) {
	cl, observed := readyCluster(t)
	first := planned(t, cl, observed)

	observed.Now = observed.Now.Add(time.Hour)
	observed.Ceph.PGMap.BytesUsed += 5 // below 1% of the 1000 bytes
	second := planned(t, first, observed)
	if diff := cmp.Diff(first.Status, second.Status); diff != "" {
		t.Errorf("nothing has happened, and the status changes:\n%s", diff)
	}

	observed.Ceph.PGMap.BytesUsed += 50
	if third := planned(t, second, observed); third.Status.CephStatus.LastChecked == second.Status.CephStatus.LastChecked || third.Status.CephStatus.Capacity.UsedBytes != 155 {
		t.Errorf("status = %+v, want 155 used bytes and a new lastChecked", third.Status.CephStatus)
	}
}

// Ceph does not signal that a warning has cleared. With a fixed interval, a new cluster would show
// as degraded for a minute after it was clean.
func TestUnhealthyClusterIsPolledSooner(t *testing.T) {
	cl, observed := readyCluster(t)
	next := func() time.Duration { return (&Controller{}).Plan(cl, observed).Next }
	if got := next(); got != time.Minute {
		t.Errorf("HEALTH_OK is polled after %s, want a minute", got)
	}

	observed.Interval = 3 * time.Minute // the operator's settings
	if got := next(); got != observed.Interval {
		t.Errorf("HEALTH_OK is polled after %s, want the configured %s", got, observed.Interval)
	}

	observed.Interval = time.Minute
	observed.Health.Status = cephstatus.HealthWarn
	cl = planned(t, cl, observed)
	since := observed.Now
	for _, c := range []struct{ age, want time.Duration }{
		{age: 0, want: 2 * time.Second},
		{age: 32 * time.Second, want: 2 * time.Second},
		{age: 4 * time.Minute, want: 15 * time.Second},
		{age: time.Hour, want: time.Minute},
		{age: 30 * 24 * time.Hour, want: time.Minute},
	} {
		observed.Now = since.Add(c.age)
		if got := next(); got != c.want {
			t.Errorf("HEALTH_WARN for %s is polled after %s, want %s", c.age, got, c.want)
		}
	}

	cl.Spec.HealthCheck.DaemonHealth.Status.Interval = &metav1.Duration{Duration: 10 * time.Second}
	if got := next(); got != 10*time.Second {
		t.Errorf("requeued after %s, want the spec's 10 s", got)
	}

	cl.Status.CephStatus.LastChanged = "yesterday"
	if got := next(); got != 10*time.Second {
		t.Errorf("with an invalid timestamp, requeued after %s, want 10 s", got)
	}
}

// The cluster is ready only if every essential component is ready at the current generation, Ceph answers, and an OSD is up.
func TestReadyRequiresAllSubjects(t *testing.T) {
	cl, observed := readyCluster(t)
	if plan := (&Controller{}).Plan(cl, observed); plan.Wait != nil {
		t.Errorf("wait = %+v, want none for a healthy cluster", plan.Wait)
	}

	for _, name := range essentialComponents {
		late := cl.DeepCopy()
		outdate(late, name)
		if plan := (&Controller{}).Plan(late, observed); plan.Wait == nil {
			t.Errorf("%s reports an older generation, and the cluster is ready", name)
		}

		delete(late.Status.Components, name)
		if plan := (&Controller{}).Plan(late, observed); plan.Wait == nil {
			t.Errorf("%s has not reported, and the cluster is ready", name)
		}

		late.Status.Components[name] = waiting("R", "osd.3 is in the way")
		plan := (&Controller{}).Plan(late, observed)
		next := planned(t, late, observed)
		if plan.Wait == nil || plan.Wait.Message != "osd.3 is in the way" || len(next.Status.BlockedBy) != 1 {
			t.Errorf("with %s unready: wait %+v, blockedBy %+v; want its message and one blocker", name, plan.Wait, next.Status.BlockedBy)
		}
	}

	for _, change := range []func(*Observed){
		func(s *Observed) { s.Reachable, s.Unreachable = false, "timeout" },
		func(s *Observed) { s.Ceph.OSDMap.NumOSDs = 0 },
		func(s *Observed) { s.Ceph.OSDMap.NumUp = 0 },
	} {
		bad := observed
		change(&bad)
		if plan := (&Controller{}).Plan(cl, bad); plan.Wait == nil {
			t.Errorf("ready with reachable=%t and OSDs %+v, want a wait", bad.Reachable, bad.Ceph.OSDMap)
		}
	}
}

// Fields without effect are reported by name. Only one that is refused degrades the cluster.
func TestUnsupportedFieldsAreReported(t *testing.T) {
	for spec, want := range map[string]struct{ ignored, degraded string }{
		"{}": {},
		"storage: {store: {type: bluestore-rdr}}": {ignored: "spec.storage.store.type: "},
		"placement: {osds: {}}":                   {ignored: "spec.placement[osds]"},
		"mon: {floatingMon: {name: c}}":           {ignored: "spec.mon.floatingMon", degraded: "spec.mon.floatingMon"},
		// These have been in the values of Rook's chart or in its cluster.yaml.
		"mgr: {modules: [{name: pg_autoscaler, enabled: true}, {name: rook, enabled: true}]}": {ignored: "spec.mgr.modules[1]"},
		"storage: {config: {journalSizeMB: '1024'}}":                                          {ignored: "spec.storage.config[journalSizeMB]"},
		"annotations: {clusterMetadata: {a: b}}":                                              {},
		"{mgr: {modules: [{name: rook, settings: {}}]}, resources: {mgr-sidecar: {}, cleanup: {}, exporter: {}, logcollector: {}}, " +
			"security: {keyRotation: {enabled: false}, kms: {}}, storage: {store: {}, migration: {}}, network: {multiClusterService: {}}}": {},
	} {
		cl, observed := readyCluster(t)
		if err := yaml.UnmarshalStrict([]byte(spec), &cl.Spec); err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		for _, c := range (&Controller{}).Plan(cl, observed).Conditions {
			if c.Status == metav1.ConditionTrue {
				got[c.Type] = c.Message
			}
		}
		for condition, text := range map[string]string{"SettingsIgnored": want.ignored, "Degraded": want.degraded} {
			if !strings.Contains(got[condition], text) || (got[condition] == "") != (text == "") {
				t.Errorf("%s: %s is %q, want %q", spec, condition, got[condition], text)
			}
		}
	}
}

// Store types are counted even if the mgr reports no device classes, which keep their previous
// value.
func TestStorage(t *testing.T) {
	cl, observed := readyCluster(t)
	observed.DeviceClasses = []string{"hdd", "ssd"}
	want := &cephv1.CephStorage{
		DeviceClasses: []cephv1.DeviceClasses{{Name: "hdd"}, {Name: "ssd"}}, OSD: cephv1.OSDStatus{StoreType: map[string]int{"bluestore": 3}},
	}
	cl = planned(t, cl, observed)
	if diff := cmp.Diff(want, cl.Status.CephStorage); diff != "" {
		t.Error(diff)
	}

	observed.DeviceClasses, observed.Ceph.OSDMap.NumOSDs = nil, 4
	want.OSD.StoreType["bluestore"] = 4
	if diff := cmp.Diff(want, planned(t, cl, observed).Status.CephStorage); diff != "" {
		t.Error(diff)
	}
}

// kubectl shows the first entry, so it should name the blocking component.
func TestBlockedByNamesComponent(t *testing.T) {
	cl, _ := readyCluster(t)
	for name, object := range map[string]string{"mon": "", "osd": "osd.5", "csi": "osd", "config": "osd.5"} {
		c := waiting("R", "")
		c.Object = object
		cl.Status.Components[name] = c
	}

	var got []string
	for _, b := range blockers(cl, reportsOf(cl).components) {
		got = append(got, b.Subject)
	}
	// The list is keyed by subject, so entries must be unique.
	if diff := cmp.Diff([]string{"mon", "osd.5", "csi", "config"}, got); diff != "" {
		t.Error(diff)
	}
}

// A missing device is reported but does not block readiness; pending OSDs do.
func TestAMissingDeviceIsNamedAndTheClusterReady(t *testing.T) {
	cl, observed := readyCluster(t)
	const wantText = "n1: spec.storage.nodes[0].devices: the node has no device /dev/nowhere"
	for _, reason := range []string{spec.ReasonNodeUnavailable, spec.ReasonDeviceMissing} {
		cl.Status.Components["provisioning"] = waiting(reason, wantText)
		plan := (&Controller{}).Plan(cl, observed)
		next := planned(t, cl, observed)
		if plan.Wait != nil || !strings.Contains(next.Status.Message, wantText) || len(next.Status.BlockedBy) != 1 || next.Status.BlockedBy[0].Message != wantText {
			t.Errorf("%s: wait %+v, message %q, blockedBy %+v; want no wait, and the device named in both", reason, plan.Wait, next.Status.Message, next.Status.BlockedBy)
		}
	}

	// Any further problem makes the cluster unready.
	type cluster = cephv1.CephCluster
	for what, change := range map[string]func(*cluster, *Observed){
		"no OSD exists":                      func(_ *cluster, s *Observed) { s.Ceph.OSDMap.NumOSDs = 0 },
		"the report is about an older spec":  func(cl *cluster, _ *Observed) { outdate(cl, "provisioning") },
		"provisioning has another problem":   func(cl *cluster, _ *Observed) { cl.Status.Components["provisioning"] = waiting("StorageProblem", "") },
		"an OSD is not up":                   func(cl *cluster, _ *Observed) { cl.Status.Components["osd"] = waiting("OSDsNotUp", "") },
		"another component gives the reason": func(cl *cluster, _ *Observed) { cl.Status.Components["osd"] = waiting(spec.ReasonDeviceMissing, "") },
	} {
		changed, bad := cl.DeepCopy(), observed
		change(changed, &bad)
		if plan := (&Controller{}).Plan(changed, bad); plan.Wait == nil {
			t.Errorf("%s: the cluster is ready, want a wait", what)
		}
	}
}
