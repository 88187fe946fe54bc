package observe

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The node's report determines whether the OSD is verified and whether the failure is final.
func TestReportInterpretation(t *testing.T) {
	for _, c := range []struct {
		name          string
		report        wire.Replaced
		savedVerified string
		wantVerified  bool
		wantFinal     bool
	}{
		{name: "no report", report: wire.Replaced{}},
		{name: "done", report: wire.Replaced{UUID: "v5", Result: wire.Done}, wantVerified: true},
		{name: "done, another uuid", report: wire.Replaced{UUID: "w5", Result: wire.Done}},
		{
			name:          "saved as verified, and the report is that of another OSD",
			report:        wire.Replaced{OSD: 6, OldUUID: "u6", Result: wire.Done, UUID: "v6"},
			savedVerified: "v5",
			wantVerified:  true,
		},
		{name: "another uuid is saved as verified", report: wire.Replaced{}, savedVerified: "w5"},
		{
			name:         "only a sibling has changed",
			report:       wire.Replaced{Result: wire.Failed, Reason: wire.SiblingChanged, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantVerified: true,
			wantFinal:    true,
		},
		{
			name:      "mkfs has failed, and the id is claimed",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.PrepareFailed, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantFinal: true,
		},
		{
			name:      "mkfs has failed, and the id is gone",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.PrepareFailed, Slot: wire.SlotGone},
			wantFinal: true,
		},
		{
			name:      "not verified",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.NotVerified, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantFinal: true,
		},
		{
			name:      "Ceph does not answer any more",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.PrepareFailed, Slot: wire.SlotUnknown},
			wantFinal: true,
		},
		{
			name:   "the node could not read its disks afterwards",
			report: wire.Replaced{Result: wire.Failed, Reason: wire.NodeUnreadable, Slot: wire.SlotNew, SlotUUID: "v5"},
		},
		{
			name:      "refused before anything was changed",
			report:    wire.Replaced{Result: wire.Refused, Reason: wire.DiskIOError, Slot: wire.SlotDestroyed},
			wantFinal: true,
		},
		{
			name:   "claimed by an attempt without a report",
			report: wire.Replaced{Result: wire.Refused, Reason: wire.OSDIDClaimed, Slot: wire.SlotNew, SlotUUID: "v5"},
		},
	} {
		// A report is about the current attempt of osd.5, unless the case says otherwise.
		if c.report.OSD == 0 && c.report.Result != "" {
			c.report.OSD, c.report.OldUUID = 5, "u5"
		}
		c.report.Device = "/dev/sdx"
		c.report.Attempt = 4
		encoded, err := json.Marshal(c.report)
		if err != nil {
			t.Fatal(err)
		}

		cluster := newHalfReplaced(t)
		cluster.view.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{wire.ReplacedKeyOf(5): string(encoded)}}}
		cluster.view.OSDs.AddDisks(reports.Record{Node: "n1", ID: 5, UUID: "v5"})
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx", Verified: c.savedVerified},
		}

		s := facts{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}
		s.readNode(cluster.view, cluster.view.Deployments[5], &Observed{Jobs: jobs.Found{Prepare: endedJob("m", testTime, batchv1.JobFailed)}})
		if s.Verified != c.wantVerified || s.FailureIsFinal != c.wantFinal {
			t.Errorf("%s: Verified = %t, FailureIsFinal = %t; want %t and %t", c.name, s.Verified, s.FailureIsFinal, c.wantVerified, c.wantFinal)
		}
	}
}

// The prepare Job of osd.5 has succeeded. If its report does not arrive within jobs.ReportWait, the Job is repeated to verify the OSD.
func TestOverwrittenReport(t *testing.T) {
	for _, c := range []struct {
		name string
		// uuid is the new uuid in the node's report.
		uuid  string
		after time.Duration
		want  plan.JobState
	}{
		{name: "the report is that of osd.6, and the Job has just ended", uuid: "v6", after: 3 * time.Second, want: plan.Succeeded},
		{name: "the report is still that of osd.6 after ReportWait", uuid: "v6", after: 6 * time.Second, want: plan.Retry},
		{name: "the report is that of osd.5", uuid: "v5", after: 6 * time.Second, want: plan.Succeeded},
	} {
		cluster := newHalfReplaced(t)
		cluster.view.Now = testTime.Add(c.after)
		id := map[string]string{"v5": "5", "v6": "6"}[c.uuid]
		cluster.view.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{
			wire.ReplacedKeyOf(5): `{"osd":` + id + `,"oldUUID":"u` + id + `","attempt":1,"device":"/dev/sdx","result":"done","uuid":"` + c.uuid + `"}`}}}
		cluster.view.OSDs.AddDisks(reports.Record{Node: "n1", ID: 5, UUID: "v5"})
		saved := &plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{ID: 5, UUID: "u5"}, Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdx"}}

		s := facts{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}
		s.readNode(cluster.view, cluster.view.Deployments[5], &Observed{Jobs: jobs.Found{Prepare: endedJob("m", testTime, batchv1.JobComplete)}})
		if s.PrepareJob != c.want || s.Verified != (c.uuid == "v5") {
			t.Errorf("%s: PrepareJob = %v, Verified = %t; want %v and %t", c.name, s.PrepareJob, s.Verified, c.want, c.uuid == "v5")
		}
	}
}

