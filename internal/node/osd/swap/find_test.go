package swap

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const tb = 1 << 40

// disk returns a blank HDD of 4 TB. The disk in slot 0 is sda, that in slot 1 is sdb, and so on.
func disk(slot int, serial string, change ...func(*device.Device)) device.Device {
	name := fmt.Sprintf("sd%c", 'a'+slot)
	d := device.Device{
		Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 4 * tb, HasNode: true, Rotational: true, Serial: serial,
		Links: []string{slotPath(slot)},
	}
	if serial != "" {
		d.Links = append([]string{"/dev/disk/by-id/ata-X_" + serial}, d.Links...)
	}
	for _, c := range change {
		c(&d)
	}
	return d
}

func slotPath(slot int) string { return fmt.Sprintf("/dev/disk/by-path/ata-%d", slot) }

// holdingOSD and the functions after it are options of disk.
func holdingOSD(id int) func(*device.Device) {
	return func(d *device.Device) {
		d.OSDs = []device.OSD{{ID: id, UUID: fmt.Sprintf("uuid-%d", id), FSID: "f", Role: device.RoleBlock}}
	}
}
func size(n uint64) func(*device.Device) { return func(d *device.Device) { d.Size = n } }
func ssd(d *device.Device)               { d.Rotational = false }
func withXFS(d *device.Device)           { d.FSType = "xfs" }
func wwn(w string) func(*device.Device)  { return func(d *device.Device) { d.WWN = w } }

// pendingOSD returns a destroyed OSD whose old disk was in slot and had the serial number OLD<id>. The only other disk that
// the node had then has the serial number SPARE.
func pendingOSD(id, slot int, change ...func(*wire.Pending)) wire.Pending {
	p := wire.Pending{OSD: id, UUID: fmt.Sprintf("uuid-%d", id), Before: []string{"serial SPARE", fmt.Sprintf("serial OLD%d", id)}, Old: wire.Disk{
		Serial: fmt.Sprintf("OLD%d", id), ByPath: slotPath(slot), ByID: fmt.Sprintf("/dev/disk/by-id/ata-X_OLD%d", id), Size: 4 * tb, Rotational: true,
	}}
	for _, c := range change {
		c(&p)
	}
	return p
}

// namedDisk is the option of pendingOSD for a disk that the user has named.
func namedDisk(ref string) func(*wire.Pending) { return func(p *wire.Pending) { p.With = ref } }

// briefOutcome is what the tests compare. A match is written "5=sdb" and a reservation "sdb osd.5". Asked has the ids of the
// OSDs with a question.
type briefOutcome struct {
	Matches, Reserved []string
	Asked             []int
}

func briefOf(o wire.Outcome, devices []device.Device) briefOutcome {
	var b briefOutcome
	for id, m := range o.Matches {
		d := devices[device.Find(devices, m.Device)]
		s := fmt.Sprintf("%d=%s", id, d.Name)
		if len(m.Warnings) > 0 {
			s += fmt.Sprintf(" (%d warnings)", len(m.Warnings))
		}
		b.Matches = append(b.Matches, s)
	}
	for p, why := range o.Reserved {
		b.Reserved = append(b.Reserved, strings.TrimPrefix(p, "/dev/")+" "+why)
	}
	for id := range o.Questions {
		b.Asked = append(b.Asked, id)
	}
	slices.Sort(b.Matches)
	slices.Sort(b.Reserved)
	slices.Sort(b.Asked)
	return b
}

