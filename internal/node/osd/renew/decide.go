package renew

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file decides, from the scan alone, whether a replacement may go ahead and what it has to remove and create.
//
// The request selects one of three scenarios for the data disk:
//
//   - A new disk (neither req.Data nor req.EraseOld). The disk must be blank, except for what this replacement has
//     written. If several OSDs shared the old disk, req.Set lists them, and each gets an LV in one new VG.
//   - The OSD's own LVM disk (req.Data). The old data LV is removed, and the new one is created in the same VG.
//   - The OSD's own raw disk (req.EraseOld). The old label is erased. The new OSD may be raw or on LVM.
//
// Independently of that, there are three scenarios for the DB and WAL:
//
//   - Their LVs have survived, and are overwritten.
//   - Their LVs are missing, as after ceph-volume's rollback. They are recreated, if necessary with their VG.
//   - Their device is replaced (req.DBDevice). They are created in a new VG on that disk.
//
// An "attempt" is one run of this replacement. A "live" OSD is one whose uuid is in the OSD map, even if it is down.

// lvmOverhead is the most space LVM reserves on a disk, in bytes: 1 MiB of aligned metadata and a
// partial 4 MiB extent.
const lvmOverhead = 8 << 20

// facts is the observed state of the node and the OSD map.
type facts struct {
	observed inspect.Result
	lvs      []volume.LV
	vgs      []volume.VG
	// slot is the state of the OSD's id in the OSD map. It has nothing to do with a disk's slot in the chassis.
	slot wire.Slot
	// slotUUID is the uuid that holds the OSD's id in the OSD map, or "".
	slotUUID string
	// live are the uuids of all OSDs in the OSD map.
	live map[string]bool
}

// plan holds the validated steps of a replacement.
type plan struct {
	// disk is the data disk.
	disk device.Device
	// vg and lv name the data volume to create. They are empty for a raw OSD.
	vg, lv string
	// osdsInVG is the number of OSDs that share the VG.
	osdsInVG int
	// vgExists is true if an earlier run, or another OSD of the same disk, has created the VG.
	vgExists bool
	// staleLV is the data LV that an earlier attempt has left, or nil.
	staleLV *volume.LV
	// staleRaw is true if the disk has a BlueStore label that must be erased first.
	staleRaw bool
	// oldLV is the destroyed OSD's data LV, which is removed to make room for the new one, or nil.
	oldLV *volume.LV
	// lvSize is the data LV's size in bytes. 0 means all free space, or the OSD's share of the VG.
	lvSize uint64
	// dbDisk is the disk on which to create dbVG, the VG for the DB and WAL. It is nil if no VG is needed.
	dbDisk *device.Device
	dbVG   string
	// metadataDisks maps each DB or WAL VG to its disks, or to nil if any disk is unknown.
	metadataDisks map[string][]device.Device
	// missingLVs are the DB and WAL volumes that have to be recreated.
	missingLVs []wire.LV
	warnings   []string
	// live are the uuids of all OSDs in the OSD map.
	live map[string]bool
}

// dataVolumeNames returns the names of the data VG and LV for the successor of the OSD oldUUID. The VG's name derives from
// the lowest uuid in req.Set, so that all OSDs that shared the old disk arrive at the same VG.
func dataVolumeNames(req wire.Replace, oldUUID string) (vg, lv string) {
	first := req.OldUUID
	if len(req.Set) > 0 {
		first = slices.Min(req.Set)
	}
	return "ceph-" + volume.Named("data", req.FSID, first, req.Serial), volume.BlockName(req.FSID, oldUUID)
}