// If an attempt left no report, the message names the report found instead. Only such an attempt
// is retried.
func TestReportsOfOtherRuns(t *testing.T) {
	for _, c := range []struct {
		name, report, wantText string
		wantRetry              time.Duration
	}{
		{
			name:     "its own",
			report:   `{"osd":5,"oldUUID":"u5","attempt":4,"device":"/dev/sdx","result":"refused","reason":"DiskIOError","message":"it cannot be read"}`,
			wantText: "DiskIOError: it cannot be read",
		},
		{
			name:      "without an attempt number",
			report:    `{"osd":5,"oldUUID":"u5","device":"/dev/sdx","result":"refused","reason":"DiskIOError","message":"it cannot be read"}`,
			wantText:  "number 4: the report on node n1 is for number 0",
			wantRetry: time.Minute,
		},
		{
			name:      "of an earlier attempt",
			report:    `{"osd":5,"oldUUID":"u5","attempt":3,"device":"/dev/sdx","result":"refused","reason":"DiskIOError"}`,
			wantText:  "number 4: the report on node n1 is for number 3",
			wantRetry: time.Minute,
		},
		{
			name:      "of another OSD",
			report:    `{"osd":6,"oldUUID":"u6","attempt":4,"device":"/dev/sdy","result":"done"}`,
			wantText:  "the report on node n1 is for osd.6 (uuid u6)",
			wantRetry: time.Minute,
		},
		{
			name:      "of an earlier replacement",
			report:    `{"osd":5,"oldUUID":"t5","attempt":4,"device":"/dev/sdx","result":"failed"}`,
			wantText:  "is for osd.5 (uuid t5)",
			wantRetry: time.Minute,
		},
		{
			name:      "of another disk",
			report:    `{"osd":5,"oldUUID":"u5","attempt":4,"device":"/dev/sdy","result":"failed"}`,
			wantText:  "is for the disk /dev/sdy",
			wantRetry: time.Minute,
		},
		{name: "none", wantText: "without a report of this attempt", wantRetry: time.Minute},
	} {
		saved := &plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{ID: 5, UUID: "u5"}, Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx"}}
		cluster := newHalfReplaced(t)
		cluster.view.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{wire.ReplacedKeyOf(5): c.report}}}

		s := facts{ID: 5, CephAnswered: true, Exists: true, Destroyed: true, Saved: saved}
		observed := Observed{Jobs: jobs.Found{Prepare: endedJob("m", testTime, batchv1.JobFailed)}}
		observed.Jobs.Prepare.Name = spec.MakeName(5)
		s.readNode(cluster.view, cluster.view.Deployments[5], &observed)
		if !strings.Contains(s.PrepareProblem, c.wantText) || retryDelay(s) != c.wantRetry {
			t.Errorf("%s: the problem is %q with a retry after %v, want %q and %v", c.name, s.PrepareProblem, retryDelay(s), c.wantText, c.wantRetry)
		}
	}
}

