package swap

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const shelf = "0x500304801f0e4a3f"

func inBay(bay string) func(*device.Device) {
	return func(d *device.Device) { d.Enclosure, d.Bay = shelf, bay }
}

// oldDiskInBay puts the old disk into a slot of the enclosure.
func oldDiskInBay(bay string) func(*wire.Pending) {
	return func(p *wire.Pending) { p.Old.Enclosure, p.Old.Bay = shelf, bay }
}

func noPath(p *wire.Pending) { p.Old.ByPath = "" }

// The enclosure bay identifies the slot if the path is missing or disk-specific. If they disagree,
// the user must decide.
func TestEnclosures(t *testing.T) {
	inOtherEnclosure := func(d *device.Device) { d.Enclosure, d.Bay = "0x500304801f0e4aff", "Slot 05" }
	for _, c := range []struct {
		name        string
		pending     []wire.Pending
		devices     []device.Device
		want        briefOutcome
		wantMessage string
	}{
		{
			name:        "no path was recorded",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices:     []device.Device{disk(1, "NEW", inBay("Slot 05"))},
			want:        briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
			wantMessage: `"Slot 05" of enclosure ` + shelf,
		},
		{
			name:        "the path has changed with the disk",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices:     []device.Device{disk(3, "NEW", inBay("Slot 05"))},
			want:        briefOutcome{Matches: []string{"5=sdd"}, Reserved: []string{"sdd osd.5"}},
			wantMessage: "serial NEW, not OLD5",
		},
		{
			name:    "path and enclosure agree",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices: []device.Device{disk(1, "NEW", inBay("Slot 05"))},
			want:    briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:    "an older record knows no enclosure",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(1, "NEW", inBay("Slot 05"))},
			want:    briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:    "the kernel knows no enclosure any more",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices: []device.Device{disk(1, "NEW")},
			want:    briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:    "another slot of the enclosure",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices: []device.Device{disk(3, "SPARE", inBay("Slot 06"))},
			want:    briefOutcome{},
		},
		{
			name:    "the same slot of another enclosure",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices: []device.Device{disk(3, "SPARE", inOtherEnclosure)},
			want:    briefOutcome{},
		},
		{
			name:        "path and enclosure name two disks",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices:     []device.Device{disk(1, "NEW", inBay("Slot 06")), disk(3, "NEWER", inBay("Slot 05"))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5", "sdd osd.5"}, Asked: []int{5}},
			wantMessage: "NEWER",
		},
		{
			name:        "path and enclosure name two disks, one of which says nothing of an enclosure",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices:     []device.Device{disk(1, "NEW"), disk(3, "NEWER", inBay("Slot 05"))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5", "sdd osd.5"}, Asked: []int{5}},
			wantMessage: "leads to",
		},
		{
			name:        "the path leads to another slot",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices:     []device.Device{disk(1, "NEW", inBay("Slot 06"))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "Slot 06",
		},
		{
			name:    "the old disk, and the enclosure has another id",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices: []device.Device{disk(1, "OLD5", inOtherEnclosure, holdingOSD(5))},
			want:    briefOutcome{Reserved: []string{"sdb osd.5"}},
		},
		{
			name:    "the old disk has moved, with its path",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"))},
			devices: []device.Device{disk(1, "OLD5", inBay("Slot 09"), holdingOSD(5)), disk(3, "NEW", inBay("Slot 05"))},
			want:    briefOutcome{Reserved: []string{"sdb osd.5", "sdd osd.5"}, Asked: []int{5}},
		},
		{
			name:        "two disks in one slot",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices:     []device.Device{disk(1, "NEW", inBay("Slot 05")), disk(3, "NEW", inBay("Slot 05"))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5", "sdd osd.5"}, Asked: []int{5}},
			wantMessage: "several disks",
		},
		{
			name:        "the old disk, wiped",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices:     []device.Device{disk(1, "OLD5", inBay("Slot 05"))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "wiped",
		},
		{
			name:        "not blank",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices:     []device.Device{disk(1, "NEW", inBay("Slot 05"), withXFS)},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "xfs",
		},
		{
			name:    "two slots",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath), pendingOSD(6, 2, oldDiskInBay("Slot 06"), noPath)},
			devices: []device.Device{disk(7, "B", inBay("Slot 06")), disk(8, "A", inBay("Slot 05"))},
			want:    briefOutcome{Matches: []string{"5=sdi", "6=sdh"}, Reserved: []string{"sdh osd.6", "sdi osd.5"}},
		},
		{
			name:    "named",
			pending: []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), namedDisk("/dev/sdd"))},
			devices: []device.Device{disk(1, "NEW", inBay("Slot 06")), disk(3, "NEWER", inBay("Slot 07"))},
			want:    briefOutcome{Matches: []string{"5=sdd"}, Reserved: []string{"sdd osd.5"}},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			out := Find(c.pending, c.devices)
			if diff := cmp.Diff(c.want, briefOf(out, c.devices)); diff != "" {
				t.Errorf("(-want +got):\n%s%+v", diff, out)
			}
			for _, m := range out.Matches {
				if !strings.Contains(m.Proof, c.wantMessage) {
					t.Errorf("proof %q, want %q in it", m.Proof, c.wantMessage)
				}
			}
			for _, q := range out.Questions {
				if !strings.Contains(q, c.wantMessage) {
					t.Errorf("question %q, want %q in it", q, c.wantMessage)
				}
			}
		})
	}
}

