package choice

import (
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// Wipeable returns the foreign OSDs that wipeDevicesFromOtherClusters may erase, as a map from OSD uuid to
// cluster fsid. An OSD qualifies only if each of its disks is selected and holds nothing but wipeable OSDs of
// that one cluster.
func Wipeable(devices []device.Device, sel Selection, facts Facts) map[string]string {
	// The search starts with every OSD that is known to belong to another cluster. If this cluster's fsid is unknown, no
	// OSD is.
	wipeable := map[string]string{}
	kept := map[string]bool{}
	for _, dev := range devices {
		for _, osd := range dev.OSDs {
			if osd.FSID == facts.FSID || facts.FSID == "" || onUnknownDisks(dev, devices) {
				kept[osd.UUID] = true
			} else if osd.FSID != "" && osd.UUID != "" && !judgedByDisk(dev) {
				wipeable[osd.UUID] = osd.FSID
			}
		}
	}
	maps.DeleteFunc(wipeable, func(uuid, _ string) bool { return kept[uuid] })

	named, _ := resolveNamed(devices, sel)
	isMetadataDevice := metadataDevices(devices, sel)
	needsConsent := needConsent(devices, facts)

	// An OSD that is kept protects all its disks, and so the other OSDs on them. Repeat until no more drop out.
	for before := -1; before != len(wipeable); {
		before = len(wipeable)
		for i, dev := range devices {
			if len(dev.OSDs) == 0 || judgedByDisk(dev) {
				continue
			}

			// whyUnusable rejects every device with an OSD, so it is asked about the device without them.
			_, selected := selects(dev, named[i].Ref, sel, facts)
			withoutOSDs := dev
			withoutOSDs.OSDs = nil
			_, isUnusable := whyUnusable(withoutOSDs, devices, facts)

			// Wiping a disk destroys everything on it, so nothing on it may be worth keeping.
			mixedOwners := slices.ContainsFunc(dev.OSDs, func(osd device.OSD) bool { return wipeable[osd.UUID] != wipeable[dev.OSDs[0].UUID] })
			hasOtherContent := slices.ContainsFunc(devices, func(c device.Device) bool {
				notPartOfItsOSDs := len(c.OSDs) == 0 || c.Type == device.Partition
				return notPartOfItsOSDs && slices.Contains(dev.Children, c.Name)
			})

			// A disk that is named as metadataDevice counts as selected. An LV that is named so does not: the only LVs that get
			// here hold the data of a raw OSD, and those are wiped only if the spec lists them in devices.
			metadataDisk := isMetadataDevice[i] && dev.Type != device.LVM
			unselected := !selected && !metadataDisk
			if unselected || isUnusable || mixedOwners || hasOtherContent || needsConsent[i] {
				for _, osd := range dev.OSDs {
					delete(wipeable, osd.UUID)
				}
			}
		}
	}

	return wipeable
}

// judgedByDisk reports whether Wipeable leaves the decision about a device to the disk below it. That is so for a
// dm-crypt mapping, and for an LV of ceph-volume. A raw OSD is on its LV alone, and wiping it touches nothing else
// in the volume group.
func judgedByDisk(d device.Device) bool {
	return d.Type == device.Crypt || (d.Type == device.LVM && !d.RawLV)
}

// onUnknownDisks reports whether dev is an LV of ceph-volume whose disks do not carry its OSD, so that they cannot be
// judged. LVM lists only internal volumes below a thin, RAID or cached LV.
func onUnknownDisks(dev device.Device, all []device.Device) bool {
	return dev.Type == device.LVM && !dev.RawLV && !slices.ContainsFunc(all, func(disk device.Device) bool {
		return slices.Contains(disk.Children, dev.Name) && len(disk.OSDs) > 0
	})
}
