package wire

import (
	"strconv"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// This file has the types with which a node finds the disk that was swapped in for an OSD's old disk. The operator sends each
// OSD of the node as a Pending, if it waits for a disk, or else as an Occupant. The node answers with an Outcome. A slot is
// the place where a disk is plugged in.

// Disk is the record of an OSD's old disk.
type Disk struct {
	Serial     string `json:"serial,omitempty"`
	WWN        string `json:"wwn,omitempty"`
	ByPath     string `json:"byPath,omitempty"`
	Enclosure  string `json:"enclosure,omitempty"`
	Bay        string `json:"bay,omitempty"`
	ByID       string `json:"byID,omitempty"`
	Size       uint64 `json:"size,omitempty"`
	Rotational bool   `json:"rotational,omitempty"`
}

// Pending is an OSD awaiting a disk. OSDs with the same Old shared a disk and will share
// its replacement.
type Pending struct {
	OSD int `json:"osd"`
	// UUID is the old OSD's.
	UUID  string `json:"uuid"`
	Old   Disk   `json:"old,omitzero"`
	Class string `json:"class,omitempty"`
	// With is the device that the user has named in names.ReplaceWithAnnotation, or "".
	With string `json:"with,omitempty"`
	// Swapped is true if the user has only swapped the disk, without requesting a replacement. The OSD's data is then known to
	// have left its slot, so a blank disk there is the replacement even if it has the old serial number.
	Swapped bool `json:"swapped,omitempty"`
	// DBLV is true if the OSD has a database or WAL volume on another device.
	DBLV bool `json:"dbLV,omitempty"`
	// Before lists the node's disks when the OSD was destroyed (Identities), to
	// distinguish existing spares from new disks. If it is empty, a disk in another slot is used
	// only when named.
	Before []string `json:"before,omitempty"`
	// Neighbors are the unused disks that the node had beside the old disk. See OSD.Neighbors.
	Neighbors []UnusedDisk `json:"neighbors,omitempty"`
	// Metadata is true if Old is the OSD's DB disk and only that disk is replaced.
	Metadata bool `json:"metadata,omitempty"`
	// Keep is the OSD's data disk when Metadata is set. It stays reserved even while blank between
	// attempts.
	Keep Disk `json:"keep,omitzero"`
	// MetadataDisk is the disk with the OSD's DB, unless Metadata is set. It may have been swapped too.
	MetadataDisk Disk `json:"metadataDisk,omitzero"`
	// MetadataBytes is the size of the OSD's volumes on MetadataDisk.
	MetadataBytes uint64 `json:"metadataBytes,omitempty"`
}

// Occupant is an OSD of the node that is not waiting for a disk. If the user has swapped its disk without requesting a
// replacement, the new disk must not become an additional OSD.
type Occupant struct {
	OSD  int    `json:"osd"`
	UUID string `json:"uuid"`
	// UpFrom is the epoch of the OSD's last boot, or 0 if that is unknown.
	UpFrom int `json:"upFrom,omitempty"`
	// Data is where its data was last found, and Metadata its DB or WAL if that is another disk.
	Data     Disk `json:"data"`
	Metadata Disk `json:"metadata,omitzero"`
	// Neighbors are the unused disks that the node had beside the OSD's disk. See OSD.Neighbors.
	Neighbors []UnusedDisk `json:"neighbors,omitempty"`
	// With is the device that the user has named for this OSD's replacement, while that is not yet waiting for a disk, or "".
	With string `json:"with,omitempty"`
}

// Swapped is the disk that a scan has found in the slot of an Occupant's missing disk, or that has arrived elsewhere since.
type Swapped struct {
	// UUID and UpFrom are those of the Occupant.
	UUID   string `json:"uuid"`
	UpFrom int    `json:"upFrom,omitempty"`
	// Metadata is true if the missing disk is the metadata device, and the data disk is still there.
	Metadata bool `json:"metadata,omitempty"`
	// Device is a stable path of the disk, as in Match. It is "" if there are several candidates.
	Device string `json:"device,omitempty"`
	// NeedsName is true if a request for replacement uses the disk only if the user names the disk in it.
	NeedsName bool `json:"needsName,omitempty"`
	// Elsewhere is true if the slot is empty or unknown, so that the disk may also be meant as another OSD.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Doubt, if not "", explains why the OSD must not be rebuilt on the disk unless the user decides so.
	Doubt string `json:"doubt,omitempty"`
}

// Match is a disk that is verified to be the replacement of an OSD's disk.
type Match struct {
	OSD int `json:"osd"`
	// Device is a stable path of the disk: by-id, by-path, or the plain path where
	// udev has made no link.
	Device string `json:"device"`
	Serial string `json:"serial,omitempty"`
	// Size in bytes.
	Size uint64 `json:"size,omitempty"`
	// Proof explains to the user why the disk matched.
	Proof string `json:"evidence"`
	// Warnings lists tolerated differences in size or class.
	Warnings []string `json:"warnings,omitempty"`
	// MetadataDevice and MetadataSerial identify the successor of Pending.MetadataDisk, if that was swapped too.
	MetadataDevice string `json:"metadataDevice,omitempty"`
	MetadataSerial string `json:"metadataSerial,omitempty"`
}

// Outcome is the result of swap.Find. A pending OSD in none of the maps is still waiting for a disk
// swap.
type Outcome struct {
	// Matches has the replacement disk of each pending OSD for which one was found, by OSD id.
	Matches map[int]Match `json:"matches,omitempty"`
	// Reserved are device paths that nothing else may use, with the OSDs they are
	// kept for.
	Reserved map[string]string `json:"reserved,omitempty"`
	// Questions has, by OSD id, what the user must decide before a disk can be matched.
	Questions map[int]string `json:"questions,omitempty"`
	// Swapped has, by OSD id, the new disk of each Occupant whose own disk is missing.
	Swapped map[int]Swapped `json:"swapped,omitempty"`
	// Wipes has, by OSD id, the disk that a question or doubt is about, if that disk could be used after a wipe.
	Wipes map[int]*Wipe `json:"wipes,omitempty"`
	// Refused is true if a candidate cannot be written, or the disk in a slot cannot be read.
	// The user may correct that without a change that the watch can see.
	Refused bool `json:"refused,omitempty"`
}

// DiskKey formats the attributes by which package watch detects a changed device.
func DiskKey(path, serial string, size uint64) string {
	return path + " " + serial + " " + strconv.FormatUint(size, 10)
}

// Identity identifies a disk by serial or WWN, falling back to path and size.
func Identity(serial, wwn, path string, size uint64) string {
	switch {
	case serial != "":
		return "serial " + serial
	case wwn != "":
		return "wwn " + wwn
	}
	return "place " + DiskKey(path, "", size)
}

// Location returns the identity and slot of the disk below a part. It leaves out the size, which may be a volume's.
func (p Part) Location() Disk {
	return Disk{Serial: p.Serial, WWN: p.WWN, ByPath: p.ByPath, Enclosure: p.Enclosure, Bay: p.Bay, ByID: p.ByID}
}

// Identified reports whether the disk has a serial number or WWN, by which it can be recognized in any slot.
func (o Disk) Identified() bool { return o.Serial != "" || o.WWN != "" }

// Place describes the disk's enclosure and bay for messages. It returns "" if they are not known.
func (o Disk) Place() string { return device.Place(o.Enclosure, o.Bay) }
