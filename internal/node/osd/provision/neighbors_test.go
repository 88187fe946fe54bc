package provision

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The blank disk SPARE is in the old disk's slot. If it was a neighbor of the OSD before, it is taken only when named.
func TestReplacementTakesNoDiskThatTheNodeHad(t *testing.T) {
	const slot = "/dev/disk/by-path/slot-1"
	spare := device.Device{Name: "sdc", Path: "/dev/sdc", Type: device.Disk, Size: 10 << 30, HasNode: true, Serial: "SPARE", Links: []string{slot}}
	for name, c := range map[string]struct {
		neighborSerial, namedDisk string
		taken                     bool
	}{
		"in the old disk's slot": {neighborSerial: "SPARE"},
		"named by the user":      {neighborSerial: "SPARE", namedDisk: "sdc", taken: true},
		"inserted later":         {neighborSerial: "OTHER", taken: true},
	} {
		out := findReplacementDisks(choice.Facts{
			Pending: []wire.Pending{{
				OSD: 1, UUID: "old", With: c.namedDisk, Old: wire.Disk{Serial: "OLD", ByPath: slot},
				Neighbors: []wire.UnusedDisk{{Serial: c.neighborSerial, Size: spare.Size}},
			}},
		}, inspect.Result{Devices: []device.Device{spare}})
		_, taken := out.Matches[1]
		_, asked := out.Questions[1]
		if taken != c.taken || asked == c.taken {
			t.Errorf("%s: outcome = %+v, want a match: %t, and otherwise a question", name, out, c.taken)
		}
	}
}
