package choice

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// A volume or partition that is named for a database is written to as a whole, so it has
// to be as blank as a disk, and it holds one database.
func TestAVolumeForADatabaseIsBlankToo(t *testing.T) {
	part := func(change func(*device.Device)) device.Device {
		return blankExcept("sda2", func(d *device.Device) { d.Type = device.Partition; d.Parents = []string{"sda"}; change(d) })
	}
	lv := func(change func(*device.Device)) device.Device {
		return blankExcept("dm-3", func(d *device.Device) {
			d.Type, d.Path, d.Links, d.Size = device.LVM, "/dev/mapper/fast-db", []string{"/dev/fast/db"}, 2<<30
			d.Inventory = &device.Inventory{Rejected: []string{device.InsufficientSpace}}
			change(d)
		})
	}
	holding := func(fsid string, role device.Role) func(*device.Device) {
		return func(d *device.Device) { d.OSDs = []device.OSD{{ID: 4, UUID: "u4", FSID: fsid, Role: role}} }
	}
	unchanged := func(*device.Device) {}
	for name, c := range map[string]struct {
		meta     device.Device
		ref      string
		want     wire.DeviceReason
		wantText string
	}{
		"a blank partition":     {meta: part(unchanged), ref: "sda2", want: wire.Selected},
		"a blank volume, small": {meta: lv(unchanged), ref: "/dev/fast/db", want: wire.Selected},
		"a partition with a file system": {
			meta:     part(func(d *device.Device) { d.FSType = "ext4" }),
			ref:      "sda2",
			want:     wire.NoMetadata,
			wantText: "ext4",
		},
		"a volume with a file system": {
			meta:     lv(func(d *device.Device) { d.FSType = "xfs" }),
			ref:      "/dev/fast/db",
			want:     wire.NoMetadata,
			wantText: "xfs",
		},
		"a volume under a mapping": {
			meta:     lv(func(d *device.Device) { d.Children = []string{"dm-9"} }),
			ref:      "/dev/fast/db",
			want:     wire.NoMetadata,
			wantText: "dm-9",
		},
		"a volume that cannot be asked": {
			meta:     lv(func(d *device.Device) { d.Inventory = nil }),
			ref:      "/dev/fast/db",
			want:     wire.NoMetadata,
			wantText: "not inspected",
		},
		"a volume with a label": {
			meta: lv(func(d *device.Device) {
				d.Inventory.Rejected = []string{"Has BlueStore device label", device.InsufficientSpace}
			}),
			ref:      "/dev/fast/db",
			want:     wire.NoMetadata,
			wantText: "BlueStore",
		},
		"a partition in use": {
			meta:     part(func(d *device.Device) { d.Inventory = &device.Inventory{Rejected: []string{"locked"}} }),
			ref:      "sda2",
			want:     wire.NoMetadata,
			wantText: "locked",
		},
		"the database of another of our OSDs": {
			meta:     lv(holding(ours, device.RoleDB)),
			ref:      "/dev/fast/db",
			want:     wire.NoMetadata,
			wantText: "osd.4",
		},
		"the WAL of another of our OSDs": {meta: part(holding(ours, device.RoleWAL)), ref: "sda2", want: wire.NoMetadata, wantText: "osd.4"},
		"a database of another cluster": {
			meta:     lv(holding("other", device.RoleDB)),
			ref:      "/dev/fast/db",
			want:     wire.NoMetadata,
			wantText: "not of this cluster",
		},
	} {
		sel := Selection{Named: []wire.Named{{Ref: "sdb", Config: wire.Config{MetadataDevice: c.ref}}}}
		got := Choose([]device.Device{blank("sdb"), c.meta}, sel, Facts{FSID: ours})[0]
		if got.Reason != c.want || !strings.Contains(got.Message, c.wantText) {
			t.Errorf("%s: %s (%s), want %s with %q", name, got.Reason, got.Message, c.want, c.wantText)
		}
	}
}

// Two disks cannot have their databases on one volume: the second would be made on top of
// the first.
func TestAVolumeHoldsOneDatabase(t *testing.T) {
	lv := blankExcept("dm-3", func(d *device.Device) {
		d.Type, d.Path, d.Links = device.LVM, "/dev/mapper/fast-db", []string{"/dev/fast/db"}
	})
	sel := Selection{UseAll: true, Config: wire.Config{MetadataDevice: "/dev/fast/db"}}
	got := Choose([]device.Device{blank("sdb"), blank("sdc"), lv}, sel, Facts{FSID: ours})
	if !got[0].Use || got[1].Use || got[1].Reason != wire.NoMetadata || !strings.Contains(got[1].Message, "/dev/sdb") {
		t.Errorf("want sdb used, and sdc refused because sdb has the volume:\n%+v\n%+v", got[0], got[1])
	}

	used := blankExcept("sda", func(d *device.Device) { d.FSType = "xfs" })
	got = Choose([]device.Device{used, blank("sdb"), blankExcept("sdc", func(d *device.Device) { d.FSType = "xfs" }), lv}, sel, Facts{FSID: ours})
	if !got[1].Use || got[2].Reason != wire.HasData || got[0].Config.MetadataDevice != "" {
		t.Errorf("a disk that is not used takes no volume: %+v", got)
	}

	whole := Selection{UseAll: true, Config: wire.Config{MetadataDevice: "nvme0n1"}}
	if got := Choose([]device.Device{blank("sdb"), blank("sdc"), blank("nvme0n1")}, whole, Facts{FSID: ours}); !got[0].Use || !got[1].Use {
		t.Errorf("a whole device holds several: %+v", got)
	}
}