func TestFind(t *testing.T) {
	spare := disk(9, "SPARE")
	for _, c := range []struct {
		name    string
		pending []wire.Pending
		devices []device.Device
		want    briefOutcome
		// wantMessage is in each question or proof.
		wantMessage string
	}{
		{
			name:    "not swapped yet",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(1, "OLD5", holdingOSD(5)), spare},
			want:    briefOutcome{Reserved: []string{"sdb osd.5"}},
		},
		{name: "pulled and nothing put in", pending: []wire.Pending{pendingOSD(5, 1)}, devices: []device.Device{spare}, want: briefOutcome{}},
		{
			name:        "same slot, another serial",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "NEW"), spare},
			want:        briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
			wantMessage: "serial NEW, not OLD5",
		},
		{
			name:    "same slot, and the old disk moved to another",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(1, "NEW"), disk(2, "OLD5", holdingOSD(5))},
			want:    briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5", "sdc osd.5"}},
		},
		{
			name:        "the spare is put into the slot",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "SPARE")},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "was in the node before",
		},
		{
			name:        "old disk wiped in place",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "OLD5")},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "wiped",
		},
		{
			name:    "old disk wiped and moved",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(3, "OLD5")},
			want:    briefOutcome{Reserved: []string{"sdd osd.5"}},
		},
		{
			name:        "in the slot, not blank",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "NEW", withXFS)},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "xfs",
		},
		{
			name:        "in the slot, an OSD of another cluster",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "NEW", holdingOSD(77))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "osd.77",
		},
		{
			name:        "in the slot, too small for any OSD",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "NEW", size(1<<30))},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "5368709120",
		},
		{
			name:    "in the slot, smaller and solid-state",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(1, "NEW", size(2*tb), ssd)},
			want:    briefOutcome{Matches: []string{"5=sdb (2 warnings)"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:    "in the slot, larger",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(1, "NEW", size(8*tb))},
			want:    briefOutcome{Matches: []string{"5=sdb (1 warnings)"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:        "no serials, same size",
			pending:     []wire.Pending{pendingOSD(5, 1, func(p *wire.Pending) { p.Old.Serial, p.Old.ByID = "", "" })},
			devices:     []device.Device{disk(1, "")},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "cannot distinguish",
		},
		{
			name:        "no serials, another size",
			pending:     []wire.Pending{pendingOSD(5, 1, func(p *wire.Pending) { p.Old.Serial, p.Old.ByID = "", "" })},
			devices:     []device.Device{disk(1, "", size(8*tb))},
			want:        briefOutcome{Matches: []string{"5=sdb (1 warnings)"}, Reserved: []string{"sdb osd.5"}},
			wantMessage: "bytes",
		},
		{
			name:    "no serials, the old OSD on it",
			pending: []wire.Pending{pendingOSD(5, 1, func(p *wire.Pending) { p.Old.Serial, p.Old.ByID = "", "" })},
			devices: []device.Device{disk(1, "", holdingOSD(5))},
			want:    briefOutcome{Reserved: []string{"sdb osd.5"}},
		},
		{
			name:        "one serial for all disks, another WWN",
			pending:     []wire.Pending{pendingOSD(5, 1, func(p *wire.Pending) { p.Old.WWN = "0x1" })},
			devices:     []device.Device{disk(1, "OLD5", wwn("0x2"))},
			want:        briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
			wantMessage: "WWN 0x2",
		},
		{
			name:        "another slot, new, the old one gone",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(3, "NEW"), spare},
			want:        briefOutcome{Matches: []string{"5=sdd"}, Reserved: []string{"sdd osd.5"}},
			wantMessage: "came after",
		},
		{
			name:        "another slot, the old one still there",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(1, "OLD5", holdingOSD(5)), disk(3, "NEW")},
			want:        briefOutcome{Reserved: []string{"sdb osd.5", "sdd osd.5"}, Asked: []int{5}},
			wantMessage: "pull the old disk",
		},
		{
			name:        "another slot with unknown history",
			pending:     []wire.Pending{pendingOSD(5, 1, func(p *wire.Pending) { p.Before = nil })},
			devices:     []device.Device{disk(3, "NEW")},
			want:        briefOutcome{Reserved: []string{"sdd osd.5"}, Asked: []int{5}},
			wantMessage: "not certain",
		},
		{
			name:        "another slot, without a serial",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(3, "", size(8*tb))},
			want:        briefOutcome{Reserved: []string{"sdd osd.5"}, Asked: []int{5}},
			wantMessage: "no serial",
		},
		{
			name:        "two new disks in other slots",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(3, "NEW1"), disk(4, "NEW2")},
			want:        briefOutcome{Reserved: []string{"sdd osd.5", "sde osd.5"}, Asked: []int{5}},
			wantMessage: "NEW2",
		},
		{
			name:    "one new disk in the slot, one for growth",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(1, "NEW1"), disk(4, "NEW2")},
			want:    briefOutcome{Matches: []string{"5=sdb"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:        "new disk elsewhere is not blank",
			pending:     []wire.Pending{pendingOSD(5, 1)},
			devices:     []device.Device{disk(4, "NEW", withXFS)},
			want:        briefOutcome{Reserved: []string{"sde osd.5"}, Asked: []int{5}},
			wantMessage: "xfs",
		},
		{
			name:    "solid-state in another slot",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{disk(4, "NEW", ssd)},
			want:    briefOutcome{Matches: []string{"5=sde (1 warnings)"}, Reserved: []string{"sde osd.5"}},
		},
		{
			name:    "two slots, both swapped in place",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2)},
			devices: []device.Device{disk(2, "NEW1"), disk(1, "NEW2")},
			want:    briefOutcome{Matches: []string{"5=sdb", "6=sdc"}, Reserved: []string{"sdb osd.5", "sdc osd.6"}},
		},
		{
			name:    "two slots, one in place, one elsewhere",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2)},
			devices: []device.Device{disk(2, "NEW1"), disk(7, "NEW2")},
			want:    briefOutcome{Matches: []string{"5=sdh", "6=sdc"}, Reserved: []string{"sdc osd.6", "sdh osd.5"}},
		},
		{
			name:        "two disks exchanged with each other",
			pending:     []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2)},
			devices:     []device.Device{disk(2, "OLD5"), disk(1, "OLD6")},
			want:        briefOutcome{Reserved: []string{"sdb osd.5, osd.6", "sdc osd.5, osd.6"}, Asked: []int{5, 6}},
			wantMessage: "which previously held osd.",
		},
		{
			name:    "two elsewhere, distinguished by class",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2, func(p *wire.Pending) { p.Old.Rotational = false })},
			devices: []device.Device{disk(7, "NEW1", ssd), disk(8, "NEW2")},
			want:    briefOutcome{Matches: []string{"5=sdi", "6=sdh"}, Reserved: []string{"sdh osd.6", "sdi osd.5"}},
		},
		{
			name:    "two elsewhere, distinguished by size",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2, func(p *wire.Pending) { p.Old.Size = 20 * tb })},
			devices: []device.Device{disk(7, "NEW1", size(20*tb)), disk(8, "NEW2")},
			want:    briefOutcome{Matches: []string{"5=sdi", "6=sdh"}, Reserved: []string{"sdh osd.6", "sdi osd.5"}},
		},
		{
			name:    "two elsewhere, one by size and the other because it is left",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2, func(p *wire.Pending) { p.Old.Size = 20 * tb })},
			devices: []device.Device{disk(7, "NEW1", size(22*tb)), disk(8, "NEW2")},
			want:    briefOutcome{Matches: []string{"5=sdi", "6=sdh (1 warnings)"}, Reserved: []string{"sdh osd.6", "sdi osd.5"}},
		},
		{
			name:    "two elsewhere, identical",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2)},
			devices: []device.Device{disk(7, "NEW1"), disk(8, "NEW2")},
			want:    briefOutcome{Reserved: []string{"sdh osd.5, osd.6", "sdi osd.5, osd.6"}, Asked: []int{5, 6}},
		},
		{
			name:    "two gone, one disk elsewhere, identical",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2)},
			devices: []device.Device{disk(7, "NEW1")},
			want:    briefOutcome{Reserved: []string{"sdh osd.5, osd.6"}, Asked: []int{5, 6}},
		},
		{
			name:    "two gone, one disk elsewhere, of one's size",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2, func(p *wire.Pending) { p.Old.Size = 20 * tb })},
			devices: []device.Device{disk(7, "NEW1")},
			want:    briefOutcome{Matches: []string{"5=sdh"}, Reserved: []string{"sdh osd.5"}},
		},
		{
			name:        "named, though the old one is there",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("/dev/disk/by-id/ata-X_NEW"))},
			devices:     []device.Device{disk(1, "OLD5", holdingOSD(5)), disk(3, "NEW")},
			want:        briefOutcome{Matches: []string{"5=sdd"}, Reserved: []string{"sdb osd.5", "sdd osd.5"}},
			wantMessage: "named",
		},
		{
			name:    "named: the spare",
			pending: []wire.Pending{pendingOSD(5, 1, namedDisk("/dev/sdj"))},
			devices: []device.Device{disk(1, "NEW"), spare},
			want:    briefOutcome{Matches: []string{"5=sdj"}, Reserved: []string{"sdj osd.5"}},
		},
		{
			name:    "named: the old one, wiped",
			pending: []wire.Pending{pendingOSD(5, 1, namedDisk("sdb"))},
			devices: []device.Device{disk(1, "OLD5")},
			want:    briefOutcome{Matches: []string{"5=sdb (1 warnings)"}, Reserved: []string{"sdb osd.5"}},
		},
		{
			name:        "named: not there, and the disk in the slot is not taken instead",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("/dev/sdz"))},
			devices:     []device.Device{disk(1, "NEW")},
			want:        briefOutcome{Reserved: []string{"sdb osd.5"}, Asked: []int{5}},
			wantMessage: "/dev/sdz",
		},
		{
			name:        "named: not blank",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("sdd"))},
			devices:     []device.Device{disk(3, "NEW", withXFS)},
			want:        briefOutcome{Reserved: []string{"sdd osd.5"}, Asked: []int{5}},
			wantMessage: "xfs signature",
		},
		{
			name:        "named: a partition",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("sdd1"))},
			devices:     []device.Device{{Name: "sdd1", Path: "/dev/sdd1", Type: device.Partition, HasNode: true, Size: tb}},
			want:        briefOutcome{Asked: []int{5}},
			wantMessage: "whole disk",
		},
		{
			name:        "named twice",
			pending:     []wire.Pending{pendingOSD(5, 1, namedDisk("sdd")), pendingOSD(6, 2, namedDisk("/dev/disk/by-id/ata-X_NEW"))},
			devices:     []device.Device{disk(3, "NEW")},
			want:        briefOutcome{Reserved: []string{"sdd osd.5, osd.6"}, Asked: []int{5, 6}},
			wantMessage: "more than one",
		},
		{
			name:    "named for another slot",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 2, namedDisk("sdb"))},
			devices: []device.Device{disk(1, "NEW")},
			want:    briefOutcome{Matches: []string{"6=sdb"}, Reserved: []string{"sdb osd.6"}},
		},
		{
			name:    "several OSDs of one disk",
			pending: []wire.Pending{pendingOSD(5, 1), pendingOSD(6, 1, func(p *wire.Pending) { p.Old = pendingOSD(5, 1).Old })},
			devices: []device.Device{disk(1, "NEW")},
			want:    briefOutcome{Matches: []string{"5=sdb", "6=sdb"}, Reserved: []string{"sdb osd.5, osd.6"}},
		},
		{
			name:    "several OSDs of one disk, named differently",
			pending: []wire.Pending{pendingOSD(5, 1, namedDisk("sdb")), pendingOSD(6, 1, namedDisk("sdc"), func(p *wire.Pending) { p.Old = pendingOSD(5, 1).Old })},
			devices: []device.Device{disk(1, "NEW"), disk(2, "NEW2")},
			want:    briefOutcome{Reserved: []string{"sdb osd.5, osd.6"}, Asked: []int{5, 6}},
		},
		{
			name:    "devices that are not swappable",
			pending: []wire.Pending{pendingOSD(5, 1)},
			devices: []device.Device{
				{Name: "dm-3", Path: "/dev/mapper/x", Type: device.LVM, Size: tb, HasNode: true}, {Name: "sr0", Path: "/dev/sr0", Type: device.ROM, Size: tb, HasNode: true},
				{Name: "nbd0", Path: "/dev/nbd0", Type: device.Disk, Size: tb, HasNode: true}, {Name: "loop3", Path: "/dev/loop3", Type: device.Loop, HasNode: true},
				disk(4, "NEW", func(d *device.Device) { d.HasNode = false }),
			},
			want: briefOutcome{},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := Find(c.pending, c.devices)
			if diff := cmp.Diff(c.want, briefOf(got, c.devices)); diff != "" {
				t.Errorf("(-want +got):\n%s\n%+v", diff, got)
			}
			for id, q := range got.Questions {
				if !strings.Contains(q, c.wantMessage) {
					t.Errorf("osd.%d is asked %q, want %q in it", id, q, c.wantMessage)
				}
			}
			for id, m := range got.Matches {
				if !strings.Contains(m.Proof, c.wantMessage) {
					t.Errorf("osd.%d: proof %q, want %q in it", id, m.Proof, c.wantMessage)
				}
			}
		})
	}
}

