package choice

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The spec selects the disks sd*, and names nvme0n1 as metadata device. want lists the uuids of the OSDs that may be wiped.
func TestWipeable(t *testing.T) {
	// An OSD is written as uuid@fsid, or as uuid alone if its label names no cluster. This cluster is "ours".
	diskWith := func(name string, osds ...string) device.Device {
		d := device.Device{Name: name, Path: "/dev/" + name, Type: device.Disk, HasNode: true}
		for _, o := range osds {
			uuid, cluster, _ := strings.Cut(o, "@")
			d.OSDs = append(d.OSDs, device.OSD{UUID: uuid, FSID: cluster})
		}
		return d
	}

	parent := diskWith("sda", "a@old")
	parent.Children = []string{"dm-0"}
	mounted := diskWith("sda", "a@old")
	mounted.Mounts = []string{"/"}
	mapping := diskWith("dm-0", "a@old")
	mapping.Type = device.Crypt
	volume := diskWith("dm-0", "a@old")
	volume.Type = device.LVM
	partition := diskWith("dm-0", "b@ours")
	partition.Type = device.Partition

	for name, tc := range map[string]struct {
		devices []device.Device
		want    string
	}{
		"selected only":     {devices: []device.Device{diskWith("sda", "a@old"), diskWith("vda", "b@old")}, want: "a"},
		"ours and unknown":  {devices: []device.Device{diskWith("sda", "a@ours"), diskWith("sdb", "a"), diskWith("sdc", "c")}, want: ""},
		"with its database": {devices: []device.Device{diskWith("sda", "a@old"), diskWith("sdb", "a")}, want: "a"},
		"database of a kept OSD": {
			devices: []device.Device{diskWith("sda", "a@old"), diskWith("sdb", "a@old", "b@old"), diskWith("vda", "b@old")},
			want:    "",
		},
		"shared with ours":            {devices: []device.Device{diskWith("sda", "a@old", "b@ours")}, want: ""},
		"shared with another volume":  {devices: []device.Device{parent, diskWith("dm-0")}, want: ""},
		"with ours on a partition":    {devices: []device.Device{parent, partition}, want: ""},
		"with its own mapping":        {devices: []device.Device{parent, mapping}, want: "a"},
		"mapping of an unlisted disk": {devices: []device.Device{diskWith("vda"), mapping}, want: ""},
		"with its own volume":         {devices: []device.Device{parent, volume}, want: "a"},
		"beside a blank disk":         {devices: []device.Device{diskWith("sda", "a@old"), diskWith("sdb")}, want: "a"},
		"on the metadata device":      {devices: []device.Device{diskWith("sda", "a@old"), diskWith("nvme0n1", "a")}, want: "a"},
		"without a uuid":              {devices: []device.Device{diskWith("sda", "@old"), diskWith("sdb", "b@old")}, want: "b"},
		"mounted":                     {devices: []device.Device{mounted}, want: ""},
	} {
		sel, facts := Selection{Filter: regexp.MustCompile("^sd"), Config: wire.Config{MetadataDevice: "nvme0n1"}}, Facts{FSID: "ours"}
		got := Wipeable(tc.devices, sel, facts)
		if v := Choose(tc.devices, sel, facts)[0]; (v.Foreign == "old") != (tc.want == "a") {
			t.Errorf("%s: the verdict names the cluster %q", name, v.Foreign)
		}
		if uuids := strings.Join(slices.Sorted(maps.Keys(got)), " "); uuids != tc.want {
			t.Errorf("%s: got %q, want %q", name, uuids, tc.want)
		}
	}
}

