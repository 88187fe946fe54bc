package swap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const (
	// minSize is the smallest disk that ceph-volume makes an OSD of: 5 GiB.
	minSize = 5 << 30
	// sizePercent is how far two disks of the same nominal size may differ.
	sizePercent = 1
)

// Find matches pending OSDs to replacement disks, in this order:
//
//   - the disk that the user named;
//   - a verifiably different disk in the old slot, by path or enclosure bay; if those
//     disagree, the user must decide;
//   - a disk added in another slot after the OSD was destroyed, if the old disk is
//     verifiably gone; several are matched by class, then by size.
//
// Only blank disks match. An ambiguous candidate produces a question for the user and stays
// reserved until it is resolved. A disk that is one of the volumes matches only by name.
func Find(pending []wire.Pending, devices []device.Device, volumes ...wire.PersistentVolume) wire.Outcome {
	f := finder{all: devices, volumes: volumes, claimed: map[int][]*group{}}
	f.group(pending)
	f.disks()
	f.named()
	f.slots()
	f.elsewhere()
	f.unexplained()
	return f.outcome()
}

// likeness is the result of comparing two disks' identities.
type likeness int

const (
	unknown likeness = iota
	same
	other
)

// group is the OSDs of one old disk.
type group struct {
	members []wire.Pending
	old     wire.Disk
	// disk is the index of the match, -1 without one.
	disk     int
	proof    string
	extra    []string // warnings
	question string
	// maybe holds the indexes of candidate disks.
	maybe []int
	// settled groups are left out of later, weaker rules.
	settled bool
}

func (g *group) name() string {
	var names []string
	for _, m := range g.members {
		names = append(names, fmt.Sprintf("osd.%d", m.OSD))
	}
	return strings.Join(names, ", ")
}

func (g *group) ask(format string, args ...any) {
	g.question = fmt.Sprintf(format, args...)
	g.settled = true
}

type finder struct {
	all     []device.Device
	volumes []wire.PersistentVolume
	groups  []*group
	// whole holds the indexes of whole, pluggable disks.
	whole   []int
	claimed map[int][]*group
}

// group brings the OSDs of one disk together, in the order of their ids, so that the
// outcome does not depend on the order of the request.
func (f *finder) group(pending []wire.Pending) {
	sorted := slices.Clone(pending)
	slices.SortFunc(sorted, func(a, b wire.Pending) int { return a.OSD - b.OSD })
	byDisk := map[string]*group{}
	for _, p := range sorted {
		key := fmt.Sprintf("osd %d", p.OSD)
		if p.Old.Serial != "" || p.Old.WWN != "" {
			// Include the slot, because some disks share a serial.
			key = p.Old.Serial + " " + p.Old.WWN + " " + p.Old.ByPath
		} else if p.Old.ByPath != "" {
			key = p.Old.ByPath
		} else if place := p.Old.Place(); place != "" {
			key = place
		}
		if byDisk[key] == nil {
			byDisk[key] = &group{old: p.Old, disk: -1}
			f.groups = append(f.groups, byDisk[key])
		}
		byDisk[key].members = append(byDisk[key].members, p)
	}
}

func (f *finder) disks() {
	for i, d := range f.all {
		if (d.Type == device.Disk || d.Type == device.Loop) && d.HasNode && d.Size > 0 && !device.NotPluggable(d.Name) {
			f.whole = append(f.whole, i)
		}
	}
}

