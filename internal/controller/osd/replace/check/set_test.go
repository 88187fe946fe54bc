package check_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// onVolume is an OSD whose data is on one disk and whose database is on another ("" for
// none).
func onVolume(id int, uuid, data, db string) wire.OSD {
	r := wire.OSD{
		ID:   id,
		UUID: uuid,
		Mode: "lvm",
		Data: wire.Part{Path: "/dev/d/" + uuid, Serial: data, VG: "vg-" + data, LV: "block-" + uuid, LVUUID: "lv-" + uuid, Size: 1 << 40},
	}
	if db != "" {
		r.DB = &wire.Part{Path: "/dev/f/" + uuid, Serial: db, VG: "vg-" + db, LV: "db-" + uuid, LVUUID: "lvdb-" + uuid, Size: 1 << 30}
	}
	return r
}

// metadata is a request for the metadata device of osd.5.
func metadata(value string, change ...func(*check.Request)) check.Request {
	return request(append([]func(*check.Request){func(r *check.Request) {
		rec := onVolume(5, "u5", "HDD5", "FAST")
		r.Metadata = true
		r.Value = value
		r.Record = &rec
		r.Others = []wire.OSD{
			onVolume(5, "u5", "HDD5", "FAST"),
			onVolume(6, "u6", "HDD6", "FAST"),
			onVolume(7, "u7", "HDD7", "FAST2"),
			onVolume(8, "u8", "HDD8", ""),
		}
		r.JoinBlockers = map[int]string{}
		r.Requested = map[int]bool{6: true}
	}}, change...)...)
}

func TestMetadataSet(t *testing.T) {
	want := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 5, UUID: "u5"}, {ID: 6, UUID: "u6"}}}
	if diff := cmp.Diff(want, check.Set(metadata(spec.MetadataConfirmation(5)))); diff != "" {
		t.Errorf("Set (-want +got):\n%s", diff)
	}

	for _, c := range []struct {
		name       string
		change     func(*check.Request)
		wantReason string
	}{
		{name: "holds", change: func(*check.Request) {}},
		{name: "another value", change: func(r *check.Request) { r.Value = spec.Confirmation(5) }, wantReason: "WrongConfirmation"},
		{name: "of another OSD", change: func(r *check.Request) { r.Value = spec.MetadataConfirmation(6) }, wantReason: "WrongConfirmation"},
		{name: "both annotations", change: func(r *check.Request) { r.BothAnnotations = true }, wantReason: "ConflictingRequests"},
		{name: "no database", change: func(r *check.Request) { r.Record.DB = nil }, wantReason: "NoMetadataDevice"},
		{name: "its database on its own disk", change: func(r *check.Request) { r.Record.DB.Serial = "HDD5" }, wantReason: "NoMetadataDevice"},
		{name: "an OSD of which nothing is known", change: func(r *check.Request) { r.Unrecorded = []int{9} }, wantReason: "DiskUnknown"},
		{
			name:       "data on it",
			change:     func(r *check.Request) { r.Others = append(r.Others, onVolume(9, "u9", "FAST", "")) },
			wantReason: "SharedDisk",
		},
		{name: "one of it is busy", change: func(r *check.Request) { r.JoinBlockers[6] = "under maintenance" }, wantReason: "SharedDisk"},
		{name: "one of it has no request", change: func(r *check.Request) { r.Requested = nil }, wantReason: "SharedDisk"},
		{name: "another is busy", change: func(r *check.Request) { r.JoinBlockers[7] = "under maintenance" }},
		{name: "a group on two devices", change: func(r *check.Request) { r.Others[2].DB.VG = "vg-FAST" }, wantReason: "MultipleDevices"},
		{name: "a raw OSD", change: func(r *check.Request) { r.Others[1].Mode = "raw" }, wantReason: "NotOnLVM"},
		{name: "a size that is not recorded", change: func(r *check.Request) { r.Others[1].DB.Size = 0 }, wantReason: "NotOnLVM"},
		{
			name: "only a WAL",
			change: func(r *check.Request) {
				r.Others[1].WAL = r.Others[1].DB
				r.Others[1].DB = nil
			},
			wantReason: "NoDatabase",
		},
		{
			name: "a WAL elsewhere",
			change: func(r *check.Request) {
				r.Others[1].WAL = &wire.Part{Serial: "FAST2", VG: "vg-FAST2", LV: "wal", Size: 1}
			},
			wantReason: "MultipleDevices",
		},
	} {

		refusal := check.Check(metadata(spec.MetadataConfirmation(5), c.change))
		if got := refusal != nil; got != (c.wantReason != "") || got && refusal.Reason != c.wantReason {
			t.Errorf("%s: the refusal is %+v, want the reason %q", c.name, refusal, c.wantReason)
		}
	}
}

// Each OSD on a shared disk needs its own request.
func TestDiskSet(t *testing.T) {
	shared := func(change ...func(*check.Request)) check.Request {
		return request(append([]func(*check.Request){func(r *check.Request) {
			rec := onVolume(5, "u5", "HDD", "")
			r.Record = &rec
			r.Others = []wire.OSD{rec, onVolume(4, "u4", "HDD", ""), onVolume(8, "u8", "HDD8", "")}
			r.JoinBlockers = map[int]string{}
			r.Requested = map[int]bool{4: true}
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
		{name: "both asked for", change: func(*check.Request) {}},
		{name: "one asked for", change: func(r *check.Request) { r.Requested = nil }, wantText: "osd.rook.io/replace=yes-really-replace-osd-4"},
		{name: "one busy", change: func(r *check.Request) { r.JoinBlockers[4] = "under maintenance" }, wantText: "under maintenance"},
		{name: "not on volumes", change: func(r *check.Request) { r.Others[1].Mode = "raw" }, wantText: "not on an LVM volume"},
		{
			name:     "the database of another on it",
			change:   func(r *check.Request) { r.Others = append(r.Others, onVolume(9, "u9", "HDD9", "HDD")) },
			wantText: "the database of osd.9",
		},
	} {

		refusal := check.Check(shared(c.change))
		if got := refusal != nil; got != (c.wantText != "") || got && !strings.Contains(refusal.Message, c.wantText) {
			t.Errorf("%s: the refusal is %+v, want the text %q", c.name, refusal, c.wantText)
		}
	}

	saved := plan.SavedState{UUID: "u5", Record: onVolume(5, "u5", "HDD", ""), Set: want}
	others := []wire.OSD{
		onVolume(4, "u4", "HDD", ""),
		onVolume(5, "new", "HDD", ""),
		onVolume(9, "u9", "HDD", ""),
		onVolume(8, "u8", "HDD8", ""),
	}
	if got := check.NonMembers(saved, others); !cmp.Equal(got, []string{"osd.9"}) {
		t.Errorf("NonMembers = %v, want only osd.9", got)
	}
}
