package wire

import "regexp"

// SameDisk reports whether two parts are on the same disk, using the strongest identifier both
// have. Some disks without a WWN share a serial; their slots distinguish them.
func SameDisk(a, b Part) bool {
	switch {
	case a.Serial != "" && a.Serial == b.Serial && a.WWN == "" && b.WWN == "" && elsewhere(a, b):
		return false
	case a.Serial != "" && b.Serial != "":
		return a.Serial == b.Serial && a.WWN == b.WWN
	case a.WWN != "" && b.WWN != "":
		return a.WWN == b.WWN
	case a.Disk != "" && b.Disk != "":
		return a.Disk == b.Disk
	}
	return a.Path == b.Path
}

// elsewhere reports whether both the slot and the kernel name of two disks differ. A difference in
// only one may be due to a stale record.
func elsewhere(a, b Part) bool {
	slot := func(p Part) string { return partition.ReplaceAllString(p.ByPath, "") }
	name := func(p Part) string { return ofPartition.ReplaceAllString(p.Disk, "$1$2") }
	return a.ByPath != "" && b.ByPath != "" && slot(a) != slot(b) && a.Disk != "" && b.Disk != "" && name(a) != name(b)
}

var (
	// partition matches the suffix of a partition symlink.
	partition = regexp.MustCompile(`-part[0-9]+$`)
	// ofPartition is the kernel's name of a partition: sda3, nvme0n1p3.
	ofPartition = regexp.MustCompile(`^(?:([a-z]+)[0-9]+|(.*[0-9])p[0-9]+)$`)
)

// SameDevice compares disks, or volume groups if either disk is unknown. A volume group that spans
// devices is refused separately.
func SameDevice(a, b Part) bool {
	if identified(a) && identified(b) {
		return SameDisk(a, b)
	}
	return (a.VG != "" && a.VG == b.VG) || SameDisk(a, b)
}

func identified(p Part) bool { return p.Serial != "" || p.WWN != "" || p.Disk != "" }

// MetadataPart returns the OSD's database, or else its WAL, if that is on a different device than its
// data; otherwise nil.
func (o OSD) MetadataPart() *Part {
	for _, p := range []*Part{o.DB, o.WAL} {
		if p != nil && !SameDisk(*p, o.Data) {
			return p
		}
	}
	return nil
}

// HasMetadataOn reports whether the OSD's database or WAL is on a device.
func (o OSD) HasMetadataOn(device Part) bool {
	for _, p := range []*Part{o.DB, o.WAL} {
		if p != nil && SameDevice(*p, device) {
			return true
		}
	}
	return false
}
