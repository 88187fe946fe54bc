package replace

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// refusedRequests returns invalid requests by refusal reason.
func refusedRequests() map[string][]func(*check.Request) {
	metadata := func(more func(*check.Request)) func(*check.Request) {
		return func(r *check.Request) {
			r.Metadata, r.Value = true, spec.MetadataConfirmation(5)
			more(r)
		}
	}
	return map[string][]func(*check.Request){
		"WrongConfirmation":   {func(r *check.Request) { r.Value = "yes" }, metadata(func(r *check.Request) { r.Value = "yes" })},
		"ConflictingRequests": {metadata(func(r *check.Request) { r.Both = true })},
		"NotMigratable": {func(r *check.Request) {
			r.Operation, r.Confirmed, r.MigrationBlocker = spec.Migrate, true, "a partition"
		}},
		"NoSuchOSD":        {func(r *check.Request) { r.Exists = false }},
		"AlreadyDestroyed": {func(r *check.Request) { r.Destroyed = true }},
		"OnPVC":            {func(r *check.Request) { r.PVC = "data-0" }},
		"InvalidDeviceSet": {func(r *check.Request) { r.PVC, r.Record.Volumes = "data-0", &wire.Volumes{Set: "deleted"} }},
		"ConflictingSetting": {
			func(r *check.Request) { r.Spec.RemoveOSDsIfOutAndSafeToRemove = true },
			func(r *check.Request) { r.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true },
		},
		"UnderMaintenance": {func(r *check.Request) { r.Copies = []string{"Deployment x-maintenance"} }},
		"DiskUnknown":      {func(r *check.Request) { r.Record = nil }, metadata(func(r *check.Request) { r.Unrecorded = []int{9} })},
		"SharedDisk": {
			func(r *check.Request) { r.Others[1].Data.Serial, r.Requested = "HDD5", nil },
			metadata(func(r *check.Request) { r.Requested = nil }),
			func(r *check.Request) { r.Others[1].DB.Serial = "HDD5" },
			metadata(func(r *check.Request) { r.Busy = map[int]string{6: "fenced"} }),
		},
		"NoMetadataDevice":     {metadata(func(r *check.Request) { r.Record.DB = nil })},
		"MultipleDevices":      {metadata(func(r *check.Request) { r.Others[1].DB.Serial = "FAST2" })},
		"NotOnLVM":             {metadata(func(r *check.Request) { r.Others[1].Mode = "raw" })},
		"NoDatabase":           {metadata(func(r *check.Request) { r.Others[1].WAL, r.Others[1].DB = r.Others[1].DB, nil })},
		"InsufficientCapacity": {func(r *check.Request) { r.Room, r.Hint = "only 2 are left", "add a host" }, metadata(func(r *check.Request) { r.Room = "only 2 are left" })},
	}
}

func refusable() check.Request {
	osd := func(id int, uuid, data string) wire.OSD {
		return wire.OSD{ID: id, UUID: uuid, Mode: "lvm", Data: wire.Part{Path: "/dev/d/" + uuid, Serial: data, VG: "vg-" + data, LV: "block", LVUUID: "lv-" + uuid, Size: 1 << 40},
			DB: &wire.Part{Path: "/dev/f/" + uuid, Serial: "FAST", VG: "vg-FAST", LV: "db-" + uuid, LVUUID: "db-" + uuid, Size: 1 << 30}}
	}
	rec := osd(5, "u5", "HDD5")
	return check.Request{ID: 5, Value: spec.Confirmation(5), Exists: true, Spec: &cephv1.ClusterSpec{}, Record: &rec,
		Others: []wire.OSD{osd(5, "u5", "HDD5"), osd(6, "u6", "HDD6")}, Requested: map[int]bool{6: true}}
}