// An incomplete OSD is not handed over just because a scan finds its tags. If Ceph has discarded
// its encryption key, it would only run until the next restart.
func TestAnUnprovenOSDIsNotFound(t *testing.T) {
	report := func(result, reason string) string {
		return `{"osd":5,"oldUUID":"u5","attempt":4,"device":"/dev/sdx","result":"` + result + `","reason":"` + reason + `","slot":"new","slotUUID":"v5"}`
	}
	for _, c := range []struct {
		name, report, savedIncomplete string
		wantFound                     bool
	}{
		{name: "done", report: report("done", ""), wantFound: true},
		{name: "not verified", report: report("failed", "NotVerified")},
		{name: "claimed, and incomplete", report: report("refused", "OSDIDClaimed")},
		{name: "only a sibling has changed", report: report("failed", "SiblingChanged"), wantFound: true},
		{
			name:            "saved as incomplete, and the report is overwritten",
			report:          `{"osd":6,"oldUUID":"u6","result":"done"}`,
			savedIncomplete: "v5",
		},
		{name: "another uuid is saved as incomplete", report: `{"osd":6,"oldUUID":"u6","result":"done"}`, savedIncomplete: "w5", wantFound: true},
		{name: "no report", wantFound: true},
	} {
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx", Incomplete: c.savedIncomplete},
		}
		cluster := newHalfReplaced(t)
		cluster.view.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{wire.ReplacedKeyOf(5): c.report}}}
		cluster.view.OSDs.AddDisks(reports.Record{Node: "n1", ID: 5, UUID: "v5"})

		s := facts{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}
		observed := Observed{Jobs: jobs.Found{Prepare: endedJob("m", testTime, batchv1.JobFailed)}}
		s.readNode(cluster.view, cluster.view.Deployments[5], &observed)
		if s.NewOSDFound != c.wantFound {
			t.Errorf("%s: NewOSDFound = %t, want %t", c.name, s.NewOSDFound, c.wantFound)
		}

		if got := LeftIncomplete(observed.Replaced, "v5"); c.savedIncomplete == "" && got == c.wantFound {
			t.Errorf("%s: the report calls the OSD incomplete: %t, want %t", c.name, got, !c.wantFound)
		}
	}
}

// The state of the volumes is reported after a failed attempt.
func TestVolumesThatAreLeft(t *testing.T) {
	for _, c := range []struct {
		name   string
		report wire.Replaced
		want   string
	}{
		{name: "none", report: wire.Replaced{}},
		{name: "kept", report: wire.Replaced{DB: &wire.LV{VG: "fast", Name: "db5", UUID: "dbu"}}, want: "its database volume fast/db5 is kept"},
		{name: "another one, on a new metadata device", report: wire.Replaced{DB: &wire.LV{VG: "fast2", Name: "db5", UUID: "new"}}},
		{
			name: "recreated, and the siblings are unchanged",
			report: wire.Replaced{
				DB:       &wire.LV{VG: "fast", Name: "db5"},
				Remade:   []string{"fast/db5"},
				Siblings: []wire.SiblingLV{{OSD: 6, VG: "fast", LV: "db6"}, {OSD: 6, VG: "fast", LV: "wal6"}, {OSD: 7, VG: "fast", LV: "db7"}},
			},
			want: "recreated with the same size, since the rollback had removed them: fast/db5; " +
				"the volumes of osd.6, osd.7 on the same device were checked and are unchanged",
		},
		{
			name:   "a sibling has changed",
			report: wire.Replaced{Siblings: []wire.SiblingLV{{OSD: 6, VG: "fast", LV: "db6", Changed: "its uuid"}}},
			want:   "WARNING: the volume fast/db6 of osd.6 has changed: its uuid",
		},
	} {
		if got := describeVolumes(&c.report, &wire.Part{VG: "fast", LV: "db5", LVUUID: "dbu"}); got != c.want {
			t.Errorf("%s: describeVolumes = %q, want %q", c.name, got, c.want)
		}
	}
}

// An attempt's result survives reports about other OSDs and the loss of its own report, so a
// failed attempt is not repeated.
func TestAReportIsKeptForItsOSD(t *testing.T) {
	mine := `{"osd":5,"oldUUID":"u5","attempt":4,"device":"/dev/sdx","result":"failed","reason":"PrepareFailed","slot":"new","slotUUID":"v5","message":"mkfs"}`
	others := `{"osd":6,"oldUUID":"u6","attempt":4,"device":"/dev/sdx","result":"failed","reason":"PrepareFailed","slot":"new","slotUUID":"v6","message":"mkfs"}`
	earlier := strings.Replace(mine, `"attempt":4`, `"attempt":3`, 1)

	for _, c := range []struct {
		name       string
		data       map[string]string
		savedFinal bool
		wantFinal  bool
		wantRetry  time.Duration
	}{
		{
			name:      "the shared key is overwritten by the report of osd.6",
			data:      map[string]string{"replace-5": mine, "replace-6": others, "replace": others},
			wantFinal: true,
		},
		{
			name:      "only the report of the previous attempt is left",
			data:      map[string]string{"replace-5": earlier, "replace": others},
			wantRetry: time.Minute,
		},
		{name: "the report is gone, and the failure is saved as final", data: map[string]string{"replace": others}, savedFinal: true},
		{name: "the report is gone, and the failure is not saved", data: map[string]string{"replace": others}, wantRetry: time.Minute},
	} {
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx", Final: c.savedFinal},
		}
		cluster := newHalfReplaced(t)
		cluster.view.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: c.data}}

		s := facts{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}
		s.readNode(cluster.view, cluster.view.Deployments[5], &Observed{Jobs: jobs.Found{Prepare: endedJob("m", testTime, batchv1.JobFailed)}})
		if s.FailureIsFinal != c.wantFinal || retryDelay(s) != c.wantRetry {
			t.Errorf("%s: FailureIsFinal = %t with a retry after %v, want %t and %v", c.name, s.FailureIsFinal, retryDelay(s), c.wantFinal, c.wantRetry)
		}
	}
}

