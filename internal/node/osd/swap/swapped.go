package swap

import (
	"fmt"
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file looks into the slots of disks that nobody has asked to swap: those of the occupants, and the metadata
// devices of pending OSDs. A disk in another slot is never considered.

// AddSwapped returns out with the occupants that have lost a disk and have another in its slot. It reserves
// such a disk if it is blank. A disk that out has matched stays with its pending OSD.
func AddSwapped(out wire.Outcome, occupants []wire.Occupant, devices []device.Device, adopted *wire.Adopted, volumes ...wire.PersistentVolume) wire.Outcome {
	out.Reserved = maps.Clone(out.Reserved)
	for _, o := range occupants {
		hasData, hasMetadata := partsOf(o.UUID, devices)
		lostMetadata := o.Metadata != wire.Disk{} && !hasMetadata
		if hasData && !lostMetadata {
			continue
		}

		missing := wire.Pending{OSD: o.OSD, UUID: o.UUID, Old: o.Data}
		if hasData {
			missing.Old = o.Metadata
			missing.Metadata = true
		}
		found, blank := lookIntoSlot(missing, devices, adopted, volumes)
		blank = slices.DeleteFunc(blank, func(d device.Device) bool { return isMatched(d, out) })
		taken := found.Doubt == "" && len(blank) == 0
		if taken {
			continue // or the slot is empty, or has the old disk
		}

		if lostMetadata && !hasData && found.Doubt == "" {
			if _, usable := metadataSuccessor(o.Metadata, devices, volumes); !usable {
				found.Doubt = "its metadata device is gone too, and needs a blank disk in its slot first"
			}
		}

		for _, d := range blank {
			if out.Reserved[d.Path] == "" {
				out.Reserved[d.Path] = fmt.Sprintf("osd.%d", o.OSD)
			}
		}
		found.UUID = o.UUID
		found.UpFrom = o.UpFrom
		if out.Swapped == nil {
			out.Swapped = map[int]wire.Swapped{}
		}
		out.Swapped[o.OSD] = found
	}
	return out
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
	f := &finder{all: devices, volumes: volumes, claimed: map[int][]*group{}}
	f.groupByOldDisk([]wire.Pending{missing})
	f.indexWholeDisks()
	f.matchBySlot()
	return f, f.groups[0]
}

// lookIntoSlot describes what has taken the place of a missing disk, and returns the blank candidates.
func lookIntoSlot(missing wire.Pending, devices []device.Device, adopted *wire.Adopted, volumes []wire.PersistentVolume) (wire.Swapped, []device.Device) {
	f, g := searchSlot(missing, devices, volumes)
	candidates := g.candidates
	if g.disk != noDisk {
		candidates = []int{g.disk}
	}
	var blank []device.Device
	for _, i := range candidates {
		if unavailableReason(devices[i]) == "" {
			blank = append(blank, devices[i])
		}
	}

	// Without a serial number, a disk that is not blank may be the old one, and merely unreadable.
	anonymous := missing.Old.Serial == "" && missing.Old.WWN == ""
	if anonymous && len(blank) == 0 {
		return wire.Swapped{}, nil
	}

	found := wire.Swapped{Metadata: missing.Metadata, Doubt: g.question}
	if len(candidates) != 1 || len(blank) != 1 {
		return found, blank
	}

	d := blank[0]
	found.Device = Stable(d, devices)
	found.NeedsName = g.disk == noDisk
	oldDiskElsewhere := slices.ContainsFunc(f.whole, func(i int) bool { return i != candidates[0] && g.compareWithOld(devices[i]) == sameDisk })
	switch {
	case oldDiskElsewhere:
		found.Doubt = "its old disk is still in the node"
	case adopted.Had(d):
		found.NeedsName = true
		found.Doubt = Describe(d) + " was unused when the cluster was adopted"
	case !anonymous && g.compareWithOld(d) == sameDisk:
		found.Doubt = "" // it has been wiped, as when the machine is reinstalled
	}
	return found, blank
}

// metadataSuccessor returns the disk in the slot of a lost metadata device if it can take databases: it is blank, or
// has only those of the OSDs that were rebuilt before. The Job that uses it checks whose they are.
func metadataSuccessor(old wire.Disk, devices []device.Device, volumes []wire.PersistentVolume) (device.Device, bool) {
	_, g := searchSlot(wire.Pending{Old: old, Metadata: true}, devices, volumes)
	if g.disk != noDisk {
		return devices[g.disk], true
	}

	i := slices.IndexFunc(devices, func(d device.Device) bool { return g.compareWithOld(d) == sameDisk })
	if len(g.candidates) == 1 {
		i = g.candidates[0]
	}
	if i < 0 {
		return device.Device{}, false
	}

	d := devices[i]
	onlyDatabases := len(d.OSDs) > 0 && !slices.ContainsFunc(d.OSDs, func(o device.OSD) bool { return o.Role == device.RoleBlock })
	wiped := g.compareWithOld(d) == sameDisk && unavailableReason(d) == ""
	return d, onlyDatabases || wiped
}

// addMetadataSuccessor completes the match of an OSD whose metadata device has been swapped together with its data
// disk. On the old device, the Job recreates what is missing by itself.
func (f *finder) addMetadataSuccessor(m *wire.Match, p wire.Pending) {
	_, hasMetadata := partsOf(p.UUID, f.all)
	if p.MetadataDisk == (wire.Disk{}) || hasMetadata {
		return
	}

	old := group{old: p.MetadataDisk}
	if slices.ContainsFunc(f.whole, func(i int) bool { return old.compareWithOld(f.all[i]) == sameDisk }) {
		return
	}
	if d, usable := metadataSuccessor(p.MetadataDisk, f.all, f.volumes); usable {
		m.MetadataDevice = Stable(d, f.all)
		m.MetadataSerial = d.Serial
	}
}