// checkIDIsFree refuses unless the OSD map lets a new OSD claim the ID.
func checkIDIsFree(id int, state facts) error {
	switch state.slot {
	case wire.SlotDestroyed, wire.SlotGone:
		return nil
	case wire.SlotNew:
		return refuse(wire.OSDIDClaimed, "osd.%d is claimed by uuid %s, an incomplete attempt: it has to be destroyed again", id, state.slotUUID)
	case wire.SlotUsed:
		return refuse(wire.OSDIDInUse, "osd.%d is a live OSD with uuid %s", id, state.slotUUID)
	default:
		return refuse(wire.NodeUnreadable, "the state of osd.%d in the OSD map is not known", id)
	}
}

// decide runs all read-only checks and returns the plan.
func decide(req wire.Replace, state facts) (plan, error) {
	if err := checkIDIsFree(req.OSD, state); err != nil {
		return plan{}, err
	}

	planned, err := planDataDisk(req, state)
	if err != nil {
		return plan{}, err
	}
	planned.live = state.live
	if err := planned.planMetadata(req, state); err != nil {
		return plan{}, err
	}

	if state.slot == wire.SlotGone {
		planned.warnings = append(planned.warnings,
			fmt.Sprintf("Ceph has no osd.%d any more: its CRUSH location and weight are reset to those of a new OSD", req.OSD))
	}
	return planned, nil
}

// planMetadata checks the volumes outside the data disk that ceph-volume writes, or that its rollback would.
func (p *plan) planMetadata(req wire.Replace, state facts) error {
	if err := checkRollbackSafe(req, state.lvs, state.live); err != nil {
		return err
	}

	// The new metadata device is planned first, because planMetadataLV needs to know whether its VG will be created.
	if err := p.planNewMetadataDevice(req, state); err != nil {
		return err
	}
	for _, part := range metadataLVs(req) {
		missing, err := p.planMetadataLV(req, part, state)
		if err != nil {
			return err
		}
		if missing {
			p.missingLVs = append(p.missingLVs, part)
		}
	}

	if p.dbDisk == nil {
		return nil
	}
	return checkNoVolume(req, *p.dbDisk, state.observed.Devices)
}

// checkNoVolume refuses a disk that belongs to a PersistentVolume, which may have been created since the disk was matched.
// The disk's partitions and LVs are checked too, as far as they are listed in searched.
func checkNoVolume(req wire.Replace, disk device.Device, searched []device.Device) error {
	if pv := wire.VolumeWithin(disk, searched, req.Volumes); pv != "" {
		return refuse(wire.DiskInUse, "%s belongs to the PersistentVolume %s", disk.Path, pv)
	}
	return nil
}

// checkRollbackSafe refuses if a failure could destroy unrelated data. ceph-volume's rollback
// removes every LV on the node tagged with the OSD id, in any cluster. Only LVs of the destroyed
// OSD and of earlier replacement attempts are expendable.
func checkRollbackSafe(req wire.Replace, lvs []volume.LV, live map[string]bool) error {
	_, dataLV := dataVolumeNames(req, req.OldUUID)
	for _, lv := range lvs {
		if lv.OSD() != req.OSD {
			continue
		}

		owner := lv.OSDUUID()
		ofEarlierAttempt := lv.Name == dataLV || lv.Tags[volume.RemadeTag] == req.OldUUID
		expendable := owner == req.OldUUID || ofEarlierAttempt || isMetadataLV(req, lv)
		advice := fmt.Sprintf("if creating osd.%d failed, ceph-volume would destroy that volume too: "+
			"pull its disk during the replacement, or remove the volume if it is no longer needed", req.OSD)

		// An LV of another cluster or of a live OSD is refused even if its name makes it look expendable.
		switch {
		case lv.OfOtherCluster(req.FSID):
			return refuse(wire.VolumeExposed, "%s belongs to osd.%d of another cluster (%s); %s", lv.Full(), req.OSD, lv.Cluster(), advice)
		case live[owner]:
			return refuse(wire.VolumeExposed, "%s is tagged for osd.%d, with the uuid of an OSD that Ceph has in its map (%s); %s", lv.Full(), req.OSD, owner, advice)
		case !expendable:
			return refuse(wire.VolumeExposed, "%s belongs to an earlier osd.%d (%s), not the one being replaced; %s", lv.Full(), req.OSD, owner, advice)
		}
	}
	return nil
}

