package prepare

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// Non-OSD devices that share an OSD's disk are reported.
func TestColocatedDevices(t *testing.T) {
	osd := func(id int, uuid, fsid string) device.OSD {
		return device.OSD{ID: id, UUID: uuid, FSID: fsid, Role: device.RoleBlock}
	}
	newDevice := func(name string, kind device.Type, parents, children []string) device.Device {
		return device.Device{Name: name, Path: "/dev/" + name, Type: kind, Parents: parents, Children: children, Size: 1 << 40}
	}
	sdb, none := []string{"sdb"}, []string(nil)
	for _, c := range []struct {
		name    string
		devices []device.Device
		found   []device.Found
		want    []string
	}{
		{
			name:    "a whole disk",
			devices: []device.Device{newDevice("sdb", device.Disk, none, none)},
			found:   []device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/sdb", Mode: "raw"}},
		},
		{
			name: "a partition beside two others",
			devices: []device.Device{
				newDevice("sdb", device.Disk, none, []string{"sdb1", "sdb2", "sdb3"}),
				newDevice("sdb1", device.Partition, sdb, none),
				newDevice("sdb2", device.Partition, sdb, none),
				newDevice("sdb3", device.Partition, sdb, none),
			},
			found: []device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/sdb2", Mode: "raw"}},
			want:  []string{"/dev/sdb1", "/dev/sdb3"},
		},
		{
			name: "two OSDs on volumes, one of them encrypted",
			devices: []device.Device{
				newDevice("sdb", device.Disk, none, []string{"dm-0", "dm-1"}),
				newDevice("dm-0", device.LVM, sdb, none),
				newDevice("dm-1", device.LVM, sdb, []string{"dm-2"}),
				newDevice("dm-2", device.Crypt, []string{"dm-1"}, none),
			},
			found: []device.Found{
				{OSD: osd(1, "u1", "f"), Path: "/dev/dm-0", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}},
				{OSD: osd(2, "u2", "f"), Path: "/dev/dm-1", Mode: "lvm", VG: "v", LV: "b", Devices: []string{"/dev/sdb"}},
			},
		},
		{
			name: "a volume beside a user's",
			devices: []device.Device{
				newDevice("sdb", device.Disk, none, []string{"dm-0", "dm-1"}),
				newDevice("dm-0", device.LVM, sdb, none),
				newDevice("dm-1", device.LVM, sdb, none),
			},
			found: []device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/dm-0", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}}},
			want:  []string{"/dev/dm-1"},
		},
		{
			name: "a volume beside another cluster's",
			devices: []device.Device{
				newDevice("sdb", device.Disk, none, []string{"dm-0", "dm-1"}),
				newDevice("dm-0", device.LVM, sdb, none),
				newDevice("dm-1", device.LVM, sdb, none),
			},
			found: []device.Found{
				{OSD: osd(1, "u1", "f"), Path: "/dev/dm-0", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}},
				{OSD: osd(1, "x1", "other"), Path: "/dev/dm-1", Mode: "lvm", VG: "v", LV: "b", Devices: []string{"/dev/sdb"}},
			},
			want: []string{"/dev/dm-1"},
		},
		{
			name: "an encrypted partition",
			devices: []device.Device{
				newDevice("sdb", device.Disk, none, []string{"sdb1"}),
				newDevice("sdb1", device.Partition, sdb, []string{"dm-0"}),
				newDevice("dm-0", device.Crypt, []string{"sdb1"}, none),
			},
			found: []device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/sdb1", Mode: "raw"}},
		},
	} {
		osds, _ := Results(c.found, device.Merge(c.devices, c.found), "f")
		if len(osds) == 0 {
			t.Fatalf("%s: no OSD", c.name)
		}
		if diff := cmp.Diff(c.want, osds[0].Data.Beside); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

// A DB on a partition is added to the record of its OSD. It is found by its label or, if encrypted, by the tags of the data LV.
func TestDatabaseOutsideLVM(t *testing.T) {
	devices := []device.Device{
		{Name: "sdb", Path: "/dev/sdb", Type: device.Disk}, {Name: "nvme0n1p3", Path: "/dev/nvme0n1p3", Type: device.Partition, Links: []string{"/dev/disk/by-partuuid/aaaa"}, Serial: "FAST"},
		{Name: "dm-7", Path: "/dev/mapper/x", Type: device.Crypt},
	}
	data := device.Found{ID: 1, UUID: "u1", FSID: "f", Role: device.RoleBlock, Path: "/dev/v/a", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}}
	tagged := data
	tagged.Partitions = map[device.Role]string{device.RoleDB: "AAAA"}
	labelled := device.Found{ID: -1, UUID: "u1", Role: device.RoleDB, Path: "/dev/nvme0n1p3", Mode: "raw"}
	ofOtherOSD, inMapping := labelled, labelled
	ofOtherOSD.UUID, inMapping.Path = "u2", "/dev/mapper/x"
	for _, c := range []struct {
		name  string
		found []device.Found
		want  string
	}{
		{name: "by its label", found: []device.Found{data, labelled}, want: "/dev/nvme0n1p3"},
		{name: "by the tags of the data", found: []device.Found{tagged}, want: "/dev/disk/by-partuuid/aaaa"},
		{name: "by the tags, with its mapping open", found: []device.Found{tagged, inMapping}, want: "/dev/disk/by-partuuid/aaaa"},
		{name: "another OSD's", found: []device.Found{data, ofOtherOSD}},
	} {
		osds, _ := Results(c.found, devices, "f")
		if len(osds) != 1 || (osds[0].DB != nil) != (c.want != "") || c.want != "" && (osds[0].DB.Path != c.want || osds[0].DB.Serial != "FAST" || osds[0].DB.LV != "") {
			t.Errorf("%s: got %+v, want one OSD whose DB has the path %q", c.name, osds, c.want)
		}
	}
}
