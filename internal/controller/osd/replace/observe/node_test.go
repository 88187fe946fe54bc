package observe

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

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
			name:          "noted as proven, and the report is another's",
			report:        wire.Replaced{OSD: 6, OldUUID: "u6", Result: wire.Done, UUID: "v6"},
			savedVerified: "v5",
			wantVerified:  true,
		},
		{name: "another was noted as proven", report: wire.Replaced{}, savedVerified: "w5"},
		{
			name:         "only a sibling has changed",
			report:       wire.Replaced{Result: wire.Failed, Reason: wire.SiblingChanged, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantVerified: true,
			wantFinal:    true,
		},
		{
			name:      "mkfs, the id is claimed",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.PrepareFailed, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantFinal: true,
		},
		{
			name:      "mkfs, the id is gone",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.PrepareFailed, Slot: wire.SlotGone},
			wantFinal: true,
		},
		{
			name:      "not proven",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.NotVerified, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantFinal: true,
		},
		{
			name:      "Ceph does not answer any more",
			report:    wire.Replaced{Result: wire.Failed, Reason: wire.PrepareFailed, Slot: wire.SlotUnknown},
			wantFinal: true,
		},
		{
			name:   "the node cannot be looked at again",
			report: wire.Replaced{Result: wire.Failed, Reason: wire.NodeUnreadable, Slot: wire.SlotNew, SlotUUID: "v5"},
		},
		{
			name:      "nothing was changed",
			report:    wire.Replaced{Result: wire.Refused, Reason: wire.DiskIOError, Slot: wire.SlotDestroyed},
			wantFinal: true,
		},
		{
			name:   "claimed by an attempt without a report",
			report: wire.Replaced{Result: wire.Refused, Reason: wire.OSDIDClaimed, Slot: wire.SlotNew, SlotUUID: "v5"},
		},
	} {
		if c.report.OSD == 0 && c.report.Result != "" {
			c.report.OSD, c.report.OldUUID = 5, "u5"
		}
		c.report.Device = "/dev/sdx"
		c.report.Attempt = 4
		b, err := json.Marshal(c.report)
		if err != nil {
			t.Fatal(err)
		}

		h := newHalf(t)
		h.v.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{wire.ReplacedKey: string(b)}}}
		h.v.OSDs.AddDisks(reports.Record{Node: "n1", OSD: wire.OSD{ID: 5, UUID: "v5"}})
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx", Verified: c.savedVerified},
		}

		s := facts{State: plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}}
		s.readNode(h.v, h.v.Deployments[5], &Observed{Jobs: jobs.Found{Prepare: endedJob("m", begun, false)}})
		if s.Verified != c.wantVerified || s.FailureIsFinal != c.wantFinal {
			t.Errorf("%s: Verified = %t, FailureIsFinal = %t; want %t and %t", c.name, s.Verified, s.FailureIsFinal, c.wantVerified, c.wantFinal)
		}
	}
}

