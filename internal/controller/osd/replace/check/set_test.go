package check_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

const noDB = ""

// reasonOf returns "" only for a request that is accepted.
func reasonOf(refusal *cephv1.Problem) string {
	if refusal == nil {
		return ""
	}
	if refusal.Reason == "" {
		return "a refusal without a reason"
	}
	return refusal.Reason
}

// otherOSD returns the record of OSD id in req.Others.
func otherOSD(req *check.Request, id int) *wire.OSD {
	return &req.Others[slices.IndexFunc(req.Others, func(osd wire.OSD) bool { return osd.ID == id })]
}

// lvmOSD returns the record of an OSD on LVM. dataSerial is the serial number of its data disk, and dbSerial that of its
// database device, or noDB.
func lvmOSD(id int, uuid, dataSerial, dbSerial string) wire.OSD {
	osd := wire.OSD{
		ID:   id,
		UUID: uuid,
		Mode: "lvm",
		Data: wire.Part{Path: "/dev/d/" + uuid, Serial: dataSerial, VG: "vg-" + dataSerial, LV: "block-" + uuid, LVUUID: "lv-" + uuid, Size: 1 << 40},
	}
	if dbSerial != noDB {
		osd.DB = &wire.Part{Path: "/dev/f/" + uuid, Serial: dbSerial, VG: "vg-" + dbSerial, LV: "db-" + uuid, LVUUID: "lvdb-" + uuid, Size: 1 << 30}
	}
	return osd
}

// metadataRequest returns a request for the metadata device FAST of osd.5. osd.6 has its database on that device too, and has
// its own request. osd.7 has its database on FAST2, and osd.8 has none.
func metadataRequest(value string, change ...func(*check.Request)) check.Request {
	return diskRequest(append([]func(*check.Request){func(req *check.Request) {
		record := lvmOSD(5, "u5", "HDD5", "FAST")
		req.Metadata = true
		req.Value = value
		req.Record = &record
		req.Others = []wire.OSD{
			lvmOSD(5, "u5", "HDD5", "FAST"),
			lvmOSD(6, "u6", "HDD6", "FAST"),
			lvmOSD(7, "u7", "HDD7", "FAST2"),
			lvmOSD(8, "u8", "HDD8", noDB),
		}
		req.JoinBlockers = map[int]string{}
		req.Requested = map[int]bool{6: true}
	}}, change...)...)
}

// The set of a metadata device consists of the OSDs with a database on it. Each case changes one thing about a valid request.
func TestMetadataSet(t *testing.T) {
	want := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 5, UUID: "u5"}, {ID: 6, UUID: "u6"}}}
	if diff := cmp.Diff(want, check.Set(metadataRequest(spec.MetadataConfirmation(5)))); diff != "" {
		t.Errorf("Set (-want +got):\n%s", diff)
	}

	for _, c := range []struct {
		name       string
		change     func(*check.Request)
		wantReason string
	}{
		{name: "valid", change: func(*check.Request) {}},
		{name: "the confirmation of a data disk", change: func(req *check.Request) { req.Value = spec.Confirmation(5) }, wantReason: "WrongConfirmation"},
		{name: "the confirmation of another OSD", change: func(req *check.Request) { req.Value = spec.MetadataConfirmation(6) }, wantReason: "WrongConfirmation"},
		{name: "both annotations", change: func(req *check.Request) { req.BothAnnotations = true }, wantReason: "ConflictingRequests"},
		{name: "no database", change: func(req *check.Request) { req.Record.DB = nil }, wantReason: "NoMetadataDevice"},
		{name: "its database on its own disk", change: func(req *check.Request) { req.Record.DB.Serial = "HDD5" }, wantReason: "NoMetadataDevice"},
		{name: "an OSD of the node has no record", change: func(req *check.Request) { req.Unrecorded = []int{9} }, wantReason: "DiskUnknown"},
		{
			name:       "the device holds the data of another OSD",
			change:     func(req *check.Request) { req.Others = append(req.Others, lvmOSD(9, "u9", "FAST", noDB)) },
			wantReason: "SharedDisk",
		},
		{name: "a member cannot join", change: func(req *check.Request) { req.JoinBlockers[6] = "under maintenance" }, wantReason: "SharedDisk"},
		{name: "a member has no request", change: func(req *check.Request) { req.Requested = nil }, wantReason: "SharedDisk"},
		{name: "an OSD on another device cannot join", change: func(req *check.Request) { req.JoinBlockers[7] = "under maintenance" }},
		{name: "the volume group spans two devices", change: func(req *check.Request) { otherOSD(req, 7).DB.VG = "vg-FAST" }, wantReason: "MultipleDevices"},
		{name: "a raw OSD", change: func(req *check.Request) { otherOSD(req, 6).Mode = "raw" }, wantReason: "NotOnLVM"},
		{name: "a size that is not recorded", change: func(req *check.Request) { otherOSD(req, 6).DB.Size = 0 }, wantReason: "NotOnLVM"},
		{
			name: "only a WAL",
			change: func(req *check.Request) {
				otherOSD(req, 6).WAL = otherOSD(req, 6).DB
				otherOSD(req, 6).DB = nil
			},
			wantReason: "NoDatabase",
		},
		{
			name: "a WAL elsewhere",
			change: func(req *check.Request) {
				otherOSD(req, 6).WAL = &wire.Part{Serial: "FAST2", VG: "vg-FAST2", LV: "wal", Size: 1}
			},
			wantReason: "MultipleDevices",
		},
	} {
		refusal := check.Check(metadataRequest(spec.MetadataConfirmation(5), c.change))
		if reasonOf(refusal) != c.wantReason {
			t.Errorf("%s: the refusal is %+v, want the reason %q", c.name, refusal, c.wantReason)
		}
	}
}

