package check_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func request(change ...func(*check.Request)) check.Request {
	r := check.Request{
		ID:     5,
		Value:  "yes-really-replace-osd-5",
		Exists: true,
		Spec:   &cephv1.ClusterSpec{},
		Record: &wire.OSD{
			ID:   5,
			UUID: "u5",
			Data: wire.Part{Path: "/dev/sdb", Disk: "sdb", Serial: "S1", ByPath: "/dev/disk/by-path/ata-1", ByID: "/dev/disk/by-id/ata-X_S1"},
		},
	}
	for _, c := range change {
		c(&r)
	}
	return r
}

// If every check fails, the first refusal is reported.
func TestOrder(t *testing.T) {
	r := request(func(r *check.Request) {
		r.Value = "x"
		r.Destroyed = true
		r.PVC = "claim"
		r.Room = "no room"
		r.Record = nil
		r.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true
		r.Copies = []string{"Deployment copy"}
		r.DeviceWorks = true
	})

	var got []string
	for _, fix := range []func(){
		func() { r.Value = "yes-really-replace-osd-5" },
		func() { r.Destroyed = false },
		func() { r.PVC = "" },
		func() { r.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = false },
		func() { r.Copies = nil },
		func() { r.Record = request().Record },
		func() { r.Room = "" },
	} {
		refusal := check.Check(r)
		if refusal == nil {
			t.Fatalf("after the refusals %v, the request is accepted, want another refusal", got)
		}
		got = append(got, refusal.Reason)
		fix()
	}

	want := []string{"WrongConfirmation", "AlreadyDestroyed", "OnPVC", "ConflictingSetting", "UnderMaintenance", "DiskUnknown", "InsufficientCapacity"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("order (-want +got):\n%s", diff)
	}

	if refusal := check.Check(r); refusal != nil {
		t.Errorf("with everything fixed, the refusal is %+v, want none", refusal)
	}
}

func TestSharedDisk(t *testing.T) {
	db := func(p wire.Part) *wire.Part { return &p }
	for _, c := range []struct {
		name       string
		other      wire.OSD
		wantShared bool
	}{
		{name: "another disk", other: wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/sdc", Disk: "sdc", Serial: "S2"}}},
		{
			name:       "its data on the same, not asked for",
			other:      wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/vg/lv", Disk: "sdb", Serial: "S1"}},
			wantShared: true,
		},
		{
			name: "only its database on the same",
			other: wire.OSD{
				ID:   6,
				UUID: "u6",
				Data: wire.Part{Path: "/dev/sdc", Serial: "S2"},
				DB:   db(wire.Part{Path: "/dev/vg/db", Disk: "sdb", Serial: "S1"}),
			},
			wantShared: true,
		},
		{name: "no serial, by kernel name", other: wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/vg/lv", Disk: "sdb"}}, wantShared: true},
		{name: "itself", other: wire.OSD{ID: 5, UUID: "u5", Data: wire.Part{Path: "/dev/sdb", Serial: "S1"}}},
	} {

		refusal := check.Check(request(func(r *check.Request) { r.Others = []wire.OSD{c.other} }))
		if got := refusal != nil && refusal.Reason == "SharedDisk"; got != c.wantShared {
			t.Errorf("%s: the refusal is %+v, want SharedDisk: %t", c.name, refusal, c.wantShared)
		}
	}
}

// A request is refused if the disk holds other data or the OSD cannot be recreated with the same
// layout.
func TestForeignDataAndLayoutRefusals(t *testing.T) {
	part := func(p wire.Part) *wire.Part { return &p }
	for _, c := range []struct {
		name       string
		change     func(*check.Request)
		wantReason string
	}{
		{name: "nothing else", change: func(*check.Request) {}},
		{name: "a foreign partition", change: func(r *check.Request) { r.Record.Data.Beside = []string{"/dev/sdb1"} }, wantReason: "SharedDisk"},
		{
			name: "the database is on a volume, beside something",
			change: func(r *check.Request) {
				r.Record.DB = part(wire.Part{Path: "/dev/fast/db", VG: "fast", LV: "db", Serial: "NVME", Beside: []string{"/dev/nvme0n1p1"}})
			},
		},
		{
			name:       "the database is on a partition",
			change:     func(r *check.Request) { r.Record.DB = part(wire.Part{Path: "/dev/nvme0n1p3"}) },
			wantReason: "NotOnLVM",
		},
		{
			name:       "the WAL is on a partition",
			change:     func(r *check.Request) { r.Record.WAL = part(wire.Part{Path: "/dev/nvme0n1p3"}) },
			wantReason: "NotOnLVM",
		},
		{name: "an unreported database", change: func(r *check.Request) { r.DedicatedDB = true }, wantReason: "DiskUnknown"},
	} {

		refusal := check.Check(request(c.change))
		wronglyAccepted := refusal == nil && c.wantReason != ""
		wrongReason := refusal != nil && refusal.Reason != c.wantReason
		if wronglyAccepted || wrongReason {
			t.Errorf("%s: the refusal is %+v, want the reason %q", c.name, refusal, c.wantReason)
		}
	}
}