// compare reports whether a device is the group's old disk.
func (g *group) compare(d device.Device) likeness {
	for _, m := range g.members {
		if slices.ContainsFunc(d.OSDs, func(o device.OSD) bool { return o.UUID == m.UUID && (o.Role == device.RoleBlock) != m.Metadata }) {
			return same
		}
	}
	o := g.old
	switch {
	case o.WWN != "" && d.WWN != "" && o.WWN != d.WWN:
		return other
	case o.Serial != "" && d.Serial != "":
		if o.Serial == d.Serial {
			return same
		}
		return other
	case o.WWN != "" && d.WWN != "":
		return same
	case o.ByID != "" && slices.Contains(d.Links, o.ByID):
		return same
	case o.Size > 0 && o.Size != d.Size:
		return other
	case unavailableReason(d) != "":
		// It holds other data, so it is neither the intact nor the wiped old disk.
		return other
	}
	return unknown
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

// kept reports whether any group retains the device.
func (f *finder) kept(i int) bool {
	return slices.ContainsFunc(f.groups, func(g *group) bool { return g.keeps(f.all[i]) })
}

// gone reports whether the old disk is verified not to be in the node any more.
func (f *finder) gone(g *group) bool {
	return !slices.ContainsFunc(f.whole, func(i int) bool { return g.compare(f.all[i]) != other })
}

// anyOld returns the group whose old disk this is, or nil.
func (f *finder) anyOld(i int) *group {
	for _, g := range f.groups {
		if g.compare(f.all[i]) == same {
			return g
		}
	}
	return nil
}

// fresh reports whether a disk came after the OSD was destroyed.
func (g *group) fresh(d device.Device) likeness {
	known := false
	for _, m := range g.members {
		if len(m.Before) == 0 {
			continue
		}
		known = true
		if slices.Contains(m.Before, wire.Identity(d.Serial, d.WWN, d.Path, d.Size)) {
			return same
		}
	}
	if !known {
		return unknown
	}
	return other
}

// unavailableReason returns why a disk cannot be written, or "" if it appears blank. The inventory
// is rechecked just before use.
func unavailableReason(d device.Device) string {
	switch {
	case len(d.OSDs) > 0:
		return fmt.Sprintf("holds the %s of osd.%d", d.OSDs[0].Role, d.OSDs[0].ID)
	case len(d.Mounts) > 0:
		return "is mounted at " + strings.Join(d.Mounts, ", ")
	case len(d.Children) > 0:
		return "has partitions or volumes on it: " + strings.Join(d.Children, ", ")
	case d.FSType != "":
		return "holds a " + d.FSType + " signature"
	case d.PartTable != "":
		return "holds a " + d.PartTable + " partition table"
	case d.ReadOnly:
		return "is read-only"
	case d.Size < minSize:
		return fmt.Sprintf("has %d bytes, and an OSD needs %d", d.Size, uint64(minSize))
	case d.Inventory != nil && !d.Inventory.Available:
		return "is rejected by ceph-volume: " + strings.Join(d.Inventory.Rejected, "; ")
	}
	return ""
}

// memberType is udev's signature for one path of a multipath device.
const memberType = "mpath_member"

// noMultipath is the remedy for a multipath disk. multipathd can remove a path at any time, and
// the multipath device has no serial or slot to verify.
const noMultipath = "multipath devices are not taken as replacements: " +
	"leave the disk out of multipath (blacklist in /etc/multipath.conf of this node), or put in one with a single path"

// pathOf returns the multipath device that d is a path of, or "".
func (f *finder) pathOf(d device.Device) string {
	for _, o := range f.all {
		if o.Type == device.Multipath && slices.Contains(d.Children, o.Name) {
			return o.Path
		}
	}
	if d.FSType == memberType {
		return "a multipath device"
	}
	return ""
}

// multipath describes a device's multipath role for messages.
func (f *finder) multipath(d device.Device) string {
	if d.Type == device.Multipath {
		return "a multipath device"
	}
	return "a path of " + f.pathOf(d)
}

// wipeAdvice returns the remedy for a non-blank disk. It never advises unconditionally wiping an
// OSD.
func wipeAdvice(d device.Device) string {
	if len(d.OSDs) > 0 {
		return "leave it alone, unless no cluster needs that OSD any more and you wipe it"
	}
	return "wipe it"
}

// Describe formats a disk's path and serial for messages.
func Describe(d device.Device) string {
	if d.Serial != "" {
		return fmt.Sprintf("%s (serial %s)", d.Path, d.Serial)
	}
	return d.Path + " (no serial)"
}

// claim assigns a disk to a group. named revokes conflicting claims.
func (f *finder) claim(g *group, i int, proof string, warnings ...string) {
	g.disk = i
	g.proof = proof
	g.extra = warnings
	g.settled = true
	f.claimed[i] = append(f.claimed[i], g)
}

// named handles the groups whose disk the user has named; no other rule touches them.
func (f *finder) named() {
	for _, g := range f.groups {
		refs := map[string]bool{}
		var ref string
		for _, m := range g.members {
			if m.With != "" {
				refs[m.With] = true
				ref = m.With
			}
		}
		switch {
		case len(refs) == 0:
			continue
		case len(refs) > 1:
			g.ask("%s were on one disk, and different disks are named for them", g.name())
			continue
		}
		i := device.Find(f.all, ref)
		switch {
		case i < 0:
			g.ask("%s is named, which this node does not have", ref)
		case f.all[i].Type == device.Multipath || f.pathOf(f.all[i]) != "":
			g.ask("%s is named, which is %s; %s", ref, f.multipath(f.all[i]), noMultipath)
		case !slices.Contains(f.whole, i):
			g.ask("%s is named, which is not a whole disk", ref)
		case f.kept(i):
			g.ask("%s is named, which holds the data of an OSD that is rebuilt: it cannot hold databases too", Describe(f.all[i]))
		case unavailableReason(f.all[i]) != "":
			g.ask("%s is named, but it %s; %s or name another disk", Describe(f.all[i]), unavailableReason(f.all[i]), wipeAdvice(f.all[i]))
			g.maybe = []int{i}
		case g.compare(f.all[i]) == same:
			f.claim(g, i, "named by the user", "it is the disk that the OSD was on before")
		default:
			f.claim(g, i, "named by the user")
		}
	}
	for i, gs := range f.claimed {
		if len(gs) < 2 {
			continue
		}
		for _, g := range gs {
			g.disk = -1
			g.extra = nil
			g.maybe = []int{i}
			g.ask("%s is named for more than one slot", Describe(f.all[i]))
		}
		delete(f.claimed, i)
	}
}

func place(d device.Device) string { return device.Place(d.Enclosure, d.Bay) }

// slots matches disks in the old disk's slot. The by-path link is usually stable per slot, but
// behind some expanders it includes the disk's address. The enclosure bay is the label printed on
// the chassis.
func (f *finder) slots() {
	for _, g := range f.groups {
		if g.settled {
			continue
		}
		there := f.where(func(d device.Device) bool { return g.old.ByPath != "" && slices.Contains(d.Links, g.old.ByPath) })
		bay := f.where(func(d device.Device) bool { return g.old.Place() != "" && g.old.Place() == place(d) })
		path := strings.TrimPrefix(g.old.ByPath, "/dev/disk/by-path/")
		switch {
		case len(bay) > 1:
			g.ask("several disks are in its slot (%s): %s; select one with osd.rook.io/replace-with", g.old.Place(), f.list(bay))
			g.maybe = append(bay, there...)
		case len(there) == 0 && len(bay) == 0:
		case len(there) == 0:
			f.slot(g, bay[0], g.old.Place())
		case len(bay) == 1 && bay[0] != there[0]:
			g.ask("its path (%s) now leads to %s, and in its slot (%s) is %s; select one with osd.rook.io/replace-with",
				path, Describe(f.all[there[0]]), g.old.Place(), Describe(f.all[bay[0]]))
			g.maybe = append(bay, there...)
		case len(bay) == 0 && g.old.Place() != "" && place(f.all[there[0]]) != "" && g.compare(f.all[there[0]]) != same:
			g.ask("its path (%s) now leads to %s, which is in the slot %s, and it was in %s; name it with osd.rook.io/replace-with to use it",
				path, Describe(f.all[there[0]]), place(f.all[there[0]]), g.old.Place())
			g.maybe = there
		default:
			f.slot(g, there[0], path)
		}
	}
}

// where returns the indexes of the disks that satisfy a predicate.
func (f *finder) where(is func(device.Device) bool) []int {
	var found []int
	for _, i := range f.whole {
		if is(f.all[i]) {
			found = append(found, i)
		}
	}
	return found
}

func (f *finder) slot(g *group, i int, where string) {
	d := f.all[i]
	if len(f.claimed[i]) > 0 {
		return // named for another slot
	}
	if o := f.anyOld(i); o != nil && o != g {
		g.ask("the disk in its slot is %s, which previously held %s; name it with osd.rook.io/replace-with to use it", Describe(d), o.name())
		g.maybe = []int{i}
		return
	}
	use := unavailableReason(d)
	switch g.compare(d) {
	case same:
		if use == "" {
			g.ask("the disk in its slot is still the old one, %s, wiped; pull it, or name it with osd.rook.io/replace-with to use it again", Describe(d))
			g.maybe = []int{i}
		}
	case unknown:
		g.ask("cannot distinguish the disk in its slot, %s, from the old one; name it with osd.rook.io/replace-with if it is another", Describe(d))
		g.maybe = []int{i}
	case other:
		if f.pathOf(d) != "" {
			g.ask("the disk in its slot is another one, %s, but it is %s; %s", Describe(d), f.multipath(d), noMultipath)
			g.maybe = []int{i}
			return
		}
		if pv := wire.VolumeOn(d, f.volumes); pv != "" {
			g.ask("the disk in its slot is another one, %s, but it belongs to the PersistentVolume %s; "+
				"put a blank one into another slot and name it with osd.rook.io/replace-with", Describe(d), pv)
			return
		}
		if use != "" {
			g.ask("the disk in its slot is another one, %s, but it %s; %s, or put a blank one into another slot and name it with osd.rook.io/replace-with",
				Describe(d), use, wipeAdvice(d))
			g.maybe = []int{i}
			return
		}
		f.claim(g, i, fmt.Sprintf("it is in the old disk's slot (%s) and is another disk: %s", where, difference(g.old, d)))
	}
}

// difference describes how a disk differs from the old one.
func difference(o wire.Disk, d device.Device) string {
	switch {
	case o.Serial != "" && d.Serial != "" && o.Serial != d.Serial:
		return fmt.Sprintf("serial %s, not %s", d.Serial, o.Serial)
	case o.WWN != "" && d.WWN != "" && o.WWN != d.WWN:
		return fmt.Sprintf("WWN %s, not %s", d.WWN, o.WWN)
	}
	return fmt.Sprintf("%d bytes, not %d", d.Size, o.Size)
}

// elsewhere matches disks in other slots with groups whose old disk is gone.
func (f *finder) elsewhere() {
	var open []*group
	for _, g := range f.groups {
		if !g.settled && f.gone(g) {
			open = append(open, g)
		}
	}
	if len(open) == 0 {
		return
	}
	candidates := f.arrivals(open)
	if len(candidates) == 0 {
		return
	}
	sure := len(candidates) <= len(open)
	for _, i := range candidates {
		d := f.all[i]
		if unavailableReason(d) != "" || (d.Serial == "" && d.WWN == "") {
			sure = false
		}
		for _, g := range open {
			sure = sure && g.fresh(d) == other
		}
	}
	if sure {
		open, candidates = f.pair(open, candidates)
	}
	for _, g := range open {
		if len(candidates) > 0 {
			g.maybe = candidates
			g.ask("its old disk is gone, and it is not certain which disk replaces it: %s; name it with osd.rook.io/replace-with", f.list(candidates))
		}
	}
}

// arrivals returns the disks that may have been added for one of the groups.
func (f *finder) arrivals(groups []*group) []int {
	var found []int
	for _, i := range f.whole {
		d := f.all[i]
		spokenFor := f.kept(i) || len(f.claimed[i]) > 0 || f.anyOld(i) != nil || f.asked(i)
		if spokenFor || wire.VolumeOn(d, f.volumes) != "" {
			continue
		}
		for _, g := range groups {
			fresh := g.fresh(d)
			// Without a record of the earlier disks, assume that a disk in use was already
			// present.
			if (fresh == other && len(d.OSDs) == 0) || (fresh == unknown && unavailableReason(d) == "") {
				found = append(found, i)
				break
			}
		}
	}
	return found
}

// asked reports whether the disk is a candidate in an open question.
func (f *finder) asked(i int) bool {
	return slices.ContainsFunc(f.groups, func(g *group) bool { return g.question != "" && slices.Contains(g.maybe, i) })
}

func (f *finder) list(disks []int) string {
	var names []string
	for _, i := range disks {
		n := Describe(f.all[i])
		if use := unavailableReason(f.all[i]); use != "" {
			n += ", which " + use
		}
		names = append(names, n)
	}
	return strings.Join(names, "; ")
}

// pair matches groups and disks that are each other's only choice: by class and size,
// then by class, then because nothing else is left. What remains is returned.
func (f *finder) pair(groups []*group, disks []int) ([]*group, []int) {
	class := func(g *group, i int) bool { return g.old.Rotational == f.all[i].Rotational }
	size := func(g *group, i int) bool { return near(g.old.Size, f.all[i].Size) }
	for _, stage := range []func(*group, int) bool{
		func(g *group, i int) bool { return class(g, i) && size(g, i) },
		class,
		func(*group, int) bool { return len(groups) == 1 && len(disks) == 1 },
	} {
		groups, disks = f.stage(groups, disks, stage)
	}
	return groups, disks
}

// stage matches until no group and disk are each other's only choice any more.
func (f *finder) stage(groups []*group, disks []int, fits func(*group, int) bool) ([]*group, []int) {
	for again := true; again; {
		again = false
		for gi, g := range groups {
			mine := only(len(disks), func(k int) bool { return fits(g, disks[k]) })
			if mine < 0 || only(len(groups), func(k int) bool { return fits(groups[k], disks[mine]) }) != gi {
				continue
			}
			d := f.all[disks[mine]]
			f.claim(g, disks[mine], fmt.Sprintf("the old disk (serial %s) is gone, and this one (serial %s) came after the OSD was destroyed", g.old.Serial, d.Serial))
			groups = slices.Delete(slices.Clone(groups), gi, gi+1)
			disks = slices.Delete(slices.Clone(disks), mine, mine+1)
			again = true
			break
		}
	}
	return groups, disks
}

// only returns the single index below n that satisfies fits, or -1 if there are none or several.
func only(n int, fits func(int) bool) int {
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

func near(a, b uint64) bool {
	lo := min(a, b)
	hi := max(a, b)
	return hi-lo <= hi/100*sizePercent
}

// unexplained reserves disks added while the old disk is still attached, since the new disk may be
// inserted first.
func (f *finder) unexplained() {
	for _, g := range f.groups {
		if g.settled {
			continue
		}
		var came []int
		for _, i := range f.arrivals([]*group{g}) {
			if unavailableReason(f.all[i]) == "" {
				came = append(came, i)
			}
		}
		if len(came) > 0 {
			g.maybe = came
			g.question = fmt.Sprintf("there are blank disks that may be meant for it, and the old one has not been proven gone: %s; "+
				"pull the old disk, or name the new one with osd.rook.io/replace-with", f.list(came))
		}
	}
}

func (f *finder) outcome() wire.Outcome {
	out := wire.Outcome{Matches: map[int]wire.Match{}, Reserved: map[string]string{}, Questions: map[int]string{}}
	reserve := func(i int, g *group) {
		if have := out.Reserved[f.all[i].Path]; have == "" {
			out.Reserved[f.all[i].Path] = g.name()
		} else if have != g.name() {
			out.Reserved[f.all[i].Path] = have + ", " + g.name()
		}
	}
	for _, g := range f.groups {
		for _, i := range f.whole {
			// A volume may have taken the name by which the spec selected the old disk.
			if g.compare(f.all[i]) == same || g.keeps(f.all[i]) || wire.VolumeOn(f.all[i], f.volumes) != "" {
				reserve(i, g)
			}
		}
		for _, i := range g.maybe {
			reserve(i, g)
		}
		for _, m := range g.members {
			if g.question != "" {
				out.Questions[m.OSD] = g.question
			}
		}
		if g.disk < 0 {
			continue
		}
		reserve(g.disk, g)
		for _, m := range g.members {
			out.Matches[m.OSD] = f.match(m, g)
		}
	}
	return out
}

func (f *finder) match(p wire.Pending, g *group) wire.Match {
	d := f.all[g.disk]
	m := wire.Match{OSD: p.OSD, Device: Stable(d, f.all), Serial: d.Serial, Size: d.Size, Proof: g.proof, Warnings: slices.Clone(g.extra)}
	if o := g.old; o.Size > 0 && !near(o.Size, d.Size) {
		word := "larger"
		if d.Size < o.Size {
			word = "smaller"
		}
		m.Warnings = append(m.Warnings, fmt.Sprintf("it is %s than the old disk: %d bytes, not %d", word, d.Size, o.Size))
	}
	// Rotational is valid if the old disk's identity or size was recorded. The size may be unknown
	// for a disk shared by several OSDs.
	if o := g.old; (o.Size > 0 || o.Serial != "" || o.WWN != "") && o.Rotational != d.Rotational {
		kind := map[bool]string{true: "rotating", false: "solid-state"}
		m.Warnings = append(m.Warnings, fmt.Sprintf("it is a %s disk, and the old one was %s", kind[d.Rotational], kind[g.old.Rotational]))
	}
	return m
}

// Stable returns a path that survives a reboot: by-id, else by-path, else the kernel name. It
// skips links shared with other disks, since serials can be duplicated.
func Stable(d device.Device, all []device.Device) string {
	for _, l := range []string{d.ByID(), d.ByPath()} {
		if l != "" && !slices.ContainsFunc(all, func(o device.Device) bool { return o.Name != d.Name && slices.Contains(o.Links, l) }) {
			return l
		}
	}
	return d.Path
}
