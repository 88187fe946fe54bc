package plan

import "slices"

// This file divides a new metadata device. The databases keep their sizes if they can. They usually take the whole old
// device, so on a slightly smaller one they shrink. BlueStore keeps on the data disk what a database has no room for.

const (
	// shrinkPercent is by how much a database may shrink.
	shrinkPercent = 10
	// extent is LVM's unit of allocation, in bytes. LVM keeps up to two extents of a disk for itself.
	extent = 4 << 20
)

// MetadataBytes returns the bytes that the OSD had on its metadata device.
func (saved SavedState) MetadataBytes() (total uint64) {
	for _, part := range saved.Record.MetadataParts() {
		total += part.Size
	}
	return total
}

// MinMetadataSize returns the minimum size in bytes of a metadata device for these OSDs.
func MinMetadataSize(osds []SavedState) uint64 {
	var total uint64
	for _, osd := range osds {
		total += osd.MetadataBytes()
	}

	// Each OSD computes its share without knowing the others (see DBSize). So databases shrink only if all have the same size
	// and there is no WAL.
	unequal := slices.ContainsFunc(osds, func(osd SavedState) bool {
		return osd.MetadataBytes() != osds[0].MetadataBytes() || osd.Record.WAL != nil
	})
	if unequal {
		return total
	}
	return total - total/100*(shrinkPercent-1) // The last percent allows for LVM's rounding.
}

// DBSize returns the size in bytes of the OSD's database on a new metadata device of deviceSize bytes. That is the old size,
// unless an equal share of the device is smaller by at most shrinkPercent.
func (saved SavedState) DBSize(deviceSize uint64) uint64 {
	oldSize := saved.Record.DB.Size
	usableExtents := max(deviceSize/extent, 2) - 2
	share := usableExtents / uint64(len(saved.Set.Members)) * extent

	shrinksTooMuch := share < oldSize-oldSize/100*shrinkPercent
	if share >= oldSize || shrinksTooMuch || saved.Record.WAL != nil {
		return oldSize
	}
	return share
}
