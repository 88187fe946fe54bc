package check

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestAReusedKernelNameIsNoSharedDisk(t *testing.T) {
	for _, c := range []struct {
		name        string
		dead, other wire.Part
		shared      bool
	}{
		{"another slot", wire.Part{Disk: "sdc", ByPath: "ata-1"}, wire.Part{Disk: "sdc", ByPath: "ata-2"}, false},
		{"partitions of one slot", wire.Part{Disk: "sdc", ByPath: "ata-1-part1"}, wire.Part{Disk: "sdc", ByPath: "ata-1-part2"}, true},
		{"an unknown slot", wire.Part{Disk: "sdc"}, wire.Part{Disk: "sdc", ByPath: "ata-2"}, true},
		{"one volume group", wire.Part{Disk: "sdc", ByPath: "ata-1", VG: "vg"}, wire.Part{Disk: "sdc", ByPath: "ata-2", VG: "vg"}, true},
		{"one serial number", wire.Part{Disk: "sdc", ByPath: "ata-1", Serial: "S"}, wire.Part{Disk: "sdc", ByPath: "ata-2", Serial: "S"}, true},
	} {
		set := Set(Request{ID: 7, Record: &wire.OSD{ID: 7, Data: c.dead}, Others: []wire.OSD{{ID: 6, Data: c.other}}})
		if got := set != nil; got != c.shared {
			t.Errorf("%s: the disk is shared: %t, want %t", c.name, got, c.shared)
		}
	}
}
