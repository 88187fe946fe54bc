package choice

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const ours = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"

// blank returns a device that passes every check.
func blank(name string) device.Device {
	return device.Device{
		Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 10 << 30, HasNode: true,
		Inventory: &device.Inventory{Available: true},
	}
}

// blankExcept returns a blank device with one change.
func blankExcept(name string, change func(*device.Device)) device.Device {
	d := blank(name)
	change(&d)
	return d
}

// Each device is offered through each of the four selectors. No selector may get a device used that is not blank.
func TestNothingButABlankDeviceIsUsed(t *testing.T) {
	osd := func(fsid string) []device.OSD {
		return []device.OSD{{ID: 3, UUID: "u3", FSID: fsid, Role: device.RoleBlock}}
	}
	cases := []struct {
		name     string
		dev      device.Device
		want     wire.DeviceReason
		wantText string
	}{
		{name: "blank", dev: blank("sdb"), want: wire.Selected, wantText: "useAllDevices"},
		{name: "rbd", dev: blank("rbd0"), want: wire.UnsupportedDeviceType, wantText: "network"},
		{name: "nbd", dev: blank("nbd12"), want: wire.UnsupportedDeviceType, wantText: "network"},
		{name: "drbd", dev: blank("drbd1000"), want: wire.UnsupportedDeviceType, wantText: "network"},
		{name: "zram", dev: blank("zram0"), want: wire.UnsupportedDeviceType, wantText: "memory"},
		{
			name:     "on a network device",
			dev:      blankExcept("dm-0", func(d *device.Device) { d.Network = true }),
			want:     wire.UnsupportedDeviceType,
			wantText: "stacked",
		},
		{name: "multipath", dev: blankExcept("dm-0", func(d *device.Device) { d.Type = device.Multipath }), want: wire.Selected},
		{
			name: "partition",
			dev:  blankExcept("sdb1", func(d *device.Device) { d.Type, d.PartTable = device.Partition, "gpt" }),
			want: wire.Selected,
		},
		{
			name:     "its own child",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Children = []string{"sdb"} }),
			want:     wire.HasHolders,
			wantText: "sdb",
		},
		{name: "local volume", dev: blank("sdv"), want: wire.NotSelectedByName, wantText: "PersistentVolume local"},
		{
			name:     "volume of a pod",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Inventory.Rejected = []string{device.PodVolume} }),
			want:     wire.Unavailable,
			wantText: "block volume of a PVC",
		},
		{
			name: "signature that only blkid sees",
			dev: blankExcept("sdb", func(d *device.Device) {
				d.Inventory = &device.Inventory{Rejected: []string{device.HasFilesystem}}
			}),
			want:     wire.HasData,
			wantText: "it holds a filesystem",
		},
		{
			name:     "rejected without a reason",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Inventory.Available = false }),
			want:     wire.Unavailable,
			wantText: "without a reason",
		},
		{
			name: "database of an unknown OSD",
			dev: blankExcept("sdb", func(d *device.Device) {
				d.OSDs = []device.OSD{{ID: -1, UUID: "u3", Role: device.RoleDB}}
			}),
			want:     wire.ForeignOSD,
			wantText: "db of OSD u3, not of",
		},
		{
			name:     "no node",
			dev:      blankExcept("sdb", func(d *device.Device) { d.HasNode = false }),
			want:     wire.NoDeviceNode,
			wantText: "no device node",
		},
		{name: "rom", dev: blankExcept("sr0", func(d *device.Device) { d.Type = device.ROM }), want: wire.NotADisk, wantText: "ROM"},
		{
			name:     "read-only",
			dev:      blankExcept("sdb", func(d *device.Device) { d.ReadOnly = true }),
			want:     wire.ReadOnly,
			wantText: "read-only",
		},
		{
			name:     "mounted",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Mounts = []string{"/data"} }),
			want:     wire.Mounted,
			wantText: "/data",
		},
		{name: "file system", dev: blankExcept("sdb", func(d *device.Device) { d.FSType = "xfs" }), want: wire.HasData, wantText: "xfs"},
		{
			name:     "partition table",
			dev:      blankExcept("sdb", func(d *device.Device) { d.PartTable = "gpt" }),
			want:     wire.HasData,
			wantText: "gpt",
		},
		{
			name: "backup of a partition table",
			dev: blankExcept("sdb", func(d *device.Device) {
				d.Inventory = &device.Inventory{Rejected: []string{device.HasBackupGPT}}
			}),
			want:     wire.HasData,
			wantText: "backup of a gpt",
		},
		{
			name:     "holders",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Children = []string{"sdb1"} }),
			want:     wire.HasHolders,
			wantText: "sdb1",
		},
		{name: "small", dev: blankExcept("sdb", func(d *device.Device) { d.Size = 4 << 30 }), want: wire.TooSmall, wantText: "5 GiB"},
		{name: "our OSD", dev: blankExcept("sdb", func(d *device.Device) { d.OSDs = osd(ours) }), want: wire.InUse, wantText: "osd.3"},
		{
			name:     "foreign OSD",
			dev:      blankExcept("sdb", func(d *device.Device) { d.OSDs = osd("other") }),
			want:     wire.ForeignOSD,
			wantText: "cluster other",
		},
		{
			name:     "OSD of an unknown cluster",
			dev:      blankExcept("sdb", func(d *device.Device) { d.OSDs = osd("") }),
			want:     wire.ForeignOSD,
			wantText: "not of this cluster",
		},
		{
			name: "rejected",
			dev: blankExcept("sdb", func(d *device.Device) {
				d.Inventory = &device.Inventory{Rejected: []string{"Has GPT headers", "locked"}}
			}),
			want:     wire.Unavailable,
			wantText: "Has GPT headers; locked",
		},
		{
			name:     "not inspected",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Inventory = nil }),
			want:     wire.NotInspected,
			wantText: "not inspected",
		},
		{
			name:     "being replaced",
			dev:      blankExcept("sdb", func(d *device.Device) { d.Inventory.BeingReplaced = true }),
			want:     wire.BeingReplaced,
			wantText: "mark",
		},
		{
			name:     "lv",
			dev:      blankExcept("dm-0", func(d *device.Device) { d.Type = device.LVM }),
			want:     wire.NotSelectedByName,
			wantText: "logical",
		},
		{
			name:     "loop",
			dev:      blankExcept("loop0", func(d *device.Device) { d.Type = device.Loop }),
			want:     wire.NotSelectedByName,
			wantText: "ROOK_CEPH_ALLOW_LOOP_DEVICES",
		},
		{
			name:     "dm-crypt",
			dev:      blankExcept("dm-1", func(d *device.Device) { d.Type = device.Crypt }),
			want:     wire.NotSelectedByName,
			wantText: "\"crypt\"",
		},
		{
			name:     "raid set",
			dev:      blankExcept("md0", func(d *device.Device) { d.Type = "raid1" }),
			want:     wire.NotSelectedByName,
			wantText: "\"raid1\"",
		},
		{name: "held", dev: blank("sdz"), want: wire.Held, wantText: "osd.5"},
	}
	facts := Facts{FSID: ours, Reserved: map[string]string{"/dev/sdz": "osd.5"}, Volumes: []wire.PersistentVolume{{Name: "local", Path: "/dev/sdv"}}}
	for _, c := range cases {
		for _, how := range []struct {
			name string
			sel  Selection
		}{
			{"all", Selection{UseAll: true}},
			{"named", Selection{Named: []wire.Named{{Ref: c.dev.Name}}}},
			{"filter", Selection{Filter: regexp.MustCompile(".")}},
			{"path filter", Selection{PathFilter: regexp.MustCompile(".")}},
		} {
			want := c.want

			// Naming a device lifts NotSelectedByName, except for a loop device, which also needs AllowLoop.
			if how.name == "named" && want == wire.NotSelectedByName && c.dev.Type != device.Loop {
				want = wire.Selected
			}
			got := Choose([]device.Device{c.dev}, how.sel, facts)
			if len(got) != 1 || got[0].Reason != want || got[0].Use != (want == wire.Selected) {
				t.Errorf("%s selected by %s: %+v, want %s", c.name, how.name, got, want)
			}
			if how.name == "all" && !strings.Contains(got[0].Message, c.wantText) {
				t.Errorf("%s: message %q does not contain %q", c.name, got[0].Message, c.wantText)
			}
		}
	}
}