// The wait for an overwritten report is short.
func TestOverwrittenReport(t *testing.T) {
	for _, c := range []struct {
		name, uuid string
		after      time.Duration
		want       plan.JobState
	}{
		{name: "just now", uuid: "v6", after: 3 * time.Second, want: plan.Succeeded},
		{name: "it does not come", uuid: "v6", after: 6 * time.Second, want: plan.Retry},
		{name: "it is there", uuid: "v5", after: 6 * time.Second, want: plan.Succeeded},
	} {
		h := newHalf(t)
		h.v.Now = begun.Add(c.after)
		id := map[string]string{"v5": "5", "v6": "6"}[c.uuid]
		h.v.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{
			wire.ReplacedKey: `{"osd":` + id + `,"oldUUID":"u` + id + `","device":"/dev/sdx","result":"done","uuid":"` + c.uuid + `"}`}}}
		h.v.OSDs.AddDisks(reports.Record{Node: "n1", OSD: wire.OSD{ID: 5, UUID: "v5"}})
		saved := &plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{ID: 5, UUID: "u5"}, Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdx"}}

		s := facts{State: plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}}
		s.readNode(h.v, h.v.Deployments[5], &Observed{Jobs: jobs.Found{Prepare: endedJob("m", begun, true)}})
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
			name:     "of a node that does not number them",
			report:   `{"osd":5,"oldUUID":"u5","device":"/dev/sdx","result":"refused","reason":"DiskIOError","message":"it cannot be read"}`,
			wantText: "DiskIOError: it cannot be read",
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
			report:    `{"osd":5,"oldUUID":"u5","device":"/dev/sdy","result":"failed"}`,
			wantText:  "is for the disk /dev/sdy",
			wantRetry: time.Minute,
		},
		{name: "none", wantText: "without a report of this attempt", wantRetry: time.Minute},
	} {
		saved := &plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{ID: 5, UUID: "u5"}, Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx"}}
		h := newHalf(t)
		h.v.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"replace": c.report}}}

		s := facts{State: plan.State{ID: 5, CephAnswered: true, Exists: true, Destroyed: true, Saved: saved}}
		j := Observed{Jobs: jobs.Found{Prepare: endedJob("m", begun, false)}}
		j.Jobs.Prepare.Name = spec.MakeName(5)
		s.readNode(h.v, h.v.Deployments[5], &j)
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
		{name: "not proven", report: report("failed", "NotVerified")},
		{name: "claimed, and incomplete", report: report("refused", "OSDIDClaimed")},
		{name: "only a sibling has changed", report: report("failed", "SiblingChanged"), wantFound: true},
		{
			name:            "not proven, and the report is written over",
			report:          `{"osd":6,"oldUUID":"u6","result":"done"}`,
			savedIncomplete: "v5",
		},
		{name: "another uuid was not proven", report: `{"osd":6,"oldUUID":"u6","result":"done"}`, savedIncomplete: "w5", wantFound: true},
		{name: "no report", wantFound: true},
	} {
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx", Incomplete: c.savedIncomplete},
		}
		h := newHalf(t)
		h.v.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"replace": c.report}}}
		h.v.OSDs.AddDisks(reports.Record{Node: "n1", OSD: wire.OSD{ID: 5, UUID: "v5"}})

		s := facts{State: plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}}
		j := Observed{Jobs: jobs.Found{Prepare: endedJob("m", begun, false)}}
		s.readNode(h.v, h.v.Deployments[5], &j)
		if s.NewOSDFound != c.wantFound {
			t.Errorf("%s: NewOSDFound = %t, want %t", c.name, s.NewOSDFound, c.wantFound)
		}

		if got := IncompleteUUID(j.Replaced) == "v5"; c.savedIncomplete == "" && got == c.wantFound {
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
			name: "made again, siblings as they were",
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
			name:      "written over by another OSD's",
			data:      map[string]string{"replace-5": mine, "replace-6": others, "replace": others},
			wantFinal: true,
		},
		{name: "of a node that knows one key only", data: map[string]string{"replace": mine}, wantFinal: true},
		{name: "its own is of the attempt before", data: map[string]string{"replace-5": earlier, "replace": mine}, wantFinal: true},
		{
			name:      "there is only that of the attempt before",
			data:      map[string]string{"replace-5": earlier, "replace": others},
			wantRetry: time.Minute,
		},
		{name: "gone, and noted", data: map[string]string{"replace": others}, savedFinal: true},
		{name: "gone, and not noted", data: map[string]string{"replace": others}, wantRetry: time.Minute},
	} {
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx", Final: c.savedFinal},
		}
		h := newHalf(t)
		h.v.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: c.data}}

		s := facts{State: plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: "v5", Saved: saved}}
		s.readNode(h.v, h.v.Deployments[5], &Observed{Jobs: jobs.Found{Prepare: endedJob("m", begun, false)}})
		if s.FailureIsFinal != c.wantFinal || retryDelay(s) != c.wantRetry {
			t.Errorf("%s: FailureIsFinal = %t with a retry after %v, want %t and %v", c.name, s.FailureIsFinal, retryDelay(s), c.wantFinal, c.wantRetry)
		}
	}
}

// A claimed id is attributed to an OSD on this node, one on another node, an attempt of this
// replacement, or a third party.
func TestClaimedIDOwner(t *testing.T) {
	ours := volume.AttemptUUID([8]byte{1, 2, 3}, "f", "u5")
	failed := func(uuid string) string {
		return `{"osd":5,"oldUUID":"u5","attempt":1,"device":"/dev/sdx","result":"failed","slot":"new","slotUUID":"` + uuid + `"}`
	}
	refused := `{"osd":5,"oldUUID":"u5","attempt":1,"device":"/dev/sdx","result":"refused","reason":"OSDIDClaimed","slot":"new","slotUUID":"v5"}`

	for _, c := range []struct {
		name, uuid      string
		mode            string
		nodes           []string // that report it
		report, claimed string
		wantFound       bool
		wantOtherNode   string
		wantForeignUUID bool
	}{
		{name: "an attempt of ours", uuid: ours, mode: "raw"},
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
		{name: "moved here", uuid: ours, mode: "raw", nodes: []string{"n1", "n2"}, wantFound: true},
	} {
		h := newHalf(t)
		h.v.PodInputs.FSID = "f"

		// A reused id is out, and was up as the previous OSD.
		claimed := cephosd.OSD{ID: 5, UUID: c.uuid, State: []string{"exists", "new"}, In: c.uuid == "first"}
		if c.uuid != "first" {
			claimed.UpFrom = 7
		}
		h.v.OSDMap = cephosd.Map{OSDs: []cephosd.OSD{claimed}}
		h.v.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"replace-5": c.report}}}
		for _, n := range c.nodes {
			h.v.OSDs.AddDisks(reports.Record{Node: n, OSD: wire.OSD{ID: 5, UUID: c.uuid}})
		}
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5", Mode: c.mode},
			Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdx", Claimed: c.claimed},
		}

		s := facts{State: plan.State{ID: 5, CephAnswered: true, Exists: true, New: true, UUID: c.uuid, Saved: saved}}
		s.readNode(h.v, h.v.Deployments[5], &Observed{})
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
	return s.RetryAt.Sub(begun)
}
