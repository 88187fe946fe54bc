package swap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const (
	// sizePercent is how far two disks of the same nominal size may differ.
	sizePercent = 1
)

// Find matches pending OSDs to replacement disks, in this order:
//
//   - the disk that the user named;
//   - a verifiably different disk in the old slot, by path or enclosure bay, that the node did not
//     have before; if path and bay disagree, the user must decide;
//   - a disk added in another slot after the OSD was destroyed, if the old disk is
//     verifiably gone; several are matched by class, then by size.
//
// Only a disk that could take the OSD matches, even if it is named. An ambiguous or unusable candidate produces a question
// for the user and stays reserved until it is resolved.
func Find(pending []wire.Pending, devices []device.Device, volumes ...wire.PersistentVolume) wire.Outcome {
	f := newFinder(pending, devices, volumes)

	// The rules run from the strongest evidence to the weakest. Each leaves alone the groups and disks that an earlier
	// rule has settled.
	f.matchNamedDisks()
	f.matchBySlot()
	f.matchInOtherSlots()
	f.reserveAddedDisks()
	f.matchMetadataDevices()
	f.askAboutEarlierMetadataDisks()

	return f.outcome()
}

// noDisk is the value of group.disk without a match.
const noDisk = -1

// group holds the OSDs that shared one old disk, and so will share the new one.
type group struct {
	members []wire.Pending
	// old is the recorded identity and slot of the disk that is being replaced.
	old wire.Disk
	// missingNeighbors holds the members' neighbors that the node no longer has as they were recorded.
	missingNeighbors []wire.UnusedDisk
	// disk is the index of the matched disk in finder.all, or noDisk.
	disk int
	// proof tells the user why the disk was matched, and warnings how it differs from the old one.
	proof    string
	warnings []string
	// question is what the user has to decide, or "".
	question string
	// candidates holds the indexes of the disks that the question is about. They are reserved until it is answered.
	candidates []int
	// settled is true once a rule has matched a disk or asked a question. Later, weaker rules skip the group.
	settled bool
}

// name lists the group's OSDs for messages, as in "osd.5, osd.6".
func (g *group) name() string {
	var names []string
	for _, m := range g.members {
		names = append(names, fmt.Sprintf("osd.%d", m.OSD))
	}
	return strings.Join(names, ", ")
}

// userNamed reports whether d is the disk that the user has named for one of the group's OSDs.
func (g *group) userNamed(d device.Device) bool {
	return slices.ContainsFunc(g.members, func(m wire.Pending) bool { return d.Matches(m.With) })
}

// ask records a question for the user, and excludes the group from later rules.
func (g *group) ask(format string, args ...any) {
	g.question = fmt.Sprintf(format, args...)
	g.settled = true
}

// finder holds the state of one Find. It refers to a disk by its index in all.
type finder struct {
	all     []device.Device
	volumes []wire.PersistentVolume
	groups  []*group
	// whole holds the indexes of whole, pluggable disks.
	whole []int
	// claimed maps a disk to the groups that it is assigned to.
	claimed map[int][]*group
	// successors holds the new metadata devices, by OSD.
	successors map[int]device.Device
}

func newFinder(pending []wire.Pending, devices []device.Device, volumes []wire.PersistentVolume) *finder {
	f := &finder{all: devices, volumes: volumes, claimed: map[int][]*group{}, successors: map[int]device.Device{}}
	f.groupByOldDisk(pending)
	f.indexWholeDisks()
	return f
}

// groupByOldDisk brings the OSDs of one disk together, in the order of their ids, so that the
// outcome does not depend on the order of the request.
func (f *finder) groupByOldDisk(pending []wire.Pending) {
	sorted := slices.Clone(pending)
	slices.SortFunc(sorted, func(a, b wire.Pending) int { return a.OSD - b.OSD })

	byDisk := map[string]*group{}
	for _, osd := range sorted {
		// The key is the best identity that was recorded for the old disk. An OSD without any forms a group of its own.
		key := cmp.Or(osd.Old.ByPath, osd.Old.Place(), fmt.Sprintf("osd %d", osd.OSD))
		if osd.Old.Identified() {
			// Include the slot, because some disks share a serial.
			key = osd.Old.Serial + " " + osd.Old.WWN + " " + osd.Old.ByPath
		}

		if byDisk[key] == nil {
			byDisk[key] = &group{old: osd.Old, disk: noDisk}
			f.groups = append(f.groups, byDisk[key])
		}
		g := byDisk[key]
		g.members = append(g.members, osd)
		g.missingNeighbors = append(g.missingNeighbors, missingNeighbors(osd.Neighbors, f.all)...)
	}
}

