package swap

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// A record of a neighbor can fit a new disk too, by its size or by a WWN that several disks share.
func TestNewDiskThatResemblesANeighbor(t *testing.T) {
	type disks = []device.Device
	anonymous := disk(2, "")
	sameWWN := wwn("0x5000000000000001")
	unseenByUdev := disk(1, "", func(d *device.Device) { d.Links = nil })

	for name, c := range map[string]struct {
		// neighbors are the other disks that the node had when osd.5 was last found in slot 1, and now are its disks today.
		neighbors, now disks
		// doubt is a part of the doubt about the disk sdb, or "" if sdb is a swap without any doubt.
		doubt string
	}{
		"a neighbor without a serial number is still there": {neighbors: disks{anonymous}, now: disks{disk(1, "NEW"), anonymous}},
		"a neighbor with the same WWN is still there": {
			neighbors: disks{disk(2, "SPARE", sameWWN)}, now: disks{disk(1, "NEW", sameWWN), disk(2, "SPARE", sameWWN)},
		},
		"udev has not seen the new disk yet, and a spare is still there": {
			neighbors: disks{disk(2, "SPARE")}, now: disks{unseenByUdev, disk(2, "SPARE")}, doubt: "a new disk under another path",
		},
		"a neighbor without a serial number is missing": {
			neighbors: disks{anonymous}, now: disks{disk(1, "NEW")}, doubt: "may have been in the node before",
		},
		"one of two neighbors without a serial number is missing": {
			neighbors: disks{anonymous, disk(3, "")}, now: disks{disk(1, "NEW"), anonymous}, doubt: "may have been in the node before",
		},
		"the only disk without a serial number holds an OSD": {
			neighbors: disks{anonymous}, now: disks{disk(1, "NEW"), disk(3, "", holdingOSD(6))}, doubt: "may have been in the node before",
		},
		"neither disk has a serial number": {
			neighbors: disks{anonymous}, now: disks{disk(1, ""), anonymous}, doubt: "may have been in the node before",
		},
		"the neighbor has moved into the slot": {
			neighbors: disks{disk(2, "SPARE")}, now: disks{disk(1, "SPARE")}, doubt: "was in the node before",
		},
	} {
		t.Run(name, func(t *testing.T) {
			occupant := wire.Occupant{OSD: 5, UUID: "uuid-5", Data: wire.Disk{Serial: "OLD5", ByPath: slotPath(1)}, Neighbors: Neighbors(c.neighbors, "f")}
			out := AddSwapped(Find(nil, c.now), []wire.Occupant{occupant}, c.now)

			if got := out.Reserved["/dev/sdb"]; got != "osd.5" {
				t.Errorf("sdb is reserved for %q, want osd.5", got)
			}
			if got := out.Swapped[5].Doubt; !strings.Contains(got, c.doubt) || (got == "") != (c.doubt == "") {
				t.Errorf("Doubt = %q, want %q", got, c.doubt)
			}
		})
	}
}
