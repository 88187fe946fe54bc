package provision

import (
	"errors"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Nobody has requested a replacement of osd.1. Each case says whether the scan reports a swap, and which disk it reserves.
func TestDiskInTheSlotOfAnOccupant(t *testing.T) {
	disk := func(name, serial string, holds ...device.OSD) device.Device {
		return device.Device{
			Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 10 << 30, HasNode: true, Serial: serial,
			Links: []string{"/dev/disk/by-path/" + name}, OSDs: holds,
		}
	}
	data := device.OSD{ID: 1, UUID: "u", Role: device.RoleBlock}
	db := device.OSD{ID: 1, UUID: "u", Role: device.RoleDB}
	used := disk("sdb", "NEW")
	used.FSType = "ext4"

	// osd.1 was on sdb. Its database, if it has one, was on sdd.
	for name, c := range map[string]struct {
		devices []device.Device
		// anonymous means that no serial number was recorded for the old disk, and unreadable that sdb cannot be read.
		anonymous, withDB, unreadable bool
		neighbors                     []wire.UnusedDisk
		// want is nil if nothing is to be reported. Its Doubt is a part of the text.
		want     *wire.Swapped
		reserved string
	}{
		"the disk is still there": {devices: []device.Device{disk("sdb", "OLD", data)}},
		"the slot is empty":       {devices: []device.Device{disk("sdc", "SPARE")}, neighbors: []wire.UnusedDisk{{Serial: "SPARE"}}},
		"a new disk under another path": {
			devices: []device.Device{disk("sdc", "NEW")}, want: &wire.Swapped{NeedsName: true, Doubt: "another path"}, reserved: "/dev/sdc",
		},
		"the disk has moved":              {devices: []device.Device{disk("sdb", "NEW"), disk("sdc", "OLD", data)}},
		"the disk is unreadable":          {devices: []device.Device{disk("sdb", "OLD")}, unreadable: true},
		"an anonymous disk is unreadable": {devices: []device.Device{disk("sdb", "")}, anonymous: true, unreadable: true},
		"a blank disk":                    {devices: []device.Device{disk("sdb", "NEW")}, want: &wire.Swapped{}, reserved: "/dev/sdb"},
		"the disk was wiped":              {devices: []device.Device{disk("sdb", "OLD")}, want: &wire.Swapped{NeedsName: true}, reserved: "/dev/sdb"},
		"a disk with data":                {devices: []device.Device{used}, want: &wire.Swapped{Doubt: "ext4"}, reserved: "/dev/sdb"},
		"no serial number": {
			devices: []device.Device{disk("sdb", "")}, anonymous: true, want: &wire.Swapped{NeedsName: true, Doubt: "cannot distinguish"}, reserved: "/dev/sdb",
		},
		"the old disk is in another slot, and shows no OSD": {
			devices: []device.Device{disk("sdb", "NEW"), disk("sdc", "OLD")}, want: &wire.Swapped{Doubt: "still in the node"}, reserved: "/dev/sdb",
		},
		"a disk that the node had before": {
			devices: []device.Device{disk("sdb", "NEW")}, neighbors: []wire.UnusedDisk{{Serial: "NEW"}},
			want: &wire.Swapped{NeedsName: true, Doubt: "before"}, reserved: "/dev/sdb",
		},
		"a blank metadata device": {
			devices: []device.Device{disk("sdb", "OLD", data), disk("sdd", "NEW")}, withDB: true, want: &wire.Swapped{Metadata: true}, reserved: "/dev/sdd",
		},
		"a blank disk beside the database": {
			devices: []device.Device{disk("sdb", "NEW"), disk("sdd", "DB", db)}, withDB: true, want: &wire.Swapped{}, reserved: "/dev/sdb",
		},
		"a blank disk without a metadata device": {
			devices: []device.Device{disk("sdb", "NEW")}, withDB: true, want: &wire.Swapped{Doubt: "metadata device is gone"}, reserved: "/dev/sdb",
		},
	} {
		t.Run(name, func(t *testing.T) {
			occupant := wire.Occupant{OSD: 1, UUID: "u", Data: wire.Disk{Serial: "OLD", ByPath: "/dev/disk/by-path/sdb"}, Neighbors: c.neighbors}
			if c.anonymous {
				occupant.Data.Serial = ""
			}
			if c.withDB {
				occupant.Metadata = wire.Disk{Serial: "DB", ByPath: "/dev/disk/by-path/sdd"}
			}
			scanned := inspect.Result{Devices: c.devices}
			if c.unreadable {
				scanned.Unreadable = map[string]error{"sdb": errors.New("input/output error")}
			}

			out := findReplacementDisks(choice.Facts{Occupants: []wire.Occupant{occupant}}, scanned)

			if c.reserved == "" && len(out.Reserved) > 0 || c.reserved != "" && out.Reserved[c.reserved] != "osd.1" {
				t.Errorf("Reserved = %v, want %q", out.Reserved, c.reserved)
			}
			got, reported := out.Swapped[1]
			if reported != (c.want != nil) {
				t.Fatalf("Swapped = %+v, want %+v", out.Swapped, c.want)
			}
			if !reported {
				return
			}
			sameDoubt := strings.Contains(got.Doubt, c.want.Doubt) && (got.Doubt == "") == (c.want.Doubt == "")
			if !sameDoubt || got.NeedsName != c.want.NeedsName || got.Metadata != c.want.Metadata {
				t.Errorf("Swapped = %+v, want %+v", got, *c.want)
			}
		})
	}
}
