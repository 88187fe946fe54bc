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

func TestWipeable(t *testing.T) {
	// An OSD is written as uuid@fsid.
	on := func(name string, osds ...string) device.Device {
		d := device.Device{Name: name, Path: "/dev/" + name, Type: device.Disk, HasNode: true}
		for _, o := range osds {
			uuid, cluster, _ := strings.Cut(o, "@")
			d.OSDs = append(d.OSDs, device.OSD{UUID: uuid, FSID: cluster})
		}
		return d
	}
	parent, mounted, mapping := on("sda", "a@old"), on("sda", "a@old"), on("dm-0", "a@old")
	parent.Children, mounted.Mounts, mapping.Type = []string{"dm-0"}, []string{"/"}, device.Crypt
	volume, partition := on("dm-0", "a@old"), on("dm-0", "b@ours")
	volume.Type, partition.Type = device.LVM, device.Partition
	for name, tc := range map[string]struct {
		devices []device.Device
		want    string
	}{
		"selected only":               {[]device.Device{on("sda", "a@old"), on("vda", "b@old")}, "a"},
		"ours and unknown":            {[]device.Device{on("sda", "a@ours"), on("sdb", "a"), on("sdc", "c")}, ""},
		"with its database":           {[]device.Device{on("sda", "a@old"), on("sdb", "a")}, "a"},
		"database of a kept OSD":      {[]device.Device{on("sda", "a@old"), on("sdb", "a@old", "b@old"), on("vda", "b@old")}, ""},
		"shared with ours":            {[]device.Device{on("sda", "a@old", "b@ours")}, ""},
		"shared with another volume":  {[]device.Device{parent, on("dm-0")}, ""},
		"with ours on a partition":    {[]device.Device{parent, partition}, ""},
		"with its own mapping":        {[]device.Device{parent, mapping}, "a"},
		"mapping of an unlisted disk": {[]device.Device{on("vda"), mapping}, ""},
		"with its own volume":         {[]device.Device{parent, volume}, "a"},
		"beside a blank disk":         {[]device.Device{on("sda", "a@old"), on("sdb")}, "a"},
		"on the metadata device":      {[]device.Device{on("sda", "a@old"), on("nvme0n1", "a")}, "a"},
		"without a uuid":              {[]device.Device{on("sda", "@old"), on("sdb", "b@old")}, "b"},
		"mounted":                     {[]device.Device{mounted}, ""},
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
