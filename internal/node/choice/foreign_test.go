package choice

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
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
		"with its own mapping":        {[]device.Device{parent, mapping}, "a"},
		"mapping of an unlisted disk": {[]device.Device{on("vda"), mapping}, ""},
		"mounted":                     {[]device.Device{mounted}, ""},
	} {
		got := Wipeable(tc.devices, Selection{Filter: regexp.MustCompile("^sd")}, Facts{FSID: "ours"})
		if uuids := strings.Join(slices.Sorted(maps.Keys(got)), " "); uuids != tc.want {
			t.Errorf("%s: got %q, want %q", name, uuids, tc.want)
		}
	}
}
