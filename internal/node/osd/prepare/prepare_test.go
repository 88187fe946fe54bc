package prepare

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// use returns the verdict that a device is to become an OSD with the settings c.
func use(name string, typ device.Type, c wire.Config, links ...string) choice.Verdict {
	return choice.Verdict{Device: device.Device{Name: name, Path: "/dev/" + name, Type: typ, Links: links}, Use: true, Reason: wire.Selected, Config: c}
}

func TestCommands(t *testing.T) {
	devices := []device.Device{
		{Name: "nvme0n1", Path: "/dev/nvme0n1", Type: device.Disk, Size: 10 << 30},
		{Name: "nvme1n1p2", Path: "/dev/nvme1n1p2", Type: device.Partition},
		{Name: "dm-7", Path: "/dev/mapper/fast-db0", Type: device.LVM, Links: []string{"/dev/fast/db0"}},
	}
	cases := []struct {
		name     string
		verdicts []choice.Verdict
		want     []string
	}{
		{name: "not used", verdicts: []choice.Verdict{{Device: device.Device{Path: "/dev/sdb"}, Reason: wire.Mounted}}},
		{
			name:     "raw",
			verdicts: []choice.Verdict{use("sdb", device.Disk, wire.Config{}), use("sdc", device.Disk, wire.Config{DeviceClass: "ssd"})},
			want: []string{
				"ceph-volume raw prepare --bluestore --data /dev/sdb",
				"ceph-volume raw prepare --bluestore --data /dev/sdc --crush-device-class ssd",
			},
		},
		{
			name:     "encrypted",
			verdicts: []choice.Verdict{use("sdb", device.Disk, wire.Config{Encrypted: true})},
			want: []string{
				"ceph-volume lvm batch --prepare --bluestore --yes --no-systemd --dmcrypt --osds-per-device 1 -- /dev/sdb",
			},
		},
		{
			name:     "several per device",
			verdicts: []choice.Verdict{use("nvme3n1", device.Disk, wire.Config{OSDsPerDevice: 4})},
			want: []string{
				"ceph-volume lvm batch --prepare --bluestore --yes --no-systemd --osds-per-device 4 -- /dev/nvme3n1",
			},
		},
		{
			name: "shared metadata device is divided by one call",
			verdicts: []choice.Verdict{
				use("sdb", device.Disk, wire.Config{MetadataDevice: "nvme0n1"}),
				use("sdx", device.Disk, wire.Config{}),
				use("sdc", device.Disk, wire.Config{MetadataDevice: "nvme0n1"}),
			},
			want: []string{
				"ceph-volume lvm batch --prepare --bluestore --yes --no-systemd --osds-per-device 1 --db-devices /dev/nvme0n1 -- /dev/sdb /dev/sdc",
				"ceph-volume raw prepare --bluestore --data /dev/sdx",
			},
		},
		{
			name: "fixed database size: one call each",
			verdicts: []choice.Verdict{
				use("sdb", device.Disk, wire.Config{MetadataDevice: "nvme0n1", DatabaseSizeMB: 1024}),
				use("sdc", device.Disk, wire.Config{MetadataDevice: "nvme0n1", DatabaseSizeMB: 1024}),
			},
			want: []string{
				"ceph-volume lvm batch --prepare --bluestore --yes --no-systemd --osds-per-device 1 --db-devices /dev/nvme0n1 --block-db-size 1073741824 --block-db-slots 9 -- /dev/sdb",
				"ceph-volume lvm batch --prepare --bluestore --yes --no-systemd --osds-per-device 1 --db-devices /dev/nvme0n1 --block-db-size 1073741824 --block-db-slots 9 -- /dev/sdc",
			},
		},
		{
			name:     "partition as database",
			verdicts: []choice.Verdict{use("sdb", device.Disk, wire.Config{MetadataDevice: "nvme1n1p2"})},
			want: []string{
				"ceph-volume lvm prepare --bluestore --no-systemd --data /dev/sdb --block.db /dev/nvme1n1p2",
			},
		},
		{
			name:     "volume as database",
			verdicts: []choice.Verdict{use("sdb", device.Disk, wire.Config{MetadataDevice: "fast/db0", Encrypted: true})},
			want: []string{
				"ceph-volume lvm prepare --bluestore --no-systemd --dmcrypt --data /dev/sdb --block.db fast/db0",
			},
		},
		{
			name:     "volume as data",
			verdicts: []choice.Verdict{use("dm-3", device.LVM, wire.Config{DeviceClass: "hdd"}, "/dev/vg1/data0")},
			want: []string{
				"ceph-volume lvm prepare --bluestore --no-systemd --crush-device-class hdd --data vg1/data0",
			},
		},
	}
	for _, c := range cases {
		var got []string
		for _, cmd := range Commands(c.verdicts, devices) {
			got = append(got, cmd.String())
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

func TestSharedBatchCountsItsOSDsAndDevices(t *testing.T) {
	devices := []device.Device{{Name: "nvme0n1", Path: "/dev/nvme0n1", Type: device.Disk}}
	conf := wire.Config{MetadataDevice: "nvme0n1", OSDsPerDevice: 2}
	got := Commands([]choice.Verdict{use("sdb", device.Disk, conf), use("sdc", device.Disk, conf)}, devices)
	if len(got) != 1 || got[0].OSDs != 4 || len(got[0].Devices) != 2 || got[0].MetadataDevice != "/dev/nvme0n1" {
		t.Errorf("got %+v; want one command for 4 OSDs on 2 devices, with /dev/nvme0n1", got)
	}
}

func TestReplacedOSDResultsDifferByUUID(t *testing.T) {
	// osd.0 after its disk was replaced, with the old one still plugged in: the surviving
	// database is the new one's.
	const fsid = "5ae6d8e4-f15a-4b52-8a5a-5d8b1bb1d6f4"
	part := func(id int, uuid string, role device.Role, vg, disk string) device.Found {
		lv := "osd-" + string(role) + "-" + uuid
		return device.Found{
			ID: id, UUID: uuid, FSID: fsid, Role: role, Path: "/dev/" + vg + "/" + lv, Mode: "lvm", Encrypted: true,
			VG: vg, LV: lv, LVUUID: "L-" + uuid, LVSize: 2 << 30, Devices: []string{disk},
		}
	}
	found := []device.Found{
		part(0, "cffbb4bc", device.RoleBlock, "ceph-old", "/dev/ubdb"),
		part(0, "f563ceca", device.RoleBlock, "ceph-new", "/dev/ubdf"), part(0, "f563ceca", device.RoleDB, "ceph-fast", "/dev/ubde"),
		part(1, "74578c75", device.RoleBlock, "ceph-1", "/dev/ubdc"), part(1, "74578c75", device.RoleDB, "ceph-fast", "/dev/ubde"),
	}
	devices := []device.Device{{Name: "ubdf", Path: "/dev/ubdf", Serial: "SERIALF", Slot: "slot-5", Size: 8 << 30}}
	osds, skipped := Results(found, devices, fsid)
	var withID0 []wire.OSD
	for _, o := range osds {
		if o.ID == 0 {
			withID0 = append(withID0, o)
		}
		if !o.Encrypted || o.Mode != "lvm" {
			t.Errorf("osd.%d: %+v; want it encrypted and on LVM", o.ID, o)
		}
	}
	if len(withID0) != 2 || withID0[0].UUID == withID0[1].UUID {
		t.Fatalf("osd.0 reported as %+v, want its old and its new self", withID0)
	}
	// The surviving DB LV has been handed to the new OSD: only that one has it.
	withDB := 0
	for _, osd := range withID0 {
		if osd.DB != nil {
			withDB++
			if osd.Data.Disk != "ubdf" || osd.Data.Serial != "SERIALF" || osd.DB.VG == "" || osd.DB.Size == 0 {
				t.Errorf("the OSD with the database is the new one, on ubdf: %+v", osd)
			}
		}
	}
	if withDB != 1 {
		t.Errorf("%d of the two have the database, want 1; skipped: %v", withDB, skipped)
	}
}

// The four devices are of another cluster, without an id, without a cluster, and a DB without its data.
func TestResultsOmitUnverifiedOSDs(t *testing.T) {
	found := []device.Found{
		{ID: 1, UUID: "a", FSID: "other", Role: device.RoleBlock, Path: "/dev/sdb", Mode: "raw"},
		{ID: -1, UUID: "b", FSID: "ours", Role: device.RoleBlock, Path: "/dev/sdc", Mode: "raw"},
		{ID: 2, UUID: "c", Role: device.RoleBlock, Path: "/dev/sdd", Mode: "raw"},
		{ID: 3, UUID: "d", FSID: "ours", Role: device.RoleDB, Path: "/dev/sde", Mode: "raw"},
	}
	osds, skipped := Results(found, nil, "ours")
	if len(osds) != 0 {
		t.Errorf("reported %+v; want no OSD", osds)
	}
	if len(skipped) != 1 || !strings.Contains(skipped[0], "data device is missing") {
		t.Errorf("skipped = %v; want only the OSD without a data device", skipped)
	}
}

func TestNewGroupsAreOnlyOnBlankDisks(t *testing.T) {
	conf := wire.Config{MetadataDevice: "fast"}
	verdicts := []choice.Verdict{use("sdb", device.Disk, conf), use("dm-1", device.LVM, conf)}
	inUse := device.Device{Name: "fast", Path: "/dev/fast", Type: device.Disk, OSDs: []device.OSD{{Role: device.RoleDB}}}
	devices := []device.Device{verdicts[0].Device, verdicts[1].Device, inUse, {Name: "sdc", Path: "/dev/sdc"}}
	if diff := cmp.Diff(devices[:1], Commands(verdicts, devices)[0].NewGroups); diff != "" {
		t.Errorf("NewGroups (-want +got):\n%s", diff)
	}
}