// Every refusal emits one Warning each on the CephCluster and the Deployment, and stays in the
// condition while it applies.
func TestEveryRefusalIsReported(t *testing.T) {
	if refusal := check.Check(refusable()); refusal != nil {
		t.Fatalf("what holds is refused: %+v", refusal)
	}
	all := refusedRequests()
	source := ""
	for _, file := range []string{"check.go", "set.go", "capacity.go"} {
		b, err := os.ReadFile(filepath.Join("..", "..", "internal", "controller", "osd", "replace", "check", file))
		if err != nil {
			t.Fatal(err)
		}
		source += string(b)
	}
	reasons := regexp.MustCompile(`refuse\("([A-Za-z]+)"`).FindAllStringSubmatch(source, -1)
	if len(reasons) < 15 {
		t.Errorf("only %d refusals are in the source", len(reasons))
	}
	for _, r := range reasons {
		if len(all[r[1]]) == 0 {
			t.Errorf("no request here is refused by %s", r[1])
		}
	}
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}}
	for reason, changes := range all {
		for i, change := range changes {
			req := refusable()
			change(&req)
			refusal := check.Check(req)
			if refusal == nil || refusal.Reason != reason {
				t.Errorf("%s %d: %+v", reason, i, refusal)
				continue
			}
			d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(5)}}
			s := plan.State{ID: 5, Requested: true, Answered: true, Refusal: refusal}
			p := replace.Effect(cl, observe.Observed{Deployment: d, State: s}, plan.Next(s))
			expectWarnings(t, reason, d, p.Events, refusal.Message)
			s.RefusedText = p.Do[0].(kit.Patch).To.GetAnnotations()[names.ReplaceRefusedAnnotation]
			a := plan.Next(s)
			if a.Kind != plan.Wait || a.Phase != cephv1.OSDReplacementRefused || a.Reason != reason {
				t.Errorf("%s: when it was reported: %+v", reason, a)
			}
			later := (&replace.Overview{}).Plan(cl, replace.OverviewState{Entries: []replace.Entry{{State: s, Action: a, Deployment: d}}})
			expectCondition(t, reason, later, refusal.Message)
			if len(later.Events) > 0 {
				t.Errorf("%s: reported again: %+v", reason, later.Events)
			}
		}
	}
}

// A do-not-reconcile Deployment is not modified, but the refusal is still reported once each time
// the label is set.
func TestFencedRequestIsReported(t *testing.T) {
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}}
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(5)}}
	s := plan.State{ID: 5, Requested: true, Answered: true, Fenced: true}
	observed := replace.OverviewState{Entries: []replace.Entry{{State: s, Action: plan.Next(s), Deployment: d}}}
	ctl := &replace.Overview{}
	p := ctl.Plan(cl, observed)
	expectWarnings(t, "Fenced", d, p.Events, "do-not-reconcile")
	expectCondition(t, "Fenced", p, "do-not-reconcile")
	if len(p.Do)+len(p.Apply)+len(p.Create)+len(p.Delete) > 0 {
		t.Errorf("something is written: %+v", p)
	}
	cl.Status = p.Status.(*cephv1.CephCluster).Status
	if again := ctl.Plan(cl, observed); len(again.Events) > 0 {
		t.Errorf("reported again: %+v", again.Events)
	}
	s.Fenced = false
	s.Unchecked = "Ceph is asked"
	observed.Entries[0] = replace.Entry{State: s, Action: plan.Next(s), Deployment: d}
	cl.Status = ctl.Plan(cl, observed).Status.(*cephv1.CephCluster).Status
	s.Fenced = true
	observed.Entries[0] = replace.Entry{State: s, Action: plan.Next(s), Deployment: d}
	expectWarnings(t, "Fenced again", d, ctl.Plan(cl, observed).Events, "do-not-reconcile")
}

// expectWarnings asserts one Warning each on the CephCluster and the Deployment.
func expectWarnings(t *testing.T, reason string, d *appsv1.Deployment, events []kit.Event, wantText string) {
	t.Helper()
	on := map[bool]int{}
	for _, e := range events {
		if !e.Warning || e.Reason != "OSDReplaceRefused" || !strings.Contains(e.Message, wantText) || e.Object != nil && e.Object != kit.Object(d) {
			t.Errorf("%s: %+v", reason, e)
		}
		on[e.Object != nil]++
	}
	if on[true] != 1 || on[false] != 1 {
		t.Errorf("%s: %d events on the CephCluster, %d on the Deployment", reason, on[false], on[true])
	}
}

func expectCondition(t *testing.T, reason string, p kit.Plan, wantText string) {
	t.Helper()
	for _, c := range p.Conditions {
		if c.Type == names.ConditionOSDReplacement && c.Status == metav1.ConditionFalse && c.Reason == "Refused" && strings.Contains(c.Message, wantText) {
			return
		}
	}
	t.Errorf("%s: no condition says %q: %+v", reason, wantText, p.Conditions)
}