// osd.4 and osd.5 share the disk HDD, so each needs its own request.
func TestDiskSet(t *testing.T) {
	shared := func(change ...func(*check.Request)) check.Request {
		return diskRequest(append([]func(*check.Request){func(req *check.Request) {
			record := lvmOSD(5, "u5", "HDD", noDB)
			req.Record = &record
			req.Others = []wire.OSD{record, lvmOSD(4, "u4", "HDD", noDB), lvmOSD(8, "u8", "HDD8", noDB)}
			req.JoinBlockers = map[int]string{}
			req.Requested = map[int]bool{4: true}
		}}, change...)...)
	}

	want := &plan.Set{Kind: plan.OnDisk, Members: []plan.Member{{ID: 4, UUID: "u4"}, {ID: 5, UUID: "u5"}}}
	if diff := cmp.Diff(want, check.Set(shared())); diff != "" {
		t.Errorf("Set (-want +got):\n%s", diff)
	}

	for _, c := range []struct {
		name     string
		change   func(*check.Request)
		wantText string
	}{
		{name: "both are requested", change: func(*check.Request) {}},
		{name: "osd.4 has no request", change: func(req *check.Request) { req.Requested = nil }, wantText: "osd replace 4 5"},
		{name: "osd.4 cannot join", change: func(req *check.Request) { req.JoinBlockers[4] = "under maintenance" }, wantText: "under maintenance"},
		{name: "osd.4 is not on LVM", change: func(req *check.Request) { otherOSD(req, 4).Mode = "raw" }, wantText: "not on an LVM volume"},
		{
			name:     "the disk holds the database of another OSD",
			change:   func(req *check.Request) { req.Others = append(req.Others, lvmOSD(9, "u9", "HDD9", "HDD")) },
			wantText: "the database of osd.9",
		},
	} {
		refusal := check.Check(shared(c.change))
		if got := refusal != nil; got != (c.wantText != "") || got && !strings.Contains(refusal.String(), c.wantText) {
			t.Errorf("%s: the refusal is %+v, want the text %q", c.name, refusal, c.wantText)
		}
	}

	// osd.9 has come to the disk after the set was saved. osd.5 is still a member, although it has a new uuid.
	saved := plan.SavedState{UUID: "u5", Record: lvmOSD(5, "u5", "HDD", noDB), Set: want}
	others := []wire.OSD{
		lvmOSD(4, "u4", "HDD", noDB),
		lvmOSD(5, "new", "HDD", noDB),
		lvmOSD(9, "u9", "HDD", noDB),
		lvmOSD(8, "u8", "HDD8", noDB),
	}
	if got := check.NonMembers(saved, others); !cmp.Equal(got, []string{"osd.9"}) {
		t.Errorf("NonMembers = %v, want only osd.9", got)
	}
}
