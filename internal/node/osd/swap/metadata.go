package swap

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file is about OSDs that have lost their metadata device together with their data disk.

// metadataSuccessor returns the disk that has taken the place of a lost metadata device, or noDisk. problem says why that
// disk cannot take the databases. It is "" if the disk is blank or holds only databases, as it does after another OSD of
// the lost device was rebuilt. The Job that uses the disk checks whose databases they are.
func (f *finder) metadataSuccessor(old wire.Disk) (index int, problem string) {
	_, slot := searchSlot(wire.Pending{Old: old, Metadata: true}, f.all, f.volumes)
	if slot.disk != noDisk {
		return slot.disk, ""
	}

	// No blank new disk is in the slot. The disk there may already hold the databases of other OSDs, or the old device may
	// have been wiped.
	index = slices.IndexFunc(f.all, func(disk device.Device) bool { return slot.compareWithOld(disk) == sameDisk })
	if len(slot.candidates) == 1 {
		index = slot.candidates[0]
	}
	if index < 0 {
		return noDisk, "its metadata device is gone too, and needs a blank disk in its slot first"
	}

	disk := f.all[index]
	onlyDatabases := len(disk.OSDs) > 0 && !slices.ContainsFunc(disk.OSDs, func(o device.OSD) bool { return o.Role == device.RoleBlock })
	wiped := slot.compareWithOld(disk) == sameDisk && f.usable(disk)
	if onlyDatabases || wiped {
		return index, ""
	}

	problem = "its metadata device is gone too, and needs a blank disk in its slot first: " + Describe(disk)
	if o := f.obstacleOf(disk); o.problem != "" {
		return index, problem + " " + o.problem + "; " + o.advice("put another disk there once nothing uses this one")
	}
	return index, problem + " is not known to be a new one"
}

// lacksMetadataDevice reports whether an OSD's metadata device has left the node. It is false if the device is there and
// only the OSD's LVs are missing, because the replacement's Job recreates those.
func (f *finder) lacksMetadataDevice(osd wire.Pending) bool {
	_, hasMetadata := partsOf(osd.UUID, f.all)
	if osd.MetadataDisk == (wire.Disk{}) || hasMetadata {
		return false
	}

	old := group{old: osd.MetadataDisk}
	return !slices.ContainsFunc(f.whole, func(i int) bool { return old.compareWithOld(f.all[i]) == sameDisk })
}

// isInLostMetadataSlot reports whether disk i is in the slot of a metadata device that a pending OSD has lost.
func (f *finder) isInLostMetadataSlot(i int) bool {
	for _, g := range f.groups {
		for _, osd := range g.members {
			old := group{old: osd.MetadataDisk}
			if old.isInSlot(f.all[i]) && f.lacksMetadataDevice(osd) {
				return true
			}
		}
	}
	return false
}

// isClaimedForData reports whether disk i is matched as the data disk of any group.
func (f *finder) isClaimedForData(i int) bool {
	return slices.ContainsFunc(f.claimed[i], func(g *group) bool { return !g.members[0].Metadata })
}

// reserveForDatabases keeps a new metadata device that is inserted before the data disk from becoming an OSD.
// problem is that of metadataSuccessor.
func (f *finder) reserveForDatabases(g *group, lost wire.Disk, problem string) {
	for _, i := range f.unclaimedDisksInSlot(lost) {
		g.candidates = append(g.candidates, i)
		if g.question == "" && f.oldDiskIsGone(g) {
			needed := Describe(f.all[i]) + " is in the slot of its lost metadata device, and is needed for the databases"
			g.ask("%s; insert another disk for its data", cmp.Or(problem, needed))
		}
	}
}

// matchMetadataDevices finds the successors of lost metadata devices. It revokes the match of a data disk if there is none,
// because the OSD could not be created.
func (f *finder) matchMetadataDevices() {
	// needed is the total size, in bytes, of the databases of each old metadata device.
	needed := map[wire.Disk]uint64{}
	for _, g := range f.groups {
		for _, osd := range g.members {
			needed[osd.MetadataDisk] += osd.MetadataBytes
		}
	}

	for _, g := range f.groups {
		for _, osd := range g.members {
			if !f.lacksMetadataDevice(osd) {
				continue
			}

			index, problem := f.metadataSuccessor(osd.MetadataDisk)

			// Without a new data disk there is no match to check yet, but the metadata device is already reserved.
			if g.disk == noDisk {
				f.reserveForDatabases(g, osd.MetadataDisk, problem)
				continue
			}

			if index != noDisk {
				g.candidates = append(g.candidates, index)
			}
			if need := needed[osd.MetadataDisk]; problem == "" && f.all[index].Size < need {
				problem = fmt.Sprintf("the new metadata device %s has %d bytes, and the databases need %d; insert a larger disk in its place",
					Describe(f.all[index]), f.all[index].Size, need)
			}

			// The user may have named the disk in the metadata slot as a data disk, for this OSD or for another.
			if f.isClaimedForData(index) {
				problem = Describe(f.all[index]) + " is in the slot of its lost metadata device, and is also meant as a data disk; name another disk for the data"
			}

			// A problem revokes the match only if the old device is known to be gone. A device without a serial number or WWN may
			// still be there, which the check before the destroy finds out.
			switch {
			case problem == "":
				f.successors[osd.OSD] = f.all[index]
			case osd.MetadataDisk.Identified():
				g.candidates = append(g.candidates, g.disk)
				g.disk = noDisk
				g.ask("%s", problem)
			}
		}
	}
}

// askAboutEarlierMetadataDisks keeps a disk that the node had before from being formatted as a metadata device without the
// user's consent. The user can name only the data disk, so naming that is the consent for both disks, and the question says so.
func (f *finder) askAboutEarlierMetadataDisks() {
	for _, g := range f.groups {
		lacking := slices.IndexFunc(g.members, f.lacksMetadataDevice)
		if lacking < 0 {
			continue
		}

		switch warning := f.warnOfEarlierSuccessor(g, g.members[lacking].MetadataDisk); {
		case warning == "":
			// The successor is not a disk that the node had before.
		case g.question != "":
			g.question = warning + "; " + g.question
		case g.disk != noDisk && !g.userNamed(f.all[g.disk]):
			// The data disk was matched automatically, so the match is revoked until the user names that disk.
			g.ask("%s; %s to use both disks", warning, f.adviceToName(f.all[g.disk]))
			g.candidates = append(g.candidates, g.disk)
			g.disk = noDisk
		}
	}
}

// warnOfEarlierSuccessor returns a warning if the disk that would replace a lost metadata device was in the node before,
// or "". Callers put the warning first, because long messages are cut off.
func (f *finder) warnOfEarlierSuccessor(g *group, lost wire.Disk) string {
	// A device that already holds the databases of other OSDs has nothing left to lose.
	index, problem := f.metadataSuccessor(lost)
	if problem != "" || len(f.all[index].OSDs) > 0 || !g.wasNeighbor(f.all[index]) {
		return ""
	}
	return "naming a data disk also formats " + Describe(f.all[index]) + " for the databases, which " + g.describeEarlier(f.all[index])
}
