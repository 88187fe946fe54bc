package osd

import (
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// The Deployment of osd.4 records the UUID "a" on sdb. The node's last scan and Ceph may each say something else, and the list
// must show the disk that the OSD is on now. The disk with the UUID x has the serial S-x.
func TestListedDiskAgreesWithCeph(t *testing.T) {
	recorded := recordOn("a", "sdb")
	up := cephosd.OSD{UUID: "a", Up: true}

	for _, c := range []struct {
		name     string
		scanned  reports.Record
		inCeph   cephosd.OSD
		metadata cephosd.Metadata
		// want is the disk and its serial.
		want string
	}{
		{name: "a reboot has renamed the disk", scanned: recorded, inCeph: up, metadata: cephosd.Metadata{Devices: "sdc"}, want: "/dev/sdc S-a"},
		{
			name:    "the name from a stopped OSD may be older than the scan",
			scanned: recorded, inCeph: cephosd.OSD{UUID: "a"}, metadata: cephosd.Metadata{Devices: "sdc"}, want: "/dev/sdb S-a",
		},
		{name: "a partition keeps its number", scanned: recordOn("a", "sdb2"), inCeph: up, metadata: cephosd.Metadata{Devices: "sdb"}, want: "/dev/sdb2 S-a"},
		{
			name:    "the metadata device is not listed",
			scanned: recorded, inCeph: up, metadata: cephosd.Metadata{Devices: "sda,sdc", BdevPath: "/dev/sdc"}, want: "/dev/sdc S-a",
		},
		{name: "the ID went to another disk", scanned: recordOn("b", "sdd"), inCeph: cephosd.OSD{UUID: "b"}, want: "/dev/sdd S-b"},
		{name: "the ID went to a disk that was not scanned", scanned: recorded, inCeph: cephosd.OSD{UUID: "b"}, want: " "},
		{name: "a destroyed OSD shows the disk to pull", scanned: recorded, inCeph: cephosd.OSD{State: []string{"destroyed"}}, want: "/dev/sdb S-a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			const id = 4
			c.inCeph.ID = id
			c.metadata.ID = id
			rows := inventory.Rows{id: {Disks: []reports.Record{c.scanned}, Workload: inventory.Workload{Record: recorded}}}

			listed := joinOSDs(rows, &cephOSDs{entries: []cephosd.OSD{c.inCeph}, metadata: []cephosd.Metadata{c.metadata}})[id]

			if got := listed.Disk + " " + listed.Serial; got != c.want {
				t.Errorf("disk and serial = %q, want %q", got, c.want)
			}
		})
	}
}

func TestDeadOSDWithoutASerialIsListedByItsSlot(t *testing.T) {
	const link = "/dev/disk/by-path/pci-1"
	record := reports.Record{Data: wire.Part{Disk: "sdb", ByPath: link}}

	for up, want := range map[bool]string{true: "/dev/sdb", false: link} {
		if got := listedFromRecord(4, record, "", up).Disk; got != want {
			t.Errorf("with up=%t, the disk is %s, want %s", up, got, want)
		}
	}
}

func recordOn(uuid, disk string) reports.Record {
	return reports.Record{Node: "n1", ID: 4, UUID: uuid, Data: wire.Part{Path: "/dev/" + disk, Disk: disk, Serial: "S-" + uuid}}
}
