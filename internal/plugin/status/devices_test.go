package status

import (
	"strings"
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// recordOn returns the record of osd.4, with this UUID, on a disk of node n1.
func recordOn(uuid, disk string) reports.Record {
	return reports.Record{Node: "n1", ID: 4, UUID: uuid, Data: wire.Part{Path: "/dev/" + disk, Disk: disk, Serial: "S-" + uuid}}
}

// The node's scan has found /dev/sdb blank, with 10 GiB. Each case gives the OSDs that the node recorded after the scan, and
// those that Ceph has now.
func TestDevicesAgreeWithCeph(t *testing.T) {
	running := []cephosd.OSD{{ID: 4, UUID: "a", Up: true, In: true}}
	onDisk := []reports.Record{recordOn("a", "sdb")}
	withDB := recordOn("a", "sdc")
	withDB.DB = &wire.Part{Path: "/dev/vg/db", Disk: "sdb"}

	for _, c := range []struct {
		name       string
		scanned    []reports.Record
		scanFailed bool
		inCeph     []cephosd.OSD
		// sizeGiB is the size of osd.4 according to Ceph.
		sizeGiB int64
		// want has the columns SIZE, USED, REASON and WHY.
		want string
	}{
		{name: "a blank disk has become an OSD", scanned: onDisk, inCeph: running, want: "10 GiB yes InUse it holds osd.4 (up, in)"},
		{name: "a pulled disk is down", scanned: onDisk, inCeph: []cephosd.OSD{{ID: 4, UUID: "a"}}, want: "10 GiB yes InUse it holds osd.4 (down, out)"},
		{name: "a disk has grown", scanned: onDisk, inCeph: running, sizeGiB: 30, want: "30 GiB yes InUse it holds osd.4 (up, in)"},
		{
			name: "a metadata device does not get its OSD's size", scanned: []reports.Record{withDB}, inCeph: running, sizeGiB: 30,
			want: "10 GiB yes InUse it holds the metadata of osd.4 (up, in)",
		},
		{name: "the OSD was purged", scanned: onDisk, want: "10 GiB no FormerOSD at the last scan it held osd.4 (purged)"},
		{
			name: "the OSD was destroyed", scanned: onDisk, inCeph: []cephosd.OSD{{ID: 4, State: []string{"destroyed"}}},
			want: "10 GiB no FormerOSD at the last scan it held osd.4 (destroyed)",
		},
		{
			name: "the ID went to another disk", scanned: onDisk, inCeph: []cephosd.OSD{{ID: 4, UUID: "b", Up: true}},
			want: "10 GiB no FormerOSD at the last scan it held osd.4 (now on another disk)",
		},
		{name: "no OSD was created", scanFailed: true, want: "10 GiB no PrepareFailed it was selected, but the node's prepare Job has failed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			blank := wire.Device{Path: "/dev/sdb", Size: 10 << 30, Use: true, Reason: wire.Selected, Message: "the device is blank"}
			v := View{Nodes: []NodeDevices{{Node: "n1", Devices: []wire.Device{blank}, osds: c.scanned, scanFailed: c.scanFailed}}}

			v.MatchDevices(cephosd.Map{OSDs: c.inCeph}, cephosd.Usage{Nodes: []cephosd.NodeUsage{{ID: 4, KB: c.sizeGiB << 20}}})

			row := deviceRows(v.Nodes)[0].Cells
			const sizeColumn, usedColumn = 2, 4
			if got := row[sizeColumn] + " " + strings.Join(row[usedColumn:], " "); got != c.want {
				t.Errorf("the row is %q, want %q", got, c.want)
			}
		})
	}
}
