package swap

import (
	"cmp"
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

// compareWithOld reports whether a device is the group's old disk. It goes from the strongest evidence to the weakest,
// so the order of the checks matters.
func (g *group) compareWithOld(disk device.Device) likeness {
	// A disk that still carries the OSD is the old one, whatever its serial number says.
	if g.heldBy(disk) {
		return sameDisk
	}

	old := g.old
	if byIdentifiers := compareIdentifiers(old, disk); byIdentifiers != indistinguishable {
		return byIdentifiers
	}

	switch {
	case disk.HasLink(old.ByID):
		return sameDisk

	// Without a common identifier, the disk can only be shown to be another one, never to be the same.
	case old.Size > 0 && old.Size != disk.Size:
		return otherDisk
	case contentsOf(disk) != "" && !unreadable(disk):
		// It holds other data, so it is neither the intact nor the wiped old disk.
		return otherDisk
	}
	return indistinguishable
}

// compareIdentifiers compares a recorded disk with a device by WWN and serial number alone.
func compareIdentifiers(recorded wire.Disk, disk device.Device) likeness {
	haveWWNs := recorded.WWN != "" && disk.WWN != ""

	switch {
	// Differing WWNs are tested before the serial numbers, because some disks share a serial number.
	case haveWWNs && recorded.WWN != disk.WWN:
		return otherDisk
	case recorded.Serial != "" && disk.Serial != "":
		if recorded.Serial == disk.Serial {
			return sameDisk
		}
		return otherDisk
	case haveWWNs:
		return sameDisk
	}
	return indistinguishable
}

// heldBy reports whether d carries the part of one of the group's OSDs that is being replaced.
func (g *group) heldBy(d device.Device) bool {
	return slices.ContainsFunc(g.members, func(m wire.Pending) bool {
		// The old disk held the OSD's DB or WAL if a metadata device is being replaced, and otherwise its data.
		return slices.ContainsFunc(d.OSDs, func(part device.OSD) bool {
			isMetadata := part.Role != device.RoleBlock
			return part.UUID == m.UUID && isMetadata == m.Metadata
		})
	})
}

// keeps reports whether disk is the data disk of a member whose metadata device is being replaced. That disk stays with
// its OSD, even while it is blank between two attempts.
func (g *group) keeps(disk device.Device) bool {
	return slices.ContainsFunc(g.members, func(member wire.Pending) bool {
		if !member.Metadata {
			return false
		}
		if byIdentifiers := compareIdentifiers(member.Keep, disk); byIdentifiers != indistinguishable {
			return byIdentifiers == sameDisk
		}

		// Without a serial number or WWN to compare, any other sign is enough, because a wrong yes only keeps a disk from
		// being used.
		kept := group{old: member.Keep}
		return disk.HasLink(member.Keep.ByID) || kept.isInSlot(disk)
	})
}

// arrival says when a disk came to the node, relative to the destruction of a group's OSDs.
type arrival int

const (
	arrivalUnknown arrival = iota // the node's disks were not recorded
	arrivedBefore
	arrivedAfter
)

// arrivalOf looks disk up among the disks that the node had when the group's OSDs were destroyed.
func (g *group) arrivalOf(disk device.Device) arrival {
	recorded := false
	for _, member := range g.members {
		if len(member.Before) == 0 {
			continue
		}
		recorded = true
		if slices.Contains(member.Before, wire.Identity(disk.Serial, disk.WWN, disk.Path, disk.Size)) {
			return arrivedBefore
		}
	}

	switch {
	case !recorded:
		return arrivalUnknown
	case g.wasNeighbor(disk):
		return arrivedBefore // it was only missing for a while
	}
	return arrivedAfter
}

// wasNeighbor reports whether d may have been in the node when the group's OSDs were last found there. A mere
// resemblance, such as the size, counts only if the neighbor is not found as another disk.
func (g *group) wasNeighbor(d device.Device) bool {
	recorded := slices.ContainsFunc(g.members, func(m wire.Pending) bool { return slices.Contains(m.Neighbors, neighborRecord(d)) })
	return recorded || slices.ContainsFunc(g.missingNeighbors, func(u wire.UnusedDisk) bool { return u.MayBe(d) })
}

// missingNeighbors returns the neighbors that the node does not have exactly as they were recorded. Each disk accounts
// for one neighbor. A disk with an OSD accounts for none, because it may never have been a neighbor.
func missingNeighbors(neighbors []wire.UnusedDisk, devices []device.Device) []wire.UnusedDisk {
	missing := slices.Clone(neighbors)
	for _, d := range devices {
		i := slices.Index(missing, neighborRecord(d))
		if i >= 0 && isWhole(d) && len(d.OSDs) == 0 {
			missing = slices.Delete(missing, i, i+1)
		}
	}
	return missing
}

// neighborRecord returns d as it is recorded among the neighbors of an OSD.
func neighborRecord(d device.Device) wire.UnusedDisk {
	return wire.UnusedDisk{Serial: d.Serial, WWN: d.WWN, Size: d.Size}
}

// describeEarlier returns the part of a message that says that the node had d before. It says "may have" unless a recorded
// serial number makes that certain.
func (g *group) describeEarlier(d device.Device) string {
	recorded := slices.ContainsFunc(g.members, func(m wire.Pending) bool {
		sameSerial := slices.ContainsFunc(m.Neighbors, func(u wire.UnusedDisk) bool { return u.Serial == d.Serial })
		return sameSerial || slices.Contains(m.Before, wire.Identity(d.Serial, d.WWN, d.Path, d.Size))
	})
	if d.Serial != "" && recorded {
		return "was in the node before"
	}
	return "may have been in the node before"
}

// mayHaveHadBefore reports whether d may have been in the node before the swap, in addition to the old disk. The record
// that arrivalOf uses includes the old disk itself, so it counts only if d's identity differs from the old disk's.
func (g *group) mayHaveHadBefore(d device.Device) bool {
	ownIdentity := d.Serial != g.old.Serial || (d.Serial == "" && d.WWN != g.old.WWN)
	return g.wasNeighbor(d) || (ownIdentity && g.arrivalOf(d) == arrivedBefore)
}

// maxNeighbors limits the record of an OSD, which every OSD of a node repeats.
const maxNeighbors = 32

// Neighbors returns the value of wire.OSD.Neighbors for the OSDs of the cluster fsid. The list is cut off at maxNeighbors.
// Blank disks come first, because only a blank disk could be mistaken for a replacement and formatted.
func Neighbors(devices []device.Device, fsid string) []wire.UnusedDisk {
	var blank, others []wire.UnusedDisk
	for _, disk := range devices {
		ours := slices.ContainsFunc(disk.OSDs, func(o device.OSD) bool { return o.FSID == fsid })
		neighbor := neighborRecord(disk)
		switch {
		case ours || !isWhole(disk):
		case contentsOf(disk) == "":
			blank = append(blank, neighbor)
		default:
			others = append(others, neighbor)
		}
	}

	// The order must not depend on kernel names, or every reboot could change the record.
	for _, list := range [][]wire.UnusedDisk{blank, others} {
		slices.SortFunc(list, func(a, b wire.UnusedDisk) int {
			return cmp.Or(cmp.Compare(a.Serial, b.Serial), cmp.Compare(a.WWN, b.WWN), cmp.Compare(a.Size, b.Size))
		})
	}
	all := append(blank, others...)
	return all[:min(len(all), maxNeighbors)]
}

// describeDifference describes how a disk differs from the old one.
func describeDifference(old wire.Disk, disk device.Device) string {
	switch {
	case old.Serial != "" && disk.Serial != "" && old.Serial != disk.Serial:
		return fmt.Sprintf("serial %s, not %s", disk.Serial, old.Serial)
	case old.WWN != "" && disk.WWN != "" && old.WWN != disk.WWN:
		return fmt.Sprintf("WWN %s, not %s", disk.WWN, old.WWN)
	}
	return fmt.Sprintf("%d bytes, not %d", disk.Size, old.Size)
}

// sameNominalSize reports whether two sizes differ by at most sizePercent.
func sameNominalSize(a, b uint64) bool {
	lo := min(a, b)
	hi := max(a, b)
	return hi-lo <= hi/100*sizePercent
}
