package swap

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file looks into the slots of disks that nobody has asked to swap: the disks of occupants, which are the OSDs
// that are not being replaced, and the metadata devices of pending OSDs. A disk in another slot is never considered.

// AddSwapped adds to an outcome the occupants that have lost a disk and have another in its slot. It reserves such a
// disk, so that it does not become a new OSD. A disk that is already matched stays with its pending OSD.
func AddSwapped(result wire.Outcome, occupants []wire.Occupant, devices []device.Device, adopted *wire.Adopted, volumes ...wire.PersistentVolume) wire.Outcome {
	result.Reserved = maps.Clone(result.Reserved)
	for _, occupant := range occupants {
		hasData, hasMetadata := partsOf(occupant.UUID, devices)
		lostMetadata := occupant.Metadata != wire.Disk{} && !hasMetadata
		if hasData && !lostMetadata {
			continue
		}

		// If both disks are missing, the data disk counts. Its replacement takes care of the metadata device too.
		missing := wire.Pending{OSD: occupant.OSD, UUID: occupant.UUID, Old: occupant.Data}
		if hasData {
			missing.Old = occupant.Metadata
			missing.Metadata = true
		}

		// There is nothing to report if the slot is empty, still has the old disk, or has one that is matched.
		f, g := searchSlot(missing, devices, volumes)
		result.Refused = result.Refused || f.swapMayGoUnseen(g)
		found, candidates := f.lookIntoSlot(g, adopted)
		candidates = slices.DeleteFunc(candidates, func(d device.Device) bool { return isMatched(d, result) })
		nothingToReport := found.Doubt == "" && len(candidates) == 0
		if nothingToReport {
			continue
		}

		if lostMetadata && !hasData && found.Doubt == "" {
			var successor int
			if successor, found.Doubt = f.metadataSuccessor(occupant.Metadata); successor != noDisk {
				candidates = append(candidates, devices[successor])
			}
		}

		// Naming the data disk is the consent for both disks, so the user must hear of the second disk before that.
		if lostMetadata && !hasData {
			if warning := f.warnOfUnusedSuccessor(occupant.Metadata, adopted); warning != "" {
				found.NeedsName = true
				found.Doubt = strings.TrimSuffix(warning+"; "+found.Doubt, "; ")
			}
		}

		// A disk that is not usable yet is reserved too, which has the scan inspect it.
		for _, d := range candidates {
			result.Refused = result.Refused || (found.Doubt != "" && !f.usable(d))
			if result.Reserved[d.Path] == "" && len(d.OSDs) == 0 {
				result.Reserved[d.Path] = fmt.Sprintf("osd.%d", occupant.OSD)
			}
		}

		// These two let the operator discard the report once the OSD has booted again or the id has another OSD.
		found.UUID = occupant.UUID
		found.UpFrom = occupant.UpFrom
		if result.Swapped == nil {
			result.Swapped = map[int]wire.Swapped{}
		}
		result.Swapped[occupant.OSD] = found
	}

	return result
}

// partsOf reports which parts of the OSD with that uuid are on the devices.
func partsOf(uuid string, devices []device.Device) (data, metadata bool) {
	for _, d := range devices {
		for _, o := range d.OSDs {
			if o.UUID == uuid && o.Role == device.RoleBlock {
				data = true
			} else if o.UUID == uuid {
				metadata = true
			}
		}
	}
	return data, metadata
}

func isMatched(d device.Device, out wire.Outcome) bool {
	for _, m := range out.Matches {
		if d.Matches(m.Device) {
			return true
		}
	}
	return false
}

// searchSlot applies the rule for the old slot, and no other, to one missing disk.
func searchSlot(missing wire.Pending, devices []device.Device, volumes []wire.PersistentVolume) (*finder, *group) {
	f := newFinder([]wire.Pending{missing}, devices, volumes)
	f.matchBySlot()
	return f, f.groups[0]
}

// lookIntoSlot describes what has taken the place of a group's missing disk, and returns the candidates.
func (f *finder) lookIntoSlot(g *group, adopted *wire.Adopted) (wire.Swapped, []device.Device) {
	missing := g.members[0]
	indexes := g.candidates
	if g.disk != noDisk {
		indexes = []int{g.disk}
	}
	var candidates []device.Device
	for _, i := range indexes {
		candidates = append(candidates, f.all[i])
	}
	anyUsable := slices.ContainsFunc(candidates, f.usable)

	// Without a serial number, a disk that is not blank may be the old one, and merely unreadable.
	anonymous := missing.Old.Serial == "" && missing.Old.WWN == ""
	if anonymous && !anyUsable {
		return wire.Swapped{}, nil
	}

	found := wire.Swapped{Metadata: missing.Metadata, Doubt: g.question}
	if len(candidates) != 1 || !anyUsable {
		return found, candidates
	}

	disk := candidates[0]
	found.Device = Stable(disk, f.all)
	found.NeedsName = g.disk == noDisk

	// Find asks about a wiped old disk. Here that is no reason for doubt, unless one of the first two cases applies.
	oldDiskElsewhere := slices.ContainsFunc(f.whole, func(i int) bool { return i != indexes[0] && g.compareWithOld(f.all[i]) == sameDisk })
	switch {
	case oldDiskElsewhere:
		found.Doubt = "its old disk is still in the node"
	case adopted.Had(disk):
		found.NeedsName = true
		found.Doubt = Describe(disk) + " was unused when the cluster was adopted"
	case !anonymous && g.compareWithOld(disk) == sameDisk:
		found.Doubt = "" // The old disk has been wiped, as when the machine is reinstalled.
	}

	return found, candidates
}
