package swap

import (
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// matchInOtherSlots matches disks in other slots with groups whose old disk is gone. While the old disk is still there,
// an added disk may just as well be meant as a new OSD.
func (f *finder) matchInOtherSlots() {
	var unmatched []*group
	for _, g := range f.groups {
		if !g.settled && f.oldDiskIsGone(g) {
			unmatched = append(unmatched, g)
		}
	}
	if len(unmatched) == 0 {
		return
	}

	candidates := f.addedDisks(unmatched)
	if len(candidates) == 0 {
		return
	}

	if f.mayPair(unmatched, candidates) {
		unmatched, candidates = f.pairByClassAndSize(unmatched, candidates)
	}

	// If both groups and disks are left over, the user has to say which belongs to which.
	for _, g := range unmatched {
		if len(candidates) > 0 {
			g.candidates = candidates
			g.ask("its old disk is gone, and it is not certain which disk replaces it: %s; name it with %s",
				f.describeDisks(candidates), names.ReplaceWithAnnotation)
		}
	}
}

// mayPair reports whether the candidates can be matched without asking the user: there are no more of them
// than groups, and each is blank, has a serial or WWN, and arrived after all the OSDs were destroyed.
func (f *finder) mayPair(groups []*group, candidates []int) bool {
	if len(candidates) > len(groups) {
		return false
	}

	for _, i := range candidates {
		disk := f.all[i]

		// A disk without a serial number or WWN is known only by its path and size. It would seem new after a mere change of
		// its kernel name.
		anonymous := disk.Serial == "" && disk.WWN == ""
		// Unlike usable, the inventory also objects to random data. Such a disk may be encrypted, and attached for another purpose.
		if anonymous || !f.usable(disk) || !inventoryOf(disk).Available {
			return false
		}
		if slices.ContainsFunc(groups, func(g *group) bool { return g.arrivalOf(disk) != arrivedAfter }) {
			return false
		}
	}
	return true
}

// addedDisks returns the disks that may have been added for one of the groups.
func (f *finder) addedDisks(groups []*group) []int {
	var found []int
	for _, i := range f.whole {
		disk := f.all[i]
		spokenFor := f.isKept(i) || len(f.claimed[i]) > 0 || f.formerGroupOf(i) != nil || f.isCandidate(i) || f.isInLostMetadataSlot(i)
		if spokenFor || wire.VolumeWithin(disk, f.all, f.volumes) != "" {
			continue
		}

		for _, g := range groups {
			arrived := g.arrivalOf(disk)
			// A new disk counts even if it is not blank, so that the user is told why it is not used.
			isNew := arrived == arrivedAfter && len(disk.OSDs) == 0
			// Without a record of the earlier disks, assume that a disk in use was already
			// present.
			mayBeNew := arrived == arrivalUnknown && contentsOf(disk) == "" && disk.Size >= device.MinSize && !disk.ReadOnly
			if isNew || mayBeNew {
				found = append(found, i)
				break
			}
		}
	}

	return found
}

// isCandidate reports whether the disk is a candidate in an open question.
func (f *finder) isCandidate(i int) bool {
	return slices.ContainsFunc(f.groups, func(g *group) bool { return g.question != "" && slices.Contains(g.candidates, i) })
}

// pairByClassAndSize matches groups and disks that are each other's only choice: by class and size,
// then by class, then because nothing else is left. What remains is returned.
func (f *finder) pairByClassAndSize(groups []*group, disks []int) ([]*group, []int) {
	sameClass := func(g *group, i int) bool { return g.old.Rotational == f.all[i].Rotational }
	sameSize := func(g *group, i int) bool { return sameNominalSize(g.old.Size, f.all[i].Size) }

	// The last stage reads groups and disks as the earlier stages have left them.
	for _, stage := range []func(*group, int) bool{
		func(g *group, i int) bool { return sameClass(g, i) && sameSize(g, i) },
		sameClass,
		func(*group, int) bool { return len(groups) == 1 && len(disks) == 1 },
	} {
		groups, disks = f.pairUnambiguous(groups, disks, stage)
	}
	return groups, disks
}

// pairUnambiguous matches until no group and disk are each other's only choice any more.
func (f *finder) pairUnambiguous(groups []*group, disks []int, fits func(*group, int) bool) ([]*group, []int) {
	// Each match removes a group and a disk, which can leave another pair as each other's only choice.
	for again := true; again; {
		again = false
		for groupIndex, g := range groups {
			diskIndex := onlyIndex(len(disks), func(k int) bool { return fits(g, disks[k]) })
			if diskIndex < 0 {
				continue // no disk fits the group, or several do
			}
			if onlyIndex(len(groups), func(k int) bool { return fits(groups[k], disks[diskIndex]) }) != groupIndex {
				continue // the disk also fits another group
			}

			d := f.all[disks[diskIndex]]
			proof := fmt.Sprintf("the old disk (serial %s) is gone, and this one (serial %s) came after the swap was asked for", g.old.Serial, d.Serial)
			f.claim(g, disks[diskIndex], proof)
			groups = slices.Delete(slices.Clone(groups), groupIndex, groupIndex+1)
			disks = slices.Delete(slices.Clone(disks), diskIndex, diskIndex+1)
			again = true
			break
		}
	}
	return groups, disks
}

// onlyIndex returns the single index below n that satisfies fits, or -1 if there are none or several.
func onlyIndex(n int, fits func(int) bool) int {
	found := -1
	for i := range n {
		if !fits(i) {
			continue
		}
		if found >= 0 {
			return -1
		}
		found = i
	}
	return found
}

// reserveAddedDisks reserves disks added while the old disk is still attached, since the new disk may be
// inserted first.
func (f *finder) reserveAddedDisks() {
	for _, g := range f.groups {
		if g.settled {
			continue
		}

		var added []int
		for _, i := range f.addedDisks([]*group{g}) {
			if f.usable(f.all[i]) {
				added = append(added, i)
			}
		}

		if len(added) > 0 {
			g.candidates = added
			g.question = fmt.Sprintf("there are blank disks that may be meant for it, and the old one has not been proven gone: %s; "+
				"pull the old disk, or name the new one with %s", f.describeDisks(added), names.ReplaceWithAnnotation)
		}
	}
}
