package wire

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// Adopted describes a node at the time when its cluster was adopted from Rook. A device that was unused then is not
// formatted or wiped without the user's consent.
type Adopted struct {
	// Selection is the spec's device selection at that time.
	Selection Selection `json:"selection"`
	// Scanned is true once the node's first scan has filled in Unused. Until then, every device counts as unused at adoption.
	Scanned bool `json:"scanned,omitempty"`
	// Unused are the devices that held no OSD of the cluster. A device is removed from the list when the user consents to its
	// use.
	Unused []UnusedDisk `json:"unused,omitempty"`
}

// Had reports whether d may be a device that the node had, unused, at adoption. It is false if a is nil.
func (a *Adopted) Had(d device.Device) bool {
	if a == nil {
		return false
	}
	return !a.Scanned || slices.ContainsFunc(a.Unused, func(u UnusedDisk) bool { return u.MayBe(d) })
}

// UnusedDisk identifies a device by what a reboot does not change.
type UnusedDisk struct {
	Serial string `json:"serial,omitempty"`
	WWN    string `json:"wwn,omitempty"`
	// Size in bytes.
	Size      uint64 `json:"size"`
	Partition bool   `json:"partition,omitempty"`
	// Selected is true if the spec selected it under the name that it had then.
	Selected bool `json:"selected,omitempty"`
	// Foreign, if set, limits the entry to devices that hold an OSD of the cluster with this fsid.
	Foreign string `json:"foreign,omitempty"`
}

// MayBe reports whether dev may be this device, or a partition of it. Without a serial number or WWN to
// compare, any device of the same size may be.
func (u UnusedDisk) MayBe(dev device.Device) bool {
	haveSerials := u.Serial != "" && dev.Serial != ""
	haveWWNs := u.WWN != "" && dev.WWN != ""

	// The order matters: the first two cases rule a device out even if its serial number or WWN matches.
	switch {
	case u.Foreign != "" && !slices.ContainsFunc(dev.OSDs, func(o device.OSD) bool { return o.FSID == u.Foreign }):
		return false
	case u.Partition && u.Size != dev.Size:
		return false // the partitions of a disk share its serial number
	case haveSerials && u.Serial == dev.Serial, haveWWNs && u.WWN == dev.WWN:
		return true
	}
	return !haveSerials && !haveWWNs && u.Size == dev.Size
}
