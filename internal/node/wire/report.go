package wire

import (
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// OSD is an OSD found by a device scan, with the data needed to start it and later replace its
// disk.
type OSD struct {
	ID          int    `json:"id"`
	UUID        string `json:"uuid"`
	FSID        string `json:"fsid"`
	Mode        string `json:"mode"` // raw or lvm
	Encrypted   bool   `json:"encrypted,omitempty"`
	DeviceClass string `json:"deviceClass,omitempty"`
	// Data, DB and WAL say where each part is.
	Data Part  `json:"data"`
	DB   *Part `json:"db,omitempty"`
	WAL  *Part `json:"wal,omitempty"`
	// Volumes is set for an OSD on PVCs.
	Volumes *Volumes `json:"volumes,omitempty"`
	// Neighbors are the node's disks that held no OSD of the cluster when this OSD was found. They were there beside the OSD's
	// disk, so none of them is later mistaken for a disk that was swapped in for it.
	Neighbors []UnusedDisk `json:"neighbors,omitempty"`
}

// Part says where an OSD's data, DB or WAL is. It describes the device or LV, and the disk below it.
type Part struct {
	Path   string `json:"path"`
	ByID   string `json:"byID,omitempty"`
	ByPath string `json:"byPath,omitempty"`
	Serial string `json:"serial,omitempty"`
	WWN    string `json:"wwn,omitempty"`
	Slot   string `json:"slot,omitempty"`
	// Enclosure and Bay are where in an enclosure the disk is plugged in, if the kernel knows it.
	Enclosure string `json:"enclosure,omitempty"`
	Bay       string `json:"bay,omitempty"`
	Model     string `json:"model,omitempty"`
	// Size in bytes: of the LV where there is one, else of the device.
	Size       uint64 `json:"size,omitempty"`
	Rotational bool   `json:"rotational,omitempty"`
	VG         string `json:"vg,omitempty"`
	LV         string `json:"lv,omitempty"`
	LVUUID     string `json:"lvUUID,omitempty"`
	// Disk is the kernel name of the disk below an LV.
	Disk string `json:"disk,omitempty"`
	// Links are the other paths by which a spec can name the volume or its disk. Only an OSD's data has them.
	Links []string `json:"links,omitempty"`
	// Beside lists devices on the same disk that hold no OSD of this cluster. Pulling the disk
	// removes them too.
	Beside []string `json:"beside,omitempty"`
}

// Device is one line of the device report.
type Device struct {
	Path   string      `json:"path"`
	Type   device.Type `json:"type,omitempty"`
	Size   uint64      `json:"size,omitempty"`
	Serial string      `json:"serial,omitempty"`
	WWN    string      `json:"wwn,omitempty"`
	Model  string      `json:"model,omitempty"`
	ByID   string      `json:"byID,omitempty"`
	Slot   string      `json:"slot,omitempty"`
	// Enclosure and Bay are where in an enclosure it is plugged in, if the kernel knows it.
	Enclosure string `json:"enclosure,omitempty"`
	Bay       string `json:"bay,omitempty"`
	// Use is true if the device is to become an OSD. Reason and Message explain the verdict either way.
	Use     bool         `json:"use"`
	Reason  DeviceReason `json:"reason"`
	Message string       `json:"message"`
	// Probed is the signature and the partition table in udev's record, or "".
	Probed string `json:"probed,omitempty"`
	// Foreign is the fsid of the other cluster whose OSDs keep a selected device from being used.
	Foreign string `json:"foreign,omitempty"`
	// Withheld means that the device is not formatted, or if Foreign is set not wiped, without the user's consent.
	Withheld bool `json:"withheld,omitempty"`
	// Named means that the spec lists the device, for data or as a metadataDevice.
	Named bool `json:"named,omitempty"`
	// Wipe is set for a selected disk that would be used after a wipe.
	Wipe *Wipe `json:"wipe,omitempty"`
}

// DeviceReason is the stable, machine-readable reason for a verdict in the device report.
type DeviceReason string

// The reasons. Selected is the only one with Use set.
const (
	Selected              DeviceReason = "Selected"
	InUse                 DeviceReason = "InUse"                 // already an OSD of this cluster
	ForeignOSD            DeviceReason = "ForeignOSD"            // an OSD of another cluster, or of an unknown one
	UnsupportedDeviceType DeviceReason = "UnsupportedDeviceType" // rbd, nbd, drbd, zram
	NoDeviceNode          DeviceReason = "NoDeviceNode"          // the kernel lists it, the node has no /dev entry
	NotADisk              DeviceReason = "NotADisk"              // ROM, or a type that holds no data of its own
	ReadOnly              DeviceReason = "ReadOnly"              // the device is write-protected
	Mounted               DeviceReason = "Mounted"               // it, or a device on it, is mounted
	HasData               DeviceReason = "HasData"               // signature or partition table
	HasHolders            DeviceReason = "HasHolders"            // partitions, LVs or mappings on it
	TooSmall              DeviceReason = "TooSmall"              // too small for an OSD
	MetadataOnly          DeviceReason = "MetadataOnly"          // named as metadataDevice
	Held                  DeviceReason = "Held"                  // kept for a pending replacement
	AwaitsConsent         DeviceReason = "AwaitsConsent"         // it was unused when the cluster was adopted
	SpecInDoubt           DeviceReason = "SpecInDoubt"           // see Selection.Doubt
	NotSelected           DeviceReason = "NotSelected"           // the spec does not select it
	NotSelectedByName     DeviceReason = "NotSelectedByName"     // LVM and loop devices are used only by name
	Unavailable           DeviceReason = "Unavailable"           // ceph-volume rejects it
	NotInspected          DeviceReason = "NotInspected"          // no inventory result
	NoSuchDevice          DeviceReason = "NoSuchDevice"          // named in the spec, not on the node
	DuplicateEntry        DeviceReason = "DuplicateEntry"        // two entries of the spec name one device
	BeingReplaced         DeviceReason = "BeingReplaced"         // ceph-volume's own mark
	NoMetadata            DeviceReason = "NoMetadata"            // its metadataDevice is missing or cannot be used
)

// isWholeDisk reports whether a line of the report is a disk that can be plugged in.
func (d Device) isWholeDisk() bool {
	return d.Type.IsWholeDisk() && d.Size > 0 && d.Reason != NoDeviceNode && d.Reason != UnsupportedDeviceType
}

// Spare reports whether the device is a disk that the spec does not select, and that shows no sign of any use.
func (d Device) Spare() bool {
	return d.isWholeDisk() && d.Reason == NotSelected && d.Probed == "" && d.Size >= device.MinSize
}

// Known returns a report's disks in the format of Watch.Known.
func Known(devices []Device) []string {
	var known []string
	for _, d := range devices {
		if d.isWholeDisk() {
			known = append(known, strings.TrimSuffix(DiskKey(d.Path, d.Serial, d.Size)+"\t"+d.Probed, "\t"))
		}
	}
	slices.Sort(known)
	return known
}

// Identities returns slot-independent identifiers of a report's disks, for Pending.Before.
func Identities(devices []Device) []string {
	var ids []string
	for _, d := range devices {
		if d.isWholeDisk() {
			ids = append(ids, Identity(d.Serial, d.WWN, d.Path, d.Size))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