// findDisk returns the device at path. Unless serial is empty, the device must have it, because the disk behind the path may have
// been swapped since it was matched.
func (f facts) findDisk(path, serial string) (device.Device, error) {
	i := device.Find(f.observed.Devices, path)
	if i < 0 {
		return device.Device{}, refuse(wire.DiskMissing, "this node has no %s", path)
	}

	disk := f.observed.Devices[i]
	if serial != "" && disk.Serial != serial {
		return device.Device{}, refuse(wire.WrongDisk, "%s has the serial %q, not %q", path, disk.Serial, serial)
	}
	return disk, nil
}

// planDataDisk checks that the disk is the requested one and holds nothing except this replacement's
// data.
func planDataDisk(req wire.Replace, state facts) (plan, error) {
	disk, err := state.findDisk(req.Device, req.Serial)
	if err != nil {
		return plan{}, err
	}

	switch {
	case !disk.Type.IsAllowedDisk(req.AllowLoop):
		return plan{}, refuse(wire.WrongDisk, "%s is of type %s, which is not a whole disk", req.Device, disk.Type)
	case disk.Size < max(req.MinSize, device.MinSize):
		return plan{}, refuse(wire.DiskTooSmall, "%s has %d bytes, %d are needed", req.Device, disk.Size, max(req.MinSize, device.MinSize))
	case disk.ReadOnly:
		return plan{}, refuse(wire.DiskInUse, "%s is read-only", req.Device)
	case len(disk.Mounts) > 0:
		return plan{}, refuse(wire.DiskInUse, "%s is mounted at %s", req.Device, strings.Join(disk.Mounts, ", "))
	case state.observed.Unreadable[disk.Name] != nil:
		return plan{}, refuse(wire.DiskIOError, "%s: %w", req.Device, state.observed.Unreadable[disk.Name])
	}

	// Usually neither the disk nor anything on it may be a PersistentVolume. On the OSD's own LVM disk, only the OSD's LV
	// is written, so the other LVs are not searched.
	var searched []device.Device
	if !reusesDataVG(req) {
		searched = state.observed.Devices
	}
	if err := checkNoVolume(req, disk, searched); err != nil {
		return plan{}, err
	}

	planned := plan{disk: disk, osdsInVG: max(len(req.Set), 1), metadataDisks: map[string][]device.Device{}}
	if req.Mode == "lvm" {
		planned.vg, planned.lv = dataVolumeNames(req, req.OldUUID)
		err := planned.planLVMDisk(req, state)
		return planned, err
	}

	err = planned.planRawDisk(req, state)
	return planned, err
}

// reusesDataVG reports whether the OSD stays on its own LVM disk, where its data LV is replaced within the recorded VG.
func reusesDataVG(req wire.Replace) bool {
	return req.Data != nil
}

// isOccupied reports whether a disk is read-only, mounted or holds a part of an OSD.
func isOccupied(d device.Device) bool {
	return d.ReadOnly || len(d.Mounts) > 0 || len(d.OSDs) > 0
}

// erasable reports whether the request allows erasing the raw OSD with that uuid: any earlier attempt, and the destroyed
// OSD if its own raw disk is used again.
func erasable(req wire.Replace, uuid string) bool {
	return volume.IsAttempt(uuid, req.FSID, req.OldUUID) || (req.EraseOld && uuid == req.OldUUID)
}

// planRawDisk checks a disk that may hold a raw OSD, and sets staleRaw if that OSD is to be erased. An earlier attempt is
// recognized by its uuid, because an unfinished label has no id.
func (p *plan) planRawDisk(req wire.Replace, state facts) error {
	disk := p.disk
	for _, osd := range disk.OSDs {
		if !erasable(req, osd.UUID) || state.live[osd.UUID] {
			return refuse(wire.DiskInUse, "%s holds the %s of osd.%d (%s)", req.Device, osd.Role, osd.ID, osd.UUID)
		}
		p.staleRaw = true
	}

	// The signature belongs to the label that is about to be erased. Any other sign of data still refuses the disk.
	if p.staleRaw && disk.FSType == "ceph_bluestore" {
		disk.FSType = ""
	}
	return checkBlank(req.Device, disk)
}