// A raw OSD on a logical volume is wiped if the spec names that volume, whatever else its volume group holds.
func TestRawOSDOnAVolumeIsWipedAlone(t *testing.T) {
	volume := func(name, uuid, fsid string) device.Device {
		osds := []device.OSD{{UUID: uuid, FSID: fsid}}
		return device.Device{Name: name, Path: "/dev/" + name, Type: device.LVM, Size: device.MinSize, HasNode: true, Parents: []string{"sda"}, OSDs: osds, RawLV: true}
	}
	devices := []device.Device{
		volume("dm-0", "a", "old"), volume("dm-1", "b", "old"), volume("dm-2", "c", "ours"),
		{Name: "sda", Path: "/dev/sda", Type: device.Disk, HasNode: true, Children: []string{"dm-0", "dm-1", "dm-2"}},
	}
	named := wire.Selection{Named: []wire.Named{{Ref: "/dev/dm-0"}, {Ref: "/dev/dm-2"}}}
	for name, tc := range map[string]struct {
		selection wire.Selection
		adopted   *wire.Adopted
		want      string
		withheld  bool
	}{
		"named":                  {selection: named, want: "a"},
		"all devices":            {selection: wire.Selection{UseAll: true}},
		"only its disk is named": {selection: wire.Selection{Named: []wire.Named{{Ref: "/dev/sda"}}}},
		"only as metadataDevice": {selection: wire.Selection{UseAll: true, Config: wire.Config{MetadataDevice: "/dev/dm-0"}}},
		"unused at adoption":     {selection: named, adopted: &wire.Adopted{Selection: named}, withheld: true},
	} {
		sel, err := Compile(tc.selection)
		if err != nil {
			t.Fatal(err)
		}
		facts := Facts{FSID: "ours", Adopted: tc.adopted}
		if got := strings.Join(slices.Sorted(maps.Keys(Wipeable(devices, sel, facts))), " "); got != tc.want {
			t.Errorf("%s: wipes %q, want %q", name, got, tc.want)
		}
		if got := Choose(devices, sel, facts)[0].Withheld; got != tc.withheld {
			t.Errorf("%s: Withheld = %t, want %t", name, got, tc.withheld)
		}
	}
}

// LVM does not list the disks below a thin LV, so nothing shows that they are selected and hold nothing else.
func TestTaggedVolumeOnUnknownDisksIsKept(t *testing.T) {
	devices := []device.Device{
		{Name: "dm-0", Path: "/dev/vg/lv", Type: device.LVM, HasNode: true},
		{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, HasNode: true},
	}
	osd := device.OSD{UUID: "a", FSID: "old", Role: device.RoleBlock}
	thin := device.Found{OSD: osd, Path: "/dev/vg/lv", Mode: "lvm"}
	database := device.Found{UUID: "a", Role: device.RoleDB, FSID: "old", Path: "/dev/sdb", Mode: "raw"}
	for name, tc := range map[string]struct {
		found []device.Found
		want  int
	}{
		"raw":                     {found: []device.Found{{OSD: osd, Path: "/dev/vg/lv", Mode: "raw"}}, want: 1},
		"tagged":                  {found: []device.Found{thin}, want: 0},
		"tagged, with a database": {found: []device.Found{thin, database}, want: 0},
	} {
		sel := Selection{Named: []wire.Named{{Ref: "/dev/vg/lv"}, {Ref: "/dev/sdb"}}}
		if got := Wipeable(device.Merge(devices, tc.found), sel, Facts{FSID: "ours"}); len(got) != tc.want {
			t.Errorf("%s: wipes %v, want %d OSDs", name, got, tc.want)
		}
	}
}

// The kernel shows the disk below a thin LV, but that disk does not carry the OSD, and so is never judged.
func TestTaggedVolumeAboveAnUnjudgedDiskKeepsItsDatabase(t *testing.T) {
	devices := []device.Device{
		{Name: "sda", Path: "/dev/sda", Type: device.Disk, HasNode: true, Children: []string{"dm-0"}},
		{Name: "dm-0", Path: "/dev/vg/lv", Type: device.LVM, HasNode: true, OSDs: []device.OSD{{UUID: "a", FSID: "old", Role: device.RoleBlock}}},
		{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, HasNode: true, OSDs: []device.OSD{{UUID: "a", FSID: "old", Role: device.RoleDB}}},
	}

	sel := Selection{Named: []wire.Named{{Ref: "/dev/sdb"}}}
	if got := Wipeable(devices, sel, Facts{FSID: "ours"}); len(got) > 0 {
		t.Errorf("wipes %v, want nothing", got)
	}
}
