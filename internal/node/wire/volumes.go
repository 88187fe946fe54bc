package wire

import (
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
)

const (
	// minID is the length below which an ID would match unrelated devices.
	minID = 8
	// virtioSerial is the length to which virtio cuts a serial number.
	virtioSerial = 20
)

// VolumeOn returns the name of the PersistentVolume that a device is, or is a partition or map of, or "".
func VolumeOn(d device.Device, volumes []PersistentVolume) string {
	names := append([]string{d.Serial, d.WWN}, d.Links...)
	identifies := func(id string) bool {
		cut := len(d.Serial) >= virtioSerial && strings.HasPrefix(id, d.Serial)
		id = squeeze(id)
		return cut || (len(id) >= minID && slices.ContainsFunc(names, func(name string) bool { return strings.Contains(squeeze(name), id) }))
	}
	for _, v := range volumes {
		isParent := func(name string) bool { return v.Path == "/dev/"+name }
		if d.Matches(v.Path) || slices.ContainsFunc(d.Parents, isParent) || slices.ContainsFunc(v.IDs, identifies) {
			return v.Name
		}
	}
	return ""
}

// VolumeWithin is like VolumeOn, but also finds a volume that is a partition or logical volume of the device.
func VolumeWithin(d device.Device, all []device.Device, volumes []PersistentVolume) string {
	for _, part := range device.Tree(d, all) {
		if name := VolumeOn(part, volumes); name != "" {
			return name
		}
	}
	return ""
}

// squeeze evens out spellings: the EBS volume vol-0a1b has the serial number vol0a1b.
func squeeze(id string) string {
	return strings.ReplaceAll(strings.ToLower(id), "-", "")
}
