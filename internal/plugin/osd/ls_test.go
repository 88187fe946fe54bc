package osd

import (
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

func TestListedDiskAgreesWithCeph(t *testing.T) {
	old := recordOn("a", "sdb")
	for _, c := range []struct {
		name     string
		scanned  reports.Record
		entry    cephosd.OSD
		metadata cephosd.Metadata
		want     string
	}{
		{"a reboot has renamed the disk", old, cephosd.OSD{UUID: "a", Up: true}, cephosd.Metadata{Devices: "sdc"}, "/dev/sdc S-a"},
		{"the name from a stopped OSD may be older than the scan", old, cephosd.OSD{UUID: "a"}, cephosd.Metadata{Devices: "sdc"}, "/dev/sdb S-a"},
		{"a partition keeps its number", recordOn("a", "sdb2"), cephosd.OSD{UUID: "a", Up: true}, cephosd.Metadata{Devices: "sdb"}, "/dev/sdb2 S-a"},
		{"the metadata device is not listed", old, cephosd.OSD{UUID: "a", Up: true}, cephosd.Metadata{Devices: "sda,sdc", BdevPath: "/dev/sdc"}, "/dev/sdc S-a"},
		{"the ID went to another disk", recordOn("b", "sdd"), cephosd.OSD{UUID: "b"}, cephosd.Metadata{}, "/dev/sdd S-b"},
		{"the ID went to a disk that was not scanned", old, cephosd.OSD{UUID: "b"}, cephosd.Metadata{}, " "},
		{"a destroyed OSD shows the disk to pull", old, cephosd.OSD{State: []string{"destroyed"}}, cephosd.Metadata{}, "/dev/sdb S-a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.entry.ID = 4
			c.metadata.ID = 4
			rows := inventory.Rows{4: {Disks: []reports.Record{c.scanned}, Workload: inventory.Workload{Record: old}}}

			listed := joinOSDs(rows, &cephOSDs{entries: []cephosd.OSD{c.entry}, metadata: []cephosd.Metadata{c.metadata}})[4]

			if got := listed.Disk + " " + listed.Serial; got != c.want {
				t.Errorf("disk and serial = %q, want %q", got, c.want)
			}
		})
	}
}

func TestDeadOSDWithoutASerialIsListedByItsSlot(t *testing.T) {
	const link = "/dev/disk/by-path/pci-1"
	record := reports.Record{OSD: wire.OSD{Data: wire.Part{Disk: "sdb", ByPath: link}}}

	for up, want := range map[bool]string{true: "/dev/sdb", false: link} {
		if got := listedFromRecord(4, record, "", up).Disk; got != want {
			t.Errorf("with up=%t, the disk is %s, want %s", up, got, want)
		}
	}
}

func recordOn(uuid, disk string) reports.Record {
	return reports.Record{Node: "n1", OSD: wire.OSD{ID: 4, UUID: uuid, Data: wire.Part{Path: "/dev/" + disk, Disk: disk, Serial: "S-" + uuid}}}
}
