package swap

import (
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// pendingMetadata returns an OSD whose metadata device, FAST in slot 3, is being replaced. Its data stays on DATA<id>.
func pendingMetadata(id int) wire.Pending {
	return pendingOSD(id, 3, func(p *wire.Pending) {
		p.Metadata = true
		p.Old = wire.Disk{Serial: "FAST", ByPath: slotPath(3), ByID: "/dev/disk/by-id/ata-X_FAST"}
		p.Keep = wire.Disk{Serial: map[int]string{5: "DATA5", 6: "DATA6"}[id]}
	})
}

func database(ids ...int) func(*device.Device) {
	return func(d *device.Device) {
		for _, id := range ids {
			d.OSDs = append(d.OSDs, device.OSD{ID: id, UUID: map[int]string{5: "uuid-5", 6: "uuid-6"}[id], FSID: "f", Role: device.RoleDB})
		}
	}
}

// osd.5 and osd.6 shared a metadata device. Both must get the same successor, and their data disks stay reserved.
func TestMetadataDevice(t *testing.T) {
	both := []wire.Pending{pendingMetadata(5), pendingMetadata(6)}
	data := []device.Device{disk(0, "DATA5", holdingOSD(5)), disk(1, "DATA6", holdingOSD(6))}
	for _, c := range []struct {
		name       string
		otherDisks []device.Device
		match      string // device for both, "" for none
		asked      bool
	}{
		{name: "still there", otherDisks: []device.Device{disk(3, "FAST", database(5, 6), ssd)}},
		{name: "wiped in place", otherDisks: []device.Device{disk(3, "FAST", ssd)}, asked: true},
		{name: "gone, nothing came"},
		{name: "another in its slot", otherDisks: []device.Device{disk(3, "FAST2", ssd)}, match: "/dev/disk/by-id/ata-X_FAST2"},
		{name: "another elsewhere", otherDisks: []device.Device{disk(4, "FAST2", ssd)}, match: "/dev/disk/by-id/ata-X_FAST2"},
		{name: "a spare that was there before", otherDisks: []device.Device{disk(4, "SPARE", ssd)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			out := Find(both, slices.Concat(data, c.otherDisks))
			for _, id := range []int{5, 6} {
				if got := out.Matches[id].Device; got != c.match {
					t.Errorf("osd.%d: %q, want %q (%s)", id, got, c.match, out.Questions[id])
				}
				if got := out.Questions[id] != ""; got != c.asked {
					t.Errorf("osd.%d has the question %q, want a question: %t", id, out.Questions[id], c.asked)
				}
			}
			for _, d := range data {
				if out.Reserved[d.Path] == "" {
					t.Errorf("the data disk %s is not reserved: %v", d.Path, out.Reserved)
				}
			}
		})
	}
}

// A failed attempt has left the data disk blank. It must stay reserved, and must not become the metadata device even if named.
func TestBlankDataDiskStaysReserved(t *testing.T) {
	blank := disk(0, "DATA5")
	out := Find([]wire.Pending{pendingMetadata(5), pendingMetadata(6)}, []device.Device{blank, disk(1, "DATA6", holdingOSD(6))})
	if len(out.Matches) > 0 || out.Reserved[blank.Path] == "" {
		t.Errorf("got %+v; want no match, and the blank disk reserved", out)
	}
	named := []wire.Pending{pendingMetadata(5), pendingMetadata(6)}
	named[0].With = "/dev/disk/by-id/ata-X_DATA5"
	if out := Find(named, []device.Device{blank}); len(out.Matches) > 0 || out.Questions[5] == "" {
		t.Errorf("named: %+v; want a question and no match", out)
	}
}