// planLVMDisk checks a disk for LVM OSDs and chooses the data VG. An existing VG is used only if it has this
// replacement's name, or is the recorded VG of an OSD that stays on its disk.
func (p *plan) planLVMDisk(req wire.Replace, state facts) error {
	// The VG with this replacement's name exists if an earlier attempt, or another OSD of req.Set, has created it.
	vg := volume.FindVG(state.vgs, p.vg)

	// On the OSD's own LVM disk, the plan switches to the recorded VG, and the new LV gets the size of the old one.
	if reusesDataVG(req) && vg == nil {
		vg = volume.FindVG(state.vgs, req.Data.VG)
		if vg != nil {
			p.vg = vg.Name
			p.lvSize = req.Data.Size
		}
	}

	// A raw OSD that is migrated to LVM is still on the disk, and is erased first.
	if vg == nil && req.EraseOld {
		return p.planRawDisk(req, state)
	}

	// Any other disk without a VG is a new disk, and must be blank.
	if vg == nil {
		if len(p.disk.OSDs) > 0 {
			osd := p.disk.OSDs[0]
			return refuse(wire.DiskInUse, "%s holds the %s of osd.%d (%s)", req.Device, osd.Role, osd.ID, osd.UUID)
		}
		return checkBlank(req.Device, p.disk)
	}

	// The VG was found by name. It must be on this disk alone, or the new LV could end up on another disk.
	if !vg.IsOnlyOn(p.disk) {
		return refuse(wire.DiskInUse, "the volume group %s is on %s, not on %s alone", vg.Name, strings.Join(vg.PVs, ", "), req.Device)
	}
	p.vgExists = true
	return p.planExistingLVs(req, state)
}

// planExistingLVs checks the LVs in the existing data VG, and records which of them are to be removed.
func (p *plan) planExistingLVs(req wire.Replace, state facts) error {
	inRecordedVG := reusesDataVG(req) && p.vg == req.Data.VG

	// These are the names of the new LVs of all OSDs that share the disk.
	namesInSet := map[string]bool{}
	for _, oldUUID := range req.Set {
		_, name := dataVolumeNames(req, oldUUID)
		namesInSet[name] = true
	}

	for _, lv := range state.lvs {
		if lv.VG != p.vg {
			continue
		}
		switch {
		// An LV with the new name is left from an earlier attempt, unless that attempt has produced a live OSD.
		case lv.Name == p.lv && state.live[lv.OSDUUID()]:
			return refuse(wire.DiskInUse, "%s holds a live OSD (%s)", lv.Full(), lv.OSDUUID())
		case lv.Name == p.lv:
			p.staleLV = &lv

		// The old OSD's LV is removed only if its uuid and its tags agree with the record. A name alone can be reused.
		case inRecordedVG && lv.Name == req.Data.Name:
			if lv.UUID != req.Data.UUID || lv.OSD() != req.OSD || lv.OSDUUID() != req.OldUUID {
				return refuse(wire.DiskInUse, "%s is not the destroyed osd.%d's volume: its uuid is %s, and it is tagged for osd.%d (%s)",
					lv.Full(), req.OSD, lv.UUID, lv.OSD(), lv.OSDUUID())
			}
			p.oldLV = &lv

		// Other LVs are kept. In a VG that this replacement has created, they must belong to the OSDs that share the disk.
		case inRecordedVG:
			continue
		case !namesInSet[lv.Name]:
			return refuse(wire.DiskInUse, "%s holds the volume %s, which does not belong to this replacement", req.Device, lv.Full())
		}
	}
	return nil
}

