package swap

import (
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Remains returns the devices that are or may be an OSD's old disk, and their members. The old
// device may be a RAID or multipath device, whose data may be intact while any member is readable.
func Remains(osd wire.Pending, devices []device.Device) []device.Device {
	g := group{members: []wire.Pending{osd}, old: osd.Old}
	remains := map[string]bool{}
	for _, dev := range devices {
		if canBackLVs(dev) && (g.compareWithOld(dev) != otherDisk || g.mayBeMember(dev, devices)) {
			addWithParents(dev, devices, remains)
		}
	}

	var devicesLeft []device.Device
	for _, dev := range devices {
		if remains[dev.Name] {
			devicesLeft = append(devicesLeft, dev)
		}
	}
	return devicesLeft
}

// canBackLVs reports whether a device can back LVs. LVs and dm-crypt mappings are identified through
// their parent.
func canBackLVs(d device.Device) bool {
	return d.Size > 0 && d.Type != device.ROM && d.Type != device.LVM && d.Type != device.Crypt &&
		!d.Network && !device.NeverOpen(d.Name) && !device.Numbered(d.Name, "ram", "sr", "fd")
}

// mayBeMember reports whether dev may be a member of an old device that had no serial: an unassembled RAID
// member, or a path while multipathd is stopped.
func (g *group) mayBeMember(dev device.Device, all []device.Device) bool {
	hasMemberSignature := dev.FSType == device.MultipathSignature || strings.HasSuffix(dev.FSType, "_raid_member")
	if g.old.Identified() || !hasMemberSignature {
		return false
	}

	// A member of an assembled device is judged through that device, and is added only if that may be the old one.
	return !slices.ContainsFunc(all, func(o device.Device) bool { return o.Size > 0 && slices.Contains(dev.Children, o.Name) })
}

// addWithParents adds a device and its underlying devices to into.
func addWithParents(dev device.Device, all []device.Device, into map[string]bool) {
	if into[dev.Name] || !canBackLVs(dev) {
		return
	}

	into[dev.Name] = true
	for _, other := range all {
		if slices.Contains(dev.Parents, other.Name) {
			addWithParents(other, all, into)
		}
	}
}