// The root filesystem is on an LV on sda1, so all three layers count as mounted. sdb has a partition without a mount.
func TestMountOnAPartitionProtectsTheDisk(t *testing.T) {
	devices := []device.Device{
		blankExcept("sda", func(d *device.Device) { d.Children = []string{"sda1"} }),
		blankExcept("sda1", func(d *device.Device) { d.Type = device.Partition; d.Children = []string{"dm-0"} }),
		blankExcept("dm-0", func(d *device.Device) { d.Type = device.LVM; d.Mounts = []string{"/"} }),
		blankExcept("sdb", func(d *device.Device) { d.Children = []string{"sdb1"} }),
	}
	for _, v := range Choose(devices, Selection{UseAll: true}, Facts{FSID: ours}) {
		if v.Use || (v.Reason == wire.Mounted) == (v.Device.Name == "sdb") {
			t.Errorf("%s: %s %s; want it unused, and Mounted unless it is sdb", v.Device.Name, v.Reason, v.Message)
		}
	}
}

func TestPrecedence(t *testing.T) {
	devices := []device.Device{
		blankExcept("sdb", func(d *device.Device) { d.Links = []string{"/dev/disk/by-path/pci-1"} }),
		blankExcept("sdc", func(d *device.Device) { d.Links = []string{"/dev/disk/by-path/pci-2"} }),
		blank("nvme0n1"),
	}
	used := func(sel Selection) []string {
		var names []string
		for _, v := range Choose(devices, sel, Facts{FSID: ours}) {
			if v.Use {
				names = append(names, v.Device.Name)
			}
		}
		return names
	}
	all := Selection{
		UseAll: true, Filter: regexp.MustCompile("^sd"), PathFilter: regexp.MustCompile("pci-2$"),
		Named: []wire.Named{{Ref: "/dev/disk/by-path/pci-1"}},
	}
	steps := []struct {
		name string
		drop func(*Selection)
		want []string
	}{
		{name: "names win over everything", drop: func(*Selection) {}, want: []string{"sdb"}},
		{name: "then deviceFilter", drop: func(s *Selection) { s.Named = nil }, want: []string{"sdb", "sdc"}},
		{name: "then devicePathFilter", drop: func(s *Selection) { s.Filter = nil }, want: []string{"sdc"}},
		{name: "then useAllDevices", drop: func(s *Selection) { s.PathFilter = nil }, want: []string{"sdb", "sdc", "nvme0n1"}},
		{name: "nothing selected, nothing used", drop: func(s *Selection) { s.UseAll = false }},
	}
	for _, s := range steps {
		s.drop(&all)
		if diff := cmp.Diff(s.want, used(all)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", s.name, diff)
		}
	}
}