// checkBlank fails if the device shows any sign of data.
func checkBlank(ref string, disk device.Device) error {
	if contents := disk.Contents(); contents != "" {
		return refuse(wire.DiskInUse, "%s %s", ref, contents)
	}
	return nil
}

// planMetadataLV checks a DB or WAL volume. missing is true if the LV must be recreated and that is possible. It also notes
// the disks of the LV's VG in the plan, and plans to recreate the VG if that is gone.
func (p *plan) planMetadataLV(req wire.Replace, want wire.LV, state facts) (missing bool, err error) {
	full := want.VG + "/" + want.Name
	lv := volume.FindLV(state.lvs, want.VG, want.Name)
	vg := volume.FindVG(state.vgs, want.VG)

	// The VG's disks are noted now, because a rollback can remove the VG, which then has to be created again.
	if vg != nil {
		p.metadataDisks[want.VG] = devicesAt(state, vg.PVs)
	}

	if lv != nil {
		return false, checkMetadataOwner(req, want, *lv, state.live)
	}

	// The LV is missing, as it is after a rollback. The OSD is never created without it.
	if vg == nil && p.dbDisk == nil && want.Device != "" {
		if err := p.planMissingVG(want, state); err != nil {
			return false, err
		}
	}

	// The first case is a VG that preflight will create. In all others, the VG must exist, be complete and have room.
	switch {
	case p.dbDisk != nil && want.VG == p.dbVG && want.Size > 0:
		return true, nil // the group is created first; lvcreate fails if it is too small
	case vg == nil:
		return false, refuse(wire.DBMissing, "the volume group %s of the database is not on this node: its device is lost", want.VG)
	case slices.Contains(vg.PVs, "[unknown]"): // LVM's name for a PV that it cannot find
		return false, refuse(wire.DBMissing, "a device of the database's volume group %s is missing", want.VG)
	case want.Size == 0:
		return false, refuse(wire.DBMissing, "%s is missing, and how large it was is not recorded", full)
	case vg.Free < want.Size:
		return false, refuse(wire.DBMissing, "%s is missing, and %s has %d bytes free; %d are needed to recreate it", full, want.VG, vg.Free, want.Size)
	}
	return true, nil
}

// checkMetadataOwner refuses an existing DB or WAL volume unless it is the recorded one, or an earlier
// attempt has recreated it.
func checkMetadataOwner(req wire.Replace, want wire.LV, lv volume.LV, live map[string]bool) error {
	full := want.VG + "/" + want.Name
	remade := lv.Tags[volume.RemadeTag] == req.OldUUID
	owner := lv.OSDUUID()
	ownerIsOtherLiveOSD := owner != req.OldUUID && live[owner]

	// ceph-volume overwrites this LV. An earlier attempt may have recreated or retagged it, but only under the same id.
	switch {
	case want.UUID != "" && lv.UUID != want.UUID && !remade:
		return refuse(wire.DBForeign, "%s has the uuid %s, the recorded one had %s", full, lv.UUID, want.UUID)
	case want.Size > 0 && lv.Size != want.Size:
		return refuse(wire.DBForeign, "%s has %d bytes, the recorded one had %d", full, lv.Size, want.Size)
	case owner != "" && (lv.OSD() != req.OSD || ownerIsOtherLiveOSD):
		return refuse(wire.DBForeign, "%s is tagged for osd.%d (%s)", full, lv.OSD(), owner)
	case owner == "" && want.UUID == "" && !remade:
		return refuse(wire.DBForeign, "the owner of %s is unknown: it has no tags, and its uuid is not recorded", full)
	}
	return nil
}

// devicesAt returns the devices at paths, or none if one of them is not known.
func devicesAt(state facts, paths []string) []device.Device {
	var found []device.Device
	for _, path := range paths {
		i := device.Find(state.observed.Devices, path)
		if i < 0 {
			return nil
		}
		found = append(found, state.observed.Devices[i])
	}
	return found
}

