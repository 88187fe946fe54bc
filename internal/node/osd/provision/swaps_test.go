package provision

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// pendingOSD7 returns the destroyed osd.7, whose disk with the serial number OLD was in slot-1.
func pendingOSD7() wire.Pending {
	return wire.Pending{OSD: 7, UUID: "old-uuid", Before: []string{"serial OLD"}, Old: wire.Disk{
		Serial: "OLD", ByPath: "/dev/disk/by-path/slot-1", Size: 10 << 30,
	}}
}

func TestTheReplacementIsReservedAndReported(t *testing.T) {
	fake := node("sdb", "sdc")
	fake.devices[0].Links = []string{"/dev/disk/by-path/slot-1"}
	report, err := Run(t.Context(), fake, fake, choice.Selection{UseAll: true}, choice.Facts{FSID: fsid, Pending: []wire.Pending{pendingOSD7()}}, discardReport)
	if err != nil {
		t.Fatal(err)
	}
	if len(fake.ran) != 1 || len(report.OSDs) != 1 || report.OSDs[0].Data.Path != "/dev/sdc" {
		t.Errorf("the other disk becomes an OSD, this one must not: ran %v, %+v", fake.ran, report.OSDs)
	}
	if v := report.Devices[0]; v.Use || v.Reason != wire.Held {
		t.Errorf("verdict on the replacement: %+v; want Held", v)
	}
	if report.Swaps == nil || report.Swaps.Matches[7].Serial != "S-sdb" || report.Swaps.Matches[7].Device != "/dev/disk/by-path/slot-1" {
		t.Errorf("swaps %+v; want osd.7 matched with sdb by its slot", report.Swaps)
	}
}

func TestTheOldOSDIsNotReported(t *testing.T) {
	fake := node("sdb", "sdc")
	fake.osds["/dev/sdb"] = device.OSD{ID: 7, UUID: "old-uuid", FSID: fsid, Role: device.RoleBlock}
	fake.osds["/dev/sdc"] = device.OSD{ID: 8, UUID: "other", FSID: fsid, Role: device.RoleBlock}
	report, err := Run(t.Context(), fake, fake, choice.Selection{UseAll: true}, choice.Facts{FSID: fsid, Pending: []wire.Pending{pendingOSD7()}}, discardReport)
	if err != nil || len(report.OSDs) != 1 || report.OSDs[0].ID != 8 || report.State != Completed {
		t.Errorf("got %+v, %v; want Completed with only osd.8", report, err)
	}
}

func TestKnownAndIdentities(t *testing.T) {
	devices := []wire.Device{
		{Path: "/dev/sdb", Type: device.Disk, Size: 5, Serial: "S"},
		{Path: "/dev/sdc", Type: device.Disk, Size: 6, WWN: "w"},
		{Path: "/dev/loop1", Type: device.Loop, Size: 7},
		{Path: "/dev/loop2", Type: device.Loop},
		{Path: "/dev/loop3", Type: device.Loop, Size: 7, Reason: wire.NoDeviceNode},
		{Path: "/dev/mapper/x", Type: device.LVM, Size: 7},
		{Path: "/dev/sdz", Reason: wire.NoSuchDevice},
	}
	if diff := cmp.Diff([]string{"/dev/loop1  7", "/dev/sdb S 5", "/dev/sdc  6"}, wire.Known(devices)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"place /dev/loop1  7", "serial S", "wwn w"}, wire.Identities(devices)); diff != "" {
		t.Error(diff)
	}
}

func discardReport(context.Context, Report) error { return nil }