// indexWholeDisks finds the devices that can be swapped.
func (f *finder) indexWholeDisks() {
	for i, d := range f.all {
		if isWhole(d) {
			f.whole = append(f.whole, i)
		}
	}
}

// isWhole reports whether a device can be swapped: it is a whole disk that is present and can be opened.
func isWhole(d device.Device) bool {
	return d.Type.IsWholeDisk() && d.HasNode && d.Size > 0 && !device.NotPluggable(d.Name)
}

// isKept reports whether disk i is the data disk of an OSD whose metadata device is being replaced.
func (f *finder) isKept(i int) bool {
	return slices.ContainsFunc(f.groups, func(g *group) bool { return g.keeps(f.all[i]) })
}

// oldDiskIsGone reports whether the old disk is verified not to be in the node any more. A disk that cannot be told
// apart from the old one counts as the old one.
func (f *finder) oldDiskIsGone(g *group) bool {
	return !slices.ContainsFunc(f.whole, func(i int) bool { return g.compareWithOld(f.all[i]) != otherDisk })
}

// formerGroupOf returns the group whose old disk this is, or nil.
func (f *finder) formerGroupOf(i int) *group {
	for _, g := range f.groups {
		if g.compareWithOld(f.all[i]) == sameDisk {
			return g
		}
	}
	return nil
}

// Describe formats a disk's path and serial for messages.
func Describe(d device.Device) string {
	if d.Serial != "" {
		return fmt.Sprintf("%s (serial %s)", d.Path, d.Serial)
	}
	return d.Path + " (no serial)"
}

// adviceToName returns the advice that selects a disk. The path in it survives a reboot.
func (f *finder) adviceToName(d device.Device) string {
	return "name it with " + names.ReplaceWithAnnotation + "=" + Stable(d, f.all)
}

// claim assigns a disk to a group.
func (f *finder) claim(g *group, i int, proof string, warnings ...string) {
	g.disk = i
	g.proof = proof
	g.warnings = warnings
	g.settled = true
	f.claimed[i] = append(f.claimed[i], g)
}

// matchNamedDisks matches the groups whose disk the user has named. No later rule applies to them, even if the named
// disk cannot be used: the user has ruled out any other.
func (f *finder) matchNamedDisks() {
	for _, g := range f.groups {
		// Naming the disk for one OSD is enough for all OSDs of the group.
		refs := map[string]bool{}
		var ref string
		for _, member := range g.members {
			if member.With != "" {
				refs[member.With] = true
				ref = member.With
			}
		}

		switch {
		case len(refs) == 0:
			continue
		case len(refs) > 1:
			g.ask("%s were on one disk, and different disks are named for them", g.name())
			continue
		}

		// The name replaces the evidence of which disk is meant. It does not replace the checks that the disk is suitable and
		// blank.
		disk := device.Find(f.all, ref)
		switch {
		case disk < 0:
			g.ask("%s is named, which this node does not have; insert it, or name another disk", ref)
		case !slices.Contains(f.whole, disk) && f.all[disk].Type != device.Multipath:
			g.ask("%s is named, which is not a whole disk; name another disk", ref)
		case f.isKept(disk):
			g.ask("%s is named, which holds the data of an OSD that is rebuilt: it cannot hold databases too; name another disk", Describe(f.all[disk]))
		case g.heldBy(f.all[disk]):
			g.ask("%s is named, but it is the old disk and %s; swap it, name another disk, or rebuild the OSD on it with --same-disk",
				Describe(f.all[disk]), contentsOf(f.all[disk]))
		case !f.usable(f.all[disk]):
			// The disk is reserved, so that it does not become a new OSD when the user wipes it.
			obstacle := f.obstacleOf(f.all[disk])
			g.ask("%s is named, but it %s; %s", Describe(f.all[disk]), obstacle.problem, obstacle.advice("name another disk"))
			g.candidates = []int{disk}
		case g.compareWithOld(f.all[disk]) == sameDisk:
			f.claim(g, disk, "named by the user", "it is the disk that the OSD was on before")
		default:
			f.claim(g, disk, "named by the user")
		}
	}

	f.revokeConflictingClaims()
}

