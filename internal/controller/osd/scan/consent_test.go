package scan

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// A device that the node cannot open has no serial number, so its record would match any new disk of its size.
func TestDeviceWithoutANodeIsNotRecordedAsUnused(t *testing.T) {
	for reason, want := range map[wire.DeviceReason]bool{wire.NoDeviceNode: false, wire.NotSelected: true, wire.NotInspected: true} {
		if got := isUnused(wire.Device{Size: 10 << 30, Reason: reason}); got != want {
			t.Errorf("a device with the verdict %s: unused = %t, want %t", reason, got, want)
		}
	}
}
