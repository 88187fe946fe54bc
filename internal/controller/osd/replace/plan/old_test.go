package plan

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/swap"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// A wiped old disk without a serial is not mistaken for a new one just because it is larger than
// the recorded volume.
func TestTheOldDiskOfAVolumeWithoutASerial(t *testing.T) {
	saved := SavedState{
		UUID: "u5",
		Node: "n1",
		Record: wire.OSD{
			ID:   5,
			UUID: "u5",
			Mode: "lvm",
			Data: wire.Part{Path: "/dev/vg/block", ByPath: "/dev/disk/by-path/p1", VG: "vg", LV: "block", Size: 1<<40 - 4<<20},
		},
	}
	wiped := device.Device{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, HasNode: true, Size: 1 << 40, Links: []string{"/dev/disk/by-path/p1"}}

	outcome := swap.Find([]wire.Pending{saved.Pending("")}, []device.Device{wiped})
	if len(outcome.Matches) > 0 || !strings.Contains(outcome.Questions[5], "cannot distinguish the disk") {
		t.Errorf("Find = %+v, want no match, and a question about a disk that cannot be distinguished", outcome)
	}
}

// Messages and the node request use the enclosure slot if known, since that is printed on the
// chassis.
func TestTheSlotOfTheDiskToPull(t *testing.T) {
	saved := SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{ID: 5, UUID: "u5", Data: wire.Part{Serial: "S", ByPath: "/dev/disk/by-path/x", Slot: "pci-0"}}}
	if got := saved.DescribeDisk(); got != "serial S, /dev/disk/by-path/x, slot pci-0 on node n1" {
		t.Errorf("DescribeDisk = %q, want the slot pci-0", got)
	}

	saved.Record.Data.Enclosure = "0x5003"
	saved.Record.Data.Bay = "Slot 05"
	if got := saved.DescribeDisk(); got != `serial S, /dev/disk/by-path/x, slot "Slot 05" of enclosure 0x5003 on node n1` {
		t.Errorf("DescribeDisk = %q, want the bay and the enclosure in place of the slot", got)
	}
	if old := saved.Pending("").Old; old.Enclosure != "0x5003" || old.Bay != "Slot 05" {
		t.Errorf("the old disk in the request is %+v, want the enclosure 0x5003 and the bay Slot 05", old)
	}

	var olderState SavedState
	err := json.Unmarshal([]byte(`{"uuid":"u5","node":"n1","record":{"id":5,"uuid":"u5","data":{"path":"/dev/sdb","slot":"pci-0"}}}`), &olderState)
	if err != nil || olderState.Pending("").Old.Bay != "" || Slot(olderState.PartToPull()) != "pci-0" {
		t.Errorf("an older saved state is read as %+v, %v; want the slot pci-0 and no bay", olderState, err)
	}
}
