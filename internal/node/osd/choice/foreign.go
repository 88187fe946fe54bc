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
	osds := map[string]string{}
	kept := map[string]bool{}
	for _, d := range devices {
		for _, o := range d.OSDs {
			if o.FSID == facts.FSID || facts.FSID == "" || onUnknownDisks(d, devices) {
				kept[o.UUID] = true
			} else if o.FSID != "" && o.UUID != "" && !judgedByDisk(d) {
				osds[o.UUID] = o.FSID
			}
		}
	}
	maps.DeleteFunc(osds, func(uuid, _ string) bool { return kept[uuid] })
	named, _ := resolveNamed(devices, sel)
	meta := metadataDevices(devices, sel)
	withheld := needConsent(devices, facts)
	// An OSD that is kept protects all its disks, and so the other OSDs on them. Repeat until no more drop out.
	for before := -1; before != len(osds); {
		before = len(osds)
		for i, d := range devices {
			if len(d.OSDs) == 0 || judgedByDisk(d) {
				continue
			}
			_, selected := selects(d, named[i].Ref, sel, facts)
			withoutOSDs := d
			withoutOSDs.OSDs = nil
			_, isUnusable := whyUnusable(withoutOSDs, devices, facts)
			mixedOwners := slices.ContainsFunc(d.OSDs, func(o device.OSD) bool { return osds[o.UUID] != osds[d.OSDs[0].UUID] })
			hasOtherContent := slices.ContainsFunc(devices, func(c device.Device) bool {
				independent := len(c.OSDs) == 0 || c.Type == device.Partition
				return independent && slices.Contains(d.Children, c.Name)
			})
			metadataDisk := meta[i] && d.Type != device.LVM // a raw OSD on an LV is data, so devices must name it
			unselected := !selected && !metadataDisk
			if unselected || isUnusable || mixedOwners || hasOtherContent || withheld[i] {
				for _, o := range d.OSDs {
					delete(osds, o.UUID)
				}
			}
		}
	}
	return osds
}

// judgedByDisk reports whether Wipeable leaves the decision about a device to the disk below it. That is so for a
// dm-crypt mapping, and for an LV of ceph-volume. A raw OSD is on its LV alone, and wiping it touches nothing else
// in the volume group.
func judgedByDisk(d device.Device) bool {
	return d.Type == device.Crypt || (d.Type == device.LVM && !d.RawLV)
}

// onUnknownDisks reports whether d is an LV of ceph-volume whose disks do not carry its OSD, so that they cannot be
// judged. LVM lists only internal volumes below a thin, RAID or cached LV.
func onUnknownDisks(d device.Device, all []device.Device) bool {
	return d.Type == device.LVM && !d.RawLV && !slices.ContainsFunc(all, func(disk device.Device) bool {
		return slices.Contains(disk.Children, d.Name) && len(disk.OSDs) > 0
	})
}