// A claimed id is attributed to an OSD on this node, one on another node, an attempt of this
// replacement, or a third party.
func TestClaimedIDOwner(t *testing.T) {
	attemptUUID := volume.AttemptUUID([8]byte{1, 2, 3}, "f", "u5")
	failed := func(uuid string) string {
		return `{"osd":5,"oldUUID":"u5","attempt":1,"device":"/dev/sdx","result":"failed","slot":"new","slotUUID":"` + uuid + `"}`
	}
	refused := `{"osd":5,"oldUUID":"u5","attempt":1,"device":"/dev/sdx","result":"refused","reason":"OSDIDClaimed","slot":"new","slotUUID":"v5"}`

	for _, c := range []struct {
		name, uuid string
		mode       string
		// nodes are those that report a disk with the uuid.
		nodes []string
		// report is the node's report of the attempt, and claimed is the saved Attempt.Claimed.
		report, claimed string
		wantFound       bool
		wantOtherNode   string
		wantForeignUUID bool
	}{
		{name: "the uuid is that of an attempt of this replacement", uuid: attemptUUID, mode: "raw"},
		{name: "unknown creator", uuid: "v5", mode: "raw", wantForeignUUID: true},
		{name: "the attempt reports the uuid", uuid: "v5", mode: "raw", report: failed("v5")},
		{name: "the attempt reported the uuid earlier", uuid: "v5", mode: "raw", claimed: "v5"},
		{name: "the attempt has claimed another", uuid: "v5", mode: "raw", report: failed("w5"), claimed: "w5", wantForeignUUID: true},
		{name: "it was found claimed", uuid: "v5", mode: "raw", report: refused, wantForeignUUID: true},
		{name: "ceph-volume gives any uuid", uuid: "v5", mode: "lvm"},
		{name: "the id was purged and reused", uuid: "first", mode: "lvm", wantForeignUUID: true},
		{name: "the id was lost, and the attempt has it again", uuid: "first", mode: "lvm", report: failed("first")},
		{name: "the id was lost, and this node has found it", uuid: "first", mode: "lvm", nodes: []string{"n1"}, wantFound: true},
		{name: "on another node", uuid: "v5", mode: "lvm", nodes: []string{"n2"}, wantOtherNode: "n2"},
		{name: "on this node", uuid: "v5", mode: "raw", nodes: []string{"n1"}, wantFound: true, wantForeignUUID: true},
		{name: "moved here", uuid: attemptUUID, mode: "raw", nodes: []string{"n1", "n2"}, wantFound: true},
	} {
		cluster := newHalfReplaced(t)
		cluster.view.PodInputs.FSID = "f"

		// The uuid "first" stands for an id that Ceph has newly allocated, which is in and has never been up. An id that was kept
		// through a destroy is out, and was up as the previous OSD.
		claimed := cephosd.OSD{ID: 5, UUID: c.uuid, State: []string{"exists", "new"}, In: c.uuid == "first"}
		if c.uuid != "first" {
			claimed.UpFrom = 7
		}
		cluster.view.OSDMap = cephosd.Map{OSDs: []cephosd.OSD{claimed}}
		cluster.view.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"replace-5": c.report}}}
		for _, node := range c.nodes {
			cluster.view.OSDs.AddDisks(reports.Record{Node: node, ID: 5, UUID: c.uuid})
		}
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5", Mode: c.mode},
			Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdx", Claimed: c.claimed},
		}

		s := facts{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: c.uuid, Saved: saved}
		s.readNode(cluster.view, cluster.view.Deployments[5], &Observed{})
		if s.NewOSDFound != c.wantFound || s.FoundOnOtherNode != c.wantOtherNode || s.ForeignUUID != c.wantForeignUUID {
			t.Errorf("%s: NewOSDFound = %t, FoundOnOtherNode = %q, ForeignUUID = %t; want %t, %q and %t",
				c.name, s.NewOSDFound, s.FoundOnOtherNode, s.ForeignUUID, c.wantFound, c.wantOtherNode, c.wantForeignUUID)
		}
	}
}

// retryDelay is 0 if the prepare Job is not retried.
func retryDelay(s facts) time.Duration {
	if s.RetryAt.IsZero() {
		return 0
	}
	return s.RetryAt.Sub(testTime)
}
