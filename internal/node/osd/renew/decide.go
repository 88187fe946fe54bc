package renew

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// lvmOverhead is the most space LVM reserves on a disk, in bytes: 1 MiB of aligned metadata and a
// partial 4 MiB extent.
const lvmOverhead = 8 << 20

// facts is the observed state of the node and the OSD map.
type facts struct {
	observed inspect.Result
	lvs      []volume.LV
	vgs      []volume.VG
	slot     wire.Slot
	// slotUUID claims the id; live are the uuids of all OSDs in the map.
	slotUUID string
	live     map[string]bool
}

// plan holds the validated steps of a replacement.
type plan struct {
	disk device.Device
	// vg and lv name the data volume to create, and slots is the number of OSDs sharing the VG.
	// Unused for raw OSDs.
	vg, lv string
	slots  int
	// haveVG: an earlier run, or another OSD of the same disk, has made the group.
	haveVG bool
	// stale and staleRaw are leftovers of an earlier attempt: an LV, or a label on the disk.
	stale    *volume.LV
	staleRaw bool
	// old is the destroyed OSD's own data volume, whose place the new one takes.
	old *volume.LV
	// size of the data volume in bytes; 0 for all that is free, or the OSD's share.
	size uint64
	// dbDisk gets the volume group dbVG for databases; nil if it is there already.
	dbDisk *device.Device
	dbVG   string
	// below maps each DB or WAL VG to its disks, or to nil if any disk is unknown.
	below map[string][]device.Device
	// remake are volumes that are missing and have to be recreated.
	remake   []wire.LV
	warnings []string
	// live are the uuids of all OSDs in the OSD map.
	live map[string]bool
}

// names returns the VG and LV names for an OSD. The VG name derives from the first OSD on the
// disk, so that all its siblings find it.
func names(req wire.Replace, oldUUID string) (vg, lv string) {
	first := req.OldUUID
	if len(req.Set) > 0 {
		first = slices.Min(req.Set)
	}
	return "ceph-" + volume.Named("data", req.FSID, first, req.Serial), volume.BlockName(req.FSID, oldUUID)
}

// decide runs all read-only checks and returns the plan.
func decide(req wire.Replace, f facts) (plan, error) {
	switch f.slot {
	case wire.SlotDestroyed, wire.SlotGone:
	case wire.SlotNew:
		return plan{}, refuse(wire.OSDIDClaimed, "osd.%d is claimed by uuid %s, an incomplete attempt: it has to be destroyed again", req.OSD, f.slotUUID)
	case wire.SlotUsed:
		return plan{}, refuse(wire.OSDIDInUse, "osd.%d is a live OSD with uuid %s", req.OSD, f.slotUUID)
	default:
		return plan{}, refuse(wire.NodeUnreadable, "the state of osd.%d in the OSD map is not known", req.OSD)
	}
	p, err := onDisk(req, f)
	if err != nil {
		return plan{}, err
	}
	p.live = f.live
	if err := checkRollbackSafe(req, f.lvs, f.live); err != nil {
		return plan{}, err
	}
	if err := p.newMetadata(req, f); err != nil {
		return plan{}, err
	}
	for _, part := range []*wire.LV{req.DB, req.WAL} {
		if part == nil {
			continue
		}
		missing, err := p.metadata(req, *part, f)
		if err != nil {
			return plan{}, err
		}
		if missing {
			p.remake = append(p.remake, *part)
		}
	}
	if f.slot == wire.SlotGone {
		p.warnings = append(p.warnings, fmt.Sprintf("Ceph has no osd.%d any more: its CRUSH location and weight are reset to those of a new OSD", req.OSD))
	}
	return p, nil
}

