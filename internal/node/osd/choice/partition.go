package choice

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// skipPartitionsForBatch returns the verdicts with those partitions skipped that would need `ceph-volume lvm batch`.
// That command rejects a partition, and with it all other devices of the call.
func skipPartitionsForBatch(verdicts []Verdict, devices []device.Device) []Verdict {
	out := slices.Clone(verdicts)
	for i, v := range verdicts {
		if v.Use && v.Device.Type == device.Partition && NeedsBatch(v, devices) {
			out[i] = Verdict{Device: v.Device, Ref: v.Ref, Reason: wire.Unavailable,
				Message: "a partition cannot have encryptedDevice, osdsPerDevice or a shared metadataDevice; use a whole disk, or name a logical volume on it"}
		}
	}
	return out
}

// NeedsBatch reports whether the OSDs of a device are created by `ceph-volume lvm batch`, which divides disks
// into logical volumes.
func NeedsBatch(v Verdict, devices []device.Device) bool {
	if m := device.Find(devices, v.Config.MetadataDevice); m >= 0 {
		return !WrittenWhole(devices[m])
	}
	needsVolume := v.Config.Encrypted || v.Config.OSDsPerDevice > 1
	return needsVolume && v.Device.Type != device.LVM
}