// revokeConflictingClaims asks the user about each disk that is named for several groups.
func (f *finder) revokeConflictingClaims() {
	for disk, groups := range f.claimed {
		if len(groups) < 2 {
			continue
		}

		for _, g := range groups {
			g.disk = noDisk
			g.warnings = nil
			g.candidates = []int{disk}
			g.ask("%s is named for more than one slot", Describe(f.all[disk]))
		}
		delete(f.claimed, disk)
	}
}

// place returns the enclosure and bay of a disk as one string, or "" if they are unknown.
func place(d device.Device) string { return device.Place(d.Enclosure, d.Bay) }

// isAtPath reports whether d has the by-path link of the old disk.
func (g *group) isAtPath(d device.Device) bool {
	return d.HasLink(g.old.ByPath)
}

// isInBay reports whether d is in the enclosure bay of the old disk.
func (g *group) isInBay(d device.Device) bool {
	return g.old.Place() != "" && g.old.Place() == place(d)
}

func (g *group) isInSlot(d device.Device) bool { return g.isAtPath(d) || g.isInBay(d) }

// matchBySlot matches disks in the old disk's slot. The by-path link is usually stable per slot, but
// behind some expanders it includes the disk's address. The enclosure bay is the label printed on
// the chassis.
func (f *finder) matchBySlot() {
	for _, g := range f.groups {
		if g.settled {
			continue
		}

		atPath := f.wholeDisksWhere(g.isAtPath)
		inBay := f.wholeDisksWhere(g.isInBay)
		path := strings.TrimPrefix(g.old.ByPath, "/dev/disk/by-path/")

		// A disk is considered only if the path and the bay do not contradict each other. The order matters: after the first
		// case, inBay has at most one disk, and after the third, atPath has at least one.
		switch {
		case len(inBay) > 1:
			g.ask("several disks are in its slot (%s): %s; select one with %s", g.old.Place(), f.describeDisks(inBay), names.ReplaceWithAnnotation)
			g.candidates = append(inBay, atPath...)
		case len(atPath) == 0 && len(inBay) == 0:
			continue // the slot is empty or unknown
		case len(atPath) == 0:
			f.matchDiskInSlot(g, inBay[0], g.old.Place())

		case len(inBay) == 1 && inBay[0] != atPath[0]:
			g.ask("its path (%s) now leads to %s, and in its slot (%s) is %s; select one with "+names.ReplaceWithAnnotation,
				path, Describe(f.all[atPath[0]]), g.old.Place(), Describe(f.all[inBay[0]]))
			g.candidates = append(inBay, atPath...)
		case len(inBay) == 0 && g.old.Place() != "" && place(f.all[atPath[0]]) != "" && g.compareWithOld(f.all[atPath[0]]) != sameDisk:
			// The old bay is empty, and the path now leads into another bay.
			g.ask("its path (%s) now leads to %s, which is in the slot %s, and it was in %s; %s to use it",
				path, Describe(f.all[atPath[0]]), place(f.all[atPath[0]]), g.old.Place(), f.adviceToName(f.all[atPath[0]]))
			g.candidates = atPath

		default:
			f.matchDiskInSlot(g, atPath[0], path)
		}
	}
}

// wholeDisksWhere returns the indexes of the disks that satisfy a predicate.
func (f *finder) wholeDisksWhere(is func(device.Device) bool) []int {
	var found []int
	for _, i := range f.whole {
		if is(f.all[i]) {
			found = append(found, i)
		}
	}
	return found
}

// unclaimedDisksInSlot returns the indexes of the disks in an old disk's slot that hold no OSD and are matched with no group.
func (f *finder) unclaimedDisksInSlot(old wire.Disk) []int {
	slot := group{old: old}
	return slices.DeleteFunc(f.wholeDisksWhere(slot.isInSlot), func(i int) bool { return len(f.all[i].OSDs) > 0 || len(f.claimed[i]) > 0 })
}