// checkRollbackSafe refuses if a failure could destroy unrelated data. ceph-volume's rollback
// removes every LV on the node tagged with the OSD id, in any cluster. Only LVs of the destroyed
// OSD and of earlier replacement attempts are expendable.
func checkRollbackSafe(req wire.Replace, lvs []volume.LV, live map[string]bool) error {
	_, data := names(req, req.OldUUID)
	for _, l := range lvs {
		if l.OSD() != req.OSD {
			continue
		}
		cluster := l.Tags["ceph.cluster_fsid"]
		owner := l.OSDUUID()
		part := func(p *wire.LV) bool { return p != nil && p.VG == l.VG && p.Name == l.Name }
		ours := owner == req.OldUUID || l.Name == data || l.Tags[volume.RemadeTag] == req.OldUUID || part(req.DB) || part(req.WAL)
		advice := fmt.Sprintf("if creating osd.%d failed, ceph-volume would destroy that volume too: "+
			"pull its disk during the replacement, or remove the volume if it is no longer needed", req.OSD)
		switch {
		case cluster != "" && cluster != req.FSID:
			return refuse(wire.VolumeExposed, "%s belongs to osd.%d of another cluster (%s); %s", l.Full(), req.OSD, cluster, advice)
		case live[owner]:
			return refuse(wire.VolumeExposed, "%s is tagged for osd.%d, with the uuid of an OSD that Ceph has in its map (%s); %s", l.Full(), req.OSD, owner, advice)
		case !ours:
			return refuse(wire.VolumeExposed, "%s belongs to an earlier osd.%d (%s), not the one being replaced; %s", l.Full(), req.OSD, owner, advice)
		}
	}
	return nil
}

// onDisk checks that the disk is the requested one and holds nothing except this replacement's
// data.
func onDisk(req wire.Replace, f facts) (plan, error) {
	i := device.Find(f.observed.Devices, req.Device)
	if i < 0 {
		return plan{}, refuse(wire.DiskMissing, "this node has no %s", req.Device)
	}
	d := f.observed.Devices[i]
	switch {
	case req.Serial != "" && d.Serial != req.Serial:
		return plan{}, refuse(wire.WrongDisk, "%s has the serial %q, not %q", req.Device, d.Serial, req.Serial)
	case d.Type != device.Disk && (d.Type != device.Loop || !req.AllowLoop):
		return plan{}, refuse(wire.WrongDisk, "%s is of type %s, which is not a whole disk", req.Device, d.Type)
	case d.Size < max(req.MinSize, choice.MinSize):
		return plan{}, refuse(wire.DiskTooSmall, "%s has %d bytes, %d are needed", req.Device, d.Size, max(req.MinSize, choice.MinSize))
	case d.ReadOnly:
		return plan{}, refuse(wire.DiskInUse, "%s is read-only", req.Device)
	case len(d.Mounts) > 0:
		return plan{}, refuse(wire.DiskInUse, "%s is mounted at %s", req.Device, strings.Join(d.Mounts, ", "))
	case f.observed.Unreadable[d.Name] != nil:
		return plan{}, refuse(wire.DiskIOError, "%s: %w", req.Device, f.observed.Unreadable[d.Name])
	}
	p := plan{disk: d, slots: max(len(req.Set), 1), below: map[string][]device.Device{}}
	if req.Mode == "lvm" {
		p.vg, p.lv = names(req, req.OldUUID)
		return p, p.group(req, f)
	}
	return p, p.bare(req, f)
}

// erasable reports whether the request allows erasing the raw OSD with that uuid.
func erasable(req wire.Replace, uuid string) bool {
	return volume.IsAttempt(uuid, req.FSID, req.OldUUID) || (req.EraseOld && uuid == req.OldUUID)
}

// bare checks a disk for a raw OSD. Leftovers of an earlier attempt are recognized by uuid,
// because an unfinished label has no id.
func (p *plan) bare(req wire.Replace, f facts) error {
	d := p.disk
	for _, o := range d.OSDs {
		if !erasable(req, o.UUID) || f.live[o.UUID] {
			return refuse(wire.DiskInUse, "%s holds the %s of osd.%d (%s)", req.Device, o.Role, o.ID, o.UUID)
		}
		p.staleRaw = true
	}
	if p.staleRaw && d.FSType == "ceph_bluestore" {
		d.FSType = ""
	}
	return blank(req.Device, d)
}

