package choice

import (
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// Wipeable maps the uuids of the OSDs that wipeDevicesFromOtherClusters applies to, to the fsid of
// their cluster. Every disk of such an OSD is selected and holds nothing but such OSDs of one cluster.
func Wipeable(devices []device.Device, sel Selection, facts Facts) map[string]string {
	osds := map[string]string{}
	ours := map[string]bool{}
	for _, d := range devices {
		for _, o := range d.OSDs {
			if o.FSID == facts.FSID || facts.FSID == "" {
				ours[o.UUID] = true
			} else if o.FSID != "" && o.UUID != "" && !stacked(d) {
				osds[o.UUID] = o.FSID
			}
		}
	}
	maps.DeleteFunc(osds, func(uuid, _ string) bool { return ours[uuid] })
	named, _ := resolve(devices, sel)
	meta := metadataDevices(devices, sel)
	withheld := needConsent(devices, facts)
	// Keeping an OSD keeps its other disks, and with them their OSDs.
	for before := -1; before != len(osds); {
		before = len(osds)
		for i, d := range devices {
			if len(d.OSDs) == 0 || stacked(d) {
				continue
			}
			_, selected := selects(d, named[i].Ref, sel, facts)
			bare := d
			bare.OSDs = nil
			_, bad := unusable(bare, devices, facts)
			mixed := slices.ContainsFunc(d.OSDs, func(o device.OSD) bool { return osds[o.UUID] != osds[d.OSDs[0].UUID] })
			shared := slices.ContainsFunc(devices, func(c device.Device) bool {
				independent := len(c.OSDs) == 0 || c.Type == device.Partition
				return independent && slices.Contains(d.Children, c.Name)
			})
			unselected := !selected && !meta[i]
			if unselected || bad || mixed || shared || withheld[i] {
				for _, o := range d.OSDs {
					delete(osds, o.UUID)
				}
			}
		}
	}
	return osds
}

// stacked reports whether a device is a volume or mapping; the disk below decides for it.
func stacked(d device.Device) bool { return d.Type == device.LVM || d.Type == device.Crypt }
