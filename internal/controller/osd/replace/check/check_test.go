package check_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// diskRequest returns a valid request to replace the disk S1 of osd.5, with the changes applied.
func diskRequest(change ...func(*check.Request)) check.Request {
	req := check.Request{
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
		c(&req)
	}
	return req
}

// A request fails every check. Fixing one problem after the other shows the order in which the refusals are reported.
func TestOrder(t *testing.T) {
	req := diskRequest(func(req *check.Request) {
		req.Value = "x"
		req.Destroyed = true
		req.PVC = "claim"
		req.NoRoom = &cephv1.Problem{Message: "no room"}
		req.Record = nil
		req.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true
		req.Copies = []string{"Deployment copy"}
		req.DeviceWorks = true
	})

	var got []string
	for _, fix := range []func(){
		func() { req.Value = "yes-really-replace-osd-5" },
		func() { req.Destroyed = false },
		func() { req.PVC = "" },
		func() { req.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = false },
		func() { req.Copies = nil },
		func() { req.Record = diskRequest().Record },
		func() { req.NoRoom = nil },
	} {
		refusal := check.Check(req)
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

	if refusal := check.Check(req); refusal != nil {
		t.Errorf("with everything fixed, the refusal is %+v, want none", refusal)
	}
}

// The node has one other OSD, which has no request. The request for osd.5 is refused if that OSD has any part on the same disk.
func TestSharedDisk(t *testing.T) {
	for _, c := range []struct {
		name       string
		other      wire.OSD
		wantShared bool
	}{
		{name: "another disk", other: wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/sdc", Disk: "sdc", Serial: "S2"}}},
		{
			name:       "its data is on the same disk",
			other:      wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/vg/lv", Disk: "sdb", Serial: "S1"}},
			wantShared: true,
		},
		{
			name: "only its database is on the same disk",
			other: wire.OSD{
				ID:   6,
				UUID: "u6",
				Data: wire.Part{Path: "/dev/sdc", Serial: "S2"},
				DB:   &wire.Part{Path: "/dev/vg/db", Disk: "sdb", Serial: "S1"},
			},
			wantShared: true,
		},
		{
			name:       "it has no serial number, and the same kernel name",
			other:      wire.OSD{ID: 6, UUID: "u6", Data: wire.Part{Path: "/dev/vg/lv", Disk: "sdb"}},
			wantShared: true,
		},
		{name: "the record of osd.5 itself", other: wire.OSD{ID: 5, UUID: "u5", Data: wire.Part{Path: "/dev/sdb", Serial: "S1"}}},
	} {
		refusal := check.Check(diskRequest(func(req *check.Request) { req.Others = []wire.OSD{c.other} }))
		if got := refusal != nil && refusal.Reason == "SharedDisk"; got != c.wantShared {
			t.Errorf("%s: the refusal is %+v, want SharedDisk: %t", c.name, refusal, c.wantShared)
		}
	}
}

// A request is refused if the disk holds other data or the OSD cannot be recreated with the same
// layout.
func TestForeignDataAndLayoutRefusals(t *testing.T) {
	for _, c := range []struct {
		name       string
		change     func(*check.Request)
		wantReason string
	}{
		{name: "nothing else", change: func(*check.Request) {}},
		{name: "a foreign partition", change: func(req *check.Request) { req.Record.Data.Beside = []string{"/dev/sdb1"} }, wantReason: "SharedDisk"},
		{
			name: "the database is on a volume of a device that holds other data too",
			change: func(req *check.Request) {
				req.Record.DB = &wire.Part{Path: "/dev/fast/db", VG: "fast", LV: "db", Serial: "NVME", Beside: []string{"/dev/nvme0n1p1"}}
			},
		},
		{
			name:       "the database is on a partition",
			change:     func(req *check.Request) { req.Record.DB = &wire.Part{Path: "/dev/nvme0n1p3"} },
			wantReason: "NotOnLVM",
		},
		{
			name:       "the WAL is on a partition",
			change:     func(req *check.Request) { req.Record.WAL = &wire.Part{Path: "/dev/nvme0n1p3"} },
			wantReason: "NotOnLVM",
		},
		{name: "an unreported database", change: func(req *check.Request) { req.DedicatedDB = true }, wantReason: "DiskUnknown"},
	} {
		refusal := check.Check(diskRequest(c.change))
		wronglyAccepted := refusal == nil && c.wantReason != ""
		wrongReason := refusal != nil && refusal.Reason != c.wantReason
		if wronglyAccepted || wrongReason {
			t.Errorf("%s: the refusal is %+v, want the reason %q", c.name, refusal, c.wantReason)
		}
	}
}