// Leftovers of an interrupted replacement do not block the next attempt; any other data does.
func TestLeftoversOfAnAttempt(t *testing.T) {
	lvName := volume.BlockName(fsid, "old-uuid")
	for name, c := range map[string]struct {
		change func(d *device.Device, lv *device.Device)
		match  bool
	}{
		"its volume":             {change: func(*device.Device, *device.Device) {}, match: true},
		"its volume, not tagged": {change: func(d *device.Device, _ *device.Device) { d.OSDs = nil }, match: true},
		"its volume, not active": {change: func(d *device.Device, _ *device.Device) { d.Children = nil }, match: true},
		"its label": {
			change: func(d *device.Device, _ *device.Device) {
				d.Children, d.FSType, d.OSDs[0].UUID = nil, "ceph_bluestore", volume.AttemptUUID([8]byte{1}, fsid, "old-uuid")
			},
			match: true,
		},
		"its label, just begun": {
			change: func(d *device.Device, _ *device.Device) {
				d.Children, d.FSType, d.OSDs[0] = nil, "", device.OSD{ID: -1, UUID: volume.AttemptUUID([8]byte{1}, fsid, "old-uuid"), Role: device.RoleBlock}
			},
			match: true,
		},
		"an older disk of the same OSD": {
			change: func(d *device.Device, _ *device.Device) { d.Children, d.FSType = nil, "ceph_bluestore" },
			match:  false,
		},
		"another cluster's":         {change: func(d *device.Device, _ *device.Device) { d.OSDs[0].FSID = "x" }, match: false},
		"the old OSD":               {change: func(d *device.Device, _ *device.Device) { d.OSDs[0].UUID = "old-uuid" }, match: false},
		"another OSD":               {change: func(d *device.Device, _ *device.Device) { d.OSDs[0].ID = 8 }, match: false},
		"a database":                {change: func(d *device.Device, _ *device.Device) { d.OSDs[0].Role = device.RoleDB }, match: false},
		"a foreign volume":          {change: func(_ *device.Device, lv *device.Device) { lv.Path = "/dev/mapper/vg-data" }, match: false},
		"a partition":               {change: func(_ *device.Device, lv *device.Device) { lv.Type = device.Partition }, match: false},
		"a partition table as well": {change: func(d *device.Device, _ *device.Device) { d.PartTable = "gpt" }, match: false},
	} {
		t.Run(name, func(t *testing.T) {
			// Before the change, the disk in the slot of osd.7 holds the LV of a failed attempt.
			d, lv := disk("sdb"), device.Device{Name: "dm-0", Path: "/dev/mapper/" + volume.Mangled("ceph-a", lvName), Type: device.LVM}
			d.Links, d.FSType, d.Children = []string{"/dev/disk/by-path/slot-1"}, "LVM2_member", []string{"dm-0"}
			d.OSDs = []device.OSD{{ID: 7, UUID: "new", FSID: fsid, Role: device.RoleBlock}}
			c.change(&d, &lv)
			out := findReplacementDisks(choice.Facts{FSID: fsid, Pending: []wire.Pending{pendingOSD7()}}, inspect.Result{Devices: []device.Device{d, lv}})
			if _, ok := out.Matches[7]; ok != c.match {
				t.Errorf("got %+v, want a match: %t", out, c.match)
			}
		})
	}
}

// A block-mode volume can be blank, and a cloud attaches it wherever there is a free slot.
func TestAPersistentVolumeIsNoReplacement(t *testing.T) {
	for _, c := range []struct {
		name, slot, with, question string
	}{
		{name: "in the old slot", slot: "slot-1", question: "PersistentVolume database"},
		{name: "in another slot", slot: "slot-2"},
		{name: "named", slot: "slot-2", with: "/dev/sdb", question: "PersistentVolume database"},
	} {
		fake, p := node("sdb"), pendingOSD7()
		fake.devices[0].Links, p.With = []string{"/dev/disk/by-path/" + c.slot}, c.with
		facts := choice.Facts{FSID: fsid, Pending: []wire.Pending{p}, Volumes: []wire.PersistentVolume{{Name: "database", Path: "/dev/sdb"}}}
		report, err := Run(t.Context(), fake, fake, choice.Selection{Named: []wire.Named{{Ref: "sdb"}}}, facts, discardReport)
		if err != nil {
			t.Fatal(err)
		}
		_, matched := report.Swaps.Matches[7]
		if matched || len(fake.ran) > 0 || !strings.Contains(report.Swaps.Questions[7], c.question) {
			t.Errorf("%s: ran %v, %+v; want no command, no match, and the case's question", c.name, fake.ran, report.Swaps)
		}
	}
}
