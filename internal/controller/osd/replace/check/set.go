package check

import (
	"cmp"
	"fmt"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file finds the OSDs that share a device, and checks that they can be replaced together. Package plan calls them a set.

// Set returns the OSDs that must be replaced together for req. It returns nil if the OSD can be
// replaced alone or has no disk record.
func Set(req Request) *plan.Set {
	if req.Record == nil || req.SameDisk {
		return nil
	}

	set := &plan.Set{Kind: plan.OnDisk, Members: []plan.Member{{ID: req.ID, UUID: req.Record.UUID}}}
	others := osdsOnDataDisk(*req.Record, req.Others)
	if req.Metadata {
		set.Kind = plan.OnMetadata
		others = nil
		if device := req.Record.MetadataPart(); device != nil {
			others = osdsOnMetadataDevice(req.ID, *device, req.Others)
		}
	}

	for _, osd := range others {
		set.Members = append(set.Members, plan.Member{ID: osd.ID, UUID: osd.UUID})
	}

	// A metadata device gets a set even for one OSD, because the set's Kind is what records which device is replaced.
	if len(set.Members) == 1 && !req.Metadata {
		return nil
	}

	// Every member saves its own copy of the set, and the copies must be equal.
	slices.SortFunc(set.Members, func(a, b plan.Member) int { return a.ID - b.ID })
	return set
}

// OthersOnDisk names the other OSDs that have any part on the data disk of the request's OSD.
func OthersOnDisk(req Request) []string {
	onDisk := func(o wire.OSD) bool {
		return wire.SameDisk(o.Data, req.Record.Data) || o.HasMetadataOn(req.Record.Data)
	}
	return spec.OSDNames(sortedIDs(otherOSDs(req.ID, req.Others, onDisk)))
}

// osdsOnDataDisk returns the other OSDs that share the data disk of an OSD.
func osdsOnDataDisk(record wire.OSD, others []wire.OSD) []wire.OSD {
	return otherOSDs(record.ID, others, func(o wire.OSD) bool { return wire.SameDisk(o.Data, record.Data) })
}

// osdsOnMetadataDevice returns the other OSDs with a database or WAL on device.
func osdsOnMetadataDevice(id int, device wire.Part, others []wire.OSD) []wire.OSD {
	return otherOSDs(id, others, func(o wire.OSD) bool { return o.HasMetadataOn(device) })
}

// otherOSDs returns the OSDs other than id that match.
func otherOSDs(id int, others []wire.OSD, matches func(wire.OSD) bool) (found []wire.OSD) {
	for _, osd := range others {
		if osd.ID != id && matches(osd) {
			found = append(found, osd)
		}
	}
	return found
}

// sharedDataDisk requires a request for every OSD on the disk. It uses the nodes' records, because
// `ceph osd metadata` is empty or stale for a down OSD.
func sharedDataDisk(req Request) *cephv1.Problem {
	if req.Metadata {
		return nil
	}

	// An OSD that has only its database on this disk cannot join the set, because its data disk is not being replaced.
	metadataOnly := otherOSDs(req.ID, req.Others, func(o wire.OSD) bool {
		return !wire.SameDisk(o.Data, req.Record.Data) && o.HasMetadataOn(req.Record.Data)
	})
	if len(metadataOnly) > 0 {
		return refuse("SharedDisk", advice.Do("move that away first"), "the disk %s holds the database of %s too, so it cannot be pulled for osd.%d",
			req.Record.Data.Path, osdNames(sortedIDs(metadataOnly)), req.ID)
	}

	siblings := osdsOnDataDisk(*req.Record, req.Others)
	if refusal := requireAllRequested(req, req.Record.Data, siblings); refusal != nil {
		return refusal
	}

	if len(siblings) > 0 {
		return requireLVM(append(slices.Clone(siblings), *req.Record), plan.OnDisk)
	}
	return nil
}

// sharedMetadataDevice validates a metadata device request. Every OSD with a database on the device is lost with it, so
// all of them must be known, requested, and possible to rebuild.
func sharedMetadataDevice(req Request) *cephv1.Problem {
	if !req.Metadata {
		return nil
	}

	device := req.Record.MetadataPart()
	if device == nil {
		return refuse("NoMetadataDevice", nil, "osd.%d has no database or WAL on another device than its data", req.ID)
	}

	if len(req.Unrecorded) > 0 {
		return refuse("DiskUnknown", req.Rescan,
			"no disk records exist for %s on the same node, which may have a database on %s too", osdNames(req.Unrecorded), describeDisk(*device))
	}

	// The OSDs of the set are rebuilt on their own data disks. An OSD whose data is on the device would have no disk left.
	withDataOnDevice := otherOSDs(req.ID, req.Others, func(o wire.OSD) bool { return wire.SameDevice(o.Data, *device) })
	if len(withDataOnDevice) > 0 {
		return refuse("SharedDisk", advice.Do("replace that OSD first, onto another disk"), "the metadata device %s holds the data of %s too",
			describeDisk(*device), osdNames(sortedIDs(withDataOnDevice)))
	}

	// Pulling one device of a volume group would leave the group incomplete for the OSDs on its other devices.
	inSameVGElsewhere := func(p *wire.Part) bool {
		return p.VG != "" && p.VG == device.VG && !wire.SameDevice(*p, *device)
	}
	onOtherDevices := otherOSDs(req.ID, req.Others, func(o wire.OSD) bool { return slices.ContainsFunc(o.MetadataParts(), inSameVGElsewhere) })
	if len(onOtherDevices) > 0 {
		return refuse("MultipleDevices", nil, "the volume group %s spans several devices: the device of %s differs from that of osd.%d",
			device.VG, osdNames(sortedIDs(onOtherDevices)), req.ID)
	}

	siblings := osdsOnMetadataDevice(req.ID, *device, req.Others)
	if refusal := requireLVM(append(slices.Clone(siblings), *req.Record), plan.OnMetadata); refusal != nil {
		return refusal
	}
	return requireAllRequested(req, *device, siblings)
}

// requireAllRequested requires a request on each of the other OSDs that would be lost with the device.
func requireAllRequested(req Request, device wire.Part, siblings []wire.OSD) *cephv1.Problem {
	// All missing requests are listed at once. An OSD that cannot join is reported instead, because a request would
	// not help.
	var missing []int
	for _, sibling := range siblings {
		if why := req.JoinBlockers[sibling.ID]; why != "" {
			return refuse("SharedDisk", nil, "the disk %s holds osd.%d too, which cannot be replaced now: %s", describeDisk(device), sibling.ID, why)
		}
		if !req.Requested[sibling.ID] {
			missing = append(missing, sibling.ID)
		}
	}

	if len(missing) == 0 {
		return nil
	}
	return refuse("SharedDisk", req.remedies().RequestAll(),
		"the disk %s holds %s too, which would be lost when it is pulled", describeDisk(device), osdNames(missing))
}

// requireLVM refuses a set with an OSD that is not on recorded LVM volumes. Without LVM, OSDs that
// share a device cannot be distinguished or recreated.
func requireLVM(members []wire.OSD, kind plan.SetKind) *cephv1.Problem {
	for _, osd := range members {
		onRecordedLV := osd.Mode == "lvm" && osd.Data.LV != "" && osd.Data.LVUUID != "" && osd.Data.Size != 0
		if !onRecordedLV {
			return refuse("NotOnLVM", nil, "osd.%d is not on an LVM volume, or the volume is not recorded, so it cannot be rebuilt together with others", osd.ID)
		}

		if kind != plan.OnMetadata {
			continue
		}
		if refusal := requireMetadataOnLVM(osd); refusal != nil {
			return refusal
		}
	}
	return nil
}

// requireMetadataOnLVM requires a database, and any WAL, on recorded LVM volumes of one device.
func requireMetadataOnLVM(osd wire.OSD) *cephv1.Problem {
	if osd.DB == nil {
		return refuse("NoDatabase", advice.Do("remove that first, with ceph-volume's subcommand lvm migrate, or replace the OSD on its own"),
			"osd.%d has only its WAL on the metadata device", osd.ID)
	}
	if osd.WAL != nil && !wire.SameDevice(*osd.WAL, *osd.DB) {
		return refuse("MultipleDevices", nil, "osd.%d has its database and its WAL on different devices, of which only one could be replaced", osd.ID)
	}

	// The volumes are recreated on the new device with their old sizes, so the record must have those.
	recorded := osd.DB.LV != "" && osd.DB.VG != "" && osd.DB.Size != 0
	if osd.WAL != nil {
		recorded = recorded && osd.WAL.LV != "" && osd.WAL.Size != 0
	}
	if !recorded {
		return refuse("NotOnLVM", nil, "the database of osd.%d is not on an LVM volume, or its size was not recorded, so it cannot be recreated", osd.ID)
	}
	return nil
}

// NonMembers returns the names of OSDs that are on the set's device but not in the set.
func NonMembers(saved plan.SavedState, others []wire.OSD) []string {
	if saved.Set == nil {
		return nil
	}

	device := saved.PartToPull()
	var nonMembers []string
	for _, osd := range others {
		onDevice := wire.SameDevice(osd.Data, device) || osd.HasMetadataOn(device)
		// Only ids are compared, because a member has a new uuid once it is rebuilt.
		if onDevice && !slices.Contains(saved.Set.IDs(), osd.ID) {
			nonMembers = append(nonMembers, fmt.Sprintf("osd.%d", osd.ID))
		}
	}
	return nonMembers
}

// describeDisk describes a disk for messages.
func describeDisk(part wire.Part) string {
	path := cmp.Or(part.ByPath, part.ByID, part.Path)
	if part.Serial != "" {
		return path + " (serial " + part.Serial + ")"
	}
	return path
}

func sortedIDs(osds []wire.OSD) []int {
	ids := make([]int, len(osds))
	for i, osd := range osds {
		ids[i] = osd.ID
	}
	slices.Sort(ids)
	return ids
}
