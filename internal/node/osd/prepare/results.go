package prepare

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Results groups the found devices of cluster fsid into OSDs. It groups by uuid, because one id can have two OSDs while a
// replaced disk is still attached. An OSD without a data device cannot start, so it is omitted and explained in skipped.
func Results(found []device.Found, devices []device.Device, fsid string) (osds []wire.OSD, skipped []string) {
	type parts map[device.Role]device.Found
	byUUID := map[string]parts{}
	var withoutFSID []device.Found

	for _, part := range found {
		// The label of a raw DB or WAL has no fsid, so it is set aside until the cluster's uuids are known. A label in an
		// open dm-crypt mapping is ignored, because the OSD must be recorded with the device below the mapping.
		if part.FSID == "" && part.UUID != "" && part.Role != device.RoleBlock && isDiskOrPartition(part.Path, devices) {
			withoutFSID = append(withoutFSID, part)
		}
		if part.FSID != fsid || part.ID < 0 || part.UUID == "" {
			continue
		}

		if byUUID[part.UUID] == nil {
			byUUID[part.UUID] = parts{}
		}
		// An encrypted OSD is found twice: by the tags of its LV, and by the label in its open mapping. The tags win,
		// because they describe the LV.
		if earlier, ok := byUUID[part.UUID][part.Role]; !ok || earlier.Mode == "raw" {
			byUUID[part.UUID][part.Role] = part
		}
	}

	// A DB or WAL without an fsid belongs to the OSD that has its uuid, unless the tags have supplied that part already.
	for _, part := range withoutFSID {
		if byRole := byUUID[part.UUID]; byRole != nil && byRole[part.Role].Path == "" {
			byRole[part.Role] = part
		}
	}

	ours := func(o device.OSD) bool { return byUUID[o.UUID] != nil }
	for uuid, byRole := range byUUID {
		data, ok := byRole[device.RoleBlock]
		if !ok {
			skipped = append(skipped, fmt.Sprintf("OSD %s: only %s found, its data device is missing", uuid, rolesOf(byRole)))
			continue
		}

		osd := wire.OSD{
			ID: data.ID, UUID: uuid, FSID: fsid, Mode: data.Mode, Encrypted: data.Encrypted,
			DeviceClass: data.DeviceClass, Data: describePart(data, devices, ours),
		}
		osd.Data.Links = linksOf(osd.Data, devices)

		// A DB or WAL on an encrypted partition has neither tags nor a readable label. It is known only by the PARTUUID in
		// the tags of the data LV.
		metadataPart := func(role device.Role) *wire.Part {
			if part, ok := byRole[role]; ok {
				return new(describePart(part, devices, ours))
			}
			if partUUID := data.Partitions[role]; partUUID != "" {
				return new(describePart(device.Found{Path: "/dev/disk/by-partuuid/" + strings.ToLower(partUUID)}, devices, ours))
			}
			return nil
		}
		osd.DB = metadataPart(device.RoleDB)
		osd.WAL = metadataPart(device.RoleWAL)
		osds = append(osds, osd)
	}

	// The OSDs come from a map. They are sorted so that the same disks always give the same report.
	slices.SortFunc(osds, func(a, b wire.OSD) int { return cmp.Or(cmp.Compare(a.ID, b.ID), strings.Compare(a.UUID, b.UUID)) })
	slices.Sort(skipped)
	return osds, skipped
}

// Survey returns the OSDs of one cluster, or for wire.AllClusters those of every cluster.
func Survey(found []device.Found, devices []device.Device, fsid string) (all []wire.OSD) {
	var clusters []string
	for _, part := range found {
		selected := part.FSID == fsid || (fsid == wire.AllClusters && part.FSID != "")
		if selected && !slices.Contains(clusters, part.FSID) {
			clusters = append(clusters, part.FSID)
			osds, _ := Results(found, devices, part.FSID)
			all = append(all, osds...)
		}
	}
	return all
}

func rolesOf(p map[device.Role]device.Found) string {
	var roles []string
	for r := range p {
		roles = append(roles, string(r))
	}
	slices.Sort(roles)
	return strings.Join(roles, ", ")
}

// isDiskOrPartition reports whether a path is a disk, partition, loop device or multipath device, and not a mapping on one.
func isDiskOrPartition(path string, devices []device.Device) bool {
	i := device.Find(devices, path)
	return i >= 0 && slices.Contains([]device.Type{device.Disk, device.Partition, device.Loop, device.Multipath}, devices[i].Type)
}

// describePart describes an OSD device and its physical disk. ours reports whether an OSD belongs to this
// cluster.
func describePart(found device.Found, devices []device.Device, ours func(device.OSD) bool) wire.Part {
	part := wire.Part{Path: found.Path, Size: found.LVSize, VG: found.VG, LV: found.LV, LVUUID: found.LVUUID}

	// The hardware details of an LV are those of the first device below it.
	i := device.Find(devices, found.Path)
	if len(found.Devices) > 0 {
		i = device.Find(devices, found.Devices[0])
	}
	if i < 0 {
		return part
	}

	disk := devices[i]
	part.Disk = disk.Name
	part.ByID = disk.ByID(devices...)
	part.ByPath = disk.ByPath()
	part.Serial = disk.Serial
	part.WWN = disk.WWN
	part.Slot = disk.Slot
	part.Model = disk.Model
	part.Rotational = disk.Rotational
	part.Enclosure = disk.Enclosure
	part.Bay = disk.Bay
	part.Beside = colocated(disk, devices, ours)

	// Only a part that was found by its LV's tags has a size by now. Any other part takes the whole device.
	if part.Size == 0 {
		part.Size = disk.Size
	}
	return part
}
