package wire

import (
	"regexp"
	"slices"
)

// This file decides from recorded identifiers whether two parts of OSDs are on the same disk. A record may be stale: a
// reboot can change kernel names, and a slot can hold another disk by now.

// SameDisk reports whether two parts are on the same disk, using the strongest identifier both
// have. Some disks share a serial number, and even a WWN; their slots distinguish them.
func SameDisk(a, b Part) bool {
	// The cases go from the strongest identifier to the weakest. The first is the exception for two disks with one serial
	// number.
	switch {
	case a.Serial != "" && a.Serial == b.Serial && differInSlotAndName(a, b):
		return false
	case a.Serial != "" && b.Serial != "":
		return a.Serial == b.Serial && a.WWN == b.WWN
	case a.WWN != "" && b.WWN != "":
		return a.WWN == b.WWN
	case a.Disk != "" && b.Disk != "":
		return sameByLocation(a, b)
	}
	return a.Path == b.Path
}

// sameByLocation compares two disks that have kernel names, and no serial number or WWN to compare.
func sameByLocation(a, b Part) bool {
	// Without slots, only the volume groups can show that a name has passed to another device.
	if a.ByPath == "" || b.ByPath == "" {
		otherGroup := a.VG != "" && b.VG != "" && a.VG != b.VG
		return a.Disk == b.Disk && !otherGroup
	}

	// No single fact is enough. The record of a dead OSD keeps a name that a reboot can give to another disk, a slot can
	// hold another disk by now, and a volume group can span disks. So two of the three must agree.
	sameName := diskName(a) == diskName(b)
	sameSlot := slot(a) == slot(b)
	if a.VG != "" && a.VG == b.VG {
		return sameName || sameSlot
	}
	return sameName && sameSlot
}

// diskName returns the kernel name of a part's whole disk. The name alone does not show that sdb1 is a partition and loop1
// is not, so the by-path link decides.
func diskName(p Part) string {
	if !partitionLinkSuffix.MatchString(p.ByPath) {
		return p.Disk
	}
	return partitionKernelName.ReplaceAllString(p.Disk, "$1$2")
}

// slot returns the by-path name of a part's whole disk, or "".
func slot(p Part) string { return partitionLinkSuffix.ReplaceAllString(p.ByPath, "") }

// differInSlotAndName reports whether both the slot and the kernel name of two disks differ. A difference in
// only one may be due to a stale record.
func differInSlotAndName(a, b Part) bool {
	name := func(p Part) string { return partitionKernelName.ReplaceAllString(p.Disk, "$1$2") }
	otherSlot := a.ByPath != "" && b.ByPath != "" && slot(a) != slot(b)
	otherName := a.Disk != "" && b.Disk != "" && name(a) != name(b)
	return otherSlot && otherName
}

var (
	// partitionLinkSuffix matches the suffix of a partition symlink: -part3, or -part/by-partnum/3 with a recent udev.
	partitionLinkSuffix = regexp.MustCompile(`-part([0-9]+|/.+)$`)
	// partitionKernelName matches the kernel name of a partition, such as sda3 or nvme0n1p3. One of its two groups captures
	// the name of the disk.
	partitionKernelName = regexp.MustCompile(`^(?:([a-z]+)[0-9]+|(.*[0-9])p[0-9]+)$`)
)

// SameDevice is like SameDisk, but if the disk of either part is unknown, parts in the same volume group count as being on
// one device too. A volume group that spans devices is refused separately.
func SameDevice(a, b Part) bool {
	if hasKnownDisk(a) && hasKnownDisk(b) {
		return SameDisk(a, b)
	}
	return (a.VG != "" && a.VG == b.VG) || SameDisk(a, b)
}

func hasKnownDisk(p Part) bool { return p.Location().Identified() || p.Disk != "" }

// MetadataParts returns the OSD's database and WAL, as far as it has them.
func (o OSD) MetadataParts() []*Part {
	return slices.DeleteFunc([]*Part{o.DB, o.WAL}, func(p *Part) bool { return p == nil })
}

// MetadataPart returns the OSD's database, or else its WAL, if that is on a different device than its
// data; otherwise nil.
func (o OSD) MetadataPart() *Part {
	for _, p := range o.MetadataParts() {
		if !SameDisk(*p, o.Data) {
			return p
		}
	}
	return nil
}

// MetadataOffLVM returns the first of the OSD's database and WAL that is not a logical volume. A new OSD cannot reuse such a part.
func (o OSD) MetadataOffLVM() (_ Part, found bool) {
	for _, p := range o.MetadataParts() {
		if p.LV == "" {
			return *p, true
		}
	}
	return Part{}, false
}

// HasMetadataOn reports whether the OSD's database or WAL is on a device.
func (o OSD) HasMetadataOn(device Part) bool {
	return slices.ContainsFunc(o.MetadataParts(), func(p *Part) bool { return SameDevice(*p, device) })
}