// matchDiskInSlot claims a disk in the group's old slot if it is blank and verifiably not the old disk. Most other
// cases become a question. slotName names the slot in messages.
func (f *finder) matchDiskInSlot(g *group, index int, slotName string) {
	disk := f.all[index]
	if len(f.claimed[index]) > 0 {
		return // It belongs to another group already, usually because the user has named it.
	}

	// The old disk of another group may have been put back into the wrong slot. It differs from this group's old disk, but
	// is not a new one.
	if former := f.formerGroupOf(index); former != nil && former != g {
		g.ask("the disk in its slot is %s, which previously held %s; %s to use it", Describe(disk), former.name(), f.adviceToName(disk))
		g.candidates = []int{index}
		return
	}

	const anotherDisk = "put a blank one into another slot and name it with " + names.ReplaceWithAnnotation
	likeness := g.compareWithOld(disk)
	obstacle := f.obstacleOf(disk)
	usable := obstacle.problem == ""

	// The swap itself is the request if the user has only changed the disk. See wire.Pending.Swapped.
	requestedBySwap := !slices.ContainsFunc(g.members, func(m wire.Pending) bool { return !m.Swapped })

	// A hypervisor may derive the serial number from the slot, so only its contents show that a disk is still the old one.
	// A disk that cannot be read is the old one unless it is known to be another.
	stillOld := slices.ContainsFunc(device.Tree(disk, f.all), g.heldBy) || (unreadable(disk) && likeness != otherDisk)

	// The order matters: a disk is claimed only if it is neither the old disk with its data, nor one that the node had before.
	switch {
	case stillOld:
		return // The swap has not happened yet.

	// A disk can get the path of a missing one without being touched, as when firmware renumbers the PCI buses.
	case g.mayHaveHadBefore(disk) && usable:
		g.ask("%s has the path of its old disk now, but %s; %s to use it", Describe(disk), g.describeEarlier(disk), f.adviceToName(disk))
	case g.mayHaveHadBefore(disk):
		g.ask("%s has the path of its old disk now, but %s, and %s; %s", Describe(disk), g.describeEarlier(disk), obstacle.problem, anotherDisk)

	// This is the usual swap: a blank disk that is verifiably another one.
	case usable && likeness == otherDisk:
		f.claim(g, index, fmt.Sprintf("it is in the old disk's slot (%s) and is another disk: %s", slotName, describeDifference(g.old, disk)))
		return

	// The OSD's data had left the slot before the request, so the blank disk is meant even with the old serial number.
	case usable && likeness == sameDisk && requestedBySwap:
		f.claim(g, index, fmt.Sprintf("it is in the old disk's slot (%s) and is blank", slotName))
		return

	// The user may want to use the wiped old disk again, but it is not taken unasked, because it was to be replaced.
	case usable && likeness == sameDisk:
		g.ask("the blank disk in its slot, %s, has the old serial number, and may be the old disk, wiped; pull it, or %s to use it",
			Describe(disk), f.adviceToName(disk))
	case usable:
		g.ask("cannot distinguish the disk in its slot, %s, from the old one; %s if it is another", Describe(disk), f.adviceToName(disk))

	// In the remaining cases, the disk cannot be written, and the question says why.
	case likeness == otherDisk:
		g.ask("the disk in its slot is another one, %s, but it %s; %s", Describe(disk), obstacle.problem, obstacle.advice(anotherDisk))
	default:
		g.ask("the disk in its slot, %s, may be the old one, but does not show the OSD and %s; if it is the old one, swap it; otherwise, %s",
			Describe(disk), obstacle.problem, obstacle.advice(anotherDisk))
	}
	g.candidates = []int{index}
}

// swapMayGoUnseen reports whether the disk in a group's slot cannot be read, and has no signature in udev. If a blank disk
// with the same size and serial number replaces it while the node is off, as in a virtual machine, the watch sees no change.
func (f *finder) swapMayGoUnseen(g *group) bool {
	return slices.ContainsFunc(f.wholeDisksWhere(g.isInSlot), func(i int) bool { return unreadable(f.all[i]) && f.all[i].Probed == "" })
}

// describeDisks describes the candidates of a question, each with the path by which to name it, or its obstacle.
func (f *finder) describeDisks(disks []int) string {
	var names []string
	for _, i := range disks {
		disk := f.all[i]
		name := Describe(disk)
		switch obstacle := f.obstacleOf(disk); {
		case obstacle.remedy != "":
			name += ", which " + obstacle.problem + " (" + obstacle.remedy + ")"
		case obstacle.problem != "":
			name += ", which " + obstacle.problem
		case Stable(disk, f.all) != disk.Path:
			name += " at " + Stable(disk, f.all)
		}
		names = append(names, name)
	}
	return strings.Join(names, "; ")
}

