package scan

import (
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// During a replacement, neither a device scan nor the pulled disk is a provisioning failure. Other
// problems on the node are reported as part of the replacement.
func TestReplacementIsNotProvisioningFailure(t *testing.T) {
	now := time.Unix(1790000000, 0)
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "i", Version: "20.2.4-0"}
	node := selection.Node{Name: "n1", Host: "n1", Index: -1}
	slot := wire.Pending{OSD: 3, UUID: "u3", Old: wire.Disk{Serial: "S1", ByID: "/dev/disk/by-id/ata-X_S1", ByPath: "/dev/disk/by-path/ata-1"}}
	observed := Observed{
		Now: now, HasBootstrapKey: true, Cluster: podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i"}, Resolved: selection.Result{Nodes: []selection.Node{node}},
		Jobs: map[string]*batchv1.Job{}, Reports: map[string]Report{}, DeviceHashes: map[string]string{}, Slots: map[string][]wire.Pending{"n1": {slot}},
	}
	plan := Plan(cl, observed)
	if len(plan.Create) != 1 || plan.Wait != nil || plan.Next == 0 {
		t.Fatalf("plan = %s, want a Job that scans for the new disk, a next reconcile and no wait", plan)
	}
	job, ok := plan.Create[0].(*batchv1.Job)
	if !ok {
		t.Fatalf("created a %T, want a Job", plan.Create[0])
	}

	// The scan completes, and reports that devices in the spec are missing.
	hash := job.Labels[names.RequestLabel]
	report := func(missing ...string) Report {
		return Report{State: "completed", Request: hash, Missing: missing}
	}
	for _, c := range []struct {
		name        string
		missing     []string
		wantMessage string
	}{
		{name: "the pulled disk by its id", missing: []string{"/dev/disk/by-id/ata-X_S1"}, wantMessage: ""},
		{name: "by another link with its serial", missing: []string{"/dev/disk/by-id/scsi-0_S1"}, wantMessage: ""},
		{name: "its slot", missing: []string{"/dev/disk/by-path/ata-1"}, wantMessage: ""},
		{
			name:        "another one",
			missing:     []string{"/dev/disk/by-path/ata-1", "/dev/disk/by-path/ata-2"},
			wantMessage: "has no device /dev/disk/by-path/ata-2",
		},
	} {
		observed.Reports["n1"] = report(c.missing...)
		plan := Plan(cl, observed)
		if c.wantMessage == "" && (plan.Wait != nil || len(plan.Create) > 0) {
			t.Errorf("%s: plan = %s, want no wait and no Job", c.name, plan)
		}
		if c.wantMessage != "" && (plan.Wait == nil || plan.Wait.Reason != "ReplacingDisks" || !strings.Contains(plan.Wait.Message, c.wantMessage) || !strings.Contains(plan.Wait.Message, "osd.3")) {
			t.Errorf("%s: plan = %s, want the wait ReplacingDisks with osd.3 and %q", c.name, plan, c.wantMessage)
		}
	}

	// Without a replacement, these are provisioning problems.
	observed.Slots = nil
	observed.Reports["n1"] = Report{}
	plan = Plan(cl, observed)
	if plan.Wait == nil || plan.Wait.Reason != "PreparingDisks" {
		t.Errorf("without a replacement: plan = %s, want the wait PreparingDisks", plan)
	}

	job, _ = plan.Create[0].(*batchv1.Job)
	observed.Reports["n1"] = Report{State: "completed", Request: job.Labels[names.RequestLabel], Missing: []string{"/dev/disk/by-id/ata-X_S1"}}
	if plan = Plan(cl, observed); plan.Wait == nil || plan.Wait.Reason != spec.ReasonDeviceMissing {
		t.Fatalf("without a replacement: plan = %s, want the wait DeviceMissing", plan)
	}
	rescan := "kubectl -n " + cl.Namespace + " annotate --overwrite cephcluster " + cl.Name + " " + names.RescanAnnotation + "="
	if !strings.Contains(plan.Wait.Hint(), rescan) || strings.Contains(plan.Wait.Message, names.RescanAnnotation) {
		t.Errorf("wait = %s, want the command %q in its hint and no remedy in its message", plan.Wait, rescan)
	}
}

// A replacement waits for a disk on a node that the spec does not select, because of a taint or because it is not listed.
func TestReplacementOnUnselectedNodeIsReported(t *testing.T) {
	nodes := []corev1.Node{{Name: "n1"}}
	nodes[0].Spec.Taints = []corev1.Taint{{Key: "t", Effect: corev1.TaintEffectPreferNoSchedule}}
	for allNodes, want := range map[bool]string{true: "PreferNoSchedule is not tolerated", false: "does not list it"} {
		cl := &cephv1.CephCluster{}
		cl.Spec.Storage.UseAllNodes = allNodes
		resolver := selection.NewResolver(&cl.Spec, nodes, "")
		if got := Unscanned(resolver, nodes, nil); len(got) > 0 {
			t.Errorf("Unscanned = %v without a replacement, want none", got)
		}
		observed := Observed{HasBootstrapKey: true, Slots: map[string][]wire.Pending{"n1": {{OSD: 3}}}}
		observed.Unscanned = Unscanned(resolver, nodes, observed.Slots)
		if got := Plan(cl, observed).Wait.Message; !strings.Contains(got, want) || !strings.Contains(got, "osd.3") {
			t.Errorf("message = %q, want osd.3 and %q", got, want)
		}
	}
}