// group checks a disk for LVM OSDs. An existing VG is accepted if it has this replacement's name,
// uses only this disk and holds only this replacement's LVs.
func (p *plan) group(req wire.Replace, f facts) error {
	vg := volume.FindVG(f.vgs, p.vg)
	if req.Data != nil && vg == nil {
		vg = volume.FindVG(f.vgs, req.Data.VG)
		if vg != nil {
			p.vg = vg.Name
			p.size = req.Data.Size
		}
	}
	if vg == nil && req.EraseOld {
		return p.bare(req, f)
	}
	if vg == nil {
		if len(p.disk.OSDs) > 0 {
			o := p.disk.OSDs[0]
			return refuse(wire.DiskInUse, "%s holds the %s of osd.%d (%s)", req.Device, o.Role, o.ID, o.UUID)
		}
		return blank(req.Device, p.disk)
	}
	if len(vg.PVs) != 1 || !p.disk.Matches(vg.PVs[0]) {
		return refuse(wire.DiskInUse, "the volume group %s is on %s, not on %s alone", vg.Name, strings.Join(vg.PVs, ", "), req.Device)
	}
	p.haveVG = true
	ours := map[string]bool{}
	for _, u := range req.Set {
		_, lv := names(req, u)
		ours[lv] = true
	}
	for _, l := range f.lvs {
		switch {
		case l.VG != p.vg:
		case l.Name == p.lv && f.live[l.OSDUUID()]:
			return refuse(wire.DiskInUse, "%s holds a live OSD (%s)", l.Full(), l.OSDUUID())
		case l.Name == p.lv:
			p.stale = &l
		case req.Data != nil && l.Name == req.Data.Name && p.vg == req.Data.VG:
			if l.UUID != req.Data.UUID || l.OSD() != req.OSD || l.OSDUUID() != req.OldUUID {
				return refuse(wire.DiskInUse, "%s is not the destroyed osd.%d's volume: its uuid is %s, and it is tagged for osd.%d (%s)",
					l.Full(), req.OSD, l.UUID, l.OSD(), l.OSDUUID())
			}
			p.old = &l
		case req.Data != nil && p.vg == req.Data.VG:
			// A sibling OSD's volume, which is kept.
		case !ours[l.Name]:
			return refuse(wire.DiskInUse, "%s holds the volume %s, which does not belong to this replacement", req.Device, l.Full())
		}
	}
	return nil
}

// blank fails if the device shows any sign of data.
func blank(ref string, d device.Device) error {
	switch {
	case len(d.Children) > 0:
		return refuse(wire.DiskInUse, "%s has partitions or volumes on it: %s", ref, strings.Join(d.Children, ", "))
	case d.FSType != "":
		return refuse(wire.DiskInUse, "%s holds a %s signature", ref, d.FSType)
	case d.PartTable != "":
		return refuse(wire.DiskInUse, "%s holds a %s partition table", ref, d.PartTable)
	}
	return nil
}

// metadata checks a DB or WAL volume. missing is true if it must be recreated and there is room.
func (p *plan) metadata(req wire.Replace, want wire.LV, f facts) (missing bool, err error) {
	full := want.VG + "/" + want.Name
	lv := volume.FindLV(f.lvs, want.VG, want.Name)
	vg := volume.FindVG(f.vgs, want.VG)
	if vg != nil {
		p.below[want.VG] = disks(f, vg.PVs)
	}
	if lv == nil {
		if vg == nil && p.dbDisk == nil && want.Device != "" {
			if err := p.regroup(want, f); err != nil {
				return false, err
			}
		}
		switch {
		case p.dbDisk != nil && want.VG == p.dbVG && want.Size > 0:
			return true, nil // the group is created first; lvcreate fails if it is too small
		case vg == nil:
			return false, refuse(wire.DBMissing, "the volume group %s of the database is not on this node: its device is lost", want.VG)
		case slices.Contains(vg.PVs, "[unknown]"):
			return false, refuse(wire.DBMissing, "a device of the database's volume group %s is missing", want.VG)
		case want.Size == 0:
			return false, refuse(wire.DBMissing, "%s is missing, and how large it was is not recorded", full)
		case vg.Free < want.Size:
			return false, refuse(wire.DBMissing, "%s is missing, and %s has %d bytes free; %d are needed to recreate it", full, want.VG, vg.Free, want.Size)
		}
		return true, nil
	}
	remade := lv.Tags[volume.RemadeTag] == req.OldUUID
	owner := lv.OSDUUID()
	switch {
	case want.UUID != "" && lv.UUID != want.UUID && !remade:
		return false, refuse(wire.DBForeign, "%s has the uuid %s, the recorded one had %s", full, lv.UUID, want.UUID)
	case want.Size > 0 && lv.Size != want.Size:
		return false, refuse(wire.DBForeign, "%s has %d bytes, the recorded one had %d", full, lv.Size, want.Size)
	case owner != "" && (lv.OSD() != req.OSD || (owner != req.OldUUID && f.live[owner])):
		return false, refuse(wire.DBForeign, "%s is tagged for osd.%d (%s)", full, lv.OSD(), owner)
	case owner == "" && want.UUID == "" && !remade:
		return false, refuse(wire.DBForeign, "the owner of %s is unknown: it has no tags, and its uuid is not recorded", full)
	}
	return false, nil
}

