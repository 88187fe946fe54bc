package swap

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file detects swaps that the user has made without requesting a replacement: an OSD that is not pending (an
// occupant) has lost a disk, and the node has a new one.

// AddSwapped adds to an outcome the occupants that have lost a disk, and have another in its slot or a new one elsewhere.
// It reserves such a disk, so that it does not become a new OSD. A disk that is already matched stays with its pending OSD.
func AddSwapped(result wire.Outcome, occupants []wire.Occupant, devices []device.Device, volumes ...wire.PersistentVolume) wire.Outcome {
	result.Reserved = maps.Clone(result.Reserved)
	result.Wipes = maps.Clone(result.Wipes)

	// The slots of all occupants are searched first. A new disk in the slot of one OSD is then reserved, and is not also
	// reported as a possible successor for another OSD.
	var searches []occupantSearch
	for _, occupant := range occupants {
		missing, lacksDisk := missingDiskOf(occupant, devices)
		if !lacksDisk {
			continue
		}

		f, g := searchSlot(missing, devices, volumes)
		result.Refused = result.Refused || f.swapMayGoUnseen(g)
		search := occupantSearch{finder: f, group: g, occupant: occupant}
		search.addTo(&result, search.lookIntoSlot())
		searches = append(searches, search)
	}

	spokenFor := maps.Clone(result.Reserved)
	for _, search := range searches {
		if added := search.addedElsewhere(spokenFor); len(added) > 0 {
			search.addTo(&result, search.describeAdded(added))
		}
	}

	// A disk that the user has named in a replacement request is reserved at once. The request can be refused or queued for
	// a long time, and the disk must not become a new OSD meanwhile.
	for _, occupant := range occupants {
		if named := device.Find(devices, occupant.With); named >= 0 {
			reserveFor(&result, occupant, devices[named])
		}
	}
	return result
}

// occupantSearch is the search for the successor of an occupant's missing disk.
type occupantSearch struct {
	*finder
	group    *group
	occupant wire.Occupant
}

// missingDiskOf describes the disk that an occupant lacks, and returns false if it lacks none. If both disks are missing,
// it describes the data disk, whose replacement takes care of the metadata device too.
func missingDiskOf(occupant wire.Occupant, devices []device.Device) (wire.Pending, bool) {
	missing := wire.Pending{OSD: occupant.OSD, UUID: occupant.UUID, Old: occupant.Data, Neighbors: occupant.Neighbors}
	hasData, hasMetadata := partsOf(occupant.UUID, devices)
	if !hasData {
		return missing, true
	}

	missing.Old = occupant.Metadata
	missing.Metadata = true
	return missing, occupant.Metadata != wire.Disk{} && !hasMetadata
}

// lookIntoSlot describes what has taken the place of the missing disk. It leaves the disks concerned in the group's candidates.
func (s occupantSearch) lookIntoSlot() wire.Swapped {
	g := s.group
	if g.disk != noDisk {
		g.candidates = []int{g.disk}
	}
	anyUsable := slices.ContainsFunc(g.candidates, func(i int) bool { return s.usable(s.all[i]) })

	// Without a serial number, a disk that is not blank may be the old one, and merely unreadable.
	anonymous := !g.old.Identified()
	if anonymous && !anyUsable {
		g.candidates = nil
		return wire.Swapped{}
	}

	found := wire.Swapped{Doubt: g.question}
	if len(g.candidates) != 1 || !anyUsable {
		return found
	}

	index := g.candidates[0]
	found.Device = Stable(s.all[index], s.all)
	found.NeedsName = g.disk == noDisk

	// Find asks about a wiped old disk. Here that is no reason for doubt, unless the old disk is also elsewhere.
	oldDiskElsewhere := slices.ContainsFunc(s.whole, func(i int) bool { return i != index && g.compareWithOld(s.all[i]) == sameDisk })
	switch {
	case oldDiskElsewhere:
		found.Doubt = "its old disk is still in the node"
	case !anonymous && g.compareWithOld(s.all[index]) == sameDisk && !g.mayHaveHadBefore(s.all[index]):
		found.Doubt = "" // The old disk has been wiped, as when the machine is reinstalled.
	}
	return found
}

// addedElsewhere returns the disks that have arrived since the OSD was last found, and could take it as they are or after a
// wipe. The right bay can have another path by now, for example because the path includes the disk's own address.
// There are none if the old disk is still there, or if another new disk is in its slot.
func (s occupantSearch) addedElsewhere(spokenFor map[string]string) []int {
	g := s.group
	mayBeOldDisk := func(i int) bool {
		likeness := g.compareWithOld(s.all[i])
		return likeness == sameDisk || (likeness == indistinguishable && unreadable(s.all[i]))
	}
	newDiskInSlot := slices.ContainsFunc(s.wholeDisksWhere(g.isInSlot), func(i int) bool { return len(s.all[i].OSDs) == 0 && !g.mayHaveHadBefore(s.all[i]) })
	if newDiskInSlot || slices.ContainsFunc(s.whole, mayBeOldDisk) {
		return nil
	}

	metadataSlot := group{old: s.occupant.Metadata}
	return s.wholeDisksWhere(func(d device.Device) bool {
		o := s.obstacleOf(d)
		couldTakeIt := o.problem == "" || o.onlyOldData
		return couldTakeIt && spokenFor[d.Path] == "" && !g.mayHaveHadBefore(d) && !metadataSlot.isInSlot(d)
	})
}

// describeAdded makes the disks of addedElsewhere the group's candidates. Only the user knows what they are meant for.
func (s occupantSearch) describeAdded(added []int) wire.Swapped {
	s.group.candidates = added
	found := wire.Swapped{NeedsName: true, Elsewhere: true, Doubt: "the node has a new disk under another path: " + s.describeDisks(added)}
	if disk := s.all[added[0]]; len(added) == 1 && s.usable(disk) {
		found.Device = Stable(disk, s.all)
	}
	return found
}

// addTo reports what was found for the occupant, and reserves the group's candidates.
func (s occupantSearch) addTo(result *wire.Outcome, found wire.Swapped) {
	g := s.group
	occupant := s.occupant

	// There is nothing to report if the slot is empty, still has the old disk, or has one that is matched.
	g.candidates = slices.DeleteFunc(slices.Clone(g.candidates), func(i int) bool { return isMatched(s.all[i], *result) })
	if found.Doubt == "" && len(g.candidates) == 0 {
		return
	}

	hasData, hasMetadata := partsOf(occupant.UUID, s.all)
	lostBoth := !hasData && !hasMetadata && occupant.Metadata != wire.Disk{}
	if lostBoth {
		successor, problem := s.metadataSuccessor(occupant.Metadata)
		found.Doubt = cmp.Or(found.Doubt, problem)
		if successor != noDisk {
			g.candidates = append(g.candidates, successor)
		}

		// Naming the data disk is the consent for both disks, so the user must hear of the second disk before that.
		if warning := s.warnOfEarlierSuccessor(g, occupant.Metadata); warning != "" {
			found.NeedsName = true
			found.Doubt = strings.TrimSuffix(warning+"; "+found.Doubt, "; ")
		}
	}

	// A disk that is not usable yet is reserved too, which has the scan inspect it.
	for _, i := range g.candidates {
		result.Refused = result.Refused || (found.Doubt != "" && !s.usable(s.all[i]))
		reserveFor(result, occupant, s.all[i])
	}
	addWipe(result, occupant.OSD, s.wipeFor(g))

	// The uuid and the epoch let the operator discard the report once the id has another OSD, or the OSD has booted again.
	found.Metadata = hasData
	found.UUID = occupant.UUID
	found.UpFrom = occupant.UpFrom
	if result.Swapped == nil {
		result.Swapped = map[int]wire.Swapped{}
	}
	result.Swapped[occupant.OSD] = found
}

// reserveFor reserves d for the occupant, unless d is reserved already or holds an OSD.
func reserveFor(result *wire.Outcome, occupant wire.Occupant, d device.Device) {
	if result.Reserved[d.Path] == "" && len(d.OSDs) == 0 {
		result.Reserved[d.Path] = fmt.Sprintf("osd.%d", occupant.OSD)
	}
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

// isMatched reports whether d is the new disk of a pending OSD.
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
