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

// VolumeOn returns the name of the PersistentVolume that dev belongs to, or "". dev may be the volume itself, or a
// partition or device mapper device on it.
func VolumeOn(dev device.Device, volumes []PersistentVolume) string {
	names := append([]string{dev.Serial, dev.WWN}, dev.Links...)

	// A storage system's ID of a volume shows in the device's serial number, WWN or links, but may be spelled differently or
	// cut off.
	identifies := func(id string) bool {
		truncatedInSerial := len(dev.Serial) >= virtioSerial && strings.HasPrefix(id, dev.Serial)
		id = normalizeID(id)
		partOfName := len(id) >= minID && slices.ContainsFunc(names, func(name string) bool { return strings.Contains(normalizeID(name), id) })
		return truncatedInSerial || partOfName
	}

	for _, volume := range volumes {
		isParent := func(name string) bool { return volume.Path == "/dev/"+name }
		if dev.Matches(volume.Path) || slices.ContainsFunc(dev.Parents, isParent) || slices.ContainsFunc(volume.IDs, identifies) {
			return volume.Name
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

// normalizeID removes the differences between spellings of an ID: the EBS volume vol-0a1b has the serial number vol0a1b.
func normalizeID(id string) string {
	return strings.ReplaceAll(strings.ToLower(id), "-", "")
}
