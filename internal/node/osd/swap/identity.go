package swap

import (
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// likeness is the result of comparing two disks' identities.
type likeness int

const (
	indistinguishable likeness = iota
	sameDisk
	otherDisk
)

// compareWithOld reports whether a device is the group's old disk.
func (g *group) compareWithOld(d device.Device) likeness {
	for _, m := range g.members {
		// The old disk held the OSD's DB or WAL if a metadata device is being replaced, and otherwise its data.
		isReplacedPart := func(o device.OSD) bool {
			isMetadata := o.Role != device.RoleBlock
			return o.UUID == m.UUID && isMetadata == m.Metadata
		}
		if slices.ContainsFunc(d.OSDs, isReplacedPart) {
			return sameDisk
		}
	}
	o := g.old
	switch {
	case o.WWN != "" && d.WWN != "" && o.WWN != d.WWN:
		return otherDisk
	case o.Serial != "" && d.Serial != "":
		if o.Serial == d.Serial {
			return sameDisk
		}
		return otherDisk
	case o.WWN != "" && d.WWN != "":
		return sameDisk
	case o.ByID != "" && slices.Contains(d.Links, o.ByID):
		return sameDisk
	case o.Size > 0 && o.Size != d.Size:
		return otherDisk
	case unavailableReason(d) != "":
		// It holds other data, so it is neither the intact nor the wiped old disk.
		return otherDisk
	}
	return indistinguishable
}

// keeps reports whether d is a data disk retained by a member of the group.
func (g *group) keeps(d device.Device) bool {
	return slices.ContainsFunc(g.members, func(m wire.Pending) bool {
		k := m.Keep
		switch {
		case !m.Metadata:
			return false
		case k.Serial != "" && d.Serial != "":
			return k.Serial == d.Serial && (k.WWN == "" || d.WWN == "" || k.WWN == d.WWN)
		case k.WWN != "" && d.WWN != "":
			return k.WWN == d.WWN
		}
		sameID := k.ByID != "" && slices.Contains(d.Links, k.ByID)
		samePath := k.ByPath != "" && slices.Contains(d.Links, k.ByPath)
		samePlace := k.Place() != "" && k.Place() == place(d)
		return sameID || samePath || samePlace
	})
}

// arrival says when a disk came to the node, relative to the destruction of a group's OSDs.
type arrival int

const (
	arrivalUnknown arrival = iota // the node's disks were not recorded
	arrivedBefore
	arrivedAfter
)

// arrivalOf looks d up among the disks that the node had when the group's OSDs were destroyed.
func (g *group) arrivalOf(d device.Device) arrival {
	recorded := false
	for _, m := range g.members {
		if len(m.Before) == 0 {
			continue
		}
		recorded = true
		if slices.Contains(m.Before, wire.Identity(d.Serial, d.WWN, d.Path, d.Size)) {
			return arrivedBefore
		}
	}
	if !recorded {
		return arrivalUnknown
	}
	return arrivedAfter
}

// describeDifference describes how a disk differs from the old one.
func describeDifference(o wire.Disk, d device.Device) string {
	switch {
	case o.Serial != "" && d.Serial != "" && o.Serial != d.Serial:
		return fmt.Sprintf("serial %s, not %s", d.Serial, o.Serial)
	case o.WWN != "" && d.WWN != "" && o.WWN != d.WWN:
		return fmt.Sprintf("WWN %s, not %s", d.WWN, o.WWN)
	}
	return fmt.Sprintf("%d bytes, not %d", d.Size, o.Size)
}

func sameNominalSize(a, b uint64) bool {
	lo := min(a, b)
	hi := max(a, b)
	return hi-lo <= hi/100*sizePercent
}
