package provision

import (
	"regexp"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestDiskWithUnknownDataIsUsedOnlyIfNamed(t *testing.T) {
	for name, c := range map[string]struct {
		selection choice.Selection
		used      bool
	}{
		"useAllDevices":    {selection: choice.Selection{UseAll: true}},
		"deviceFilter":     {selection: choice.Selection{Filter: regexp.MustCompile("^sdb$")}},
		"devicePathFilter": {selection: choice.Selection{PathFilter: regexp.MustCompile("sdb$")}},
		"devices":          {selection: choice.Selection{Named: []wire.Named{{Ref: "sdb"}}}, used: true},
		"metadataDevice":   {selection: choice.Selection{Named: []wire.Named{{Ref: "sdb", Config: wire.Config{MetadataDevice: "sdc"}}}}, used: true},
	} {
		fake := node("sdb", "sdc")
		fake.rejects = map[string]string{"/dev/sdb": device.HasUnknownData, "/dev/sdc": device.HasUnknownData}

		report, err := Run(t.Context(), fake, fake, c.selection, choice.Facts{FSID: fsid}, discardReport)
		if used := len(fake.ran) > 0; err != nil || used != c.used {
			t.Errorf("%s: ran %v with the report %+v and the error %v, want the disk to be used: %t", name, fake.ran, report, err, c.used)
		}
	}
}