// planMissingVG plans to recreate a missing VG on its original disk, which must be blank. The disk must be recorded by a
// by-id path, because a different disk in the same slot must not be used. Without such a disk, it plans nothing and returns
// nil, and the caller refuses the request.
func (p *plan) planMissingVG(want wire.LV, state facts) error {
	i := device.Find(state.observed.Devices, want.Device)
	if i < 0 || !strings.HasPrefix(want.Device, "/dev/disk/by-id/") {
		return nil
	}

	disk := state.observed.Devices[i]
	if disk.Name == p.disk.Name || isOccupied(disk) {
		return refuse(wire.DBMissing, "the volume group %s is gone, and its disk %s is not blank", want.VG, want.Device)
	}
	if err := checkBlank(want.Device, disk); err != nil {
		return refuse(wire.DBMissing, "the volume group %s is gone: %w", want.VG, err)
	}

	p.dbDisk = &disk
	p.dbVG = want.VG
	p.metadataDisks[p.dbVG] = []device.Device{disk}
	return nil
}

// withNewMetadataVG returns the request with the database and WAL in the volume group of the new
// metadata device.
func withNewMetadataVG(req wire.Replace) wire.Replace {
	if req.DBDevice == "" {
		return req
	}

	// The name is derived from the request alone, so that every OSD of the old device, and every retry, arrives at the
	// same VG.
	inNewVG := func(old *wire.LV) *wire.LV {
		if old == nil {
			return nil
		}
		lv := *old
		lv.VG = "ceph-" + volume.Named("db", req.FSID, old.VG, req.DBSerial, req.DBDevice)
		lv.UUID = ""
		return &lv
	}

	req.DB = inNewVG(req.DB)
	req.WAL = inNewVG(req.WAL)
	return req
}

// planNewMetadataDevice checks the disk that replaces the metadata device, if the request has one. The disk must be blank,
// or hold the VG that was created for a sibling, which is another OSD of the old metadata device.
func (p *plan) planNewMetadataDevice(req wire.Replace, state facts) error {
	if req.DBDevice == "" {
		return nil
	}

	switch {
	case req.DB == nil:
		return refuse(wire.NodeUnreadable, "a metadata device is given for an OSD without a database")
	case req.WAL != nil && req.WAL.VG != req.DB.VG:
		return refuse(wire.NodeUnreadable, "database and WAL were on different devices: only one can be replaced at a time")
	}

	disk, err := state.findDisk(req.DBDevice, req.DBSerial)
	if err != nil {
		return err
	}

	vg := volume.FindVG(state.vgs, req.DB.VG)
	switch {
	case !disk.Type.IsAllowedDisk(req.AllowLoop) || disk.Name == p.disk.Name:
		return refuse(wire.WrongDisk, "%s is not a separate whole disk", req.DBDevice)
	case vg != nil && !vg.IsOnlyOn(disk):
		return refuse(wire.DiskInUse, "the volume group %s is on %s, not on %s alone", vg.Name, strings.Join(vg.PVs, ", "), req.DBDevice)
	case vg != nil:
		// A sibling or an earlier attempt has already created the VG on this disk, so the disk need not be blank.
		return nil
	case isOccupied(disk):
		return refuse(wire.DiskInUse, "%s is read-only, mounted or holds an OSD", req.DBDevice)
	}
	if err := checkBlank(req.DBDevice, disk); err != nil {
		return err
	}

	need := req.DB.Size + lvmOverhead
	if req.WAL != nil {
		need += req.WAL.Size
	}
	if disk.Size < need {
		return refuse(wire.DiskTooSmall, "%s has %d bytes; the recorded sizes of database and WAL need %d", req.DBDevice, disk.Size, need)
	}

	p.dbDisk = &disk
	p.dbVG = req.DB.VG
	p.metadataDisks[p.dbVG] = []device.Device{disk}
	return nil
}
