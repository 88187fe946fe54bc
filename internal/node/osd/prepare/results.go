package prepare

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Results groups the found devices of cluster fsid into OSDs by uuid. An OSD without a data device
// cannot start; it is omitted and explained in skipped.
func Results(found []device.Found, devices []device.Device, fsid string) (osds []wire.OSD, skipped []string) {
	type parts map[device.Role]device.Found
	byUUID := map[string]parts{}
	var withoutFSID []device.Found
	for _, f := range found {
		if f.FSID == "" && f.UUID != "" && f.Role != device.RoleBlock && onDevice(f.Path, devices) {
			withoutFSID = append(withoutFSID, f)
		}
		if f.FSID != fsid || f.ID < 0 || f.UUID == "" {
			continue
		}
		if byUUID[f.UUID] == nil {
			byUUID[f.UUID] = parts{}
		}
		// lvm list has more detail than raw list about the same part.
		if old, ok := byUUID[f.UUID][f.Role]; !ok || old.Mode == "raw" {
			byUUID[f.UUID][f.Role] = f
		}
	}
	// A DB label has only the OSD's uuid.
	for _, f := range withoutFSID {
		if p := byUUID[f.UUID]; p != nil && p[f.Role].Path == "" {
			p[f.Role] = f
		}
	}
	ours := func(o device.OSD) bool { return byUUID[o.UUID] != nil }
	for uuid, p := range byUUID {
		data, ok := p[device.RoleBlock]
		if !ok {
			skipped = append(skipped, fmt.Sprintf("OSD %s: only %s found, its data device is missing", uuid, rolesOf(p)))
			continue
		}
		r := wire.OSD{
			ID: data.ID, UUID: uuid, FSID: fsid, Mode: data.Mode, Encrypted: data.Encrypted,
			DeviceClass: data.DeviceClass, Data: describePart(data, devices, ours),
		}
		r.Data.Links = linksOf(r.Data, devices)
		metadataPart := func(role device.Role) *wire.Part {
			if f, ok := p[role]; ok {
				return ptr(describePart(f, devices, ours))
			}
			if partUUID := data.Partitions[role]; partUUID != "" {
				return ptr(describePart(device.Found{Path: "/dev/disk/by-partuuid/" + strings.ToLower(partUUID)}, devices, ours))
			}
			return nil
		}
		r.DB = metadataPart(device.RoleDB)
		r.WAL = metadataPart(device.RoleWAL)
		osds = append(osds, r)
	}
	slices.SortFunc(osds, func(a, b wire.OSD) int { return cmp.Or(cmp.Compare(a.ID, b.ID), strings.Compare(a.UUID, b.UUID)) })
	slices.Sort(skipped)
	return osds, skipped
}

func ptr(p wire.Part) *wire.Part { return &p }

func rolesOf(p map[device.Role]device.Found) string {
	var roles []string
	for r := range p {
		roles = append(roles, string(r))
	}
	slices.Sort(roles)
	return strings.Join(roles, ", ")
}

// onDevice reports whether a path is a disk, partition or multipath device rather than a mapping on one.
func onDevice(path string, devices []device.Device) bool {
	i := device.Find(devices, path)
	return i >= 0 && slices.Contains([]device.Type{device.Disk, device.Partition, device.Loop, device.Multipath}, devices[i].Type)
}

// describePart describes an OSD device and its physical disk. ours reports whether an OSD belongs to this
// cluster.
func describePart(f device.Found, devices []device.Device, ours func(device.OSD) bool) wire.Part {
	p := wire.Part{Path: f.Path, Size: f.LVSize, VG: f.VG, LV: f.LV, LVUUID: f.LVUUID}
	i := device.Find(devices, f.Path)
	if len(f.Devices) > 0 {
		i = device.Find(devices, f.Devices[0])
	}
	if i < 0 {
		return p
	}
	d := devices[i]
	p.Disk = d.Name
	p.ByID = d.ByID()
	p.ByPath = d.ByPath()
	p.Serial = d.Serial
	p.WWN = d.WWN
	p.Slot = d.Slot
	p.Model = d.Model
	p.Rotational = d.Rotational
	p.Enclosure = d.Enclosure
	p.Bay = d.Bay
	p.Beside = colocated(d, devices, ours)
	if p.Size == 0 {
		p.Size = d.Size
	}
	return p
}