// disks returns the devices at paths, or none if one of them is not known.
func disks(f facts, paths []string) []device.Device {
	var found []device.Device
	for _, path := range paths {
		i := device.Find(f.observed.Devices, path)
		if i < 0 {
			return nil
		}
		found = append(found, f.observed.Devices[i])
	}
	return found
}

// regroup plans to recreate a missing VG on its original disk, if that is blank. It requires a
// by-id path, because a different disk in the same slot must not be used.
func (p *plan) regroup(want wire.LV, f facts) error {
	i := device.Find(f.observed.Devices, want.Device)
	if i < 0 || !strings.HasPrefix(want.Device, "/dev/disk/by-id/") {
		return nil
	}
	d := f.observed.Devices[i]
	if d.Name == p.disk.Name || d.ReadOnly || len(d.Mounts) > 0 || len(d.OSDs) > 0 {
		return refuse(wire.DBMissing, "the volume group %s is gone, and its disk %s is not blank", want.VG, want.Device)
	}
	if err := blank(want.Device, d); err != nil {
		return refuse(wire.DBMissing, "the volume group %s is gone: %w", want.VG, err)
	}
	p.dbDisk = &d
	p.dbVG = want.VG
	p.below[p.dbVG] = []device.Device{d}
	return nil
}

// withNewMetadataVG returns the request with the database and WAL in the volume group of the new
// metadata device.
func withNewMetadataVG(req wire.Replace) wire.Replace {
	if req.DBDevice == "" {
		return req
	}
	for _, part := range []**wire.LV{&req.DB, &req.WAL} {
		if *part != nil {
			lv := **part
			lv.VG = "ceph-" + volume.Named("db", req.FSID, lv.VG, req.DBSerial, req.DBDevice)
			lv.UUID = ""
			*part = &lv
		}
	}
	return req
}

// newMetadata checks the replacement metadata device. It must be blank or hold the VG created by a
// sibling's rebuild.
func (p *plan) newMetadata(req wire.Replace, f facts) error {
	if req.DBDevice == "" {
		return nil
	}
	switch {
	case req.DB == nil:
		return refuse(wire.NodeUnreadable, "a metadata device is given for an OSD without a database")
	case req.WAL != nil && req.WAL.VG != req.DB.VG:
		return refuse(wire.NodeUnreadable, "database and WAL were on different devices: only one can be replaced at a time")
	}
	i := device.Find(f.observed.Devices, req.DBDevice)
	if i < 0 {
		return refuse(wire.DiskMissing, "this node has no %s", req.DBDevice)
	}
	d := f.observed.Devices[i]
	vg := volume.FindVG(f.vgs, req.DB.VG)
	switch {
	case req.DBSerial != "" && d.Serial != req.DBSerial:
		return refuse(wire.WrongDisk, "%s has the serial %q, not %q", req.DBDevice, d.Serial, req.DBSerial)
	case (d.Type != device.Disk && (d.Type != device.Loop || !req.AllowLoop)) || d.Name == p.disk.Name:
		return refuse(wire.WrongDisk, "%s is not a separate whole disk", req.DBDevice)
	case vg != nil && (len(vg.PVs) != 1 || !d.Matches(vg.PVs[0])):
		return refuse(wire.DiskInUse, "the volume group %s is on %s, not on %s alone", vg.Name, strings.Join(vg.PVs, ", "), req.DBDevice)
	case vg != nil:
		return nil
	case d.ReadOnly || len(d.Mounts) > 0 || len(d.OSDs) > 0:
		return refuse(wire.DiskInUse, "%s is read-only, mounted or holds an OSD", req.DBDevice)
	}
	if err := blank(req.DBDevice, d); err != nil {
		return err
	}
	need := req.DB.Size + lvmOverhead
	if req.WAL != nil {
		need += req.WAL.Size
	}
	if d.Size < need {
		return refuse(wire.DiskTooSmall, "%s has %d bytes; the recorded sizes of database and WAL need %d", req.DBDevice, d.Size, need)
	}
	p.dbDisk = &d
	p.dbVG = req.DB.VG
	p.below[p.dbVG] = []device.Device{d}
	return nil
}