func TestMatchNamesTheDisk(t *testing.T) {
	got := Find([]wire.Pending{pendingOSD(5, 1)}, []device.Device{disk(1, "NEW", size(8*tb))})
	want := wire.Outcome{
		Matches: map[int]wire.Match{5: {
			OSD: 5, Device: "/dev/disk/by-id/ata-X_NEW", Serial: "NEW", Size: 8 * tb,
			Proof:    "it is in the old disk's slot (ata-1) and is another disk: serial NEW, not OLD5",
			Warnings: []string{"it is larger than the old disk: 8796093022208 bytes, not 4398046511104"},
		}},
		Reserved: map[string]string{"/dev/sdb": "osd.5"}, Questions: map[int]string{},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// randomNode returns a random node with random pending replacements.
func randomNode(r *rand.Rand) ([]wire.Pending, []device.Device) {
	var pending []wire.Pending
	var devices []device.Device
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	for n := range r.IntN(4) {
		p := pendingOSD(n, n+1)
		p.Old.Serial = pick("A", "B", "C", "D", "")
		p.Old.WWN = pick("", "", "w1", "w2")
		p.Old.ByID = ""
		p.Old.Size = uint64(1+r.IntN(2)) * tb
		p.Old.Rotational = r.IntN(2) == 0
		p.Before = nil
		for _, s := range []string{"A", "B", "C", "D", "E", "F"} {
			if r.IntN(3) == 0 {
				p.Before = append(p.Before, "serial "+s)
			}
		}
		if r.IntN(8) == 0 {
			p.With = pick("sdb", "sdc", "sdd")
		}
		pending = append(pending, p)
	}
	for n := range r.IntN(6) {
		d := disk(n+1, pick("A", "B", "C", "D", "E", "F", "G", "H", ""), size(uint64(1+r.IntN(2))*tb))
		d.Rotational = r.IntN(2) == 0
		d.WWN = pick("", "", "w1", "w2", "w3")
		switch r.IntN(6) {
		case 0:
			withXFS(&d)
		case 1:
			holdingOSD(r.IntN(5))(&d)
		}
		devices = append(devices, d)
	}
	return pending, devices
}

// TestProperties checks Find's invariants on random nodes.
func TestProperties(t *testing.T) {
	matched, asked := 0, 0
	for seed := range uint64(60000) {
		random := rand.New(rand.NewPCG(seed, 1))
		pending, devices := randomNode(random)
		got := Find(pending, devices)
		fail := func(format string, args ...any) {
			t.Fatalf("seed %d: %s\npending %+v\ndevices %+v\noutcome %+v", seed, fmt.Sprintf(format, args...), pending, devices, got)
		}

		// Every match must be a usable, reserved disk that is neither the old one nor a spare, and must serve one old disk.
		matchedTo := map[string]wire.Pending{}
		for _, osd := range pending {
			match, ok := got.Matches[osd.OSD]
			if !ok {
				continue
			}
			matched++
			i := device.Find(devices, match.Device)
			if i < 0 {
				fail("the match of osd.%d is no device", osd.OSD)
			}
			matchedDisk := devices[i]
			if o := newFinder(nil, devices, nil).obstacleOf(matchedDisk); o.problem != "" {
				fail("osd.%d gets a disk that %s", osd.OSD, o.problem)
			}
			if got.Reserved[matchedDisk.Path] == "" {
				fail("the disk of osd.%d is not reserved", osd.OSD)
			}
			if got.Questions[osd.OSD] != "" {
				fail("osd.%d has a disk and a question", osd.OSD)
			}
			if osd.With == "" && matchedDisk.Serial != "" && matchedDisk.Serial == osd.Old.Serial && (matchedDisk.WWN == "" || osd.Old.WWN == "" || matchedDisk.WWN == osd.Old.WWN) {
				fail("osd.%d gets its old disk", osd.OSD)
			}
			inSlot := slices.Contains(matchedDisk.Links, osd.Old.ByPath)
			known := len(osd.Before) == 0 || slices.Contains(osd.Before, wire.Identity(matchedDisk.Serial, matchedDisk.WWN, matchedDisk.Path, matchedDisk.Size))
			if osd.With == "" && !inSlot && known {
				fail("osd.%d gets a spare", osd.OSD)
			}
			if earlier, ok := matchedTo[matchedDisk.Path]; ok && (earlier.Old.Serial != osd.Old.Serial || earlier.Old.ByPath != osd.Old.ByPath) {
				fail("osd.%d and osd.%d get one disk", osd.OSD, earlier.OSD)
			}
			matchedTo[matchedDisk.Path] = osd
		}
		asked += len(got.Questions)

		// The outcome must not depend on the order of the input.
		shuffledPending, shuffledDevices := slices.Clone(pending), slices.Clone(devices)
		random.Shuffle(len(shuffledPending), func(i, j int) { shuffledPending[i], shuffledPending[j] = shuffledPending[j], shuffledPending[i] })
		again := Find(shuffledPending, devices)
		if diff := cmp.Diff(got, again); diff != "" {
			fail("the order of the slots matters:\n%s", diff)
		}
		random.Shuffle(len(shuffledDevices), func(i, j int) { shuffledDevices[i], shuffledDevices[j] = shuffledDevices[j], shuffledDevices[i] })
		if diff := cmp.Diff(briefOf(got, devices), briefOf(Find(pending, shuffledDevices), shuffledDevices)); diff != "" {
			fail("the order of the disks matters:\n%s", diff)
		}
	}
	if matched < 1000 || asked < 1000 {
		t.Errorf("%d matches and %d questions: the generated cases cover too little", matched, asked)
	}
	t.Logf("%d matches, %d questions", matched, asked)
}

// For OSDs that shared a disk, its size may be unknown, but its class is still compared.
func TestWarningsOfASet(t *testing.T) {
	set := func(size uint64) []wire.Pending {
		old := pendingOSD(5, 1).Old
		old.Size = size
		return []wire.Pending{pendingOSD(4, 1, func(p *wire.Pending) { p.Old = old }), pendingOSD(5, 1, func(p *wire.Pending) { p.Old = old })}
	}
	for _, c := range []struct {
		name    string
		pending []wire.Pending
		disk    device.Device
		want    []string
	}{
		{name: "the same", pending: set(4 * tb), disk: disk(1, "NEW")},
		{
			name:    "larger",
			pending: set(4 * tb),
			disk:    disk(1, "NEW", size(8*tb)),
			want:    []string{"it is larger than the old disk: 8796093022208 bytes, not 4398046511104"},
		},
		{
			name:    "another kind",
			pending: set(4 * tb),
			disk:    disk(1, "NEW", ssd),
			want:    []string{"it is a solid-state disk, and the old one was rotating"},
		},
		{name: "the size is not known", pending: set(0), disk: disk(1, "NEW", size(8*tb))},
		{
			name:    "another kind, and the size is not known",
			pending: set(0),
			disk:    disk(1, "NEW", ssd),
			want:    []string{"it is a solid-state disk, and the old one was rotating"},
		},
		{
			name:    "nothing is known",
			pending: []wire.Pending{pendingOSD(5, 1, namedDisk("/dev/sdb"), func(p *wire.Pending) { p.Old = wire.Disk{ByPath: slotPath(1)} })},
			disk:    disk(1, "NEW", ssd),
		},
	} {
		out := Find(c.pending, []device.Device{c.disk})
		if len(out.Matches) != len(c.pending) {
			t.Errorf("%s: %+v; want a match for every OSD", c.name, out)
		}
		for id, m := range out.Matches {
			if diff := cmp.Diff(c.want, m.Warnings); diff != "" {
				t.Errorf("%s, osd.%d: %s", c.name, id, diff)
			}
		}
	}
}

// Advice to wipe a disk with an OSD always includes a warning.
func TestAQuestionAboutADiskWithAnOSD(t *testing.T) {
	for name, c := range map[string]struct {
		pending wire.Pending
		disk    device.Device
		has     string
	}{
		"in the slot": {pending: pendingOSD(5, 1), disk: disk(1, "NEW", holdingOSD(9)), has: "leave it alone"},
		"named":       {pending: pendingOSD(5, 1, namedDisk("/dev/sdb")), disk: disk(1, "NEW", holdingOSD(9)), has: "leave it alone"},
		"in the slot, a file system": {
			pending: pendingOSD(5, 1),
			disk:    disk(1, "NEW", withXFS),
			has:     "xfs signature; put a blank one into another slot",
		},
	} {
		if q := Find([]wire.Pending{c.pending}, []device.Device{c.disk}).Questions[5]; !strings.Contains(q, c.has) {
			t.Errorf("%s: the question is %q, want %q in it", name, q, c.has)
		}
	}
}