func TestUnmatchedNamesAreReported(t *testing.T) {
	d := blankExcept("sdb", func(d *device.Device) { d.Links = []string{"/dev/disk/by-id/x"} })
	got := Choose([]device.Device{d}, Selection{Named: []wire.Named{
		{Ref: "sdb", Config: wire.Config{DeviceClass: "hdd"}}, {Ref: "sdq"}, {Ref: "/dev/disk/by-id/x", Config: wire.Config{DeviceClass: "ssd"}},
	}}, Facts{FSID: ours})
	if len(got) != 3 {
		t.Fatalf("got %d verdicts, want the device, the missing one and the double one", len(got))
	}
	if !got[0].Use || got[0].Config.DeviceClass != "hdd" {
		t.Errorf("first entry must count: %+v", got[0])
	}
	if got[1].Reason != wire.NoSuchDevice || !strings.Contains(got[1].Message, "devices[1]") {
		t.Errorf("missing device: %+v; want NoSuchDevice for devices[1]", got[1])
	}
	if got[2].Reason != wire.DuplicateEntry || !strings.Contains(got[2].Message, "devices[2]") {
		t.Errorf("double name: %+v; want DuplicateEntry for devices[2]", got[2])
	}
}

// The blank disk sdb is to have its DB on nvme0n1. Each case gives the verdicts on both for one state of nvme0n1.
func TestMetadataDevice(t *testing.T) {
	sel := Selection{UseAll: true, Config: wire.Config{MetadataDevice: "nvme0n1"}}
	reasonsWith := func(fast device.Device) (wire.DeviceReason, wire.DeviceReason) {
		got := Choose([]device.Device{blank("sdb"), fast, blankExcept("dm-2", func(d *device.Device) { d.Mounts = []string{"/"} })}, sel, Facts{FSID: ours})
		return got[0].Reason, got[1].Reason
	}
	holding := func(fsid string, role device.Role) func(*device.Device) {
		return func(d *device.Device) {
			d.Inventory = &device.Inventory{Rejected: []string{"LVM detected"}}
			d.FSType, d.Children = "LVM2_member", []string{"dm-1"}
			d.OSDs = []device.OSD{{ID: 1, UUID: "u", FSID: fsid, Role: role}}
		}
	}
	cases := []struct {
		name     string
		fast     device.Device
		wantData wire.DeviceReason
		wantMeta wire.DeviceReason
	}{
		{name: "blank", fast: blank("nvme0n1"), wantData: wire.Selected, wantMeta: wire.MetadataOnly},
		{
			name:     "shared with our OSDs",
			fast:     blankExcept("nvme0n1", holding(ours, device.RoleDB)),
			wantData: wire.Selected,
			wantMeta: wire.InUse,
		},
		{
			name:     "another cluster's",
			fast:     blankExcept("nvme0n1", holding("other", device.RoleDB)),
			wantData: wire.NoMetadata,
			wantMeta: wire.ForeignOSD,
		},
		{
			name:     "a data device",
			fast:     blankExcept("nvme0n1", holding(ours, device.RoleBlock)),
			wantData: wire.NoMetadata,
			wantMeta: wire.InUse,
		},
		{
			name:     "a file system",
			fast:     blankExcept("nvme0n1", func(d *device.Device) { d.FSType = "ext4" }),
			wantData: wire.NoMetadata,
			wantMeta: wire.MetadataOnly,
		},
		{
			name:     "mounted",
			fast:     blankExcept("nvme0n1", func(d *device.Device) { d.Mounts = []string{"/"} }),
			wantData: wire.NoMetadata,
			wantMeta: wire.Mounted,
		},
		{
			name:     "shared with a mounted volume",
			fast:     blankExcept("nvme0n1", func(d *device.Device) { holding(ours, device.RoleDB)(d); d.Children = []string{"dm-2"} }),
			wantData: wire.NoMetadata,
			wantMeta: wire.InUse,
		},
		{name: "missing", fast: blank("nvme1n1"), wantData: wire.NoMetadata, wantMeta: wire.NoMetadata},
	}
	for _, c := range cases {
		data, meta := reasonsWith(c.fast)
		if data != c.wantData || meta != c.wantMeta {
			t.Errorf("%s: data %s, metadata %s; want %s, %s", c.name, data, meta, c.wantData, c.wantMeta)
		}
	}
}

