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
	on := func(name string, kind device.Type, parents, children []string) device.Device {
		return device.Device{Name: name, Path: "/dev/" + name, Type: kind, Parents: parents, Children: children, Size: 1 << 40}
	}
	sdb, none := []string{"sdb"}, []string(nil)
	for _, c := range []struct {
		name    string
		devices []device.Device
		found   []device.Found
		want    []string
	}{
		{"a whole disk", []device.Device{on("sdb", device.Disk, none, none)}, []device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/sdb", Mode: "raw"}}, nil},
		{"a partition beside two others", []device.Device{on("sdb", device.Disk, none, []string{"sdb1", "sdb2", "sdb3"}), on("sdb1", device.Partition, sdb, none), on("sdb2", device.Partition, sdb, none), on("sdb3", device.Partition, sdb, none)},
			[]device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/sdb2", Mode: "raw"}}, []string{"/dev/sdb1", "/dev/sdb3"}},
		{"two OSDs on volumes, one of them encrypted", []device.Device{on("sdb", device.Disk, none, []string{"dm-0", "dm-1"}), on("dm-0", device.LVM, sdb, none), on("dm-1", device.LVM, sdb, []string{"dm-2"}), on("dm-2", device.Crypt, []string{"dm-1"}, none)},
			[]device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/dm-0", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}}, {OSD: osd(2, "u2", "f"), Path: "/dev/dm-1", Mode: "lvm", VG: "v", LV: "b", Devices: []string{"/dev/sdb"}}}, nil},
		{"a volume beside a user's", []device.Device{on("sdb", device.Disk, none, []string{"dm-0", "dm-1"}), on("dm-0", device.LVM, sdb, none), on("dm-1", device.LVM, sdb, none)},
			[]device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/dm-0", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}}}, []string{"/dev/dm-1"}},
		{"a volume beside another cluster's", []device.Device{on("sdb", device.Disk, none, []string{"dm-0", "dm-1"}), on("dm-0", device.LVM, sdb, none), on("dm-1", device.LVM, sdb, none)},
			[]device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/dm-0", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}}, {OSD: osd(1, "x1", "other"), Path: "/dev/dm-1", Mode: "lvm", VG: "v", LV: "b", Devices: []string{"/dev/sdb"}}}, []string{"/dev/dm-1"}},
		{"an encrypted partition", []device.Device{on("sdb", device.Disk, none, []string{"sdb1"}), on("sdb1", device.Partition, sdb, []string{"dm-0"}), on("dm-0", device.Crypt, []string{"sdb1"}, none)},
			[]device.Found{{OSD: osd(1, "u1", "f"), Path: "/dev/sdb1", Mode: "raw"}}, nil},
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

// A database on a partition, or on a disk of its own, belongs to the record of its OSD: by its
// label, and where it is encrypted by the tags of the data.
func TestDatabaseOutsideLVM(t *testing.T) {
	devices := []device.Device{
		{Name: "sdb", Path: "/dev/sdb", Type: device.Disk}, {Name: "nvme0n1p3", Path: "/dev/nvme0n1p3", Type: device.Partition, Links: []string{"/dev/disk/by-partuuid/aaaa"}, Serial: "FAST"},
		{Name: "dm-7", Path: "/dev/mapper/x", Type: device.Crypt},
	}
	data := device.Found{OSD: device.OSD{ID: 1, UUID: "u1", FSID: "f", Role: device.RoleBlock}, Path: "/dev/v/a", Mode: "lvm", VG: "v", LV: "a", Devices: []string{"/dev/sdb"}}
	tagged := data
	tagged.Partitions = map[device.Role]string{device.RoleDB: "AAAA"}
	labelled := device.Found{OSD: device.OSD{ID: -1, UUID: "u1", Role: device.RoleDB}, Path: "/dev/nvme0n1p3", Mode: "raw"}
	strange, mapped := labelled, labelled
	strange.UUID, mapped.Path = "u2", "/dev/mapper/x"
	for _, c := range []struct {
		name  string
		found []device.Found
		want  string
	}{
		{"by its label", []device.Found{data, labelled}, "/dev/nvme0n1p3"},
		{"by the tags of the data", []device.Found{tagged}, "/dev/disk/by-partuuid/aaaa"},
		{"by the tags, with its mapping open", []device.Found{tagged, mapped}, "/dev/disk/by-partuuid/aaaa"},
		{"another OSD's", []device.Found{data, strange}, ""},
	} {
		osds, _ := Results(c.found, devices, "f")
		if len(osds) != 1 || (osds[0].DB != nil) != (c.want != "") || c.want != "" && (osds[0].DB.Path != c.want || osds[0].DB.Serial != "FAST" || osds[0].DB.LV != "") {
			t.Errorf("%s: %+v", c.name, osds)
		}
	}
}
