package check

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The disk of osd.7 has died, and after a reboot the disk of osd.6 has its kernel name. The two form no set if their slots differ,
// unless a volume group or a serial number shows that they are one disk.
func TestAReusedKernelNameIsNoSharedDisk(t *testing.T) {
	for _, c := range []struct {
		name        string
		dead, other wire.Part
		wantShared  bool
	}{
		{name: "another slot", dead: wire.Part{Disk: "sdc", ByPath: "ata-1"}, other: wire.Part{Disk: "sdc", ByPath: "ata-2"}},
		{
			name:       "partitions of one slot",
			dead:       wire.Part{Disk: "sdc", ByPath: "ata-1-part1"},
			other:      wire.Part{Disk: "sdc", ByPath: "ata-1-part2"},
			wantShared: true,
		},
		{name: "an unknown slot", dead: wire.Part{Disk: "sdc"}, other: wire.Part{Disk: "sdc", ByPath: "ata-2"}, wantShared: true},
		{
			name:       "one volume group",
			dead:       wire.Part{Disk: "sdc", ByPath: "ata-1", VG: "vg"},
			other:      wire.Part{Disk: "sdc", ByPath: "ata-2", VG: "vg"},
			wantShared: true,
		},
		{
			name:       "one serial number",
			dead:       wire.Part{Disk: "sdc", ByPath: "ata-1", Serial: "S"},
			other:      wire.Part{Disk: "sdc", ByPath: "ata-2", Serial: "S"},
			wantShared: true,
		},
	} {
		set := Set(Request{ID: 7, Record: &wire.OSD{ID: 7, Data: c.dead}, Others: []wire.OSD{{ID: 6, Data: c.other}}})
		if got := set != nil; got != c.wantShared {
			t.Errorf("%s: the disk is shared: %t, want %t", c.name, got, c.wantShared)
		}
	}
}