func TestLoopAndVolume(t *testing.T) {
	loop := blankExcept("loop0", func(d *device.Device) { d.Type = device.Loop })
	loop.WWN = "0x5000"
	if got := Choose([]device.Device{loop}, Selection{UseAll: true}, Facts{FSID: ours, AllowLoop: true}); !got[0].Use {
		t.Errorf("loop device that udev presents as a disk: %+v; want it used", got[0])
	}
	lv := blankExcept("dm-0", func(d *device.Device) { d.Type = device.LVM; d.Links = []string{"/dev/vg/lv"} })
	if got := Choose([]device.Device{lv}, Selection{Named: []wire.Named{{Ref: "vg/lv"}}}, Facts{FSID: ours}); !got[0].Use {
		t.Errorf("named volume: %+v; want it used", got[0])
	}
}

// If the cluster's fsid is unknown, no OSD counts as the cluster's own, and none may be wiped.
func TestUnknownFSID(t *testing.T) {
	holding := func(name, fsid string) device.Device {
		return blankExcept(name, func(d *device.Device) { d.OSDs = []device.OSD{{UUID: name, FSID: fsid, Role: device.RoleDB}} })
	}
	sel := Selection{UseAll: true, Config: wire.Config{MetadataDevice: "nvme0n1"}}
	got := Choose([]device.Device{blank("sdb"), holding("nvme0n1", ""), holding("sdc", "old")}, sel, Facts{})
	if got[0].Use || got[1].Reason != wire.ForeignOSD || got[2].Foreign != "" {
		t.Errorf("got %+v; want sdb unused, nvme0n1 foreign, and sdc not wipeable", got)
	}
}

func TestDevicesOnAHeldDiskAreHeld(t *testing.T) {
	on := func(parent string, kind device.Type) func(*device.Device) {
		return func(d *device.Device) {
			d.Type = kind
			d.Parents = []string{parent}
		}
	}
	devices := []device.Device{blank("sdb"), blankExcept("bcache0", on("sdb", device.Disk)), blankExcept("bcache0p1", on("bcache0", device.Partition))}

	for _, v := range Choose(devices, Selection{UseAll: true}, Facts{Reserved: map[string]string{"/dev/sdb": "osd.5"}}) {
		if v.Reason != wire.Held {
			t.Errorf("%s is %s, want Held", v.Device.Name, v.Reason)
		}
	}
}
