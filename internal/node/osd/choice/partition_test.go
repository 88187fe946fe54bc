package choice

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Settings that need `ceph-volume lvm batch` rule out the partition sda4, but not the disk sdb beside it.
func TestUnusablePartitionIsSkippedAlone(t *testing.T) {
	devices := []device.Device{blankExcept("sda4", func(d *device.Device) { d.Type = device.Partition }), blank("sdb"), blank("nvme0n1")}
	for config, want := range map[wire.Config]wire.DeviceReason{
		{}:                          wire.Selected,
		{Encrypted: true}:           wire.Unavailable,
		{OSDsPerDevice: 2}:          wire.Unavailable,
		{MetadataDevice: "nvme0n1"}: wire.Unavailable,
	} {
		got := Choose(devices, Selection{UseAll: true, Config: config}, Facts{})
		if got[0].Reason != want || !got[1].Use {
			t.Errorf("%+v: the partition is %s and the disk %s, want %s and Selected", config, got[0].Reason, got[1].Reason, want)
		}
	}
}

func TestEncryptedLogicalVolumeNeedsNoBatch(t *testing.T) {
	for kind, want := range map[device.Type]bool{device.Disk: true, device.LVM: false} {
		v := Verdict{Device: device.Device{Type: kind}, Config: wire.Config{Encrypted: true}}
		if got := NeedsBatch(v, nil); got != want {
			t.Errorf("%s: NeedsBatch = %t, want %t", kind, got, want)
		}
	}
}
