package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Set returns the OSDs that must be replaced together for r. It returns nil if the OSD can be
// replaced alone or has no disk record.
func Set(r Request) *plan.Set {
	if r.Record == nil || r.SameDisk {
		return nil
	}

	set := &plan.Set{Kind: plan.OnDisk, Members: []plan.Member{{ID: r.ID, UUID: r.Record.UUID}}}
	others := osdsOnDataDisk(*r.Record, r.Others)
	if r.Metadata {
		set.Kind = plan.OnMetadata
		others = nil
		if device := r.Record.MetadataPart(); device != nil {
			others = osdsOnMetadataDevice(r.ID, *device, r.Others)
		}
	}

	for _, o := range others {
		set.Members = append(set.Members, plan.Member{ID: o.ID, UUID: o.UUID})
	}

	// A metadata device gets a set even for one OSD, because the set's Kind is what records which device is replaced.
	if len(set.Members) == 1 && !r.Metadata {
		return nil
	}

	// Every member saves its own copy of the set, and the copies must be equal.
	slices.SortFunc(set.Members, func(a, b plan.Member) int { return a.ID - b.ID })
	return set
}

// OthersOnDisk names the other OSDs that have any part on the data disk of the request's OSD.
func OthersOnDisk(r Request) (names []string) {
	onDisk := func(o wire.OSD) bool { return wire.SameDisk(o.Data, r.Record.Data) || o.HasMetadataOn(r.Record.Data) }
	for _, id := range sortedIDs(otherOSDs(r.ID, r.Others, onDisk)) {
		names = append(names, fmt.Sprintf("osd.%d", id))
	}
	return names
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
func otherOSDs(id int, others []wire.OSD, matches func(wire.OSD) bool) (out []wire.OSD) {
	for _, o := range others {
		if o.ID != id && matches(o) {
			out = append(out, o)
		}
	}
	return out
}

// sharedDataDisk requires a request for every OSD on the disk. It uses the nodes' records, because
// `ceph osd metadata` is empty or stale for a down OSD.
func sharedDataDisk(r Request) *plan.Refusal {
	if r.Metadata {
		return nil
	}

	// An OSD that has only its database on this disk cannot join the set, because its data disk is not being replaced.
	metadataOnly := otherOSDs(r.ID, r.Others, func(o wire.OSD) bool { return !wire.SameDisk(o.Data, r.Record.Data) && o.HasMetadataOn(r.Record.Data) })
	if len(metadataOnly) > 0 {
		return refuse("SharedDisk", "the disk %s holds the database of %s too, so it cannot be pulled for osd.%d: move that away first",
			r.Record.Data.Path, osdNames(sortedIDs(metadataOnly)), r.ID)
	}

	siblings := osdsOnDataDisk(*r.Record, r.Others)
	if refusal := requireAllRequested(r, plan.OnDisk, r.Record.Data, siblings); refusal != nil {
		return refusal
	}

	if len(siblings) > 0 {
		return requireLVM(append(slices.Clone(siblings), *r.Record), plan.OnDisk)
	}
	return nil
}

// sharedMetadataDevice validates a metadata device request. Every OSD with a database on the device is lost with it, so
// all of them must be known, requested, and possible to rebuild.
func sharedMetadataDevice(r Request) *plan.Refusal {
	if !r.Metadata {
		return nil
	}

	device := r.Record.MetadataPart()
	if device == nil {
		return refuse("NoMetadataDevice", "osd.%d has no database or WAL on another device than its data", r.ID)
	}

	if len(r.Unrecorded) > 0 {
		return refuse("DiskUnknown",
			"no disk records exist for %s on the same node, which may have a database on %s too; "+rescanHint, osdNames(r.Unrecorded), describeDisk(*device))
	}

	// The OSDs of the set are rebuilt on their own data disks. An OSD whose data is on the device would have no disk left.
	data := otherOSDs(r.ID, r.Others, func(o wire.OSD) bool { return wire.SameDevice(o.Data, *device) })
	if len(data) > 0 {
		return refuse("SharedDisk", "the metadata device %s holds the data of %s too: replace that OSD first, onto another disk",
			describeDisk(*device), osdNames(sortedIDs(data)))
	}

	// Pulling one device of a volume group would leave the group incomplete for the OSDs on its other devices.
	inSameVGElsewhere := func(p *wire.Part) bool {
		return p != nil && p.VG != "" && p.VG == device.VG && !wire.SameDevice(*p, *device)
	}
	elsewhere := otherOSDs(r.ID, r.Others, func(o wire.OSD) bool { return inSameVGElsewhere(o.DB) || inSameVGElsewhere(o.WAL) })
	if len(elsewhere) > 0 {
		return refuse("MultipleDevices", "the volume group %s spans several devices: the device of %s differs from that of osd.%d",
			device.VG, osdNames(sortedIDs(elsewhere)), r.ID)
	}

	siblings := osdsOnMetadataDevice(r.ID, *device, r.Others)
	if refusal := requireLVM(append(slices.Clone(siblings), *r.Record), plan.OnMetadata); refusal != nil {
		return refusal
	}
	return requireAllRequested(r, plan.OnMetadata, *device, siblings)
}

// requireAllRequested requires a request on each of the other OSDs that would be lost with the device.
func requireAllRequested(r Request, kind plan.SetKind, device wire.Part, siblings []wire.OSD) *plan.Refusal {
	confirmation := spec.Confirmation
	if kind == plan.OnMetadata {
		confirmation = spec.MetadataConfirmation
	}

	// All missing annotations are listed at once. An OSD that cannot join is reported instead, because annotating it would
	// not help.
	var missing []int
	var annotations []string
	for _, sibling := range siblings {
		if why := r.JoinBlockers[sibling.ID]; why != "" {
			return refuse("SharedDisk", "the disk %s holds osd.%d too, which cannot be replaced now: %s", describeDisk(device), sibling.ID, why)
		}
		if !r.Requested[sibling.ID] {
			missing = append(missing, sibling.ID)
			annotations = append(annotations, fmt.Sprintf("%s %s=%s", spec.Name(sibling.ID), kind.Annotation(), confirmation(sibling.ID)))
		}
	}

	if len(missing) == 0 {
		return nil
	}
	return refuse("SharedDisk", "the disk %s holds %s too, which would be lost when it is pulled: "+
		"request the replacement of all OSDs on it, each with its own annotation (%s); they are then replaced together",
		describeDisk(device), osdNames(missing), strings.Join(annotations, "; "))
}

// requireLVM refuses a set with an OSD that is not on recorded LVM volumes. Without LVM, OSDs that
// share a device cannot be distinguished or recreated.
func requireLVM(members []wire.OSD, kind plan.SetKind) *plan.Refusal {
	for _, o := range members {
		if o.Mode != "lvm" || o.Data.LV == "" || o.Data.LVUUID == "" || o.Data.Size == 0 {
			return refuse("NotOnLVM", "osd.%d is not on an LVM volume, or the volume is not recorded, so it cannot be rebuilt together with others", o.ID)
		}

		if kind != plan.OnMetadata {
			continue
		}
		if refusal := requireMetadataOnLVM(o); refusal != nil {
			return refusal
		}
	}
	return nil
}

// requireMetadataOnLVM requires a database, and any WAL, on recorded LVM volumes of one device.
func requireMetadataOnLVM(o wire.OSD) *plan.Refusal {
	if o.DB == nil {
		return refuse("NoDatabase", "osd.%d has only its WAL on the metadata device: remove that first (ceph-volume lvm migrate), or replace the OSD on its own",
			o.ID)
	}
	if o.WAL != nil && !wire.SameDevice(*o.WAL, *o.DB) {
		return refuse("MultipleDevices", "osd.%d has its database and its WAL on different devices, of which only one could be replaced", o.ID)
	}

	// The volumes are recreated on the new device with their old sizes, so the record must have those.
	recorded := o.DB.LV != "" && o.DB.VG != "" && o.DB.Size != 0
	if o.WAL != nil {
		recorded = recorded && o.WAL.LV != "" && o.WAL.Size != 0
	}
	if !recorded {
		return refuse("NotOnLVM", "the database of osd.%d is not on an LVM volume, or its size was not recorded, so it cannot be recreated", o.ID)
	}
	return nil
}

// NonMembers returns the names of OSDs that are on the set's device but not in the set.
func NonMembers(saved plan.SavedState, others []wire.OSD) []string {
	if saved.Set == nil {
		return nil
	}

	device := saved.PartToPull()
	var out []string
	for _, o := range others {
		onDevice := wire.SameDevice(o.Data, device) || o.HasMetadataOn(device)
		// Only ids are compared, because a member has a new uuid once it is rebuilt.
		if onDevice && !slices.Contains(saved.Set.IDs(), o.ID) {
			out = append(out, fmt.Sprintf("osd.%d", o.ID))
		}
	}
	return out
}

// describeDisk describes a disk for messages.
func describeDisk(p wire.Part) string {
	path := p.ByPath
	for _, s := range []string{p.ByID, p.Path} {
		if path == "" {
			path = s
		}
	}
	if p.Serial != "" {
		return path + " (serial " + p.Serial + ")"
	}
	return path
}

func sortedIDs(all []wire.OSD) []int {
	out := make([]int, len(all))
	for i, o := range all {
		out[i] = o.ID
	}
	slices.Sort(out)
	return out
}
