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
		ID: 5, Value: "yes-really-replace-osd-5", Exists: true, Spec: &cephv1.ClusterSpec{},
		Record: &wire.OSD{ID: 5, UUID: "u5", Data: wire.Part{Path: "/dev/sdb", Disk: "sdb", Serial: "S1", ByPath: "/dev/disk/by-path/ata-1", ByID: "/dev/disk/by-id/ata-X_S1"}},
	}
	for _, c := range change {
		c(&r)
	}
	return r
}

// If every check fails, the first refusal is reported.
func TestOrder(t *testing.T) {
	r := request(func(r *check.Request) {
		r.Value, r.Destroyed, r.PVC, r.Room, r.Record = "x", true, "claim", "no room", nil
		r.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true
		r.Copies = []string{"Deployment copy"}
		r.DeviceWorks = true
	})
	var got []string
	for _, fix := range []func(){
		func() { r.Value = "yes-really-replace-osd-5" }, func() { r.Destroyed = false }, func() { r.PVC = "" },
		func() { r.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = false },
		func() { r.Copies = nil }, func() { r.Record = request().Record }, func() { r.Room = "" },
	} {
		refusal := check.Check(r)
		if refusal == nil {
			t.Fatalf("after %v: accepted", got)
		}
		got = append(got, refusal.Reason)
		fix()
	}
	want := []string{"WrongConfirmation", "AlreadyDestroyed", "OnPVC", "ConflictingSetting", "UnderMaintenance", "DiskUnknown", "InsufficientCapacity"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("order (-want +got):\n%s", diff)
	}
	if refusal := check.Check(r); refusal != nil {
		t.Errorf("what holds is answered by %+v", refusal)
	}
}

func TestSharedDisk(t *testing.T) {
	db := func(p wire.Part) *wire.Part { return &p }
	for _, c := range []struct {
		name  string
		other wire.OSD
		want  bool
	}{
		{"another disk", wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/sdc", Disk: "sdc", Serial: "S2"}}, false},
		{"its data on the same, not asked for", wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/vg/lv", Disk: "sdb", Serial: "S1"}}, true},
		{"only its database on the same", wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/sdc", Serial: "S2"}, DB: db(wire.Part{Path: "/dev/vg/db", Disk: "sdb", Serial: "S1"})}, true},
		{"no serial, by kernel name", wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/vg/lv", Disk: "sdb"}}, true},
		{"itself", wire.OSD{ID: 5, UUID: "u5", Data: wire.Part{Path: "/dev/sdb", Serial: "S1"}}, false},
	} {
		refusal := check.Check(request(func(r *check.Request) { r.Others = []wire.OSD{c.other} }))
		if got := refusal != nil && refusal.Reason == "SharedDisk"; got != c.want {
			t.Errorf("%s: %+v", c.name, refusal)
		}
	}
}

// A request is refused if the disk holds other data or the OSD cannot be recreated with the same
// layout.
func TestForeignDataAndLayoutRefusals(t *testing.T) {
	part := func(p wire.Part) *wire.Part { return &p }
	for _, c := range []struct {
		name   string
		change func(*check.Request)
		want   string
	}{
		{"nothing else", func(*check.Request) {}, ""},
		{"a foreign partition", func(r *check.Request) { r.Record.Data.Beside = []string{"/dev/sdb1"} }, "SharedDisk"},
		{"the database is on a volume, beside something", func(r *check.Request) {
			r.Record.DB = part(wire.Part{Path: "/dev/fast/db", VG: "fast", LV: "db", Serial: "NVME", Beside: []string{"/dev/nvme0n1p1"}})
		}, ""},
		{"the database is on a partition", func(r *check.Request) { r.Record.DB = part(wire.Part{Path: "/dev/nvme0n1p3"}) }, "NotOnLVM"},
		{"the WAL is on a partition", func(r *check.Request) { r.Record.WAL = part(wire.Part{Path: "/dev/nvme0n1p3"}) }, "NotOnLVM"},
		{"an unreported database", func(r *check.Request) { r.DedicatedDB = true }, "DiskUnknown"},
	} {
		refusal := check.Check(request(c.change))
		if got := refusal; got == nil && c.want != "" || got != nil && got.Reason != c.want {
			t.Errorf("%s: %+v, want %q", c.name, refusal, c.want)
		}
	}
}