// outcome collects the matches and questions. It also reserves every disk that is involved in a replacement, because
// the scan would turn any blank disk that the spec selects into a new OSD.
func (f *finder) outcome() wire.Outcome {
	out := wire.Outcome{Matches: map[int]wire.Match{}, Reserved: map[string]string{}, Questions: map[int]string{}}

	// reserve adds the group to the OSDs for which disk i is reserved.
	reserve := func(i int, g *group) {
		if holders := out.Reserved[f.all[i].Path]; holders == "" {
			out.Reserved[f.all[i].Path] = g.name()
		} else if !strings.HasSuffix(holders, g.name()) {
			out.Reserved[f.all[i].Path] = holders + ", " + g.name()
		}
	}

	for _, g := range f.groups {
		for _, i := range f.whole {
			// Three kinds of disk can look blank, and must not become new OSDs: the old disk, the data disk of an OSD whose
			// metadata device is being replaced, and a PersistentVolume's disk that has got the old disk's name in the spec.
			if g.compareWithOld(f.all[i]) == sameDisk || g.keeps(f.all[i]) || wire.VolumeWithin(f.all[i], f.all, f.volumes) != "" {
				reserve(i, g)
			}
		}

		// While a named disk is missing or refused, the disk in the slot may be the one that the user names next.
		if g.disk == noDisk {
			out.Refused = out.Refused || f.swapMayGoUnseen(g)
			for _, i := range f.unclaimedDisksInSlot(g.old) {
				reserve(i, g)
			}
		}
		for _, i := range g.candidates {
			reserve(i, g)
			out.Refused = out.Refused || (g.question != "" && !f.usable(f.all[i]))
		}

		for _, member := range g.members {
			if g.question != "" {
				out.Questions[member.OSD] = g.question
				addWipe(&out, member.OSD, f.wipeFor(g))
			}
		}

		if g.disk == noDisk {
			continue
		}
		reserve(g.disk, g)
		for _, member := range g.members {
			out.Matches[member.OSD] = f.matchFor(member, g)
		}
	}

	return out
}

// addWipe adds the evidence for a wipe to an outcome, unless it is nil.
func addWipe(out *wire.Outcome, osd int, wipe *wire.Wipe) {
	if wipe == nil {
		return
	}
	if out.Wipes == nil {
		out.Wipes = map[int]*wire.Wipe{}
	}
	out.Wipes[osd] = wipe
}

// matchFor describes the group's new disk for one of its OSDs. A difference in size or kind is only a warning here: the
// operator refuses a disk that is too small for the data.
func (f *finder) matchFor(osd wire.Pending, g *group) wire.Match {
	disk := f.all[g.disk]
	match := wire.Match{OSD: osd.OSD, Device: Stable(disk, f.all), Serial: disk.Serial, Size: disk.Size, Proof: g.proof, Warnings: slices.Clone(g.warnings)}

	if old := g.old; old.Size > 0 && !sameNominalSize(old.Size, disk.Size) {
		word := "larger"
		if disk.Size < old.Size {
			word = "smaller"
		}
		match.Warnings = append(match.Warnings, fmt.Sprintf("it is %s than the old disk: %d bytes, not %d", word, disk.Size, old.Size))
	}

	// Rotational is valid if the old disk's identity or size was recorded. The size may be unknown
	// for a disk shared by several OSDs.
	rotationalKnown := g.old.Size > 0 || g.old.Identified()
	if rotationalKnown && g.old.Rotational != disk.Rotational {
		kind := map[bool]string{true: "rotating", false: "solid-state"}
		match.Warnings = append(match.Warnings, fmt.Sprintf("it is a %s disk, and the old one was %s", kind[disk.Rotational], kind[g.old.Rotational]))
	}

	if successor, ok := f.successors[osd.OSD]; ok {
		match.MetadataDevice = Stable(successor, f.all)
		match.MetadataSerial = successor.Serial
	}
	return match
}

// Stable returns a path that survives a reboot: by-id, else by-path, else the kernel name. It
// skips links shared with other disks, since serials can be duplicated.
func Stable(disk device.Device, all []device.Device) string {
	for _, link := range []string{disk.ByID(all...), disk.ByPath()} {
		if link != "" && !disk.SharesLink(link, all) {
			return link
		}
	}
	return disk.Path
}