// Two OSDs whose old disk is known only by its bay were on the same disk, so both get the new disk in that bay.
func TestOneDiskByItsPlace(t *testing.T) {
	onlySizeAndBay := func(p *wire.Pending) { p.Old.Serial, p.Old.ByID, p.Old.ByPath, p.Old.Size = "", "", "", 4*tb }
	devices := []device.Device{disk(1, "", size(8*tb), inBay("Slot 05"))}
	out := Find([]wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), onlySizeAndBay), pendingOSD(6, 1, oldDiskInBay("Slot 05"), onlySizeAndBay)}, devices)
	if len(out.Matches) != 2 || len(out.Questions) > 0 {
		t.Errorf("got %+v; want two matches and no question", out)
	}
}

// Neither a multipath device nor its paths are used. The message gives the reason and does not
// suggest wiping a disk that multipathd manages.
func TestMultipath(t *testing.T) {
	mpath := device.Device{Name: "dm-1", Path: "/dev/mapper/mpathb", Type: device.Multipath, Size: 4 * tb, HasNode: true, Parents: []string{"sdb", "sdd"}, Links: []string{"/dev/disk/by-id/dm-name-mpathb"}}
	member := func(d *device.Device) { d.Children, d.FSType = []string{"dm-1"}, "mpath_member" }
	markedByUdevOnly := func(d *device.Device) { d.FSType = "mpath_member" }
	for _, c := range []struct {
		name        string
		pending     []wire.Pending
		devices     []device.Device
		wantMessage string
	}{
		{
			name:        "in the slot",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{mpath, disk(1, "NEW", member), disk(3, "NEW", member)},
			wantMessage: "a path of /dev/mapper/mpathb",
		},
		{
			name:        "in the slot of the enclosure",
			pending:     []wire.Pending{pendingOSD(5, 1, oldDiskInBay("Slot 05"), noPath)},
			devices:     []device.Device{mpath, disk(1, "NEW", member, inBay("Slot 05"))},
			wantMessage: "a path of /dev/mapper/mpathb",
		},
		{
			name:        "before the map is there",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "NEW", markedByUdevOnly)},
			wantMessage: "a path of a multipath device",
		},
		{
			name:        "named",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("/dev/mapper/mpathb"))},
			devices:     []device.Device{mpath, disk(1, "NEW", member)},
			wantMessage: "is a multipath device",
		},
		{
			name:        "a path is named",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("/dev/sdb"))},
			devices:     []device.Device{mpath, disk(1, "NEW", member)},
			wantMessage: "a path of /dev/mapper/mpathb",
		},
	} {
		out := Find(c.pending, c.devices)
		if q := out.Questions[5]; len(out.Matches) > 0 || !strings.Contains(q, c.wantMessage) || !strings.Contains(q, "multipath.conf") || strings.Contains(q, "wipe") {
			t.Errorf("%s: %+v; want no match, and a question that advises multipath.conf and no wipe", c.name, out)
		}
	}
}
