package wire

import (
	"strconv"

	"github.com/castellan-storage/castellan/internal/node/device"
)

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
	// With is the device that the user has named (osd.rook.io/replace-with), or "".
	With string `json:"with,omitempty"`
	// DBLV is true if the OSD has a database or WAL volume on another device.
	DBLV bool `json:"dbLV,omitempty"`
	// Before lists the node's disks when the OSD was destroyed (Identities), to
	// distinguish existing spares from new disks. If it is empty, a disk in another slot is used
	// only when named.
	Before []string `json:"before,omitempty"`
	// Metadata is true if Old is the OSD's DB disk and only that disk is replaced.
	Metadata bool `json:"metadata,omitempty"`
	// Keep is the OSD's data disk when Metadata is set. It stays reserved even while blank between
	// attempts.
	Keep Disk `json:"keep,omitzero"`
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
}

// Outcome is the result of swap.Find. A pending OSD in none of the maps is still waiting for a disk
// swap.
type Outcome struct {
	Matches map[int]Match `json:"matches,omitempty"`
	// Reserved are device paths that nothing else may use, with the OSDs they are
	// kept for.
	Reserved map[string]string `json:"reserved,omitempty"`
	// Questions are for the user, by OSD.
	Questions map[int]string `json:"questions,omitempty"`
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

// Place returns where in an enclosure a disk was, or is; "" where that is not known.
func (o Disk) Place() string { return device.Place(o.Enclosure, o.Bay) }
